//! Chooses the connection that makes room when a listener is at its limit.

use std::collections::VecDeque;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Weak};
use std::time::Duration;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

/// How long a new connection is safe, so that in a rush each client gets to send its request.
const GRACE: Duration = Duration::from_secs(1);

/// How busy a connection is, as its service counts.
#[derive(Default)]
pub(super) struct Activity {
    pub(super) begun: AtomicUsize,
    pub(super) running: AtomicUsize,
    /// Cancelled to have the connection end after the requests that it has begun.
    pub(super) displaced: CancellationToken,
}

/// The connections of a listener that have not been displaced, oldest first, with the time at which each was accepted.
#[derive(Default)]
pub(super) struct Crowd(VecDeque<(Instant, Weak<Activity>)>);

impl Crowd {
    /// Adds a connection, until the result is dropped.
    pub(super) fn join(&mut self, now: Instant) -> Arc<Activity> {
        if self.0.len() == self.0.capacity() {
            self.0.retain(|(_, activity)| activity.strong_count() > 0);
            // So that the next pass is as far off as this one was long.
            self.0.reserve(self.0.len());
        }
        let activity = Arc::default();
        self.0.push_back((now, Arc::downgrade(&activity)));
        activity
    }

    /// Displaces the oldest connection that has sent no request, or else the oldest of all.
    pub(super) fn make_room(&mut self, now: Instant) {
        let settled = self.0.iter().take_while(|(accepted, _)| *accepted + GRACE <= now).enumerate();
        let open = settled.filter_map(|(at, (_, activity))| Some((at, activity.upgrade()?)));
        if let Some((at, activity)) =
            open.min_by_key(|(_, activity)| activity.begun.load(Ordering::Relaxed) > 0)
        {
            activity.displaced.cancel();
            self.0.remove(at);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn silent_connections_go_first_then_the_oldest_and_new_ones_never() {
        let (mut crowd, start) = (Crowd::default(), Instant::now());
        drop(crowd.join(start));
        let all = [start, start, start, start + GRACE].map(|accepted| crowd.join(accepted));
        all[..2].iter().for_each(|activity| activity.begun.store(1, Ordering::Relaxed));
        for expected in [[0, 0, 1, 0], [1, 0, 1, 0], [1, 1, 1, 0], [1, 1, 1, 0]] {
            crowd.make_room(start + GRACE);
            assert_eq!(all.each_ref().map(|activity| u8::from(activity.displaced.is_cancelled())), expected);
        }
    }

    #[test]
    fn connections_that_have_ended_are_forgotten() {
        let mut crowd = Crowd::default();
        (0..1000).for_each(|_| drop(crowd.join(Instant::now())));
        assert!(crowd.0.len() < 10);
    }
}
