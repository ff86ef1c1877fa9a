//! Reads a bucket's change feed, and changes its readers (changes 2–4). The caller has authorized that.

use crate::handle::Objects;
use crate::refusal::refused;
use crate::route::BucketRef;
use esker_index::command::{ChangeReader, LeaseFeed, ReaderChange};
use esker_index::query::{ChangePage, FeedStatus, GetFeed, ReadChanges};
use esker_index::records::Position;
use esker_s3::{ErrorCode, S3Error};
use std::time::Duration;
use tokio::time::{Instant, sleep_until};

/// How long a feed stays open after the last client without a reader has renewed its lease, at most.
pub const LEASE_SECONDS: u32 = 3600;
/// The least time between two queries that find nothing, so that writes to other keys cost a waiting client little.
pub(crate) const QUERY_INTERVAL: Duration = Duration::from_millis(10);

/// Which changes to read.
#[derive(Clone, Copy, Debug)]
pub struct ChangeRequest<'a> {
    /// Those after this position.
    pub after: Position,
    /// Unless it is empty, only those of keys that begin with this.
    pub prefix: &'a str,
    /// At most so many.
    pub max: u32,
    /// How long to wait for the first one. It may take a second longer.
    pub wait: Duration,
}

/// Who changes a reader.
#[derive(Clone, Debug)]
pub struct ReaderCaller {
    /// The unique id of the principal.
    pub id: String,
    /// Whether it may change others' readers.
    pub may_change_others: bool,
}

impl Objects {
    /// A bucket's feed and its readers; none if it never had one.
    ///
    /// # Errors
    /// As [`Objects::ask`].
    pub async fn feed(&self, name: &BucketRef) -> Result<Option<FeedStatus>, S3Error> {
        Ok(self.ask(name, |bucket| GetFeed { bucket }).await?.1)
    }

    /// A page of changes. It may be empty and yet not at the feed's end, if none of those that were examined match.
    ///
    /// # Errors
    /// `HistoryDiverged`, `ChangesExpired`, and those of [`Objects::ask`].
    pub async fn changes(&self, name: &BucketRef, request: ChangeRequest<'_>) -> Result<ChangePage, S3Error> {
        let ChangeRequest { mut after, prefix, max, wait } = request;
        let (deadline, waits) = (Instant::now() + wait, !wait.is_zero());
        loop {
            let began = Instant::now();
            let query = |bucket| ReadChanges { bucket, after, prefix: prefix.to_owned(), max, waits };
            let page = self.ask(name, query).await?.1.map_err(|error| refused(error.into()))?;
            if !page.changes.is_empty() || !page.is_end || Instant::now() >= deadline {
                return Ok(page);
            }
            after = page.next;
            sleep_until(began + QUERY_INTERVAL).await;
        }
    }

    /// Keeps a feed open for at least half of [`LEASE_SECONDS`], for a client without a reader. It proposes a command only if
    /// the present lease ends sooner.
    ///
    /// # Errors
    /// `NoSuchBucket`; `InvalidBucketState` while the bucket is being imported.
    pub async fn lease_feed(&self, name: &BucketRef) -> Result<FeedStatus, S3Error> {
        let needed = self.now().plus_millis(u64::from(LEASE_SECONDS) * 1000 / 2);
        if let Some(feed) = self.feed(name).await?.filter(|feed| feed.is_open && feed.leased_until >= needed)
        {
            return Ok(feed);
        }
        self.command(name, |bucket| LeaseFeed { bucket, seconds: LEASE_SECONDS }.into()).await?;
        // Without a feed, it is another bucket of the same name by now.
        self.feed(name).await?.ok_or_else(|| ErrorCode::NoSuchBucket.into())
    }

    /// Adds, moves or removes a reader, whose name must be valid.
    ///
    /// # Errors
    /// The refusals of [`ChangeReader`].
    pub async fn change_reader(
        &self,
        name: &BucketRef,
        reader: &str,
        caller: &ReaderCaller,
        change: ReaderChange,
    ) -> Result<(), S3Error> {
        let command = |bucket| {
            let (name, may_change_others) = (reader.to_owned(), caller.may_change_others);
            ChangeReader { bucket, name, caller: caller.id.clone(), may_change_others, change }.into()
        };
        self.command(name, command).await.map(drop)
    }
}
