//! Walking the keys of a bucket in order, with what each held as of a sequence (undo 9).

use super::state::{Basis, KeyAt, Placed, resolve, resolve_pinned};
use crate::keys;
use crate::rows::{ReadRows, RowsError};
use bytes::Bytes;
use esker_types::{BucketId, Sequence};
use std::collections::VecDeque;
use std::ops::ControlFlow;

/// Rows of one key that are stepped over before a walk seeks.
const STEPS: usize = 8;
/// Keys that a walk reads ahead: few after a jump, since it may soon jump again, and more as it goes on.
const AHEAD: (usize, usize) = (16, 512);

/// What a walk comes to.
pub(crate) enum Next {
    /// The next key that held something, or once did.
    Key(Vec<u8>, Box<KeyAt>),
    /// It looked at as many keys as it may. It can go on behind this one.
    Tired(Vec<u8>),
    /// The end.
    End,
}

/// Where the rows of one kind begin.
#[derive(Clone, Copy)]
struct Kind {
    from: fn(BucketId, &[u8]) -> Vec<u8>,
    of_key: fn(BucketId, &[u8]) -> Vec<u8>,
    row: fn(BucketId, &[u8], Sequence) -> Vec<u8>,
}

const VERSIONS: Kind = Kind { from: keys::versions_from, of_key: keys::key_versions, row: keys::version };
const TRACES: Kind = Kind { from: keys::traces_from, of_key: keys::key_traces, row: keys::trace };
const KEPT: Kind = Kind { from: keys::kept_from, of_key: keys::key_kept, row: keys::kept };

/// Reads ahead each key's newest row at or below a sequence.
struct Stream {
    kind: Kind,
    end: Vec<u8>,
    /// The row at which it goes on, if there may be more.
    next: Option<Vec<u8>>,
    /// The last key that it looked at.
    seen: Vec<u8>,
    found: VecDeque<(Vec<u8>, Placed)>,
    ahead: usize,
}

/// A walk through the keys as of one sequence.
pub(crate) struct Walk<'a> {
    rows: &'a dyn ReadRows,
    bucket: BucketId,
    at: Sequence,
    basis: Basis,
    /// Versions, traces and kept versions. One that is not needed has ended from the start.
    streams: [Stream; 3],
    /// How many more keys it may look at.
    strength: usize,
}

impl Stream {
    /// The keys that begin with `prefix` and are not below `start`.
    fn new(kind: Kind, bucket: BucketId, prefix: &[u8], start: &[u8]) -> Stream {
        let first = (kind.from)(bucket, prefix);
        let end = keys::prefix_end(&first);
        let next = Some((kind.from)(bucket, start).max(first));
        Stream { kind, end, next, seen: Vec::new(), found: VecDeque::new(), ahead: AHEAD.0 }
    }

    /// Whether it knows all of its keys up to this one.
    fn covers(&self, key: &[u8]) -> bool {
        !self.found.is_empty() || self.next.is_none() || self.seen.as_slice() >= key
    }

    fn first(&self) -> Option<&[u8]> {
        self.found.front().map(|(key, _)| key.as_slice())
    }

    fn take(&mut self, key: &[u8]) -> Option<Placed> {
        if self.first() == Some(key) { self.found.pop_front().map(|(_, placed)| placed) } else { None }
    }

    /// Goes on at the first key that is not below `to`.
    fn seek(&mut self, bucket: BucketId, to: &[u8]) {
        while self.first().is_some_and(|key| key < to) {
            self.found.pop_front();
        }
        let row = (self.kind.from)(bucket, to);
        if self.found.is_empty()
            && let Some(next) = &mut self.next
            && *next < row
        {
            *next = row;
            self.ahead = AHEAD.0;
        }
    }

