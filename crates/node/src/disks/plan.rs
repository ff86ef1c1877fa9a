//! Decides from what the disks hold which of them get a node, and whether a store may form. Pure.

use super::backing::{Backing, shared_devices};
use super::mount_point::{check_all_mounted, check_new_path};
use super::survey::{Content, Survey};
use crate::disks::DiskState;
use crate::disks::known_disks::KnownDisks;
use crate::settings::{SharedDevice, WithoutData};
use esker_storage::Affiliation;
use esker_types::{ClusterId, FormatLevel, NodeId};
use std::path::PathBuf;

/// What the settings say about it.
#[derive(Clone, Copy, Debug)]
pub struct Rules {
    /// `--allow-shared-device`.
    pub shared_device: SharedDevice,
    /// `--require-data`.
    pub without_data: WithoutData,
    /// Whether other processes can reach this one.
    pub is_reachable: bool,
    /// How many of the disks, at their end, are index disks.
    pub index_disks: usize,
}

/// How the process starts.
#[derive(Debug, PartialEq, Eq)]
pub struct Plan {
    /// Whether a disk is a member of a cluster, which empty disks then join.
    pub has_member: bool,
    /// For each disk. Those that are `Starting` get a node.
    pub states: Vec<DiskState>,
    /// What all disks together have recorded.
    pub known: KnownDisks,
}

/// Why a missing directory gets no node.
pub const MISSING: &str = "the directory does not exist: mount the disk, or create the directory";

/// After a split only the first disk has the store, so creating a mistyped path would begin a new store on the others.
const MISSING_STORE: &str = "the directory does not exist: correct the path, or mount the disk. Create it only if you want a new, \
                             empty store";

/// # Errors
/// The process must not start, and why.
pub fn plan(disks: &[Survey], rules: Rules) -> Result<Plan, String> {
    let has_store = disks.iter().any(|disk| disk.cluster().is_some());
    let mut known = known_to_any(disks);
    // A node that is not here, and has no empty or failed directory in its place, may belong at any of the new paths.
    let is_accounted_for = |(node, path): (&NodeId, &PathBuf)| {
        disks.iter().any(|disk| disk.node().map_or(disk.path == *path, |found| found == *node))
    };
    let may_join = known.nodes.iter().all(is_accounted_for);
    let state = |(at, disk): (usize, &Survey)| match &disk.content {
        Content::Unusable(why) => DiskState::Failed(why.clone()),
        Content::Missing if has_store => DiskState::Failed(MISSING.to_owned()),
        Content::Empty if has_store && (!may_join || known.paths.contains(&disk.path)) => DiskState::Empty,
        Content::Empty if has_store => check_new_path(disks, at, rules.index_disks, rules.shared_device)
            .map_or_else(DiskState::Failed, |()| DiskState::Starting),
        Content::Missing | Content::Empty | Content::Node { .. } => DiskState::Starting,
    };
    let states: Vec<DiskState> = disks.iter().enumerate().map(state).collect();
    for (at, disk) in disks.iter().enumerate() {
        for (other, state) in disks[..at].iter().zip(&states) {
            check_apart(other, disk)?;
            // The mount points of disks that are not mounted share a device, which must not keep the others from starting.
            if state.is_active() && states[at].is_active() {
                check_together(other, disk, rules.shared_device)?;
                // Earlier releases compared only file systems, and the stores that they formed must still start.
                if other.node().is_none() || disk.node().is_none() {
                    check_own_device(other, disk, rules.shared_device)?;
                }
            }
        }
    }
    match has_store {
        true => check_level(disks, rules)?,
        false => check_all_empty(disks, rules)?,
    }
    let started = disks.iter().zip(&states).filter(|(_, state)| state.is_active());
    known.paths.extend(started.clone().map(|(disk, _)| disk.path.clone()));
    let backings: Vec<&Backing> = started.map(|(disk, _)| &disk.backing).collect();
    known.has_separate_devices |= may_join && backings.len() == disks.len();
    known.has_separate_devices &= shared_devices(&backings).is_empty();
    let is_member =
        |disk: &Survey| matches!(disk.content, Content::Node { affiliation: Affiliation::Member(_), .. });
    Ok(Plan { has_member: disks.iter().any(is_member), states, known })
}

