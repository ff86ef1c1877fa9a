//! A translated policy decides like MinIO, or more strictly: by measured decisions, and by a model for random policies.

use crate::people::{OWN, account, user};
use esker_access::minio::{BucketOptions, Change, Origin, bucket_policy, identity_policy, session_policy};
use esker_access::*;
use proptest::prelude::*;
use proptest::sample::{select, subsequence};
use serde_json::{Value, json};
use std::sync::Arc;

const MEASURED: &str = include_str!("../minio.txt");
const S3: &str = "arn:aws:s3:::";

/// Name, operation, target, options, and the actions that MinIO checks. There `A|B` is either, `!A` must not be denied, and
/// `A@TARGET` is about a copy's source. Only `bkt/k` has a tag.
const REQUESTS: &str = "
    Get         GetObject                       bkt/k    -                GetObject
    GetV        GetObject                       bkt/k    version          GetObject
    Attr        GetObjectAttributes             bkt/k    -                GetObject GetObjectAttributes
    AttrV       GetObjectAttributes             bkt/k    version          GetObjectVersion GetObjectVersionAttributes
    GetTag      GetObjectTagging                bkt/k    -                GetObjectTagging
    GetTagV     GetObjectTagging                bkt/k    version          GetObjectTagging
    PutTag      PutObjectTagging                bkt/k    tags             PutObjectTagging
    PutTagV     PutObjectTagging                bkt/k    tags,version     PutObjectTagging
    DelTag      DeleteObjectTagging             bkt/new  -                DeleteObjectTagging
    DelTagV     DeleteObjectTagging             bkt/new  version          DeleteObjectTagging
    Put         PutObject                       bkt/new  upload           PutObject
    PutTagged   PutObject                       bkt/new  upload,tags      PutObject
    PutRetained PutObject                       bkt/new  upload,retention PutObject PutObjectRetention
    PutHeld     PutObject                       bkt/new  upload,hold      PutObject
    Copy        CopyObject                      bkt/new  upload           PutObject GetObject@bkt/plain
    CopyTaggedV CopyObject                      bkt/new  upload,source    PutObject GetObject@bkt/k
    Del         DeleteObject                    bkt/new  -                DeleteObject
    DelV        DeleteObject                    bkt/new  version          DeleteObject !DeleteObjectVersion
    DelBypass   DeleteObject                    bkt/new  version,bypass   DeleteObject !DeleteObjectVersion BypassGovernanceRetention
    GetRet      GetObjectRetention              bkt/k    -                GetObjectRetention
    PutRet      PutObjectRetention              bkt/new  -                PutObjectRetention
    GetHold     GetObjectLegalHold              bkt/k    -                GetObjectLegalHold
    PutHold     PutObjectLegalHold              bkt/k    -                PutObjectLegalHold
    MpuNew      CreateMultipartUpload           bkt/new  upload           PutObject
    MpuParts    ListParts                       bkt/u    -                ListMultipartUploadParts
    MpuAbort    AbortMultipartUpload            bkt/u    -                AbortMultipartUpload
    MpuList     ListMultipartUploads            bkt      -                ListBucketMultipartUploads
    GetAcl      GetBucketAcl                    bkt      -                GetBucketPolicy
    PutAcl      PutBucketAcl                    bkt      -                PutBucketPolicy
    List        ListObjectsV2                   bkt      prefix           ListBucket
    ListV       ListObjectVersions              bkt      prefix           ListBucketVersions|ListBucket
    HeadB       HeadBucket                      bkt      -                ListBucket
    Loc         GetBucketLocation               bkt      -                GetBucketLocation
    MkB         CreateBucket                    newb     -                CreateBucket
    RmB         DeleteBucket                    newb     -                DeleteBucket
    PutVer      PutBucketVersioning             bkt      -                PutBucketVersioning
    PutLock     PutObjectLockConfiguration      bkt      -                PutBucketObjectLockConfiguration
    PutPolicy   PutBucketPolicy                 bkt      -                PutBucketPolicy
    GetPolicy   GetBucketPolicy                 bkt      -                GetBucketPolicy
    PutBTag     PutBucketTagging                bkt      -                PutBucketTagging
    GetRules    GetBucketLifecycleConfiguration bkt      -                GetLifecycleConfiguration
    DelRules    DeleteBucketLifecycle           bkt      -                PutLifecycleConfiguration
    DelSse      DeleteBucketEncryption          bkt      -                PutEncryptionConfiguration";

