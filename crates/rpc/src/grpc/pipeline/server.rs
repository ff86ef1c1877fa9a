//! Answers the calls of a stream side by side.

use crate::grpc::call::malformed;
use crate::grpc::pipeline::Method;
use crate::grpc::proto::pipeline::pipeline_server::{Pipeline, PipelineServer};
use crate::grpc::proto::pipeline::{Call, Reply};
use crate::trace::TraceParent;
use crate::transport::{Routes, Stopping, answering};
use async_trait::async_trait;
use bytes::Bytes;
use esker_types::GroupId;
use futures::stream::{BoxStream, FuturesUnordered, poll_fn};
use futures::{FutureExt as _, StreamExt as _};
use prost::Message;
use std::sync::Arc;
use std::task::Poll;
use std::time::Duration;
use tokio::time::timeout;
use tonic::{Code, Request, Response, Status, Streaming};
use tracing::Instrument as _;

/// A stream is not read while so many of its calls are being answered.
const CALLS_MAX: usize = 2048;

/// A service whose calls can arrive on a stream.
#[async_trait]
pub trait Handler: Send + Sync + 'static {
    /// Answers as the unary call would. Requests and responses are encoded messages.
    async fn answer(&self, method: Method, group: GroupId, request: Bytes) -> Result<Vec<u8>, Status>;
}

/// Decodes a request for a [`Handler`].
///
/// # Errors
/// `InvalidArgument`.
pub fn decoded<M: Message + Default>(request: Bytes) -> Result<M, Status> {
    M::decode(request).map_err(|_| malformed("request"))
}

/// Lets other nodes open streams to `handler`. A plane has only one.
pub fn with_pipeline(routes: Routes, handler: Arc<dyn Handler>) -> Routes {
    routes.add_service(PipelineServer::new(Service(handler)))
}

struct Service(Arc<dyn Handler>);

#[async_trait]
impl Pipeline for Service {
    type OpenStream = BoxStream<'static, Result<Reply, Status>>;

    async fn open(&self, request: Request<Streaming<Call>>) -> Result<Response<Self::OpenStream>, Status> {
        let stopping = request.extensions().get::<Stopping>().cloned().unwrap_or_default();
        let mut stopped = Box::pin(stopping.0.child_token().cancelled_owned());
        let (handler, mut calls) = (Arc::clone(&self.0), request.into_inner());
        let (mut running, mut is_stopping, mut has_ended) = (FuturesUnordered::new(), false, false);
        let replies = poll_fn(move |cx| {
            is_stopping = is_stopping || stopped.poll_unpin(cx).is_ready();
            while !has_ended && running.len() < CALLS_MAX {
                match calls.poll_next_unpin(cx) {
                    // Their callers can turn to another node while earlier calls finish.
                    Poll::Ready(Some(Ok(call))) if is_stopping => {
                        let refusal = Status::failed_precondition("the node is stopping");
                        return Poll::Ready(Some(Ok(reply(call.id, Err(refusal)))));
                    }
                    Poll::Ready(Some(Ok(call))) => running.push(answer(Arc::clone(&handler), call)),
                    Poll::Ready(_) => has_ended = true,
                    Poll::Pending => break,
                }
            }
            match running.poll_next_unpin(cx) {
                Poll::Ready(None) if !is_stopping && !has_ended => Poll::Pending,
                next => next.map(|reply| reply.map(Ok)),
            }
        });
        Ok(Response::new(replies.boxed()))
    }
}

async fn answer(handler: Arc<dyn Handler>, call: Call) -> Reply {
    let (id, method, limit) = (call.id, call.method(), Duration::from_millis(call.timeout_millis.into()));
    let Ok(group) = u16::try_from(call.group) else { return reply(id, Err(malformed("group"))) };
    let span = answering(TraceParent::parse(&call.traceparent), method.as_str_name());
    let answered =
        timeout(limit, handler.answer(method, GroupId(group), call.request)).instrument(span).await;
    reply(id, answered.unwrap_or_else(|_| Err(Status::deadline_exceeded("no answer in time"))))
}

fn reply(id: u64, answer: Result<Vec<u8>, Status>) -> Reply {
    let (code, body) = match answer {
        Ok(response) => (Code::Ok, response),
        Err(status) => (status.code(), status.message().into()),
    };
    Reply { id, code: code.into(), body: body.into() }
}
