//! The requests of a replication to its destination: uploads, their retries, and which errors concern only one object.

use super::encryption::{ENCRYPTION, asks_for_kms};
use super::paths::{Turn, Turns, refusal};
use super::store::check;
use crate::deliveries::Deliveries;
use bytes::{Bytes, BytesMut};
use esker_client::source::Product;
use esker_client::{Body, BodyError, Client, Error, Fields as _, Method, Request, StatusCode};
use esker_env::Backoff;
use esker_objects::Objects;
use esker_objects::data::{DataKey, Source as _, VersionReader};
use esker_objects::find_version::FoundObject;
use esker_s3::checksum::{ChecksumState, to_text};
use esker_s3::replication::REPLICA_HEADER;
use esker_s3::xml::{Element, Writer};
use esker_s3::{ErrorCode, S3Error};
use esker_types::limits::PUT_BYTES_MAX;
use esker_types::{ByteRange, ChecksumAlgorithm, ObjectKey};
use futures::{StreamExt as _, TryStreamExt as _, stream};
use http::header::ETAG;
use http::{HeaderMap, Response};
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use tokio::sync::{Mutex, OnceCell, Semaphore};
use tokio::time::{Instant, sleep};

/// A longer body is read twice, first for its digest, and is never in memory.
const BUFFERED_BYTES_MAX: u32 = 1 << 20;
/// All buffered bodies of a node.
const NODE_BUFFER_BYTES: usize = 256 << 20;
/// Longer bodies in flight, of a node and of one replication.
const NODE_STREAMS: usize = 32;
const STREAMS: usize = 8;
/// The pauses before a request is sent again. They hide a stale connection or a brief overload.
const RETRIES: Backoff = Backoff::millis(&[100, 1_000]);
const REPLY_BYTES_MAX: usize = 1 << 20;
/// With this metadata, MinIO unpacks an archive over other keys instead of storing it.
const EXTRACT: &str = "x-amz-meta-snowball-auto-extract";

/// Errors that any writer of the source could cause with one key or header, and that must not stop the objects behind it.
const OBJECT_ERRORS: [&str; 14] = [
    "EntityTooLarge",
    "EntityTooSmall",
    "InvalidArgument",
    "InvalidTag",
    "InvalidURI",
    "KeyTooLongError",
    "MetadataTooLarge",
    "RequestHeaderSectionTooLarge",
    // MinIO and SeaweedFS store keys as paths.
    "XMinioInvalidObjectName",
    "XMinioInvalidResourceName",
    "XMinioObjectExistsAsDirectory",
    "XMinioParentIsObject",
    "ExistingObjectIsDirectory",
    "ExistingObjectIsFile",
];

/// Why a task was not done.
#[derive(Debug)]
pub(super) enum Fault {
    /// No object can be sent at the moment.
    Halt(String),
    /// The replication waits, and tries it again. An operator may skip it.
    Retry(String),
    /// The version is recorded as failed, and the replication continues.
    Leave(String),
}

/// Bounds the memory of all replications of a node.
pub(crate) struct Room {
    bytes: Semaphore,
    streams: Semaphore,
}

/// One bucket of a store.
pub(super) struct Destination {
    objects: Arc<Objects>,
    pub(super) client: Client,
    pub(super) bucket: String,
    has_doubt: Arc<AtomicBool>,
    /// The result of the first request.
    product: OnceCell<Product>,
    pub(super) turns: Turns,
    /// What encrypted objects ask for, and until when.
    pub(super) encryption: Mutex<Option<(Instant, HeaderMap)>>,
    room: Arc<Room>,
    streams: Semaphore,
}

/// An object that is being read.
#[derive(Clone, Copy)]
struct Local<'a> {
    object: &'a FoundObject,
    key: Option<&'a DataKey>,
}

impl Default for Room {
    fn default() -> Room {
        Room { bytes: Semaphore::new(NODE_BUFFER_BYTES), streams: Semaphore::new(NODE_STREAMS) }
    }
}

impl From<S3Error> for Fault {
    fn from(error: S3Error) -> Fault {
        let message = error.message.into_owned();
        if error.code == ErrorCode::DataLost { Fault::Leave(message) } else { Fault::Retry(message) }
    }
}

