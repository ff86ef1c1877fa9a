//! MinIO's health checks, and the refusal of its other APIs (s3-rules 39, 40).

use super::{Progress, S3Service};
use crate::arrival::Arrival;
use crate::health::Health;
use crate::reply::{Reply, ReplyExt as _, empty};
use crate::request_trace;
use esker_s3::request::minio::{BUCKET, HealthCheck, MinioRequest};
use esker_s3::{ErrorCode, S3Error};
use esker_types::BucketName;
use hyper::http::{StatusCode, header};

impl S3Service {
    /// `None`: the request is about an object of the bucket `minio`.
    pub(super) async fn answer_minio(
        &self,
        arrival: Arrival<'_>,
        request: MinioRequest,
        progress: &mut Progress,
    ) -> Result<Option<Reply>, S3Error> {
        let check = match request {
            MinioRequest::Listen(refusal) => return Err(refusal),
            // Requests from inside the process have no signature, but are no probes.
            _ if arrival.actor().is_some() => return Ok(None),
            MinioRequest::Admin(refusal) => {
                return if self.has_minio_bucket().await? { Ok(None) } else { Err(refusal) };
            }
            // Even if the bucket exists: otherwise creating it would fail the probes of all nodes.
            MinioRequest::Health(check) => check,
        };
        progress.operation = "HealthCheck";
        request_trace::understood(progress.operation, None);
        let is_healthy = match check {
            HealthCheck::Live => true,
            HealthCheck::Ready => self.probe.ready().await == Health::Ok,
            // `mc ready` asks this, and then sends its requests to this node.
            HealthCheck::Cluster => {
                self.probe.ready().await == Health::Ok && self.probe.cluster().await == Health::Ok
            }
            HealthCheck::Maintenance => {
                let message =
                    "This check can't tell whether a node may be stopped. Use `esker admin upgrade check`.";
                return Err(S3Error::message(ErrorCode::NotImplemented, message));
            }
        };
        // Without the reasons, which name other nodes: anybody may ask on this port.
        let status = if is_healthy { StatusCode::OK } else { StatusCode::SERVICE_UNAVAILABLE };
        Ok(Some(empty(status).with(header::CACHE_CONTROL, "no-store")))
    }

    async fn has_minio_bucket(&self) -> Result<bool, S3Error> {
        let name = BucketName::parse(BUCKET).map_err(|_| ErrorCode::InternalError)?;
        match self.core.route_of_name(&name).await {
            Err(error) if error.code == ErrorCode::NoSuchBucket => Ok(false),
            route => route.map(|_| true),
        }
    }
}
