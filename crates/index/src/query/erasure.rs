//! Stripes, staged data, and the state of erasure coding.

use super::spec::{QuerySpec, query};
use crate::codec::wire;
use crate::keys::{self, RowKind};
use crate::records::{
    DataRecord, ErasureRecord, ReportRecord, ReportSource, StripeRecord, Tally, TopologyRecord,
};
use crate::rows::{ReadRows, RowsError};
use crate::store::scan::{collect, decode};
use crate::store::{erasure, load, records_under};
use esker_types::{BlobId, Code, DataId, NodeId, Timestamp};

/// The stripe rows of some blobs.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GetStripes {
    /// At most [`GetStripes::BLOBS_MAX`]; the answer leaves out any others.
    pub blobs: Vec<BlobId>,
}
query! { GetStripes { blobs } = 140, level: Five }

impl GetStripes {
    /// Most blobs of one query.
    pub const BLOBS_MAX: usize = 1_000;
    /// Up to so many cost no more than another lookup.
    const LOOKUP_BLOBS_MAX: usize = 16;
}

impl QuerySpec for GetStripes {
    /// For each blob, in order; none if it is not coded.
    type Answer = Vec<Option<StripeRecord>>;

    fn answer(&self, rows: &dyn ReadRows) -> Result<Self::Answer, RowsError> {
        self.blobs.iter().take(Self::BLOBS_MAX).map(|blob| load(rows, &keys::stripe(*blob))).collect()
    }

    fn is_lookup(&self) -> bool {
        self.blobs.len() <= Self::LOOKUP_BLOBS_MAX
    }
}

/// Stripe rows in order of their blobs, including those of staged data and of garbage.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ListStripes {
    /// Blobs are greater than this.
    pub after: Option<BlobId>,
    /// Only the blobs of this data.
    pub data: Option<DataId>,
    /// Most entries.
    pub limit: usize,
}
query! { ListStripes { after, data, limit } = 141, level: Five }

impl QuerySpec for ListStripes {
    type Answer = Vec<(BlobId, StripeRecord)>;

    fn answer(&self, rows: &dyn ReadRows) -> Result<Self::Answer, RowsError> {
        let prefix = self.data.map_or(RowKind::Stripe.tag().to_vec(), keys::data_stripes);
        let end = keys::prefix_end(&prefix);
        let after = self.after.map(|after| [keys::stripe(after), vec![0]].concat());
        let start = after.unwrap_or_default().max(prefix);
        if start >= end {
            return Ok(Vec::new());
        }
        collect(rows, &start, &end, self.limit, &mut |row, value| {
            let blob = keys::split_stripe(row).ok_or_else(|| RowsError::corrupt(row, "malformed key"))?;
            Ok(Some((blob, decode(row, value.clone())?)))
        })
    }
}

/// The stripes that name some shards.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FindStripes {
    /// At most [`FindStripes::SHARDS_MAX`]; the answer leaves out any others.
    pub shards: Vec<DataId>,
}
query! { FindStripes { shards } = 142, level: Five }

impl FindStripes {
    /// Most shards of one query. Each takes two rows.
    pub const SHARDS_MAX: usize = 500;
}

impl QuerySpec for FindStripes {
    /// For each shard, in order; none if no stripe names it.
    type Answer = Vec<Option<(BlobId, StripeRecord)>>;

    fn answer(&self, rows: &dyn ReadRows) -> Result<Self::Answer, RowsError> {
        let find = |shard: &DataId| {
            let Some(DataRecord::Shard(blob)) = load(rows, &keys::data(*shard))? else { return Ok(None) };
            // The repair of a corrupt index keeps the shards of a lost or stale row.
            let stripe: Option<StripeRecord> = load(rows, &keys::stripe(blob))?;
            Ok(stripe.filter(|stripe| stripe.names(*shard)).map(|stripe| (blob, stripe)))
        };
        self.shards.iter().take(Self::SHARDS_MAX).map(find).collect()
    }
}

/// Staged data that has made no progress since a time, in order of the ids.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ListStaged {
    /// Its last stripes were staged before this, by the group's logical time.
    pub before: Timestamp,
    /// Data ids are greater than this.
    pub after: Option<DataId>,
    /// Most entries.
    pub limit: usize,
}
query! { ListStaged { before, after, limit } = 143, level: Five }

impl QuerySpec for ListStaged {
    type Answer = Vec<DataId>;

    fn answer(&self, rows: &dyn ReadRows) -> Result<Self::Answer, RowsError> {
        let prefix = RowKind::Staged.tag();
        let start = self.after.map_or(prefix.to_vec(), |after| [keys::staged(after), vec![0]].concat());
        collect(rows, &start, &keys::prefix_end(prefix), self.limit, &mut |row, value| match (
            keys::split_staged(row),
            decode(row, value.clone())?,
        ) {
            (Some(data), DataRecord::Staged { at, .. }) => Ok((at < self.before).then_some(data)),
            _ => Err(RowsError::corrupt(row, "not staged data")),
        })
    }
}

/// The settings for erasure coding (group 0).
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GetErasure;
query! { GetErasure {} = 144, level: Five, is_lookup: true }

impl QuerySpec for GetErasure {
    /// With the version of the topology at the same moment.
    type Answer = (ErasureRecord, u64);

    fn answer(&self, rows: &dyn ReadRows) -> Result<Self::Answer, RowsError> {
        let topology: TopologyRecord = load(rows, &keys::topology())?.unwrap_or_default();
        Ok((erasure(rows)?, topology.version))
    }
}

/// The settings, counters and reports of erasure coding (group 0).
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GetErasureStatus;
query! { GetErasureStatus {} = 145, level: Five }

impl QuerySpec for GetErasureStatus {
    type Answer = ErasureStatus;

    fn answer(&self, rows: &dyn ReadRows) -> Result<Self::Answer, RowsError> {
        Ok(ErasureStatus {
            erasure: erasure(rows)?,
            nodes: records_under(rows, RowKind::NodeShards.tag(), keys::split_node_shards)?,
            codes: records_under(rows, RowKind::CodeStripes.tag(), keys::split_code_stripes)?,
            reports: records_under(rows, RowKind::Report.tag(), keys::split_report)?,
        })
    }
}

/// The state of erasure coding, as of one moment. Each list is sorted.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ErasureStatus {
    /// The settings.
    pub erasure: ErasureRecord,
    /// The nodes that stripes name, with their shards and those shards' payload.
    pub nodes: Vec<(NodeId, Tally)>,
    /// The codes in use, with their stripes and the bytes of those stripes' blobs.
    pub codes: Vec<(Code, Tally)>,
    /// The latest report of each source.
    pub reports: Vec<(ReportSource, ReportRecord)>,
}
wire! { ErasureStatus { erasure, nodes, codes, reports } }
