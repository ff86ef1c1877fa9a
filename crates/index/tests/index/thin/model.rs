//! Random rewrites, which are planned and committed at different times, among all that shares or releases data. Every version keeps
//! its content, and an emptied store holds nothing (thin 2, 9 to 12, 17).

use super::{OTHER, has_rows};
use crate::support::requests::{BUCKET, data, delete, set_versioning, target};
use crate::support::rows::Group;
use crate::support::snapshots::{change, drop_named, release_all, take};
use crate::support::thin::{
    EVERYTHING, Seen, all_stored, create_bucket, fork, manifest, plain, sealed, set_thinning, thinned,
    thinning,
};
use esker_index::command::{
    CommandBody, DeleteObject, DiscardFork, NewForm, PurgeBucket, PutObject, RewriteVersions, SealBucket,
    SnapshotChange, Target,
};
use esker_index::keys::RowKind;
use esker_index::outcome::{Done, Refusal, Step as Progress};
use esker_index::records::ThinSetting;
use esker_types::{BucketId, ManifestId, Sequence, VersioningState};
use proptest::prelude::*;
use std::collections::BTreeMap;

const KEYS: [&str; 3] = ["a", "a/b", "b"];

#[derive(Clone, Copy, Debug)]
enum Action {
    Put,
    Delete,
    Remove,
    /// Removes a version whose manifest has deltas.
    Strand,
    Copy,
    Undo,
    Encrypt,
    Rewrap,
    Compress,
    Delta,
    Expand,
    /// One of the rewrites that were planned earlier.
    Commit,
    Set,
    Versioning,
    Take,
    Drop,
    Erase,
    Fork,
    RemoveBucket,
    Collect,
}

/// The numbers choose among what there is.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Step(Action, [u8; 3]);

pub(crate) fn steps() -> impl Strategy<Value = Vec<Step>> {
    use Action::*;
    let weights =
        [(Put, 14), (Delete, 2), (Remove, 5), (Strand, 4), (Copy, 5), (Undo, 3), (Encrypt, 2), (Rewrap, 2)];
    let rewrites = [(Compress, 5), (Delta, 18), (Expand, 2), (Commit, 7), (Set, 2), (Versioning, 1)];
    let upkeep = [(Take, 3), (Drop, 1), (Erase, 1), (Fork, 2), (RemoveBucket, 1), (Collect, 3)];
    let actions = weights.into_iter().chain(rewrites).chain(upkeep);
    let actions: Vec<_> = actions.flat_map(|(action, weight)| vec![action; weight]).collect();
    let step =
        (prop::sample::select(actions), any::<[u8; 3]>()).prop_map(|(action, dice)| Step(action, dice));
    prop::collection::vec(step, 20..100)
}

fn choose<T: Clone>(of: &[T], die: u8) -> Option<T> {
    of.get(usize::from(die) % of.len().max(1)).cloned()
}

pub(crate) struct Store {
    pub(crate) group: Group,
    /// The open ones. All but the first two are forks.
    pub(super) buckets: Vec<BucketId>,
    last_bucket: u64,
    snapshots: Vec<String>,
    planned: Vec<RewriteVersions>,
    /// Counts the steps, and numbers their data.
    number: u64,
    /// The upload whose bytes each manifest has.
    contents: BTreeMap<ManifestId, u64>,
    /// What each version had when it was first seen.
    versions: BTreeMap<(BucketId, String, Sequence), u64>,
}

impl Store {
    pub(crate) fn new() -> Store {
        let mut group = thinned();
        create_bucket(&mut group, OTHER);
        let (snapshots, planned, contents, versions) = Default::default();
        let (buckets, last_bucket) = (vec![BUCKET, OTHER], OTHER.0);
        Store { group, buckets, last_bucket, snapshots, planned, number: 0, contents, versions }
    }

