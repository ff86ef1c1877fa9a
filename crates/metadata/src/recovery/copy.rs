//! Copies the readable rows of a corrupt engine into a seed, and finds out which log entry they are the result of.

use std::collections::BTreeMap;
use std::io;
use std::ops::Range;
use std::path::Path;

use bytes::Bytes;
use esker_index::keys::INLINE_MANIFESTS;
use esker_index::repair::stale_note;
use esker_kv::{Commits, Gap, Salvage, SalvagedRow};
use esker_types::GroupId;

use super::{Layout, Recovery};
use crate::Seed;
use crate::codec::decode_option;
use crate::rows::{MARK, Marks, Pointer, Spaces, keyspace_name, keyspace_prefix};
use crate::types::LogId;

const BATCH_BYTES: usize = 1 << 20;

/// Which of a group's rows a keyspace has.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Share {
    /// All of them, as before small objects had a keyspace of their own.
    All,
    Main,
    Inline,
}

impl Share {
    pub(super) fn contains(self, row: &[u8]) -> bool {
        row < MARK && (self == Share::All || INLINE_MANIFESTS.contains(&row) == (self == Share::Inline))
    }

    /// The rows that a gap in the keyspace can have had.
    pub(super) fn ranges(self, gap: &Gap) -> Vec<Range<Vec<u8>>> {
        let after = |key: &Bytes| [key.as_ref(), &[0]].concat();
        let start = gap.after.as_ref().map(after).unwrap_or_default();
        let end = gap.until.as_ref().map_or(MARK.to_vec(), after);
        let inline = INLINE_MANIFESTS;
        let own = match self {
            Share::All => vec![(&[][..], MARK)],
            Share::Main => vec![(&[][..], inline.start), (inline.end, MARK)],
            Share::Inline => vec![(inline.start, inline.end)],
        };
        let within = |(from, to): (&[u8], &[u8])| from.max(&start).to_vec()..to.min(&end).to_vec();
        own.into_iter().map(within).filter(|range| !range.is_empty()).collect()
    }
}

pub(super) struct Copied {
    /// The last log entry that the rows include.
    pub(super) applied: Option<LogId>,
    pub(super) gaps: Vec<(Share, Gap)>,
    pub(super) recovery: Recovery,
}

/// `continues` says whether the log has all entries after one.
pub(super) fn copy_rows(
    store: &Path,
    layout: &Layout,
    seed: &Seed,
    continues: &dyn Fn(Option<LogId>) -> bool,
) -> io::Result<Copied> {
    let salvage = Salvage::open(store).map_err(io::Error::other)?;
    let Keyspaces { pointer, main, inline } = Keyspaces::find(layout, seed.group());
    let replicas = pointer.as_ref().map_or(0, |pointer| pointer.membership.membership().nodes().count());
    let recovery = Recovery { replicas, ..Recovery::default() };
    let mut copied = Copied { applied: None, gaps: Vec::new(), recovery };
    let Some(main) = main else { return Ok(copied) };

    // If the log can make up for lost commits, nothing is lost: the rows are those from before, and the rest is applied again.
    let mut commits = Commits::All;
    let before_loss = salvage.rows(main, Commits::BeforeLoss).map_err(io::Error::other)?;
    if let Some(journal) = before_loss.lost_commits().map(Path::to_owned) {
        copied.recovery.corrupt_files.push(journal.clone());
        let mark = before_loss.last().transpose().map_err(io::Error::other)?.filter(|row| row.key == MARK);
        match continues(mark.map(applied_by).transpose()?.flatten()) {
            true => commits = Commits::BeforeLoss,
            false => copied.recovery.lost_commits = Some(journal),
        }
    }
    let is_apart = pointer.as_ref().is_none_or(|pointer| matches!(pointer.marks, Marks::Both { .. }));
    let share = if is_apart { Share::Main } else { Share::All };
    let mark = copy(&salvage, (main, share), commits, seed, &mut copied)?;
    if let Some(inline) = inline.filter(|_| is_apart) {
        copy(&salvage, (inline, Share::Inline), Commits::All, seed, &mut copied)?;
    }
    let is_certain = commits == Commits::BeforeLoss || mark.as_ref().is_some_and(|mark| !mark.may_be_stale);
    let marked = mark.map(applied_by).transpose()?.flatten();
    copied.applied =
        if is_certain { marked } else { marked.max(pointer.and_then(|pointer| pointer.applied)) };
    Ok(copied)
}

fn applied_by(mark: SalvagedRow) -> io::Result<Option<LogId>> {
    decode_option(mark.value).map_err(io::Error::other)
}

/// Copies one keyspace. Returns its mark, if it has one.
fn copy(
    salvage: &Salvage,
    (keyspace, share): (u64, Share),
    commits: Commits,
    seed: &Seed,
    copied: &mut Copied,
) -> io::Result<Option<SalvagedRow>> {
    let mut rows = salvage.rows(keyspace, commits).map_err(io::Error::other)?;
    let (mut batch, mut bytes, mut mark) = (Vec::new(), 0, None);
    for row in rows.by_ref() {
        let row = row.map_err(io::Error::other)?;
        if row.key == MARK {
            mark = Some(row);
        } else if share.contains(&row.key) {
            bytes += row.key.len() + row.value.len();
            batch.extend(row.may_be_stale.then(|| (stale_note(&row.key).into(), Bytes::new())));
            batch.push((row.key, row.value));
        }
        if bytes >= BATCH_BYTES {
            bytes = 0;
            seed.put(std::mem::take(&mut batch))?;
        }
    }
    seed.put(batch)?;
    copied.recovery.lacks_manifest |= rows.lacks_manifest();
    let files = rows.gaps().map(|gap| gap.path.as_path()).chain(rows.lost_commits());
    for file in files {
        if !copied.recovery.corrupt_files.iter().any(|known| known == file) {
            copied.recovery.corrupt_files.push(file.to_owned());
        }
    }
    copied.gaps.extend(rows.gaps().map(|gap| (share, gap.clone())));
    Ok(mark)
}

/// Where a group's rows are.
struct Keyspaces {
    pointer: Option<Pointer>,
    main: Option<u64>,
    inline: Option<u64>,
}

impl Keyspaces {
    fn find(layout: &Layout, group: GroupId) -> Keyspaces {
        let find = |is_named: &dyn Fn(&str) -> bool, unnamed: &BTreeMap<u64, GroupId>| {
            let named = layout.names.iter().find(|(_, name)| name.as_deref().is_some_and(is_named));
            named.map(|(id, _)| *id).or(unnamed.iter().find(|(_, owner)| **owner == group).map(|(id, _)| *id))
        };
        let pointer = layout.pointers.get(&group).cloned();
        // Without a pointer the oldest generation counts: a later one may be a snapshot that was never installed.
        let main_name = pointer.as_ref().map(|pointer| keyspace_name(group, pointer.generation));
        let is_own = |name: &str| match &main_name {
            Some(main) => Spaces::are_named(name, main),
            None => name.starts_with(&keyspace_prefix(group)),
        };
        let is_inline = |name: &str| name.ends_with(Spaces::INLINE);

        let main = find(&|name| is_own(name) && !is_inline(name), &layout.unnamed_main);
        let inline = find(&|name| is_own(name) && is_inline(name), &layout.unnamed_inline);
        Keyspaces { pointer, main, inline }
    }
}
