//! A mirror's calls to its source.

use bytes::Bytes;
use esker_client::{Body, Client, Error, Policy, Request, api};
use esker_env::Backoff;
use esker_index::query::Wire;
use esker_index::records::MirrorSource;
use esker_objects::bucket_access::source_name;
use esker_objects::mirror::exchange::{self, Call, Question, Standing};
use esker_s3::printable::printable;
use esker_s3::{ErrorCode, S3Error};
use esker_types::{BucketName, Sequence};
use http::StatusCode;
use std::time::Duration;

/// The retries hide an election or a stale connection. The body of an extent has only the idle deadline.
const POLICY: Policy = Policy {
    idle: Duration::from_secs(20),
    total: Duration::from_secs(300),
    backoff: Backoff::millis(&[100, 400, 1_500]),
};

/// A page ends soon after 4 MiB, and its last version may have 10,000 parts.
const MESSAGE_BYTES_MAX: usize = 16 << 20;

/// A mirror's source.
pub(crate) struct Remote {
    client: Client,
    source: MirrorSource,
}

impl Remote {
    pub(super) fn new(client: Client, source: MirrorSource) -> Remote {
        Remote { client: client.with_policy(POLICY), source }
    }

    /// Asks a question whose answer is a message.
    pub(crate) async fn ask<T: Wire>(&self, question: Question) -> Result<T, S3Error> {
        let reply = self.client.send(self.request(question)).await.map_err(|error| self.explain(&error))?;
        exchange::decode(reply.into_body())
    }

    /// Asks a former source, which may well be down, so it does not wait long.
    pub(super) async fn standing(&self, promoted_at: Option<Sequence>) -> Result<Option<Standing>, S3Error> {
        let request = self.request(Question::Standing(promoted_at)).timeout(Duration::from_secs(5));
        exchange::decode(self.client.send(request).await.map_err(|error| self.explain(&error))?.into_body())
    }

    /// Asks for an extent.
    pub(super) async fn open(&self, question: Question) -> Result<Body, S3Error> {
        Ok(self.client.open(self.request(question)).await.map_err(|error| self.explain(&error))?.into_body())
    }

    /// Removes the mirror's reader, if the source answers soon. One that stays expires.
    pub(super) async fn detach(&self) {
        let request = self.request(Question::Detach).timeout(Duration::from_secs(2));
        if let Err(error) = self.client.send(request).await
            && !error.is("NoSuchReader")
        {
            let source = source_name(&self.source);
            tracing::warn!(%error, source, reader = self.source.reader, "a mirror's reader is left at its source");
        }
    }

    fn request(&self, question: Question) -> Request {
        request(&Call::Of(self.source.bucket.clone(), self.source.reader.clone(), question))
    }

    fn explain(&self, error: &Error) -> S3Error {
        let anew = "It can't continue. Promote it with --force, or add a new mirror under another name";
        let (source, code) = (source_name(&self.source), ErrorCode::InvalidRequest);
        let message = if error.is("HistoryDiverged") || error.is("NoSuchReader") {
            format!(
                "{source} no longer has the mirror's history or its reader: it was restored, recreated or repaired, or the reader was removed. {anew}."
            )
        } else if error.is("ChangesExpired") {
            format!("{source} no longer has the changes that the mirror needs next. {anew}.")
        } else {
            return explain(&source, error);
        };
        S3Error::message(code, message)
    }
}

/// The buckets that a store's key may mirror.
pub(super) async fn buckets(client: Client, target: &str) -> Result<Vec<BucketName>, S3Error> {
    let reply = client.with_policy(POLICY).send(request(&Call::Buckets)).await;
    exchange::decode(reply.map_err(|error| explain(target, &error))?.into_body())
}

fn request(call: &Call) -> Request {
    let message: Bytes = exchange::encode(call);
    api::Call::MirrorSource.request().body(message).reply_limit(MESSAGE_BYTES_MAX).repeatable()
}

/// The source's own code would be taken for this cluster's.
fn explain(source: &str, error: &Error) -> S3Error {
    let message = match error {
        _ if error.is("InvalidBucketName") || error.status() == Some(StatusCode::METHOD_NOT_ALLOWED) => {
            format!("{source} is not the S3 port of an Esker that has mirrors. Check the target's URL.")
        }
        Error::Refused(refusal) => format!("{source}: {}", printable(&refusal.message)),
        _ => format!("{source}: {error}"),
    };
    S3Error::message(
        if error.is_transient() { ErrorCode::ServiceUnavailable } else { ErrorCode::InvalidRequest },
        message,
    )
}
