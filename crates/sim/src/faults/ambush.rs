//! Kills gateways while they commit a step of a job. A step takes milliseconds, so random faults rarely hit one.

use crate::world::gateway::Gateway;
use async_trait::async_trait;
use esker_env::Random as _;
use esker_index::command::{
    CommandBody, EncryptionCommand, Guard, ImportCommand, ThinCommand, UndoCommand, VersionCommand,
};
use esker_index::outcome::{Outcome, Refusal};
use esker_rpc::testing::MetadataDelegate;
use esker_rpc::{Metadata, MetadataError, Proposal};
use esker_types::GroupId;
use std::sync::{Arc, PoisonError};
use std::time::Duration;

/// The kill comes up to so long after the proposal: before it is sent, while it is replicated, or in the next step.
const DELAY_MILLIS_MAX: u64 = 30;

/// The metadata layer of a gateway whose jobs are watched.
pub struct Ambush {
    /// The real one.
    pub metadata: Arc<dyn Metadata>,
    /// The gateway to kill.
    pub gateway: Arc<Gateway>,
}

#[async_trait]
impl MetadataDelegate for Ambush {
    fn inner(&self) -> &dyn Metadata {
        &*self.metadata
    }

    async fn propose(&self, group: GroupId, proposal: Proposal) -> Result<Outcome, MetadataError> {
        let Gateway { random, time, kill_at, .. } = &*self.gateway;
        let command = proposal.body.unguarded();
        if let CommandBody::Thin(ThinCommand::ChangeThinning(change)) = command
            && self.gateway.plan.erased.forbids_passes(change.bucket)
        {
            return Ok(Err(Refusal::JobChanged));
        }
        let is_task = proposal.body.guards().iter().any(|guard| matches!(guard, Guard::BatchTask { .. }));
        let strikes = match command {
            _ if is_task => random.chance(1, 8),
            CommandBody::Undo(UndoCommand::UndoBatch(_))
            | CommandBody::Version(VersionCommand::RemoveVersions(_))
            | CommandBody::Import(ImportCommand::FinishFilling(_))
            | CommandBody::Encryption(EncryptionCommand::Rewrap(_)) => random.chance(1, 3),
            CommandBody::Encryption(_) | CommandBody::Import(_) => random.chance(1, 30),
            CommandBody::Thin(ThinCommand::RewriteVersions(_)) => random.chance(1, 10),
            _ => false,
        };
        if strikes {
            let at = time.elapsed() + Duration::from_millis(random.below(DELAY_MILLIS_MAX));
            let event = match command {
                CommandBody::Import(_) => "gateway killed in an import",
                CommandBody::Thin(_) => "gateway killed in a rewrite",
                _ => "gateway killed in a job",
            };
            kill_at.lock().unwrap_or_else(PoisonError::into_inner).get_or_insert((at, event));
        }
        self.metadata.propose(group, proposal).await
    }
}
