//! Decides what a list may show of a version's metadata and tags: as much as reading the version would (s3-rules 42).

use super::{Allowed, Need, Owner, Removes, object};
use crate::find_version::Naming;
use crate::observer;
use esker_access::{Action, Context, KeyName};
use esker_index::query::VersionEntry;
use esker_s3::S3Error;
use esker_types::Sequence;
use std::sync::Arc;

/// What the sender may read of a listed version.
#[derive(Debug, Default)]
pub struct Readable {
    /// Whether the stored headers may be shown.
    pub headers: bool,
    /// The tags; empty if they may not be shown.
    pub tags: Vec<(String, String)>,
    /// Whether it has tags that may not be shown.
    pub hides_tags: bool,
}

impl Allowed<'_> {
    /// Decides about an entry of a list of the request's bucket, as of `at` if that is a view. It looks the version up only
    /// if it has tags, or if the bucket has access control lists.
    ///
    /// # Errors
    /// What the metadata layer's failures mean.
    pub async fn readable(
        &self,
        entry: &VersionEntry,
        naming: Naming,
        at: Option<Sequence>,
    ) -> Result<Readable, S3Error> {
        let bucket = self.bucket()?;
        let (read, read_tags) = match (naming, at) {
            (Naming::AsCurrent, None) => (Action::GetObject, Action::GetObjectTagging),
            _ => (Action::GetObjectVersion, Action::GetObjectVersionTagging),
        };
        let has_tags = entry.record.object().is_some_and(|record| record.tags > 0);
        let existing = match has_tags || bucket.has_acls() {
            true => {
                let moment = at.map(|at| self.sender.moment_of(&bucket.name, at));
                self.sender.look_up_listed(read, bucket, entry, moment).await?
            }
            false => Some(Arc::default()),
        };
        let Some(existing) = existing else { return Ok(Readable::default()) };

        let id = (naming == Naming::ById).then(|| entry.record.id.to_string());
        let specific = |context: Context| context.with_some(KeyName::VersionId, id.clone());
        let may = |action: Action| {
            let need = Need::new(action, object(&bucket.name, &entry.key), Owner::Bucket(bucket));
            self.sender.decide(&Need { existing: Some(&existing), ..need }, Removes::Never, &specific).is_ok()
        };
        // The audit log keeps the decision about the list.
        let mut decision = None;
        observer::audited(|notes| decision = notes.decision.take());
        let headers = may(read);
        let hides_tags = has_tags && !may(read_tags);
        let tags = if has_tags && !hides_tags { existing.tags.clone() } else { Vec::new() };
        observer::audited(|notes| notes.decision = decision);
        Ok(Readable { headers, tags, hides_tags })
    }
}
