//! What becomes of the root keys that a node's settings give, beside those that the cluster has. Pure.

use super::last_start::LastStart;
use crate::settings::RootKeys;

/// What a node brings along.
pub(super) struct Own<'a> {
    /// What its settings give.
    pub(super) given: Option<&'a RootKeys>,
    /// What clients could sign with here before the cluster had keys of its own, if the settings gave none.
    pub(super) used: Option<&'a RootKeys>,
    /// What the settings gave at the last start.
    pub(super) last: &'a LastStart,
    /// Whether the cluster remembers that it has replaced or retired the node's keys.
    pub(super) has_ended: bool,
}

/// A pair of the cluster's that is in force.
#[derive(Clone, PartialEq, Eq)]
pub(super) struct Known {
    pub(super) keys: RootKeys,
    /// Whether another pair took its place, so that it ends soon.
    pub(super) ends: bool,
}

/// What is to be done.
#[derive(PartialEq, Eq)]
pub(super) enum Decision {
    /// Nothing: the cluster has these keys, or the node has none to offer.
    Agreed,
    /// The given keys are not the cluster's, and are no wish to change those.
    Ignored,
    /// Clients use these keys here, and go on using them.
    Add(RootKeys),
    /// These become the cluster's, in the place of others, which are named by their places in the list.
    Replace(RootKeys, Vec<usize>),
}

/// Decides. `cluster` has the pairs in force; none if the cluster has not agreed on any.
pub(super) fn decide(own: &Own<'_>, cluster: Option<&[Known]>) -> Decision {
    let Some(cluster) = cluster else {
        return own.given.or(own.used).map_or(Decision::Agreed, |keys| Decision::Add(keys.clone()));
    };
    let is_known = |keys: &RootKeys| cluster.iter().any(|known| known.keys == *keys);
    let Some(given) = own.given else {
        let used =
            own.used.filter(|used| *own.last == LastStart::Unknown && !is_known(used) && !own.has_ended);
        return used.map_or(Decision::Agreed, |keys| Decision::Add(keys.clone()));
    };
    if cluster.iter().any(|known| known.keys == *given && !known.ends) {
        return Decision::Agreed;
    }
    let last = match own.last {
        // Only an intact record proves that somebody has set them anew.
        LastStart::Unknown | LastStart::Empty if own.has_ended || is_known(given) => {
            return Decision::Ignored;
        }
        LastStart::Unknown => return Decision::Add(given.clone()),
        LastStart::Corrupt => return Decision::Ignored,
        last if last.gave(given) => return Decision::Ignored,
        last => last,
    };
    let former = |known: &Known| last.gave(&known.keys);
    let lasting = || cluster.iter().enumerate().filter(|(_, known)| !known.ends);
    // Nodes with other keys keep theirs, unless nobody knows which ones these replace.
    let only_former = lasting().any(|(_, known)| former(known));
    let replaced = lasting().filter(|(_, known)| !only_former || former(known));
    Decision::Replace(given.clone(), replaced.map(|(place, _)| place).collect())
}
