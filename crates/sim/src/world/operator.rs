//! An operator: tells the cluster what is to become of its nodes, and finishes upgrades.

use super::clock::{SimClock, SimTime};
use super::gateway::{Gateway, PAUSE, reach};
use super::link::network;
use super::plan::Plan;
use crate::faults::below;
use crate::scenarios;
use crate::trace::Trace;
use esker_env::{Random as _, SeededRandom};
use esker_index::command::RaiseLevel;
use esker_rpc::grpc::RemoteControl;
use esker_rpc::transport::Network;
use esker_rpc::{AdminApi as _, AdminRequest, ControlError, Metadata as _, Proposal};
use esker_types::{FormatLevel, GroupId, NodeId};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::mpsc;

/// How long an order may take to be applied.
const LIFETIME: Duration = Duration::from_secs(5);

/// Carries out orders until nobody gives any more, and runs the scenarios. One process does both, since each costs time in
/// every step.
///
/// # Errors
/// Never.
pub async fn run(mut orders: mpsc::UnboundedReceiver<AdminRequest>, host: Arc<Gateway>) -> turmoil::Result {
    let (reach, operator) = (reach(&host)?, Operator::new(host.clone()));
    let obey = async {
        while let Some(request) = orders.recv().await {
            // A replacement is refused until the old node has been silent for a while, and the others have its data.
            while operator.ask(&request).await.is_err() && matches!(request, AdminRequest::Replace(..)) {
                tokio::time::sleep(5 * PAUSE).await;
            }
        }
    };
    tokio::join!(obey, scenarios::run(&host, &reach));
    Ok(())
}

/// Makes the calls of `esker admin`.
pub struct Operator {
    host: Arc<Gateway>,
    network: Network,
}

impl Operator {
    /// One with connections of its own, on the current runtime.
    pub fn new(host: Arc<Gateway>) -> Operator {
        let network = network(host.plan.cluster(), NodeId(0), Arc::new(SimClock::new(host.time.clone())));
        Operator { host, network }
    }

    /// Asks one node after another until one decides.
    ///
    /// # Errors
    /// Its refusal.
    pub async fn ask(&self, request: &AdminRequest) -> Result<String, ControlError> {
        loop {
            let members = self.host.plan.members.borrow().clone();
            let (_, address) = &members[below(&self.host.random, members.len())];
            let control =
                RemoteControl::new(&self.network, NodeId(0), address).expect("machines have good addresses");
            let answer = control.operate(request.clone()).await;
            self.host.note(format_args!("operator: {request:?} at {address}: {answer:?}"));
            if !matches!(answer, Err(ControlError::Unavailable(_) | ControlError::Denied(_))) {
                return answer;
            }
            tokio::time::sleep(PAUSE).await;
        }
    }
}

/// Raises the format level with the command that a new cluster and `esker admin upgrade finish` use, and retries until it is
/// acknowledged.
///
/// # Errors
/// Never.
pub async fn raise_level(
    level: FormatLevel,
    plan: Arc<Plan>,
    time: SimTime,
    trace: Trace,
    random: SeededRandom,
) -> turmoil::Result {
    let network = network(plan.cluster(), NodeId(random.u64()), Arc::new(SimClock::new(time.clone())));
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