/// What the disks list together, with the nodes that they hold now.
fn known_to_any(disks: &[Survey]) -> KnownDisks {
    let mut known = KnownDisks::default();
    for disk in disks {
        known.paths.extend(disk.known.paths.clone());
        known.nodes.extend(disk.known.nodes.clone());
        known.has_separate_devices |= disk.known.has_separate_devices;
    }
    for disk in disks {
        if let Some(node) = disk.node() {
            known.note(node, &disk.path);
        }
    }
    known
}

/// Checks that two paths are different directories.
pub fn check_apart(one: &Survey, other: &Survey) -> Result<(), String> {
    if one.real_path.starts_with(&other.real_path) || other.real_path.starts_with(&one.real_path) {
        let (one, other) = (one.path.display(), other.path.display());
        return Err(format!(
            "{one} and {other} lead to the same directory, or into one another: give each disk once"
        ));
    }
    Ok(())
}

/// Checks that two disks can have nodes in one process.
pub fn check_together(one: &Survey, other: &Survey, shared: SharedDevice) -> Result<(), String> {
    let both = format!("{} and {}", one.path.display(), other.path.display());
    if let Some((one, other)) = one.cluster().zip(other.cluster()).filter(|(one, other)| one != other) {
        return Err(format!("{both} belong to different stores, {one} and {other}: leave one of them out"));
    }
    if let Some(node) = one.node().filter(|node| other.node() == Some(*node)) {
        return Err(format!(
            "{both} both hold node {node}, so one is a copy of the other: leave the copy out"
        ));
    }
    if shared == SharedDevice::Refused && one.device.is_some() && one.device == other.device {
        if one.content == Content::Missing && other.content == Content::Missing {
            return Err(format!(
                "{both} do not exist: mount the disks, or correct the paths. They would be created on the same device; to try \
                 Esker out that way, give --allow-shared-device"
            ));
        }
        return Err(format!(
            "{both} are on the same device, and would fail together. Is a disk not mounted? To try Esker out on one device, \
             give --allow-shared-device"
        ));
    }
    Ok(())
}

/// Checks that two disks, at least one of which is new, have no hardware in common.
pub fn check_own_device(one: &Survey, other: &Survey, shared: SharedDevice) -> Result<(), String> {
    match one.backing.shared_with(&other.backing) {
        Some(device) if shared == SharedDevice::Refused => Err(format!(
            "{} and {} are on the same device ({device}), and would fail together. Give each disk a device of its own, or \
             accept the risk with --allow-shared-device",
            one.path.display(),
            other.path.display()
        )),
        _ => Ok(()),
    }
}

/// Checks that all disks are usable, and that none is missing beside others: it would be created on its parent's file system.
/// `missing` is what to say of such a disk.
pub(crate) fn check_all_present(disks: &[Survey], missing: &str) -> Result<(), String> {
    let is_all_missing = disks.iter().all(|disk| disk.content == Content::Missing);
    for disk in disks {
        let why = match &disk.content {
            Content::Unusable(why) => why.as_str(),
            Content::Missing if !is_all_missing => missing,
            _ => continue,
        };
        return Err(format!("{} can't be used: {why}", disk.path.display()));
    }
    Ok(())
}

/// A store forms only if no disk can be hiding one.
fn check_all_empty(disks: &[Survey], rules: Rules) -> Result<(), String> {
    check_all_present(disks, MISSING_STORE).map_err(|why| {
        format!("{why}. No other disk has a store, and a new one is made only if all disks are empty")
    })?;
    match rules.without_data {
        WithoutData::Create => check_all_mounted(disks, rules.index_disks, rules.shared_device),
        WithoutData::Refuse => {
            Err("no disk has data, and require_data forbids a new store. Mount the disks; if \
                                    this is a new server, start it once without require_data"
                .to_owned())
        }
    }
}

/// Earlier releases can't call a disk's address. A process on its own finishes the upgrade itself, and a marker of the first
/// level may be that of a cluster that is still forming.
fn check_level(disks: &[Survey], rules: Rules) -> Result<(), String> {
    let level = |disk: &Survey| match disk.content {
        Content::Node { level, .. } => Some(level),
        _ => None,
    };
    match disks.iter().filter_map(level).max() {
        Some(level) if rules.is_reachable && level > FormatLevel::One && level < FormatLevel::Five => {
            Err(format!(
                "the store is at format level {level}, and --disk needs level 5: start it with --data-dir, and run esker admin \
             upgrade finish"
            ))
        }
        _ => Ok(()),
    }
}