impl From<Error> for Fault {
    fn from(error: Error) -> Fault {
        let is_of_object = match &error {
            Error::Config(_) => true,
            // A proxy finds the key or the headers too long.
            Error::Refused(refusal) if refusal.code.is_empty() => {
                matches!(refusal.status.as_u16(), 400 | 414 | 431)
            }
            _ => OBJECT_ERRORS.iter().any(|code| error.is(code)),
        };
        if is_of_object { Fault::Leave(error.to_string()) } else { Fault::Retry(error.to_string()) }
    }
}

impl Destination {
    pub(super) fn new(
        all: &Deliveries,
        client: Client,
        bucket: &str,
        has_doubt: Arc<AtomicBool>,
    ) -> Destination {
        let (objects, room, bucket) = (Arc::clone(&all.objects), Arc::clone(&all.room), bucket.to_owned());
        Destination {
            objects,
            client,
            bucket,
            has_doubt,
            product: OnceCell::new(),
            turns: Turns::default(),
            encryption: Mutex::default(),
            room,
            streams: Semaphore::new(STREAMS),
        }
    }

    /// Precedes the requests about a key. The result must be kept until they are answered.
    pub(super) async fn admit<'a>(&'a self, key: &'a ObjectKey) -> Result<Option<Turn<'a>>, Fault> {
        let checked = self.product.get_or_try_init(|| check(&self.client, &self.bucket)).await;
        let product = checked
            .map_err(|error| Fault::Halt(format!("The bucket {} can't be listed: {error}", self.bucket)))?;
        if let Some(reason) = refusal(*product, key.as_str()) {
            return Err(Fault::Leave(reason));
        }
        Ok(if self.is_minio() { Some(self.turns.take(key.as_str()).await) } else { None })
    }

    pub(super) fn is_minio(&self) -> bool {
        self.product.get() == Some(&Product::Minio)
    }

    pub(super) fn request(&self, method: Method, key: &ObjectKey) -> Request {
        Request::object(method, &self.bucket, key.as_str())
            .header(REPLICA_HEADER, "true")
            .reply_limit(REPLY_BYTES_MAX)
    }

    /// Sends a request until it has a definite outcome, or the retries are used up.
    async fn send<F>(&self, request: impl Fn() -> F) -> Result<Result<Response<Bytes>, Error>, Fault>
    where
        F: Future<Output = Result<Request, Fault>>,
    {
        let mut retries = RETRIES;
        while let Some(pause) = retries.next_pause() {
            match self.client.send(request().await?).await {
                Err(error) if error.is_transient() => sleep(pause).await,
                reply => return Ok(reply),
            }
        }
        Ok(self.client.send(request().await?).await)
    }

    /// The same for a request that reads nothing here.
    pub(super) async fn ask(
        &self,
        request: impl Fn() -> Request,
    ) -> Result<Result<Response<Bytes>, Error>, Fault> {
        self.send(|| std::future::ready(Ok(request()))).await
    }

    /// Sends a request that changes which version of a key is current.
    pub(super) async fn write(&self, request: impl Fn() -> Request) -> Result<Response<Bytes>, Fault> {
        Ok(self.ask(|| request().noting_doubt(Arc::clone(&self.has_doubt))).await??)
    }

    /// Whether the key's object with this ETag has the bytes of one that was found with its manifest. A wrong no only costs a
    /// duplicate.
    pub(super) async fn has_bytes(&self, object: &FoundObject, etag: &str) -> Result<bool, Fault> {
        let key = self.objects.object_key(object, None)?;
        let _room = (self.streams.acquire().await, self.room.streams.acquire().await);
        let get = self.request(Method::GET, &object.key).header("if-match", etag);
        let Ok(mut body) = self.client.open(get).await.map(Response::into_body) else { return Ok(false) };
        let [mut ours, mut theirs] = [ChecksumAlgorithm::Sha256; 2].map(ChecksumState::new);
        let mut length = 0;
        while length <= object.record.size
            && let Ok(Some(piece)) = body.chunk().await
        {
            length += piece.len() as u64;
            theirs.update(&piece);
        }
        let (local, whole) = (Local { object, key: key.as_ref() }, ByteRange::whole(object.record.size));
        self.read_all(local, whole, |piece| ours.update(piece)).await?;
        Ok(ours.finish() == theirs.finish())
    }

