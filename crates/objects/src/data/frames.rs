//! Reading thin data: the frames that hold a range, and the windows of the base that they refer to (thin 8, 9).
//!
//! A reader holds one frame, one window and a few MiB of the base, however long the version and its history are.

use super::cipher::{DataKey, corrupt};
use super::errors::ReadError;
use super::read::ObjectReader;
use bytes::{Bytes, BytesMut};
use esker_env::spawn_blocking;
use esker_index::records::{Base, ManifestRecord};
use esker_rpc::{BlobStore, StorageError};
use esker_seal::{open_base_key, opened_length};
use esker_thin::{FRAME_BYTES, FormatError, Frame, Layout, WINDOW_BYTES_MAX};
use esker_types::ByteRange;
use futures::stream::{self, BoxStream, StreamExt as _};
use std::collections::VecDeque;
use std::ops::Range;
use std::sync::Arc;

/// Entries of the table that are read at a time.
const ENTRIES_PER_READ: u64 = 256;
/// As many blocks of the base as one window can touch.
const BLOCKS_KEPT: u64 = WINDOW_BYTES_MAX / FRAME_BYTES + 1;

/// Opens a range of a thin manifest's content. Its first frame is decoded when this returns.
pub(super) async fn open(
    storage: &Arc<dyn BlobStore>,
    manifest: ManifestRecord,
    key: Option<&DataKey>,
    range: ByteRange,
) -> Result<BoxStream<'static, Result<Bytes, ReadError>>, ReadError> {
    let size = manifest.thin().map_or(0, |thin| thin.size);
    if range.last >= size {
        return Err(StorageError::OutOfRange.into());
    }
    let base = manifest.base().map(|base| {
        let key = base_key(&manifest, base, key)?;
        BaseReader::new(storage, base.record(), key, base.size)
    });
    let base = base.transpose()?;
    let base_size = base.as_ref().map_or(0, |base| base.size);
    let frames = Frames::new(Cursor::new(storage, manifest, key.cloned()), size, base_size)?;
    let mut read = Box::new(ThinRead { frames, base, rest: range.first..range.last + 1 });
    let first = read.next().await?;
    let rest =
        stream::try_unfold(read, |mut read| async move { Ok(read.next().await?.map(|piece| (piece, read))) });
    Ok(stream::iter(first.map(Ok)).chain(rest).boxed())
}

/// The data key of a delta's base; none if the delta has no key.
fn base_key(
    delta: &ManifestRecord,
    base: &Base,
    own: Option<&DataKey>,
) -> Result<Option<DataKey>, ReadError> {
    let Some(own) = own else { return Ok(None) };
    let open = || {
        let salt = delta.encryption.as_ref()?.salts.first()?;
        let key = open_base_key(base.key.as_ref()?, &own.key, salt).ok()?;
        Some(DataKey { key, identity: base.encryption.as_ref()?.identity, mode: own.mode })
    };
    Ok(Some(open().ok_or_else(|| corrupt("the key of a delta's base can't be opened"))?))
}

struct ThinRead {
    frames: Frames,
    base: Option<BaseReader>,
    /// What is left to return.
    rest: Range<u64>,
}

impl ThinRead {
    async fn next(&mut self) -> Result<Option<Bytes>, ReadError> {
        if self.rest.is_empty() {
            return Ok(None);
        }
        let (frame, stored) = self.frames.read(self.rest.start / FRAME_BYTES, self.rest.end).await?;
        let window = match &mut self.base {
            Some(base) => {
                let needed_to = self.frames.table.iter().map(|frame| frame.window.end).max();
                base.window(frame.window.clone(), needed_to.unwrap_or(0)).await?
            }
            None => Bytes::new(),
        };
        let piece = within(&decode(frame.clone(), stored, window).await?, frame.plain.start, &self.rest);
        self.rest.start = frame.plain.end;
        Ok(Some(piece))
    }
}

/// Reads windows of a version that is no delta.
pub(crate) struct BaseReader {
    blocks: Blocks,
    size: u64,
    /// The blocks that were used last, by their numbers. Consecutive windows overlap.
    kept: VecDeque<(u64, Bytes)>,
}

/// Where the base's content comes from, a frame's worth at a time.
enum Blocks {
    Whole(Cursor),
    Compressed(Frames),
}

impl BaseReader {
    /// A reader of a manifest whose content is `size` bytes long.
    pub(crate) fn new(
        storage: &Arc<dyn BlobStore>,
        manifest: ManifestRecord,
        key: Option<DataKey>,
        size: u64,
    ) -> Result<BaseReader, ReadError> {
        let is_compressed = manifest.thin().is_some();
        let cursor = Cursor::new(storage, manifest, key);
        let blocks = if is_compressed {
            Blocks::Compressed(Frames::new(cursor, size, 0)?)
        } else {
            Blocks::Whole(cursor)
        };
        Ok(BaseReader { blocks, size, kept: VecDeque::new() })
    }

    /// The bytes of a window. Later ones are expected to reach up to `needed_to`, which is how far blobs are read ahead.
    pub(crate) async fn window(&mut self, window: Range<u64>, needed_to: u64) -> Result<Bytes, ReadError> {
        if window.is_empty() {
            return Ok(Bytes::new());
        }
        let needed_to = needed_to.max(window.end).next_multiple_of(FRAME_BYTES).min(self.size);
        let mut pieces = Vec::new();
        for number in window.start / FRAME_BYTES..window.end.div_ceil(FRAME_BYTES) {
            pieces.push(within(&self.block(number, needed_to).await?, number * FRAME_BYTES, &window));
        }
        Ok(joined(pieces))
    }

