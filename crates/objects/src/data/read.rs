//! Reading an object's bytes in order, across its extents and their blobs.

use super::cipher::{DataKey, Decryption, PLAIN_CHUNK_BYTES, Stream};
use super::errors::ReadError;
use super::frames;
use crate::observer::{self, Stage};
use bytes::Bytes;
use esker_index::records::{ManifestBody, ManifestRecord};
use esker_rpc::{BlobInfo, BlobReader, BlobStore, StorageError};
use esker_types::{BlobId, ByteRange, CHUNK_BYTES, Extent};
use futures::StreamExt as _;
use futures::stream::BoxStream;
use std::collections::HashMap;
use std::sync::Arc;
use tokio_util::task::AbortOnDropHandle;
use tracing::Instrument as _;

/// The parts of blobs that hold a range of an object, in order. Lazy: an object may have millions of blobs.
/// A full blob holds `chunk_bytes` of the object. Each blob comes with the number of the object's bytes that it holds, which
/// is its stored length unless it is encrypted: an extent always reaches to the end of its upload.
pub(crate) fn blob_ranges(
    extents: Vec<Extent>,
    range: ByteRange,
    chunk_bytes: u64,
) -> impl Iterator<Item = (BlobInfo, ByteRange)> + Send {
    let mut start = 0;
    extents
        .into_iter()
        .filter_map(move |extent| {
            // The extent's place in the object, then what of it lies within the range.
            let first = range.first.max(start);
            let end = range.last.saturating_add(1).min(start + extent.length);
            let within = (first < end).then(|| (extent, extent.offset + (first - start), end - first));
            start += extent.length;
            within
        })
        .flat_map(move |(extent, offset, length)| {
            let end = offset + length;
            (offset / chunk_bytes..end.div_ceil(chunk_bytes)).map(move |chunk| {
                let base = chunk * chunk_bytes;
                let range = ByteRange {
                    first: offset.max(base) - base,
                    last: end.min(base + chunk_bytes) - 1 - base,
                };
                let blob = BlobId { data: extent.data, chunk: u32::try_from(chunk).unwrap_or(u32::MAX) };
                (BlobInfo { blob, length: (extent.offset + extent.length - base).min(chunk_bytes) }, range)
            })
        })
}

type Opening = AbortOnDropHandle<Result<BlobReader, StorageError>>;
/// With the stream that each belongs to, if it is encrypted.
type BlobRanges = Box<dyn Iterator<Item = (BlobInfo, ByteRange, Option<Stream>)> + Send>;

/// A range of an object as it is read: exactly its bytes, or an error.
pub(super) struct ObjectReader(Source);

enum Source {
    /// All of it is at hand.
    Inline(Bytes),
    /// It is read from blobs; while one gives its bytes, the next is being opened.
    Blobs {
        storage: Arc<dyn BlobStore>,
        current: Option<Blob>,
        next: Option<(BlobId, u64, Opening)>,
        rest: BlobRanges,
    },
    /// It is decoded from thin data.
    Frames(BoxStream<'static, Result<Bytes, ReadError>>),
}

struct Blob {
    id: BlobId,
    reader: BlobReader,
    /// How many bytes it has still to give.
    remaining: u64,
}

impl ObjectReader {
    /// Opens a range of an object's data; the range must lie within the object. The first blob is open when
    /// this returns, so a missing one is noticed before a reply has begun. Encrypted data needs its `key`.
    pub(super) async fn open(
        storage: &Arc<dyn BlobStore>,
        manifest: ManifestRecord,
        key: Option<&DataKey>,
        range: ByteRange,
    ) -> Result<ObjectReader, ReadError> {
        if manifest.thin().is_none() {
            return ObjectReader::open_stored(storage, manifest, key, range).await;
        }
        // In a box, so that it does not enlarge the reads of whole data.
        Ok(ObjectReader(Source::Frames(Box::pin(frames::open(storage, manifest, key, range)).await?)))
    }

