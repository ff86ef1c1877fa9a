//! Two stores that count on one address: what each side knows of the other, and which one yields.

use esker_client::api::cluster::findings::Finding;
use esker_client::api::cluster::kinds;
use esker_cluster::ViewHandle;
use esker_rpc::transport::{Claims, NodeAddress};
use std::collections::BTreeSet;
use std::sync::Arc;
use tokio::sync::watch;

/// The other stores that this node has met.
pub struct Rivals {
    claims: Arc<Claims>,
    views: ViewHandle,
    /// What the last roll call found at the addresses of members.
    pub(super) found: watch::Sender<Vec<String>>,
}

impl Rivals {
    pub(crate) fn new(claims: Arc<Claims>, views: ViewHandle) -> Rivals {
        Rivals { claims, views, found: watch::Sender::default() }
    }

    /// Why this store takes neither requests nor new nodes now.
    ///
    /// A single server yields to a cluster that claims its address: it was probably founded while that cluster was down, and gets
    /// its clients. Several servers don't, or one forgotten node of a former cluster could stop them.
    pub(crate) fn refusal(&self) -> Option<String> {
        let claim = self.claim()?;
        let view = self.views.latest()?;
        let members = view.nodes().iter().filter(|(_, record)| record.takes_part());
        let servers: BTreeSet<&str> =
            members.filter_map(|(_, record)| NodeAddress::parse(&record.info.address).process()).collect();
        (servers.len() <= 1).then(|| {
            format!(
                "{claim}, so this separate store refuses requests. To use its data, restart it without --cluster-address, or stop \
                 that cluster's nodes. To join that cluster, restart with empty directories"
            )
        })
    }

    /// What the status reports.
    pub(super) fn problems(&self) -> Vec<Finding> {
        let advice = "stop that cluster's nodes, or give the clusters different secrets";
        let own = self.refusal().or_else(|| self.claim().map(|claim| format!("{claim}: {advice}")));
        own.into_iter()
            .chain(self.found.borrow().clone())
            .map(|text| kinds::OTHER_STORE.finding(text))
            .collect()
    }

    fn claim(&self) -> Option<String> {
        let cluster = self.claims.rival()?;
        Some(format!("another cluster, {cluster}, expects one of its members at this server's address"))
    }
}
