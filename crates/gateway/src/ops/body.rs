//! The two forms in which a handler gets a body. Neither lets it act on a decision that the body has outlasted.

use crate::core::Core;
use crate::request_body::RequestBody;
use bytes::{Bytes, BytesMut};
use esker_objects::data::Source;
use esker_s3::S3Error;
use esker_s3::body::{BodyPlan, BodyReader};
use futures::future::BoxFuture;
use std::ops::Deref;
use tokio::sync::OwnedSemaphorePermit;

/// A request's body.
#[expect(clippy::large_enum_variant, reason = "a box would cost each PUT an allocation")]
pub(crate) enum OpBody<'a> {
    /// It arrived before the request's last decision. It is empty if the operation has none.
    Document(Document),
    /// It is still to come.
    Upload(UploadBody<'a>),
}

/// All bytes of a document, which have their room as long as it is there.
#[derive(Default)]
pub(crate) struct Document {
    bytes: Bytes,
    _room: Option<OwnedSemaphorePermit>,
}

impl Deref for Document {
    type Target = [u8];

    fn deref(&self) -> &[u8] {
        &self.bytes
    }
}

impl Document {
    /// Reads all of a body. Its length is bounded by what the plan allows for its kind.
    pub(crate) async fn receive(core: &Core, body: RequestBody, plan: BodyPlan) -> Result<Document, S3Error> {
        let mut pipeline = core.pipeline(body, BodyReader::new(plan));
        let mut bytes = BytesMut::new();
        let mut room = core.documents.take(0)?;
        while let Some(piece) = pipeline.next().await? {
            room.merge(core.documents.take(piece.len())?);
            bytes.extend_from_slice(&piece);
        }
        pipeline.summary()?;
        Ok(Document { bytes: bytes.freeze(), _room: Some(room) })
    }
}

/// The body of PutObject or UploadPart.
pub(crate) struct UploadBody<'a> {
    pub(crate) body: Rechecked<'a, RequestBody>,
    pub(crate) plan: BodyPlan,
}

/// Decides a request again.
pub(crate) trait Recheck: Sync {
    /// The new decision; none if the first is still fresh.
    fn if_due(&self) -> Option<BoxFuture<'_, Result<(), S3Error>>>;
}

/// Bytes that end in an error unless their request is still allowed then, so that they are discarded instead of committed.
pub(crate) struct Rechecked<'a, S> {
    source: S,
    recheck: &'a dyn Recheck,
}

impl<'a, S> Rechecked<'a, S> {
    pub(crate) fn new(source: S, recheck: &'a dyn Recheck) -> Rechecked<'a, S> {
        Rechecked { source, recheck }
    }
}

impl<S: Source> Source for Rechecked<'_, S> {
    async fn next(&mut self) -> Result<Option<Bytes>, S3Error> {
        let piece = self.source.next().await?;
        if piece.is_none()
            && let Some(decision) = self.recheck.if_due()
        {
            decision.await?;
        }
        Ok(piece)
    }

    fn remaining(&self) -> Option<u64> {
        self.source.remaining()
    }
}
