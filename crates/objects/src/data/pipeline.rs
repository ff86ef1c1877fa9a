//! From raw bytes to checked ones: decoding, digests and encryption.
//!
//! A CRC is computed on the request's own task, while the bytes are in the cache. SHA-256 or encryption would hold up the thread's
//! other requests, so their batches go to the blocking pool unless they are small; while one is worked on, the next is collected.
//! The MD5 is needed only at the end, so bytes are passed on before [`Digesters`] has seen them.

use super::blocks::{BLOCK_BYTES, Blocks};
use super::digesters::{Digesters, SharedMd5};
use bytes::Bytes;
use esker_env::{OneThread, spawn_blocking};
use esker_s3::body::{BodyReader, BodySummary};
use esker_s3::checksum::ChecksumState;
use esker_s3::md5::{Md5, has_lanes};
use esker_s3::{ErrorCode, S3Error};
use esker_seal::{Sealer, sealed_length};
use esker_types::{Checksum, ChecksumAlgorithm};
use futures::future::try_join;
use std::collections::VecDeque;
use std::future::Future;
use std::sync::Arc;

/// Bytes that are collected for the blocking pool.
const BATCH_BYTES: usize = 512 << 10;
/// Up to so many bytes a batch is worked on without a hand-over.
const INLINE_BYTES_MAX: usize = 80 << 10;
/// The MD5 of a body of up to so many bytes costs too little to be shared.
const UNSHARED_BYTES_MAX: usize = 16 << 10;
/// A short body in more pieces is packed too, since each piece ends a round of all MD5s.
const UNPACKED_PIECES_MAX: usize = 16;

/// Where raw bytes come from.
pub trait Source: Send {
    /// The next bytes, never none of them; `None` at the end.
    fn next(&mut self) -> impl Future<Output = Result<Option<Bytes>, S3Error>> + Send;

    /// How many bytes are left, if that is known and they need no decoding.
    fn remaining(&self) -> Option<u64> {
        None
    }
}

/// Bytes that are already in memory.
impl Source for Bytes {
    async fn next(&mut self) -> Result<Option<Bytes>, S3Error> {
        Ok(Some(std::mem::take(self)).filter(|bytes| !bytes.is_empty()))
    }

    fn remaining(&self) -> Option<u64> {
        Some(self.len() as u64)
    }
}

/// Nothing to read, for an object without bytes.
impl<S: Source> Source for Option<S> {
    async fn next(&mut self) -> Result<Option<Bytes>, S3Error> {
        match self {
            Some(source) => source.next().await,
            None => Ok(None),
        }
    }

    fn remaining(&self) -> Option<u64> {
        self.as_ref().map_or(Some(0), Source::remaining)
    }
}

/// What is done with the bytes, but for their MD5 and their encryption.
pub trait Transform: Send + 'static {
    /// Works on the next bytes and appends what they hold to `output`.
    fn work(&mut self, input: Bytes, output: &mut VecDeque<Bytes>) -> Result<(), S3Error>;

    /// Checks and summarizes all bytes that were passed on, given their MD5.
    fn finish(self, md5: [u8; 16]) -> Result<BodySummary, S3Error>;

    /// How many bytes it will pass on, if the sender has stated that.
    fn stated_length(&self) -> Option<u64> {
        None
    }

    /// Whether its work takes about as long as copying the bytes, and so needs no other thread.
    fn is_light(&self) -> bool {
        false
    }
}

impl Transform for BodyReader {
    fn work(&mut self, mut input: Bytes, output: &mut VecDeque<Bytes>) -> Result<(), S3Error> {
        while let Some(piece) = self.decode(&mut input)? {
            output.push_back(piece);
        }
        Ok(())
    }

    fn finish(self, md5: [u8; 16]) -> Result<BodySummary, S3Error> {
        BodyReader::finish(self, md5)
    }

    fn stated_length(&self) -> Option<u64> {
        self.length()
    }

    fn is_light(&self) -> bool {
        BodyReader::is_light(self)
    }
}

/// The digests of bytes that are copied: nothing states what they should be.
pub struct CopyDigests {
    checksum: ChecksumState,
    size: u64,
}

impl CopyDigests {
    /// Computes a checksum of this algorithm.
    pub fn new(algorithm: ChecksumAlgorithm) -> CopyDigests {
        CopyDigests { checksum: ChecksumState::new(algorithm), size: 0 }
    }
}

