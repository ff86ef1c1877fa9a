//! What a node waits for before it can serve: it is in the log when that changes and again each minute, and in what the
//! node answers meanwhile.

use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;
use tokio::time::Instant;

/// How often the log repeats what a node still waits for.
const REPEAT: Duration = Duration::from_secs(60);
/// More different reasons are not remembered, and so not kept from being logged again.
const REMEMBERED_MAX: usize = 64;

/// What a node waits for, if it does.
#[derive(Debug, Default)]
pub struct Waiting(Mutex<Reasons>);

#[derive(Debug, Default)]
struct Reasons {
    now: Option<String>,
    /// When each was logged. Peers that come and go change the reason to and fro several times a second.
    logged: BTreeMap<String, Instant>,
}

impl Reasons {
    fn is_news(&mut self, reason: &str) -> bool {
        self.logged.retain(|_, at| at.elapsed() < REPEAT);
        if self.logged.contains_key(reason) {
            return false;
        }
        if self.logged.len() < REMEMBERED_MAX {
            self.logged.insert(reason.to_owned(), Instant::now());
        }
        true
    }
}

impl Waiting {
    /// The node waits for this, which may come by itself.
    pub(crate) fn tell(&self, reason: String) {
        let mut reasons = self.reasons();
        if reasons.is_news(&reason) {
            tracing::info!("waiting for {reason}");
        }
        reasons.now = Some(reason);
    }

    /// The node waits in vain until somebody corrects this.
    pub(crate) fn warn(&self, reason: &str) {
        if self.reasons().is_news(reason) {
            tracing::warn!("{reason}");
        }
    }

    /// The node waits no more.
    pub fn end(&self) {
        self.reasons().now = None;
    }

    /// What it waits for now.
    pub(crate) fn reason(&self) -> Option<String> {
        self.reasons().now.clone()
    }

    fn reasons(&self) -> MutexGuard<'_, Reasons> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_reason_is_logged_when_it_is_new_and_again_each_minute() {
        let mut reasons = Reasons::default();
        let mut news = Vec::new();
        for second in 0..130 {
            // Two reasons that take turns.
            if reasons.is_news(if second % 2 == 0 { "a" } else { "b" }) {
                news.push(second);
            }
            tokio::time::advance(Duration::from_secs(1)).await;
        }
        assert_eq!(news, [0, 1, 60, 61, 120, 121]);
    }

    #[test]
    fn what_is_waited_for_is_known_until_it_is_there() {
        let waiting = Waiting::default();
        waiting.tell("b:1".to_owned());
        assert_eq!(waiting.reason().as_deref(), Some("b:1"));
        waiting.end();
        assert_eq!(waiting.reason(), None);
    }
}
