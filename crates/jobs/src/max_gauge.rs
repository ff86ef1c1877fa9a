//! A gauge that shows the highest of the values that the jobs of a process report, one for each group and disk.

use std::sync::{Mutex, PoisonError};

/// The gauge and the jobs' values.
pub(crate) struct MaxGauge {
    name: &'static str,
    /// Without zeros, so that a job need not register.
    values: Mutex<Vec<u64>>,
}

impl MaxGauge {
    pub(crate) const fn new(name: &'static str) -> MaxGauge {
        MaxGauge { name, values: Mutex::new(Vec::new()) }
    }

    /// Replaces one job's value, which is 0 at first and when it ends. Returns what the gauge shows now.
    pub(crate) fn replace(&self, old: u64, new: u64) -> u64 {
        let mut values = self.values.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(at) = values.iter().position(|value| *value == old) {
            values.swap_remove(at);
        }
        values.extend((new > 0).then_some(new));
        let highest = values.iter().copied().max().unwrap_or(0);
        metrics::gauge!(self.name).set(highest as f64);
        highest
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn it_shows_the_highest_value_until_every_job_has_withdrawn_that() {
        let gauge = MaxGauge::new("lag");
        let changes = [(0, 20), (0, 20), (0, 5), (20, 0), (20, 3), (0, 0), (5, 0), (3, 0)];
        assert_eq!(changes.map(|(old, new)| gauge.replace(old, new)), [20, 20, 20, 20, 5, 5, 3, 0]);
    }
}
