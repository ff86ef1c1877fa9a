//! Whether the data fits, now and after the failures that the margins allow. Pure.

use super::sharing;
use super::status::{Disk, Margin, Status};
use esker_client::api::cluster::findings::Finding;
use esker_client::api::cluster::kinds;
use esker_client::api::cluster::outlook::DisksNeeded;
use esker_client::format::{bytes, counted};
use esker_durability::room::Store;

/// Operators are warned when this much more data would leave no room for a rebuild.
const NOTICE_PERCENT: u64 = 10;

/// Lowers the margins of the service to the failures that can be rebuilt, and warns of what the store lacks. `rebuilding` is the
/// store with the room that is left once further disks have taken over the index.
pub(super) fn assess(status: &mut Status, store: &Store, rebuilding: &Store) -> Vec<Finding> {
    status.disks_needed =
        store.disks_needed().map(|more| DisksNeeded { count: more.count, size_bytes: more.size_bytes });
    let mut warnings = Vec::from_iter(limit_margins(
        status,
        |margin| rebuilds(rebuilding, margin),
        |margin| rebuilds(&rebuilding.grown(NOTICE_PERCENT), margin),
    ));
    if status.disks_needed.is_some() && problem(status).is_none() {
        let sharing = match current_disks(status).any(|disk| disk.other_sharers > 0) {
            true => {
                ". Nodes on one file system divide its free space; if df shows each its own quota, and the quotas fit \
                 together, set --space-sharing none"
            }
            false => "",
        };
        let text = format!("the store is nearly full: {}{sharing}", remedy(status));
        warnings.push(kinds::STORE_NEARLY_FULL.finding(text));
    }
    warnings
}

fn rebuilds(store: &Store, most: Margin) -> Margin {
    Margin { disks: store.node_rebuilds(most.disks), hosts: store.host_rebuilds(most.hosts) }
}

/// `now` and `soon` say how many of so many failures of nodes or hosts can be rebuilt.
fn limit_margins(
    status: &mut Status,
    now: impl Fn(Margin) -> Margin,
    soon: impl Fn(Margin) -> Margin,
) -> Option<Finding> {
    let shared = sharing::on_one_device(&status.disks).into_iter().filter(|set| !sharing::is_allowed(set));
    let per_device =
        shared.map(|set| set.iter().filter(|disk| !disk.is_index_disk).count()).fold(1, usize::max);
    let redundancy = status.redundancy.as_mut()?;
    let service = redundancy.without_outage.as_mut()?;
    let data_disks = redundancy.data_disks.and_then(|margins| margins.without_lasting_outage);
    let promised = Margin { disks: data_disks.unwrap_or(service.disks), ..*service };
    let nodes = Margin { disks: promised.disks * per_device, ..promised };
    let [now, soon] =
        [now(nodes), soon(nodes)].map(|found| Margin { disks: found.disks / per_device, ..found });
    *service = Margin { disks: service.disks.min(now.disks), hosts: now.hosts };
    if let Some(margins) = &mut redundancy.data_disks {
        margins.without_outage = margins.without_outage.min(Some(now.disks));
        margins.without_lasting_outage = Some(now.disks);
    }
    let too_many = |room: Margin| match room.disks < promised.disks {
        true => counted(room.disks as u64 + 1, "failed disk", "failed disks"),
        false => counted(room.hosts as u64 + 1, "failed machine", "failed machines"),
    };
    let warning = if now != promised {
        format!("there is no room to rebuild {}, which lowers \"may fail\"", too_many(now))
    } else if soon != promised {
        format!("with {NOTICE_PERCENT} % more data, there will be no room to rebuild {}", too_many(soon))
    } else {
        return None;
    };
    redundancy.rebuild_room_is_short = true;
    Some(kinds::REBUILD_ROOM_SHORT.finding(format!("{warning}: add disks, or delete data")))
}

