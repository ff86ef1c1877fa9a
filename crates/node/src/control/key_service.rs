//! Asks every gateway about its wrapped keys, and makes findings of the answers (enterprise 5).

use super::changes::ALIVE;
use super::node::NodeControl;
use super::status::Status;
use esker_client::api::cluster::findings::Finding;
use esker_client::api::cluster::key_leases::{GatewayLeases, KeyLease, KeyLeases};
use esker_client::api::cluster::kinds;
use esker_client::format::counted;
use esker_rpc::ControlError;
use esker_rpc::transport::NodeAddress;
use esker_types::NodeRole;
use futures::future::join_all;
use std::collections::BTreeSet;
use std::time::Duration;
use tokio::time::timeout;

/// A gateway answers from memory.
const TIMEOUT: Duration = Duration::from_secs(1);

impl NodeControl {
    /// The wrapped keys of this process's gateway, if it has any.
    pub(super) fn own_key_leases(&self) -> Option<GatewayLeases> {
        let address = self.founding.hello().address;
        let name = NodeAddress::parse(&address).process().unwrap_or("this server");
        Some(self.lease_keeper.as_ref()?.describe(name))
    }

    /// The wrapped keys of all gateways. Those that are known to be down count as unanswered.
    pub(super) async fn all_key_leases(&self) -> Result<KeyLeases, ControlError> {
        let (up, down) = self.other_gateways()?;
        let mut all = self.ask_key_leases(&up).await;
        all.unanswered.extend(down);
        all.unanswered.sort();
        Ok(all)
    }

    /// For the status, which has its own findings about nodes that are down, and about a node that is cut off.
    pub(super) async fn status_key_leases(&self) -> KeyLeases {
        let (up, _) = self.other_gateways().unwrap_or_default();
        let mut all = self.ask_key_leases(&up).await;
        // A gateway without wrapped keys shows that the store uses no key service.
        let view = self.member().ok().and_then(|member| member.views.latest());
        let own = view.as_ref().and_then(|view| view.node(self.founding.hello().node));
        let is_any_heard =
            own.is_some_and(|own| own.info.roles.has(NodeRole::Gateway)) || all.unanswered.len() < up.len();
        if all.gateways.is_empty() && is_any_heard {
            all.unanswered.clear();
        }
        all
    }

    /// The addresses of the other gateways: those that may answer, and those that are known to be down.
    fn other_gateways(&self) -> Result<(Vec<String>, Vec<String>), ControlError> {
        let member = self.member()?;
        let no_view = || ControlError::Unavailable("this node does not know the gateways yet".to_owned());
        let view = member.views.latest().ok_or_else(no_view)?;
        let own = self.founding.hello().address;
        let (mut up, mut down) = (BTreeSet::new(), BTreeSet::new());
        for (node, record) in view.nodes().iter() {
            // The disks of one server share its gateway.
            if let Some(address) = NodeAddress::parse(&record.info.address).process()
                && Some(address) != NodeAddress::parse(&own).process()
                && record.takes_part()
                && record.info.roles.has(NodeRole::Gateway)
            {
                let is_down = member.report.silent_for(*node).is_some_and(|silent| silent >= ALIVE);
                let addresses = if is_down { &mut down } else { &mut up };
                addresses.insert(address.to_owned());
            }
        }
        down.retain(|address| !up.contains(address));
        Ok((Vec::from_iter(up), Vec::from_iter(down)))
    }

    /// The wrapped keys of this gateway and of `others`.
    async fn ask_key_leases(&self, others: &[String]) -> KeyLeases {
        let mut all = KeyLeases { gateways: Vec::from_iter(self.own_key_leases()), unanswered: Vec::new() };
        let asked: Vec<_> = others.iter().map(|address| self.key_leases_at(address)).collect();
        for (address, answer) in others.iter().zip(join_all(asked).await) {
            match answer {
                Some(leases) => all.gateways.extend(leases),
                None => all.unanswered.push(address.clone()),
            }
        }
        all.gateways.sort_by(|one, other| one.gateway.cmp(&other.gateway));
        all
    }

