//! Coded blobs: making them, and looking at their rows and shards.

use super::{World, bytes_of};
use esker_cluster::stripe::{NodeReport, stripe_of};
use esker_index::command::SetErasure;
use esker_index::query::{GetErasureStatus, GetStripes, ListStripes};
use esker_index::records::{ReportSource, StripeRecord};
use esker_types::{BlobId, Code, FormatLevel, GroupId, NodeId};
use std::time::Duration;

impl World {
    pub fn set_erasure(&self, command: SetErasure) {
        self.index.apply(GroupId::DIRECTORY, command.into()).unwrap();
    }

    /// Turns coding on, for blobs of any age.
    pub fn start_coding(&self, mode: &str) {
        let (mode, after) = (Some(mode.parse().unwrap()), Some(Duration::ZERO));
        self.set_erasure(SetErasure { mode, after, ..SetErasure::default() });
    }

    /// Turns coding on, and waits until all blobs that are large enough exist only as shards.
    pub async fn code_all(&self, mode: &str) {
        self.start_coding(mode);
        self.converted().await;
    }

    /// Waits until all blobs that are large enough exist only as shards.
    pub async fn converted(&self) {
        let is_done = |(blob, length): (BlobId, u64)| {
            length < Code::BLOB_BYTES_MIN || (self.stripe(blob).is_some() && self.replicas(blob).is_empty())
        };
        self.until("all large blobs are shards alone", |world| world.client.blobs().into_iter().all(is_done))
            .await;
    }

    pub fn stripe(&self, blob: BlobId) -> Option<StripeRecord> {
        let is_supported = self.index.level(GroupId::DIRECTORY) >= FormatLevel::Five;
        is_supported.then(|| self.index.ask(&GetStripes { blobs: vec![blob] }).remove(0)).flatten()
    }

    pub fn stripes(&self) -> Vec<(BlobId, StripeRecord)> {
        self.index.ask(&ListStripes { after: None, data: None, limit: 1000 })
    }

    /// The nodes that take part and have a replica of the blob.
    pub fn replicas(&self, blob: BlobId) -> Vec<NodeId> {
        let present = self.index.topology().nodes.into_iter().filter(|(_, record)| record.takes_part());
        present.map(|(node, _)| node).filter(|node| self.disk(*node).has(blob)).collect()
    }

    pub fn node_report(&self, node: NodeId) -> NodeReport {
        let reports = self.index.ask(&GetErasureStatus).reports;
        let own = reports.iter().find(|(source, _)| *source == ReportSource::Node(node));
        own.map(|(_, record)| NodeReport::from_record(record)).unwrap_or_default()
    }

    /// Checks that every shard of every stripe is intact on its node, and that the data shards spell the blob.
    pub fn check_stripes(&self) {
        for (blob, row) in self.stripes() {
            let (stripe, mut payloads) = (stripe_of(blob, &row).unwrap(), Vec::new());
            for (number, shard) in row.shards.iter().enumerate() {
                let bytes = self.disk(shard.node).intact(shard.blob());
                let bytes = bytes.unwrap_or_else(|| panic!("{blob:?} lacks shard {number}"));
                stripe.verify(number, &bytes).unwrap();
                payloads.extend_from_slice(&bytes[..stripe.layout.payload_length()]);
            }
            assert!(payloads.starts_with(&bytes_of(blob, row.length)), "{blob:?} has other bytes");
        }
        self.index.check();
    }
}
