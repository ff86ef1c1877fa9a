//! Disks of random sizes and equal weights are filled to between 50 and 100 %, and then fail, are replaced, added and drained.
//!
//! After each step the cluster must come to rest. It must then be whole and writable if the `oracle` finds a placement, or if
//! the status or an accepted drain promised that. A store whose disks all had room stays writable in any case.

mod index;
mod oracle;
mod store;

use super::cluster::LargeCluster;
use super::node::VOTERS;
use super::{DISK_DELAY, Shape};
use crate::determinism;
use crate::faults::below;
use crate::world::deal::pick;
use crate::world::node::DISK_RESERVE_BYTES;
use esker_env::{OneThread, Random as _, SeededRandom};
use esker_node::settings::Settings;
use esker_rpc::{AdminRequest, DataLoss};
use esker_types::{NodeRole, NodeRoles};
use oracle::Rules;
use std::time::Duration;
use store::{Expectation, Store};

const STEPS: usize = 4;
/// A placement has room if it leaves the tenth that the product asks for, and a little for the framing of records.
const WITH_ROOM_PERCENT: u64 = 85;
const LOST_AFTER: Duration = Duration::from_secs(10);

/// Makes the voters index disks, and the other nodes data disks of so many hosts.
pub(super) fn adapt(settings: &mut Settings, at: usize, hosts: usize) {
    settings.cluster.lost_after = Some(LOST_AFTER);
    if at < VOTERS {
        settings.cluster.roles =
            NodeRoles::new([NodeRole::Gateway, NodeRole::Metadata]).expect("there are roles");
    } else {
        settings.cluster.host = Some(format!("host-{}", at % hosts));
        settings.disk_reserve_bytes = Some(DISK_RESERVE_BYTES);
    }
}

/// Runs a seed, and tells of each step.
///
/// # Errors
/// What did not hold.
pub fn simulate(seed: u64, tell: &dyn Fn(String)) -> Result<(), String> {
    determinism::seed(seed);
    let (_one, random) = (OneThread::begin(|| DISK_DELAY), SeededRandom::new(seed));
    let rules = Rules { hosts: pick(&random, &[1, 3, 100]), codes: seed % 2 == 1 };
    let nodes = VOTERS + 4 + below(&random, 3);
    let shape = Shape { nodes, metadata_nodes: VOTERS, groups: None, storage_hosts: Some(rules.hosts) };
    let mut store = Store::new(LargeCluster::form(shape, random.fork())?, rules, random.fork())?;
    let percent = (50 + random.below(60)).min(100);
    store.fill(percent)?;
    tell(format!("{rules:?}, filled to {percent} %: {}", store.describe()));
    let mut failed = None;
    for _ in 0..STEPS {
        let (had_room, victim) = (store.all_have_room(), below(&random, store.disks.len()));
        let may_lose_one = store.is_whole() && store.disks.len() > 3;
        let (step, promise) = match (random.below(4), failed) {
            (0 | 1, None) if may_lose_one => {
                let is_promised = store.may_fail()? > 0;
                failed = Some(store.fail(victim));
                store.cluster.pass(LOST_AFTER)?;
                match (is_promised, store.fits(&store.disks, 1000)) {
                    (true, true) => ("promised failure", Expectation::Whole),
                    (true, false) => ("failure without a spare disk", Expectation::Writable),
                    (false, _) => ("failure beyond the promise", Expectation::Rest),
                }
            }
            (2, _) if may_lose_one => drain(&mut store, victim)?,
            (_, Some(old)) => {
                store.add()?;
                store.insist(&AdminRequest::Replace(old, None, DataLoss::Refused))?;
                failed = None;
                ("replacement", Expectation::Rest)
            }
            (_, None) => store.add().map(|()| ("addition", Expectation::Rest))?,
        };
        let expected = promise.max(store.expectation()).max(if had_room {
            Expectation::Writable
        } else {
            Expectation::Rest
        });
        store.settle(expected).map_err(|wrong| format!("after the {step}: {wrong}"))?;
        tell(format!("{step}, {expected:?}: {}", store.describe()));
    }
    // Waiting for the ration takes two minutes.
    let relief = if seed.is_multiple_of(4) { index::Relief::Time } else { index::Relief::Space };
    tell(index::use_up_rations(&mut store, relief)?);
    store.read_all()?;
    index::close_engines(&mut store)
}

fn drain(store: &mut Store, victim: usize) -> Result<(&'static str, Expectation), String> {
    let mut others = store.disks.clone();
    let node = store.node(others.remove(victim));
    let request = AdminRequest::Drain(node);
    if store.fits(&others, WITH_ROOM_PERCENT) {
        // Garbage counts as data until it is collected.
        store.insist(&request)?;
    } else if store.operate(&request)?.is_err() {
        return Ok(("refused drain", Expectation::Rest));
    }
    store.insist(&AdminRequest::Remove(node))?;
    store.fail(victim);
    Ok(("drain", Expectation::Rest))
}