impl Transform for CopyDigests {
    fn work(&mut self, input: Bytes, output: &mut VecDeque<Bytes>) -> Result<(), S3Error> {
        self.checksum.update(&input);
        self.size += input.len() as u64;
        output.push_back(input);
        Ok(())
    }

    fn finish(self, md5: [u8; 16]) -> Result<BodySummary, S3Error> {
        Ok(BodySummary { size: self.size, md5, checksum: Some(self.checksum.finish()) })
    }

    fn is_light(&self) -> bool {
        self.checksum.algorithm().combines()
    }
}

/// Bytes of a source, worked on by a stage. Holds at most two batches, and the MD5's backlog.
pub struct Pipeline<S, T> {
    source: S,
    digesters: Arc<Digesters>,
    /// Of all that came out of the stage, unless `shared` is still at work.
    md5: Md5,
    shared: Option<SharedMd5>,
    /// Whether the last batch was worked on.
    has_ended: bool,
    /// `None` after an error, and once it is summarized.
    work: Option<Work<T>>,
    /// Collected, not worked on yet.
    batch: Batch,
    /// Worked on, not taken yet.
    ready: VecDeque<Bytes>,
}

struct Work<T> {
    stage: T,
    /// None for a short body in a few pieces.
    blocks: Option<Blocks>,
    further: Vec<ChecksumState>,
    /// What encrypts the bytes in the end, until their last block was taken.
    sealer: Option<Sealer>,
}

#[derive(Default)]
struct Batch {
    pieces: VecDeque<Bytes>,
    bytes: usize,
    /// Whether nothing follows it.
    last: bool,
}

impl<S: Source, T: Transform> Pipeline<S, T> {
    pub(crate) fn new(source: S, stage: T, digesters: &Arc<Digesters>) -> Pipeline<S, T> {
        let work = Some(Work { stage, blocks: None, further: Vec::new(), sealer: None });
        let digesters = Arc::clone(digesters);
        Pipeline {
            source,
            digesters,
            md5: Md5::default(),
            shared: None,
            has_ended: false,
            work,
            batch: Batch::default(),
            ready: VecDeque::new(),
        }
    }

    /// Computes checksums beside the stage's own. All three CRCs take 7 % of the time of an MD5.
    pub(crate) fn add_further(&mut self, algorithms: impl IntoIterator<Item = ChecksumAlgorithm>) {
        if let Some(work) = &mut self.work {
            work.further.extend(algorithms.into_iter().map(ChecksumState::new));
        }
    }

    /// Encrypts what comes out; digests are of the bytes before.
    pub(crate) fn seal_with(&mut self, sealer: Option<Sealer>) {
        if let Some(work) = &mut self.work {
            work.sealer = sealer;
        }
    }

    /// Whether what comes out is encrypted.
    pub(crate) fn is_sealed(&self) -> bool {
        self.work.as_ref().is_some_and(|work| work.sealer.is_some())
    }

    /// How many bytes are expected to come out. To be asked before the first of them.
    pub(crate) fn expected_length(&self) -> Option<u64> {
        let length = self.work.as_ref()?.stage.stated_length().or_else(|| self.source.remaining())?;
        Some(if self.is_sealed() { sealed_length(length) } else { length })
    }

    /// The further checksums, once all bytes were taken.
    pub(crate) fn take_further(&mut self) -> Vec<Checksum> {
        debug_assert!(self.batch.last && self.ready.is_empty(), "taken before the end");
        let states = self.work.as_mut().map(|work| std::mem::take(&mut work.further));
        states.into_iter().flatten().map(ChecksumState::finish).collect()
    }

    /// The next bytes, never none of them; `None` at the end, after which [`Pipeline::summary`] tells whether
    /// they may be used.
    pub async fn next(&mut self) -> Result<Option<Bytes>, S3Error> {
        let piece = self.next_undigested().await?;
        if piece.is_none() {
            self.digested().await?;
        }
        Ok(piece)
    }

    /// Like [`next`](Self::next), but ends without waiting for the MD5. [`digested`](Self::digested) must follow.
    pub(super) async fn next_undigested(&mut self) -> Result<Option<Bytes>, S3Error> {
        while self.ready.is_empty() && !self.has_ended {
            self.advance().await?;
        }
        // A block is the last one only when nothing follows it.
        Ok(self.ready.pop_front().or_else(|| self.work.as_mut()?.sealer.take()?.finish()))
    }

