//! Keeps the stripe rows of all data that may be in use, and derives the rest from them. Where they are lost, the shards'
//! trailers say which data exists, and a restore joins and codes it again (erasure 29).

use super::{Finding, LostCommits, Note, Repair, decode, field, malformed};
use crate::keys::{self, RowKind};
use crate::records::{DataRecord, ErasureRecord, StripeRecord, Tally};
use crate::rows::RowsError;
use crate::store::{erasure, load};
use esker_types::{BlobId, DataId, FormatLevel, GroupId};
use std::collections::BTreeMap;

impl Repair<'_> {
    fn each_stripe(
        &mut self,
        mut visit: impl FnMut(&mut Self, BlobId, StripeRecord) -> Result<(), RowsError>,
    ) -> Result<(), RowsError> {
        self.each(RowKind::Stripe.tag(), |repair, row, value| {
            visit(repair, keys::split_stripe(row).ok_or_else(|| malformed(row))?, decode(row, value)?)
        })
    }

    /// Holds the shards that stripes name, which takes them out of any garbage entry.
    pub(super) fn name_shards(&mut self) -> Result<(), RowsError> {
        self.each_stripe(|repair, blob, stripe| {
            for shard in stripe.shards {
                repair.rows.put(Note::Named.of(shard.data.as_bytes()), Vec::new());
                if load(repair.rows, &keys::data(shard.data))? != Some(DataRecord::Shard(blob)) {
                    repair.save(keys::data(shard.data), &DataRecord::Shard(blob));
                }
            }
            Ok(())
        })
    }

    /// Without its row, coding is off.
    pub(super) fn check_erasure_settings(&mut self) -> Result<(), RowsError> {
        let may_have_row = self.rules.group == GroupId::DIRECTORY && self.group.level >= FormatLevel::Five;
        if may_have_row && self.is_in_doubt(&keys::erasure())? {
            (self.report)(Finding::ErasureSettings);
        }
        Ok(())
    }

    fn may_lack_stripes(&self) -> bool {
        self.damage.commits != LostCommits::None || self.is_damaged(RowKind::Stripe.tag())
    }

    /// Whether this is a shard that may have lost its stripe row, so that [`note_trailer`](Self::note_trailer) has to follow.
    pub fn needs_trailer(&self, shard: BlobId) -> Result<bool, RowsError> {
        Ok(shard.data.is_shard()
            && self.may_lack_stripes()
            && !self.has(&Note::Named.of(shard.data.as_bytes()))?)
    }

    /// Notes a blob of coded data, and its length. The shard whose trailer says so may be another node's.
    pub fn note_trailer(&mut self, blob: BlobId, length: u64) -> Result<(), RowsError> {
        // Even if this blob has its row, the data's other blobs may have lost theirs.
        if !self.may_lack_stripes() {
            return Ok(());
        }
        self.rows.put(Note::Unstriped.of(blob.data.as_bytes()), Vec::new());
        self.note_end(blob, length)
    }

    /// Counts coded blobs as stored, so that they are treated like those on the disks.
    pub(super) fn note_coded_blobs(&mut self) -> Result<(), RowsError> {
        self.each_stripe(|repair, blob, stripe| repair.note_stored(blob, stripe.length))?;
        // Blobs that this node knows nothing of have their shards on others.
        self.each(&Note::Unstriped.of(&[]), |repair, note, _| {
            let data: [u8; 16] = field(note, 2)?;
            let end = repair.counted(&Note::End.of(&data))?;
            repair.rows.put(Note::Stored.of(&data), end.to_be_bytes().to_vec());
            Ok(())
        })
    }

    /// If stripe rows may be lost or stale, keeps the shards that nothing names. They may be all that is left of a blob, and
    /// can still be joined by their trailers (erasure 29). Otherwise such shards have only lost their garbage entry, and
    /// become orphans.
    pub(super) fn settle_nameless_shards(&mut self) -> Result<(), RowsError> {
        let may_be_used = self.may_lack_stripes();
        self.each(&Note::Shard.of(&[]), |repair, note, _| {
            let row = keys::data(DataId::from_bytes(field(note, 2)?));
            if may_be_used && !repair.has(&row)? {
                repair.save(row, &DataRecord::Held);
            }
            Ok(())
        })?;
        let mut shards = 0;
        self.each(RowKind::Data.tag(), |repair, row, value| {
            let id = DataId::from_bytes(field(row, 1)?);
            let note = Note::Named.of(id.as_bytes());
            if !id.is_shard() || repair.has(&note)? {
                return Ok(());
            }
            let record: DataRecord = decode(row, value)?;
            if may_be_used && record.is_held() {
                if record == DataRecord::Held {
                    // Its blob is unknown. It names itself instead, so that a later repair does not take it for garbage.
                    repair.save(row.to_vec(), &DataRecord::Shard(BlobId { data: id, chunk: 0 }));
                }
                repair.rows.put(note, Vec::new());
                shards += 1;
            } else if record == DataRecord::Held {
                repair.rows.delete(row.to_vec());
            }
            Ok(())
        })?;
        if shards > 0 {
            (self.report)(Finding::Shards { shards });
        }
        Ok(())
    }

    /// Drops the stale stripes of data that is known to be reclaimed. Any shards that are left become orphans.
    pub(super) fn drop_stripes_without_data(&mut self) -> Result<(), RowsError> {
        self.each_stripe(|repair, blob, stripe| {
            if !load(repair.rows, &keys::data(blob.data))?.is_some_and(DataRecord::is_held) {
                repair.rows.delete(keys::stripe(blob));
                stripe.shards.iter().for_each(|shard| repair.rows.delete(keys::data(shard.data)));
            }
            Ok(())
        })
    }

    /// Derives the counters, the list of staged data, and whether stripes have to be looked for.
    pub(super) fn derive_from_stripes(&mut self) -> Result<(), RowsError> {
        for kind in [RowKind::NodeShards, RowKind::CodeStripes, RowKind::Staged] {
            self.delete_under(kind.tag())?;
        }
        let mut tallies: BTreeMap<Vec<u8>, Tally> = BTreeMap::new();
        self.each_stripe(|_, _, stripe| {
            keys::stripe_tallies(&stripe).for_each(|(row, bytes)| tallies.entry(row).or_default().add(bytes));
            Ok(())
        })?;
        if !tallies.is_empty() {
            let record = ErasureRecord { ever_on: true, ..erasure(self.rows)? };
            self.save(keys::erasure(), &record);
        }
        for (row, tally) in tallies {
            self.save(row, &tally);
        }
        self.each(RowKind::Data.tag(), |repair, row, value| {
            if let record @ DataRecord::Staged { .. } = decode(row, value)? {
                repair.save(keys::staged(DataId::from_bytes(field(row, 1)?)), &record);
            }
            Ok(())
        })
    }
}
