//! Sends a job's requests with its creator's permissions.

use super::Stop;
use crate::core::Core;
use crate::service::LocalClient;
use bytes::Bytes;
use esker_index::records::BatchId;
use esker_objects::authorize::{Creator, Delegate};
use esker_s3::batch::{JobId, JobSpec};
use esker_s3::xml::Element;
use http_body_util::BodyExt as _;
use hyper::http::Request;
use std::time::Duration;

/// The pauses before a request that met a server error is sent again.
const RETRY_MILLIS: [u64; 4] = [50, 250, 1_000, 3_000];

/// A job, and the means to act for it.
pub(super) struct JobClient<'a> {
    pub(super) core: &'a Core,
    pub(super) local: &'a LocalClient,
    pub(super) id: BatchId,
    pub(super) spec: JobSpec,
    pub(super) creator: Creator,
}

impl JobClient<'_> {
    /// Sends a request with the permissions that the creator has now.
    pub(super) async fn send(&self, request: Request<Bytes>) -> Result<Bytes, Stop> {
        self.send_as(&self.creator.delegate(self.core).await?, request).await
    }

    /// Sends a request whose reply is small. Repeating one is harmless, since a task takes effect only once.
    pub(super) async fn send_as(
        &self,
        delegate: &Delegate<'_>,
        mut request: Request<Bytes>,
    ) -> Result<Bytes, Stop> {
        let actor = delegate.actor(format!("job/{}", JobId(self.id.number)), &mut request);
        let mut reply = self.local.send(actor.clone(), request.clone()).await;
        for millis in RETRY_MILLIS {
            if !matches!(reply.status().as_u16(), 500 | 503) {
                break;
            }
            tokio::time::sleep(Duration::from_millis(millis)).await;
            reply = self.local.send(actor.clone(), request.clone()).await;
        }
        let (head, body) = reply.into_parts();
        let body = body.collect().await.map_err(|error| Stop::Interrupted(error.to_string()))?.to_bytes();
        if head.status.is_success() {
            return Ok(body);
        }
        let error = Element::parse_reply(&body, "Error").unwrap_or_default();
        let text = |name: &str| {
            error.children.iter().find(|child| child.name == name).map_or("", |child| &child.text)
        };
        Err(Stop::of(head.status.as_u16(), text("Code"), text("Message")))
    }
}
