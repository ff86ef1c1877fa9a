//! Removes the versions that the source has confirmed as gone, unless that looks like an accident (import 5).

use super::fault::Fault;
use super::page::LocalVersion;
use super::pass::Pass;
use super::properties::is_locked;
use super::report::version_name;
use crate::remover::VersionRef;
use esker_index::command::CommandBody;
use esker_objects::refusal::refused;
use esker_types::{ObjectKey, Timestamp};
use std::sync::{Mutex, PoisonError};

pub(super) type Removal = (ObjectKey, LocalVersion);

/// The versions of one step whose removal was confirmed.
#[derive(Default)]
pub(super) struct Gone(Mutex<Vec<Removal>>);

impl Gone {
    pub(super) fn add(&self, key: &ObjectKey, version: &LocalVersion) {
        self.0.lock().unwrap_or_else(PoisonError::into_inner).push((key.clone(), version.clone()));
    }
}

impl Pass<'_> {
    /// Pauses the job if these removals need a confirmation. `removable` is what is left of the job's 1 %.
    pub(super) async fn approve(&self, removals: &[Removal], removable: &mut u64) -> Result<(), Fault> {
        if removals.is_empty() {
            return Ok(());
        }
        // The index checks no lock in a filling bucket.
        let filler = self.cx.filler;
        let now = filler.objects.metadata.expiry_time(filler.route.group).await?;
        if let Some(objection) = objection(removals, *removable, now).filter(|_| !self.cx.request.yes) {
            return Err(Fault::Item(format!(
                "{objection} To remove the same here, repeat the command with --yes."
            )));
        }
        *removable = removable.saturating_sub(removals.len() as u64);
        Ok(())
    }

    pub(super) async fn remove(&self, gone: Gone, removable: &mut u64) -> Result<(), Fault> {
        if !self.writes() {
            return Ok(());
        }
        let mut gone = gone.0.into_inner().unwrap_or_else(PoisonError::into_inner);
        // A command wants a key's versions oldest first.
        gone.sort_by(|(a, one), (b, other)| (a.as_str(), one.sequence).cmp(&(b.as_str(), other.sequence)));
        self.approve(&gone, removable).await?;
        let gone: Vec<VersionRef> = gone.iter().map(|(key, version)| version.of_key(key)).collect();
        for some in gone.chunks(CommandBody::REMOVALS_PROPOSED_MAX) {
            self.commit_removal(self.cx.remover.command(some), some).await?;
        }
        Ok(())
    }

    /// Commits a command that removes these versions, or replaces one with a delete marker.
    pub(super) async fn commit_removal(
        &self,
        command: CommandBody,
        versions: &[VersionRef],
    ) -> Result<(), Fault> {
        let command = self.cx.filler.guarded(command, versions.len() as u64);
        for (version, refusal) in self.cx.remover.commit(command, versions.to_vec()).await? {
            self.cx.remover.log(&version, Some(refused(refusal).code));
        }
        Ok(())
    }
}

/// Why these removals need a confirmation.
fn objection(gone: &[Removal], removable: u64, now: Timestamp) -> Option<String> {
    let name = |(key, version): &Removal| version_name(key.as_str(), &version.id_text);
    if let Some(locked) = gone.iter().find(|(_, version)| is_locked(version.lock, now)) {
        return Some(format!("The source no longer has the locked version {}.", name(locked)));
    }
    let first = gone.first().filter(|_| gone.len() as u64 > removable)?;
    Some(format!("The source no longer has over 1 % of the bucket's versions, such as {}.", name(first)))
}

#[cfg(test)]
mod tests {
    use super::super::properties::Content;
    use super::*;
    use esker_types::{LegalHold, Retention, RetentionMode, Sequence, VersionId, VersionLock};

    fn gone(lock: VersionLock) -> Removal {
        let version = LocalVersion {
            id: VersionId::Null,
            id_text: "null".to_owned(),
            sequence: Sequence(1),
            content: Content::DeleteMarker,
            has_tags: false,
            lock,
        };
        (ObjectKey::parse("key").unwrap(), version)
    }

    // import 5
    #[test]
    fn many_removals_and_locked_ones_need_a_confirmation() {
        let objects =
            |removals: &[Removal], removable| objection(removals, removable, Timestamp(10)).is_some();
        let plain = vec![gone(VersionLock::default()); 2];
        assert_eq!([objects(&[], 0), objects(&plain, 2), objects(&plain, 1)], [false, false, true]);
        let until = |until| {
            let retention = Retention { mode: RetentionMode::Governance, until: Timestamp(until) };
            gone(VersionLock { retention: Some(retention), legal_hold: Some(LegalHold::Off) })
        };
        let held = gone(VersionLock { retention: None, legal_hold: Some(LegalHold::On) });
        assert_eq!([until(10), until(11), held].map(|one| objects(&[one], 100)), [false, true, true]);
    }
}