    async fn block(&mut self, number: u64, needed_to: u64) -> Result<Bytes, ReadError> {
        let at = self.kept.iter().position(|(kept, _)| *kept == number);
        let block = match (at.and_then(|at| self.kept.remove(at)), &mut self.blocks) {
            (Some((_, block)), _) => block,
            (None, Blocks::Whole(cursor)) => {
                let start = number * FRAME_BYTES;
                cursor.read(start..self.size.min(start + FRAME_BYTES), needed_to).await?
            }
            (None, Blocks::Compressed(frames)) => {
                let (frame, stored) = frames.read(number, needed_to).await?;
                decode(frame, stored, Bytes::new()).await?
            }
        };
        if self.kept.len() as u64 == BLOCKS_KEPT {
            self.kept.pop_front();
        }
        self.kept.push_back((number, block.clone()));
        Ok(block)
    }
}

/// The stored frames of one manifest.
struct Frames {
    data: Cursor,
    layout: Layout,
    /// The entries that were read last.
    table: Vec<Frame>,
}

impl Frames {
    fn new(data: Cursor, size: u64, base_size: u64) -> Result<Frames, ReadError> {
        let stored = data.manifest.stored_length();
        let stored = if data.manifest.encryption.is_some() { opened_length(stored) } else { Some(stored) };
        let stored = stored.ok_or_else(|| corrupt("no encrypted data has this length"))?;
        Ok(Frames { layout: Layout::new(size, stored, base_size).map_err(damaged)?, data, table: Vec::new() })
    }

    /// A frame and its stored bytes. Those that follow are read ahead, up to the offset `needed_to` of the content.
    async fn read(&mut self, number: u64, needed_to: u64) -> Result<(Frame, Bytes), ReadError> {
        let is_it = |frame: &&Frame| frame.plain.start == number * FRAME_BYTES;
        if self.table.iter().find(is_it).is_none() {
            let numbers = number..needed_to.div_ceil(FRAME_BYTES).min(number + ENTRIES_PER_READ);
            let entries = self.data.read(self.layout.entries(numbers), 0).await?;
            self.table = self.layout.parse(number, &entries).map_err(damaged)?;
        }
        let frame = self.table.iter().find(is_it).cloned().ok_or(StorageError::OutOfRange)?;
        let ahead_to = self.table.last().map_or(0, |last| last.stored.end);
        let stored = self.data.read(frame.stored.clone(), ahead_to).await?;
        Ok((frame, stored))
    }
}

/// Reads ranges of a manifest's stored bytes. Consecutive ones come from one open reader.
struct Cursor {
    storage: Arc<dyn BlobStore>,
    manifest: ManifestRecord,
    key: Option<DataKey>,
    /// The reader, what it has yet to give, and the start of that.
    open: Option<(ObjectReader, Range<u64>, Bytes)>,
}

impl Cursor {
    fn new(storage: &Arc<dyn BlobStore>, manifest: ManifestRecord, key: Option<DataKey>) -> Cursor {
        // It is cloned for each reader.
        let manifest = ManifestRecord { parts: Vec::new(), rewritten: None, ..manifest };
        Cursor { storage: Arc::clone(storage), manifest, key, open: None }
    }

    /// The bytes of a range, which must not be empty. A new reader is opened up to `ahead_to`.
    async fn read(&mut self, range: Range<u64>, ahead_to: u64) -> Result<Bytes, ReadError> {
        let open = self.open.take().filter(|(_, left, _)| left.start == range.start && left.end >= range.end);
        let (mut reader, mut left, mut ready) = match open {
            Some(open) => open,
            None => {
                let end = ahead_to.max(range.end);
                let (manifest, all) =
                    (self.manifest.clone(), ByteRange { first: range.start, last: end - 1 });
                let reader =
                    ObjectReader::open_stored(&self.storage, manifest, self.key.as_ref(), all).await?;
                (reader, range.start..end, Bytes::new())
            }
        };
        let mut pieces = Vec::new();
        while left.start < range.end {
            if ready.is_empty() {
                ready = reader.next().await?.ok_or_else(|| corrupt("thin data ends too early"))?;
            }
            let piece = ready.split_to(ready.len().min(index(range.end - left.start)));
            left.start += piece.len() as u64;
            pieces.push(piece);
        }
        self.open = Some((reader, left, ready));
        Ok(joined(pieces))
    }
}

async fn decode(frame: Frame, stored: Bytes, window: Bytes) -> Result<Bytes, ReadError> {
    let decoded = spawn_blocking(move || frame.decode(&stored, &window)).await.map_err(StorageError::from)?;
    Ok(decoded.map_err(damaged)?.into())
}

/// The part of `bytes`, which begin at the offset `start`, that lies in a range.
fn within(bytes: &Bytes, start: u64, range: &Range<u64>) -> Bytes {
    let at = |offset: u64| index(offset.saturating_sub(start)).min(bytes.len());
    bytes.slice(at(range.start)..at(range.end))
}

fn joined(mut pieces: Vec<Bytes>) -> Bytes {
    if pieces.len() == 1 {
        return pieces.remove(0);
    }
    let mut all = BytesMut::with_capacity(pieces.iter().map(Bytes::len).sum());
    pieces.iter().for_each(|piece| all.extend_from_slice(piece));
    all.freeze()
}

fn index(offset: u64) -> usize {
    usize::try_from(offset).unwrap_or(usize::MAX)
}

#[expect(clippy::needless_pass_by_value, reason = "for map_err")]
fn damaged(error: FormatError) -> ReadError {
    tracing::error!(%error, "thin data can't be decoded");
    StorageError::Corrupt(error.to_string()).into()
}
