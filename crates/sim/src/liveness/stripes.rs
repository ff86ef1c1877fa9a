//! When nothing fails any more, every blob that may be coded gets a complete stripe of the cluster's code, and drains end.

use super::{End, PAUSE, REST_LIMIT, eventually, text};
use crate::scenarios::erasure::next_run_at;
use crate::watch::Watch;
use crate::world::gateway::Reach;
use crate::world::operator::Operator;
use esker_cluster::stripe::{layout_of, read_shard, stripe_of};
use esker_cluster::{ClusterView, planning};
use esker_index::command::{CommandBody, SetErasure};
use esker_index::query::{ErasureStatus, GetErasureStatus, ListStaged, ListStripes};
use esker_index::records::{ShardRef, StripeRecord};
use esker_rpc::AdminRequest;
use esker_types::{BlobId, ErasureMode, GroupId, NodeId, NodeRole, NodeState, Timestamp};
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// More stripes than any simulation makes.
const STRIPES_MAX: usize = 100_000;
/// The replicas of a placement group.
const REPLICAS: usize = 3;
/// Scrubbing finds a rotten shard, and a worker replaces it, within this time.
const ROT_LIMIT: Duration = Duration::from_secs(100);

/// The stripe rows of all groups.
pub(super) async fn rows(reach: &Reach) -> Result<BTreeMap<BlobId, StripeRecord>, String> {
    let all = ListStripes { after: None, data: None, limit: STRIPES_MAX };
    let rows = reach.session.ask_groups(all).await.map_err(text)?;
    Ok(rows.into_iter().flatten().collect())
}

/// A shard of these blobs that is missing or misplaced, if there is any (erasure 1).
pub(super) async fn flaw(reach: &Reach, blobs: &BTreeMap<BlobId, u64>) -> Result<Option<String>, String> {
    let view = reach.views.refresh().await.map_err(text)?;
    let topology = view.stripe_topology(|_| false);
    let mut wanted = BTreeMap::<NodeId, Vec<(BlobId, BlobId, u64)>>::new();
    for (blob, stripe) in rows(reach).await?.iter().filter(|(blob, _)| blobs.contains_key(blob)) {
        let nodes: Vec<NodeId> = stripe.shards.iter().map(|shard| shard.node).collect();
        let is_present = nodes.iter().all(|node| view.present(*node).is_some());
        if stripe.length != blobs[blob] || !is_present || !topology.is_spread(stripe.code, &nodes) {
            return Ok(Some(format!("{blob:?} of {} bytes has the stripe {stripe:?}", blobs[blob])));
        }
        let length = layout_of(stripe).map_err(text)?.shard_length() as u64;
        for shard in &stripe.shards {
            wanted.entry(shard.node).or_default().push((*blob, shard.blob(), length));
        }
    }
    for (node, wanted) in wanted {
        let shards: Vec<BlobId> = wanted.iter().map(|(_, shard, _)| *shard).collect();
        let found = reach.nodes.get(&view, node).map_err(text)?.stat(&shards).await.map_err(text)?;
        let lacking = wanted.iter().zip(found).find(|((.., length), found)| *found != Some(*length));
        if let Some(((blob, shard, length), found)) = lacking {
            return Ok(Some(format!(
                "{node} has {found:?} of {length} bytes of {shard:?}, a shard of {blob:?}"
            )));
        }
    }
    Ok(None)
}

/// Reads the chosen shards of these blobs, and returns one that does not have its stripe's bytes, if there is any.
pub(super) async fn wrong_shard(
    reach: &Reach,
    blobs: &BTreeMap<BlobId, u64>,
    is_chosen: impl Fn(&ShardRef) -> bool,
) -> Result<Option<String>, String> {
    let view = &reach.views.refresh().await.map_err(text)?;
    for (blob, row) in rows(reach).await?.iter().filter(|(blob, _)| blobs.contains_key(blob)) {
        let stripe = &stripe_of(*blob, row).map_err(text)?;
        let chosen = row.shards.iter().enumerate().filter(|(_, shard)| is_chosen(shard));
        let reads = chosen.map(async |(number, shard)| {
            let read = read_shard(&reach.nodes, view, *shard, stripe, number).await;
            read.err().map(|error| format!("{shard:?}, a shard of {blob:?}: {error}"))
        });
        if let Some(wrong) = futures::future::join_all(reads).await.into_iter().flatten().next() {
            return Ok(Some(wrong));
        }
    }
    Ok(None)
}

/// Waits until no stripe of these blobs names a rotten shard. It reads none meanwhile, which would tell its node of the damage.
pub(super) async fn rot_is_repaired(
    reach: &Reach,
    blobs: &BTreeMap<BlobId, u64>,
    watch: &Watch,
) -> Result<(), String> {
    let is_rotten = |shard: &ShardRef| watch.is_rotten(shard.data);
    let replaced = eventually(ROT_LIMIT, 4 * PAUSE, async || {
        let rows = rows(reach).await?;
        let is_damaged =
            rows.iter().any(|(blob, row)| blobs.contains_key(blob) && row.shards.iter().any(is_rotten));
        Ok(is_damaged.then(String::new))
    });
    if replaced.await.is_ok() {
        return Ok(());
    }
    // Compaction may have copied a shard just before it rotted.
    wrong_shard(reach, blobs, is_rotten)
        .await?
        .map_or(Ok(()), |wrong| Err(format!("this is still rotten: {wrong}")))
}

