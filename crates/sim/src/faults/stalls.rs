//! Commands about stripes that are late, lost or repeated, and late rewrites. Each takes milliseconds, so random faults rarely hit one.

use async_trait::async_trait;
use esker_env::Random;
use esker_index::command::{CommandBody, ErasureCommand, ThinCommand};
use esker_index::outcome::{Outcome, Refusal};
use esker_rpc::testing::MetadataDelegate;
use esker_rpc::{Metadata, MetadataError, Proposal};
use esker_types::{GroupId, RequestId};
use std::sync::Arc;
use std::time::Duration;
use tokio::time::sleep;

const STALL_MILLIS_MAX: u64 = 3_000;

/// The metadata layer of a process whose commands about stripes and rewrites are disturbed.
pub struct Stalls {
    /// The real one.
    pub metadata: Arc<dyn Metadata>,
    /// Chooses the commands.
    pub random: Arc<dyn Random>,
}

impl Stalls {
    /// Proposes the same command under the same deadline, as a request of its own.
    async fn propose_copy(&self, group: GroupId, proposal: &Proposal) {
        let copy = Proposal { request: RequestId(self.random.uuid_v4()), ..proposal.clone() };
        // Nobody waits for its outcome.
        let _ = self.metadata.propose(group, copy).await;
    }
}

#[async_trait]
impl MetadataDelegate for Stalls {
    fn inner(&self) -> &dyn Metadata {
        &*self.metadata
    }

    async fn propose(&self, group: GroupId, proposal: Proposal) -> Result<Outcome, MetadataError> {
        match proposal.body.unguarded() {
            CommandBody::Erasure(ErasureCommand::SetStripes(_)) => match self.random.below(12) {
                0 => sleep(Duration::from_millis(self.random.below(STALL_MILLIS_MAX))).await,
                // The worker hears only the refusal of the second copy, while its shards are in use (erasure 13).
                1..4 => self.propose_copy(group, &proposal).await,
                _ => {}
            },
            // Its version or its base may be removed or encrypted meanwhile, or the setting changed (thin 2, 10).
            CommandBody::Thin(ThinCommand::RewriteVersions(_)) if self.random.chance(1, 12) => {
                sleep(Duration::from_millis(self.random.below(STALL_MILLIS_MAX))).await;
            }
            // Most uploads can't renew the date of their staged data, as if their gateway had stalled (erasure 37).
            CommandBody::Erasure(ErasureCommand::StageStripes(stage))
                if stage.stripes.stripes.is_empty() && !stage.data.millis().is_multiple_of(5) =>
            {
                return Ok(Err(Refusal::Expired));
            }
            // A late copy is refused, and must leave the upload alone (erasure 36).
            CommandBody::Erasure(ErasureCommand::StageStripes(_)) => {
                let outcome = self.metadata.propose(group, proposal.clone()).await?;
                self.propose_copy(group, &proposal).await;
                return Ok(outcome);
            }
            _ => {}
        }
        self.metadata.propose(group, proposal).await
    }
}
