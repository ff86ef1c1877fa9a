//! Bits of shards that flip on their disks.

use super::kinds::below;
use crate::world::Cluster;
use crate::world::coding::Coding;
use crate::world::machine::DIR;
use esker_env::{Disk as _, Random as _, SeededRandom, SimDisk, read_file};
use esker_index::records::StripeRecord;
use esker_storage::decode_records;
use esker_storage::format::Record;
use esker_storage::format::record::{HEADER_BYTES, checksum_bytes};
use esker_storage::scan::DataState;
use esker_types::BlobId;
use std::path::Path;

/// Damages a shard of a stripe in use, unless all have as much damage as they survive, counting a wipe that may come.
pub(super) fn strike(cluster: &Cluster, random: &SeededRandom) {
    let watch = &cluster.plan.watch;
    let wipes = usize::from(cluster.scale.features.coding.as_ref().is_some_and(Coding::may_wipe));
    let survives = |stripe: &StripeRecord| {
        let rotten = stripe.shards.iter().filter(|shard| watch.is_rotten(shard.data));
        rotten.count() + wipes < stripe.code.parity()
    };
    let shards = watch.stripes_in_use().into_iter().filter(survives).flat_map(|stripe| stripe.shards);
    let shards: Vec<_> = shards.collect();
    let Some(shard) = shards.get(below(random, shards.len())) else { return };
    let Some(machine) = cluster.machines.iter().find(|machine| machine.node() == shard.node) else { return };
    if flip(&machine.disk(), shard.blob(), random).is_some() {
        cluster.note(format_args!("--- {:?} rots on {}", shard.data, machine.name));
        watch.note_rotten(shard.data);
    }
}

/// Flips a bit in the newest intact fragment of a blob. None if there is none, or the disk fails.
fn flip(disk: &SimDisk, blob: BlobId, random: &SeededRandom) -> Option<()> {
    let dir = Path::new(DIR).join("segments");
    let mut paths: Vec<_> = disk.list(&dir).ok()?.into_iter().map(|entry| dir.join(entry.name)).collect();
    paths.sort();
    paths.iter().rev().find_map(|path| {
        let segment = decode_records(&read_file(disk, path, u64::MAX).ok()??).ok()?;
        segment.records.iter().find_map(|(entry, state)| match entry.record {
            Record::Fragment(fragment) if fragment.blob == blob && *state == DataState::Whole => {
                let length = u64::from(fragment.length);
                let data = entry.offset + HEADER_BYTES as u64 + checksum_bytes(length);
                disk.flip_bits(path, data + random.below(length), 1 << random.below(8)).ok()
            }
            _ => None,
        })
    })
}
