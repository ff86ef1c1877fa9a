//! Which backups of a repository are of one history. A prune removes only those that no other store shares, and a restore
//! chooses by itself only if there is one history.

use super::keys::{self, identity};
use esker_access::{Account, AccountId};
use esker_backup::{Catalog, Error, Origin, Repository};
use esker_iam::{Directory, LineageMark};
use esker_types::{ClusterId, GroupId, Timestamp};
use std::cmp::Reverse;
use std::collections::BTreeSet;

/// The row of the first account, which a restore writes to preserve the account's id.
const ACCOUNT_ROW: &str = "account/root";

/// Whether a catalog needs a copy of this row, to tell its keys or its [`Lineage`].
pub(super) fn is_catalog_row(key: &[u8]) -> bool {
    keys::is_key_row(key)
        || [LineageMark::ROW, ACCOUNT_ROW].iter().any(|name| key == esker_index::keys::identity(name))
}

/// Where a backup comes from.
#[derive(Clone)]
pub(super) struct Lineage {
    pub(super) name: String,
    pub(super) cluster: ClusterId,
    pub(super) origin: Origin,
    pub(super) is_partial: bool,
    pub(super) buckets: usize,
    /// Each group's state, by which a merged backup's sources are recognised.
    parts: BTreeSet<(GroupId, Origin, Timestamp)>,
    time: Timestamp,
    mark: Option<LineageMark>,
    /// The id of the first account, which restores pass on. None if its row can't be read.
    account: Option<AccountId>,
}

/// The backups of a store that was copied, each list oldest first.
pub(super) struct Copies<'a> {
    /// Those that are only in the history of a chosen backup.
    pub(super) own: Vec<&'a Lineage>,
    pub(super) other: Vec<&'a Lineage>,
    /// Those from before the copy was made.
    pub(super) shared: Vec<&'a Lineage>,
    /// Those without a mark, such as a salvage whose group 0 was damaged.
    pub(super) unknown: Vec<&'a Lineage>,
}

/// The backups of a repository, oldest first, and the errors of those that are damaged, archived or of a later release.
pub(super) async fn survey(repository: &Repository) -> Result<(Vec<Lineage>, Vec<Error>), Error> {
    let (mut readable, mut errors) = (Vec::new(), Vec::new());
    for name in repository.names().await? {
        match repository.catalog(&name).await {
            Ok(catalog) => readable.push(Lineage::of(&catalog)),
            Err(error) if error.is_unreadable_file() => errors.push(error),
            Err(error) => return Err(error),
        }
    }
    Ok((readable, errors))
}

impl Lineage {
    pub(super) fn of(catalog: &Catalog) -> Lineage {
        let value = |name| identity(catalog, name).map(|row| row.value);
        let mut directory = Directory::new(Account::first_of(catalog.cluster));
        let is_readable = directory.apply(0, [(ACCOUNT_ROW.to_owned(), value(ACCOUNT_ROW))]).is_ok();
        Lineage {
            name: catalog.name(),
            cluster: catalog.cluster,
            origin: catalog.origin,
            is_partial: !catalog.skipped().is_empty(),
            buckets: catalog.groups().map(|(_, part)| part.buckets.len()).sum(),
            parts: catalog.groups().map(|(group, part)| (group, part.origin, part.time)).collect(),
            time: catalog.time,
            mark: value(LineageMark::ROW).and_then(|value| LineageMark::read(&value, catalog.cluster)),
            account: is_readable.then(|| directory.first_account().id),
        }
    }

    /// Whether its store can recognise any backups as its own.
    pub(super) fn is_recognizable(&self) -> bool {
        self.follows(self)
    }

    /// The names of the backups that are in its history and in no other. If a store was copied, nothing says which of the two
    /// is the original, so neither may remove what they share.
    pub(super) fn exclusive<'a>(&'a self, all: &'a [Lineage]) -> BTreeSet<&'a str> {
        let regular = || all.iter().filter(|it| it.cluster == self.cluster && it.origin == Origin::Live);
        let own = history(vec![self], all);
        let mut shared = history(regular().filter(|it| !own.contains(&*it.name)).collect(), all);
        let may_share =
            |it: &&Lineage| self.mark.as_ref().is_some_and(|mark| mark.may_share(it.mark.as_ref()));
        shared.extend(regular().filter(may_share).map(|it| &*it.name));
        (&own - &shared).into_iter().chain([&*self.name]).collect()
    }

