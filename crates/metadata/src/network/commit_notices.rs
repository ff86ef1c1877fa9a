//! Tells followers of commits in batches.
//!
//! After each commit openraft sends every follower a message without entries, which doubles the messages of a group that commits
//! one command at a time. Such a notice waits briefly here, and is dropped if another message follows: each carries the commit
//! index. Messages with entries repeat the old index for as long, so that the follower applies many entries at once, which is much
//! cheaper. Only reads at a follower wait for a commit, and they first ask the leader for their index, which ends the delay:
//! a waiting notice is sent, and so is a heartbeat to each voter. A commit that was just held back from entries has no notice
//! waiting, so a learner or a lagging voter gets it once those entries are committed, or with a later heartbeat.

use std::time::Duration;

use futures::{Stream, StreamExt as _, stream};
use openraft::raft::AppendEntriesRequest;
use tokio::sync::watch;
use tokio::time::{Instant, sleep};

use crate::types::{LogId, TypeConfig};

/// How long a notice may wait, and for how long entries repeat an old commit.
const DELAY_MAX: Duration = Duration::from_millis(20);

type Request = AppendEntriesRequest<TypeConfig>;

/// The highest read index that this leader has given to another replica.
#[derive(Debug, Default)]
pub(super) struct AwaitedIndex(watch::Sender<Option<u64>>);

impl AwaitedIndex {
    pub(super) fn raise(&self, index: u64) {
        self.0.send_if_modified(|awaited| {
            let is_higher = Some(index) > *awaited;
            *awaited = (*awaited).max(Some(index));
            is_higher
        });
    }
}

/// The messages for one follower, without the notices that a later message makes needless. Each must be answered before the next
/// is taken.
pub(super) fn merged<S: Stream<Item = Request> + Unpin>(
    requests: S,
    awaited: &AwaitedIndex,
) -> impl Stream<Item = Request> + use<S> {
    // None before the first message, which may be a probe and never waits.
    let start = (requests.fuse(), awaited.0.subscribe(), None::<Told>);
    stream::unfold(start, |(mut requests, mut awaited, told)| async move {
        let mut request = requests.next().await?;
        if let Some(told) = told {
            let is_awaited = |index: &Option<u64>| *index > told.commit.map(|id| id.index);
            let mut delay = std::pin::pin!(sleep(DELAY_MAX));
            while request.entries.is_empty() {
                tokio::select! {
                    biased;
                    Some(next) = requests.next() => request = next,
                    () = async { drop(awaited.wait_for(is_awaited).await) } => break,
                    () = &mut delay => break,
                }
            }
            // If all its entries are committed, no notice may follow. Safety needs this too: a restored voter takes itself for
            // complete once it has the commit that it is told (`Sent::completes`), so its entries must cover the real one.
            let will_be_followed = request.entries.last().map(|entry| entry.log_id) > request.leader_commit;
            if will_be_followed && told.at.elapsed() < DELAY_MAX && !is_awaited(&awaited.borrow()) {
                request.leader_commit = told.commit;
                return Some((request, (requests, awaited, Some(told))));
            }
        }
        let last = request.entries.last().map(|entry| entry.log_id).or(request.prev_log_id);
        let told = Told { commit: request.leader_commit.min(last), at: Instant::now() };
        Some((request, (requests, awaited, Some(told))))
    })
}

/// The commit that a follower knows, and since when.
#[derive(Clone, Copy)]
struct Told {
    commit: Option<LogId>,
    at: Instant,
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::types::{Entry, Vote};
    use futures::channel::mpsc::unbounded;
    use openraft::EntryPayload;

    fn request(previous: u64, entries: u64, commit: u64) -> Request {
        let vote = Vote::new_committed(1, 1);
        let id = |index| LogId::new(vote.leader_id, index);
        let entry = |at| Entry { log_id: id(previous + at), payload: EntryPayload::Blank };
        let entries = (1..=entries).map(entry).collect();
        Request { vote, prev_log_id: Some(id(previous)), entries, leader_commit: Some(id(commit)) }
    }

    #[tokio::test(start_paused = true)]
    async fn a_notice_waits_for_entries_or_a_read_but_not_for_long() {
        let ((send, requests), awaited) = (unbounded(), AwaitedIndex::default());
        let mut merged = std::pin::pin!(merged(requests, &awaited));
        let mut next = async |requests: &[Request]| {
            requests.iter().for_each(|request| send.unbounded_send(request.clone()).unwrap());
            let (began, request) = (Instant::now(), merged.next().await.unwrap());
            (request.entries.len(), request.leader_commit.unwrap().index, began.elapsed())
        };
        assert_eq!(next(&[request(1, 0, 1)]).await, (0, 1, Duration::ZERO));
        assert_eq!(next(&[request(1, 2, 1)]).await, (2, 1, Duration::ZERO));
        awaited.raise(3);
        assert_eq!(
            next(&[request(3, 0, 2), request(3, 0, 3), request(3, 2, 3)]).await,
            (2, 3, Duration::ZERO)
        );
        assert_eq!(next(&[request(5, 0, 4)]).await, (0, 4, DELAY_MAX));
        let notice = [request(5, 0, 5)];
        let read = async {
            // sleep: the clock is paused, and the read arrives during the delay.
            sleep(DELAY_MAX / 4).await;
            awaited.raise(5);
        };
        assert_eq!(futures::join!(next(&notice), read).0, (0, 5, DELAY_MAX / 4));
    }

    #[tokio::test(start_paused = true)]
    async fn entries_repeat_the_old_commit_until_it_is_awaited_or_overdue() {
        let ((send, requests), awaited) = (unbounded(), AwaitedIndex::default());
        let mut merged = std::pin::pin!(merged(requests, &awaited));
        let mut told = async |previous, commit| {
            send.unbounded_send(request(previous, 1, commit)).unwrap();
            merged.next().await.unwrap().leader_commit.unwrap().index
        };
        assert_eq!([told(1, 1).await, told(2, 2).await, told(3, 3).await], [1, 1, 1]);
        awaited.raise(2);
        assert_eq!([told(4, 4).await, told(5, 5).await], [4, 4]);
        tokio::time::advance(DELAY_MAX).await;
        assert_eq!([told(6, 6).await, told(7, 7).await], [6, 6]);
        assert_eq!(told(8, 9).await, 9, "no notice would follow for a follower that is catching up");
    }
}