impl Survey {
    /// The cluster of the node on the disk, if it has one.
    pub fn cluster(&self) -> Option<ClusterId> {
        match self.content {
            Content::Node { affiliation, .. } => affiliation.cluster(),
            _ => None,
        }
    }

    /// The node on the disk, if there is one.
    pub fn node(&self) -> Option<NodeId> {
        match self.content {
            Content::Node { node, .. } => Some(node),
            _ => None,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    const RULES: Rules = Rules {
        shared_device: SharedDevice::Refused,
        without_data: WithoutData::Create,
        is_reachable: true,
        index_disks: 0,
    };

    /// A disk for each letter, on a device of its own: missing, empty, unusable, a member of store `a` or `b`, or a node that
    /// is forming. Nodes know the first three paths and their nodes.
    fn disks(letters: &str) -> Vec<Survey> {
        let path = |number: u64| PathBuf::from(format!("/d{number}"));
        let disk = |(number, letter): (u64, u8)| {
            let node =
                |affiliation| Content::Node { node: NodeId(number), affiliation, level: FormatLevel::Five };
            let content = match letter {
                b'm' => Content::Missing,
                b'e' => Content::Empty,
                b'u' => Content::Unusable("broken".to_owned()),
                b'f' => node(Affiliation::Empty),
                store => node(Affiliation::Member(ClusterId::from_bytes([store; 16]))),
            };
            let numbers = (1..=3).filter(|_| matches!(content, Content::Node { .. }));
            let nodes = numbers.clone().map(|number| (NodeId(number), path(number))).collect();
            let known = KnownDisks { paths: numbers.map(path).collect(), nodes, has_separate_devices: false };
            let (device, last_start) = (Some(number), crate::root::LastStart::Unknown);
            let backing = Backing { devices: [format!("loop{number}")].into(), ..Backing::default() };
            Survey {
                path: path(number),
                real_path: path(number),
                device,
                backing,
                position: crate::disks::mount_point::Position::default(),
                content,
                known,
                last_start,
            }
        };
        (1..).zip(letters.bytes()).map(disk).collect()
    }

    #[track_caller]
    fn refused(disks: &[Survey], rules: Rules, because: &str) {
        let why = plan(disks, rules).expect_err(because);
        assert!(why.contains(because), "{why}");
    }

    #[test]
    fn beside_a_store_an_empty_directory_joins_only_at_a_new_path() {
        let planned = plan(&disks("aemem"), RULES).unwrap();
        let (starting, missing) = (DiskState::Starting, DiskState::Failed(MISSING.to_owned()));
        assert_eq!(planned.states, [starting.clone(), DiskState::Empty, missing.clone(), starting, missing]);
        assert!(planned.has_member && planned.known.paths.len() == 4, "{planned:?}");
    }

    #[test]
    fn an_empty_directory_at_a_new_path_waits_while_a_node_is_unaccounted_for() {
        let mut moved = disks("aae");
        moved.iter_mut().for_each(|disk| disk.path = PathBuf::from(format!("/srv{}", disk.path.display())));
        let planned = plan(&moved, RULES).unwrap();
        assert_eq!(planned.states[2], DiskState::Empty);
        moved[0].known = planned.known;
        assert_eq!(plan(&moved, RULES).unwrap().states[2], DiskState::Empty, "also at the next start");
        moved.iter_mut().for_each(|disk| _ = disk.known.nodes.remove(&NodeId(3)));
        assert_eq!(plan(&moved, RULES).unwrap().states[2], DiskState::Starting, "until the node is removed");
    }

    #[test]
    fn a_store_forms_on_empty_disks_and_goes_on_forming_after_a_crash() {
        for letters in ["eee", "mmm", "fef"] {
            let planned = plan(&disks(letters), RULES).unwrap();
            assert!(!planned.has_member && planned.states.iter().all(DiskState::is_active), "{letters}");
        }
        refused(&disks("ee"), Rules { without_data: WithoutData::Refuse, ..RULES }, "require_data");
    }

    #[test]
    fn a_missing_directory_beside_empty_ones_may_be_the_mistyped_path_of_the_store() {
        refused(&disks("mee"), RULES, "/d1 can't be used: the directory does not exist: correct the path");
    }

    #[test]
    fn only_disks_in_use_must_not_share_a_device() {
        let shared = |letters: &str| {
            let mut disks = disks(letters);
            disks[1].device = disks[2].device;
            disks
        };
        refused(&shared("eee"), RULES, "--allow-shared-device");
        refused(&shared("mmm"), RULES, "/d2 and /d3 do not exist");
        refused(&shared("aaa"), RULES, "--allow-shared-device");
        assert!(plan(&shared("aee"), RULES).is_ok());
        assert!(plan(&shared("eee"), Rules { shared_device: SharedDevice::Allowed, ..RULES }).is_ok());
    }

    #[test]
    fn a_bare_mount_point_gets_no_new_node_but_keeps_the_one_that_it_has() {
        let last_bare = |letters: &str| {
            let mut disks = disks(letters);
            disks[letters.len() - 1].position.is_on_parent = true;
            disks
        };
        let starts = |letters, rules| {
            plan(&last_bare(letters), rules).unwrap().states.iter().all(DiskState::is_active)
        };
        refused(&last_bare("eee"), RULES, "/d3 can't be used: no disk seems to be mounted");
        refused(&last_bare("eeee"), Rules { index_disks: 2, ..RULES }, "/d4 can't be used");
        assert!(!starts("aaae", RULES) && starts("aaa", RULES));
        assert!(starts("aaae", Rules { shared_device: SharedDevice::Allowed, ..RULES }));
        assert!(starts("eeee", Rules { index_disks: 1, ..RULES }), "the only index disk may be the system's");
    }

    /// The first and the last disk are partitions of one device.
    fn partitioned(letters: &str) -> Vec<Survey> {
        let mut disks = disks(letters);
        disks[letters.len() - 1].backing = disks[0].backing.clone();
        disks
    }

    #[test]
    fn partitions_of_one_device_are_refused_only_for_a_new_store_or_a_new_disk() {
        for letters in ["eee", "aaae"] {
            refused(&partitioned(letters), RULES, "on the same device (loop1)");
            assert!(
                plan(&partitioned(letters), Rules { shared_device: SharedDevice::Allowed, ..RULES }).is_ok()
            );
        }
        for letters in ["aaa", "aae", "aaaea"] {
            assert!(plan(&partitioned(letters), RULES).is_ok(), "{letters}");
        }
    }

    #[test]
    fn devices_count_as_separate_from_a_start_that_sees_them_all_until_one_that_sees_a_shared_one() {
        let is_separate = |disks: &[Survey]| plan(disks, RULES).unwrap().known.has_separate_devices;
        assert!(is_separate(&disks("eee")) && is_separate(&disks("aaa")));
        for (mut disks, is_kept) in [(disks("aae"), true), (disks("aa"), true), (partitioned("aaa"), false)] {
            assert!(!is_separate(&disks));
            disks[1].known.has_separate_devices = true;
            assert_eq!(is_separate(&disks), is_kept);
        }
    }

    #[test]
    fn copies_links_and_unfinished_upgrades_are_refused() {
        let mut copied = disks("aa");
        copied[1].content = copied[0].content.clone();
        refused(&copied, RULES, "one is a copy");
        let mut linked = disks("au");
        linked[1].real_path = linked[0].real_path.clone();
        refused(&linked, RULES, "same directory");
        let mut old = disks("ae");
        if let Content::Node { level, .. } = &mut old[0].content {
            *level = FormatLevel::Four;
        }
        refused(&old, RULES, "upgrade finish");
        assert!(plan(&old, Rules { is_reachable: false, ..RULES }).is_ok());
    }

    proptest! {
        #[test]
        fn there_is_never_a_second_store(letters in "[meufab]{1,5}") {
            let has = |letter: char| letters.contains(letter);
            let may_form = !has('u') && (!has('m') || letters.bytes().all(|letter| letter == b'm'));
            match plan(&disks(&letters), RULES) {
                Ok(planned) if planned.has_member => {
                    prop_assert!(has('a') != has('b'));
                    let mut states = letters.chars().zip(&planned.states);
                    prop_assert!(states.all(|(letter, state)| letter == 'e' || state.is_active() == "fab".contains(letter)));
                }
                Ok(_) => prop_assert!(may_form && !has('a') && !has('b')),
                Err(_) => prop_assert!(has('a') == has('b') && (has('a') || !may_form)),
            }
        }
    }
}