/// Starts an `erasure run`, and waits until each blob has the code that its length allows (erasure 3, 19, 20).
pub(super) async fn run_ends(
    reach: &Reach,
    blobs: &BTreeMap<BlobId, u64>,
    End { time, scale, .. }: &End<'_>,
) -> Result<(), String> {
    let last = reach.views.latest().ok_or("the topology is unknown")?.erasure().settings.run_at;
    let run_at = Some(next_run_at(&reach.session, last));
    propose(reach, SetErasure { run_at, ..SetErasure::default() }.into()).await?;
    eventually(REST_LIMIT, 4 * PAUSE, async || {
        let view = reach.views.refresh().await.map_err(text)?;
        // `auto` means replicas for three machines, unless each has several disks (erasure 2).
        let present = view.nodes().iter().filter(|(node, _)| view.present(*node).is_some());
        let hosts: BTreeSet<&String> = present.map(|(_, record)| &record.info.host).collect();
        let may_replicate = scale.features.disks_per_process > 1
            && hosts.len() == 3
            && view.erasure().settings.mode == ErasureMode::Auto;
        let Some(code) = view.code() else {
            return Ok((!may_replicate).then(|| "no code fits the nodes".to_owned()));
        };
        let rows = rows(reach).await?;
        let mut codes = blobs
            .iter()
            .map(|(blob, length)| (blob, code.for_length(*length), rows.get(blob).map(|stripe| stripe.code)));
        // Background coding waits for the date of data that was written during a jump (`docs/clocks.md`).
        let waits = |blob: &BlobId| time.is_far_ahead(Timestamp::from_millis(blob.data.millis()));
        let behind = codes.find(|(blob, wanted, found)| wanted != found && !(found.is_none() && waits(blob)));
        Ok(behind.map(|(blob, wanted, found)| format!("{blob:?} has the code {found:?}, not {wanted:?}")))
    })
    .await
}

/// Drains the node with the most shards, if the others can take them, and waits until nothing names it.
pub(super) async fn drain_ends(reach: &Reach, operator: &Operator) -> Result<(), String> {
    let statuses = async || reach.session.ask_groups(GetErasureStatus).await.map_err(text);
    let (view, before) = (reach.views.refresh().await.map_err(text)?, statuses().await?);
    let codes = before.iter().flat_map(|status| &status.codes).map(|(code, _)| *code).chain(view.code());
    let needed = codes.map(esker_types::Code::width).fold(REPLICAS, usize::max);
    let fullest = shards_by_node(&before).into_iter().filter(|(node, _)| view.present(*node).is_some());
    let Some((node, _)) = fullest.max_by_key(|(_, shards)| *shards).filter(|_| active(&view) > needed) else {
        return Ok(());
    };
    operator.ask(&AdminRequest::Drain(node)).await.map_err(text)?;
    eventually(REST_LIMIT, 4 * PAUSE, async || {
        let view = reach.views.refresh().await.map_err(text)?;
        let shards = shards_by_node(&statuses().await?).remove(&node);
        let is_empty = shards.is_none() && planning::holds_no_placement(&view, node);
        Ok((!is_empty).then(|| format!("the drain of {node}, with {shards:?} shards")))
    })
    .await?;
    reach.session.oracle.saw("node with shards drained");
    Ok(())
}

fn shards_by_node(statuses: &[ErasureStatus]) -> BTreeMap<NodeId, u64> {
    let mut counts = BTreeMap::new();
    for (node, shards) in statuses.iter().flat_map(|status| &status.nodes) {
        *counts.entry(*node).or_default() += shards.count;
    }
    counts
}

/// The nodes that can take shards, which those of index disks can't.
fn active(view: &ClusterView) -> usize {
    let records = view.nodes().iter().map(|(_, record)| record);
    records.filter(|it| it.state == NodeState::Active && it.info.roles.has(NodeRole::Storage)).count()
}

/// Staged data, if there is any.
pub(super) async fn staged(reach: &Reach) -> Result<Option<String>, String> {
    let all = ListStaged { before: Timestamp(u64::MAX), after: None, limit: 1 };
    let staged = reach.session.ask_groups(all).await.map_err(text)?;
    Ok(staged.iter().flatten().next().map(|data| format!("{data:?} is staged")))
}

async fn propose(reach: &Reach, body: CommandBody) -> Result<(), String> {
    let proposed = reach.session.objects.metadata.propose(GroupId::DIRECTORY, body, None).await;
    proposed.map(drop).map_err(|error| format!("{error:?} when all was well"))
}