    pub(crate) fn run(&mut self, Step(action, [first, second, third]): Step) {
        self.number += 1;
        self.group.now = self.group.now.plus_millis(1);
        let bucket = choose(&self.buckets, second).filter(|_| first >= 160).unwrap_or(BUCKET);
        let place = Target { bucket, ..target(KEYS[usize::from(third) % 5 % 4 % KEYS.len()]) };
        match action {
            Action::Put => {
                self.contents.insert(data(self.number).manifest(), self.number);
                let put = if first.is_multiple_of(3) { sealed } else { plain };
                self.must(PutObject { target: place, ..put("a", self.number) });
            }
            Action::Delete => self.must(DeleteObject { target: place, ..delete("a", None) }),
            Action::Commit if self.planned.is_empty() => {}
            Action::Commit => {
                let command = self.planned.remove(usize::from(first) % self.planned.len());
                self.commit(command);
            }
            Action::Set => {
                let setting =
                    ThinSetting { history: third % 4 > 0, allow_encrypted: third % 5 > 0, ..EVERYTHING };
                set_thinning(&mut self.group, choose(&self.buckets, second).unwrap_or(BUCKET), setting);
            }
            Action::Versioning => {
                let states = [VersioningState::Enabled, VersioningState::Suspended];
                set_versioning(&mut self.group, states[usize::from(first % 2)]);
            }
            Action::Take => {
                self.snapshots.push(format!("s{}", self.number));
                self.must(take(&format!("s{}", self.number)));
            }
            Action::Drop => self.drop_snapshot(first),
            Action::Erase => self.must(change(SnapshotChange::Erase(place.key))),
            Action::Fork => {
                self.last_bucket += 1;
                self.buckets.push(BucketId(self.last_bucket));
                fork(&mut self.group, BucketId(self.last_bucket));
            }
            Action::RemoveBucket if self.buckets.len() > 1 => {
                self.remove_bucket(1 + usize::from(first) % (self.buckets.len() - 1));
            }
            Action::RemoveBucket => {}
            Action::Collect => self.group.collect(),
            _ => self.change_version(action, place, [first, second]),
        }
        self.check_contents();
    }

    fn must(&mut self, command: impl Into<CommandBody>) {
        let command = command.into();
        assert_eq!(self.group.run(command.clone()).err(), None, "{command:?}");
    }

    fn change_version(&mut self, action: Action, place: Target, [first, second]: [u8; 2]) {
        let mut all = all_stored(&self.group.rows);
        all.retain(|it| it.data().is_some());
        let bases: Vec<_> = all.iter().filter_map(|it| self.base_of(it)).collect();
        // Most deltas are of a pair that can be one.
        let fits = |version: &Seen, base: &Seen| {
            let is_alike =
                version.target == base.target && version.envelope().is_some() == base.envelope().is_some();
            second.is_multiple_of(7)
                || (is_alike && version.data() != base.data() && self.base_of(base).is_none())
        };
        let is_candidate = |it: &&Seen| match action {
            Action::Strand => bases.contains(&it.manifest()),
            Action::Delta => all.iter().any(|base| fits(it, base)),
            _ => true,
        };
        let candidates: Vec<_> = all.iter().filter(is_candidate).cloned().collect();
        let Some(version) = choose(&candidates, first) else { return };
        all.retain(|it| it.target == version.target);
        let others: Vec<_> = all.iter().filter(|base| fits(&version, base)).cloned().collect();
        all.retain(|it| it.data() == version.data());
        let number = self.number;
        self.contents.insert(data(number).manifest(), self.contents[&version.manifest()]);
        let mut command = match action {
            Action::Remove | Action::Strand if version.removed.is_none() => {
                return self.must(version.remove());
            }
            Action::Copy if version.removed.is_none() => return self.must(version.copy_to(place)),
            Action::Undo => {
                let refusal = self.group.run(version.restore(&self.group)).err();
                return assert!(matches!(refusal, None | Some(Refusal::InvalidBucketState)), "{refusal:?}");
            }
            Action::Encrypt if version.envelope().is_none() => return self.must(version.encrypt(number)),
            Action::Rewrap if version.envelope().is_some() => return self.must(version.rewrap("next")),
            Action::Compress => version.compress(number),
            Action::Expand => version.expand(number),
            Action::Delta => version.delta(&choose(&others, second).unwrap_or(version.clone()), number),
            _ => return,
        };
        if !second.is_multiple_of(5) {
            command.sequences = all.iter().map(|it| it.sequence).collect();
        }
        if second >= 192 { self.planned.push(command) } else { self.commit(command) }
    }

