//! Finds the version that an authorized read names, and checks that the decision still holds for it.

use super::Allowed;
use crate::find_version::{Found, Naming, Wanted, found};
use esker_s3::S3Error;
use esker_s3::request::embedded_version;
use esker_types::Sequence;

impl Allowed<'_> {
    /// Finds what a read names. A key that has no version at all but ends in `?versionId=ID` names that version of the rest
    /// (s3-rules 37), for those who may read it.
    pub async fn find(&self, wanted: Wanted<'_>) -> Result<Found, S3Error> {
        let (bucket, answer) =
            self.sender.objects.version(&wanted, wanted.key, wanted.version.as_ref()).await?;
        self.check_current(bucket, answer.settings)?;
        self.check_seen(bucket, wanted.key, wanted.version.as_ref(), &answer)?;
        if !answer.key_exists
            && wanted.version.is_none()
            && let Some((key, version)) = embedded_version(wanted.key)
            && Box::pin(self.may_read_version(&key, &version)).await
        {
            let (_, answer) = self.sender.objects.version(&wanted, &key, Some(&version)).await?;
            self.check_seen(bucket, &key, Some(&version), &answer)?;
            return Ok(found(bucket, answer, Naming::ById));
        }
        Ok(found(bucket, answer, Naming::of(wanted.version.as_ref())))
    }

    /// Finds what a read names, as of a sequence.
    pub async fn find_at(&self, wanted: Wanted<'_>, at: Sequence) -> Result<Found, S3Error> {
        self.sender.objects.find_at(wanted, at, |bucket, settings| self.check_current(bucket, settings)).await
    }
}
