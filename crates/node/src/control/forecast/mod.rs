//! When the store will be full. Every metadata node keeps a history of its own, since any may come to lead.

mod history;
mod tenants;
mod tracker;
mod watch;

pub(crate) use watch::SpaceWatch;
pub(super) use watch::{ReplicaReply, ask_index_spaces};

use super::redundancy::LAG_ENTRIES_MAX;
use super::status::{Follower, Group, Status};
use esker_client::api::cluster::outlook::{Forecast, IndexSpace};
use history::Growth;

/// Time enough to buy disks and to let data move. The shipped alert has the same threshold.
const NOTICE_DAYS: u64 = 30;

/// `room_bytes` more fit on the data disks.
fn forecast(growth: Growth, status: &Status, room_bytes: u64) -> Forecast {
    let data_days = room_bytes.checked_div(growth.bytes_per_day);
    let index_days = status.nodes.iter().filter_map(|node| node.index_space?.full_in_days).min();
    let index_days = index_days.filter(|days| data_days.is_none_or(|data_days| *days <= data_days));
    Forecast {
        growth_bytes_per_day: growth.bytes_per_day,
        observed_seconds: growth.observed_seconds,
        room_bytes,
        full_in_days: index_days.or(data_days),
        limited_by_index: index_days.is_some(),
    }
}

/// The time left as a gauge. It is rounded up to days, so that 0 can mean "no forecast".
fn full_within_seconds(forecast: Option<Forecast>) -> u64 {
    forecast.and_then(|it| it.full_in_days).map_or(0, |days| days.saturating_add(1).saturating_mul(86_400))
}

/// The largest of these nodes' replicas. None unless one of them is complete: one that is catching up may be far smaller.
fn largest_index(sizes: &[(&str, u64)], groups: &[Group]) -> Option<u64> {
    let is_current =
        |it: &Follower| !it.lost_entries && it.lag_entries.is_some_and(|lag| lag <= LAG_ENTRIES_MAX);
    let is_complete = |node: &str| {
        let mut replicas =
            groups.iter().flat_map(|group| &group.followers).filter(|it| it.node == node).peekable();
        replicas.peek().is_some() && replicas.all(is_current)
    };
    let is_known = sizes.iter().any(|(node, bytes)| *bytes > 0 && is_complete(node));
    sizes.iter().map(|(_, bytes)| *bytes).max().filter(|_| is_known)
}

pub(super) fn warning(status: &Status) -> Option<String> {
    let forecast = status.forecast.filter(|it| it.full_in_days.is_some_and(|days| days < NOTICE_DAYS))?;
    let left = forecast.time_left()?;
    if forecast.limited_by_index {
        let is_first = |space: IndexSpace| !space.full && space.full_in_days == forecast.full_in_days;
        let address = &status.nodes.iter().find(|node| node.index_space.is_some_and(is_first))?.address;
        return Some(format!(
            "index disk {address} will be full in {left} at its recent growth: enlarge it, or delete small objects and old versions"
        ));
    }
    (forecast.room_bytes > 0)
        .then(|| format!("the store will be full in {left} at its recent growth: add disks, or delete data"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::control::status::Node;

    #[test]
    fn only_a_complete_replica_tells_the_size_of_the_index() {
        let group = |lags: &[(&str, Option<u64>)]| {
            let follower = |&(node, lag_entries): &(&str, _)| Follower {
                node: node.to_owned(),
                lag_entries,
                ..Follower::default()
            };
            Group { followers: lags.iter().map(follower).collect(), ..Group::default() }
        };
        let groups =
            [group(&[("whole", Some(2)), ("new", None), ("late", Some(0))]), group(&[("late", Some(5000))])];
        assert_eq!(largest_index(&[("whole", 7), ("new", 3)], &groups), Some(7));
        assert_eq!(largest_index(&[("whole", 7), ("late", 9)], &groups), Some(9));
        assert_eq!(largest_index(&[("whole", 0), ("new", 3), ("late", 3), ("no member", 3)], &groups), None);
        assert_eq!(largest_index(&[], &groups), None);
    }

    #[test]
    fn the_forecast_ends_with_the_data_disks_or_the_first_index_disk() {
        let check = |index_days, bytes_per_day, expected, subject: &str| {
            let index_space = Some(IndexSpace { full_in_days: index_days, ..IndexSpace::default() });
            let nodes = vec![Node { address: "/ssd".to_owned(), index_space, ..Node::default() }];
            let status = Status { nodes, ..Status::default() };
            let found = forecast(
                Growth { bytes_per_day, index_bytes_per_day: None, observed_seconds: 0 },
                &status,
                450,
            );
            assert_eq!((found.full_in_days, found.room_bytes), expected);
            let alerts = (1..=NOTICE_DAYS * 86_400).contains(&full_within_seconds(Some(found)));
            assert_eq!(alerts, !subject.is_empty());
            let text = warning(&Status { forecast: Some(found), ..status }).unwrap_or_default();
            assert_eq!(text.split(" will be full").next(), Some(subject));
        };
        check(None, 0, (None, 450), "");
        check(Some(50), 15, (Some(30), 450), "");
        check(Some(50), 20, (Some(22), 450), "the store");
        check(Some(7), 10, (Some(7), 450), "index disk /ssd");
        // Empty objects take room only in the index.
        check(Some(7), 0, (Some(7), 450), "index disk /ssd");
    }
}
