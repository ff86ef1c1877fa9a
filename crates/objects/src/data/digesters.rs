//! MD5s of concurrent uploads, computed side by side while their bytes are being stored.
//!
//! Eight MD5s cost as much as one, but only if all eight have bytes at the same moment. So each body has a backlog, and the one
//! worker starts as late as it can: when a backlog is due, or when waiting would fill no further lane. It then takes the
//! other backlogs along. A lone upload is therefore digested at once.

use bytes::{Buf as _, Bytes};
use esker_env::spawn_blocking;
use esker_s3::md5::{Feed, Md5, update_all};
use esker_s3::{ErrorCode, S3Error};
use std::cmp::Reverse;
use std::collections::{BTreeMap, VecDeque};
use std::future::poll_fn;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::task::{Poll, Waker};

/// Bodies that are digested side by side.
const LANES: usize = 8;
/// Bytes of each body in one round, which takes about 120 µs.
const ROUND_BYTES: usize = 64 << 10;
/// Shared evenly by all backlogs, within the next two bounds.
const BACKLOG_BYTES_TOTAL: usize = 32 << 20;
const BACKLOG_BYTES_MIN: usize = 512 << 10;
const BACKLOG_BYTES_MAX: usize = 8 << 20;
/// What a complete body may keep for others to take along. If none does, that delays its reply by 2 ms. Beside a stalled
/// upload, a body may already have half of its limit waiting when it becomes complete.
const DEFERRED_BYTES_MAX: usize = 1 << 20;

/// The backlogs of all bodies.
#[derive(Debug, Default)]
pub(crate) struct Digesters(Mutex<State>);

#[derive(Debug, Default)]
struct State {
    bodies: BTreeMap<u64, Body>,
    /// Numbers bodies and rounds.
    counter: u64,
    has_worker: bool,
}

#[derive(Debug, Default)]
struct Body {
    md5: Md5,
    backlog: VecDeque<Bytes>,
    backlog_bytes: usize,
    phase: Phase,
    last_round: u64,
    /// Whom to wake once the backlog has at most so many bytes.
    waiter: Option<(Waker, usize)>,
    failure: Option<ErrorCode>,
}

#[derive(Clone, Copy, Debug, Default)]
enum Phase {
    #[default]
    Arriving,
    /// All bytes have arrived, and are being stored.
    Complete,
    /// The request waits for nothing but the digest.
    Awaited,
}

/// A body's part in one round.
#[derive(Default)]
struct Lane {
    id: Option<u64>,
    md5: Md5,
    bytes: Bytes,
}

impl Body {
    fn is_due(&self, limit: usize) -> bool {
        let allowed = match self.phase {
            Phase::Arriving => limit / 2,
            Phase::Complete => DEFERRED_BYTES_MAX.min(limit / 2),
            Phase::Awaited => 0,
        };
        // The limit may have grown since its sender began to wait.
        self.backlog_bytes > allowed || self.waiter.is_some()
    }
}

impl State {
    /// The backlog at which a body stops arriving.
    fn limit(&self) -> usize {
        (BACKLOG_BYTES_TOTAL / self.bodies.len().max(1)).clamp(BACKLOG_BYTES_MIN, BACKLOG_BYTES_MAX)
    }

    fn has_work(&self) -> bool {
        let (limit, lanes) = (self.limit(), self.bodies.len().clamp(1, LANES));
        self.bodies.values().filter(|body| body.backlog_bytes > ROUND_BYTES).nth(lanes - 1).is_some()
            || self.bodies.values().any(|body| body.is_due(limit))
    }

    fn body(&mut self, id: u64) -> &mut Body {
        self.bodies.get_mut(&id).expect("a body stays until its handle is dropped")
    }

    /// The next bytes of the most urgent bodies, equally many of each.
    fn begin_round(&self) -> [Lane; LANES] {
        let (limit, mut chosen) = (self.limit(), [None; LANES]);
        for (id, body) in self.bodies.iter().filter(|(_, body)| body.backlog_bytes > 0) {
            let urgency = Some((body.is_due(limit), Reverse(body.last_round), *id));
            if let Some(least) = chosen.iter_mut().min() {
                *least = urgency.max(*least);
            }
        }
        let chosen = chosen.map(|urgency| urgency.map(|(.., id)| (id, &self.bodies[&id])));
        let length =
            chosen.iter().flatten().map(|(_, body)| body.backlog[0].len()).fold(ROUND_BYTES, usize::min);
        chosen.map(|body| match body {
            Some((id, body)) => {
                Lane { id: Some(id), md5: body.md5.clone(), bytes: body.backlog[0].slice(..length) }
            }
            None => Lane::default(),
        })
    }

