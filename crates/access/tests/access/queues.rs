//! Policies about queues and other targets of notifications.

use crate::minio_decisions::admitted;
use crate::people::{OWN, account, user};
use esker_access::canned::{CANNED, WELL_KNOWN};
use esker_access::minio::identity_policy;
use esker_access::{Action, Attached, Context, Policies, Policy, PolicyKind, Request, Resource, decide};
use std::sync::Arc;

fn document(action: &str, resource: &str, more: &str) -> String {
    let statement = format!(r#""Effect":"Allow","Action":"{action}","Resource":"{resource}"{more}"#);
    format!(r#"{{"Version":"2012-10-17","Statement":[{{{statement}}}]}}"#)
}

fn allows(policy: &Attached, action: Action, name: &str) -> bool {
    let (owner, context) = (account(OWN), Context::default());
    let request = Request {
        principal: &user(OWN, "alice"),
        action,
        resource: Resource::Queue { region: "eu-west-1", account: owner.id, name },
        owner: &owner.canonical,
        context: &&context,
        removes_version: None,
    };
    decide(&request, &Policies { identity: std::slice::from_ref(policy), ..Policies::default() }).is_allowed()
}

fn allows_any(policy: &Attached) -> bool {
    Action::ALL.iter().any(|action| action.service() == "sqs" && allows(policy, *action, "jobs"))
}

// access 69
#[test]
fn a_policy_names_a_queue_by_region_account_and_name() {
    for (resource, expected) in [
        ("*", true),
        ("arn:aws:sqs:eu-west-1:111111111111:jobs", true),
        ("arn:aws:sqs:*:*:j*", true),
        ("arn:aws:sqs:us-east-1:111111111111:jobs", false),
        ("arn:aws:sqs:eu-west-1:222222222222:jobs", false),
        ("arn:aws:sqs:eu-west-1:111111111111:job", false),
        ("arn:aws:s3:::*", false),
    ] {
        let policy = admitted(&document("sqs:SendMessage", resource, ""), PolicyKind::Managed);
        assert_eq!(allows(&policy, Action::SendMessage, "jobs"), expected, "{resource}");
        assert!(!allows(&policy, Action::ReceiveMessage, "jobs"), "{resource}");
    }
}

// access 69
#[test]
fn a_bucket_policy_can_name_no_queue() {
    for (action, resource) in [("sqs:SendMessage", "*"), ("*", "arn:aws:sqs:eu-west-1:111111111111:bkt")] {
        let text = document(action, resource, r#","Principal":"*""#);
        assert!(Policy::parse(&text, PolicyKind::Bucket("bkt")).is_err(), "{text}");
    }
}

// access 61, 69
#[test]
fn of_canned_and_imported_policies_only_the_administrators_reaches_queues() {
    for canned in CANNED.iter().chain(&*WELL_KNOWN) {
        let policy = Attached { name: canned.name.into(), policy: Arc::clone(&canned.policy) };
        assert_eq!(allows_any(&policy), canned.name == "AdministratorAccess", "{}", canned.name);
    }
    for action in ["*", "s3:*"] {
        let translated = identity_policy(&document(action, "*", "")).document;
        assert!(!allows_any(&admitted(&translated, PolicyKind::Managed)), "{translated}");
    }
}
