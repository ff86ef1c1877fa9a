//! The index's second order: the rows of replicas by the hash that places them, so that listing a placement group reads only
//! its blobs (scale 17).
//!
//! Earlier releases change the index without it. So it carries a copy of the index's totals, and is derived again at a start
//! if they differ. Any change by such a release shows there: puts go to a new segment, and deletions alone lower the count.

use super::totals::RELEASED_BYTES;
use super::{BlobRow, Index, IndexError, Totals};
use crate::format::fields::{blob_at, blob_bytes};
use bytes::Bytes;
use esker_kv::{Batch, Direction, Durability, KeyRange, KvError};
use esker_rpc::{BlobInfo, BlobPage, GroupFilter, ListOrder, Wholeness};
use esker_types::{BlobId, PlacementGroup};
use std::sync::atomic::Ordering;

pub(super) const KEYSPACE: &str = "by-hash";
/// The key of the totals. It sorts before every blob's, which is longer.
const STAMP: [u8; 1] = [0];
const HASH_BYTES: usize = 8;
/// While the order is derived, so many rows are read and written at a time.
const ROWS_PER_COMMIT: usize = 20_000;

fn key(hash: u64, blob: BlobId) -> Vec<u8> {
    [&hash.to_be_bytes()[..], &blob_bytes(blob)].concat()
}

impl Index {
    /// Whether the second order has the same blobs as the first.
    pub(super) fn has_current_stamp(&self) -> Result<bool, KvError> {
        Ok(self.engine.get(&self.by_hash, &STAMP)?.as_deref()
            == Some(&self.totals().encode()[..RELEASED_BYTES]))
    }

    /// Derives the second order unless it is current. Reads every row then.
    pub(crate) fn ordered(mut self) -> Result<Index, KvError> {
        if self.is_ordered {
            return Ok(self);
        }
        if self.totals().blobs > 0 {
            tracing::info!(blobs = self.totals().blobs, "ordering the blob index by placement group");
        }
        let first = self.engine.view()?.range(&self.by_hash, KeyRange::all(), Direction::Forward)?.next();
        if first.is_some() {
            self.engine.drop_keyspace(&self.names.name(KEYSPACE))?;
            self.by_hash = self.engine.open_keyspace(&self.names.name(KEYSPACE))?;
        }
        let mut rest = Some(KeyRange::all());
        // A view for each page, since the engine keeps in memory all that was written since its oldest one.
        while let Some(range) = rest.take() {
            let (view, mut batch) = (self.engine.view()?, Batch::new());
            for pair in view.range(&self.blobs, range, Direction::Forward)?.take(ROWS_PER_COMMIT) {
                let (name, row) = pair?;
                if let Ok(blob) = blob_at(&name, 0) {
                    self.order(&mut batch, blob, Some(row));
                }
                rest = Some(KeyRange::after(name));
            }
            if rest.is_none() {
                self.stamp(&mut batch, self.totals());
            }
            self.engine.commit(batch, Durability::Buffered)?;
        }
        self.is_ordered = true;
        Ok(self)
    }

    /// Copies or removes a blob's encoded row.
    pub(super) fn order(&self, batch: &mut Batch, blob: BlobId, row: Option<Bytes>) {
        let Some(hash) = PlacementGroup::hash_of(blob) else { return };
        match row {
            Some(row) => batch.put(&self.by_hash, key(hash, blob), row),
            None => batch.delete(&self.by_hash, key(hash, blob)),
        }
    }

    /// Whether a list by hash has met a row that points into a segment that is gone.
    pub(crate) fn has_listed_lost_blobs(&self) -> bool {
        self.has_listed_lost.load(Ordering::Relaxed)
    }

    pub(super) fn stamp(&self, batch: &mut Batch, totals: Totals) {
        batch.put(&self.by_hash, STAMP.to_vec(), totals.encode()[..RELEASED_BYTES].to_vec());
    }

    /// A page of some groups' blobs in [`ListOrder::Hash`].
    pub(super) fn list_by_hash(
        &self,
        filter: &GroupFilter,
        after: Option<BlobId>,
        limit: usize,
    ) -> Result<BlobPage, IndexError> {
        assert!(self.is_ordered, "a store orders its index before it serves");
        let resume = after.map(|blob| [key(ListOrder::Hash.position(blob).0, blob), vec![0]].concat());
        let view = self.engine.view()?;
        let mut page = BlobPage { blobs: Vec::new(), next: None, wholeness: Wholeness::Whole };
        for hashes in filter.hashes() {
            let start = hashes.start().to_be_bytes().to_vec().max(resume.clone().unwrap_or_default());
            // Longer than a blob's name, so it follows all of them.
            let end = [&hashes.end().to_be_bytes()[..], &[0xff; 32]].concat();
            if start >= end {
                continue;
            }
            for pair in view.range(&self.by_hash, KeyRange::from_to(start, end), Direction::Forward)? {
                if page.blobs.len() == limit {
                    page.next = page.blobs.last().map(|info| info.blob).or(after);
                    return Ok(page);
                }
                let (key, value) = pair?;
                let Ok(blob) = blob_at(&key, HASH_BYTES) else { continue };
                let row = BlobRow::decode(&value).map_err(|bad| IndexError::Row(blob, bad))?;
                // Compaction may have moved it since the view was taken.
                if self.is_in_lost_segment(&row)
                    && self.row(blob)?.is_some_and(|now| self.is_in_lost_segment(&now))
                {
                    self.has_listed_lost.store(true, Ordering::Relaxed);
                }
                page.blobs.push(BlobInfo { blob, length: row.length });
            }
        }
        Ok(page)
    }
}
