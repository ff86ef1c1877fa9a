//! The walk over whole keys, for stores whose lists are in byte order (import 4, 22).

use super::history::History;
use super::list::{no_progress, out_of_order};
use super::{S3Bucket, SourceError, SourceKey};
use crate::Listing;

/// How many pages in a row may add nothing. Pages may be empty, and a large key may start over.
pub(super) const STALLS_MAX: usize = 1_000;

pub(super) struct Walk {
    bucket: S3Bucket,
    /// The next page; `None` after the last.
    listing: Option<Listing>,
    /// The last complete key.
    after: String,
    /// The key that the next page may continue.
    open: Option<History>,
    stalls: usize,
}

impl Walk {
    pub(super) fn new(bucket: S3Bucket, prefix: &str, after: &str) -> Walk {
        let listing = Some(bucket.listing(prefix, after));
        Walk { bucket, listing, after: after.to_owned(), open: None, stalls: 0 }
    }

    /// Reads a page, and returns the keys that it completes. A page that is out of order yields none of its keys.
    pub(super) async fn advance(mut self) -> Result<Option<(Vec<SourceKey>, Walk)>, SourceError> {
        let Some(listing) = self.listing.take() else { return Ok(None) };
        let page = self.bucket.page(&listing).await?;
        let mut complete = Vec::new();
        self.stalls += 1;
        for (key, entries) in page.keys {
            match &self.open {
                // Some stores include the marker's own key.
                None if key == self.after => continue,
                None if key < self.after => return Err(out_of_order(&self.after, &key)),
                Some(open) if key < open.key => return Err(out_of_order(&open.key, &key)),
                Some(open) if key > open.key => complete.extend(self.close()),
                _ => {}
            }
            if self.open.get_or_insert_with(|| History::new(key)).extend(entries) {
                self.stalls = 0;
            }
        }
        if page.next.is_none() {
            complete.extend(self.close());
        } else if self.open.as_ref().is_some_and(History::is_too_large) {
            complete.extend(self.close());
            self.listing = Some(self.bucket.listing(&listing.prefix, &self.after));
        } else if page.next == listing.cursor || self.stalls > STALLS_MAX {
            return Err(no_progress(&self.after));
        } else {
            self.listing = Some(Listing { cursor: page.next, ..listing });
            if let Some(last) = complete.last_mut() {
                last.ends_page = true;
            }
        }
        Ok(Some((complete, self)))
    }

    fn close(&mut self) -> Option<SourceKey> {
        let key = self.open.take()?.finish();
        self.after.clone_from(&key.key);
        Some(key)
    }
}
