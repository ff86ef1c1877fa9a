//! Rows of erasure coding: stripes, their counters, staged data, settings and reports.

use super::RowKind;
use crate::records::{ReportSource, StripeRecord, code_bytes};
use esker_types::{BlobId, Code, DataId, NodeId};

/// A blob's stripe.
pub fn stripe(blob: BlobId) -> Vec<u8> {
    RowKind::Stripe.key().raw(blob.data.as_bytes()).raw(&blob.chunk.to_be_bytes()).0
}

/// The start of the stripes of one upload or part.
pub fn data_stripes(data: DataId) -> Vec<u8> {
    RowKind::Stripe.key().raw(data.as_bytes()).0
}

/// Takes a [`stripe`] key apart.
pub fn split_stripe(row: &[u8]) -> Option<BlobId> {
    let (data, chunk) = row.strip_prefix(RowKind::Stripe.tag())?.split_first_chunk()?;
    Some(BlobId { data: DataId::from_bytes(*data), chunk: u32::from_be_bytes(chunk.try_into().ok()?) })
}

/// The count of a node's shards.
pub fn node_shards(node: NodeId) -> Vec<u8> {
    RowKind::NodeShards.key().raw(&node.0.to_be_bytes()).0
}

/// Takes a [`node_shards`] key apart.
pub fn split_node_shards(row: &[u8]) -> Option<NodeId> {
    node_of(row.strip_prefix(RowKind::NodeShards.tag())?)
}

/// The count of a code's stripes.
pub fn code_stripes(code: Code) -> Vec<u8> {
    RowKind::CodeStripes.key().raw(&code_bytes(code)).0
}

/// Takes a [`code_stripes`] key apart.
pub fn split_code_stripes(row: &[u8]) -> Option<Code> {
    let &[data, parity] = row.strip_prefix(RowKind::CodeStripes.tag())? else { return None };
    Code::new(data.into(), parity.into()).ok()
}

/// The counters that count a stripe, each with the bytes that it adds to them.
pub(crate) fn stripe_tallies(stripe: &StripeRecord) -> impl Iterator<Item = (Vec<u8>, u64)> {
    let of_nodes = stripe.shards.iter().map(|shard| (node_shards(shard.node), stripe.payload_length()));
    of_nodes.chain([(code_stripes(stripe.code), stripe.length)])
}

/// An entry in the list of staged data.
pub fn staged(data: DataId) -> Vec<u8> {
    RowKind::Staged.key().raw(data.as_bytes()).0
}

/// Takes a [`staged`] key apart.
pub fn split_staged(row: &[u8]) -> Option<DataId> {
    row.strip_prefix(RowKind::Staged.tag())?.try_into().ok().map(DataId::from_bytes)
}

/// The settings for erasure coding.
pub fn erasure() -> Vec<u8> {
    RowKind::Erasure.key().0
}

/// The latest report of a source.
pub fn report(source: ReportSource) -> Vec<u8> {
    match source {
        ReportSource::Walk => RowKind::Report.key().raw(&[0]).0,
        ReportSource::Node(node) => RowKind::Report.key().raw(&[1]).raw(&node.0.to_be_bytes()).0,
    }
}

/// Takes a [`report`] key apart.
pub fn split_report(row: &[u8]) -> Option<ReportSource> {
    match row.strip_prefix(RowKind::Report.tag())? {
        [0] => Some(ReportSource::Walk),
        [1, node @ ..] => node_of(node).map(ReportSource::Node),
        _ => None,
    }
}

fn node_of(bytes: &[u8]) -> Option<NodeId> {
    Some(NodeId(u64::from_be_bytes(bytes.try_into().ok()?)))
}
