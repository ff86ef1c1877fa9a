//! Finds the version that an authorized read names, and checks that the decision still holds for it.

use super::Allowed;
use crate::find_version::{Found, Naming, Wanted, found};
use crate::route::BucketRef;
use crate::view::At;
use esker_s3::S3Error;
use esker_s3::request::{CopySource, ReadConditions, embedded_version};
use esker_types::{Moment, Sequence};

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
            return Ok(self.with_ancestors(found(bucket, answer, Naming::ById)));
        }
        Ok(self.with_ancestors(found(bucket, answer, Naming::of(wanted.version.as_ref()))))
    }

    /// Finds what a read names, as of a sequence.
    pub async fn find_at(&self, wanted: Wanted<'_>, at: At) -> Result<Found, S3Error> {
        let check = |bucket, settings| self.check_current(bucket, settings);
        Ok(self.with_ancestors(self.sender.objects.find_at(wanted, at, check).await?))
    }

    /// Resolves a moment as the request's decisions did.
    ///
    /// # Errors
    /// As [`Objects::view`](crate::Objects::view).
    pub async fn view(&self, bucket: &BucketRef, moment: Moment) -> Result<At, S3Error> {
        self.sender.view(bucket, moment).await
    }

    /// Names the version that a copy's source was, if it is read as of a moment. Returns the sequence that made it, if the
    /// copy's command can name that; the source then keeps its moment, and may be a kept version.
    pub async fn pin(
        &self,
        source: &mut CopySource,
        conditions: &mut ReadConditions,
    ) -> Result<Option<Sequence>, S3Error> {
        let Some(moment) = source.at else { return Ok(None) };
        let bucket = &self.source()?.bound;
        let at = self.view(bucket, moment).await?;
        self.sender.objects.pin(bucket, source, conditions, at).await
    }

    /// Tells an object of a fork for which buckets its SSE-C envelope may be sealed.
    fn with_ancestors(&self, mut found: Found) -> Found {
        if let Found::Object(object) = &mut found
            && object.record.envelope.as_ref().is_some_and(|envelope| envelope.ring_key().is_none())
            && let Some(bucket) = self.bucket.iter().chain(&self.source).find(|it| it.id == object.bucket)
        {
            object.ancestors = bucket.ancestors();
        }
        found
    }
}