    /// Whether all remaining bytes are here. They are then about one batch at most.
    pub(super) fn has_ended(&self) -> bool {
        self.has_ended
    }

    /// Waits for the MD5, once all bytes were taken.
    pub(super) async fn digested(&mut self) -> Result<(), S3Error> {
        if let Some(shared) = &self.shared {
            self.md5 = shared.finish().await?;
            self.shared = None;
        }
        Ok(())
    }

    /// Works on the next batch.
    async fn advance(&mut self) -> Result<(), S3Error> {
        let is_light = self.work.as_ref().is_some_and(|work| work.sealer.is_none() && work.stage.is_light());
        collect(&mut self.source, &mut self.batch, if is_light { BLOCK_BYTES } else { BATCH_BYTES }).await?;
        let (last, bytes) = (self.batch.last, self.batch.bytes);
        // The emptied queue is used again.
        let pieces = std::mem::take(&mut self.ready);
        let batch = std::mem::replace(&mut self.batch, Batch { pieces, bytes: 0, last });
        let mut work = self.work.take().ok_or(ErrorCode::InternalError)?;
        let output;
        if is_light || bytes <= INLINE_BYTES_MAX {
            output = work.on(batch)?;
        } else {
            // Whichever fails first ends it: a client whose chunk is wrong may wait for the reply before it sends more.
            let next = collect(&mut self.source, &mut self.batch, BATCH_BYTES);
            ((work, output), ()) = try_join(Box::pin(work.on_blocking_pool(batch)), next).await?;
        }
        if last && self.shared.is_none() && bytes <= unshared_bytes_max() {
            output.plain.iter().for_each(|piece| self.md5.update(piece));
        } else {
            let shared = self.shared.get_or_insert_with(|| self.digesters.begin());
            shared.update(&output.plain).await?;
            if last {
                shared.complete();
            }
        }
        (self.work, self.has_ended) = (Some(work), last);
        self.ready = output.sealed.unwrap_or(output.plain);
        Ok(())
    }

    /// What the bytes amount to, once all of them were taken.
    ///
    /// # Errors
    /// They are not what the transform expected.
    pub fn summary(&mut self) -> Result<BodySummary, S3Error> {
        assert!(self.has_ended && self.ready.is_empty() && self.shared.is_none(), "finished before its end");
        self.work.take().ok_or(ErrorCode::InternalError)?.stage.finish(self.md5.clone().finish())
    }
}

/// Without lanes, sharing would only make short bodies wait for each other. A simulation must not depend on the processor.
fn unshared_bytes_max() -> usize {
    if has_lanes() || OneThread::is_here() { UNSHARED_BYTES_MAX } else { INLINE_BYTES_MAX }
}

/// Reads until the batch has so many bytes, or the source ends.
async fn collect(source: &mut impl Source, batch: &mut Batch, bytes: usize) -> Result<(), S3Error> {
    while batch.bytes < bytes && !batch.last {
        match source.next().await? {
            Some(piece) => {
                batch.bytes += piece.len();
                batch.pieces.push_back(piece);
            }
            None => batch.last = true,
        }
    }
    Ok(())
}

/// What a batch holds.
struct Output {
    plain: VecDeque<Bytes>,
    sealed: Option<VecDeque<Bytes>>,
}

impl<T: Transform> Work<T> {
    async fn on_blocking_pool(mut self, batch: Batch) -> Result<(Self, Output), S3Error> {
        match spawn_blocking(move || self.on(batch).map(|output| (self, output))).await {
            Ok(done) => done,
            // The process is ending, and another gateway can take the request.
            Err(error) if error.is_cancelled() => Err(ErrorCode::ServiceUnavailable.into()),
            Err(_) => Err(ErrorCode::InternalError.into()),
        }
    }

