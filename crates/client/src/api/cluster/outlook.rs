//! The parts of the status that look ahead, with the sentences that commands and the console share. Fields are only ever added.

use super::status::Redundancy;
use crate::format::{bytes, counted};
use serde::{Deserialize, Serialize};
use std::fmt;

/// When the store will be full.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Forecast {
    /// In sizes of objects, without replicas or parity. 0 if the store has shrunk.
    pub growth_bytes_per_day: u64,
    /// The time that this is the mean of.
    pub observed_seconds: u64,
    /// The size of the objects that fit on the data disks, if as many of them are coded as of those that are stored.
    pub room_bytes: u64,
    /// Rounded down. None without growth.
    pub full_in_days: Option<u64>,
    /// Whether an index disk will be full before the data disks. The days then end with it.
    pub limited_by_index: bool,
}

impl Forecast {
    /// The time that is left, for people. None without growth.
    pub fn time_left(&self) -> Option<String> {
        self.full_in_days.map(|days| match days {
            0 => "less than a day".to_owned(),
            1..=3_650 => counted(days, "day", "days"),
            _ => "more than 10 years".to_owned(),
        })
    }
}

impl fmt::Display for Forecast {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let period = match self.observed_seconds / 3_600 {
            hours @ ..48 => format!("{hours} hours"),
            hours => format!("{} days", (hours + 12) / 24),
        };
        let growth = bytes(self.growth_bytes_per_day);
        match self.time_left() {
            Some(left) if self.limited_by_index => {
                write!(f, "an index disk is full in {left}, at its recent growth")
            }
            Some(left) => write!(f, "full in {left}, at the {growth} a day of the last {period}"),
            None => write!(f, "no growth in the last {period}"),
        }
    }
}

/// What to add so that all data fits with full redundancy, and a tenth of each disk stays free.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct DisksNeeded {
    pub count: usize,
    /// The room for data on each, which is that of the largest disk so far.
    pub size_bytes: u64,
}

/// The disk of a node that keeps the index and no data.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct IndexSpace {
    pub capacity_bytes: u64,
    pub free_bytes: u64,
    /// Its log and rows, without the blob indexes of data disks. None if they could not be measured.
    pub index_bytes: Option<u64>,
    /// Whether only its reserve is left.
    pub full: bool,
    /// When that will be, at its mean growth of the last week. Rounded down; none without growth.
    pub full_in_days: Option<u64>,
}

/// How many more disks of one kind may fail, whichever they are. None where that has happened already.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct DiskMargins {
    pub without_outage: Option<usize>,
    pub without_read_outage: Option<usize>,
    /// The service resumes by itself, once data disks have rebuilt the blob indexes that they lost.
    pub without_lasting_outage: Option<usize>,
    pub without_data_loss: Option<usize>,
}

impl DiskMargins {
    fn sentence(&self, kind: &str) -> Option<String> {
        let reads = self.without_read_outage.filter(|reads| Some(*reads) != self.without_outage);
        let resuming = self.without_lasting_outage.filter(|count| Some(*count) != self.without_outage);
        let stopping = if reads.is_some() { "without stopping writes" } else { "without stopping service" };
        let parts = [
            (self.without_outage, stopping),
            (reads, "without stopping reads"),
            (resuming, "with an interruption while data disks re-index"),
            (Some(self.without_data_loss?), "without losing data"),
        ];
        let parts = parts.into_iter().filter_map(|(count, effect)| Some(format!("{} {effect}", count?)));
        Some(format!("of the {kind} disks: {}", parts.collect::<Vec<_>>().join(", ")))
    }
}

impl Redundancy {
    /// Lines that add to "may fail", for people.
    pub fn details(&self) -> Vec<String> {
        let kinds = [(self.data_disks, "data"), (self.index_disks, "index")];
        kinds.into_iter().filter_map(|(margins, kind)| margins?.sentence(kind)).collect()
    }
}
