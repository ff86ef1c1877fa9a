//! The rows of a Raft group that concern versions and manifests, and how commands change them.

/// A data id, which also names the manifest that lists it.
pub(crate) type Id = u8;

/// More ids than any world uses.
pub(crate) const IDS: usize = 10;

/// The key of each place that can hold a version.
pub(crate) const KEYS: [u8; 4] = [0, 0, 0, 1];

/// A rule that is taken away.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Broken {
    VersionUnchecked,
    OnlyFirstVersionChecked,
    CondemnedDataAccepted,
    RefusalListsNothing,
    OldManifestKept,
    VersionsCountedOnce,
    QuorumIsEnough,
    NotReadBack,
    ReaderGivesUp,
    ReaderIgnoresOrigin,
    OriginNotInherited,
    ExtentsShared,
    BaseMayBeDelta,
    BaseMayBeReplaced,
    BaseMayBecomeDelta,
    BaseNamedByManifest,
    BaseOfAnyKey,
    BaseNotRetained,
    BaseNotReleased,
    BaseReleasedByEachVersion,
    DeltasNotUncounted,
    StrandedDeltasStay,
    SharedDeltasStay,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Manifest {
    /// The uploaded manifest from which it descends.
    pub(crate) origin: Id,
    pub(crate) base: Option<Id>,
}

/// The row of a data id.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) enum Row {
    #[default]
    Absent,
    Held,
    /// Held, and listed as garbage.
    Garbage,
    Condemned,
}

/// The command `RewriteVersions`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Rewrite {
    /// Versions of one key, a bit each.
    pub(crate) versions: u8,
    /// The manifest that was seen in them.
    pub(crate) seen: Id,
    /// A version, and the manifest that was seen in it.
    pub(crate) base: Option<(usize, Id)>,
    pub(crate) data: Id,
}

impl Rewrite {
    pub(crate) fn versions(self) -> impl Iterator<Item = usize> {
        (0..KEYS.len()).filter(move |version| self.versions & 1 << version != 0)
    }
}

/// A table with an entry for each id.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct ById<T>([T; IDS]);

impl<T> std::ops::Index<Id> for ById<T> {
    type Output = T;

    fn index(&self, id: Id) -> &T {
        &self.0[usize::from(id)]
    }
}

impl<T> std::ops::IndexMut<Id> for ById<T> {
    fn index_mut(&mut self, id: Id) -> &mut T {
        &mut self.0[usize::from(id)]
    }
}

