//! Asks who answers at the addresses of missing members. A cluster's first node has no `--join`, so when it comes back empty, only
//! this leads it back.

use super::node::{Member, NodeControl};
use crate::forming::founds_alone;
use esker_cluster::Dial;
use esker_rpc::transport::{NodeAddress, OTHER_CLUSTER};
use esker_rpc::{ControlError, Hello, JoinStage};
use esker_types::{FormatLevel, NodeId, NodeState};
use futures::future::join_all;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::{sleep, timeout};

/// Together these must be shorter than the time for which a founder listens (`forming/clearance.rs`).
const INTERVAL: Duration = Duration::from_secs(1);
const CALL_TIMEOUT: Duration = Duration::from_secs(2);

impl NodeControl {
    /// Runs until it is dropped. Only voters call, so that the calls don't multiply with the cluster's size.
    pub(crate) async fn call_roll(self: Arc<Self>, dial: Arc<dyn Dial>) {
        let Ok(member) = self.member() else { return };
        loop {
            let own = self.founding.hello();
            let servers = missing_servers(member, &own, &self.address_book.all());
            let calls: Vec<_> = servers
                .iter()
                .map(|(server, absence)| timeout(CALL_TIMEOUT, self.call(server, *absence, &own, &*dial)))
                .collect();
            let found = join_all(calls).await;
            member.rivals.found.send_replace(found.into_iter().flatten().flatten().collect());
            sleep(INTERVAL).await;
        }
    }

    /// Invites an empty node that would otherwise found a store. Returns the problem if a stranger answers.
    async fn call(&self, server: &str, absence: Absence, own: &Hello, dial: &dyn Dial) -> Option<String> {
        match self.peers.control(server).ok()?.hello().await {
            Ok(hello) if needs_invitation(&hello, own.levels.marked) => {
                // The same node for every voter. The nodes of its other disks follow it.
                let coordinator = self.peers.control(hello.peers.first()?).ok()?;
                coordinator.invite(own.address.clone()).await.ok()?;
                tracing::info!(
                    "invited the empty node at {server}, where a member is missing or which --join or --peers names"
                );
                None
            }
            Err(ControlError::Denied(why)) if why == OTHER_CLUSTER => {
                if absence != Absence::Named {
                    // The ping is refused, but tells that store that it has a member's address.
                    let _ = timeout(CALL_TIMEOUT / 2, dial.storage(NodeId(0), server).usage()).await;
                }
                Some(format!(
                    "a different store answers at {server}: keep clients away from it. Mount that server's disk, or copy out what was \
                 written there and restart it with empty directories. If it is meant to be separate, give it another secret, or \
                 an address that no member had and no --join or --peers names"
                ))
            }
            Err(ControlError::Denied(why)) if absence == Absence::Member => Some(format!(
                "the server at {server} refuses this cluster's calls, and may be a different store: {why}"
            )),
            Ok(_) | Err(_) => None,
        }
    }
}

/// Why a server is called.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Absence {
    /// It has a member that missed its last ping, or that gets no pings because it stores no data.
    Member,
    /// It has no member, but a lost node was there. A first node may return days after it was given up.
    Lost,
    /// Only this node's settings name it, perhaps by mistake, which must not stop a store there.
    Named,
}

fn missing_servers(member: &Member, own: &Hello, known: &[String]) -> BTreeMap<String, Absence> {
    let Some(view) = member.views.latest().filter(|_| member.report.voters().contains(&own.node)) else {
        return BTreeMap::new();
    };
    let server = |address: &str| NodeAddress::parse(address).process().unwrap_or_default().to_owned();
    let lost = view.nodes().iter().filter(|(_, record)| record.state == NodeState::Lost);
    let mut servers: BTreeMap<_, _> = known.iter().map(|address| (server(address), Absence::Named)).collect();
    servers.extend(lost.map(|(_, record)| (server(&record.info.address), Absence::Lost)));
    for (node, record) in view.nodes().iter().filter(|(_, record)| record.takes_part()) {
        let (at, silence) = (server(&record.info.address), member.report.silent_for(*node));
        if silence.is_none_or(|time| !time.is_zero()) {
            servers.insert(at, Absence::Member);
        } else if servers.get(&at) != Some(&Absence::Member) {
            servers.remove(&at);
        }
    }
    servers.remove("");
    servers.remove(&server(&own.address));
    servers
}

fn needs_invitation(hello: &Hello, level: FormatLevel) -> bool {
    let is_callable = level >= FormatLevel::Five || NodeAddress::parse(&hello.address).disk().is_none();
    hello.stage == JoinStage::Empty && founds_alone(&hello.peers) && is_callable
}