    /// The same for a range of the stored bytes, which are decrypted but not decoded.
    pub(super) async fn open_stored(
        storage: &Arc<dyn BlobStore>,
        manifest: ManifestRecord,
        key: Option<&DataKey>,
        range: ByteRange,
    ) -> Result<ObjectReader, ReadError> {
        let decryption = Decryption::of(manifest.encryption.as_deref(), key)?;
        let mut extents = match manifest.body {
            ManifestBody::Inline(mut bytes) => {
                if let Some(decryption) = decryption {
                    bytes = decryption.inline(bytes)?;
                }
                return Ok(ObjectReader(Source::Inline(slice(&bytes, range)?)));
            }
            ManifestBody::Extents(extents) => extents,
        };
        let (streams, chunk_bytes) = match decryption {
            None => (HashMap::new(), CHUNK_BYTES),
            Some(decryption) => (decryption.streams(&mut extents)?, PLAIN_CHUNK_BYTES),
        };
        let stored: u64 = extents.iter().map(|extent| extent.length).sum();
        if range.last >= stored {
            return Err(StorageError::OutOfRange.into());
        }
        let storage = Arc::clone(storage);
        let mut rest: BlobRanges = Box::new(
            blob_ranges(extents, range, chunk_bytes)
                .map(move |(info, range)| (info, range, streams.get(&info.blob.data).cloned())),
        );
        let opening = async move {
            let (info, part, stream) = rest.next().ok_or(StorageError::OutOfRange)?;
            let opened = get(Arc::clone(&storage), info, part, stream).await;
            let current = Some(Blob::opened(info.blob, part.length(), opened)?);
            let next = open_next(&storage, &mut rest);
            Ok(ObjectReader(Source::Blobs { storage, current, next, rest }))
        };
        observer::stage(Stage::Read, opening).await
    }

    /// The next bytes; `None` after the range's last.
    pub(super) async fn next(&mut self) -> Result<Option<Bytes>, ReadError> {
        loop {
            match &mut self.0 {
                Source::Inline(bytes) if bytes.is_empty() => return Ok(None),
                Source::Inline(bytes) => return Ok(Some(std::mem::take(bytes))),
                Source::Blobs { current: None, .. } => return Ok(None),
                Source::Blobs { current: Some(blob), .. } if blob.remaining > 0 => {
                    return blob.next().await.map(Some).map_err(ReadError::of(blob.id));
                }
                Source::Blobs { .. } => self.advance().await?,
                Source::Frames(frames) => return frames.next().await.transpose(),
            }
        }
    }

    /// All remaining bytes, if they are in memory.
    pub(super) fn take_inline(&mut self) -> Option<Bytes> {
        match &mut self.0 {
            Source::Inline(bytes) => Some(std::mem::take(bytes)),
            Source::Blobs { .. } | Source::Frames(_) => None,
        }
    }

    /// Makes the blob that was being opened the current one, and begins to open the one after it.
    async fn advance(&mut self) -> Result<(), ReadError> {
        let Source::Blobs { storage, current, next, rest } = &mut self.0 else { return Ok(()) };
        *current = None;
        if let Some((id, remaining, opening)) = next.take() {
            let opened = opening.await.map_err(StorageError::from)?;
            *current = Some(Blob::opened(id, remaining, opened)?);
            *next = open_next(storage, rest);
        }
        Ok(())
    }
}

impl Blob {
    fn opened(
        id: BlobId,
        remaining: u64,
        opened: Result<BlobReader, StorageError>,
    ) -> Result<Blob, ReadError> {
        let opened = opened.inspect_err(|error| tracing::info!(?id, %error, "cannot read a blob"));
        Ok(Blob { id, reader: opened.map_err(ReadError::of(id))?, remaining })
    }

