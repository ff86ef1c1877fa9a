//! From raw bytes to checked ones: decoding and digests, beside the threads that serve requests.
//!
//! MD5 takes some 2 ms for a mebibyte, and SHA-256 more without processor support: run between two awaits of
//! a request, that would hold up every other request of the thread. So bytes are collected into batches for the
//! blocking pool; while one batch is worked on, the next is collected, and a body that comes faster than it can
//! be digested waits. A hand-over can cost 100 µs, so a small batch is worked on where it is. The MD5 of large batches
//! is computed together with that of other bodies ([`Digesters`]).

use super::digesters::Digesters;
use bytes::Bytes;
use esker_env::spawn_blocking;
use esker_s3::body::{BodyReader, BodySummary};
use esker_s3::checksum::ChecksumState;
use esker_s3::md5::Md5;
use esker_s3::{ErrorCode, S3Error};
use esker_seal::{Sealer, sealed_length};
use esker_types::{Checksum, ChecksumAlgorithm};
use std::collections::VecDeque;
use std::future::Future;
use std::sync::Arc;

/// Bytes that are collected before they are worked on.
const BATCH_BYTES: usize = 512 << 10;
/// Up to so many bytes a batch is worked on without a hand-over.
const INLINE_BYTES_MAX: usize = 80 << 10;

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
    /// Works on the next bytes and passes on what they hold.
    fn work(&mut self, input: Bytes, output: &mut VecDeque<Bytes>) -> Result<(), S3Error>;

    /// Checks and summarizes all bytes that were passed on, given their MD5.
    fn finish(self, md5: [u8; 16]) -> Result<BodySummary, S3Error>;

    /// How many bytes it will pass on, if the sender has stated that.
    fn stated_length(&self) -> Option<u64> {
        None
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
}

/// Bytes of a source, worked on by a stage. Holds at most two batches.
pub struct Pipeline<S, T> {
    source: S,
    digesters: Arc<Digesters>,
    /// `None` after an error, and once it is summarized.
    work: Option<Work<T>>,
    /// Collected, not worked on yet.
    batch: Batch,
    /// Worked on, not taken yet.
    ready: VecDeque<Bytes>,
}

struct Work<T> {
    stage: T,
    /// Like the further checksums, of all that came out of the stage.
    md5: Md5,
    further: Vec<ChecksumState>,
    /// What encrypts them in the end, until their last block was taken.
    sealer: Option<Sealer>,
}

#[derive(Default)]
struct Batch {
    pieces: Vec<Bytes>,
    bytes: usize,
    /// Whether nothing follows it.
    last: bool,
}

impl<S: Source, T: Transform> Pipeline<S, T> {
    pub(crate) fn new(source: S, stage: T, digesters: &Arc<Digesters>) -> Pipeline<S, T> {
        let work = Some(Work { stage, md5: Md5::default(), further: Vec::new(), sealer: None });
        let digesters = Arc::clone(digesters);
        Pipeline { source, digesters, work, batch: Batch::default(), ready: VecDeque::new() }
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
        loop {
            if let Some(piece) = self.ready.pop_front() {
                return Ok(Some(piece));
            }
            if self.batch.pieces.is_empty() {
                if self.batch.last {
                    // A block is the last one only when nothing follows it.
                    let sealer = self.work.as_mut().and_then(|work| work.sealer.take());
                    return Ok(sealer.and_then(Sealer::finish));
                }
                collect(&mut self.source, &mut self.batch).await?;
                continue;
            }
            let work = self.work.take().ok_or(ErrorCode::InternalError)?;
            let last = self.batch.last;
            let batch = std::mem::replace(&mut self.batch, Batch { last, ..Batch::default() });
            // Whichever fails first ends it: a client whose chunk is wrong may wait for the reply before it sends more.
            let done = work.on(batch, &self.digesters);
            let ((work, ready), ()) = tokio::try_join!(done, collect(&mut self.source, &mut self.batch))?;
            self.work = Some(work);
            self.ready = ready;
        }
    }

    /// What the bytes amount to, once all of them were taken.
    ///
    /// # Errors
    /// They are not what the transform expected.
    pub fn summary(&mut self) -> Result<BodySummary, S3Error> {
        debug_assert!(self.batch.last && self.ready.is_empty(), "finished before its end");
        let Work { stage, md5, .. } = self.work.take().ok_or(ErrorCode::InternalError)?;
        stage.finish(md5.finish())
    }
}

/// Reads until the batch is full or the source at its end.
async fn collect(source: &mut impl Source, batch: &mut Batch) -> Result<(), S3Error> {
    while batch.bytes < BATCH_BYTES && !batch.last {
        match source.next().await? {
            Some(piece) => {
                batch.bytes += piece.len();
                batch.pieces.push(piece);
            }
            None => batch.last = true,
        }
    }
    Ok(())
}

impl<T: Transform> Work<T> {
    async fn on(
        mut self,
        batch: Batch,
        digesters: &Arc<Digesters>,
    ) -> Result<(Self, VecDeque<Bytes>), S3Error> {
        if batch.bytes <= INLINE_BYTES_MAX {
            let ready = self.check(batch)?;
            ready.iter().for_each(|piece| self.md5.update(piece));
            let ready = self.seal(ready);
            return Ok((self, ready));
        }
        let digesters = Arc::clone(digesters);
        let run = move || {
            let ready = self.check(batch)?;
            self.md5 = digesters.update(self.md5, ready.clone()).ok_or(ErrorCode::InternalError)?;
            let ready = self.seal(ready);
            Ok((self, ready))
        };
        match spawn_blocking(run).await {
            Ok(done) => done,
            // The process is ending, and another gateway can take the request.
            Err(error) if error.is_cancelled() => Err(ErrorCode::ServiceUnavailable.into()),
            Err(_) => Err(ErrorCode::InternalError.into()),
        }
    }

    fn check(&mut self, batch: Batch) -> Result<VecDeque<Bytes>, S3Error> {
        let mut ready = VecDeque::with_capacity(batch.pieces.len());
        for piece in batch.pieces {
            self.stage.work(piece, &mut ready)?;
        }
        for checksum in &mut self.further {
            ready.iter().for_each(|piece| checksum.update(piece));
        }
        Ok(ready)
    }

    fn seal(&mut self, plain: VecDeque<Bytes>) -> VecDeque<Bytes> {
        let Some(sealer) = &mut self.sealer else { return plain };
        let mut sealed = VecDeque::with_capacity(plain.len());
        for piece in plain {
            sealer.seal(&piece, |ready| sealed.push_back(ready));
        }
        sealed
    }
}

#[cfg(test)]
mod tests {
    use super::*;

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
        for (count, length) in sizes {
            let script = pieces(count, length);
            let expected: Vec<u8> = script.iter().flatten().flatten().copied().collect();
            let digests = CopyDigests::new(ChecksumAlgorithm::Crc32);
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
            assert_eq!(checksum, Some(ChecksumState::of(ChecksumAlgorithm::Crc32, &expected)));
        }
    }

    #[test]
    fn work_that_an_ending_process_cancels_is_no_internal_error() {
        let runtime = tokio::runtime::Builder::new_current_thread().build().expect("a runtime");
        let ended = runtime.handle().clone();
        drop(runtime);
        let copied = CopyDigests::new(ChecksumAlgorithm::Crc32);
        let mut pipeline = Pipeline::new(Scripted(pieces(1, BATCH_BYTES)), copied, &Arc::default());
        let written = ended.block_on(pipeline.next()).expect_err("nothing digests it");
        assert_eq!(written.code, ErrorCode::ServiceUnavailable);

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