    /// The headers of a key's current object, if it has one.
    pub(super) async fn head(&self, key: &ObjectKey) -> Result<Option<HeaderMap>, Fault> {
        match self.ask(|| self.request(Method::HEAD, key)).await? {
            Ok(reply) => Ok(Some(reply.into_parts().0.headers)),
            // The reply to a HEAD does not say what is wrong with a key; that to the PUT will.
            Err(error) if matches!(error.status(), Some(StatusCode::NOT_FOUND | StatusCode::BAD_REQUEST)) => {
                Ok(None)
            }
            Err(error) => Err(Fault::Retry(format!("HeadObject failed: {error}"))),
        }
    }

    /// Sets the tags, the retention or the legal hold of a version.
    pub(super) async fn set_attribute(
        &self,
        key: &ObjectKey,
        (name, id): (&str, Option<&str>),
        document: Bytes,
    ) -> Result<(), Fault> {
        let request = || {
            with_digest(
                self.request(Method::PUT, key).flag(name).query_some("versionId", id),
                document.clone(),
            )
        };
        match self.ask(request).await? {
            Ok(_) => Ok(()),
            Err(error) if error.is_transient() => Err(Fault::Retry(error.to_string())),
            // Such as a retention that was shortened, which only the destination's own users may do there.
            Err(error) => Err(Fault::Leave(format!("Setting its {name} failed: {error}"))),
        }
    }

    /// Uploads an object that was found with its manifest. It keeps its parts, and so its ETag.
    pub(super) async fn upload(&self, object: &FoundObject, mut headers: HeaderMap) -> Result<(), Fault> {
        if matches!(self.product.get(), Some(Product::Minio | Product::Other))
            && headers
                .get(EXTRACT)
                .is_some_and(|value| String::from_utf8_lossy(value.as_bytes()).contains("true"))
        {
            return Err(Fault::Leave(format!(
                "MinIO would unpack it over other keys. Remove its {EXTRACT}."
            )));
        }
        if let Some(other) = self.hidden_by(object.key.as_str()).await? {
            return Err(Fault::Leave(format!(
                "Rename this key: with it, MinIO would no longer list the keys below it, such as {other:?}."
            )));
        }
        if object.record.envelope.is_some() {
            headers.extend(self.encryption(&object.key).await?);
        }
        let key = self.objects.object_key(object, None)?;
        let (local, size) = (Local { object, key: key.as_ref() }, object.record.size);
        let parts = object.manifest.iter().flat_map(|manifest| &manifest.parts).map(|part| part.size);
        let mut sizes: Vec<u64> = parts.collect();
        if sizes.is_empty() && size > PUT_BYTES_MAX {
            // An import can bring such an object.
            sizes = (0..size.div_ceil(PUT_BYTES_MAX))
                .map(|at| PUT_BYTES_MAX.min(size - at * PUT_BYTES_MAX))
                .collect();
        }
        let sent = if sizes.is_empty() {
            let request = || self.request(Method::PUT, &object.key).headers(headers.clone());
            let reply =
                self.put(local, (0, size), || request().noting_doubt(Arc::clone(&self.has_doubt))).await;
            reply.map(|reply| reply.1)
        } else {
            self.upload_in_parts(local, &sizes, &headers).await
        };
        let is_confirmed = sent.map_err(|fault| match fault {
            Fault::Retry(error) if asks_for_kms(&headers) => Fault::Retry(format!(
                "{error}. It asked for the bucket's default KMS key, which the target must be allowed to use."
            )),
            other => other,
        })?;
        if headers.contains_key(ENCRYPTION) && !is_confirmed {
            return Err(Fault::Leave(
                "The destination ignored the request for encryption, and may have stored the object unencrypted.".to_owned(),
            ));
        }
        Ok(())
    }

    /// Returns whether the destination has confirmed encryption.
    async fn upload_in_parts(
        &self,
        local: Local<'_>,
        sizes: &[u64],
        headers: &HeaderMap,
    ) -> Result<bool, Fault> {
        let key = &local.object.key;
        let create = || self.request(Method::POST, key).flag("uploads").headers(headers.clone());
        let id = upload_id(self.ask(create).await??.body())?;
        let request = |method| self.request(method, key).query("uploadId", &id);
        let spans =
            sizes.iter().scan(0, |offset, size| Some((std::mem::replace(offset, *offset + size), *size)));
        let spans: Vec<(u32, (u64, u64))> = (1..).zip(spans).collect();
        let uploads = stream::iter(spans).map(|(number, span)| {
            self.put(local, span, move || request(Method::PUT).query("partNumber", number))
        });
        let mut is_encrypted = false;
        let completed = async {
            let parts: Vec<_> = uploads.buffered(STREAMS / 2).try_collect().await?;
            // MinIO confirms it only here.
            is_encrypted = parts.iter().all(|(_, is_encrypted)| *is_encrypted);
            let document = Writer::document("CompleteMultipartUpload", None, |w| {
                for (number, (etag, _)) in (1u32..).zip(&parts) {
                    w.element("Part", |w| {
                        w.plain("PartNumber", number);
                        w.text("ETag", etag);
                    });
                }
            });
            self.write(|| {
                request(Method::POST).header("content-type", "application/xml").body(document.clone())
            })
            .await
        };
        let completed = completed.await;
        if completed.is_err() {
            // If this fails too, the destination's lifecycle rules have to remove the parts.
            _ = self.client.send(request(Method::DELETE)).await;
        }
        Ok(completed?.headers().contains_key(ENCRYPTION) || is_encrypted)
    }

