//! Recovers a coded blob of which a reader got wrong bytes, and has the wrong shards rebuilt.
//!
//! A shard that matches its node's checksums looks intact there, so a damage report would be dismissed. Instead a worker is
//! told which shards to replace. Nothing is deleted here: replaced shards become garbage (erasure 13).

use super::{is_gone, is_miss, read_shard, stripe_of, too_few_shards};
use crate::nodes::StorageNodes;
use crate::telemetry::SHARDS_REPLACED_TOTAL;
use crate::view::ClusterView;
use bytes::Bytes;
use esker_erasure::{JoinError, Stripe, join};
use esker_index::records::StripeRecord;
use esker_rpc::{BlobCheck, StorageError, StripeOutcome, StripeTask};
use esker_types::BlobId;
use futures::future::join_all;
use std::collections::BTreeSet;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use tracing::Instrument as _;

/// Most repairs that are awaited at a time. Beyond that, the next reader of the blob asks again.
const REPAIRS_MAX: usize = 16;

/// Joins stripes by their digests. Clones share their repairs.
#[derive(Clone)]
pub(crate) struct StripeRecoverer {
    nodes: Arc<StorageNodes>,
    repairing: Arc<Mutex<BTreeSet<BlobId>>>,
}

impl StripeRecoverer {
    pub(crate) fn new(nodes: Arc<StorageNodes>) -> StripeRecoverer {
        StripeRecoverer { nodes, repairing: Arc::default() }
    }

    /// The blob, if the row's shards give it and it passes the check. Does not wait for the repair.
    pub(crate) async fn recover(
        &self,
        view: &ClusterView,
        blob: BlobId,
        record: &StripeRecord,
        check: &BlobCheck,
    ) -> Result<Bytes, StorageError> {
        let stripe = stripe_of(blob, record)?;
        let shards = record.shards.iter().enumerate();
        let reads = shards.map(|(number, shard)| read_shard(&self.nodes, view, *shard, &stripe, number));
        let (mut found, mut wrong, mut errors) = (Vec::new(), Vec::new(), Vec::new());
        for (number, read) in join_all(reads).await.into_iter().enumerate() {
            match read {
                Ok(bytes) => found.push((number, bytes)),
                Err(_) if is_gone(view, record.shards[number].node) => errors.push(StorageError::NotFound),
                Err(error) => {
                    wrong.extend(is_miss(&error).then_some(number));
                    errors.push(error);
                }
            }
        }
        let joined = esker_env::spawn_blocking(move || join_shards(&stripe, &found)).await;
        let (bytes, forged) = match joined? {
            Ok(joined) => joined,
            Err(error @ JoinError::CheckFailed(_)) => return Err(StorageError::Failed(error.to_string())),
            Err(_) => return Err(too_few_shards(record, &errors)),
        };
        if !check(bytes.clone()) {
            return Err(StorageError::Corrupt("the stripe was coded from wrong bytes".to_owned()));
        }
        wrong.extend(forged);
        wrong.sort_unstable();
        self.repair(view, blob, record, &wrong);
        Ok(bytes)
    }

    /// Has the node of the first wrong shard rebuild all of them in place.
    fn repair(&self, view: &ClusterView, blob: BlobId, record: &StripeRecord, wrong: &[usize]) {
        let Some(node) = wrong.first().map(|number| record.shards[*number].node) else { return };
        let Ok(worker) = self.nodes.worker(view, node) else { return };
        {
            let mut repairing = self.repairing();
            if repairing.len() == REPAIRS_MAX || !repairing.insert(blob) {
                return;
            }
        }
        let replace = wrong.iter().filter_map(|number| u8::try_from(*number).ok()).collect();
        let task = StripeTask::repair(blob, record.clone(), replace);
        let (this, shards) = (self.clone(), task.replace.clone());
        let repair = async move {
            match worker.change(vec![task]).await.as_deref() {
                Ok([StripeOutcome::Done]) => {
                    metrics::counter!(SHARDS_REPLACED_TOTAL).increment(shards.len() as u64);
                    tracing::warn!(?blob, ?shards, "replaced shards that had wrong bytes");
                }
                Ok([StripeOutcome::Superseded]) => {}
                outcome => tracing::warn!(%node, ?blob, ?shards, ?outcome, "could not replace wrong shards"),
            }
            this.repairing().remove(&blob);
        };
        tokio::spawn(repair.in_current_span());
    }

    fn repairing(&self) -> MutexGuard<'_, BTreeSet<BlobId>> {
        self.repairing.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// The blob, and the numbers of the shards that are wrong although they match their own trailers.
fn join_shards(stripe: &Stripe, shards: &[(usize, Bytes)]) -> Result<(Bytes, Vec<usize>), JoinError> {
    let shards: Vec<_> = shards.iter().map(|(number, bytes)| (*number, &bytes[..])).collect();
    let mut buffer = vec![0; stripe.layout.buffer_length()];
    let joined = join(stripe, &shards, &mut buffer)?;
    buffer.truncate(stripe.layout.length());
    Ok((buffer.into(), joined.wrong.into_iter().map(|at| shards[at].0).collect()))
}