    /// None without an answer.
    async fn key_leases_at(&self, address: &str) -> Option<Vec<GatewayLeases>> {
        match timeout(TIMEOUT, self.peers.control(address).ok()?.key_leases()).await.ok()? {
            Ok(json) => serde_json::from_str::<Option<GatewayLeases>>(&json).ok().map(Vec::from_iter),
            Err(ControlError::Refused(_)) => Some(Vec::new()),
            Err(_) => None,
        }
    }
}

/// Adds the leases to the status of a store that uses a key service, and returns what needs attention.
pub(super) fn assess(status: &mut Status, leases: KeyLeases) -> Vec<Finding> {
    let mut findings = Vec::new();
    for GatewayLeases { gateway, keys, .. } in &leases.gateways {
        findings.extend(keys.iter().filter_map(|key| finding(gateway, key)));
    }
    findings.extend(leases.unanswered.iter().map(|gateway| {
        kinds::CHECK_UNANSWERED
            .finding(format!("{gateway} did not answer, so it is not known whether its keys are locked"))
    }));
    if leases.gateways.is_empty() {
        return findings;
    }
    let services: BTreeSet<&str> = leases.gateways.iter().map(|it| it.service.as_str()).collect();
    let keys: BTreeSet<&str> =
        leases.gateways.iter().flat_map(|it| &it.keys).map(|key| key.name.as_str()).collect();
    status.notes.push(format!(
        "the key service at {} wraps {} for {}",
        Vec::from_iter(services).join(", "),
        counted(keys.len() as u64, "key", "keys"),
        counted(leases.gateways.len() as u64, "gateway", "gateways")
    ));
    status.key_service = Some(leases);
    findings
}

fn finding(gateway: &str, KeyLease { name, seconds_left, error }: &KeyLease) -> Option<Finding> {
    let cause = error.as_deref().unwrap_or("the key service has not answered yet");
    match seconds_left {
        None => Some(kinds::KEY_LOCKED.finding(format!("the key {name} is locked on {gateway}: {cause}"))),
        Some(seconds) => error.is_some().then(|| {
            let left = counted(seconds.div_ceil(60).max(1), "minute", "minutes");
            kinds::KEY_SERVICE_FAILING
                .finding(format!("the key {name} will be locked on {gateway} within {left}: {cause}"))
        }),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    // enterprise 5
    #[test]
    fn locked_and_expiring_keys_and_silent_gateways_are_findings() {
        let key = |name: &str, seconds_left, error: Option<&str>| KeyLease {
            name: name.to_owned(),
            seconds_left,
            error: error.map(str::to_owned),
        };
        let keys =
            vec![key("a", Some(9), None), key("b", Some(61), Some("sealed")), key("c", None, Some("denied"))];
        let mut leases = KeyLeases { gateways: Vec::new(), unanswered: vec!["y:1".to_owned()] };
        let mut status = Status::default();
        let silent = kinds::CHECK_UNANSWERED
            .finding("y:1 did not answer, so it is not known whether its keys are locked");
        assert!(assess(&mut status, KeyLeases::default()).is_empty());
        assert_eq!(assess(&mut status, leases.clone()), std::slice::from_ref(&silent));
        assert_eq!(status, Status::default());

        leases.gateways.push(GatewayLeases {
            gateway: "x:1".to_owned(),
            service: "https://v".to_owned(),
            keys,
        });
        assert_eq!([leases.locked_on("b"), leases.locked_on("c")], [vec![], vec!["x:1"]]);
        assert_eq!(
            assess(&mut status, leases),
            [
                kinds::KEY_SERVICE_FAILING
                    .finding("the key b will be locked on x:1 within 2 minutes: sealed"),
                kinds::KEY_LOCKED.finding("the key c is locked on x:1: denied"),
                silent,
            ]
        );
        assert_eq!(status.notes, ["the key service at https://v wraps 3 keys for 1 gateway"]);
    }
}
