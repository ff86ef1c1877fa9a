//! Translates the policy of an imported bucket (import 11, 31).

use super::change::{Change, ChangeKind, Notes};
use super::document::Document;
use super::draft::Draft;
use super::statement;
use crate::condition::{Key, KeyName};
use crate::policy::{Effect, Json, Policy, PolicyKind, PrincipalName};

/// The policy that closes any bucket to all but root. Root can replace it.
pub const CLOSED_BUCKET_POLICY: &str = r#"{"Version":"2012-10-17","Statement":[{"Sid":"ClosedByImport","Effect":"Deny","Principal":"*","Action":"*","Resource":"*","Condition":{"StringNotEquals":{"aws:PrincipalType":"Account"}}}]}"#;

/// The kind of store that a policy comes from.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Origin {
    /// MinIO.
    Minio,
    /// Amazon S3, Esker, or another store where a policy means what it means here.
    Other,
}

/// How to translate a bucket policy.
#[derive(Clone, Copy)]
pub struct BucketOptions<'a> {
    /// The bucket's name, which is the same in both stores.
    pub bucket: &'a str,
    /// Where the policy comes from.
    pub origin: Origin,
    /// Whether Allows for the public are kept.
    pub keep_public: bool,
    /// Whether an account, user, role or provider exists here. It is not asked about `*` and services, nor for MinIO.
    pub exists: &'a dyn Fn(&PrincipalName) -> bool,
}

/// A translated bucket policy.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BucketTranslation {
    /// JSON that PutBucketPolicy accepts; `None` if the bucket needs no policy. If a `Deny` is lost, it is
    /// [`CLOSED_BUCKET_POLICY`]. Another store's policy that needs no change is returned byte for byte.
    pub document: Option<String>,
    /// Whether the document is public, so that it needs a bucket without a public access block (access 44, 45).
    pub is_public: bool,
    /// How it differs from the original, in the order of the original's statements.
    pub changes: Vec<Change>,
}

impl BucketTranslation {
    /// Whether a `Deny` could not be kept, so that the document closes the bucket.
    pub fn lost_deny(&self) -> bool {
        self.changes.iter().any(Change::is_lost_deny)
    }
}

/// A policy with its principals, actions, resources and condition values sorted. MinIO sends them in another order each time.
/// Statements keep their order, and a text that is not JSON is returned unchanged.
pub fn sorted_policy(text: &str) -> String {
    let Ok(mut json) = Json::parse(text) else { return text.to_owned() };
    json.sort_values();
    json.to_string()
}

/// Translates a bucket policy.
pub fn bucket_policy(text: &str, options: &BucketOptions<'_>) -> BucketTranslation {
    let sorted = (options.origin == Origin::Minio).then(|| sorted_policy(text));
    let text = sorted.as_deref().unwrap_or(text);
    let kind = PolicyKind::Bucket(options.bucket);
    let mut document = Document::translate(text, kind, options.origin, |draft, notes| match options.origin {
        Origin::Minio => statement::of_bucket(draft, notes),
        Origin::Other => without_strangers(draft, options.exists, notes).map(|draft| vec![draft]),
    });
    if !options.keep_public {
        document.drop_public();
    }
    let is_intact =
        options.origin == Origin::Other && document.is_unchanged() && document.check(text).is_ok();
    let (mut document, changes) =
        if is_intact { (Some(text.to_owned()), Vec::new()) } else { document.finish() };
    if changes.iter().any(Change::is_lost_deny) {
        document = Some(CLOSED_BUCKET_POLICY.to_owned());
    }
    let is_public =
        document.as_deref().is_some_and(|text| Policy::parse(text, kind).is_ok_and(|it| it.is_public()));
    BucketTranslation { document, is_public, changes }
}

/// Removes the principals that don't exist here. The same people may return under new ARNs, so a statement that keeps them
/// out, or tests for them, can't be kept.
fn without_strangers(
    mut draft: Draft,
    exists: &dyn Fn(&PrincipalName) -> bool,
    notes: &mut Notes,
) -> Result<Draft, String> {
    let is_known = |kind: &str, name: &str| match PrincipalName::parse(kind, name) {
        Some(PrincipalName::Everybody | PrincipalName::Service(_)) => true,
        Some(principal) => exists(&principal),
        None => false,
    };
    for clause in &draft.conditions {
        let names_principals = matches!(
            Key::parse(&clause.key).map(|key| key.name()),
            Ok(KeyName::PrincipalArn
                | KeyName::PrincipalAccount
                | KeyName::UserId
                | KeyName::ResourceAccount
                | KeyName::S3ResourceAccount)
        );
        if names_principals
            && clause.operator != "Null"
            && let Some(name) =
                clause.values.iter().find(|name| *name != "anonymous" && !is_known("AWS", name))
        {
            return Err(format!("its condition names `{name}`, which is no principal here"));
        }
    }
    let (known, missing): (Vec<_>, Vec<_>) = std::mem::take(&mut draft.principals.items)
        .into_iter()
        .partition(|(kind, name)| is_known(kind, name));
    let missing: Vec<String> = missing.into_iter().map(|(_, name)| name).collect();
    let denies_them = draft.effect == Effect::Deny && !draft.principals.is_negated;
    if !missing.is_empty() && (denies_them || known.is_empty()) {
        return Err(format!("it names principals that don't exist here: {}", missing.join(", ")));
    }
    notes.about(missing, ChangeKind::MissingPrincipals);
    draft.principals.items = known;
    Ok(draft)
}
