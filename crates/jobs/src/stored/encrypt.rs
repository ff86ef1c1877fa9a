//! `encrypt`: encrypts a bucket's unencrypted versions in place.

use super::{Kind, Prepared, Progress, Stored, StoredJobs};
use crate::request::{bucket_name, required};
use async_trait::async_trait;
use esker_access::Action;
use esker_objects::authorize::Sender;
use esker_objects::walk::{List, Position};
use esker_s3::S3Error;
use esker_s3::request::query::Query;

pub(super) struct Encrypt;

#[async_trait]
impl Kind for Encrypt {
    async fn prepare(
        &self,
        jobs: &StoredJobs,
        _sender: &Sender<'_>,
        given: &Query,
        _body: &[u8],
    ) -> Result<Prepared, S3Error> {
        let objects = &*jobs.objects;
        objects.active_key().await?;
        let bucket = bucket_name(required(given, "bucket")?)?;
        Ok(Prepared::new(
            Some(objects.fresh_route(&bucket).await?),
            [("bucket".to_owned(), bucket.to_string())].into(),
        ))
    }

    async fn may_see(&self, sender: &Sender<'_>, _job: &Stored) -> Result<(), S3Error> {
        sender.may_operate(Action::EncryptBucket)
    }

    async fn step(&self, jobs: &StoredJobs, creator: &Sender<'_>, job: &Stored) -> Result<Progress, S3Error> {
        creator.may_operate(Action::EncryptBucket)?;
        let position =
            job.position()?.unwrap_or_else(|| Position::start(job.parameter("bucket"), List::Versions));
        let guard = |command| job.guarded(command, 1);
        let (commands, end) = jobs.objects.encrypt_page(job.route()?, &position, &guard).await?;
        Ok(Progress { commands, last: None, end })
    }
}
