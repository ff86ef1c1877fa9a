//! When the store will be full. Every metadata node keeps a history of its own, since any may come to lead.

mod history;
mod tracker;
mod watch;

pub use watch::METRICS;
pub(crate) use watch::SpaceWatch;
pub(super) use watch::{ReplicaReply, ask_index_spaces};

use super::status::Status;
use esker_client::api::cluster::outlook::Forecast;
use history::Growth;

/// Time enough to buy disks and to let data move. The shipped alert has the same threshold.
const NOTICE_DAYS: u64 = 30;

/// `replicated_bytes` fit as replicas. Small objects are never coded, so a store of them fills before its usable space says.
fn forecast(growth: Growth, status: &Status, replicated_bytes: u64) -> Option<Forecast> {
    let usable_bytes = status.redundancy.as_ref()?.usable_bytes;
    let codable = status.erasure.as_ref().map_or(0, |erasure| {
        erasure.codes.iter().map(|usage| usage.bytes).sum::<u64>() + erasure.backlog.uncoded_bytes
    });
    let percent = (u128::from(codable) * 100 / u128::from(growth.stored_bytes.max(1))).min(100);
    // Each kind uses up its fraction of the same disks, so this is a harmonic mean.
    let (coded, replicated) = (u128::from(usable_bytes), u128::from(replicated_bytes));
    let mixed =
        (coded * replicated).saturating_mul(100).checked_div(percent * replicated + (100 - percent) * coded);
    let room_bytes = mixed.and_then(|bytes| bytes.try_into().ok()).unwrap_or(usable_bytes);
    Some(Forecast {
        growth_bytes_per_day: growth.bytes_per_day,
        observed_seconds: growth.observed_seconds,
        room_bytes,
        full_in_days: room_bytes.checked_div(growth.bytes_per_day),
    })
}

pub(super) fn warning(status: &Status) -> Option<String> {
    let is_near = |forecast: &Forecast| {
        forecast.room_bytes > 0 && forecast.full_in_days.is_some_and(|days| days < NOTICE_DAYS)
    };
    let left = status.forecast.filter(is_near)?.time_left()?;
    Some(format!("the store will be full in {left} at its recent growth: add disks, or delete data"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::control::status::Redundancy;
    use esker_client::api::cluster::erasure::{CodeUsage, Erasure};

    #[test]
    fn a_store_fills_sooner_the_less_of_it_is_coded() {
        let outlook = |bytes, bytes_per_day| {
            let mut status = Status {
                redundancy: Some(Redundancy { usable_bytes: 450, ..Redundancy::default() }),
                erasure: Some(Erasure {
                    codes: vec![CodeUsage { bytes, ..CodeUsage::default() }],
                    ..Erasure::default()
                }),
                ..Status::default()
            };
            status.forecast =
                forecast(Growth { bytes_per_day, observed_seconds: 0, stored_bytes: 80 }, &status, 225);
            (status.forecast.unwrap().full_in_days, warning(&status).is_some())
        };
        assert_eq!(
            [90, 40, 0].map(|coded| outlook(coded, 10)),
            [(Some(45), false), (Some(30), false), (Some(22), true)]
        );
        assert_eq!(outlook(0, 0), (None, false));
    }
}
