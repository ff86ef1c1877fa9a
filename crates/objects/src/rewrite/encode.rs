//! Turns a version's content into frames (thin 8).

use super::KnownDigests;
use crate::data::{BaseReader, Losses, Pipeline, ReadVersion, Source, VersionReader};
use bytes::{Bytes, BytesMut};
use esker_env::spawn_blocking;
use esker_s3::{ErrorCode, S3Error};
use esker_thin::{BaseIndex, Encoder, FRAME_BYTES};
use std::sync::Arc;

/// Where the windows of a delta come from.
pub(super) struct Windows {
    pub(super) index: Arc<BaseIndex>,
    pub(super) reader: BaseReader,
    /// How far the base is read ahead.
    pub(super) needed_to: u64,
    pub(super) losses: Arc<Losses>,
    pub(super) version: ReadVersion,
}

/// Encodes frames on the blocking pool.
#[derive(Default)]
pub(super) struct FrameWriter {
    encoder: Encoder,
    windows: Option<Windows>,
}

impl FrameWriter {
    /// Without windows it only compresses.
    pub(super) fn new(windows: Option<Windows>) -> FrameWriter {
        FrameWriter { windows, ..FrameWriter::default() }
    }

    /// The frame for the content at this offset.
    pub(super) async fn frame(&mut self, offset: u64, plain: Bytes) -> Result<Bytes, S3Error> {
        let (mut start, mut window) = (0, Bytes::new());
        if let Some(Windows { index, reader, needed_to, losses, version }) = &mut self.windows {
            let (index, plain) = (Arc::clone(index), plain.clone());
            let range = spawn_blocking(move || index.window(offset, &plain)).await.map_err(failed)?;
            start = range.start;
            window = match reader.window(range, *needed_to).await {
                Ok(window) => window,
                Err(error) => return Err(losses.explain(version, error).await),
            };
        }
        let mut encoder = std::mem::take(&mut self.encoder);
        let encode = move || encoder.frame(&plain, start, &window).map(|frame| (encoder, frame));
        let (encoder, frame) = spawn_blocking(encode).await.map_err(failed)?.map_err(failed)?;
        self.encoder = encoder;
        Ok(frame.into())
    }

    /// The table of the frames.
    pub(super) fn finish(self) -> Bytes {
        self.encoder.finish().into()
    }
}

fn failed(error: impl std::fmt::Display) -> S3Error {
    tracing::error!(%error, "cannot encode a frame");
    ErrorCode::InternalError.into()
}

/// The new data of a version, as it is to be stored.
pub(super) struct NewBytes {
    /// Its summary tells whether the content was right.
    pub(super) content: Pipeline<VersionReader, KnownDigests>,
    /// None for whole data, and after the table.
    writer: Option<FrameWriter>,
    /// Read, and not yet in a frame.
    ready: Bytes,
    offset: u64,
}

impl NewBytes {
    pub(super) fn new(
        content: Pipeline<VersionReader, KnownDigests>,
        writer: Option<FrameWriter>,
    ) -> NewBytes {
        NewBytes { content, writer, ready: Bytes::new(), offset: 0 }
    }
}

impl Source for &mut NewBytes {
    async fn next(&mut self) -> Result<Option<Bytes>, S3Error> {
        let Some(writer) = &mut self.writer else { return self.content.next().await };
        let frame_bytes = usize::try_from(FRAME_BYTES).map_err(failed)?;
        let mut plain = BytesMut::new();
        while plain.len() < frame_bytes {
            if self.ready.is_empty() {
                let Some(piece) = self.content.next().await? else { break };
                self.ready = piece;
            }
            plain.extend_from_slice(&self.ready.split_to(self.ready.len().min(frame_bytes - plain.len())));
        }
        if plain.is_empty() {
            return Ok(self.writer.take().map(FrameWriter::finish));
        }
        let offset = self.offset;
        self.offset += plain.len() as u64;
        writer.frame(offset, plain.freeze()).await.map(Some)
    }
}
