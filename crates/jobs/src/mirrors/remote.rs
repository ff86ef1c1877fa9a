//! A mirror's calls to its source.

use bytes::Bytes;
use esker_client::{Body, Client, Error, Policy, Request, api};
use esker_env::Backoff;
use esker_index::query::{SourceHead, Wire};
use esker_index::records::MirrorSource;
use esker_objects::bucket_access::source_name;
use esker_objects::mirror::exchange::{self, Call, Question, Standing};
use esker_s3::printable::printable;
use esker_s3::{ErrorCode, S3Error};
use esker_types::{BucketName, Sequence};
use http::StatusCode;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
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
    is_dead_end: AtomicBool,
}

impl Remote {
    pub(super) fn new(client: Client, source: MirrorSource) -> Remote {
        Remote { client: client.with_policy(POLICY), source, is_dead_end: AtomicBool::new(false) }
    }

    /// Whether the source has answered that the mirror can't continue: it has expired or diverged, or lost its reader.
    pub(super) fn is_dead_end(&self) -> bool {
        self.is_dead_end.load(Ordering::Relaxed)
    }

    /// Asks a question whose answer is a message.
    pub(crate) async fn ask<T: Wire>(&self, question: Question) -> Result<T, S3Error> {
        let reply = self.client.send(self.request(question)).await.map_err(|error| self.explain(&error))?;
        exchange::decode(reply.into_body())
    }

    /// Adds the reader of a new mirror. If that fails although the source may have added it, removes it again.
    pub(super) async fn attach(&self) -> Result<Box<SourceHead>, S3Error> {
        // If this process dies before a row names the reader, nothing else here does.
        let source = source_name(&self.source);
        tracing::info!(source, reader = self.source.reader, "adding a mirror's reader at its source");
        let doubt = Arc::new(AtomicBool::new(false));
        let request = self.request(Question::Attach).noting_doubt(doubt.clone());
        let head = match self.client.send(request).await {
            Ok(reply) => exchange::decode(reply.into_body()),
            // The source may also shed the query that follows the addition.
            Err(error) if doubt.load(Ordering::Relaxed) || error.is("SlowDown") => Err(self.explain(&error)),
            Err(error) => return Err(self.explain(&error)),
        };
        match head {
            Ok(head) => Ok(head),
            Err(error) => Err(self.abandon(error).await),
        }
    }

    /// Removes the reader of a mirror that this error has kept from starting. The next attempt will have another.
    pub(super) async fn abandon(&self, error: S3Error) -> S3Error {
        if self.detach().await { error } else { self.name_reader(error) }
    }

    /// Adds to an error that the reader may be left. No row names it, so only the operator can remove it before it expires.
    pub(super) fn name_reader(&self, error: S3Error) -> S3Error {
        let message = format!(
            "{}. The reader {} may be left at {}, where it keeps removed versions. Remove it there with `esker reader remove`, \
             unless `esker mirror status --json` shows it here.",
            error.message.trim_end_matches('.'),
            self.source.reader,
            source_name(&self.source)
        );
        S3Error { message: message.into(), ..error }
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

    /// Removes the mirror's reader, if the source answers soon, and returns whether it is gone. One that stays expires.
    pub(super) async fn detach(&self) -> bool {
        let request = self.request(Question::Detach).timeout(Duration::from_secs(2));
        if let Err(error) = self.client.send(request).await
            && !error.is("NoSuchReader")
        {
            let source = source_name(&self.source);
            tracing::warn!(%error, source, reader = self.source.reader, "a mirror's reader is left at its source");
            return false;
        }
        true
    }

    fn request(&self, question: Question) -> Request {
        request(&Call::Of(self.source.bucket.clone(), self.source.reader.clone(), question))
    }

    fn explain(&self, error: &Error) -> S3Error {
        let anew = "It can't continue. Add a new mirror under another name, or promote this one with --force, without the source's later writes";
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
        self.is_dead_end.store(true, Ordering::Relaxed);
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

#[cfg(test)]
mod tests {
    use super::*;
    use esker_client::{Transport, TransportError};
    use futures::future::BoxFuture;
    use http::Response;
    use std::sync::Mutex;

    type Reply = Result<(StatusCode, &'static str), TransportError>;

    const OK: Reply = Ok((StatusCode::OK, "corrupt"));

    /// Answers `Attach` with some replies in turn, and then with the last of them.
    struct Source {
        attach: Vec<Reply>,
        detach: Reply,
        asked: Arc<Mutex<Vec<Question>>>,
    }

    impl Transport for Source {
        fn send(
            &self,
            request: http::Request<Body>,
        ) -> BoxFuture<'static, Result<Response<Body>, TransportError>> {
            let (attach, detach, asked) = (self.attach.clone(), self.detach.clone(), self.asked.clone());
            let mut body = request.into_body();
            Box::pin(async move {
                let call = body.chunk().await.ok().flatten().expect("a call is in memory");
                let Ok(Call::Of(_, _, question)) = exchange::decode::<Call>(call) else {
                    panic!("a question")
                };
                let mut asked = asked.lock().expect("no panic");
                let turn = asked.len().min(attach.len() - 1);
                let reply = if question == Question::Detach { detach } else { attach[turn].clone() };
                asked.push(question);
                reply.map(|(status, text)| {
                    let mut response = Response::new(Body::from(Bytes::from_static(text.as_bytes())));
                    *response.status_mut() = status;
                    response
                })
            })
        }
    }

    /// Whether a failed `attach` tries to remove the reader, and whether its error names it.
    async fn cleanup(attach: Vec<Reply>, detach: Reply) -> (bool, bool) {
        let asked = Arc::new(Mutex::new(Vec::new()));
        let client = Client::over(Arc::new(Source { attach, detach, asked: asked.clone() }));
        let bucket = BucketName::parse("abc").expect("a name");
        let source = MirrorSource { target: "1:main".to_owned(), bucket, reader: "mirror.abc.1".to_owned() };
        let Err(error) = Remote::new(client, source).attach().await else { panic!("it has attached") };
        let has_detached = asked.lock().expect("no panic").contains(&Question::Detach);
        (has_detached, error.message.contains("mirror.abc.1"))
    }

    #[tokio::test(start_paused = true)]
    async fn a_reader_that_a_failed_attach_may_have_added_is_removed_or_named() {
        let lost: Reply = Err(TransportError::Interrupted("timed out".to_owned()));
        let denied: Reply = Ok((StatusCode::FORBIDDEN, ""));
        let busy: Reply = Ok((StatusCode::SERVICE_UNAVAILABLE, "<Error><Code>SlowDown</Code></Error>"));
        let absent: Reply = Ok((StatusCode::NOT_FOUND, "<Error><Code>NoSuchReader</Code></Error>"));
        for attach in [vec![OK], vec![lost.clone()], vec![busy], vec![lost.clone(), denied.clone()]] {
            assert_eq!(cleanup(attach.clone(), OK).await, (true, false));
            assert_eq!(cleanup(attach.clone(), absent.clone()).await, (true, false));
            assert_eq!(cleanup(attach, lost.clone()).await, (true, true));
        }
        for refused in [denied, Err(TransportError::NoServer("refused".to_owned()))] {
            assert_eq!(cleanup(vec![refused], lost.clone()).await, (false, false));
        }
    }
}
