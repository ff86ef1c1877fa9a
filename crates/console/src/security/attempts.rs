//! Limits how fast secret keys can be guessed, and other costly attempts be made. Each gateway counts for itself.

use std::collections::VecDeque;
use std::net::IpAddr;
use std::time::Duration;

/// Failures within [`WINDOW`] after which a key or an address has to wait.
const FAILURES_MAX: usize = 5;
const WINDOW: Duration = Duration::from_secs(60);
/// Beyond this many failures within the window everybody waits, since forgetting some would lift the limit.
const REMEMBERED_MAX: usize = 10_000;

/// The failed sign-ins of the last minute, oldest first.
#[derive(Default)]
pub(crate) struct Attempts(VecDeque<Failed>);

struct Failed {
    at: Duration,
    access_key: String,
    address: Option<IpAddr>,
}

impl Attempts {
    /// Whether a secret may be tried now.
    pub(crate) fn allows(&mut self, access_key: &str, address: Option<IpAddr>, now: Duration) -> bool {
        while self.0.front().is_some_and(|failed| failed.at + WINDOW <= now) {
            self.0.pop_front();
        }
        let of_key = self.0.iter().filter(|failed| failed.access_key == access_key).count();
        let of_address =
            self.0.iter().filter(|failed| address.is_some() && failed.address == address).count();
        of_key.max(of_address) < FAILURES_MAX && self.0.len() < REMEMBERED_MAX
    }

    pub(crate) fn count(&mut self, access_key: &str, address: Option<IpAddr>, now: Duration) {
        self.0.push_back(Failed { at: now, access_key: access_key.to_owned(), address });
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn five_failures_stop_the_key_and_the_address_for_a_minute() {
        let (here, there) = (Some(IpAddr::from([192, 0, 2, 1])), Some(IpAddr::from([192, 0, 2, 2])));
        let (mut attempts, second) = (Attempts::default(), Duration::from_secs);
        for at in 0..5 {
            assert!(attempts.allows("a", here, second(at)));
            attempts.count("a", here, second(at));
        }
        assert!(!attempts.allows("a", there, second(59)) && !attempts.allows("b", here, second(59)));
        assert!(attempts.allows("b", there, second(59)) && attempts.allows("a", here, second(60)));
    }
}