    /// Reads on. Returns how many keys it looked at.
    fn read(&mut self, rows: &dyn ReadRows, bucket: BucketId, at: Sequence) -> Result<usize, RowsError> {
        let Kind { of_key, row: row_of, .. } = self.kind;
        let (mut keys_seen, mut is_found, mut steps) = (0, false, 0);
        while let Some(start) = self.next.take() {
            if keys_seen > self.ahead {
                self.next = Some(start);
                break;
            }
            let mut failed = None;
            rows.scan(&start, &self.end, &mut |row, value: &Bytes| {
                let Some((key, sequence)) = keys::split_version(row) else {
                    failed = Some(RowsError::corrupt(row, "bad version key"));
                    return ControlFlow::Break(());
                };
                if keys_seen == 0 || key != self.seen {
                    if keys_seen == self.ahead {
                        self.next = Some(row.to_vec());
                        keys_seen += 1;
                        return ControlFlow::Break(());
                    }
                    (keys_seen, is_found, steps) = (keys_seen + 1, false, 0);
                    self.seen = key;
                }
                steps += 1;
                if !is_found && sequence <= at {
                    (is_found, steps) = (true, 0);
                    self.found.push_back((self.seen.clone(), (sequence, value.clone())));
                }
                if steps <= STEPS {
                    return ControlFlow::Continue(());
                }
                self.next = Some(match is_found {
                    true => keys::prefix_end(&of_key(bucket, &self.seen)),
                    false => row_of(bucket, &self.seen, at),
                });
                steps = 0;
                ControlFlow::Break(())
            })?;
            failed.map_or(Ok(()), Err)?;
        }
        self.ahead = (self.ahead * 2).min(AHEAD.1);
        Ok(keys_seen)
    }
}

impl<'a> Walk<'a> {
    /// A walk as of `at` through the keys that begin with `prefix` and are not below `start`. It looks at no more than
    /// `strength` keys, and some that it read ahead.
    pub(crate) fn new(
        rows: &'a dyn ReadRows,
        bucket: BucketId,
        (at, basis): (Sequence, Basis),
        prefix: &[u8],
        start: &[u8],
        strength: usize,
    ) -> Walk<'a> {
        let mut streams = [VERSIONS, TRACES, KEPT].map(|kind| Stream::new(kind, bucket, prefix, start));
        streams[if basis == Basis::Traces { 2 } else { 1 }].next = None;
        Walk { rows, bucket, at, basis, streams, strength }
    }

    /// Also comes to every key that has kept versions, as one that may have changed at any time. An earlier snapshot may show
    /// it, though its traces are forgotten. Call it before the first step.
    pub(crate) fn include_kept(&mut self, prefix: &[u8], start: &[u8]) {
        self.streams[2] = Stream::new(KEPT, self.bucket, prefix, start);
    }

    /// Goes on at the first key that is not below `to`.
    pub(crate) fn seek(&mut self, to: &[u8]) {
        self.streams.iter_mut().for_each(|stream| stream.seek(self.bucket, to));
    }

    /// Comes to the next key.
    pub(crate) fn next(&mut self) -> Result<Next, RowsError> {
        loop {
            let first = self.streams.iter().filter_map(Stream::first).min().map(<[u8]>::to_vec);
            let behind = |stream: &&mut Stream| match &first {
                Some(key) => !stream.covers(key),
                None => stream.next.is_some(),
            };
            // Of two that are behind, the one that is further behind, so that all keys up to its last one are done.
            let behind = self.streams.iter_mut().filter(behind);
            if let Some(stream) = behind.min_by(|one, other| one.seen.cmp(&other.seen)) {
                if self.strength == 0 {
                    return Ok(Next::Tired(stream.seen.clone()));
                }
                let looked_at = stream.read(self.rows, self.bucket, self.at)?;
                self.strength = self.strength.saturating_sub(looked_at);
                continue;
            }
            let Some(key) = first else { return Ok(Next::End) };
            let [version, trace, kept] = self.streams.each_mut().map(|stream| stream.take(&key));
            let has_kept = kept.is_some();
            let found = match self.basis {
                Basis::Kept if has_kept => {
                    let current = resolve_pinned(self.rows, (self.bucket, &key), self.at, version, kept)?;
                    Some(KeyAt { current, changed: self.at })
                }
                Basis::Kept | Basis::Traces => resolve(self.rows, self.bucket, &key, version, trace)?,
            };
            let unknown = |current| Some(KeyAt { current, changed: Sequence(u64::MAX) });
            if let Some(found) = if has_kept { unknown(found.and_then(|found| found.current)) } else { found }
            {
                return Ok(Next::Key(key, Box::new(found)));
            }
        }
    }
}
