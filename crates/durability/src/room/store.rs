//! Whether a store's data fits on its nodes: now, after failures, and with more disks.
//!
//! Data *fits* if it can have all its replicas and shards, within the limits for hosts and zones, while every node stays at
//! [`Mark::Spare`]. Rebuilds go on to [`Mark::Clients`], and the difference covers what this model leaves out: data moves in whole
//! groups and shards. Replicas and shards for which there are too few nodes need no room.

use super::Mark;
use super::cut::{self, Failure};
use super::form::{Form, Zones};
use crate::Domain;
use crate::stripe::Code;
use std::collections::BTreeMap;

/// How many combinations of failures are tried one by one. What that leaves open is not promised.
const TRIALS_MAX: usize = 1000;

/// An active storage node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StoreNode {
    /// Where it is.
    pub domain: Domain,
    /// Its [size](super::Room::size_bytes). None if it has failed: it then only counts for the limits (erasure 1).
    pub size_bytes: Option<u64>,
}

/// A store's nodes and data.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Store {
    /// The nodes that are to hold the data.
    pub nodes: Vec<StoreNode>,
    /// How many replicas a blob should have.
    pub replicas: usize,
    /// The blobs that have replicas, each counted once.
    pub replicated_bytes: u64,
    /// The bytes of the blobs under each code, without parity.
    pub coded: Vec<(Code, u64)>,
}

/// Disks to add.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Addition {
    /// How many.
    pub count: usize,
    /// The size of each, which is that of the largest node.
    pub size_bytes: u64,
}

impl Store {
    /// The bytes of all replicas and shards.
    pub fn stored_bytes(&self) -> u64 {
        self.forms(&self.zones()).iter().map(Form::stored_bytes).sum()
    }

    /// How many of those have no room. Zero if the data fits.
    pub fn shortfall_bytes(&self) -> u64 {
        self.shortfall_on(&self.zones())
    }

    /// How many nodes may fail, whichever they are, with room left for the rebuild.
    pub fn node_rebuilds(&self, up_to: usize) -> usize {
        self.rebuilds(up_to, |nodes| _ = nodes.pop())
    }

    /// Likewise for whole hosts.
    pub fn host_rebuilds(&self, up_to: usize) -> usize {
        self.rebuilds(up_to, Vec::clear)
    }

    /// The store with so much more data of each form.
    #[must_use]
    pub fn grown(&self, percent: u64) -> Store {
        let grow = |bytes: u64| bytes.saturating_add(bytes.saturating_mul(percent) / 100);
        let coded = self.coded.iter().map(|(code, bytes)| (*code, grow(*bytes))).collect();
        Store { replicated_bytes: grow(self.replicated_bytes), coded, ..self.clone() }
    }

    /// How many more bytes of blobs it takes, in the present mix of forms, until nodes are at [`Mark::Clients`]. From there on
    /// no data moves to make room, and the first uploads may be refused.
    pub fn room_bytes(&self) -> u64 {
        let present = self.replicated_bytes + self.coded.iter().map(|(_, bytes)| bytes).sum::<u64>();
        let (zones, mut scaled) = (self.zones(), self.clone());
        let (mut fitting, mut too_much) =
            (0, zones.iter().flatten().flatten().copied().fold(1, u64::saturating_add));
        while too_much - fitting > 1 {
            let total = u64::midpoint(fitting, too_much);
            scaled.replicated_bytes = total;
            for ((_, new), (_, old)) in scaled.coded.iter_mut().zip(&self.coded) {
                *new = part(total, *old, present.max(1));
                scaled.replicated_bytes -= *new;
            }
            if scaled.shortfall_on(&zones) == 0 {
                fitting = total;
            } else {
                too_much = total;
            }
        }
        part(fitting, 100 - Mark::Clients.percent(), 100 - Mark::Spare.percent()).saturating_sub(present)
    }

