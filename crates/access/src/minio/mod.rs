//! Translates the policies of MinIO, and the bucket policies of other stores, into policies that grant no more here than
//! they did there (import 11, 29–31).
//!
//! MinIO has the grammar of IAM, but gives actions, resources and condition keys other meanings. The translation follows the
//! decisions of release 2025-01-20, which `tests/minio.txt` records. Where no exact translation exists, an `Allow` shrinks and
//! a `Deny` grows. Each statement is translated alone, so the results can be combined like the originals.
//!
//! Some differences are beyond any policy. Here, whoever began an upload may list and abort it, and shortening a retention
//! needs both PutObjectRetention and BypassGovernanceRetention.

mod actions;
mod bucket;
mod change;
mod conditions;
mod document;
mod draft;
mod resources;
mod statement;

pub use bucket::{
    BucketOptions, BucketTranslation, CLOSED_BUCKET_POLICY, Origin, bucket_policy, sorted_policy,
};
pub use change::{Change, ChangeKind};

use crate::policy::PolicyKind;
use document::Document;

/// A policy needs a statement, and a `Deny` would override the user's other policies. Everybody may call this anyway.
const ALLOWS_NOTHING: &str = r#"{"Version":"2012-10-17","Statement":[{"Sid":"GrantsNothing","Effect":"Allow","Action":"sts:GetCallerIdentity","Resource":"*"}]}"#;

/// A translated identity or session policy.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Translation {
    /// JSON that is accepted for its kind of policy. If no statement is left, it allows and denies nothing.
    pub document: String,
    /// How it differs from the original, in the order of the original's statements.
    pub changes: Vec<Change>,
}

impl Translation {
    /// Whether a `Deny` is missing from the document. Keys that the original restricted must then be disabled (import 30).
    pub fn lost_deny(&self) -> bool {
        self.changes.iter().any(Change::is_lost_deny)
    }
}

/// Translates a policy of MinIO's users and groups into a managed policy.
pub fn identity_policy(text: &str) -> Translation {
    translate(text, PolicyKind::Managed)
}

/// Translates the session policy of a MinIO service account into the policy of a service key.
pub fn session_policy(text: &str) -> Translation {
    translate(text, PolicyKind::ServiceKey)
}

fn translate(text: &str, kind: PolicyKind<'_>) -> Translation {
    let document = Document::translate(text, kind, Origin::Minio, statement::of_identity);
    let (document, changes) = document.finish();
    Translation { document: document.unwrap_or_else(|| ALLOWS_NOTHING.to_owned()), changes }
}
