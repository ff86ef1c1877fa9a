//! Named readers that follow the clients' bucket, and the one of lifecycle rules, undo or `empty` jobs (changes 1–3).
//!
//! They run on a gateway that fails, and remember nothing: each turn resumes at the reader's stored position. The clients'
//! bucket also has a reader that never advances. The final checks continue from the machine that looks at the end.

mod log;

pub use log::FeedLogs;

use super::{CLIENT, emptying, expiry, undo};
use crate::clients::content::INLINE_BYTES_MAX;
use crate::clients::{BUCKET, Session};
use crate::faults::DISK_FULL;
use crate::world::clock::SimTime;
use crate::world::gateway::{Gateway, PAUSE, await_level};
use crate::world::plan::Features;
use esker_index::command::ReaderChange;
use esker_index::query::{ChangePage, FeedStatus, ReaderStatus};
use esker_index::records::{Position, ReaderState};
use esker_jobs::FeedTiming;
use esker_objects::feed::{ChangeRequest, ReaderCaller};
use esker_s3::{ErrorCode, S3Error};
use esker_types::{FormatLevel, ObjectKey};
use futures::future::join_all;
use log::FeedLog;
use std::time::Duration;
use tokio::time::sleep;

/// Short, so that trimming keeps reaching the readers while things fail.
pub const TIMING: FeedTiming = FeedTiming { interval: Duration::from_secs(1), keep_seconds: 1 };
/// The reader that never advances, and its longest lag.
const IDLE: &str = "idle";
const IDLE_LAG_SECONDS: u32 = 2;
const WAIT: Duration = Duration::from_secs(2);
/// Between two turns, which bounds their queries and commands.
const TURN_PAUSE: Duration = Duration::from_millis(600);
const PAGE_MAX: u32 = 1000;

/// Follows the feeds until it is dropped.
pub async fn follow(host: &Gateway, session: &Session) {
    await_level(session, FormatLevel::Five).await;
    let followers = followers(&host.plan.scale.features, session, &host.plan.feeds);
    join_all(followers.iter().map(|follower| follower.run(host))).await;
}

/// One for each bucket that is followed.
pub fn followers<'a>(features: &Features, session: &Session, logs: &'a FeedLogs) -> Vec<Follower<'a>> {
    buckets(features).map(|bucket| Follower { bucket, session: session.in_bucket(bucket), logs }).collect()
}

/// The buckets that are followed.
pub(super) fn buckets(features: &Features) -> impl Iterator<Item = &'static str> {
    let followed = [BUCKET, emptying::BUCKET, expiry::BUCKET, undo::BUCKET];
    features.buckets().filter(move |name| followed.contains(name))
}

/// The readers of one bucket.
pub struct Follower<'a> {
    bucket: &'static str,
    session: Session,
    logs: &'a FeedLogs,
}

