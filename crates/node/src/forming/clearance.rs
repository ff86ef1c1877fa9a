//! Whether an empty node may found a store. Its directory can't tell a first start from a lost disk, so evidence comes from outside.

use super::expand::founds_alone;
use esker_rpc::transport::Claims;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;

/// How long a founder without peers listens for an existing cluster. Members call a silent address at least every 4 s.
const LISTEN: Duration = Duration::from_secs(5);

/// How long it waits after a refused call, with room for a busy cluster to miss a turn.
const QUIET: Duration = Duration::from_secs(10);

/// What is known about an existing store.
#[derive(Debug, Default)]
pub(crate) struct Clearance {
    claims: Arc<Claims>,
    /// Why the settings or the state directory forbid a new store.
    veto: Option<String>,
    /// None if peers vouch for the new store, or no other process can call.
    listens_until: Option<Instant>,
}

impl Clearance {
    /// For a node with these peers, which others can call from now on.
    pub(crate) fn new(peers: &[String], claims: Arc<Claims>, veto: Option<String>) -> Clearance {
        Clearance { claims, veto, listens_until: founds_alone(peers).then(|| Instant::now() + LISTEN) }
    }

    /// What the node waits for instead of founding a store now.
    pub(super) fn objection(&self) -> Option<String> {
        if let Some(cluster) = self.claims.on_empty() {
            return Some(format!(
                "an invitation from cluster {cluster}, which expects a member at this address. If none comes, restart with \
                 --join and the address of a member. For a separate store, restart with another secret or --cluster-address"
            ));
        }
        if let Some(why) = &self.veto {
            return Some(format!("the existing store: {why}"));
        }
        let is_listening = Instant::now() < self.listens_until?;
        if self.claims.since_refusal().is_some_and(|time| time < QUIET) {
            let why = "refused calls to end: a cluster may expect a member here, so check this node's secret, certificate and \
                       clock. For a separate store, use another --cluster-address, or none at its first start";
            return Some(why.to_owned());
        }
        is_listening
            .then(|| format!("{} s, in case a cluster expects a member at this address", LISTEN.as_secs()))
    }
}
