//! Makes a bucket's role agree with its mirror row, and stops a mirror that may no longer be a state of its source.

use super::buckets::Bucket;
use super::{Finding, Note, Repair, field};
use crate::command::{BucketCommand, Command, CommandBody};
use crate::keys::{self, RowKind};
use crate::mirrors;
use crate::records::{
    BucketPhase, BucketRecord, Keeping, MirrorLink, MirrorRecord, MirrorSource, MirrorStage, MirrorSummary,
    Role,
};
use crate::rows::RowsError;
use crate::store::{load, open_bucket};
use esker_types::BucketId;

impl Repair<'_> {
    /// `has_changed`: the bucket's versions may differ from what they were. `has_lost_kept`: so may its earlier states.
    pub(super) fn repair_mirror(
        &mut self,
        bucket: &mut Bucket,
        has_changed: bool,
        has_lost_kept: bool,
    ) -> Result<(), RowsError> {
        let (id, row, summary) = (bucket.id, keys::mirror(bucket.id), bucket.record.mirror);
        let mut stored: Option<MirrorRecord> = load(self.rows, &row)?;
        if bucket.record.phase == BucketPhase::Filling {
            // Any row is from after a commit that opened it, which is lost.
            self.rows.delete(row);
            return Ok(());
        }
        let is_in_doubt = self.is_in_doubt(&row)?;
        if stored.is_none() && is_in_doubt && summary.keeps_removed {
            // The lost row may have had a period.
            let (from, promoted) = (bucket.record.snapshots.examined, None);
            let is_explained = summary.role == Role::Primary && mirrors::must_keep_removed(self.rows, id)?;
            let keeping = Some(Keeping { seconds: Keeping::FOREVER, from, promoted });
            stored = (!is_explained).then(|| MirrorRecord { keeping, ..MirrorRecord::default() });
        }
        if stored.is_some() || summary.role != Role::Primary {
            let mut record = stored.unwrap_or_default();
            // With both rows in doubt it takes writes: the rest of the log may have the only copy of some.
            let role = match bucket.is_in_doubt {
                true => record.link.as_ref().filter(|_| !is_in_doubt).map_or(Role::Primary, MirrorLink::role),
                false => summary.role,
            };
            let link = record.link.take();
            let has_other_role = role != link.as_ref().map_or(Role::Primary, MirrorLink::role);
            record.link = match link {
                _ if role == Role::Primary => None,
                Some(link) if !has_other_role => Some(link),
                link => Some(stopped_link(&bucket.record, role, link)),
            };
            if let Some(keeping) = record.keeping.as_mut().filter(|_| has_lost_kept) {
                keeping.from = bucket.record.sequence;
            }
            self.save(row, &record);
            bucket.record.mirror.role = role;
            if has_changed || has_other_role || is_in_doubt || self.is_damaged(&RowKind::Kept.of_bucket(id)) {
                self.rows.put(Note::Mirror.of(&id.0.to_be_bytes()), Vec::new());
            }
        }
        // If it kept removed versions, the rest of the log must keep what it kept before.
        bucket.record.mirror.keeps_removed |= mirrors::must_keep_removed(self.rows, id)?;
        Ok(())
    }

    /// Promotes a mirror for a client's write in the rest of the log, since the commit that promoted it may be lost.
    pub(super) fn promote_for(
        &mut self,
        command: &Command,
        id: BucketId,
        bucket: BucketRecord,
    ) -> Result<(), RowsError> {
        // A mirror takes these too.
        if matches!(
            command.body.unguarded(),
            CommandBody::Fork(_)
                | CommandBody::Snapshot(_)
                | CommandBody::Bucket(BucketCommand::PutBucketSetting(_))
        ) {
            return Ok(());
        }
        self.save(keys::mirror(id), &MirrorRecord { link: None, ..mirrors::record(self.rows, id)? });
        let mirror = MirrorSummary { role: Role::Primary, ..bucket.mirror };
        self.save(keys::bucket(id), &BucketRecord { mirror, settings: bucket.settings + 1, ..bucket });
        self.rows.put(Note::Mirror.of(&id.0.to_be_bytes()), Vec::new());
        self.rows.flush()
    }

    /// After the rest of the log, which may have the only copy of the source's last changes: gives each damaged mirror a position
    /// that no source has, and keeps its removed versions for good.
    pub(super) fn settle_mirrors(&mut self) -> Result<(), RowsError> {
        self.each(&Note::Mirror.of(&[]), |repair, note, _| {
            let id = BucketId(u64::from_be_bytes(field(note, 2)?));
            let Some(bucket) = open_bucket(repair.rows, id)? else { return Ok(()) };
            let mut record = mirrors::record(repair.rows, id)?;
            if let Some(link) = &mut record.link {
                link.mark = link.mark.wrapping_add(1);
            }
            if let Some(keeping) = &mut record.keeping {
                keeping.seconds = Keeping::FOREVER;
            }
            repair.save(keys::mirror(id), &record);
            (repair.report)(Finding::Mirror(bucket.name));
            Ok(())
        })
    }
}

/// A link for a bucket whose row is lost or stale. It can be promoted or discarded, but follows nothing.
fn stopped_link(bucket: &BucketRecord, role: Role, stale: Option<MirrorLink>) -> MirrorLink {
    let unknown =
        || MirrorSource { target: String::new(), bucket: bucket.name.clone(), reader: String::new() };
    let never = MirrorStage::CatchingUp(esker_types::Sequence(u64::MAX));
    let stage = if role == Role::Mirror { MirrorStage::Open } else { never };
    let source = stale.map_or_else(unknown, |link| link.source);
    MirrorLink { is_paused: true, ..MirrorLink::new(source, stage, bucket.sequence, 0) }
}
