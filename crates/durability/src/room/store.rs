//! Whether a store's data fits on its nodes: now, after failures, and with more disks.
//!
//! Data *fits* if it can have all its replicas and shards, within the limits for hosts and zones, while every node stays at
//! [`Mark::Spare`]. Rebuilds go on to [`Mark::Clients`], and the difference covers what this model leaves out: data moves in whole
//! groups and shards. Replicas and shards for which there are too few nodes need no room.

use super::Mark;
use super::cut::{self, Form, Zones};
use crate::Domain;
use crate::stripe::{Code, Limits};
use std::cmp::Reverse;
use std::collections::BTreeMap;

/// The work doubles with each code. Further ones, which short blobs bring, count as the next wider one.
const CODES_MAX: usize = 3;
/// Of more hosts, only those that are missed most are tried in combinations of failures.
const HOSTS_MAX: usize = 8;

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

/// Takes the nodes that fail from a host's, which are sorted by size.
type Failure = fn(&mut Vec<u64>);

impl Store {
    /// The bytes of all replicas and shards.
    pub fn stored_bytes(&self) -> u64 {
        let zones = self.zones();
        let stored =
            |form: &Form| form.column_bytes * form.width.min(cut::places(&zones, form.limits)) as u64;
        self.forms(&zones).iter().map(stored).sum()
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
        if self.forms(&zones).iter().all(|form| form.column_bytes == 0 || form.width >= working) {
            return up_to;
        }
        let mut hosts: Vec<(usize, usize)> =
            (0..zones.len()).flat_map(|zone| (0..zones[zone].len()).map(move |host| (zone, host))).collect();
        hosts.sort_by_cached_key(|&(zone, host)| {
            let mut left = zones.clone();
            failure(&mut left[zone][host]);
            Reverse((
                self.shortfall_on(&left),
                zones[zone][host].iter().skip(left[zone][host].len()).sum::<u64>(),
            ))
        });
        hosts.truncate(HOSTS_MAX);
        (1..=up_to).take_while(|count| self.survives(&zones, &hosts, *count, failure)).count()
    }

    /// Whether the data fits after any `count` failures on these hosts.
    fn survives(&self, zones: &Zones, hosts: &[(usize, usize)], count: usize, failure: Failure) -> bool {
        if count == 0 {
            return self.shortfall_on(zones) == 0;
        }
        hosts.iter().enumerate().all(|(at, &(zone, host))| {
            let mut left = zones.clone();
            failure(&mut left[zone][host]);
            left == *zones || self.survives(&left, &hosts[at..], count - 1, failure)
        })
    }

    fn shortfall_on(&self, zones: &Zones) -> u64 {
        let worst = cut::deficits(zones, &self.forms(zones)).into_iter().fold(0, i128::max);
        u64::try_from(worst).unwrap_or(u64::MAX)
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
        let hosts = zones.iter().flatten().count();
        let form = |&(code, bytes): &(Code, u64)| Form {
            width: code.width(),
            column_bytes: bytes.div_ceil(code.data() as u64),
            limits: Limits::of(code, zones.len(), hosts),
        };
        let mut forms: Vec<Form> = self.coded.iter().map(form).collect();
        forms.sort_by_key(|form| form.width);
        while forms.len() > CODES_MAX {
            let at = (0..forms.len() - 1).min_by_key(|at| forms[*at].column_bytes).unwrap_or(0);
            let (least, wider) = (forms.remove(at), &mut forms[at]);
            wider.column_bytes += (least.column_bytes * least.width as u64).div_ceil(wider.width as u64);
        }
        // Replicas are spread as far as the working nodes allow: first over zones, then over hosts.
        let width = self.replicas.min(zones.iter().flatten().flatten().count());
        let mut limits = (1..=width).flat_map(|zone| (1..=zone).map(move |host| Limits { zone, host }));
        let limits = limits.find(|limits| cut::places(zones, *limits) >= width);
        forms.extend(limits.map(|limits| Form { width, column_bytes: self.replicated_bytes, limits }));
        forms
    }
}

/// What a node of this size may hold.
fn offer(size_bytes: u64) -> u64 {
    size_bytes - size_bytes / 100 * Mark::Spare.percent()
}