struct Call {
    name: &'static str,
    operation: Operation,
    target: &'static str,
    options: Vec<&'static str>,
    checks: Vec<&'static str>,
}

fn calls() -> Vec<Call> {
    let call = |line: &'static str| {
        let cells: Vec<&'static str> = line.split_whitespace().collect();
        let operation = Operation::ALL.iter().find(|operation| format!("{operation:?}") == cells[1]);
        Call {
            name: cells[0],
            operation: *operation.expect(line),
            target: cells[2],
            options: cells[3].split(',').collect(),
            checks: cells[4..].to_vec(),
        }
    };
    REQUESTS.trim().lines().map(call).collect()
}

/// Decides one action on `*`, `BUCKET` or `BUCKET/KEY`.
pub(crate) fn allows(
    principal: &Principal,
    policies: &Policies<'_>,
    action: Action,
    on: &str,
    context: &Context,
) -> bool {
    let resource = match on.split_once('/') {
        Some((bucket, key)) => Resource::Object { bucket, key },
        None if on == "*" => Resource::Whole,
        None => Resource::Bucket(on),
    };
    let owner = account(OWN);
    let request = Request {
        principal,
        action,
        resource,
        owner: &owner.canonical,
        context: &context,
        removes_version: None,
    };
    decide(&request, policies).is_allowed()
}

/// A translated document, which must pass the checks of a new policy.
pub(crate) fn admitted(document: &str, kind: PolicyKind<'_>) -> Attached {
    let policy = Policy::parse(document, kind).unwrap_or_else(|error| panic!("{document}: {error}"));
    policy.check_new(kind, None).unwrap_or_else(|error| panic!("{document}: {error}"));
    Attached { name: "imported".into(), policy: Arc::new(policy) }
}

impl Call {
    fn has(&self, option: &str) -> bool {
        self.options.contains(&option)
    }

    fn is_allowed_here(&self, principal: &Principal, policies: &Policies<'_>) -> bool {
        let asked = Asked {
            version: self.has("version"),
            source_version: self.has("source"),
            copied_tags: self.has("source"),
            tags: self.has("tags"),
            retention: self.has("retention"),
            legal_hold: self.has("hold"),
            ..Asked::default()
        };
        let bypass = Need { action: Action::BypassGovernanceRetention, on: On::Object };
        let needs = self.operation.needs(&asked);
        needs.iter().copied().chain(self.has("bypass").then_some(bypass)).all(|need| {
            let source = if asked.source_version { "bkt/k" } else { "bkt/plain" };
            let (on, is_version) = if need.on == On::Source {
                (source, asked.source_version)
            } else {
                (self.target, asked.version)
            };
            let is_signed = principal.account().is_some();
            let context = Context::default()
                .with(KeyName::SourceIp, "127.0.0.1")
                .with(KeyName::PrincipalType, if is_signed { "User" } else { "Anonymous" })
                .with_some(KeyName::UserName, is_signed.then_some("alice"))
                .with_some(KeyName::Prefix, self.has("prefix").then_some("k"))
                .with_some(KeyName::VersionId, is_version.then_some("v1"))
                .with_some(KeyName::ObjectCreationOperation, self.has("upload").then_some("true"))
                .with_some(Key::tag(KeyName::ExistingObjectTag, "t"), (on == "bkt/k").then_some("v"))
                .with_some(Key::tag(KeyName::RequestObjectTag, "t"), asked.tags.then_some("v"));
            allows(principal, policies, need.action, on, &context)
        })
    }

