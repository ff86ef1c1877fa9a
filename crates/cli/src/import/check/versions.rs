//! Counts a bucket's versions, and finds those that can't be kept as they are (import 8, 10, 13, 25).

use super::{Checker, Survey};
use crate::terminal;
use esker_client::api::import::{DATE_SHIFTED, NOT_COPIED};
use esker_client::source::losses::{self, Finding, NEEDS_KEY_RING, SKEW_MILLIS_MAX};
use esker_client::source::{
    KeyVersions, Obstacle, S3Bucket, SourceBucket as _, SourceEncryption, SourceError, SourceKey,
    SourceVersion,
};
use esker_types::{ObjectKey, Timestamp};
use futures::TryStreamExt as _;
use futures::future::join_all;
use indicatif::ProgressBar;

const CONCURRENT_OBJECTS: usize = 32;

struct Scan<'a> {
    checker: &'a Checker<'a>,
    bucket: &'a S3Bucket,
    survey: &'a mut Survey,
    progress: ProgressBar,
    /// Objects that have been counted, but not yet inspected.
    pending: Vec<(String, SourceVersion)>,
    is_first_batch: bool,
}

impl Checker<'_> {
    pub(super) async fn check_versions(
        &self,
        bucket: &S3Bucket,
        survey: &mut Survey,
    ) -> Result<(), SourceError> {
        let name = survey.bucket.clone();
        if !bucket.lists_versions() {
            survey.findings.note("the source can't list versions, so only current objects are copied");
        }
        let progress = terminal::progress(None, "versions checked");
        let mut scan =
            Scan { checker: self, bucket, survey, progress, pending: Vec::new(), is_first_batch: true };
        let mut keys = bucket.keys(None);
        while let Some(SourceKey { key, versions, .. }) = keys.try_next().await? {
            scan.add_key(&key, versions).await?;
        }
        for key in self.options.keys(&name) {
            match bucket.versions(key).await? {
                KeyVersions::Listed(versions) if versions.is_empty() => {
                    let (item, (reason, cause)) = losses::missing_key(key);
                    scan.survey.findings.add_item(reason, &cause, &item);
                }
                hidden @ KeyVersions::Hidden(_) => scan.add_key(key, hidden).await?,
                // The walk has counted it.
                KeyVersions::Listed(_) | KeyVersions::TooLarge => {}
            }
        }
        scan.inspect_pending().await?;
        for (item, (reason, cause)) in losses::lost_uploads(bucket).await? {
            scan.survey.findings.add_item(reason, &cause, &item);
        }
        Ok(())
    }

    /// What an object would lose. A list with metadata tells nearly all, so only a sample of its objects is requested, to prove
    /// that they may be read.
    async fn inspect(
        &self,
        bucket: &S3Bucket,
        (key, version): &(String, SourceVersion),
        is_sample: bool,
    ) -> Result<Vec<Finding>, SourceError> {
        let mut found = Vec::new();
        let (encryption, attachments) = match version.encryption {
            Some(SourceEncryption::CustomerKey) => {
                return Err(SourceError::NotCopyable(Obstacle::CustomerKey));
            }
            Some(encryption) if !is_sample && !version.has_archive_class() => {
                (encryption, bucket.attachments(key, version).await?)
            }
            _ => {
                let description = bucket.describe(key, version).await?;
                found = losses::lost_properties(&description);
                (description.encryption, description.attachments)
            }
        };
        if encryption != SourceEncryption::None && self.ring.is_empty() && !self.options.unencrypted {
            return Ok(vec![(NOT_COPIED, NEEDS_KEY_RING.to_owned())]);
        }
        found.extend(losses::valid_tags(&attachments.tags).1);
        found.extend(losses::lost_grants(bucket, key, version).await?);
        Ok(found)
    }
}

impl Scan<'_> {
    async fn add_key(&mut self, key: &str, versions: KeyVersions) -> Result<(), SourceError> {
        if let Some((reason, cause)) = losses::lost_history(&versions, self.survey.is_versioned) {
            self.survey.findings.add_item(reason, &cause, key);
        }
        let versions = match versions {
            KeyVersions::Listed(versions) => versions,
            KeyVersions::Hidden(current) => Vec::from_iter(current),
            KeyVersions::TooLarge => return Ok(()),
        };
        let limit = self.checker.cx.host.clock.now().plus_millis(SKEW_MILLIS_MAX);
        let mut latest = Timestamp(0);
        for version in versions.into_iter().rev() {
            self.count(&version);
            if let Some(cause) = refusal(key, &version) {
                self.add(key, &version, (NOT_COPIED, cause));
                continue;
            }
            if version.modified > limit || version.modified.millis() < latest.millis() {
                self.add(key, &version, (DATE_SHIFTED, String::new()));
            }
            latest = latest.max(version.modified);
            if let Some(note) = losses::changed_class(&version) {
                self.add(key, &version, note);
            }
            if !version.is_delete_marker {
                self.pending.push((key.to_owned(), version));
            }
            if self.pending.len() == CONCURRENT_OBJECTS {
                self.inspect_pending().await?;
            }
        }
        Ok(())
    }

    fn count(&mut self, version: &SourceVersion) {
        let size = &mut self.survey.size;
        size.delete_markers += u64::from(version.is_delete_marker);
        size.versions += u64::from(!version.is_delete_marker);
        size.bytes = size.bytes.saturating_add(version.size);
        self.progress.inc(1);
    }

    fn add(&mut self, key: &str, version: &SourceVersion, (reason, cause): Finding) {
        self.survey.findings.add_item(reason, &cause, &format!("{key} (version {})", version.id));
    }

    async fn inspect_pending(&mut self) -> Result<(), SourceError> {
        let (objects, is_sample) =
            (std::mem::take(&mut self.pending), std::mem::take(&mut self.is_first_batch));
        let (checker, bucket) = (self.checker, self.bucket);
        let results = join_all(objects.iter().map(|object| checker.inspect(bucket, object, is_sample))).await;
        for ((key, version), result) in objects.iter().zip(results) {
            let found = match result {
                Ok(found) => found,
                // The source is still in use.
                Err(SourceError::Changed) => Vec::new(),
                Err(error) if error.is_transient() => return Err(error),
                Err(error) => vec![(NOT_COPIED, error.to_string())],
            };
            found.into_iter().for_each(|finding| self.add(key, version, finding));
        }
        Ok(())
    }
}

/// Why Esker can't store a version under its key, id and ETag.
fn refusal(key: &str, version: &SourceVersion) -> Option<String> {
    if let Err(error) = ObjectKey::parse(key) {
        return Some(error.to_string());
    }
    losses::version_id(version).and_then(|_| losses::etag(version)).err().map(|error| error.to_string())
}

#[cfg(test)]
mod tests {
    use super::*;

    // import 9, 15
    #[test]
    fn foreign_ids_and_etags_are_accepted_within_their_limits() {
        let long = "x".repeat(1025);
        for (key, id, etag, size, cause) in [
            ("a", "3/L4kqtJl+rmSpXd", "0x8DC", 1, None),
            ("folder/", "null", "", 0, None),
            (long.as_str(), "null", "", 0, Some("the key")),
            ("a", long.as_str(), "", 0, Some("its version ID")),
            ("a", "null", "", 1, Some("its ETag")),
        ] {
            let version =
                SourceVersion { id: id.to_owned(), etag: etag.to_owned(), size, ..SourceVersion::default() };
            let found = refusal(key, &version);
            assert_eq!(found.is_some(), cause.is_some(), "{version:?}");
            assert!(found.unwrap_or_default().starts_with(cause.unwrap_or_default()), "{version:?}");
        }
    }
}
