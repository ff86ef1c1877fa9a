//! Stripes, their shards and counters, and staged data.

use super::{State, ensure};
use crate::keys::{self, RowKind};
use crate::records::{DataRecord, Record, StripeRecord, Tally};
use crate::rows::ReadRows;
use crate::store::{erasure, records_under};
use esker_types::{BlobId, DataId, FormatLevel};
use std::collections::BTreeMap;

type Stripes = BTreeMap<BlobId, StripeRecord>;

pub(super) fn check(state: &State, rows: &dyn ReadRows) -> Result<(), String> {
    let stripes: Stripes = read(rows, RowKind::Stripe, keys::split_stripe)?;
    let ever_on = erasure(rows).map_err(|e| e.to_string())?.ever_on;
    let are_expected = ever_on && state.group.level >= FormatLevel::Five;
    ensure(stripes.is_empty() || are_expected, || "there are stripes that nobody would look for".into())?;
    stripes_have_their_data(state, &stripes)?;
    shards_are_named_exactly_once(state, &stripes)?;
    counters_agree(rows, &stripes)?;
    staged_data_is_listed(state, rows, &stripes)
}

fn read<K: Ord, T: Record>(
    rows: &dyn ReadRows,
    kind: RowKind,
    split: impl Fn(&[u8]) -> Option<K>,
) -> Result<BTreeMap<K, T>, String> {
    Ok(records_under(rows, kind.tag(), split).map_err(|e| e.to_string())?.into_iter().collect())
}

/// Every stripe is whole, and none outlives its data's row.
fn stripes_have_their_data(state: &State, stripes: &Stripes) -> Result<(), String> {
    stripes.iter().try_for_each(|(blob, stripe)| {
        ensure(stripe.is_well_formed(*blob), || format!("the stripe of {blob:?} is malformed: {stripe:?}"))?;
        match state.data.get(&blob.data) {
            Some(DataRecord::Held) => Ok(()),
            Some(DataRecord::Staged { length, .. }) if stripe.fits(blob.chunk, *length) => Ok(()),
            row => Err(format!("{blob:?} has a stripe of {} bytes, but its data is {row:?}", stripe.length)),
        }
    })
}

/// A shard's row names a blob exactly while that blob's stripe names the shard. Afterwards it is held like other garbage.
fn shards_are_named_exactly_once(state: &State, stripes: &Stripes) -> Result<(), String> {
    for (blob, stripe) in stripes {
        for shard in &stripe.shards {
            let row = state.data.get(&shard.data);
            ensure(row == Some(&DataRecord::Shard(*blob)), || format!("{shard:?} of {blob:?} is {row:?}"))?;
        }
    }
    let stray = state.data.iter().find(|(id, record)| match record {
        DataRecord::Shard(blob) => !stripes.get(blob).is_some_and(|stripe| stripe.names(**id)),
        DataRecord::Held | DataRecord::Condemned(_) | DataRecord::Staged { .. } => false,
    });
    ensure(stray.is_none(), || format!("a shard is held, but no stripe names it: {stray:?}"))
}

/// The counters are what the stripes say.
fn counters_agree(rows: &dyn ReadRows, stripes: &Stripes) -> Result<(), String> {
    let mut expected: BTreeMap<Vec<u8>, Tally> = BTreeMap::new();
    for (row, bytes) in stripes.values().flat_map(keys::stripe_tallies) {
        expected.entry(row).or_default().add(bytes);
    }
    let mut counted = BTreeMap::new();
    for kind in [RowKind::NodeShards, RowKind::CodeStripes] {
        counted.append(&mut read(rows, kind, |row| Some(row.to_vec()))?);
    }
    ensure(counted == expected, || format!("stripes add up to {expected:?}, counted {counted:?}"))
}

/// The list of staged data repeats the data's rows, and each has the stripes that it counts. A worker may have added more.
fn staged_data_is_listed(state: &State, rows: &dyn ReadRows, stripes: &Stripes) -> Result<(), String> {
    let mut staged: BTreeMap<DataId, DataRecord> = BTreeMap::new();
    for (&data, record) in &state.data {
        let DataRecord::Staged { stripes: counted, .. } = *record else { continue };
        let found = stripes.range(BlobId { data, chunk: 0 }..=BlobId { data, chunk: u32::MAX }).count();
        let agrees = (1..=found).contains(&(counted as usize));
        ensure(agrees, || format!("staged data {data} has {found} stripes, counted {counted}"))?;
        staged.insert(data, *record);
    }
    let listed = read(rows, RowKind::Staged, keys::split_staged)?;
    ensure(listed == staged, || format!("staged data is {staged:?}, listed {listed:?}"))
}