    /// The model of MinIO, for identity policies without conditions.
    fn is_allowed_by_model(&self, statements: &[Value]) -> bool {
        self.checks.iter().all(|check| {
            let (names, target) = check.split_once('@').unwrap_or((*check, self.target));
            let has = |effect: &str, name: &str| {
                statements
                    .iter()
                    .any(|it| it["Effect"] == effect && applies(it, &format!("s3:{name}"), target))
            };
            match names.strip_prefix('!') {
                Some(name) => !has("Deny", name),
                None => names.split('|').any(|name| has("Allow", name) && !has("Deny", name)),
            }
        })
    }
}

fn applies(statement: &Value, action: &str, target: &str) -> bool {
    let includes = |element: &str, is_listed: &dyn Fn(&str) -> bool| {
        let others = statement.get(format!("Not{element}"));
        let list = others.unwrap_or(&statement[element]);
        let list = list.as_array().map_or(std::slice::from_ref(list), Vec::as_slice);
        list.iter().filter_map(Value::as_str).any(is_listed) != others.is_some()
    };
    let arn = format!("{S3}{target}");
    let matched = if target.contains('/') { arn.clone() } else { format!("{arn}/") };
    let names_action = |it: &str| like(it, action) || (it, action) == ("s3:GetObjectVersion", "s3:GetObject");
    let ignores_resources = statement.get("Action").is_some() && includes("Action", &|it: &str| it == "*");
    includes("Action", &names_action)
        && (ignores_resources || includes("Resource", &|it: &str| it == arn || like(it, &matched)))
}

fn like(pattern: &str, text: &str) -> bool {
    match pattern.split_at_checked(1) {
        None => text.is_empty(),
        Some(("*", rest)) => (0..=text.len()).any(|at| like(rest, &text[at..])),
        Some((first, rest)) => {
            (text.starts_with(first) || (first == "?" && !text.is_empty())) && like(rest, &text[1..])
        }
    }
}

fn document(statements: &[Value]) -> String {
    json!({"Version": "2012-10-17", "Statement": statements}).to_string()
}

/// Esker never allows more than MinIO, and allows less only if a loss is reported.
fn compare(
    principal: &Principal,
    policies: &Policies<'_>,
    changes: &[Change],
    minio: impl Fn(&Call) -> bool,
    label: &str,
) {
    let has_loss = changes.iter().any(Change::is_loss);
    for call in calls() {
        let (here, there) = (call.is_allowed_here(principal, policies), minio(&call));
        // These need further actions here, which the translation does not add.
        let is_unsigned_copy = call.name == "CopyTaggedV" && principal.account().is_none();
        let may_be_stricter = has_loss || call.name == "AttrV" || is_unsigned_copy;
        assert!(
            here == there || (there && may_be_stricter),
            "{}: {here} here, {there} in MinIO: {label}",
            call.name
        );
    }
}