    fn on(&mut self, batch: Batch) -> Result<Output, S3Error> {
        // Each step takes its input from the front of the queue, and appends its output.
        let mut plain = batch.pieces;
        for _ in 0..plain.len() {
            self.stage.work(plain.pop_front().unwrap_or_default(), &mut plain)?;
        }
        for checksum in &mut self.further {
            plain.iter().for_each(|piece| checksum.update(piece));
        }
        if batch.bytes >= BLOCK_BYTES || plain.len() > UNPACKED_PIECES_MAX {
            self.blocks.get_or_insert_default();
        }
        if let Some(blocks) = &mut self.blocks {
            for _ in 0..plain.len() {
                blocks.push(&plain.pop_front().unwrap_or_default(), &mut plain);
            }
            if batch.last {
                plain.extend(blocks.take());
            }
        }
        let sealed = self.sealer.as_mut().map(|sealer| {
            let mut sealed = VecDeque::with_capacity(plain.len());
            plain.iter().for_each(|piece| sealer.seal(piece, |ready| sealed.push_back(ready)));
            sealed
        });
        Ok(Output { plain, sealed })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const LIGHT_AND_HEAVY: [ChecksumAlgorithm; 2] = [ChecksumAlgorithm::Crc32, ChecksumAlgorithm::Sha256];

    struct Scripted(VecDeque<Result<Bytes, S3Error>>);

    impl Source for Scripted {
        async fn next(&mut self) -> Result<Option<Bytes>, S3Error> {
            self.0.pop_front().transpose()
        }
    }

    fn pieces(count: u8, length: usize) -> VecDeque<Result<Bytes, S3Error>> {
        (0..count).map(|n| Ok(Bytes::from(vec![n; length]))).collect()
    }

    #[tokio::test]
    async fn every_byte_is_digested_once_and_in_order_whatever_the_batches() {
        let sizes = [(0, 0), (1, 10), (3, INLINE_BYTES_MAX), (9, BATCH_BYTES / 2 - 1), (5, BATCH_BYTES)];
        let cases = sizes.into_iter().chain([(2, UNSHARED_BYTES_MAX), (1, BLOCK_BYTES + 1), (77, 9999)]);
        for ((count, length), algorithm) in cases.flat_map(|size| LIGHT_AND_HEAVY.map(|it| (size, it))) {
            let script = pieces(count, length);
            let expected: Vec<u8> = script.iter().flatten().flatten().copied().collect();
            let digests = CopyDigests::new(algorithm);
            let mut pipeline = Pipeline::new(Scripted(script), digests, &Arc::default());
            let mut passed = Vec::new();
            while let Some(piece) = pipeline.next().await.expect("no error") {
                assert!(!piece.is_empty());
                passed.extend_from_slice(&piece);
            }
            assert!(passed == expected, "{count} pieces of {length} bytes");
            let BodySummary { size, md5, checksum } = pipeline.summary().expect("ended");
            assert_eq!(size, expected.len() as u64);
            assert_eq!(md5, Md5::of(&expected));
            assert_eq!(checksum, Some(ChecksumState::of(algorithm, &expected)));
        }
    }

    #[tokio::test]
    async fn many_tiny_pieces_come_out_as_one() {
        let copied = CopyDigests::new(ChecksumAlgorithm::Crc32);
        let mut pipeline = Pipeline::new(Scripted(pieces(200, 100)), copied, &Arc::default());
        assert_eq!(pipeline.next().await.unwrap().unwrap().len(), 20_000);
    }

    #[test]
    fn work_that_an_ending_process_cancels_is_no_internal_error() {
        let runtime = tokio::runtime::Builder::new_current_thread().build().expect("a runtime");
        let ended = runtime.handle().clone();
        drop(runtime);
        for copied in LIGHT_AND_HEAVY.map(CopyDigests::new) {
            let mut pipeline = Pipeline::new(Scripted(pieces(1, BATCH_BYTES)), copied, &Arc::default());
            let written = ended.block_on(pipeline.next()).expect_err("nothing digests it");
            assert_eq!(written.code, ErrorCode::ServiceUnavailable);
        }

        let read = ended.block_on(ended.spawn_blocking(|| ())).expect_err("nothing reads");
        assert_eq!(crate::data::errors::read_error(&read.into()).code, ErrorCode::ServiceUnavailable);
    }

    #[tokio::test]
    async fn an_error_of_the_source_ends_the_pipeline() {
        let mut script = pieces(3, BATCH_BYTES);
        script.push_back(Err(ErrorCode::IncompleteBody.into()));
        let copied = CopyDigests::new(ChecksumAlgorithm::Crc32);
        let mut pipeline = Pipeline::new(Scripted(script), copied, &Arc::default());
        let error = loop {
            match pipeline.next().await {
                Ok(piece) => assert!(piece.is_some(), "a body that broke off never ends well"),
                Err(error) => break error,
            }
        };
        assert_eq!(error.code, ErrorCode::IncompleteBody);
    }
}
