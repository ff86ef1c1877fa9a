//! Offers this node's storage to other processes.

use crate::grpc::call::malformed;
use crate::grpc::proto::storage::storage_server::{Storage as StorageCalls, StorageServer};
use crate::grpc::proto::storage::{
    self as proto, digest_reply, list_reply, put_reply, stat_reply, usage_reply,
};
use crate::grpc::storage::framing::{self, Encoded, Inbound};
use crate::grpc::storage::{BLOBS_MAX, MESSAGE_BYTES_MAX, convert, get, put, stripes};
use crate::listing::PageDigest;
use crate::shards::PutKind;
use crate::storage::{STAT_MAX, Storage, StorageError};
use crate::stripe_worker::StripeTask;
use crate::transport::{Priority, Routes};
use esker_types::ByteRange;
use futures::stream;
use std::sync::Arc;
use tonic::body::Body;
use tonic::{Request, Response, Status, Streaming};

/// Adds a node's storage to what its server offers.
pub fn with_storage(routes: Routes, storage: Arc<dyn Storage>) -> Routes {
    let server = StorageServer::new(Service { storage: Arc::clone(&storage) })
        .max_decoding_message_size(MESSAGE_BYTES_MAX)
        .max_encoding_message_size(MESSAGE_BYTES_MAX);
    let for_gets = Arc::clone(&storage);
    routes
        .add_method(put::PATH, move |request| answer_put(Arc::clone(&storage), request))
        .add_method(get::PATH, move |request| answer_get(Arc::clone(&for_gets), request))
        .add_service(server)
}

async fn answer_put(
    storage: Arc<dyn Storage>,
    request: Request<Body>,
) -> Result<http::Response<Body>, Status> {
    let priority = Priority::of(&request);
    let mut messages = Inbound::new(request.into_inner());
    let (blob, kind) = put::header(&mut messages).await.ok_or_else(|| malformed("header"))?;
    let body = put::body(messages);
    let stored = match kind {
        PutKind::Replica(fence) => priority.scope(storage.put(blob, fence, body)).await,
        PutKind::Shard(headroom) => priority.scope(storage.put_shard(blob, headroom, body)).await,
    };
    let result = match stored {
        Ok(length) => put_reply::Result::Length(length),
        Err(error) => put_reply::Result::Failure(error.into()),
    };
    Ok(framing::reply(stream::iter([Encoded::message(&proto::PutReply { result: Some(result) })])))
}

async fn answer_get(
    storage: Arc<dyn Storage>,
    request: Request<Body>,
) -> Result<http::Response<Body>, Status> {
    let priority = Priority::of(&request);
    let request = Inbound::new(request.into_inner()).message().await?;
    let proto::GetRequest { blob, first, last } = request.ok_or_else(|| malformed("request"))?;
    let blob = blob.as_ref().and_then(convert::read_blob).ok_or_else(|| malformed("blob"))?;
    let range = ByteRange { first, last };
    Ok(framing::reply(get::send(priority.scope(storage.get(blob, range)).await, range)))
}

struct Service {
    storage: Arc<dyn Storage>,
}

type Reply<R> = Result<Response<R>, Status>;

#[allow(clippy::unnecessary_wraps, reason = "it is what every call returns")]
fn done(result: Result<(), StorageError>) -> Reply<proto::DoneReply> {
    Ok(Response::new(proto::DoneReply { failure: result.err().map(Into::into) }))
}

#[tonic::async_trait]
impl StorageCalls for Service {
    async fn put(&self, _: Request<Streaming<proto::PutMessage>>) -> Reply<proto::PutReply> {
        Err(Status::internal("puts have a route of their own"))
    }

    type GetStream = stream::Empty<Result<proto::GetMessage, Status>>;

    async fn get(&self, _: Request<proto::GetRequest>) -> Reply<Self::GetStream> {
        Err(Status::internal("gets have a route of their own"))
    }

