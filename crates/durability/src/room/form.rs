//! Where the replicas or shards of one blob may be: how many in each zone, and on each host.

use crate::stripe::{Code, Limits};

/// The work doubles with each form. Beyond so many codes, one counts as a wider one where that can only need more room.
const CODES_MAX: usize = 3;

/// The bytes that each node offers, by zone and host.
pub(super) type Zones = Vec<Vec<Vec<u64>>>;

/// The fewest and the most pieces of one blob.
pub(super) type Bounds = (usize, usize);

/// Replicas, or the stripes of one code.
#[derive(Clone, Debug)]
pub(super) struct Form {
    /// On how many nodes each blob is.
    pub(super) width: usize,
    /// What a node would hold that had a replica or shard of every blob.
    pub(super) column_bytes: u64,
    /// For each zone.
    pub(super) spread: Vec<Spread>,
}

#[derive(Clone, Copy, Debug)]
pub(super) struct Spread {
    pub(super) zone: Bounds,
    /// For each of its hosts, as far as that has nodes.
    pub(super) host: Bounds,
}

impl Form {
    /// Replicas as the planner spreads them: with the fewest pairs in one zone, and then on one host.
    pub(super) fn of_replicas(zones: &Zones, replicas: usize, column_bytes: u64) -> Option<Form> {
        // With how many others each further replica of a zone would share the zone, and its host.
        let crowding = |hosts: &Vec<Vec<u64>>| -> Vec<(usize, usize)> {
            let mut on_host: Vec<usize> =
                hosts.iter().flat_map(|nodes| 0..nodes.len().min(replicas)).collect();
            on_host.sort_unstable();
            on_host.into_iter().enumerate().take(replicas).collect()
        };
        let places: Vec<_> = zones.iter().map(crowding).collect();
        let mut best = places.concat();
        best.sort_unstable();
        best.truncate(replicas);
        let last = *best.last()?;
        // Better places than the last one must be taken, and equally good ones may be.
        let spread = |places: &Vec<(usize, usize)>| {
            let zone = (places.partition_point(|it| *it < last), places.partition_point(|it| *it <= last));
            Spread { zone, host: places[..zone.1].last().map_or((0, 0), |&(_, others)| (others, others + 1)) }
        };
        Some(Form { width: best.len(), column_bytes, spread: places.iter().map(spread).collect() })
    }

    /// The stripes of so many bytes under each code.
    pub(super) fn of_codes(zones: &Zones, coded: &[(Code, u64)]) -> Vec<Form> {
        let mut forms: Vec<Form> =
            coded.iter().map(|(code, bytes)| Form::of_code(zones, *code, *bytes)).collect();
        forms.retain(|form| form.width > 0);
        forms.sort_by_key(|form| form.width);
        while forms.len() > CODES_MAX {
            let pairs = (0..forms.len()).flat_map(|wider| (0..wider).map(move |at| (at, wider)));
            let safe = pairs.filter(|(at, wider)| forms[*wider].is_as_strict_as(&forms[*at]));
            let Some((at, wider)) = safe.min_by_key(|(at, _)| forms[*at].column_bytes) else { break };
            let (least, wider) = (forms.remove(at), &mut forms[wider - 1]);
            wider.column_bytes += least.stored_bytes().div_ceil(wider.width as u64);
        }
        forms
    }

    fn of_code(zones: &Zones, code: Code, bytes: u64) -> Form {
        let limits = Limits::of(code, zones.len(), zones.iter().flatten().count());
        let in_zone =
            |hosts: &[Vec<u64>]| hosts.iter().map(|nodes| nodes.len().min(limits.host)).sum::<usize>();
        let width = code.width().min(zones.iter().map(|hosts| in_zone(hosts).min(limits.zone)).sum());
        let spread = Spread { zone: (0, limits.zone.min(width)), host: (0, limits.host.min(width)) };
        Form { width, column_bytes: bytes.div_ceil(code.data() as u64), spread: vec![spread; zones.len()] }
    }

    pub(super) fn stored_bytes(&self) -> u64 {
        self.column_bytes.saturating_mul(self.width as u64)
    }

    /// Whether it allows no zone or host a larger part of its bytes than the other does.
    fn is_as_strict_as(&self, other: &Form) -> bool {
        let is_within = |own: Bounds, others: Bounds| own.1 * other.width <= others.1 * self.width;
        let mut zones = self.spread.iter().zip(&other.spread);
        zones.all(|(own, others)| is_within(own.zone, others.zone) && is_within(own.host, others.host))
    }
}