impl Follower<'_> {
    async fn run(&self, host: &Gateway) {
        loop {
            match self.turn(WAIT).await {
                Ok(_) => sleep(TURN_PAUSE).await,
                Err(error) => {
                    host.note(format_args!("the reader of {} retries: {error}", self.bucket));
                    sleep(PAUSE).await;
                }
            }
        }
    }

    /// Reads a page at the stored position, and advances. Returns the feed and the reader as they were before.
    async fn turn(&self, wait: Duration) -> Result<(FeedStatus, ReaderStatus), S3Error> {
        let (feed, reader) = self.join().await?;
        let after = reader.record.position;
        let page = self.read(after, wait).await?;
        self.check(|log| log.note_page(&reader.name, after, &page, &self.session.oracle));
        // The last of several changes is left unconfirmed, so that it is read again.
        if let Some((sequence, change)) = page.changes.get(page.changes.len().saturating_sub(2)) {
            let position = Position { sequence: *sequence, mark: change.mark };
            self.change(&reader.name, ReaderChange::Advance(position)).await?;
            self.logs.with(self.bucket, |log| log.note_advance(&reader.name, position.sequence));
        }
        Ok((feed, reader))
    }

    /// Adds the readers that are missing, and returns the one that follows.
    ///
    /// A full disk may expire it. Its successor has another name, since a `Skip` that arrives late would pass unread changes.
    async fn join(&self) -> Result<(FeedStatus, ReaderStatus), S3Error> {
        loop {
            let mut feed = self.session.objects.feed(&self.session.bucket).await?;
            if let Some(feed) = &mut feed {
                feed.readers.retain(|reader| reader.name == IDLE || reader.name.starts_with("follower-"));
            }
            let readers = feed.as_ref().map(|feed| feed.readers.clone()).unwrap_or_default();
            let expired = readers.iter().filter(|reader| reader.name != IDLE && has_expired(reader)).count();
            if expired > 0 && !self.session.oracle.counts().contains_key(DISK_FULL) {
                self.wrong(&format!("a reader that follows has expired: {readers:?}"));
            }
            let name = format!("follower-{expired}");
            let lacks_idle = self.bucket == BUCKET && readers.iter().all(|reader| reader.name != IDLE);
            let (name, lag_seconds_max) = match feed.zip(readers.into_iter().find(|it| it.name == name)) {
                None => (name.as_str(), None),
                Some(_) if lacks_idle => (IDLE, Some(IDLE_LAG_SECONDS)),
                Some((feed, reader)) => {
                    self.check(|log| log.note_readers(&feed));
                    return Ok((feed, reader));
                }
            };
            self.change(name, ReaderChange::Add { lag_seconds_max }).await?;
        }
    }

    async fn read(&self, after: Position, wait: Duration) -> Result<ChangePage, S3Error> {
        let request = ChangeRequest { after, prefix: "", max: PAGE_MAX, wait };
        let page = self.session.objects.changes(&self.session.bucket, request).await;
        if page.as_ref().is_err_and(|error| error.code == ErrorCode::HistoryDiverged) {
            self.wrong(&format!("it does not know the position {after} of a reader"));
        }
        page
    }

    async fn change(&self, reader: &str, change: ReaderChange) -> Result<(), S3Error> {
        let caller = ReaderCaller { id: "root".to_owned(), may_change_others: false };
        self.session.objects.change_reader(&self.session.bucket, reader, &caller, change).await
    }

    fn check(&self, check: impl FnOnce(&mut FeedLog) -> Result<(), String>) {
        if let Err(wrong) = self.logs.with(self.bucket, check) {
            self.wrong(&wrong);
        }
    }

    fn wrong(&self, what: &str) {
        self.session.oracle.wrong(format!("the feed of {}: {what}", self.bucket));
    }

    /// What is left until the idle reader has expired, and its changes are trimmed.
    ///
    /// # Errors
    /// A request failed.
    pub async fn untrimmed(&self, time: &SimTime) -> Result<Option<String>, S3Error> {
        if self.bucket != BUCKET {
            return Ok(None);
        }
        let (session, (feed, _)) = (&self.session, self.turn(Duration::ZERO).await?);
        let idle = feed.readers.iter().find(|reader| reader.name == IDLE).expect("it was added");
        // A bucket that was written during a jump dates its changes in the future, and lag counts from there (`docs/clocks.md`).
        if idle.unread_since.is_some_and(|date| time.is_beyond_the_run(date)) {
            return Ok(None);
        }
        let position = idle.record.position;
        if position == feed.end {
            // It was added after the last write, and has nothing to miss yet.
            let key = ObjectKey::parse("unread").expect("a good key");
            session.put(&key, session.new_value(INLINE_BYTES_MAX), &session.options(CLIENT)).await?;
        }
        if !has_expired(idle) || feed.start.sequence <= position.sequence {
            return Ok(Some(format!("the first change for {IDLE} in {feed:?}")));
        }
        match self.read(position, Duration::ZERO).await {
            Err(error) if error.code == ErrorCode::ChangesExpired => {
                session.oracle.saw("changes of an expired reader trimmed");
                Ok(None)
            }
            other => Ok(Some(format!("the trimmed position {position} is answered with {other:?}"))),
        }
    }

    /// What is left to read. If nothing is, it compares the feed with the bucket, and with what clients were told.
    ///
    /// # Errors
    /// A request failed.
    pub async fn unread(&self) -> Result<Option<String>, S3Error> {
        let Session { objects, bucket, oracle, .. } = &self.session;
        let (_, reader) = self.turn(Duration::ZERO).await?;
        let versions = self.session.versions().await?;
        let last = objects.bucket(bucket).await?.1.sequence;
        if self.logs.with(self.bucket, |log| log.last_read(&reader.name)) != last {
            return Ok(Some(format!("changes of {bucket} up to {last:?} for {reader:?}")));
        }
        self.check(|log| log.replay(&reader.name, &versions));
        match self.bucket {
            BUCKET => self.check(|log| log.compare_with_clients(oracle)),
            emptying::BUCKET => self.check(|log| log.removals_have_authors(oracle)),
            _ => {}
        }
        oracle.saw("feed replayed");
        Ok(None)
    }

    /// Removes all readers, and returns the feed while it is open.
    ///
    /// # Errors
    /// A request failed.
    pub async fn unclosed(&self) -> Result<Option<String>, S3Error> {
        if self.bucket == BUCKET && self.session.has_mirror {
            // The mirror's reader keeps it open.
            return Ok(None);
        }
        let feed = self.session.objects.feed(&self.session.bucket).await?;
        let Some(feed) = feed.filter(|feed| feed.is_open) else {
            self.session.oracle.saw("feed closed");
            return Ok(None);
        };
        for reader in &feed.readers {
            self.change(&reader.name, ReaderChange::Remove).await?;
        }
        Ok(Some(format!("{feed:?}")))
    }
}

/// Whether a delivery moves the reader.
pub(super) fn is_of_target(reader: &ReaderStatus) -> bool {
    reader.name.starts_with("target:")
}

fn has_expired(reader: &ReaderStatus) -> bool {
    reader.record.state == ReaderState::Expired
}
