//! Repairs targets, queues and deliveries. A stale row could send keys to an address that was revoked, so it is dropped.

use super::buckets::Bucket;
use super::{Finding, Repair, decode, malformed};
use crate::delivery;
use crate::keys::{self, Remedy, RowKind};
use crate::records::{BucketPhase, MessageRecord, QueueRecord, SettingKind, TargetKind, TargetRecord};
use crate::rows::RowsError;
use esker_types::FormatLevel;
use std::collections::BTreeSet;

impl Repair<'_> {
    /// Drops a bucket's notification rules, replication rules and deliveries together, if any of them may be lost or stale.
    pub(super) fn repair_deliveries(&mut self, bucket: &Bucket) -> Result<(), RowsError> {
        let (id, phase) = (bucket.id, bucket.record.phase);
        let [setting, replication] =
            [SettingKind::NOTIFICATION, SettingKind::REPLICATION].map(|kind| keys::bucket_setting(id, kind));
        let is_damaged =
            |remedy| RowKind::with_remedy(remedy).any(|kind| self.is_damaged(&kind.of_bucket(id)));
        let is_broken = is_damaged(Remedy::DropDeliveries)
            || self.is_in_doubt(&setting)?
            || self.is_in_doubt(&replication)?
            || bucket.is_in_doubt
            || phase == BucketPhase::Filling
            // Only the feeds of open buckets are repaired.
            || (phase == BucketPhase::Sealed && is_damaged(Remedy::CloseFeed));
        if is_broken {
            let deliveries = delivery::of_bucket(self.rows, id)?;
            let has =
                |replicates| deliveries.iter().any(|(_, record)| record.replication.is_some() == replicates);
            if self.has(&setting)? || has(false) {
                (self.report)(Finding::Notifications(bucket.name()));
                self.rows.delete(setting);
            }
            if self.has(&replication)? || has(true) {
                (self.report)(Finding::Replication(bucket.name()));
                self.rows.delete(replication);
            }
            RowKind::with_remedy(Remedy::DropDeliveries)
                .try_for_each(|kind| self.delete_under(&kind.of_bucket(id)))?;
        }
        let prefix = keys::delivery_reader(id, "");
        self.each(&prefix, |repair, row, _| {
            let target = str::from_utf8(&row[prefix.len()..]).map_err(|_| malformed(row))?;
            if !repair.has(&keys::delivery(id, target))? {
                repair.rows.delete(row.to_vec());
            }
            Ok(())
        })
    }

    /// Derives each queue's counts and order from the messages that are left.
    pub(super) fn repair_targets(&mut self) -> Result<(), RowsError> {
        let kinds = [RowKind::Target, RowKind::Message, RowKind::Visibility, RowKind::DroppedQueue];
        if self.group.level < FormatLevel::Five || !kinds.iter().any(|kind| self.is_damaged(kind.tag())) {
            return Ok(());
        }
        (self.report)(Finding::Targets);
        self.delete_under(RowKind::Visibility.tag())?;
        self.delete_under(RowKind::DroppedQueue.tag())?;
        let mut queues = BTreeSet::new();
        self.each(RowKind::Target.tag(), |repair, row, value| {
            let mut target: TargetRecord = decode(row, value)?;
            match &mut target.kind {
                TargetKind::External(_) if repair.is_stale(row)? => repair.rows.delete(row.to_vec()),
                TargetKind::External(_) => {}
                TargetKind::Queue(queue) => {
                    queues.insert(queue.id);
                    repair.recount(queue)?;
                    repair.save(row.to_vec(), &target);
                }
            }
            Ok(())
        })?;
        self.each(RowKind::Message.tag(), |repair, row, _| {
            if !queues.contains(&keys::split_message(row).ok_or_else(|| malformed(row))?.0) {
                repair.rows.delete(row.to_vec());
            }
            Ok(())
        })
    }

    fn recount(&mut self, queue: &mut QueueRecord) -> Result<(), RowsError> {
        *queue = QueueRecord { next: queue.next, ..QueueRecord::empty(queue.id, queue.attributes) };
        self.each(&keys::of_queue(RowKind::Message, queue.id), |repair, row, value| {
            let (_, number) = keys::split_message(row).ok_or_else(|| malformed(row))?;
            let message: MessageRecord = decode(row, value)?;
            repair.rows.put(keys::visibility(queue.id, (message.visible_at, number)), Vec::new());
            (queue.messages, queue.next) = (queue.messages + 1, queue.next.max(number + 1));
            Ok(())
        })
    }
}