// import 29, 31
#[test]
fn translations_agree_with_the_decisions_that_minio_made() {
    let lines: Vec<&str> = MEASURED.lines().filter(|line| !line.starts_with('#')).collect();
    assert!(lines.len() > 150, "{} lines are not all", lines.len());
    for line in lines {
        let (who, rest) = line.split_once(' ').expect(line);
        let (statements, result) = rest.split_once(" => ").expect(line);
        let mut statements: Vec<Value> = serde_json::from_str(&statements.replace('~', S3)).expect(line);
        if who == "full" {
            statements.push(json!({"Effect": "Allow", "Action": "s3:*", "Resource": "arn:aws:s3:::*"}));
        }
        let minio =
            |call: &Call| result.split(' ').any(|name| name == call.name) == result.starts_with("only");
        if who == "anonymous" {
            let options =
                BucketOptions { bucket: "bkt", origin: Origin::Minio, keep_public: true, exists: &|_| false };
            let translation = bucket_policy(&document(&statements), &options);
            assert!(!translation.lost_deny(), "{line}");
            let policy =
                translation.document.as_deref().map(|text| admitted(text, PolicyKind::Bucket("bkt")));
            let bucket =
                BucketAccess { policy: policy.as_ref().map(|it| &*it.policy), ..BucketAccess::default() };
            let policies = Policies { bucket: Some(&bucket), ..Policies::default() };
            compare(&Principal::Anonymous, &policies, &translation.changes, minio, line);
            let alice = user(OWN, "alice");
            assert!(!calls().iter().any(|call| call.is_allowed_here(&alice, &policies)), "{line}");
            continue;
        }
        let translation = identity_policy(&document(&statements));
        assert!(!translation.lost_deny(), "{line}");
        let identity = [admitted(&translation.document, PolicyKind::Managed)];
        let policies = Policies { identity: &identity, ..Policies::default() };
        compare(&user(OWN, "alice"), &policies, &translation.changes, minio, line);
        if !line.contains("Condition") {
            for call in calls() {
                assert_eq!(
                    call.is_allowed_by_model(&statements),
                    minio(&call),
                    "the model, {}: {line}",
                    call.name
                );
            }
        }
    }
}

fn statement() -> impl Strategy<Value = Value> {
    let actions = "* s3:* s3:Get* s3:Put* s3:List* s3:*Object s3:*Tagging s3:GetObjectV* s3:GetObject s3:GetObjectVersion \
                   s3:PutObject s3:PutObjectTagging s3:DeleteObject s3:DeleteObjectVersion s3:ListBucket \
                   s3:ListBucketVersions s3:PutBucketPolicy s3:PutObjectRetention s3:BypassGovernanceRetention";
    let resources = "* */* bkt bkt/ bkt/* bkt* bkt/k* bkt/n?w bk*/* *t *t/* *w *w/* b?t bkt? bkt?* new* newb";
    let actions: Vec<&'static str> = actions.split_whitespace().collect();
    let resources: Vec<String> = resources.split(' ').map(|name| format!("{S3}{name}")).collect();
    (
        select(vec!["Allow", "Allow", "Deny"]),
        (select(vec!["Action", "Action", "NotAction"]), subsequence(actions, 1..4)),
        (select(vec!["Resource", "Resource", "NotResource"]), subsequence(resources, 1..4)),
    )
        .prop_map(|(effect, (action, actions), (resource, resources))| {
            json!({"Effect": effect, action: actions, resource: resources})
        })
}

proptest! {
    // import 29
    #[test]
    fn policies_that_are_translated_apart_grant_no_more_together(
        own in prop::collection::vec(statement(), 1..3),
        of_group in prop::collection::vec(statement(), 0..3),
    ) {
        let (first, second) = (identity_policy(&document(&own)), identity_policy(&document(&of_group)));
        prop_assume!(!first.lost_deny() && !second.lost_deny());
        let identity = [&first, &second].map(|it| admitted(&it.document, PolicyKind::Managed));
        let policies = Policies { identity: &identity, ..Policies::default() };
        let (statements, changes) = ([own, of_group].concat(), [first.changes, second.changes].concat());
        let minio = |call: &Call| call.is_allowed_by_model(&statements);
        compare(&user(OWN, "alice"), &policies, &changes, minio, &document(&statements));
    }

    // import 29, 30
    #[test]
    fn a_session_policy_always_fits_and_limits_its_key_no_less(statements in prop::collection::vec(statement(), 0..6)) {
        let translation = session_policy(&document(&statements));
        let limit = admitted(&translation.document, PolicyKind::ServiceKey);
        let identity = [admitted(&canned::named("admin").expect("canned").document, PolicyKind::Managed)];
        let policies = Policies { identity: &identity, service_key: Some(&limit), ..Policies::default() };
        if !translation.lost_deny() {
            let minio = |call: &Call| call.is_allowed_by_model(&statements);
            compare(&user(OWN, "alice"), &policies, &translation.changes, minio, &document(&statements));
        }
    }
}