    /// Sends some bytes of an object with their digest. Returns the reply's ETag, and whether it confirms encryption.
    async fn put(
        &self,
        local: Local<'_>,
        (offset, length): (u64, u64),
        request: impl Fn() -> Request,
    ) -> Result<(String, bool), Fault> {
        let range =
            ByteRange::whole(length).map(|whole| ByteRange { first: offset, last: offset + whole.last });
        let reply = if let Some(length) = u32::try_from(length).ok().filter(|it| *it <= BUFFERED_BYTES_MAX) {
            let _room = self.room.bytes.acquire_many(length).await;
            let mut bytes = BytesMut::with_capacity(length as usize);
            self.read_all(local, range, |piece| bytes.extend_from_slice(piece)).await?;
            let bytes = bytes.freeze();
            self.ask(|| with_digest(request(), bytes.clone())).await??
        } else {
            let _room = (self.streams.acquire().await, self.room.streams.acquire().await);
            let mut digest = ChecksumState::new(ChecksumAlgorithm::Md5);
            self.read_all(local, range, |piece| digest.update(piece)).await?;
            let digest = to_text(&digest.finish());
            let streamed = || {
                let request = request().header("content-md5", &digest);
                async move { Ok(request.stream(body(length, self.open(local, range).await?))) }
            };
            self.send(streamed).await??
        };
        // Whatever answers without an ETag has stored nothing.
        let etag = reply.headers().get(ETAG).and_then(|etag| etag.to_str().ok()).map(str::to_owned);
        Ok((
            etag.ok_or_else(|| Error::unreadable("PUT was answered without an ETag"))?,
            reply.headers().contains_key(ENCRYPTION),
        ))
    }

    async fn open(
        &self,
        Local { object, key }: Local<'_>,
        range: Option<ByteRange>,
    ) -> Result<Option<VersionReader>, Fault> {
        let Some(range) = range else { return Ok(None) };
        let manifest = object.manifest.clone().ok_or(S3Error::new(ErrorCode::DataLost))?;
        match self.objects.try_read(object, manifest, key, range).await {
            Ok(reader) => Ok(Some(reader)),
            Err(error) => Err(self.objects.explain_read(object, error).await.into()),
        }
    }

    async fn read_all(
        &self,
        local: Local<'_>,
        range: Option<ByteRange>,
        mut take: impl FnMut(&[u8]),
    ) -> Result<(), Fault> {
        let Some(mut reader) = self.open(local, range).await? else { return Ok(()) };
        while let Some(piece) = reader.next().await? {
            take(&piece);
        }
        Ok(())
    }
}

pub(super) fn upload_id(reply: &Bytes) -> Result<String, Error> {
    let document = Element::parse_reply(reply, "InitiateMultipartUploadResult").ok();
    document.and_then(|it| it.optional("UploadId")).ok_or_else(|| Error::unreadable(reply))
}

/// Content-MD5 is older than S3's other checksums, so more stores know it, and Object Lock requires a digest.
pub(super) fn with_digest(request: Request, bytes: Bytes) -> Request {
    request.header("content-md5", &to_text(&ChecksumState::of(ChecksumAlgorithm::Md5, &bytes))).body(bytes)
}

fn body(length: u64, reader: Option<VersionReader>) -> Body {
    let pieces = stream::try_unfold(reader, |reader| async move {
        let Some(mut reader) = reader else { return Ok(None) };
        let piece = reader.next().await.map_err(|error| BodyError::from(error.message.into_owned()))?;
        Ok(piece.map(|piece| (piece, Some(reader))))
    });
    Body::of_pieces(length, pieces.boxed())
}
