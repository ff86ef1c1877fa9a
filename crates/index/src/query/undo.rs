//! Undo jobs and the history of buckets. An answer is none if the bucket does not exist or is sealed.

mod plan;

pub use plan::{NextBatch, PlannedKey, UndoSource};

use self::plan::{journal, next_batch};
use super::spec::{QuerySpec, UNDO, query};
use crate::codec::{Malformed, Reader, Wire, Writer, wire};
use crate::keys;
use crate::past;
use crate::past::held_versions;
use crate::records::{BucketRecord, HistoryRecord, JournalPage, PastRecord, UndoJob, UndoState};
use crate::rows::{ReadRows, RowsError};
use crate::store::{history, load, open_bucket, rows_under, undo_jobs};
use esker_types::{BucketId, BucketName, ObjectKey, Sequence, Timestamp, VersionId};

/// Most running jobs that an answer names. The others come up as these end.
const RUNNING_MAX: usize = 256;
/// Pages of a journal that one answer looks through for skipped keys.
const SKIPPED_PAGES: usize = 10;

/// The bytes of an answer whose second number is present only if the bucket exists.
macro_rules! undo_answer {
    ($tag:literal) => {
        fn write_answer(answer: &Self::Answer, w: &mut Writer) {
            w.u8(UNDO).option(answer.as_ref(), |w, answer| answer.write_to(w.u8($tag)));
        }

        fn read_answer(r: &mut Reader) -> Result<Self::Answer, Malformed> {
            r.tag(UNDO)?;
            r.option(|r| r.tag($tag).and_then(|()| Wire::read_from(r)))
        }
    };
}

fn if_open<T>(
    rows: &dyn ReadRows,
    bucket: BucketId,
    answer: impl FnOnce(BucketRecord) -> Result<T, RowsError>,
) -> Result<Option<T>, RowsError> {
    open_bucket(rows, bucket)?.map(answer).transpose()
}

/// A bucket's jobs, oldest first.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ListUndoJobs {
    /// The incarnation.
    pub bucket: BucketId,
    /// Only the job with this number.
    pub job: Option<u64>,
}
query! { ListUndoJobs { bucket [0] job } = UNDO, level: Four }

impl QuerySpec for ListUndoJobs {
    type Answer = Option<Vec<UndoJob>>;

    fn answer(&self, rows: &dyn ReadRows) -> Result<Self::Answer, RowsError> {
        if_open(rows, self.bucket, |_| {
            let mut jobs = match self.job {
                Some(job) => Vec::from_iter(load::<UndoJob>(rows, &keys::undo_job(self.bucket, job))?),
                None => undo_jobs(rows, self.bucket)?,
            };
            jobs.retain(|job| job.state != UndoState::Forgotten);
            Ok(jobs)
        })
    }

    undo_answer!(0);
}

/// What a job has to do next.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GetNextBatch {
    /// The incarnation.
    pub bucket: BucketId,
    /// The job.
    pub job: u64,
}
query! { GetNextBatch { bucket [1] job } = UNDO, level: Four }

impl QuerySpec for GetNextBatch {
    /// The inner value is none unless the job is running.
    type Answer = Option<Option<Box<NextBatch>>>;

    fn answer(&self, rows: &dyn ReadRows) -> Result<Self::Answer, RowsError> {
        if_open(rows, self.bucket, |_| {
            let job: Option<UndoJob> = load(rows, &keys::undo_job(self.bucket, self.job))?;
            let running = job.filter(|job| job.state == UndoState::Running);
            running.map(|job| next_batch(rows, self.bucket, job).map(Box::new)).transpose()
        })
    }

    undo_answer!(1);
}

/// The keys that a job left alone.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ListSkippedKeys {
    /// The incarnation.
    pub bucket: BucketId,
    /// The job.
    pub job: u64,
    /// Keys are greater than this.
    pub after: Option<String>,
}
query! { ListSkippedKeys { bucket [2] job, after } = UNDO, level: Four }

impl QuerySpec for ListSkippedKeys {
    /// The keys, and the last one that was looked at if there may be more.
    type Answer = Option<(JournalPage, Option<String>)>;

