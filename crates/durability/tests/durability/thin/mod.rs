//! Rewriting versions, and the reference from a delta to its base, checked in every reachable state of small worlds; and each
//! rule taken away in turn, to see that the checker then finds what it is for.

#![allow(clippy::print_stdout, reason = "a failing test is understood from its states and paths")]

mod group;
mod properties;
mod world;

use group::Broken;
use properties::*;
use stateright::{Checker, HasDiscoveries, Model};
use world::World;

/// Three versions of a key, and two workers.
const RACING: World = World {
    broken: None,
    uploaded: &[0, 1, 2],
    workers: 2,
    copies: 0,
    overwrites: 0,
    reader: false,
    faults: false,
};

/// A copy within the key or to another one, which may replace a version.
const COPYING: World = World { uploaded: &[0, 1], copies: 1, ..RACING };

/// A download, while its version is rewritten or overwritten.
const READING: World = World { uploaded: &[0, 1], overwrites: 1, reader: true, ..RACING };

/// Writes that go wrong, and a sweep that takes new data for an orphan.
const FAILING: World = World { uploaded: &[0, 1], faults: true, ..RACING };

/// Every invariant holds in every state, and each of `reached` happens in some.
fn holds(world: World, reached: &[&'static str]) {
    let checker = world.checker().spawn_bfs().join();
    println!("{} states", checker.unique_state_count());
    for invariant in invariants() {
        checker.assert_no_discovery(invariant.name);
    }
    for name in reached {
        checker.assert_any_discovery(name);
    }
}

/// Without the rule the checker must find a state where `property` does not hold.
fn breaks(world: World, broken: Broken, property: &'static str) {
    let world = World { broken: Some(broken), ..world };
    let checker = world.checker().finish_when(HasDiscoveries::AllOf([property].into())).spawn_bfs().join();
    println!("{broken:?}: {property}: {:?}", checker.assert_any_discovery(property).into_actions());
}

#[test]
fn racing_workers_are_safe() {
    holds(RACING, &[TWO_DELTAS, REFUSED, STRANDED]);
}

#[test]
fn copies_may_share_deltas_and_bases() {
    holds(COPYING, &[SHARED_DELTA, REFUSED, STRANDED]);
}

#[test]
fn a_download_outlasts_a_rewrite_but_not_an_overwrite() {
    holds(READING, &[READER_CONTINUES, READER_STOPS]);
}

#[test]
fn failed_writes_are_safe() {
    holds(FAILING, &[SWEPT, REFUSED, STRANDED]);
}

#[test]
fn checking_the_manifest_seen_is_needed() {
    breaks(READING, Broken::VersionUnchecked, EXACT);
    breaks(COPYING, Broken::OnlyFirstVersionChecked, EXACT);
}

#[test]
fn settling_the_old_and_the_new_data_is_needed() {
    breaks(FAILING, Broken::CondemnedDataAccepted, EXACT);
    breaks(RACING, Broken::RefusalListsNothing, NOTHING_LEFT);
    breaks(RACING, Broken::OldManifestKept, NOTHING_LEFT);
    breaks(COPYING, Broken::VersionsCountedOnce, EXACT);
}

#[test]
fn all_replicas_and_reading_back_are_needed() {
    breaks(FAILING, Broken::QuorumIsEnough, REDUNDANT);
    breaks(FAILING, Broken::NotReadBack, EXACT);
}

#[test]
fn looking_up_again_and_comparing_origins_are_needed() {
    breaks(READING, Broken::ReaderGivesUp, READERS_FINISH);
    breaks(READING, Broken::OriginNotInherited, READERS_FINISH);
    breaks(READING, Broken::ReaderIgnoresOrigin, ONE_CONTENT);
}

#[test]
fn extents_must_not_be_shared() {
    breaks(RACING, Broken::ExtentsShared, EXACT);
}

#[test]
fn a_delta_must_not_be_a_base() {
    breaks(RACING, Broken::BaseMayBeDelta, NO_CHAIN);
}

// Manifests never change, so these mutants make no chain and lose nothing. They leave a whole manifest that only deltas use.
#[test]
fn a_base_must_not_become_a_delta() {
    breaks(RACING, Broken::BaseMayBeReplaced, DELTAS_STRAND_NOTHING);
    breaks(RACING, Broken::BaseMayBecomeDelta, DELTAS_STRAND_NOTHING);
}

#[test]
fn naming_the_base_by_a_version_of_the_key_is_needed() {
    breaks(RACING, Broken::BaseNamedByManifest, EXACT);
    breaks(COPYING, Broken::BaseOfAnyKey, DELTAS_STRAND_NOTHING);
}

#[test]
fn one_reference_for_each_delta_is_needed() {
    breaks(RACING, Broken::BaseNotRetained, EXACT);
    breaks(RACING, Broken::BaseNotReleased, NOTHING_LEFT);
    breaks(COPYING, Broken::BaseReleasedByEachVersion, EXACT);
    breaks(RACING, Broken::DeltasNotUncounted, COUNTS_AGREE);
}

#[test]
fn rewriting_stranded_deltas_is_needed_even_if_they_are_shared() {
    breaks(RACING, Broken::StrandedDeltasStay, DELETED_GOES);
    breaks(COPYING, Broken::SharedDeltasStay, DELETED_GOES);
}