    async fn delete(&self, request: Request<proto::DeleteRequest>) -> Reply<proto::DoneReply> {
        let blobs = convert::read_blobs(&request.into_inner().blobs);
        let blobs = blobs.filter(|blobs| blobs.len() <= BLOBS_MAX).ok_or_else(|| malformed("blobs"))?;
        done(self.storage.delete(&blobs).await)
    }

    async fn stat(&self, request: Request<proto::StatRequest>) -> Reply<proto::StatReply> {
        let blobs = convert::read_blobs(&request.into_inner().blobs);
        let blobs = blobs.filter(|blobs| blobs.len() <= STAT_MAX).ok_or_else(|| malformed("blobs"))?;
        let result = match self.storage.stat(&blobs).await {
            Ok(lengths) => stat_reply::Result::Lengths(convert::lengths(&lengths)),
            Err(error) => stat_reply::Result::Failure(error.into()),
        };
        Ok(Response::new(proto::StatReply { result: Some(result) }))
    }

    async fn list(&self, request: Request<proto::ListRequest>) -> Reply<proto::ListReply> {
        let proto::ListRequest { filter, after, limit, known } = request.into_inner();
        let read = |filter| convert::read_filter(filter).ok_or_else(|| malformed("filter"));
        let filter = filter.as_ref().map(read).transpose()?;
        let read = |after| convert::read_blob(after).ok_or_else(|| malformed("blob"));
        let after = after.as_ref().map(read).transpose()?;
        let limit = usize::try_from(limit).unwrap_or(BLOBS_MAX).min(BLOBS_MAX);
        let result = match self.storage.list(filter.as_ref(), after, limit).await {
            Ok(page) if !known.is_empty() && PageDigest::of(&page).0 == *known => {
                list_reply::Result::Known(proto::Known {})
            }
            Ok(page) => list_reply::Result::Page(convert::page(page)),
            Err(error) => list_reply::Result::Failure(error.into()),
        };
        Ok(Response::new(proto::ListReply { result: Some(result) }))
    }

    async fn fence(&self, request: Request<proto::FenceRequest>) -> Reply<proto::DoneReply> {
        let fences = request.into_inner().fences;
        let fences: Option<Vec<_>> = fences.iter().map(convert::read_fence).collect();
        let fences = fences.filter(|fences| fences.len() <= STAT_MAX).ok_or_else(|| malformed("fences"))?;
        done(self.storage.fence(&fences).await)
    }

    async fn usage(&self, _: Request<proto::UsageRequest>) -> Reply<proto::UsageReply> {
        let result = match self.storage.usage().await {
            Ok(usage) => usage_reply::Result::Usage(convert::usage(usage)),
            Err(error) => usage_reply::Result::Failure(error.into()),
        };
        Ok(Response::new(proto::UsageReply { result: Some(result) }))
    }

    async fn digest(&self, request: Request<proto::DigestRequest>) -> Reply<proto::DigestReply> {
        let priority = Priority::of(&request);
        let blob = request.into_inner().blob;
        let blob = blob.as_ref().and_then(convert::read_blob).ok_or_else(|| malformed("blob"))?;
        let result = match priority.scope(self.storage.digest(blob)).await {
            Ok(digest) => digest_reply::Result::Digest(convert::digest(digest)),
            Err(error) => digest_reply::Result::Failure(error.into()),
        };
        Ok(Response::new(proto::DigestReply { result: Some(result) }))
    }

    async fn change_stripes(
        &self,
        request: Request<proto::ChangeStripesRequest>,
    ) -> Reply<proto::ChangeStripesReply> {
        let tasks: Option<Vec<_>> = request.into_inner().tasks.into_iter().map(stripes::read_task).collect();
        let tasks = tasks
            .filter(|tasks| tasks.len() <= StripeTask::PER_CALL_MAX)
            .ok_or_else(|| malformed("tasks"))?;
        let (outcomes, failure) = match self.storage.change_stripes(tasks).await {
            Ok(outcomes) => (outcomes.into_iter().map(stripes::outcome).collect(), None),
            Err(error) => (Vec::new(), Some(error.into())),
        };
        Ok(Response::new(proto::ChangeStripesReply { outcomes, failure }))
    }
}
