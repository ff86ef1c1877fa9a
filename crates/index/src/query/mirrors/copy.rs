//! Pages of what a bucket had at one position: its versions, and the rows of its past (changes 19).

use super::version::{Earlier, mirrored};
use super::{PAGE_BYTES, PAGE_ITEMS, feed_for};
use crate::codec::{AtMost, wire};
use crate::feed::{Feed, PositionError};
use crate::keys::{self, RowKind};
use crate::past;
use crate::query::spec::{QuerySpec, query};
use crate::records::{
    BucketRecord, CopiedItem, CopyCursor, CopyNext, KeptRecord, Position, RemovalRecord, TraceRecord,
};
use crate::rows::{ReadRows, RowsError};
use crate::store::scan::{collect, decode, key_of};
use crate::store::{load, number, open_bucket, rows_from};
use esker_types::{BucketId, ObjectKey, Sequence};

/// A page of a mirror's copy.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CopyForMirror {
    /// The incarnation.
    pub bucket: BucketId,
    /// The mirror's reader and position. None for the present, which needs an open feed.
    pub at: Option<(String, Position)>,
    /// Where the page begins.
    pub cursor: CopyCursor,
}
query! { CopyForMirror { bucket, at, cursor } = 194, level: Five }

/// The answer to [`CopyForMirror`]. Its versions have the tags, ACLs and locks of `end`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CopyPage {
    /// All of one kind. There may be none.
    pub items: Vec<CopiedItem>,
    /// What follows.
    pub next: CopyNext,
    /// The bucket's last change.
    pub end: Position,
}
wire! { CopyPage { items as AtMost<PAGE_ITEMS>, next, end } }

impl QuerySpec for CopyForMirror {
    type Answer = Option<Result<CopyPage, PositionError>>;

    fn answer(&self, rows: &dyn ReadRows) -> Result<Self::Answer, RowsError> {
        let id = self.bucket;
        let Some(bucket) = open_bucket(rows, id)? else { return Ok(None) };
        let feed = match &self.at {
            Some((reader, at)) => feed_for(rows, (id, &bucket), reader, Some(*at))?,
            None => Feed::load(rows, id, &bucket)?.filter(|feed| feed.is_open).ok_or(PositionError::Expired),
        };
        let end = match feed {
            Ok(feed) => feed.end(rows)?,
            Err(error) => return Ok(Some(Err(error))),
        };
        let at = self.at.as_ref().map_or(end, |(_, at)| *at).sequence;
        let copy = Copy { rows, id, bucket, at };
        let (items, next) = match &self.cursor {
            CopyCursor::Versions(after) => copy.versions(after.as_ref())?,
            CopyCursor::Seconds(before) => copy.seconds(*before)?,
            CopyCursor::Hours(from) => copy.hours(*from)?,
            CopyCursor::Removals(before) => copy.removals(*before)?,
        };
        Ok(Some(Ok(CopyPage { items, next, end })))
    }
}

type Page = Result<(Vec<CopiedItem>, CopyNext), RowsError>;

struct Copy<'a> {
    rows: &'a dyn ReadRows,
    id: BucketId,
    bucket: BucketRecord,
    at: Sequence,
}