    fn answer(&self, rows: &dyn ReadRows) -> Result<Self::Answer, RowsError> {
        if_open(rows, self.bucket, |_| {
            let (mut entries, next) =
                journal(rows, self.bucket, self.job, self.after.as_deref(), SKIPPED_PAGES)?;
            entries.retain(|entry| !entry.effect.adds_version());
            Ok((JournalPage(entries), next))
        })
    }

    undo_answer!(2);
}

/// How a bucket keeps its history.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GetHistory {
    /// The incarnation.
    pub bucket: BucketId,
}
query! { GetHistory { bucket [3] } = UNDO, level: Four }

impl QuerySpec for GetHistory {
    type Answer = Option<History>;

    fn answer(&self, rows: &dyn ReadRows) -> Result<Self::Answer, RowsError> {
        if_open(rows, self.bucket, |record| {
            Ok(History {
                settings: history(rows, self.bucket)?,
                past: past::begins(rows, self.bucket, &record)?,
                sequence: record.sequence,
                last_modified: record.last_modified,
            })
        })
    }

    undo_answer!(3);
}

/// How a bucket keeps its history, and how far that reaches.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct History {
    /// Its settings.
    pub settings: HistoryRecord,
    /// Where its past begins; none if it never kept versions, or is filling.
    pub past: Option<PastRecord>,
    /// Its last change.
    pub sequence: Sequence,
    /// The date of that change.
    pub last_modified: Timestamp,
}
wire! { History { settings, past, sequence, last_modified } }

/// A bucket's last sequence before each of some seconds.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GetSequences {
    /// The incarnation.
    pub bucket: BucketId,
    /// Since the epoch.
    pub seconds: Vec<u64>,
}
query! { GetSequences { bucket [4] seconds } = UNDO, level: Four }

impl QuerySpec for GetSequences {
    type Answer = Option<Vec<Sequence>>;

    fn answer(&self, rows: &dyn ReadRows) -> Result<Self::Answer, RowsError> {
        if_open(rows, self.bucket, |record| {
            self.seconds.iter().map(|second| past::at_time(rows, self.bucket, &record, *second)).collect()
        })
    }

    undo_answer!(4);
}

/// The versions of a key that jobs keep from lifecycle rules.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ListHolds {
    /// The incarnation.
    pub bucket: BucketId,
    /// The key.
    pub key: ObjectKey,
}
query! { ListHolds { bucket [5] key } = UNDO, level: Five }

impl QuerySpec for ListHolds {
    /// Jobs and their versions. The caller has the clock, and asks [`UndoJob::holds_at`].
    type Answer = Option<Vec<(UndoJob, Vec<VersionId>)>>;

    fn answer(&self, rows: &dyn ReadRows) -> Result<Self::Answer, RowsError> {
        if_open(rows, self.bucket, |_| {
            let mut holds = Vec::new();
            for job in undo_jobs(rows, self.bucket)? {
                let held = held_versions(rows, self.bucket, &self.key, &job.spec)?;
                if !held.is_empty() {
                    holds.push((job, held.into_iter().map(|(_, version)| version.id).collect()));
                }
            }
            Ok(holds)
        })
    }

    undo_answer!(5);
}

/// The group's running jobs, by bucket and number.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ListRunningUndos;
query! { ListRunningUndos {} = 68, level: Four }

impl QuerySpec for ListRunningUndos {
    type Answer = Vec<RunningUndo>;

    fn answer(&self, rows: &dyn ReadRows) -> Result<Self::Answer, RowsError> {
        let mut running = Vec::new();
        for (row, _) in rows_under(rows, &keys::running_undos(), RUNNING_MAX)? {
            let corrupt = || RowsError::corrupt(&row, "the running job is unknown");
            let (bucket, job) = keys::split_running_undo(&row).ok_or_else(corrupt)?;
            let Some(record) = open_bucket(rows, bucket)? else { continue };
            let UndoJob { revision, .. } = load(rows, &keys::undo_job(bucket, job))?.ok_or_else(corrupt)?;
            running.push(RunningUndo { bucket, name: record.name, job, revision });
        }
        Ok(running)
    }
}

/// A job that some gateway has to work on.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RunningUndo {
    /// The bucket's incarnation.
    pub bucket: BucketId,
    /// Its name.
    pub name: BucketName,
    /// The job.
    pub job: u64,
    /// Its revision, which rises as long as somebody does.
    pub revision: u64,
}
wire! { RunningUndo { bucket, name, job, revision } }
