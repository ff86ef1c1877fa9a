//! Makes the bucket's settings those of the source, or compares them. Unchanged ones cost no command (import 11, 26).

use super::fault::Fault;
use super::pass::Pass;
use bytes::Bytes;
use esker_client::api::import::{ADAPTED, SETTING_LOST};
use esker_client::source::Configuration;
use esker_index::command::{CommandBody, PutBucketLock, PutBucketQuota, PutBucketSetting, PutVersioning};
use esker_index::query::{GetBucketSetting, GetUsage};
use esker_objects::bucket_settings::BucketSetting;
use esker_s3::S3Error;
use esker_s3::bucket_encryption::BucketEncryption;
use esker_s3::foreign_settings::{self, Adapted, Loss};
use esker_s3::tags::TagSet;
use esker_types::VersioningState;

/// Configurations that are reported, and not copied.
const UNSUPPORTED: [Configuration; 5] = [
    Configuration::Acl,
    Configuration::Notification,
    Configuration::Replication,
    Configuration::Logging,
    Configuration::RequestPayment,
];

/// A configuration of the source.
pub(super) enum Document {
    /// The bucket has none.
    Absent,
    Present(Bytes),
    /// The source refused to show it, which has been reported.
    Unknown,
}

impl Pass<'_> {
    pub(super) async fn settings(&self) -> Result<(), Fault> {
        // Without these two no version can be kept, so any failure pauses the job.
        let versioning = self.source().configuration(Configuration::Versioning).await?;
        let lock = self.source().configuration(Configuration::ObjectLock).await?;
        self.policy().await?;
        self.versioning_and_lock(versioning, lock).await?;

        let document = self.document(Configuration::Lifecycle).await?;
        let rules = self.adapt("lifecycle", &document, foreign_settings::lifecycle);
        self.follow_setting("lifecycle", &document, rules.flatten()).await?;

        let document = self.document(Configuration::Tagging).await?;
        let tags = self.adapt("tagging", &document, foreign_settings::tags);
        let tags = self.prefer_stored(tags.filter(|tags| !tags.is_empty()), are_same_tags).await?;
        self.follow_setting("tagging", &document, tags).await?;

        let document = self.document(Configuration::Cors).await?;
        let rules = self.adapt("cors", &document, foreign_settings::cors);
        self.follow_setting("cors", &document, rules.flatten()).await?;

        let document = self.document(Configuration::Website).await?;
        let website = self.adapt("website", &document, foreign_settings::website);
        self.follow_setting("website", &document, website).await?;

        let document = self.document(Configuration::Encryption).await?;
        let encryption = self.adapt_encryption(&document).filter(|it| *it != BucketEncryption::default());
        self.follow_setting("encryption", &document, encryption).await?;

        for kind in UNSUPPORTED {
            if matches!(self.document(kind).await?, Document::Present(_)) {
                self.lose(kind.subresource(), kind.why_not_copied().to_owned());
            }
        }
        self.quota().await
    }

    pub(super) async fn document(&self, kind: Configuration) -> Result<Document, Fault> {
        match self.source().configuration(kind).await {
            Ok(document) => Ok(document.map_or(Document::Absent, Document::Present)),
            Err(error) if error.is_transient() => Err(error.into()),
            Err(error) => {
                self.lose(kind.subresource(), error.to_string());
                Ok(Document::Unknown)
            }
        }
    }

    pub(super) fn lose(&self, setting: &str, detail: String) {
        self.report.add(setting, (SETTING_LOST, detail));
    }

    /// The stored form of one of the bucket's settings.
    pub(super) async fn stored<S: BucketSetting>(&self) -> Result<Option<Bytes>, S3Error> {
        let filler = self.cx.filler;
        Ok(filler.ask(GetBucketSetting { bucket: filler.route.bucket, kind: S::KIND }).await?.value)
    }

    /// The bucket's own setting in place of one that differs from it only in order, which means nothing (import 26).
    pub(super) async fn prefer_stored<S: BucketSetting + Send>(
        &self,
        setting: Option<S>,
        are_same: fn(&S, &S) -> bool,
    ) -> Result<Option<S>, S3Error> {
        let Some(setting) = setting else { return Ok(None) };
        let stored = self.stored::<S>().await?.and_then(|bytes| S::decode(self.cx.filler.bucket, &bytes));
        Ok(Some(stored.filter(|stored| are_same(stored, &setting)).unwrap_or(setting)))
    }

    /// Stores a setting, or removes it, unless the bucket has exactly that.
    pub(super) async fn set<S: BucketSetting + Send>(
        &self,
        name: &str,
        setting: Option<S>,
    ) -> Result<(), Fault> {
        let value = setting.map(|setting| setting.encode());
        if self.stored::<S>().await? == value {
            return Ok(());
        }
        let put = PutBucketSetting { bucket: self.cx.filler.route.bucket, kind: S::KIND, value, known: None };
        self.correct(name, put.into()).await
    }

    /// A setting that can't be read stays as it is.
    async fn follow_setting<S: BucketSetting + Send>(
        &self,
        name: &str,
        document: &Document,
        setting: Option<S>,
    ) -> Result<(), Fault> {
        if matches!(document, Document::Unknown) { Ok(()) } else { self.set(name, setting).await }
    }

    async fn correct(&self, name: &str, command: CommandBody) -> Result<(), Fault> {
        if self.writes() {
            self.cx.filler.commit(command, 0).await?;
        }
        self.add(name, self.difference("the setting differed"));
        Ok(())
    }

    /// Reports what a document loses; none if it is absent or unreadable.
    fn adapt<T>(
        &self,
        name: &str,
        document: &Document,
        read: impl Fn(&[u8]) -> Result<Adapted<T>, S3Error>,
    ) -> Option<T> {
        let Document::Present(document) = document else { return None };
        match read(document) {
            Ok(adapted) => Some(self.report_losses(name, adapted)),
            Err(error) => {
                self.lose(name, format!("it can't be read: {}", error.message));
                None
            }
        }
    }

    fn report_losses<T>(&self, name: &str, adapted: Adapted<T>) -> T {
        for loss in adapted.losses {
            let is_requested = loss == Loss::DefaultEncryption && self.cx.request.unencrypted;
            self.report.add(name, (if is_requested { ADAPTED } else { SETTING_LOST }, loss.to_string()));
        }
        adapted.value
    }

    fn adapt_encryption(&self, document: &Document) -> Option<BucketEncryption> {
        let ring = self.cx.filler.objects.settings.key_ring.as_deref();
        let names: Vec<&str> =
            ring.iter().flat_map(|ring| ring.fingerprints()).map(|(name, _)| name).collect();
        self.adapt("encryption", document, |document| foreign_settings::encryption(document, &names))
    }

    async fn versioning_and_lock(&self, versioning: Option<Bytes>, lock: Option<Bytes>) -> Result<(), Fault> {
        let unreadable = |error: S3Error| {
            Fault::Item(format!(
                "The source's versioning or Object Lock configuration can't be read: {}",
                error.message
            ))
        };
        let versioning =
            versioning.as_deref().map(foreign_settings::versioning).transpose().map_err(unreadable)?;
        let lock = lock.as_deref().map(foreign_settings::object_lock).transpose().map_err(unreadable)?;
        let wanted =
            versioning.map_or(VersioningState::Unversioned, |it| self.report_losses("versioning", it));
        let lock = lock.and_then(|it| self.report_losses("object-lock", it));
        let (bucket, local) = (self.cx.filler.route.bucket, &self.bucket);

        // Neither versioning nor Object Lock can be turned off again.
        let state = match wanted {
            _ if lock.or(local.lock).is_some() => VersioningState::Enabled,
            VersioningState::Unversioned => local.versioning,
            wanted => wanted,
        };
        if state != wanted {
            self.lose("versioning", "it can't be turned off here".to_owned());
        }
        if state != local.versioning {
            self.correct("versioning", PutVersioning { bucket, state, mfa_delete: None }.into()).await?;
        }
        match lock {
            Some(lock) if Some(lock) != local.lock => {
                self.correct("object-lock", PutBucketLock { bucket, lock }.into()).await?;
            }
            None if local.lock.is_some() => {
                self.lose("object-lock", "it can't be turned off here".to_owned());
            }
            _ => {}
        }
        Ok(())
    }

    /// S3 has no quotas, so a request without one leaves the bucket's.
    async fn quota(&self) -> Result<(), Fault> {
        let Some(bytes) = self.cx.request.quota else { return Ok(()) };
        let (filler, quota) = (self.cx.filler, (bytes > 0).then_some(bytes));
        let bucket = filler.route.bucket;
        if filler.ask(GetUsage { bucket, limit: 0 }).await?.quota != quota {
            self.correct("quota", PutBucketQuota { bucket, quota }.into()).await?;
        }
        Ok(())
    }
}

fn are_same_tags(one: &TagSet, other: &TagSet) -> bool {
    one.tags().len() == other.tags().len() && one.tags().iter().all(|tag| other.tags().contains(tag))
}