    /// The names of the regular backups in its history, oldest first.
    pub(super) fn ancestors<'a>(&'a self, all: &'a [Lineage]) -> Vec<&'a str> {
        let own = history(vec![self], all);
        all.iter()
            .filter(|it| it.origin == Origin::Live && own.contains(&*it.name))
            .map(|it| &*it.name)
            .collect()
    }

    /// The newest backup of each history that it does not continue, newest first.
    pub(super) fn rivals<'a>(&'a self, all: &'a [Lineage]) -> Vec<&'a Lineage> {
        let (own, mut rivals) = (history(vec![self], all), Vec::<&Lineage>::new());
        let first = all.iter().find(|it| it.cluster == self.cluster).unwrap_or(self);
        // Salvages are never pruned, so one may outlive all backups that remember its mark.
        let oldest =
            all.iter().find(|it| it.origin == Origin::Live && own.contains(&*it.name)).unwrap_or(self);
        for other in all.iter().rev() {
            let is_continued = match other.cluster == self.cluster {
                true => {
                    own.contains(&*other.name)
                        || other.mark.is_none()
                        || (other.origin != Origin::Live
                            && (other.follows(self) || oldest.has_forgotten(other)))
                }
                // A restored store succeeds its original, unless that has a later backup than the one that was restored.
                false => {
                    self.is_restored()
                        && other.account == self.account
                        && other.name < first.name
                        && !self.branched_before(other)
                }
            };
            if !is_continued && !rivals.iter().any(|rival| rival.follows(other)) {
                rivals.push(other);
            }
        }
        rivals
    }

    /// For a backup that was merged from several: the backups of each copy of its store, if it has a group from another copy,
    /// or if it is a salvage that another copy competes with.
    pub(super) fn copies<'a>(&'a self, all: &'a [Lineage]) -> Option<Copies<'a>> {
        let same_id = || all.iter().filter(|it| it.cluster == self.cluster);
        let known = [self].into_iter().chain(same_id().rev()).find(|it| it.mark.is_some())?;
        let own_history = history(vec![known], all);
        let (marked, unknown): (Vec<_>, _) = same_id().partition(|it| it.mark.is_some());
        let (own, other): (Vec<_>, Vec<_>) =
            marked.into_iter().partition(|it| own_history.contains(&*it.name) || it.follows(known));
        let is_mixed = self.parts.iter().any(|part| own.iter().all(|it| !it.parts.contains(part)));
        // A store that was only moved has all backups from its old place before those from its new one.
        let is_rival = |it: &&Lineage| {
            it.origin != Origin::Live || own.first().is_some_and(|first| first.name < it.name)
        };
        let competes = self.origin != Origin::Live && other.iter().any(is_rival);
        let other_history = history(other.clone(), all);
        let (shared, own) = own.into_iter().partition(|it| other_history.contains(&*it.name));
        (!other.is_empty() && (is_mixed || competes)).then_some(Copies { own, other, shared, unknown })
    }

    fn branched_before(&self, other: &Lineage) -> bool {
        self.mark.as_ref().zip(other.mark.as_ref()).is_some_and(|(own, other)| own.branched_before(other))
    }

    fn has_forgotten(&self, other: &Lineage) -> bool {
        self.mark.as_ref().zip(other.mark.as_ref()).is_some_and(|(own, other)| own.has_forgotten(other))
    }

    fn is_restored(&self) -> bool {
        self.account != Some(Account::first_of(self.cluster).id)
    }

    /// The id of a cluster that was not restored is random, so it identifies backups that have no mark.
    fn follows(&self, earlier: &Lineage) -> bool {
        let mark = earlier.mark.as_ref();
        self.cluster == earlier.cluster
            && (mark.is_some() || !self.is_restored())
            && self.mark.as_ref().map_or(mark.is_none(), |own| own.follows(mark, earlier.time))
    }
}