    fn commit(&mut self, command: RewriteVersions) {
        let (is_valid, new) = (self.is_valid(&command), command.data.data);
        let outcome = self.group.run(command.clone().into());
        assert_eq!(
            (outcome.is_ok(), self.group.garbage().contains(&new)),
            (is_valid, !is_valid),
            "{command:?}"
        );
        let users = all_stored(&self.group.rows).into_iter().filter(|it| it.data() == Some(new.manifest()));
        assert!(users.map(|it| it.sequence).eq(command.sequences.into_iter().filter(|_| is_valid)));
    }

    fn base_of(&self, version: &Seen) -> Option<ManifestId> {
        Some(manifest(&self.group.rows, version.data()?)?.base()?.manifest)
    }

    /// The rules, by reading all versions.
    fn is_valid(&self, command: &RewriteVersions) -> bool {
        let all = all_stored(&self.group.rows);
        let find = |sequence, seen| {
            all.iter()
                .find(|it| (&it.target, it.sequence, it.data()) == (&command.target, sequence, Some(seen)))
        };
        let versions: Option<Vec<_>> = command.sequences.iter().map(|it| find(*it, command.seen)).collect();
        let Some(versions) = versions else { return false };
        let setting = thinning(&self.group, command.target.bucket).setting;
        let is_included = command.salt.is_none() || setting.allow_encrypted;
        let key_of = |it: &Seen| it.envelope().map(|envelope| envelope.key_name.clone());
        match command.form {
            NewForm::Whole => true,
            NewForm::Compressed => is_included && setting.is_on(),
            NewForm::Delta(named) => find(named.sequence, named.seen).is_some_and(|base| {
                is_included
                    && setting.history
                    && named.seen != command.seen
                    && self.base_of(base).is_none()
                    && all.iter().all(|it| self.base_of(it) != Some(command.seen))
                    && versions.iter().all(|it| key_of(it) == key_of(base))
            }),
        }
    }

    fn drop_snapshot(&mut self, die: u8) {
        if !self.snapshots.is_empty() {
            let name = self.snapshots.remove(usize::from(die) % self.snapshots.len());
            self.must(drop_named(&name));
        }
        release_all(&mut self.group);
    }

    fn remove_bucket(&mut self, position: usize) {
        let bucket = self.buckets.remove(position);
        if bucket.0 > OTHER.0 {
            self.group.now = self.group.now.plus_millis(2_000);
            self.must(DiscardFork { bucket });
        } else {
            for version in all_stored(&self.group.rows) {
                if version.target.bucket == bucket && version.removed.is_none() {
                    self.must(version.remove());
                }
            }
            self.must(SealBucket { bucket });
        }
        while self.group.run(PurgeBucket { bucket }.into()) == Ok(Done::Step(Progress::More)) {}
    }

    fn check_contents(&mut self) {
        let garbage = self.group.garbage();
        for version in all_stored(&self.group.rows) {
            let Some(id) = version.data() else { continue };
            let (record, content) =
                (manifest(&self.group.rows, id).expect("it is there"), self.contents[&id]);
            let place = (version.target.bucket, version.target.key.to_string(), version.sequence);
            assert_eq!(*self.versions.entry(place).or_insert(content), content, "{version:?}");
            assert_eq!(self.contents[&record.origin(id)], content, "{record:?}");
            assert!(record.needed_extents().all(|extent| !garbage.contains(&extent.data)), "{record:?}");
        }
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(64))]

    #[test]
    fn versions_keep_their_content_and_an_emptied_store_holds_nothing(steps in steps()) {
        let mut store = Store::new();
        steps.into_iter().for_each(|step| store.run(step));
        while !store.snapshots.is_empty() {
            store.drop_snapshot(0);
        }
        // The first bucket goes first, so that its deltas and bases are left to the others.
        while !store.buckets.is_empty() {
            store.remove_bucket(0);
            store.check_contents();
        }
        std::mem::take(&mut store.planned).into_iter().for_each(|command| store.commit(command));
        store.group.collect();
        use RowKind::{Data, Deltas, Garbage, Manifest, References, Thinning};
        for kind in [Data, Manifest, References, Deltas, Garbage, Thinning] {
            prop_assert!(!has_rows(&store.group, kind), "{:?}", kind);
        }
    }
}