    /// Returns whom to wake.
    fn end_round(&mut self, round: [Lane; LANES]) -> [Option<Waker>; LANES] {
        self.counter += 1;
        round.map(|Lane { id, md5, bytes }| {
            let body = self.bodies.get_mut(&id?)?;
            (body.md5, body.last_round) = (md5, self.counter);
            body.backlog_bytes -= bytes.len();
            body.backlog[0].advance(bytes.len());
            if body.backlog[0].is_empty() {
                body.backlog.pop_front();
            }
            body.waiter.take_if(|(_, most)| body.backlog_bytes <= *most).map(|(waker, _)| waker)
        })
    }
}

impl Digesters {
    /// Begins the MD5 of a body.
    pub(super) fn begin(self: &Arc<Self>) -> SharedMd5 {
        let mut state = self.state();
        state.counter += 1;
        let id = state.counter;
        state.bodies.insert(id, Body { last_round: id, ..Body::default() });
        SharedMd5 { digesters: Arc::clone(self), id }
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Starts the worker if it is needed. Every change of the state ends here.
    fn dispatch(self: &Arc<Self>, state: MutexGuard<'_, State>) {
        // There is no runtime while the process ends.
        if !state.has_worker && state.has_work() && tokio::runtime::Handle::try_current().is_ok() {
            let worker = Worker::new(self, state);
            spawn_blocking(move || worker.run_while(State::has_work));
        }
    }
}

/// The exclusive right to run rounds.
struct Worker {
    digesters: Arc<Digesters>,
    has_finished: bool,
}

impl Worker {
    fn new(digesters: &Arc<Digesters>, mut state: MutexGuard<'_, State>) -> Worker {
        state.has_worker = true;
        Worker { digesters: Arc::clone(digesters), has_finished: false }
    }

    fn run_while(mut self, continues: impl Fn(&State) -> bool) {
        loop {
            let mut state = self.digesters.state();
            if !continues(&state) {
                (state.has_worker, self.has_finished) = (false, true);
                return self.digesters.dispatch(state);
            }
            let mut round = state.begin_round();
            drop(state);
            update_all(&mut round.each_mut().map(|Lane { md5, bytes, .. }| Feed { md5, bytes }));
            let woken = self.digesters.state().end_round(round);
            woken.into_iter().flatten().for_each(Waker::wake);
        }
    }
}

impl Drop for Worker {
    fn drop(&mut self) {
        if self.has_finished {
            return;
        }
        // If it was cancelled, the process is ending, and another gateway can take the requests.
        let failure =
            if std::thread::panicking() { ErrorCode::InternalError } else { ErrorCode::ServiceUnavailable };
        let mut state = self.digesters.state();
        state.has_worker = false;
        state.bodies.values_mut().for_each(|body| body.failure = Some(failure));
        let waiters: Vec<_> = state.bodies.values_mut().filter_map(|body| body.waiter.take()).collect();
        drop(state);
        waiters.into_iter().for_each(|(waker, _)| waker.wake());
    }
}

/// One body's MD5.
pub(super) struct SharedMd5 {
    digesters: Arc<Digesters>,
    id: u64,
}

impl SharedMd5 {
    /// Adds the next pieces, and waits if the backlog is then too long.
    pub(super) async fn update(&self, pieces: &VecDeque<Bytes>) -> Result<(), S3Error> {
        let most = {
            let mut state = self.digesters.state();
            let (limit, body) = (state.limit(), state.body(self.id));
            body.backlog.extend(pieces.iter().cloned());
            body.backlog_bytes += pieces.iter().map(Bytes::len).sum::<usize>();
            // One wake-up then admits several pieces.
            let most = if body.backlog_bytes > limit { limit / 4 * 3 } else { limit };
            self.digesters.dispatch(state);
            most
        };
        self.shrunk_to(most).await
    }

    /// Notes that no piece follows.
    pub(super) fn complete(&self) {
        let mut state = self.digesters.state();
        state.body(self.id).phase = Phase::Complete;
        self.digesters.dispatch(state);
    }