/// The names of these backups and of all that they follow. Older backups vouch for those that a mark has forgotten.
fn history<'a>(mut found: Vec<&'a Lineage>, all: &'a [Lineage]) -> BTreeSet<&'a str> {
    let mut candidates: Vec<_> = all.iter().collect();
    candidates.sort_by_key(|it| Reverse(it.mark.as_ref().map(LineageMark::count)));
    // A backup without a trail vouches for nothing: it follows later ones of its kind, too.
    let mut witnesses = found.clone();
    for candidate in candidates {
        if witnesses.iter().rev().any(|later| later.follows(candidate)) {
            found.push(candidate);
            witnesses
                .extend(candidate.mark.as_ref().is_some_and(|mark| mark.count() > 0).then_some(candidate));
        }
    }
    found.into_iter().map(|it| &*it.name).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use esker_types::NodeId;

    /// A backup at time 0 of a new store below format level 6.
    fn first(cluster: u8) -> Lineage {
        let cluster = ClusterId::from_bytes([cluster; 16]);
        let (mark, account) = (Some(LineageMark::new(cluster, 0)), Some(Account::first_of(cluster).id));
        Lineage {
            name: "0".into(),
            cluster,
            origin: Origin::Live,
            is_partial: false,
            buckets: 0,
            parts: BTreeSet::new(),
            time: Timestamp(0),
            mark,
            account,
        }
    }

    /// The backup after `last`, from a data directory with this creation time.
    fn next(last: &Lineage, time: u64, created: u64) -> Lineage {
        let directory = Some((NodeId(1), Timestamp(created)));
        let mark = last.mark.clone().map(|mark| mark.advance(Timestamp(time), directory, time));
        Lineage { name: time.to_string(), time: Timestamp(time), mark, ..last.clone() }
    }

    /// What the last of these may prune, and its rivals.
    fn verdict(all: &[&Lineage]) -> String {
        let all: Vec<Lineage> = all.iter().copied().cloned().collect();
        let last = all.last().unwrap();
        let rivals: Vec<_> = last.rivals(&all).into_iter().map(|it| &*it.name).collect();
        format!("{} | {}", Vec::from_iter(last.exclusive(&all)).join(" "), rivals.join(" "))
    }

    #[test]
    fn clones_prune_neither_what_they_share_nor_what_the_other_wrote() {
        let (old, shared) = (first(1), next(&first(1), 1, 0));
        let (original, clone) = (next(&shared, 2, 0), next(&shared, 3, 0));
        assert_eq!(verdict(&[&old, &shared, &original]), "0 1 2 | ");
        assert_eq!(verdict(&[&old, &shared, &original, &clone]), "3 | 2");
        assert_eq!(verdict(&[&old, &shared, &original, &clone, &next(&original, 4, 0)]), "2 4 | 3");
        assert_eq!(verdict(&[&old, &shared, &next(&shared, 2, 7)]), "2 | 1", "a copy of the files");

        let not_upgraded = Lineage { name: "2".into(), time: Timestamp(2), ..first(1) };
        assert_eq!(verdict(&[&old, &shared, &not_upgraded, &clone]), "1 3 | 2");
    }

    /// The same backup, with the states that these groups had at these times.
    fn with(backup: &Lineage, origin: Origin, parts: &[(u16, u64)]) -> Lineage {
        let parts = parts.iter().map(|(group, time)| (GroupId(*group), origin, Timestamp(*time))).collect();
        Lineage { origin, parts, ..backup.clone() }
    }

    #[test]
    fn a_merged_backup_is_ambiguous_if_it_rests_on_another_copy_or_competes_with_one() {
        let salvaged = Origin::Salvaged { term: 1, index: 1 };
        let shared = next(&first(1), 1, 0);
        let (own, clone) = (next(&shared, 2, 0), next(&shared, 3, 0));
        let best = with(&own, salvaged, &[(0, 2)]);
        let behind = with(&shared, salvaged, &[(0, 1)]);
        let regular = with(&clone, Origin::Live, &[(0, 3), (1, 3)]);
        let unmarked = Lineage { name: "4".into(), mark: None, ..with(&shared, salvaged, &[(1, 4)]) };
        // The backups of other and of unknown copies, once `best` has taken group 1 from `source`.
        let twins = |source: &Lineage, others: &[&Lineage]| {
            let mut merged = best.clone();
            merged.parts.extend(source.parts.iter().filter(|part| part.0 == GroupId(1)));
            let all: Vec<Lineage> = others.iter().chain([&source, &&best]).copied().cloned().collect();
            let suspects = merged.copies(&all).into_iter().flat_map(|it| [it.other, it.unknown].concat());
            Vec::from_iter(suspects.map(|it| &*it.name)).join(" ")
        };
        let all = [shared.clone(), best.clone(), with(&clone, salvaged, &[(0, 3)])];
        let copies = best.copies(&all).unwrap();
        assert_eq!(
            [copies.own, copies.shared].map(|side| Vec::from_iter(side.iter().map(|it| &*it.name))),
            [["2"], ["1"]]
        );
        assert!(
            verdict(&[&behind, &best, &regular]).ends_with("| 2"),
            "a salvage is a rival of the other copy's backup"
        );
        let of_files = next(&shared, 3, 7);
        assert_eq!(verdict(&[&shared, &best, &of_files]), "3 | 2", "also of a copy's first backup");
        assert_eq!(twins(&behind, &[]), "");
        assert_eq!(twins(&behind, &[&with(&clone, salvaged, &[(0, 3)])]), "3");
        assert_eq!(twins(&behind, &[&regular]), "3", "the other copy went on");
        let moved = with(&next(&shared, 2, 7), salvaged, &[(0, 2)]);
        assert!(moved.copies(&[shared.clone(), moved.clone()]).is_none());
        assert_eq!(twins(&regular, &[]), "3");
        assert_eq!(twins(&unmarked, &[&behind]), "", "there is no sign of a copy");
        assert_eq!(twins(&unmarked, &[&regular]), "3 4");
    }

    #[test]
    fn backups_in_between_vouch_for_those_that_a_mark_has_forgotten() {
        let later = |from: &Lineage| (1..=900).fold(from.clone(), |last, _| next(&last, last.time.0 + 1, 0));
        let oldest = next(&first(1), 1000, 0);
        let middle = later(&oldest);
        assert_eq!(verdict(&[&oldest, &middle, &later(&middle)]), "1000 1900 2800 | ");
        assert_eq!(verdict(&[&oldest, &later(&middle)]), "2800 | 1000");
        let salvage = Lineage { origin: Origin::Salvaged { term: 1, index: 1 }, ..oldest };
        assert_eq!(verdict(&[&salvage, &later(&middle)]), "2800 | ");
    }

    #[test]
    fn only_a_restored_store_succeeds_another_and_only_one_that_has_stopped() {
        let original = first(1);
        let restored = next(&Lineage { account: original.account, ..first(2) }, 1, 0);
        assert_eq!(verdict(&[&original, &next(&first(2), 1, 0)]), "1 | 0");
        assert_eq!(verdict(&[&original, &restored]), "1 | ");
        assert_eq!(
            verdict(&[&original, &restored, &next(&original, 2, 0), &next(&restored, 3, 0)]),
            "1 3 | 2"
        );
    }

    #[test]
    fn a_mark_with_a_trail_is_golden() {
        let golden = r#"{"version":1,"cluster":"11111111-1111-1111-1111-111111111111","nonce":"0000000000000000","trail":{"since":2,"count":2,"tokens":[3,2],"directories":[[1,7]]}}"#;
        let Lineage { mark, cluster, .. } = next(&next(&first(0x11), 2, 7), 3, 7);
        assert_eq!(LineageMark::read(golden.as_bytes(), cluster), mark);
        assert_eq!(mark.unwrap().row().1.unwrap(), golden);
    }

    #[test]
    fn a_store_on_a_new_mount_gives_its_original_eight_days_to_back_up() {
        let prunable = |backups: &[(u64, &str)]| {
            let mut all = vec![first(1)];
            for (day, mount) in backups {
                let last = next(all.last().unwrap(), day * 86_400_000_000, 0);
                let mark = last.mark.clone().map(|mark| mark.mounted(last.time, last.time, mount));
                all.push(Lineage { name: day.to_string(), mark, ..last });
            }
            verdict(&Vec::from_iter(&all))
        };
        assert_eq!(prunable(&[(10, "a"), (11, "a")]), "10 11 | ", "it may have been cloned before");
        assert_eq!(prunable(&[(10, "a"), (18, "a")]), "0 10 18 | ");
        assert_eq!(prunable(&[(10, "a"), (11, "b"), (18, "b")]), "0 11 18 | ");
        assert_eq!(prunable(&[(10, "a"), (11, "b"), (19, "b")]), "0 10 11 19 | ");
        assert_eq!(prunable(&[(10, "a"), (11, "b"), (19, "b"), (20, "c")]), "20 | ");
        assert_eq!(prunable(&[(10, "a"), (20, "b"), (30, "c")]), "0 10 30 | ", "it always reboots");
    }
}
