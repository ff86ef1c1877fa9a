//! Repairs the rows that belong to no bucket: identities, quotas of accounts, batch jobs and the topology.

use super::{Finding, Repair, decode, malformed};
use crate::keys::{self, Remedy, RowKind};
use crate::records::{AccountUsage, BucketPhase, BucketRecord, IdentitiesRecord, IdentityRecord};
use crate::rows::RowsError;
use crate::store::{load, rows_under};
use std::collections::{BTreeMap, BTreeSet};

impl Repair<'_> {
    pub(super) fn repair_identities(&mut self) -> Result<(), RowsError> {
        for range in self.damaged_under(&keys::identities()) {
            let name = |row: &[u8]| {
                Some(row.strip_prefix(RowKind::Identity.tag())?.to_vec()).filter(|name| !name.is_empty())
            };
            (self.report)(Finding::Identities { from: name(&range.start), to: name(&range.end) });
        }
        let record: Option<IdentitiesRecord> = load(self.rows, &keys::identities_record())?;
        let mut version = record.map_or(0, |record| record.version);
        self.each(&keys::identities(), |repair, row, value| {
            version = version.max(decode::<IdentityRecord>(row, value)?.changed);
            if repair.is_stale(row)? {
                let name = keys::split_identity(row).ok_or_else(|| malformed(row))?;
                let is_removed = (repair.rules.grants_access)(&name);
                if is_removed {
                    repair.rows.delete(row.to_vec());
                }
                (repair.report)(Finding::StaleIdentity { name, is_removed });
            }
            Ok(())
        })?;
        // Gateways read all identities when they start, so nobody needs the log of changes.
        self.delete_under(&keys::identity_changes())?;
        if version > 0 {
            self.save(
                keys::identities_record(),
                &IdentitiesRecord { version, logged_after: version, logged: 0 },
            );
        }
        Ok(())
    }

    pub(super) fn repair_group_tables(&mut self) -> Result<(), RowsError> {
        if self.is_damaged(&keys::account_usage("")) {
            (self.report)(Finding::AccountQuotas);
        }
        let mut held: BTreeMap<Vec<u8>, u64> = BTreeMap::new();
        self.each(&keys::buckets(), |_, row, value| {
            let bucket: BucketRecord = decode(row, value)?;
            if bucket.phase != BucketPhase::Sealed {
                let bytes = held.entry(keys::account_usage(&bucket.owner)).or_default();
                *bytes = bytes.wrapping_add(bucket.charged_bytes());
            }
            Ok(())
        })?;
        self.each(&keys::account_usage(""), |repair, row, value| {
            let bytes = held.get(row).copied().unwrap_or_default();
            repair.save(row.to_vec(), &AccountUsage { bytes, ..decode(row, value)? });
            Ok(())
        })?;
        self.drop_damaged_tables()?;
        // A stale row could revive a cancelled job, and a repaired bucket may count its sequences anew.
        if self.is_damaged(RowKind::Job.tag()) || !rows_under(self.rows, RowKind::Job.tag(), 1)?.is_empty() {
            (self.report)(Finding::Jobs);
        }
        self.drop_jobs_except_imports()?;
        self.delete_under(RowKind::EndedJob.tag())?;
        let mut repairs = 0;
        self.each(&keys::repairs(), |_, _, _| {
            repairs += 1;
            Ok(())
        })?;
        self.group.repairs = repairs;
        Ok(())
    }

    /// Drops rows that only make sense together, if any may be lost or stale.
    fn drop_damaged_tables(&mut self) -> Result<(), RowsError> {
        let damaged = RowKind::ALL.iter().filter(|kind| self.is_damaged(kind.tag()));
        for remedy in damaged.map(|kind| kind.remedy()).collect::<BTreeSet<_>>() {
            match remedy {
                Remedy::DropBatchJobs => (self.report)(Finding::BatchJobs),
                // The node registers again, and its groups are placed anew. The topology's versions begin anew, too.
                Remedy::DropTopology => self.delete_under(RowKind::Moves.tag())?,
                // Only repeated requests need these.
                Remedy::DropCompletedUploads => {}
                Remedy::Reconcile
                | Remedy::Leave
                | Remedy::DropPast
                | Remedy::DropUsage
                | Remedy::CloseFeed
                | Remedy::DropDeliveries => continue,
            }
            RowKind::with_remedy(remedy).try_for_each(|kind| self.delete_under(kind.tag()))?;
        }
        Ok(())
    }
}
