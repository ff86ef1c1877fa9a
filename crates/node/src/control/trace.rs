//! Passes a poll of the live trace on to every gateway of the cluster.

use super::node::{NodeControl, json};
use esker_client::api::trace::{TracePage, TracePoll};
use esker_rpc::ControlError;
use esker_rpc::transport::NodeAddress;
use esker_types::NodeRole;
use futures::future::join_all;
use serde::de::DeserializeOwned;
use std::collections::BTreeSet;
use std::time::Duration;
use tokio::time::timeout;

/// A frozen gateway delays every poll by this much, while the others' buffers fill.
const TIMEOUT: Duration = Duration::from_secs(2);
/// Shared by all gateways.
const REPLY_BYTES_MAX: usize = 8 << 20;

impl NodeControl {
    /// The requests of all gateways. Those that don't answer are named in the reply.
    pub(super) async fn trace_all(&self, poll: &str) -> Result<String, ControlError> {
        let unknown =
            || ControlError::Unavailable("this node does not know the other gateways yet".to_owned());
        let view = self.member()?.views.latest().ok_or_else(unknown)?;
        let address = self.founding.hello().address;
        let own = NodeAddress::parse(&address).process().unwrap_or_default();
        let gateways = view.nodes().iter().map(|(_, record)| record);
        let gateways =
            gateways.filter(|record| record.takes_part() && record.info.roles.has(NodeRole::Gateway));
        // The disks of one server share its gateway.
        let mut others: BTreeSet<&str> =
            gateways.filter_map(|record| NodeAddress::parse(&record.info.address).process()).collect();
        others.remove(own);
        let poll = TracePoll { bytes_max: Some(REPLY_BYTES_MAX / (others.len() + 1)), ..parse(poll)? };
        let text = json(&poll)?;
        let asked: Vec<_> = others.iter().map(|address| self.trace_at(address, &text)).collect();
        let pages = others.iter().map(|address| (*address).to_owned()).zip(join_all(asked).await);
        json(&TracePage::merge(pages.chain([(own.to_owned(), self.live_trace.read(&poll, &*self.random))])))
    }

    /// The requests of this process's gateway, for another node.
    pub(super) fn trace_own(&self, poll: &str) -> Result<String, ControlError> {
        json(&self.live_trace.read(&parse(poll)?, &*self.random).map_err(ControlError::Refused)?)
    }

    async fn trace_at(&self, address: &str, poll: &str) -> Result<TracePage, String> {
        let reply = timeout(TIMEOUT, self.peers.control(address)?.trace(poll.to_owned())).await;
        let reply = reply.map_err(|_| "it does not answer in time")?;
        reply.and_then(|page| parse(&page)).map_err(|error| error.to_string())
    }
}

fn parse<T: DeserializeOwned>(text: &str) -> Result<T, ControlError> {
    serde_json::from_str(text)
        .map_err(|error| ControlError::Refused(format!("the nodes' releases differ: {error}")))
}
