//! Bodies that are read whole before they are understood.

use super::{OpBody, OpContext};
use bytes::{Bytes, BytesMut};
use esker_s3::S3Error;
use esker_s3::body::BodyReader;
use std::ops::Deref;
use tokio::sync::OwnedSemaphorePermit;

/// All bytes of a document, which have their room as long as it is there.
pub(super) struct Document {
    bytes: Bytes,
    _room: OwnedSemaphorePermit,
}

impl Deref for Document {
    type Target = [u8];

    fn deref(&self) -> &[u8] {
        &self.bytes
    }
}

impl OpBody {
    /// All of a document. Its length is bounded by what the plan allows for its kind.
    pub(super) async fn document(self, cx: OpContext<'_>) -> Result<Document, S3Error> {
        let mut pipeline = cx.core.pipeline(self.body, BodyReader::new(self.plan));
        let mut bytes = BytesMut::new();
        let mut room = cx.core.documents.take(0)?;
        while let Some(piece) = pipeline.next().await? {
            room.merge(cx.core.documents.take(piece.len())?);
            bytes.extend_from_slice(&piece);
        }
        pipeline.summary()?;
        Ok(Document { bytes: bytes.freeze(), _room: room })
    }
}
