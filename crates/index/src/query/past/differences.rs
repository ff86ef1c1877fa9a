//! What differs between two sequences (undo 11).

use super::View;
use super::lists::{LOOKED_AT_MAX, text};
use crate::past::{self, Basis, Next, Version, Walk};
use crate::query::{Difference, DifferencesPage};
use crate::records::ObjectRecord;
use crate::rows::RowsError;
use crate::store::scan::key_of;
use esker_types::{ETag, Moment, Sequence};

type Current = (Sequence, Version);

/// What a view is compared with.
#[derive(Clone, Copy)]
pub(super) enum Earlier {
    Exact(Sequence),
    /// Of this moment only the objects that are still there count: that a key has none proves nothing.
    Forgotten(Moment),
}

impl View<'_> {
    /// The keys whose object is another one than as of `from`, which is not later than this view.
    pub(super) fn differences(
        &self,
        from: Earlier,
        prefix: &str,
        after: Option<&str>,
        limit: usize,
    ) -> Result<DifferencesPage, RowsError> {
        let mut page = DifferencesPage::default();
        let start = after.map_or(Vec::new(), |after| [after.as_bytes(), &[0]].concat());
        let prefix = prefix.as_bytes();
        let mut walk =
            Walk::new(self.rows, self.bucket, (self.at, self.basis), prefix, &start, LOOKED_AT_MAX);
        if self.earliest_basis == Basis::Kept {
            walk.include_kept(prefix, &start);
        }
        while page.entries.len() < limit {
            let (key, found) = match walk.next()? {
                Next::End => return Ok(page),
                Next::Tired(key) => {
                    page.next = page.next.max(Some(text(&key)));
                    return Ok(page);
                }
                Next::Key(key, found) => (key, found),
            };
            page.next = Some(text(&key));
            let before = match from {
                // Most keys did not change, and need no second look.
                Earlier::Exact(from) if found.changed <= from => continue,
                Earlier::Exact(from) => self.current(&key, (from, self.earliest_basis))?,
                Earlier::Forgotten(moment) => match past::last_present(self.rows, self.bucket, &key, moment)?
                {
                    Some((made, record)) if record.object().is_some() => {
                        Some((made, Version::Present(record)))
                    }
                    _ => continue,
                },
            };
            if self.is_same(&key, before.as_ref(), found.current.as_ref())? {
                continue;
            }
            let entry =
                |current: Option<Current>| current.map(|current| self.entry(&key, current, true)).transpose();
            let (before, after) = (entry(before)?, entry(found.current)?);
            page.entries.push(Difference { key: key_of(&key, key.clone())?, before, after });
        }
        Ok(page)
    }

    /// Whether a client that reads the key would see the same: an equal object, or none.
    fn is_same(
        &self,
        key: &[u8],
        before: Option<&Current>,
        after: Option<&Current>,
    ) -> Result<bool, RowsError> {
        let object = |current: Option<&Current>| current.cloned().filter(|(_, version)| version.is_object());
        let (before, after) = match (object(before), object(after)) {
            (None, None) => return Ok(true),
            (Some(before), Some(after)) => (before, after),
            _ => return Ok(false),
        };
        if before.0 == after.0 {
            return Ok(true);
        }
        let (before, after) = (self.or_kept(key, before)?, self.or_kept(key, after)?);
        match (before.1.record(), after.1.record()) {
            (Some(old), Some(new)) => {
                let (Some(one), Some(other)) = (old.object(), new.object()) else { return Ok(false) };
                Ok(has_same_bytes(one, other)
                    && one.headers == other.headers
                    && one.storage_class == other.storage_class
                    && one.tags == other.tags
                    && self.tags(key, &before)? == self.tags(key, &after)?)
            }
            // Of one that is gone, the headers are not known.
            _ => Ok(is_seen_as(&before.1) == is_seen_as(&after.1)),
        }
    }
}

fn has_same_bytes(one: &ObjectRecord, other: &ObjectRecord) -> bool {
    let is_shared = one.manifest.is_some() && one.manifest == other.manifest;
    is_shared || (one.size, &one.etag, &one.checksum) == (other.size, &other.etag, &other.checksum)
}

fn is_seen_as(version: &Version) -> Option<(u64, ETag)> {
    match version {
        Version::Removed(removed) => removed.object.clone(),
        _ => version.record()?.object().map(|object| (object.size, object.etag.clone())),
    }
}
