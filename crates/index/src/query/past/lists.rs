//! Lists as of a sequence (undo 9).

use super::View;
use crate::keys;
use crate::past::{Next, Version, Walk};
use crate::query::grouped::group_of;
use crate::query::{KeyFilter, Listed, PastMarker, PastPage};
use crate::records::{TraceRecord, VersionRecord};
use crate::rows::RowsError;
use crate::store::scan::{collect, decode};
use esker_types::Sequence;
use std::cmp::Reverse;
use std::ops::ControlFlow;

/// Most keys that one page looks at, and most rows of removed versions of one key.
pub(super) const LOOKED_AT_MAX: usize = 10_000;

/// Versions of one key that were removed later.
pub(super) struct Removed {
    pub(super) found: Vec<(Sequence, Version)>,
    /// The last row that was looked at, if there may be more.
    pub(super) tired_at: Option<Sequence>,
}

/// A place behind all of a key or group.
fn behind(key: String) -> PastMarker {
    PastMarker { key, version: None, is_inside: false }
}

pub(super) fn text(key: &[u8]) -> String {
    String::from_utf8_lossy(key).into_owned()
}

impl View<'_> {
    pub(super) fn page(
        &self,
        listed: Listed,
        filter: &KeyFilter,
        after: Option<&PastMarker>,
        limit: usize,
    ) -> Result<PastPage, RowsError> {
        let mut page = PastPage::default();
        if limit == 0 {
            return Ok(page);
        }
        let start = match after {
            None => Vec::new(),
            Some(PastMarker { key, version: Some(_), .. }) => key.clone().into_bytes(),
            // The least key above it.
            Some(PastMarker { key, .. }) => [key.as_bytes(), &[0]].concat(),
        };
        let was_shown =
            |group: &[u8]| after.is_some_and(|after| !after.is_inside && group <= after.key.as_bytes());
        let prefix = filter.prefix.as_bytes();
        let mut walk =
            Walk::new(self.rows, self.bucket, (self.at, self.basis), prefix, &start, LOOKED_AT_MAX);
        // Behind what the page shows last.
        let mut last: Option<PastMarker> = None;
        loop {
            let (key, current) = match walk.next()? {
                Next::End => return Ok(page),
                Next::Tired(key) => {
                    let last = last.filter(|last| last.key.as_bytes() >= key.as_slice());
                    page.next = Some(last.unwrap_or_else(|| {
                        let group = group_of(filter, &key);
                        let is_inside = group.is_some_and(|group| {
                            !was_shown(group)
                                && page.common_prefixes.last().map(String::as_bytes) != Some(group)
                        });
                        PastMarker { is_inside, ..behind(text(&key)) }
                    }));
                    return Ok(page);
                }
                Next::Key(key, found) => match found.current {
                    Some(current) if listed == Listed::Versions || current.1.is_object() => (key, current),
                    _ => continue,
                },
            };
            let group = group_of(filter, &key).map(<[u8]>::to_vec);
            let is_new = !group.as_deref().is_some_and(was_shown);
            let room = limit - page.entries.len() - page.common_prefixes.len();
            if is_new && room == 0 {
                page.next = last;
                return Ok(page);
            }
            if let Some(group) = group {
                walk.seek(&keys::prefix_end(&group));
                if is_new {
                    page.common_prefixes.push(text(&group));
                    last = Some(behind(text(&group)));
                }
                continue;
            }
            if listed == Listed::Current {
                page.entries.push(self.entry(&key, current, true)?);
            } else {
                let resumed =
                    after.filter(|after| after.key.as_bytes() == key).and_then(|after| after.version);
                if let Some(resume) = self.add_versions(&mut page, &key, current.0, resumed, room)? {
                    page.next = Some(PastMarker { version: Some(resume), ..behind(text(&key)) });
                    return Ok(page);
                }
            }
            last = Some(behind(text(&key)));
        }
    }

    /// Adds a key's versions that are older than `resumed`, newest first. Returns where to go on if those were not all.
    fn add_versions(
        &self,
        page: &mut PastPage,
        key: &[u8],
        latest: Sequence,
        resumed: Option<Sequence>,
        room: usize,
    ) -> Result<Option<Sequence>, RowsError> {
        let newest = resumed.map_or(self.at, |resumed| self.at.min(Sequence(resumed.0.saturating_sub(1))));
        let Removed { mut found, tired_at } = self.removed_versions(key, newest, room + 1)?;
        found.extend(self.present_versions(key, newest, room + 1)?);
        found.sort_by_key(|(sequence, _)| Reverse(*sequence));
        // Of what is older, not all may have been found.
        found.retain(|(sequence, _)| tired_at.is_none_or(|tired_at| *sequence >= tired_at));
        let is_full = found.len() > room;
        found.truncate(room);
        let resume = if is_full { found.last().map(|(sequence, _)| *sequence) } else { tired_at };
        for version in found {
            let is_latest = version.0 == latest;
            page.entries.push(self.entry(key, version, is_latest)?);
        }
        Ok(resume)
    }

    /// Up to `most` of a key's versions from `newest` on that are still there.
    fn present_versions(
        &self,
        key: &[u8],
        newest: Sequence,
        most: usize,
    ) -> Result<Vec<(Sequence, Version)>, RowsError> {
        let end = keys::prefix_end(&keys::key_versions(self.bucket, key));
        let start = keys::version(self.bucket, key, newest);
        collect(self.rows, &start, &end, most, &mut |row, value| {
            let (_, sequence) = split(row)?;
            let record: VersionRecord = decode(row, value.clone())?;
            Ok(Some((sequence, Version::Present(record))))
        })
    }

    /// Up to `most` of a key's versions from `newest` on that were there and are not any more.
    pub(super) fn removed_versions(
        &self,
        key: &[u8],
        newest: Sequence,
        most: usize,
    ) -> Result<Removed, RowsError> {
        let end = keys::prefix_end(&keys::key_traces(self.bucket, key));
        let start = keys::trace(self.bucket, key, newest);
        let (mut found, mut failed) = (Vec::new(), None);
        let (mut looked_at, mut tired_at) = (0, None);
        self.rows.scan(&start, &end, &mut |row, value| {
            let trace = split(row).and_then(|(_, sequence)| Ok((sequence, decode(row, value.clone())?)));
            looked_at += 1;
            match trace {
                Ok((sequence, TraceRecord::Was(version))) if version.removed > self.at => {
                    found.push((sequence, Version::Removed(version)));
                }
                Ok((sequence, _)) if looked_at >= LOOKED_AT_MAX => tired_at = Some(sequence),
                Ok(_) => {}
                Err(error) => failed = Some(error),
            }
            let goes_on = found.len() < most && tired_at.is_none() && failed.is_none();
            if goes_on { ControlFlow::Continue(()) } else { ControlFlow::Break(()) }
        })?;
        failed.map_or(Ok(Removed { found, tired_at }), Err)
    }
}

fn split(row: &[u8]) -> Result<(Vec<u8>, Sequence), RowsError> {
    keys::split_version(row).ok_or_else(|| RowsError::corrupt(row, "bad version key"))
}