pub(crate) fn ids() -> impl Iterator<Item = Id> {
    (0..).take(IDS)
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct Group {
    /// The manifest of each version.
    pub(crate) versions: [Option<Id>; KEYS.len()],
    /// A manifest stays until its garbage is collected.
    pub(crate) manifests: ById<Option<Manifest>>,
    pub(crate) rows: ById<Row>,
    /// References beyond the first. As in the index, garbage therefore looks as if it had one.
    pub(crate) further_references: ById<u8>,
    pub(crate) deltas: ById<u8>,
}

impl Group {
    pub(crate) fn base_of(&self, manifest: Id) -> Option<Id> {
        self.manifests[manifest]?.base
    }

    pub(crate) fn is_live(&self, manifest: Id) -> bool {
        self.manifests[manifest].is_some() && self.rows[manifest] == Row::Held
    }

    /// The versions of the same key as `version` that have this manifest, a bit each.
    pub(crate) fn users(&self, version: usize, manifest: Id) -> u8 {
        let uses = |other: &usize| KEYS[*other] == KEYS[version] && self.versions[*other] == Some(manifest);
        (0..KEYS.len()).filter(uses).map(|other| 1 << other).sum()
    }

    /// Whether the version is a delta whose base no version of its key uses.
    pub(crate) fn is_stranded(&self, version: usize) -> bool {
        let base = self.versions[version].and_then(|manifest| self.base_of(manifest));
        base.is_some_and(|base| self.users(version, base) == 0)
    }

    pub(crate) fn put(&mut self, broken: Option<Broken>, version: usize, data: Id) {
        self.rows[data] = Row::Held;
        self.manifests[data] = Some(Manifest { origin: data, base: None });
        self.replace(broken, version, Some(data));
    }

    pub(crate) fn copy(&mut self, broken: Option<Broken>, manifest: Id, to: usize) {
        self.further_references[manifest] += 1;
        self.replace(broken, to, Some(manifest));
    }

    pub(crate) fn replace(&mut self, broken: Option<Broken>, version: usize, manifest: Option<Id>) {
        if let Some(old) = std::mem::replace(&mut self.versions[version], manifest) {
            self.release(broken, old);
        }
    }

    fn release(&mut self, broken: Option<Broken>, manifest: Id) {
        let is_last = self.further_references[manifest] == 0;
        if is_last {
            self.rows[manifest] = Row::Garbage;
        } else {
            self.further_references[manifest] -= 1;
        }
        let Some(base) = self.base_of(manifest) else { return };
        if is_last && broken != Some(Broken::DeltasNotUncounted) {
            self.deltas[base] = self.deltas[base].saturating_sub(1);
        }
        match broken {
            Some(Broken::BaseNotReleased) => {}
            Some(Broken::BaseReleasedByEachVersion) => self.release(broken, base),
            _ if is_last => self.release(broken, base),
            _ => {}
        }
    }

    /// Applies the command, and returns whether it was accepted.
    pub(crate) fn rewrite(&mut self, broken: Option<Broken>, command: Rewrite) -> bool {
        let Rewrite { seen, data, .. } = command;
        if self.rows[data] != Row::Absent && broken != Some(Broken::CondemnedDataAccepted) {
            return false;
        }
        self.rows[data] = Row::Held;
        let Some(old) = self.manifests[seen].filter(|_| self.accepts(broken, command)) else {
            if broken != Some(Broken::RefusalListsNothing) {
                self.rows[data] = Row::Garbage;
            }
            return false;
        };
        let base = command.base.map(|(_, manifest)| manifest);
        let origin = if broken == Some(Broken::OriginNotInherited) { data } else { old.origin };
        self.manifests[data] = Some(Manifest { origin, base });
        if let Some(base) = base {
            self.deltas[base] += 1;
            self.further_references[base] += u8::from(broken != Some(Broken::BaseNotRetained));
        }
        for (earlier, version) in command.versions().enumerate() {
            self.further_references[data] +=
                u8::from(earlier > 0 && broken != Some(Broken::VersionsCountedOnce));
            if broken == Some(Broken::OldManifestKept) {
                self.versions[version] = None;
            }
            self.replace(broken, version, Some(data));
        }
        true
    }

    fn accepts(&self, broken: Option<Broken>, command: Rewrite) -> bool {
        let unless = |rule, holds: bool| holds || broken == Some(rule);
        let is_unchanged = command.versions().enumerate().all(|(earlier, version)| {
            let is_skipped = earlier > 0 && broken == Some(Broken::OnlyFirstVersionChecked);
            is_skipped || self.versions[version] == Some(command.seen)
        });
        let is_base = |(version, base): (usize, Id)| {
            self.manifests[base].is_some()
                && unless(Broken::BaseOfAnyKey, command.versions().all(|named| KEYS[named] == KEYS[version]))
                && unless(Broken::BaseNamedByManifest, self.versions[version] == Some(base))
                && unless(Broken::BaseMayBeDelta, self.base_of(base).is_none())
                && unless(Broken::BaseMayBeReplaced, base != command.seen)
                && unless(Broken::BaseMayBecomeDelta, self.deltas[command.seen] == 0)
        };
        unless(Broken::VersionUnchecked, is_unchanged) && command.base.is_none_or(is_base)
    }
}
