//! Lets web pages of other origins use a bucket, as its CORS rules say. A browser asks first (OPTIONS), without a signature, and
//! shows its page no reply that lacks these headers, not even an error.

use crate::core::Core;
use crate::reply::{Reply, empty};
use esker_objects::route::BucketRef;
use esker_s3::cors::{CorsConfiguration, CorsRequest};
use esker_s3::request::RequestHead;
use esker_s3::{ErrorCode, S3Error};
use esker_types::BucketName;
use hyper::http::{StatusCode, header};
use tokio::sync::Semaphore;

/// Most buckets whose rules are looked up for strangers at a time, so that they keep nobody waiting.
const STRANGERS_MAX: usize = 64;

/// Whether it is known who sent a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Sender {
    /// It is.
    Known,
    /// It is not, or the signature is wrong.
    Stranger,
}

/// Applies the rules of buckets.
pub(crate) struct Cors {
    strangers: Semaphore,
}

impl Cors {
    pub(crate) fn new() -> Cors {
        Cors { strangers: Semaphore::new(STRANGERS_MAX) }
    }

    /// Answers a browser that asks whether a page may send a request (object-api 21).
    pub(crate) async fn preflight(
        &self,
        core: &Core,
        bucket: Option<&BucketName>,
        head: &RequestHead<'_>,
    ) -> Result<Reply, S3Error> {
        let request = match CorsRequest::of_preflight(head.headers) {
            Err(error) if !head.headers.contains_key(header::ORIGIN) => return Err(error),
            // A missing method matters only to a bucket with rules.
            request => request,
        };
        let _permit = self.strangers.try_acquire().map_err(|_| ErrorCode::SlowDown)?;
        let rules = match rules(core, bucket).await {
            Err(error) if !error.status().is_server_error() => None,
            rules => rules?,
        };
        let rules = rules.ok_or(ErrorCode::AccessForbidden)?;
        let allowed = rules.allow(&request?).ok_or(ErrorCode::AccessForbidden)?;
        let mut reply = empty(StatusCode::OK);
        reply.headers_mut().extend(allowed);
        Ok(reply)
    }

    /// Adds what lets a page have the reply to its request, whatever the status (object-api 23).
    pub(crate) async fn allow(
        &self,
        core: &Core,
        bucket: Option<&BucketName>,
        head: &RequestHead<'_>,
        sender: Sender,
        reply: &mut Reply,
    ) {
        let Some(request) = CorsRequest::of_request(head.method.as_str(), head.headers) else { return };
        let permit = match sender {
            Sender::Known => None,
            Sender::Stranger => Some(self.strangers.try_acquire()),
        };
        if let Some(Err(_)) = permit {
            return;
        }
        // Without the rules the reply is as good as without a rule that fits.
        if let Ok(Some(rules)) = rules(core, bucket).await {
            reply.headers_mut().extend(rules.allow(&request).into_iter().flatten());
        }
    }
}

async fn rules(core: &Core, bucket: Option<&BucketName>) -> Result<Option<CorsConfiguration>, S3Error> {
    match bucket {
        Some(bucket) => core.bucket_setting(&BucketRef::by_name(bucket)).await,
        None => Ok(None),
    }
}