    /// The disks that make the data fit, if each goes to the smallest host of the smallest zone. None if it fits already, or
    /// if no node has a size to go by.
    pub fn disks_needed(&self) -> Option<Addition> {
        let size_bytes = self.nodes.iter().filter_map(|node| node.size_bytes).max()?;
        let total = |nodes: &[u64]| nodes.iter().copied().map(u128::from).sum::<u128>();
        let mut zones = self.zones();
        // No change of replicas or code multiplies the data by more.
        for count in 0..=16 * self.nodes.len() {
            if self.shortfall_on(&zones) == 0 {
                return (count > 0).then_some(Addition { count, size_bytes });
            }
            let hosts = zones.iter_mut().min_by_key(|hosts| total(&hosts.concat()))?;
            hosts.iter_mut().min_by_key(|nodes| total(nodes))?.push(offer(size_bytes));
        }
        None
    }

    fn rebuilds(&self, up_to: usize, failure: Failure) -> usize {
        let zones = self.zones();
        let working = zones.iter().flatten().flatten().count();
        let has_no_spare = |width: usize, bytes: u64| bytes == 0 || width >= working;
        if has_no_spare(self.replicas, self.replicated_bytes)
            && self.coded.iter().all(|(code, bytes)| has_no_spare(code.width(), *bytes))
        {
            return up_to;
        }
        let hosts: Vec<(usize, usize)> =
            (0..zones.len()).flat_map(|zone| (0..zones[zone].len()).map(move |host| (zone, host))).collect();
        let (forms, mut trials) = (self.forms(&zones), 0..TRIALS_MAX);
        let mut fits = |left: &Zones| trials.next().is_some() && self.shortfall_on(left) == 0;
        // The cut covers all combinations at once, except those after which data is spread less widely.
        let survives = |count: &usize| {
            cut::shortfall_bytes(&zones, &forms, *count, failure) == 0
                || always(&zones, &hosts, *count, failure, &mut fits)
        };
        (1..=up_to).take_while(survives).count()
    }

    fn shortfall_on(&self, zones: &Zones) -> u64 {
        cut::shortfall_bytes(zones, &self.forms(zones), 0, |_| ())
    }

    /// A host whose nodes have all failed is there, but empty.
    fn zones(&self) -> Zones {
        let mut zones = BTreeMap::<&str, BTreeMap<&str, Vec<u64>>>::new();
        for StoreNode { domain, size_bytes } in &self.nodes {
            let nodes = zones.entry(&domain.zone).or_default().entry(&domain.host).or_default();
            nodes.extend(size_bytes.map(offer));
            nodes.sort_unstable();
        }
        zones.into_values().map(|hosts| hosts.into_values().collect()).collect()
    }

    fn forms(&self, zones: &Zones) -> Vec<Form> {
        let mut forms = Form::of_codes(zones, &self.coded);
        forms.extend(Form::of_replicas(zones, self.replicas, self.replicated_bytes));
        forms
    }
}

/// Whether the data `fits` after any `count` failures on these hosts.
fn always(
    zones: &Zones,
    hosts: &[(usize, usize)],
    count: usize,
    failure: Failure,
    fits: &mut dyn FnMut(&Zones) -> bool,
) -> bool {
    if count == 0 {
        return fits(zones);
    }
    hosts.iter().enumerate().all(|(at, &(zone, host))| {
        let mut left = zones.clone();
        failure(&mut left[zone][host]);
        left == *zones || always(&left, &hosts[at..], count - 1, failure, fits)
    })
}

/// What a node of this size may hold.
fn offer(size_bytes: u64) -> u64 {
    size_bytes - size_bytes / 100 * Mark::Spare.percent()
}

fn part(bytes: u64, numerator: u64, denominator: u64) -> u64 {
    u64::try_from(u128::from(bytes) * u128::from(numerator) / u128::from(denominator)).unwrap_or(u64::MAX)
}
