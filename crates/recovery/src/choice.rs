//! Which backup a restore takes.

use super::BackupError;
use super::lineage::{Copies, Lineage, survey};
use esker_backup::{Catalog, Extent, Origin, Repository};
use esker_cli::format::counted;
use esker_cli::terminal;
use esker_s3::times::format_iso8601;
use std::collections::BTreeMap;

/// What to do if the repository has the backups of several stores, and the choice among them is not clear.
#[derive(Clone, Copy)]
pub(super) enum Ambiguity {
    Refuse,
    /// Take the newest, or the best of each group.
    Warn,
}

impl Ambiguity {
    fn report(self, why: String) -> Result<(), BackupError> {
        match self {
            Ambiguity::Refuse => return Err(BackupError::Refused(why)),
            Ambiguity::Warn => terminal::note(&format!("esker: warning: {why}")),
        }
        Ok(())
    }
}

/// The backup with this name, or else the newest. `copies_ambiguity` applies to a salvage or a merged backup of a copied store.
pub(super) async fn choose(
    repository: &Repository,
    name: Option<String>,
    ambiguity: Ambiguity,
    copies_ambiguity: Ambiguity,
) -> Result<Catalog, BackupError> {
    let file = match &name {
        Some(name) if repository.names().await?.contains(name) => Some(repository.catalog(name).await?),
        _ => None,
    };
    let salvage = match file {
        Some(regular) if regular.origin == Origin::Live => return Ok(regular),
        salvage => salvage,
    };
    let (all, unreadable) = survey(repository).await?;
    let chosen = match (salvage, name) {
        (Some(salvage), _) => salvage,
        (None, Some(name)) => merged_salvage(repository, &all, &name).await?,
        (None, None) => newest(repository, &all, ambiguity).await?,
    };
    let lineage = Lineage::of(&chosen);
    if (lineage.is_partial || lineage.origin != Origin::Live)
        && let Some(copies) = lineage.copies(&all)
    {
        copies_ambiguity.report(describe_copies(&copies))?;
    }
    for error in unreadable {
        terminal::note(&format!("esker: warning: an unreadable backup was not considered: {error}"));
    }
    Ok(chosen)
}

fn describe_copies(copies: &Copies<'_>) -> String {
    let mut text = "the repository has backups of several copies of this store, and the restore could take the wrong one or mix \
                    their groups.\n"
        .to_owned();
    let lists = [
        ("Of the copy that it would restore", &copies.own),
        ("Of another copy", &copies.other),
        ("Of both, and so to be kept", &copies.shared),
        ("Of an unknown copy", &copies.unknown),
    ];
    for (label, backups) in lists.into_iter().filter(|(_, backups)| !backups.is_empty()) {
        text += &format!("{label}:\n");
        for Lineage { name, buckets, .. } in backups {
            text += &format!("  {name}, with {}\n", counted(*buckets as u64, "bucket", "buckets"));
        }
    }
    text + "Move the salvages and the later backups of the copy that you don't want out of the folder `backups`. If the store was \
            only moved, and never ran twice, give --store-was-moved"
}

/// Says how old each skipped group is, and whether a choice by name has passed over a salvage.
pub(super) async fn warn_of_partial(repository: &Repository, chosen: &Catalog) -> Result<(), BackupError> {
    if chosen.skipped().is_empty() {
        return Ok(());
    }
    for group in chosen.skipped() {
        let state = match chosen.further.get(group) {
            Some(part) => {
                let source = match (part.origin, &part.extent) {
                    (Origin::Live, _) => "",
                    (_, Extent::Repaired { .. }) => {
                        ", and is from a salvage whose repair lost earlier ones, too. To do without that salvage, \
                         give --backup the name that --list shows"
                    }
                    _ => ", and is from a salvage",
                };
                format!("lacks all changes after {}{source}", format_iso8601(part.time))
            }
            None => "is missing".to_owned(),
        };
        terminal::note(&format!("esker: warning: the backup is partial: group {} {state}", group.0));
    }
    match repository.completed(chosen.clone()).await {
        Ok(completed) if completed == *chosen => {}
        Ok(completed) => terminal::note(&format!(
            "esker: warning: a salvage has a later state of a skipped group. To use it, give --backup {}",
            completed.name()
        )),
        Err(error) if error.is_unreadable_file() => {
            terminal::note(&format!("esker: warning: an unreadable salvage may have a later state: {error}"));
        }
        Err(error) => return Err(error.into()),
    }
    Ok(())
}

/// A repair can give a name only to the coded data that the repository had by then.
pub(super) async fn warn_of_early_repair(
    repository: &Repository,
    chosen: &Catalog,
) -> Result<(), BackupError> {
    if let Some(Extent::Repaired { shards }) =
        chosen.groups().map(|(_, part)| &part.extent).filter(|it| matches!(it, Extent::Repaired { .. })).min()
        && *shards < repository.count_shards().await?
    {
        terminal::note(
            "esker: warning: a corrupt index was repaired before all shards were saved, so it may not name all coded data. \
             Run `esker salvage` again on each node that reported losses",
        );
    }
    Ok(())
}

/// A salvage whose groups come from several nodes has a name in reports, but no file.
async fn merged_salvage(
    repository: &Repository,
    all: &[Lineage],
    name: &str,
) -> Result<Catalog, BackupError> {
    let last_salvages: BTreeMap<_, _> =
        all.iter().filter(|it| it.origin != Origin::Live).map(|it| (it.cluster, it)).collect();
    for candidate in last_salvages.into_values().chain(all.iter().rev().filter(|it| it.is_partial)) {
        match repository.merged(&candidate.name).await {
            Ok(merged) if merged.name() == name => return Ok(merged),
            Err(error) if !error.is_unreadable_file() => return Err(error.into()),
            _ => {}
        }
    }
    Err(BackupError::Usage(format!("there is no backup {name:?}: --list shows all")))
}

async fn newest(
    repository: &Repository,
    all: &[Lineage],
    ambiguity: Ambiguity,
) -> Result<Catalog, BackupError> {
    let newest = repository.newest().await?;
    let lineage = Lineage::of(&newest);
    let rivals = lineage.rivals(all);
    // No schedule makes a salvage, and restoring one needs --accept-data-loss anyway.
    if rivals.is_empty() || newest.origin != Origin::Live {
        return Ok(newest);
    }
    let mut lines = vec![
        "the repository has backups of several stores, or of copies of one, so the newest may not be the one you want. \
         Choose with --backup NAME. The newest of each:"
            .to_owned(),
    ];
    for candidate in [&lineage].into_iter().chain(rivals) {
        let Lineage { name, cluster, buckets, .. } = Lineage::of(&repository.merged(&candidate.name).await?);
        lines.push(format!(
            "  {name} of cluster {cluster}, with {}",
            counted(buckets as u64, "bucket", "buckets")
        ));
    }
    lines.dedup();
    ambiguity.report(lines.join("\n"))?;
    Ok(newest)
}
