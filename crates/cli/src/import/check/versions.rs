//! Counts a bucket's versions, and finds those that can't be kept as they are (import 8, 10, 13, 25).

use super::{Checker, Survey};
use crate::terminal;
use esker_client::api::import::{DATE_SHIFTED, INCOMPLETE, NOT_COPIED, STORAGE_CLASS};
use esker_client::source::{
    KEY_VERSIONS_MAX, KeyVersions, Obstacle, Parts, S3Bucket, SourceBucket as _, SourceEncryption,
    SourceError, SourceKey, SourceVersion,
};
use esker_s3::tags::{TagSet, Tagged};
use esker_types::{ETag, ObjectKey, Timestamp, VersionId};
use futures::TryStreamExt as _;
use futures::future::join_all;
use indicatif::ProgressBar;

const CONCURRENT_OBJECTS: usize = 32;
/// A job waits for dates that are no further ahead.
const CLOCK_SKEW_MILLIS: u64 = 5_000;

/// A reason from `esker_client::api::import`, and the cause.
type Finding = (&'static str, String);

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
        while let Some(SourceKey { key, versions }) = keys.try_next().await? {
            scan.add_key(&key, versions).await?;
        }
        for key in self.options.keys(&name) {
            match bucket.versions(key).await? {
                KeyVersions::Listed(versions) if versions.is_empty() => {
                    scan.survey.findings.add_item(NOT_COPIED, "the source has no such key", key);
                }
                hidden @ KeyVersions::Hidden(_) => scan.add_key(key, hidden).await?,
                // The walk has counted it.
                KeyVersions::Listed(_) | KeyVersions::TooLarge => {}
            }
        }
        scan.inspect_pending().await?;
        scan.add_uploads().await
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
                found.extend(
                    description.unsupported.iter().map(|name| (INCOMPLETE, format!("{name} is not kept"))),
                );
                if description.parts == Parts::Unknown {
                    found.push((
                        INCOMPLETE,
                        "its part sizes are unknown, so it is stored as one part".to_owned(),
                    ));
                }
                (description.encryption, description.attachments)
            }
        };
        if encryption != SourceEncryption::None && self.ring.is_empty() && !self.options.unencrypted {
            let remedy = "it is encrypted; give this cluster a key ring, or pass --unencrypted";
            return Ok(vec![(NOT_COPIED, remedy.to_owned())]);
        }
        if TagSet::new(attachments.tags, Tagged::Object).is_err() {
            found.push((INCOMPLETE, "S3 does not allow some of its tags".to_owned()));
        }
        match bucket.has_grants(key, version).await {
            Ok(false) => {}
            Ok(true) => found.push((INCOMPLETE, "its ACL's grants are not kept".to_owned())),
            Err(error @ SourceError::Denied { .. }) => found.push((INCOMPLETE, error.to_string())),
            Err(error) => return Err(error),
        }
        Ok(found)
    }
}

impl Scan<'_> {
    async fn add_key(&mut self, key: &str, versions: KeyVersions) -> Result<(), SourceError> {
        let findings = &mut self.survey.findings;
        let versions = match versions {
            KeyVersions::Listed(versions) => versions,
            KeyVersions::Hidden(current) => {
                if self.survey.is_versioned {
                    let cause =
                        "the source's lists hide it, so its older versions and delete markers can't be found";
                    findings.add_item(INCOMPLETE, cause, key);
                }
                Vec::from_iter(current)
            }
            KeyVersions::TooLarge => {
                let cause = format!("it has more than {KEY_VERSIONS_MAX} versions, which are not counted");
                findings.add_item(NOT_COPIED, &cause, key);
                return Ok(());
            }
        };
        let limit = self.checker.cx.host.clock.now().plus_millis(CLOCK_SKEW_MILLIS);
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
            if !matches!(version.storage_class.as_str(), "" | "STANDARD") {
                self.add(key, &version, (STORAGE_CLASS, version.storage_class.clone()));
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

    async fn add_uploads(&mut self) -> Result<(), SourceError> {
        let (findings, cause) =
            (&mut self.survey.findings, "an unfinished upload; complete or abort it at the source");
        match self.bucket.open_uploads().await {
            Ok(uploads) => {
                uploads.keys.iter().for_each(|key| findings.add_item(NOT_COPIED, cause, key));
                if uploads.has_more {
                    findings.add(NOT_COPIED, "further unfinished uploads");
                }
            }
            Err(error @ SourceError::Denied { .. }) => {
                findings.add(NOT_COPIED, &format!("unfinished uploads: {error}"));
            }
            Err(error) => return Err(error),
        }
        Ok(())
    }
}

/// Why Esker can't store a version under its key, id and ETag.
fn refusal(key: &str, version: &SourceVersion) -> Option<String> {
    if let Err(error) = ObjectKey::parse(key) {
        return Some(error.to_string());
    }
    if !VersionId::parse_any(&version.id).is_ok_and(|id| id.to_string() == version.id) {
        return Some("its version ID is too long or has invalid characters".to_owned());
    }
    // Delete markers have no ETag, and some stores list none for folders.
    let needs_etag = version.size > 0 || !version.etag.is_empty();
    (needs_etag && ETag::parse_any(&version.etag).is_err())
        .then(|| "its ETag is missing or invalid".to_owned())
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