    async fn next(&mut self) -> Result<Bytes, StorageError> {
        let id = self.id;
        let piece = match self.reader.next().await {
            Some(piece) => piece,
            None => Err(StorageError::Corrupt(format!("{} bytes are missing", self.remaining))),
        };
        let piece = piece.and_then(|piece| match self.remaining.checked_sub(piece.len() as u64) {
            Some(remaining) => {
                self.remaining = remaining;
                Ok(piece)
            }
            None => Err(StorageError::Corrupt("more bytes than were asked for".to_owned())),
        });
        piece.inspect_err(|error| tracing::info!(?id, %error, "a blob failed while it was read"))
    }
}

pub(super) fn slice(bytes: &Bytes, range: ByteRange) -> Result<Bytes, StorageError> {
    let bounds = usize::try_from(range.first).ok().zip(usize::try_from(range.last).ok());
    match bounds {
        Some((first, last)) if last < bytes.len() => Ok(bytes.slice(first..=last)),
        _ => Err(StorageError::OutOfRange),
    }
}

fn open_next(storage: &Arc<dyn BlobStore>, rest: &mut BlobRanges) -> Option<(BlobId, u64, Opening)> {
    let (info, range, stream) = rest.next()?;
    let opening = tokio::spawn(get(Arc::clone(storage), info, range, stream).in_current_span());
    Some((info.blob, range.length(), AbortOnDropHandle::new(opening)))
}

async fn get(
    storage: Arc<dyn BlobStore>,
    info: BlobInfo,
    range: ByteRange,
    stream: Option<Stream>,
) -> Result<BlobReader, StorageError> {
    match stream {
        None => storage.get(info, range).await,
        Some(stream) => Box::pin(stream.get(storage, info.blob, range)).await,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use esker_types::{DataId, GroupId};
    use proptest::prelude::*;

    fn data(n: u64) -> DataId {
        DataId::new(0, GroupId(0), n)
    }

    #[test]
    fn a_range_across_parts_and_chunks_names_each_piece_once() {
        let extents = vec![
            Extent { data: data(1), offset: 0, length: CHUNK_BYTES + 10 },
            Extent { data: data(2), offset: 0, length: 5 },
        ];
        let range = ByteRange { first: CHUNK_BYTES - 3, last: CHUNK_BYTES + 11 };
        let pieces: Vec<_> = blob_ranges(extents, range, CHUNK_BYTES).collect();
        let piece = |n, chunk, length, first, last| {
            (BlobInfo { blob: BlobId { data: data(n), chunk }, length }, ByteRange { first, last })
        };
        assert_eq!(
            pieces,
            [
                piece(1, 0, CHUNK_BYTES, CHUNK_BYTES - 3, CHUNK_BYTES - 1),
                piece(1, 1, 10, 0, 9),
                piece(2, 0, 5, 0, 1)
            ]
        );
    }

    proptest! {
        #[test]
        fn pieces_cover_the_range_exactly(
            lengths in proptest::collection::vec((0..3 * CHUNK_BYTES, 1..3 * CHUNK_BYTES), 1..5),
            bounds in any::<(prop::sample::Index, prop::sample::Index)>(),
        ) {
            let extents: Vec<Extent> = lengths.iter().zip(0..)
                .map(|((offset, length), n)| Extent { data: data(n), offset: *offset, length: *length }).collect();
            let size: u64 = extents.iter().map(|e| e.length).sum();
            let size_index = usize::try_from(size).expect("small");
            let (a, b) = (bounds.0.index(size_index) as u64, bounds.1.index(size_index) as u64);
            let range = ByteRange { first: a.min(b), last: a.max(b) };
            // Where each byte of the object is: walk the pieces beside the extents.
            let mut position = range.first;
            for (BlobInfo { blob, length }, piece) in blob_ranges(extents.clone(), range, CHUNK_BYTES) {
                prop_assert!(piece.last < length && length <= CHUNK_BYTES);
                let mut start = 0;
                let extent = extents.iter().find(|e| { start += e.length; position < start }).expect("within");
                let offset = extent.offset + (position - (start - extent.length));
                prop_assert_eq!(blob.data, extent.data);
                prop_assert_eq!(u64::from(blob.chunk) * CHUNK_BYTES + piece.first, offset);
                position += piece.length();
            }
            prop_assert_eq!(position, range.last + 1);
        }
    }
}
