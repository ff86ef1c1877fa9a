//! Users, groups and policies. Their forms are calls of IAM, with IAM's own names for actions and fields.

pub(super) mod access;
mod details;
pub(super) mod explain;
mod lockout;
mod overview;
mod tenants;

pub(super) use details::{group, policy, user};

use super::Outcome;
use crate::context::Context;
use crate::failure::{Failure, Result};
use crate::store::Fields as _;
use crate::url::Url;
use crate::view::format::time_text;
use crate::view::layout::Page;
use crate::view::{self, card};
use esker_access::{Action, EntityKind, canned};
use esker_s3::xml::Element;
use maud::{Html, html};

/// The fields that are passed on to IAM.
const FIELDS: [&str; 9] = [
    "UserName",
    "GroupName",
    "PolicyName",
    "PolicyArn",
    "PolicyDocument",
    "VersionId",
    "SetAsDefault",
    "AccessKeyId",
    "Status",
];

/// Each user takes about six calls.
const USERS_PER_PAGE: &str = "25";

const EXAMPLE_POLICY: &str = r#"{
  "Version": "2012-10-17",
  "Statement": [{
    "Effect": "Allow",
    "Action": ["s3:Get*", "s3:List*"],
    "Resource": ["arn:aws:s3:::my-bucket", "arn:aws:s3:::my-bucket/*"]
  }]
}"#;

fn user_url(name: &str) -> Url {
    Url::page("user").with("UserName", name)
}

fn group_url(name: &str) -> Url {
    Url::page("group").with("GroupName", name)
}

fn policy_url(arn: &str) -> Url {
    Url::page("policy").with("PolicyArn", arn)
}

/// What people call a managed policy. The built-in ones go by the short names that the commands use.
fn policy_name(arn: &str) -> &str {
    canned::by_arn(arn)
        .and_then(|policy| policy.alias)
        .unwrap_or_else(|| arn.rsplit('/').next().unwrap_or(arn))
}

pub(super) async fn list(cx: &Context<'_>) -> Result<Page> {
    let marker = cx.params.get("from").map_or_else(|| cx.params.text("after").to_owned(), marker_before);
    let page = cx.store.iam("ListUsers", &[("MaxItems", USERS_PER_PAGE), ("Marker", &marker)]).await?;
    let next = page.optional("Marker").map(|marker| Url::page("users").with("after", marker));
    let users = page.into_child("Users").children;
    let groups = cx.store.iam_list("ListGroups", &[], "Groups").await;
    let policies = cx.store.iam_list("ListPolicies", &[], "Policies").await;
    let explain = explain::show(cx, &users).await;
    let groups = groups.as_deref().map_or_else(view::unavailable, |groups| {
        names(
            groups,
            "GroupName",
            group_url,
            &view::empty("No groups", "A group gives several users the same policies."),
        )
    });
    let no_users = view::empty(
        "Only root so far",
        "Give each person and application its own user, with only the access that it needs.",
    );
    let add = |action, kind, id: &str, label: &str| {
        html! { @if cx.rights.on_entities(action, kind) { button popovertarget=(id) { (label) } } }
    };
    let grant = access::dialog(cx, None, "").await;
    let (ldap, limits) = (tenants::ldap(cx).await, tenants::limits(cx).await);
    let is_paged = next.is_some() || !marker.is_empty();
    let table = if users.is_empty() && !is_paged { no_users } else { overview::table(cx, &users).await };
    let content = html! {
        (view::heading(
            "Users",
            "Who has keys to this store, and what they may do.",
            html! { (add(Action::CreateUser, EntityKind::User, "CreateUser", "Add user")) (grant) },
        ))
        div.card {
            @if is_paged {
                form.card-head.search action="/ui/users" role="search" {
                    input id="search" type="search" name="from" value=(cx.params.text("from")) placeholder="Go to a name" aria-label="Go to a name";
                }
            }
            (table) (view::next_page(next))
        }
        (ldap) (limits)
        @if !users.is_empty() { (explain) }
        div.grid {
            (card("Groups", add(Action::CreateGroup, EntityKind::Group, "CreateGroup", "Add group"), &groups))
            (card(
                "Policies",
                add(Action::CreatePolicy, EntityKind::Policy, "CreatePolicy", "Add policy"),
                &policies.as_deref().map_or_else(view::unavailable, policy_table),
            ))
        }
        (creation(
            cx,
            "CreateUser",
            "Add a user",
            &html! { (view::field("Name", "UserName")) p.muted { "Next you give the user a key and a policy." } },
        ))
        (creation(cx, "CreateGroup", "Add a group", &view::field("Name", "GroupName")))
        (creation(
            cx,
            "CreatePolicy",
            "Add a policy",
            &html! { (view::field("Name", "PolicyName")) (policy_field(EXAMPLE_POLICY)) },
        ))
    };
    Ok(Page::new("Users", content))
}

