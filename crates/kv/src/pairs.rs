//! Adapters for scans.

use std::collections::VecDeque;
use std::sync::Arc;

use bytes::Bytes;

use crate::{Direction, KeyRange, Keyspace, KvError, View};

/// Rows that a [`Paged`] scan reads with one seek.
const PAGE_ROWS: usize = 64;

/// Ends a scan at its first error, so that a caller who skips errors cannot mistake a damaged range for a short one.
pub(crate) struct UntilError<I> {
    inner: Option<I>,
}

impl<I> UntilError<I> {
    pub(crate) fn new(inner: I) -> Self {
        Self { inner: Some(inner) }
    }
}

impl<I: Iterator<Item = Result<(Bytes, Bytes), KvError>>> Iterator for UntilError<I> {
    type Item = Result<(Bytes, Bytes), KvError>;

    fn next(&mut self) -> Option<Self::Item> {
        let item = self.inner.as_mut()?.next();
        if !matches!(item, Some(Ok(_))) {
            self.inner = None;
        }
        item
    }
}

/// A forward scan that owns its view.
pub(crate) struct Paged<V: ?Sized> {
    view: Arc<V>,
    keyspace: Keyspace,
    page: VecDeque<(Bytes, Bytes)>,
    /// What follows the page.
    rest: KeyRange,
}

impl<V: View + ?Sized> Paged<V> {
    pub(crate) fn new(view: Arc<V>, keyspace: Keyspace, range: KeyRange) -> Self {
        Self { view, keyspace, page: VecDeque::new(), rest: range }
    }

    fn step(&mut self) -> Result<Option<(Bytes, Bytes)>, KvError> {
        if self.page.is_empty() {
            let pairs = self.view.range(&self.keyspace, self.rest.clone(), Direction::Forward)?;
            self.page = pairs.take(PAGE_ROWS).collect::<Result<_, _>>()?;
            if let Some((last, _)) = self.page.back() {
                self.rest = self.rest.clone().rest_beyond(last.clone(), Direction::Forward);
            }
        }
        Ok(self.page.pop_front())
    }
}

impl<V: View + ?Sized> Iterator for Paged<V> {
    type Item = Result<(Bytes, Bytes), KvError>;

    fn next(&mut self) -> Option<Self::Item> {
        self.step().transpose()
    }
}