/// That the store needs more disks, once that holds up rebuilds or uploads.
pub(super) fn problem(status: &Status) -> Option<String> {
    if status.data.without_room > 0 {
        let groups = counted(status.data.without_room, "placement group", "placement groups");
        return Some(format!("there is no room to rebuild or move {groups}: {}", remedy(status)));
    }
    let walk = status.erasure.as_ref().and_then(|erasure| erasure.walk.as_ref());
    if status.disks_needed.is_some()
        && walk.is_some_and(|walk| walk.damaged > walk.unreadable + walk.unavailable)
    {
        return Some(format!("there is too little room to rebuild all missing shards: {}", remedy(status)));
    }
    (status.disks_needed.is_some() && current_disks(status).any(|disk| disk.full && !disk.index_full))
        .then(|| format!("the store is full: {}", remedy(status)))
}

fn current_disks(status: &Status) -> impl Iterator<Item = &Disk> {
    status.nodes.iter().filter(|node| node.reachable == Some(true)).filter_map(|node| node.disk.as_ref())
}

fn remedy(status: &Status) -> String {
    if status.disks_needed.is_none() && current_disks(status).any(|disk| disk.index_full) {
        return "make room on the disks with the blob indexes".to_owned();
    }
    let disks = status.disks_needed.map_or_else(
        || "a disk".to_owned(),
        |more| {
            format!(
                "{} with {} of room",
                counted(more.count as u64, "disk", "disks, each"),
                bytes(more.size_bytes)
            )
        },
    );
    format!("add {disks}, or delete data")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::control::status::{Node, Redundancy};
    use crate::control::testing::texts;
    use esker_client::api::cluster::erasure::{Erasure, Walk};
    use esker_client::api::cluster::outlook::DiskMargins;

    /// There is room to rebuild so many nodes now, and so many after some growth.
    fn limited(
        disks: usize,
        data_disks: Option<DiskMargins>,
        [now, soon]: [usize; 2],
    ) -> (Redundancy, String) {
        let redundancy = Redundancy {
            without_outage: Some(Margin { disks, hosts: 0 }),
            data_disks,
            ..Redundancy::default()
        };
        let mut status = Status { redundancy: Some(redundancy), ..Status::default() };
        let room = |nodes: usize| move |most: Margin| Margin { disks: most.disks.min(nodes), ..most };
        let warning = limit_margins(&mut status, room(now), room(soon));
        (status.redundancy.unwrap(), texts(warning).concat())
    }

    #[test]
    fn a_warning_comes_before_the_margin_falls_for_lack_of_room() {
        for (room, disks, start) in [
            ([2, 1], 1, ""),
            ([1, 0], 1, "with 10 % more"),
            ([0, 0], 0, "there is no room to rebuild 1 failed disk"),
        ] {
            let (found, warning) = limited(1, None, room);
            assert_eq!(
                (found.without_outage.unwrap().disks, found.rebuild_room_is_short),
                (disks, !start.is_empty())
            );
            assert!(warning.starts_with(start) && warning.is_empty() == start.is_empty(), "{warning}");
        }
    }

    #[test]
    fn data_disks_need_room_even_if_no_index_disk_may_fail() {
        let margins = |count| {
            Some(DiskMargins {
                without_outage: Some(count),
                without_lasting_outage: Some(count),
                ..DiskMargins::default()
            })
        };
        assert_eq!(limited(0, margins(1), [0, 0]).0.data_disks, margins(0));
        assert_eq!(limited(0, margins(1), [1, 1]).0.without_outage.unwrap().disks, 0);
    }

    #[test]
    fn a_full_store_says_how_many_disks_it_needs() {
        let mut status =
            Status { disks_needed: Some(DisksNeeded { count: 2, size_bytes: 1 << 40 }), ..Status::default() };
        assert_eq!(problem(&status), None);
        let erasure =
            Some(Erasure { walk: Some(Walk { damaged: 23, ..Walk::default() }), ..Erasure::default() });
        assert!(
            problem(&Status { erasure, ..status.clone() }).unwrap().contains("missing shards: add 2 disks")
        );
        status.nodes = vec![Node {
            reachable: Some(true),
            disk: Some(Disk { full: true, ..Disk::default() }),
            ..Node::default()
        }];
        assert_eq!(
            problem(&status).unwrap(),
            "the store is full: add 2 disks, each with 1.0 TiB of room, or delete data"
        );
    }
}