    /// The MD5 of all pieces.
    pub(super) async fn finish(&self) -> Result<Md5, S3Error> {
        {
            let mut state = self.digesters.state();
            // One round is not worth a hand-over.
            if !state.has_worker && state.body(self.id).backlog_bytes <= ROUND_BYTES {
                state.body(self.id).phase = Phase::Awaited;
                Worker::new(&self.digesters, state)
                    .run_while(|state| state.bodies[&self.id].backlog_bytes > 0);
            }
        }
        self.shrunk_to(0).await?;
        Ok(self.digesters.state().body(self.id).md5.clone())
    }

    async fn shrunk_to(&self, most: usize) -> Result<(), S3Error> {
        poll_fn(|cx| {
            let mut state = self.digesters.state();
            let body = state.body(self.id);
            if let Some(failure) = body.failure {
                return Poll::Ready(Err(failure.into()));
            }
            if body.backlog_bytes <= most {
                return Poll::Ready(Ok(()));
            }
            body.waiter = Some((cx.waker().clone(), most));
            self.digesters.dispatch(state);
            Poll::Pending
        })
        .await
    }
}

impl Drop for SharedMd5 {
    fn drop(&mut self) {
        let mut state = self.digesters.state();
        // Freed once the lock is released.
        let _body = state.bodies.remove(&self.id);
        self.digesters.dispatch(state);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use esker_env::OneThread;
    use futures::FutureExt as _;
    use std::time::Duration;

    fn zeros(length: usize) -> VecDeque<Bytes> {
        [vec![0; length].into()].into()
    }

    fn backlog(body: &SharedMd5) -> usize {
        body.digesters.state().body(body.id).backlog_bytes
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn many_bodies_at_once_are_digested_as_each_alone_while_others_stall_or_leave() {
        let digesters = Arc::<Digesters>::default();
        let (stalled, mut tasks) = (digesters.begin(), tokio::task::JoinSet::new());
        for number in 0..70_usize {
            let md5 = digesters.begin();
            tasks.spawn(async move {
                let piece: Bytes = (0..=number * 3777).map(|n| (n * number / 7).to_le_bytes()[0]).collect();
                for _ in 0..number % 9 {
                    md5.update(&[piece.clone()].into()).await.unwrap();
                }
                if number % 5 != 4 {
                    md5.complete();
                    assert_eq!(md5.finish().await.unwrap().finish(), Md5::of(&piece.repeat(number % 9)));
                }
            });
        }
        tasks.join_all().await;
        drop(stalled);
        assert!(digesters.state().bodies.is_empty());
    }

    #[tokio::test]
    async fn a_backlog_waits_for_company_unless_it_is_alone() {
        let (_one, digesters) = (OneThread::begin(|| Duration::ZERO), Arc::<Digesters>::default());
        let [first, second, idle] = [(); 3].map(|()| digesters.begin());
        first.update(&zeros(1 << 20)).await.unwrap();
        first.complete();
        second.update(&zeros(3 << 20)).await.unwrap();
        assert!(!digesters.state().has_worker);
        first.finish().await.unwrap();
        assert_eq!(backlog(&second), 2 << 20, "it was taken along");
        drop((first, idle));
        assert!(digesters.state().has_worker);
    }

    #[tokio::test]
    async fn a_body_waits_at_its_limit_and_continues_although_the_limit_grows() {
        let (_one, digesters) = (OneThread::begin(|| Duration::ZERO), Arc::<Digesters>::default());
        let mut others: Vec<_> = (0..63).map(|_| digesters.begin()).collect();
        let (body, pieces) = (digesters.begin(), zeros(BACKLOG_BYTES_MIN + 1));
        let mut update = Box::pin(body.update(&pieces));
        assert!(update.as_mut().now_or_never().is_none());
        others.truncate(1);
        update.await.unwrap();
        assert!(backlog(&body) < BACKLOG_BYTES_MIN);
    }

    #[tokio::test]
    async fn short_bodies_share_a_round_without_a_hand_over() {
        let (_one, digesters) = (OneThread::begin(|| Duration::ZERO), Arc::<Digesters>::default());
        let bodies = [(); LANES + 1].map(|()| digesters.begin());
        for body in &bodies {
            body.update(&zeros(ROUND_BYTES)).await.unwrap();
        }
        bodies[LANES].finish().now_or_never().unwrap().unwrap();
        assert_eq!(bodies.iter().map(backlog).sum::<usize>(), ROUND_BYTES);
    }
}
