//! Looks up which blobs are coded.

use esker_index::query::{GetStripes, GetTopology};
use esker_index::records::StripeRecord;
use esker_rpc::{MetadataError, Proposer};
use esker_types::{BlobId, FormatLevel, GroupId};
use std::collections::BTreeMap;

/// The group whose format level decides. All others have stripes from their beginning.
const GROUP: GroupId = GroupId::DIRECTORY;

/// The stripe rows of the index. Cheap to clone.
///
/// **Architecture Invariant:** "not coded" is never concluded from a view or from the format level that this process
/// remembers. Either may be stale, and a blob whose replicas were deleted after coding would then be taken for lost.
#[derive(Clone, Debug)]
pub struct StripeRows {
    proposer: Proposer,
}

impl StripeRows {
    /// The rows that this proposer reads.
    pub fn new(proposer: Proposer) -> StripeRows {
        StripeRows { proposer }
    }

    /// The stripe row of each blob, in order; none for a blob that is not coded. Linearizable, so it always costs a query.
    ///
    /// A blob may be coded right after the answer. To conclude that it is lost, call this after its replicas were missed.
    pub async fn coded(&self, blobs: &[BlobId]) -> Result<Vec<Option<StripeRecord>>, MetadataError> {
        if blobs.is_empty() || !self.are_supported().await? {
            return Ok(vec![None; blobs.len()]);
        }
        let mut by_group = BTreeMap::<GroupId, Vec<usize>>::new();
        for (at, blob) in blobs.iter().enumerate() {
            by_group.entry(blob.data.group()).or_default().push(at);
        }
        let mut rows = vec![None; blobs.len()];
        for (&group, positions) in &by_group {
            for batch in positions.chunks(GetStripes::BLOBS_MAX) {
                let answer = self
                    .proposer
                    .ask(group, GetStripes { blobs: batch.iter().map(|at| blobs[*at]).collect() })
                    .await?;
                if answer.len() != batch.len() {
                    let why = format!("it returned {} stripe rows for {} blobs", answer.len(), batch.len());
                    return Err(MetadataError::Failed(why));
                }
                batch.iter().zip(answer).for_each(|(at, row)| rows[*at] = row);
            }
        }
        Ok(rows)
    }

    /// [`coded`](Self::coded) for one blob.
    pub async fn row(&self, blob: BlobId) -> Result<Option<StripeRecord>, MetadataError> {
        Ok(self.coded(&[blob]).await?.pop().flatten())
    }

    /// Whether the index is at a format level that has stripes, and so understands queries about them. Linearizable.
    pub async fn are_supported(&self) -> Result<bool, MetadataError> {
        if self.proposer.level(GROUP) < FormatLevel::Five {
            // Any answer brings the known level up to date, and every release answers this query from one row.
            self.proposer.ask(GROUP, GetTopology { newer_than: u64::MAX }).await?;
        }
        Ok(self.proposer.level(GROUP) >= FormatLevel::Five)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use async_trait::async_trait;
    use esker_index::outcome::Outcome;
    use esker_index::query::{Answer, Query};
    use esker_rpc::testing::sample;
    use esker_rpc::{Metadata, Proposal};
    use esker_types::{Code, DataId};
    use std::sync::Arc;
    use std::sync::atomic::{AtomicBool, Ordering};

    /// A group in which every blob is coded if the level allows it. Its level is known only after an answer.
    struct Group {
        level: FormatLevel,
        answered: AtomicBool,
    }

    #[async_trait]
    impl Metadata for Group {
        async fn propose(&self, _: GroupId, _: Proposal) -> Result<Outcome, MetadataError> {
            unreachable!("rows are only read")
        }

        async fn query(&self, _: GroupId, query: Query) -> Result<Answer, MetadataError> {
            self.answered.store(true, Ordering::Relaxed);
            let Query::GetStripes(GetStripes { blobs }) = query else { return Ok(Answer::GetTopology(None)) };
            assert!(self.level >= FormatLevel::Five && blobs.len() <= GetStripes::BLOBS_MAX);
            let row = StripeRecord {
                length: 1,
                code: Code::new(1, 1).unwrap(),
                digest: [0; 16],
                shards: Vec::new(),
            };
            Ok(Answer::GetStripes(vec![Some(row); blobs.len()]))
        }

        fn leads(&self, _: GroupId) -> bool {
            false
        }

        fn level(&self, _: GroupId) -> FormatLevel {
            if self.answered.load(Ordering::Relaxed) { self.level } else { FormatLevel::One }
        }
    }

    #[tokio::test]
    async fn a_stale_level_hides_no_stripe_and_an_old_group_is_not_asked_for_any() {
        let blobs: Vec<_> = (0..2500).map(|chunk| BlobId { data: DataId::new(1, GROUP, 1), chunk }).collect();
        for (level, coded) in [(FormatLevel::Four, 0), (FormatLevel::Five, blobs.len())] {
            let group = Arc::new(Group { level, answered: AtomicBool::new(false) });
            let proposer = sample::proposer(group, sample::clock());
            let rows = StripeRows::new(proposer).coded(&blobs).await.unwrap();
            assert_eq!((rows.len(), rows.iter().flatten().count()), (blobs.len(), coded));
        }
    }
}
