//! An operator: tells the cluster what is to become of its nodes, and finishes upgrades.

use super::clock::{SimClock, SimTime};
use super::gateway::{Gateway, PAUSE, reach};
use super::link::network;
use super::plan::Plan;
use super::traffic::Traffic;
use crate::scenarios;
use crate::trace::Trace;
use esker_env::{Random as _, SeededRandom};
use esker_index::command::{RaiseLevel, SetNodeState};
use esker_objects::Objects;
use esker_objects::metadata::ProposeError;
use esker_rpc::{Metadata as _, Proposal};
use esker_types::{FormatLevel, GroupId, NodeId, NodeState};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::mpsc;

/// How long an order may take to be applied.
const LIFETIME: Duration = Duration::from_secs(5);

/// Carries out orders until nobody gives any more, and runs the scenarios. One process does both, since each costs time in
/// every step.
///
/// # Errors
/// Never, in a simulation whose secret is long enough.
pub async fn run(
    orders: mpsc::UnboundedReceiver<(NodeId, NodeState)>,
    host: Arc<Gateway>,
) -> turmoil::Result {
    let session = reach(&host)?.session;
    tokio::join!(obey(orders, &host, &session.objects), scenarios::run(&host, &session));
    Ok(())
}

async fn obey(mut orders: mpsc::UnboundedReceiver<(NodeId, NodeState)>, host: &Gateway, objects: &Objects) {
    while let Some((node, state)) = orders.recv().await {
        loop {
            let answer =
                objects.metadata.propose(GroupId::DIRECTORY, SetNodeState { node, state }.into(), None).await;
            host.note(format_args!("operator: {node} is to be {state:?}: {answer:?}"));
            if matches!(answer, Ok(_) | Err(ProposeError::Refused(_))) {
                break;
            }
            tokio::time::sleep(PAUSE).await;
        }
    }
}

/// Raises the format level with the command that a new cluster and `esker admin upgrade finish` use, and retries until it is
/// acknowledged.
///
/// # Errors
/// Never, in a simulation whose secret is long enough.
pub async fn raise_level(
    level: FormatLevel,
    plan: Arc<Plan>,
    time: SimTime,
    trace: Trace,
    random: SeededRandom,
) -> turmoil::Result {
    let network = network(NodeId(random.u64()), Arc::new(SimClock::new(time.clone())), Traffic::default())?;
    let metadata = plan.remote(&network);
    loop {
        let proposal = Proposal::new(RaiseLevel { level }.into(), LIFETIME, &*metadata.clock(), &random);
        let answer = metadata.propose(GroupId::DIRECTORY, proposal).await;
        trace.note(time.elapsed(), format_args!("operator: the format level is to be {level}: {answer:?}"));
        if matches!(answer, Ok(Ok(_))) {
            return Ok(());
        }
        tokio::time::sleep(PAUSE).await;
    }
}
