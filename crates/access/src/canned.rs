//! Policies that every account has: `arn:aws:iam::aws:policy/NAME`.

use crate::policy::{Policy, PolicyKind};
use std::sync::{Arc, LazyLock};

/// A policy that nobody can change.
#[derive(Clone, Debug)]
pub struct CannedPolicy {
    /// Its name in its ARN.
    pub name: &'static str,
    /// A shorter name for people, if its own is one of AWS.
    pub alias: Option<&'static str>,
    /// Its text.
    pub document: String,
    /// What the text says.
    pub policy: Arc<Policy>,
}

impl CannedPolicy {
    /// Its ARN.
    pub fn arn(&self) -> String {
        format!("arn:aws:iam::aws:policy/{}", self.name)
    }
}

/// Further policies that AWS has, reduced to what exists here. They need format level 5, since earlier releases lock out whoever
/// has one. [`named`] and [`by_arn`] leave them out: they are not for single buckets, and an account's own policy may already have
/// one of their names.
pub static WELL_KNOWN: LazyLock<Vec<CannedPolicy>> = LazyLock::new(|| {
    let read_iam = r#""iam:Get*","iam:List*","iam:Simulate*""#;
    let read_all = format!(r#"{},{read_iam}"#, actions(&format!("{READ} Describe*")));
    let all = [
        canned("IAMFullAccess", None, &[allow(r#""iam:*""#)]),
        canned("IAMReadOnlyAccess", None, &[allow(read_iam)]),
        canned("ReadOnlyAccess", None, &[allow(&read_all)]),
        canned("PowerUserAccess", None, &[allow(r#""s3:*","sts:*","iam:ListRoles""#)]),
        canned("AWSDenyAll", None, &[r#"{"Effect":"Deny","Action":"*","Resource":"*"}"#.to_owned()]),
    ];
    all.into_iter().flatten().collect()
});

/// The canned policies that Esker's commands offer, also for single buckets.
pub static CANNED: LazyLock<Vec<CannedPolicy>> = LazyLock::new(|| {
    let append = actions(APPEND);
    let only_append = [
        format!(r#"{{"Sid":"ReadAndAdd","Effect":"Allow","Action":[{append}],"Resource":"*"}}"#),
        format!(r#"{{"Sid":"NothingElse","Effect":"Deny","NotAction":[{append}],"Resource":"*"}}"#),
        NOT_BY_OVERWRITING.to_owned(),
    ];
    let all = [
        canned("AdministratorAccess", Some("admin"), &[allow("\"*\"")]),
        canned("AmazonS3FullAccess", None, &[allow(&actions("*"))]),
        canned("AmazonS3ReadOnlyAccess", Some("read-only"), &[allow(&actions(READ))]),
        canned("read-write", None, &[allow(&actions(&format!("{READ} {CHANGE}")))]),
        canned("append-only", None, &only_append),
    ];
    all.into_iter().flatten().collect()
});

const READ: &str = "Get* List*";

/// Changes data, but neither configuration nor ACLs nor locks.
const CHANGE: &str = "PutObject DeleteObject DeleteObjectVersion AbortMultipartUpload PutObjectTagging \
                      DeleteObjectTagging PutObjectVersionTagging DeleteObjectVersionTagging";

/// What adds versions and delete markers, and can never destroy history. Changing tags is not among it, since lifecycle rules
/// can select by tag.
const APPEND: &str = "ListAllMyBuckets GetBucketLocation GetBucketVersioning GetBucketObjectLockConfiguration ListBucket \
                      ListBucketVersions ListBucketMultipartUploads ListMultipartUploadParts GetObject GetObjectVersion \
                      GetObjectAttributes GetObjectVersionAttributes GetObjectTagging GetObjectVersionTagging \
                      GetObjectRetention GetObjectLegalHold PutObject DeleteObject AbortMultipartUpload";

const NOT_BY_OVERWRITING: &str = r#"{"Sid":"NotByOverwriting","Effect":"Deny","Action":"s3:*","Resource":"*",
"Condition":{"Bool":{"esker:RemovesVersion":"true"}}}"#;

/// Names without their service, as a list in JSON.
fn actions(names: &str) -> String {
    names.split_whitespace().map(|name| format!("\"s3:{name}\"")).collect::<Vec<_>>().join(",")
}

fn allow(actions: &str) -> String {
    format!(r#"{{"Effect":"Allow","Action":[{actions}],"Resource":"*"}}"#)
}

fn canned(name: &'static str, alias: Option<&'static str>, statements: &[String]) -> Option<CannedPolicy> {
    let document = format!("{{\"Version\":\"2012-10-17\",\"Statement\":[\n{}\n]}}", statements.join(",\n"));
    let policy = Policy::parse(&document, PolicyKind::Managed).ok()?;
    Some(CannedPolicy { name, alias, document, policy: Arc::new(policy) })
}

/// The policy with this name or alias.
pub fn named(name: &str) -> Option<&'static CannedPolicy> {
    CANNED.iter().find(|policy| policy.name == name || policy.alias == Some(name))
}

/// The policy with this ARN.
pub fn by_arn(arn: &str) -> Option<&'static CannedPolicy> {
    named(arn.strip_prefix("arn:aws:iam::aws:policy/")?)
}

#[cfg(test)]
mod tests {
    use super::*;

    // access 61
    #[test]
    fn every_canned_policy_has_a_name_and_is_known_by_its_arn() {
        assert_eq!(CANNED.len(), 5, "each of them can be read");
        for (name, alias) in [
            ("AdministratorAccess", "admin"),
            ("AmazonS3ReadOnlyAccess", "read-only"),
            ("AmazonS3FullAccess", "AmazonS3FullAccess"),
            ("read-write", "read-write"),
            ("append-only", "append-only"),
        ] {
            let policy = by_arn(&format!("arn:aws:iam::aws:policy/{name}")).expect(name);
            assert_eq!(named(alias).map(|policy| policy.name), Some(policy.name));
            assert_eq!(policy.policy.unknown_actions().count(), 0, "{name}");
        }
        assert!(by_arn("arn:aws:iam::111111111111:policy/read-write").is_none());
        assert_eq!(WELL_KNOWN.len(), 5, "each of them can be read");
        assert!(WELL_KNOWN.iter().all(|policy| policy.policy.unknown_actions().count() == 0));
    }
}
