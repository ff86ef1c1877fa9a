//! All that the readers of a feed have seen, and what must hold for it.

use super::has_expired;
use crate::clients::content::length;
use crate::oracle::Oracle;
use esker_checker::{Action, WriteOutcome};
use esker_index::query::{ChangePage, FeedStatus, VersionEntry};
use esker_index::records::{ChangeRecord, ChangedVersion, Event, Position, VersionEvent};
use esker_types::{Sequence, VersionId};
use std::collections::BTreeMap;
use std::sync::{Mutex, PoisonError};

/// The logs of all buckets. They outlive the processes that read.
#[derive(Debug, Default)]
pub struct FeedLogs(Mutex<BTreeMap<&'static str, FeedLog>>);

impl FeedLogs {
    pub(super) fn with<T>(&self, bucket: &'static str, work: impl FnOnce(&mut FeedLog) -> T) -> T {
        work(self.0.lock().unwrap_or_else(PoisonError::into_inner).entry(bucket).or_default())
    }

    /// Whether the bucket has a reader, which will see all later changes unless it expires.
    pub fn is_followed(&self, bucket: &'static str) -> bool {
        self.with(bucket, |log| !log.readers.is_empty())
    }

    /// The changes that the bucket's readers have seen.
    pub fn changes(&self, bucket: &'static str) -> BTreeMap<Sequence, ChangeRecord> {
        self.with(bucket, |log| log.changes.clone())
    }
}

#[derive(Debug, Default)]
pub(super) struct FeedLog {
    /// Without a gap, except where a reader has expired.
    changes: BTreeMap<Sequence, ChangeRecord>,
    readers: BTreeMap<String, Progress>,
}

/// How far a reader has come.
#[derive(Clone, Copy, Debug)]
struct Progress {
    added: Sequence,
    /// By an advance that was acknowledged.
    confirmed: Sequence,
    read: Sequence,
}

impl FeedLog {
    /// Only its own advances move a reader, and the feed keeps what it has not confirmed.
    pub(super) fn note_readers(&mut self, feed: &FeedStatus) -> Result<(), String> {
        for reader in &feed.readers {
            let at = reader.record.position.sequence;
            let first_sight = Progress { added: at, confirmed: at, read: at };
            let progress = *self.readers.entry(reader.name.clone()).or_insert(first_sight);
            if at > progress.read {
                return Err(format!("{reader:?} was moved past unread changes, after {progress:?}"));
            }
            if at < progress.confirmed {
                return Err(format!("{reader:?} was moved back, after {progress:?}"));
            }
            if !has_expired(reader) && (!feed.is_open || feed.start.sequence > at) {
                return Err(format!("it has dropped changes that {} needs: {feed:?}", reader.name));
            }
        }
        Ok(())
    }

    /// A page continues its position without a gap, and a sequence always has the same change.
    pub(super) fn note_page(
        &mut self,
        reader: &str,
        after: Position,
        page: &ChangePage,
        oracle: &Oracle,
    ) -> Result<(), String> {
        let mut last = after;
        for (sequence, change) in &page.changes {
            if sequence.0 != last.sequence.0 + 1 {
                return Err(format!("{sequence:?} follows {last}"));
            }
            match self.changes.insert(*sequence, change.clone()) {
                None => {}
                Some(before) if before == *change => oracle.saw("change read again"),
                Some(before) => return Err(format!("{sequence:?} was {before:?}, and is {change:?}")),
            }
            last = Position { sequence: *sequence, mark: change.mark };
        }
        let progress = self.progress(reader);
        progress.read = progress.read.max(last.sequence);
        if page.next == last {
            Ok(())
        } else {
            Err(format!("a page up to {last} continues at {}", page.next))
        }
    }

    pub(super) fn note_advance(&mut self, reader: &str, sequence: Sequence) {
        self.progress(reader).confirmed = sequence;
    }

    pub(super) fn last_read(&self, reader: &str) -> Sequence {
        self.readers[reader].read
    }

    fn progress(&mut self, reader: &str) -> &mut Progress {
        self.readers.get_mut(reader).expect("a reader is seen before it reads")
    }

    /// The changes since a reader was added lead to the bucket's versions. Those from before are taken as they are listed.
    pub(super) fn replay(&self, reader: &str, versions: &[VersionEntry]) -> Result<(), String> {
        let added = self.readers[reader].added;
        let mut listed = BTreeMap::new();
        for VersionEntry { key, sequence, record, .. } in versions {
            let object = record.object().map(|object| (object.size, object.etag.clone()));
            listed.insert((key.clone(), record.id.clone()), (*sequence, object));
        }
        let mut replayed = listed.clone();
        replayed.retain(|_, (sequence, _)| *sequence <= added);
        for (sequence, change) in self.changes.range(Sequence(added.0 + 1)..) {
            let Event::Version(version, event) = &change.event else { continue };
            let name = (version.key.clone(), version.id.clone());
            match event {
                VersionEvent::Added { .. } => _ = replayed.insert(name, (*sequence, version.object.clone())),
                VersionEvent::Removed => _ = replayed.remove(&name),
                _ => {}
            }
        }
        match listed.keys().chain(replayed.keys()).find(|name| listed.get(*name) != replayed.get(*name)) {
            None => Ok(()),
            Some(name) => {
                Err(format!("{name:?} is {:?}, and replays as {:?}", listed.get(name), replayed.get(name)))
            }
        }
    }

    /// Each acknowledged write is the change at its sequence, and only a put without an answer explains any other object of
    /// the clients' keys. So none is there that was refused.
    pub(super) fn compare_with_clients(&self, oracle: &Oracle) -> Result<(), String> {
        let (mut unexplained, mut unanswered) = (self.changes.clone(), Vec::new());
        let history = oracle.history();
        for operation in history.operations() {
            let (id, object) = match operation.action {
                Action::Put { value, outcome: WriteOutcome::Done(id), .. } => {
                    let object = oracle.tag_of(value).map(|tag| (length(value) as u64, tag));
                    (id, object)
                }
                Action::Delete { outcome: WriteOutcome::Done(Some(id)), .. } => (Some(id), None),
                Action::Put { value, outcome: WriteOutcome::Unknown, .. } => {
                    unanswered.push((operation.key.as_str(), length(value) as u64));
                    continue;
                }
                _ => continue,
            };
            let written = (operation.key.as_str(), &id.map_or(VersionId::Null, VersionId::Id), &object);
            let is_it = |change: &ChangeRecord| {
                addition(change).map(|it| (it.key.as_str(), &it.id, &it.object)) == Some(written)
            };
            // Only a version's id tells a client its sequence.
            let by_content =
                || unexplained.iter().find(|(_, change)| is_it(change)).map(|(sequence, _)| *sequence);
            let sequence = id.map(|id| id.sequence()).or_else(by_content);
            // Pages have no gaps, so a write without a change is from a time without an active reader.
            let Some(change) = sequence.and_then(|sequence| unexplained.remove(&sequence)) else { continue };
            if !is_it(&change) {
                return Err(format!("{sequence:?} was acknowledged as {written:?}, and is {change:?}"));
            }
        }
        for version in
            unexplained.values().filter_map(addition).filter(|it| it.key.as_str().starts_with("key-"))
        {
            let Some((size, _)) = &version.object else { continue };
            let at = unanswered.iter().position(|put| *put == (version.key.as_str(), *size));
            unanswered.swap_remove(
                at.ok_or_else(|| format!("no put that may have succeeded explains {version:?}"))?,
            );
        }
        Ok(())
    }

    /// In a bucket where only `empty` jobs remove versions, each removal names the job's creator.
    pub(super) fn removals_have_authors(&self, oracle: &Oracle) -> Result<(), String> {
        for change in self.changes.values() {
            if matches!(change.event, Event::Version(_, VersionEvent::Removed)) {
                if change.requester.author.is_none() {
                    return Err(format!("{change:?} has no author"));
                }
                oracle.saw("removal by a job in a feed");
            }
        }
        Ok(())
    }
}

/// The version that a change added, if it did.
fn addition(change: &ChangeRecord) -> Option<&ChangedVersion> {
    match &change.event {
        Event::Version(version, VersionEvent::Added { .. }) => Some(version),
        _ => None,
    }
}