impl Copy<'_> {
    /// Merges the present versions with those that were removed later.
    fn versions(&self, after: Option<&(ObjectKey, Sequence)>) -> Page {
        let mut found = Vec::new();
        for (kind, row_of) in
            [(RowKind::Version, keys::version as fn(_, &[u8], _) -> _), (RowKind::Kept, keys::kept)]
        {
            let start = after.map(|(key, made)| [row_of(self.id, key.as_bytes(), *made), vec![0]].concat());
            let prefix = kind.of_bucket(self.id);
            let start = start.unwrap_or_else(|| prefix.clone());
            found.extend(collect(
                self.rows,
                &start,
                &keys::prefix_end(&prefix),
                PAGE_ITEMS,
                &mut |row, value| {
                    let (key, made) =
                        keys::split_version(row).ok_or_else(|| RowsError::corrupt(row, "bad version key"))?;
                    let was_there = made <= self.at
                        && (kind == RowKind::Version
                            || decode::<KeptRecord>(row, value.clone())?.removed > self.at);
                    Ok(Some((key_of(row, key)?, std::cmp::Reverse(made), was_there)))
                },
            )?);
        }
        found.sort();
        let (mut items, mut bytes) = (Vec::new(), 0);
        for (looked_at, (key, std::cmp::Reverse(made), was_there)) in (1..).zip(found) {
            if was_there
                && let Some(version) =
                    mirrored(self.rows, self.id, (&key, made), Earlier::NewerUpTo(self.at))?
            {
                bytes += key.as_bytes().len() + version.weight();
                items.push(CopiedItem::Version(key.clone(), made, version));
            }
            // Beyond this many, one of the two kinds may have rows that were not read.
            if looked_at == PAGE_ITEMS || bytes >= PAGE_BYTES {
                return Ok((items, CopyNext::More(CopyCursor::Versions(Some((key, made))))));
            }
        }
        Ok((items, CopyNext::More(CopyCursor::Seconds(u64::MAX))))
    }

    /// Numbers by what their keys say.
    fn numbers(
        &self,
        kind: RowKind,
        start: &[u8],
        split: fn(&[u8]) -> Option<u64>,
    ) -> Result<Vec<(u64, u64)>, RowsError> {
        let found = rows_from(self.rows, &kind.of_bucket(self.id), start, PAGE_ITEMS)?;
        let pair = |row: &[u8], value| {
            Ok((split(row).ok_or_else(|| RowsError::corrupt(row, "bad key"))?, number(row, value)?))
        };
        found.iter().map(|(row, value)| pair(row, value)).collect()
    }

    fn seconds(&self, before: u64) -> Page {
        let start = [keys::second(self.id, before), vec![0]].concat();
        let found = self.numbers(RowKind::Second, &start, keys::split_second)?;
        let next =
            found.get(PAGE_ITEMS - 1).map_or(CopyCursor::Hours(0), |(last, _)| CopyCursor::Seconds(*last));
        // The mirror writes the later ones itself.
        let earlier = found.into_iter().filter(|(_, last)| *last < self.at.0);
        Ok((
            earlier.map(|(second, last)| CopiedItem::Second(second, Sequence(last))).collect(),
            CopyNext::More(next),
        ))
    }

    fn hours(&self, from: u64) -> Page {
        let found = self.numbers(
            RowKind::ImportedHour,
            &keys::imported_hours_from(self.id, from),
            keys::split_imported_hour,
        )?;
        let items: Vec<_> = found.into_iter().map(|(start, count)| CopiedItem::Hour(start, count)).collect();
        let next =
            items.get(PAGE_ITEMS - 1).map_or(CopyCursor::Removals(Sequence(u64::MAX)), CopiedItem::cursor);
        Ok((items, CopyNext::More(next)))
    }

    /// The latest removals before a sequence. Rows can only be scanned upwards, so this halves the range until they fit.
    fn removals(&self, before: Sequence) -> Page {
        let past = past::begins(self.rows, self.id, &self.bucket)?;
        let end = before.0.min(self.at.0 + 1);
        let first = past.map_or(end, |past| past.first_removal.0.min(end));
        let mut start = first;
        let found = loop {
            let [from, to] = [start, end].map(|sequence| keys::removal(self.id, Sequence(sequence)));
            let found = collect(self.rows, &from, &to, PAGE_ITEMS + 1, &mut |row, value| {
                let sequence = keys::split_removal(row)
                    .ok_or_else(|| RowsError::corrupt(row, "bad key of a removal"))?;
                Ok(Some((sequence, value.clone())))
            })?;
            match found.first() {
                Some((lowest, _)) if found.len() > PAGE_ITEMS => start = lowest.0.midpoint(end),
                _ => break found,
            }
        };
        let mut items = Vec::new();
        for (sequence, value) in found.into_iter().rev() {
            let row = keys::removal(self.id, sequence);
            let removal: RemovalRecord = decode(&row, value)?;
            let trace = |at| load(self.rows, &keys::trace(self.id, &removal.key, at));
            let Some(TraceRecord::Was(was)) = trace(removal.made)? else {
                return Err(RowsError::corrupt(&row, "the trace of a removal is missing"));
            };
            let then = if let Some(TraceRecord::Then(then)) = trace(sequence)? { then } else { None };
            items.push(CopiedItem::Removal(sequence, removal, was, then));
        }
        let exact = past.map(|past| (past.exact_from, past.exact_since));
        Ok(match start == first {
            true => (items, CopyNext::End { opens_at: self.bucket.sequence, exact }),
            false => (items, CopyNext::More(CopyCursor::Removals(Sequence(start)))),
        })
    }
}
