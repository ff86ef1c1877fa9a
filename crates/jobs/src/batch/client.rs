//! Sends a job's requests with its creator's permissions.

use super::Stop;
use crate::job::StepError;
use bytes::Bytes;
use esker_client::{Client, Error, Policy};
use esker_env::Backoff;
use esker_index::records::BatchId;
use esker_objects::Objects;
use esker_objects::authorize::{Creator, Delegate};
use esker_s3::batch::{JobId, JobSpec};
use http::Request;
use std::time::Duration;

/// A copy that has to encrypt gigabytes shows no progress until it is done.
const TIMEOUT: Duration = Duration::from_secs(6 * 3_600);
pub(super) const POLICY: Policy =
    Policy { idle: TIMEOUT, total: TIMEOUT, backoff: Backoff::millis(&[50, 250, 1_000, 3_000]) };

/// A job, and the means to act for it.
pub(super) struct JobClient<'a> {
    pub(super) objects: &'a Objects,
    pub(super) local: &'a Client,
    pub(super) id: BatchId,
    pub(super) spec: JobSpec,
    pub(super) creator: Creator,
}

impl JobClient<'_> {
    /// Sends a request with the permissions that the creator has now.
    pub(super) async fn send(&self, request: Request<Bytes>) -> Result<Bytes, Stop> {
        self.send_as(&self.creator.delegate(self.objects).await?, request).await
    }

    /// Sends a request whose reply is small. Repeating one is harmless, since a task takes effect only once.
    pub(super) async fn send_as(
        &self,
        delegate: &Delegate<'_>,
        mut request: Request<Bytes>,
    ) -> Result<Bytes, Stop> {
        let actor = delegate.actor(format!("job/{}", JobId(self.id.number)), &mut request);
        request.extensions_mut().insert(actor);
        match self.local.send(esker_client::Request::from(request).repeatable()).await {
            Ok(reply) => Ok(reply.into_body()),
            Err(Error::Refused(refusal)) => {
                Err(Stop::of(refusal.status.as_u16(), &refusal.code, &refusal.message))
            }
            Err(error) => Err(Stop::Interrupted(StepError::Transient(error.to_string()))),
        }
    }
}