/// A marker after which the list continues with this name. It has lower-case names in ASCII, which all sort below a tilde.
pub(crate) fn marker_before(name: &str) -> String {
    let mut marker = name.trim().to_ascii_lowercase();
    let last = marker.pop().and_then(|last| char::from_u32(u32::from(last).saturating_sub(1)));
    last.map(|last| format!("{marker}{last}~")).unwrap_or_default()
}

fn names(entities: &[Element], field: &'static str, url: fn(&str) -> Url, if_empty: &Html) -> Html {
    html! {
        @if entities.is_empty() { (if_empty) } @else {
            div.scroll { table {
                thead { tr { th { "Name" } th.wide { "Created" } } }
                tbody {
                    @for entity in entities {
                        tr {
                            td.name { a href=(url(entity.field(field))) { (entity.field(field)) } }
                            td.wide.muted { (time_text(entity.field("CreateDate"))) }
                        }
                    }
                }
            } }
        }
    }
}

fn policy_table(policies: &[Element]) -> Html {
    html! {
        div.scroll { table {
            thead { tr { th { "Name" } th.number { "Used by" } } }
            tbody {
                @for policy in policies {
                    tr {
                        td.name { a href=(policy_url(policy.field("Arn"))) { (policy_name(policy.field("Arn"))) } }
                        td.number { (policy.field("AttachmentCount")) }
                    }
                }
            }
        } }
    }
}

fn policy_field(document: &str) -> Html {
    html! { label { "Document" textarea name="PolicyDocument" rows="12" required spellcheck="false" { (document) } } }
}

fn creation(cx: &Context<'_>, action: &str, title: &str, fields: &Html) -> Html {
    view::dialog(
        action,
        title,
        &cx.form(&Url::page("users").action(action), &html! { (fields) (view::submit(action, "Add")) }),
    )
}

pub(super) async fn change(cx: &Context<'_>, action: &str) -> Result<Outcome> {
    let fields: Vec<_> = FIELDS.iter().filter_map(|name| Some((*name, cx.params.get(name)?))).collect();
    let outcome = match action {
        "CreateAccessKey" => return access::new_key(cx, &cx.store.iam(action, &fields).await?, ""),
        "Grant" => return access::grant(cx).await,
        "disable" | "enable" | "ask-remove" | "remove" => return lockout::change(cx, action).await,
        "RevokeBucket" => return details::revoke_bucket(cx).await.map(|()| Outcome::done("Revoked.")),
        "CreateUser" => Outcome::Go(user_url(cx.params.text("UserName"))),
        "CreateGroup" => Outcome::Go(group_url(cx.params.text("GroupName"))),
        "DeleteGroup" | "DeletePolicy" => Outcome::Go(Url::page("users")),
        "CreatePolicy"
        | "CreatePolicyVersion"
        | "UpdateAccessKey"
        | "DeleteAccessKey"
        | "AddUserToGroup"
        | "RemoveUserFromGroup"
        | "AttachUserPolicy"
        | "DetachUserPolicy"
        | "DeleteUserPolicy"
        | "AttachGroupPolicy"
        | "DetachGroupPolicy"
        | "DeleteGroupPolicy"
        | "DeletePolicyVersion" => Outcome::done("Saved."),
        _ => return Err(Failure::unknown_action()),
    };
    cx.store.iam(action, &fields).await?;
    Ok(outcome)
}
