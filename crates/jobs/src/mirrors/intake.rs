//! Makes a source's version ready to be committed: reseals its key, and fetches its data into an upload (changes 17, 21).

use super::{Mirrors, Remote, link_of};
use bytes::Bytes;
use esker_client::Body;
use esker_env::RateLimit;
use esker_index::command::{CommandBody, Guard};
use esker_index::records::{MirroredVersion, Position, VersionRecord};
use esker_objects::Objects;
use esker_objects::data::{CopyDigests, Source};
use esker_objects::fill::{Filler, StagedUpload};
use esker_objects::mirror::exchange::{CHECKSUM, CHECKSUM_BYTES, DataKey, Question};
use esker_objects::route::Route;
use esker_s3::checksum::ChecksumState;
use esker_s3::{ErrorCode, S3Error};
use esker_types::{BucketName, ObjectKey, Sequence};
use futures::{StreamExt as _, TryStreamExt as _, stream};
use std::sync::{Mutex, PoisonError};
use std::time::Duration;
use tokio::sync::Semaphore;
use tokio::time::Instant;

/// Most extents that one mirror fetches at a time.
const EXTENTS_MAX: usize = 24;
/// Under a rate limit, each extent gets at least this many bytes a second, or the whole rate. Slower ones would time out.
const EXTENT_RATE_MIN: u64 = 1 << 20;
/// How often the reader at the source is moved. That also moves the source's time, and with it an idle mirror's horizon.
const REPORT_INTERVAL: Duration = Duration::from_secs(3);

/// Access to a mirror's uploads.
pub(super) fn filler<'a>(objects: &'a Objects, bucket: &'a BucketName, route: Route) -> Filler<'a> {
    Filler { objects, bucket, route, guard: &|command: CommandBody, _| command.with(Guard::Mirroring) }
}

/// Fetches the data of one mirror.
pub(super) struct Intake {
    pub(super) remote: Remote,
    room: Semaphore,
    pub(super) rate: RateLimit,
    next_report: Mutex<Instant>,
}

impl Intake {
    pub(super) fn new(remote: Remote, rate: Option<u64>) -> Intake {
        let at_once = rate.map_or(u64::MAX, |rate| rate / EXTENT_RATE_MIN);
        let room = Semaphore::new(usize::try_from(at_once).unwrap_or(usize::MAX).clamp(1, EXTENTS_MAX));
        let rate = rate.map_or_else(RateLimit::unlimited, RateLimit::new);
        Intake { remote, room, rate, next_report: Mutex::new(Instant::now()) }
    }

    /// Tells the source of the mirror's position, unless that was just done. It keeps the reader from expiring during a
    /// page that takes days, so a mirror that fails must not call it (changes 19).
    pub(super) async fn report(&self, all: &Mirrors, route: Route) -> Result<(), S3Error> {
        {
            let mut next = self.next_report.lock().unwrap_or_else(PoisonError::into_inner);
            if Instant::now() < *next {
                return Ok(());
            }
            *next = Instant::now() + REPORT_INTERVAL;
        }
        let status = all.status(route).await?;
        let (link, sequence) = (link_of(&status)?, status.sequence);
        // A demoted bucket is ahead of its source until that has caught up with it.
        if sequence <= link.source_sequence {
            self.remote.ask::<bool>(Question::Advance(Position { sequence, mark: link.mark })).await?;
        }
        Ok(())
    }

    /// The version as a command carries it.
    pub(super) async fn prepare(
        &self,
        all: &Mirrors,
        filler: Filler<'_>,
        (key, sequence): (&ObjectKey, Sequence),
        mut version: MirroredVersion,
        data_key: Option<&DataKey>,
    ) -> Result<MirroredVersion, S3Error> {
        version.upload = None;
        if version.shares.is_some() {
            return Ok(MirroredVersion { manifest: None, ..version });
        }
        let encryption = filler.objects.adopt(filler.route, key, &mut version, data_key).await?;
        let Some(manifest) = manifest_id(&version.record).filter(|_| !version.extents().is_empty()) else {
            return Ok(version);
        };
        let upload = filler.stage(key, format!("{}-{manifest}", sequence.0), encryption).await?;
        let lengths: Vec<u64> = version.extents().iter().map(|extent| extent.length).collect();
        let missing =
            (0..u16::MAX).zip(lengths).filter(|(number, length)| !upload.has_part(number + 1, *length));
        let upload = &upload;
        let fetch = |(number, length)| async move {
            let question = Question::Extent { key: key.clone(), sequence, manifest, number };
            self.fetch(all, upload, question, (number + 1, length)).await?;
            self.report(all, filler.route).await
        };
        stream::iter(missing.collect::<Vec<_>>())
            .map(fetch)
            .buffer_unordered(EXTENTS_MAX)
            .try_collect::<()>()
            .await?;
        Ok(MirroredVersion { upload: Some(upload.id), ..version })
    }

    async fn fetch(
        &self,
        all: &Mirrors,
        upload: &StagedUpload<'_>,
        question: Question,
        (part, left): (u16, u64),
    ) -> Result<(), S3Error> {
        let _room = (self.room.acquire().await, all.extents.acquire().await);
        let body = self.remote.open(question).await?;
        let extent = Extent {
            intake: self,
            body,
            left,
            state: Some(ChecksumState::new(CHECKSUM)),
            trailer: Vec::new(),
        };
        upload.write_part(part, extent, CopyDigests::new(CHECKSUM)).await
    }
}

fn manifest_id(record: &VersionRecord) -> Option<esker_types::ManifestId> {
    record.object()?.manifest
}

/// The bytes of an extent as they arrive. They end with an error unless the checksum after them matches.
struct Extent<'a> {
    intake: &'a Intake,
    body: Body,
    left: u64,
    /// None after the end.
    state: Option<ChecksumState>,
    trailer: Vec<u8>,
}

impl Source for Extent<'_> {
    async fn next(&mut self) -> Result<Option<Bytes>, S3Error> {
        let failed = |why: String| {
            S3Error::message(ErrorCode::ServiceUnavailable, format!("Its data did not arrive: {why}."))
        };
        while let Some(state) = &mut self.state {
            let chunk = self.body.chunk().await.map_err(|error| failed(error.to_string()))?;
            let Some(mut piece) = chunk.filter(|_| self.trailer.len() <= CHECKSUM_BYTES) else {
                let is_right = self.state.take().is_some_and(|state| state.finish().digest() == self.trailer);
                return if is_right {
                    Ok(None)
                } else {
                    Err(failed("its checksum does not match".to_owned()))
                };
            };
            self.trailer
                .extend(piece.split_off(piece.len().min(usize::try_from(self.left).unwrap_or(usize::MAX))));
            if !piece.is_empty() {
                self.left -= piece.len() as u64;
                state.update(&piece);
                self.intake.rate.pay(piece.len() as u64).await;
                return Ok(Some(piece));
            }
        }
        Ok(None)
    }

    fn remaining(&self) -> Option<u64> {
        Some(self.left)
    }
}
