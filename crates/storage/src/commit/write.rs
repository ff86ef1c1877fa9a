//! A put in progress: the fragments written so far, and what becomes of them if it is given up.

use super::append::append;
use super::request::Abandoned;
use super::{Request, Requests, Retraction};
use crate::core::Core;
use crate::format::{FRAGMENT_BYTES, Fragment, FragmentKind};
use crate::index::{BlobRow, Location};
use crate::log::{Pin, Purpose, Slot};
use crate::pieces::Pieces;
use esker_rpc::{Headroom, PutKind, StorageError};
use esker_types::BlobId;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

/// How far a put has come.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Phase {
    /// The last fragment is yet to come.
    Receiving,
    /// The last fragment was handed to the disk.
    Complete,
    /// The index or a tombstone decides; there is nothing left to clean up.
    Settled,
}

/// How many puts are in progress.
#[derive(Debug, Clone, Default)]
pub(crate) struct WriteCount(Arc<AtomicUsize>);

impl WriteCount {
    /// Counts one until the token is dropped.
    fn token(&self) -> WriteToken {
        self.0.fetch_add(1, Ordering::AcqRel);
        WriteToken(self.clone())
    }

    /// How many there are now.
    pub(crate) fn get(&self) -> u64 {
        self.0.load(Ordering::Acquire) as u64
    }

    pub(crate) fn is_zero(&self) -> bool {
        self.0.load(Ordering::Acquire) == 0
    }
}

/// Stands for one put in progress.
#[derive(Debug)]
pub(crate) struct WriteToken(WriteCount);

impl Drop for WriteToken {
    fn drop(&mut self) {
        self.0.0.fetch_sub(1, Ordering::AcqRel);
    }
}

/// A put in progress. Dropping it before it is settled makes the blob not exist.
#[derive(Debug)]
pub(crate) struct Write {
    pub(crate) blob: BlobId,
    /// A replica, with the state of its placement group that its sender knows, or a shard.
    pub(crate) kind: PutKind,
    pub(crate) id: u64,
    pub(crate) length: u64,
    pub(crate) phase: Phase,
    places: Vec<Location>,
    pins: Vec<Pin>,
    requests: Requests,
    token: Option<WriteToken>,
}

impl Write {
    pub(crate) fn new(blob: BlobId, kind: PutKind, id: u64, requests: Requests, count: &WriteCount) -> Write {
        let (places, pins, token) = (Vec::new(), Vec::new(), Some(count.token()));
        Write { blob, kind, id, length: 0, phase: Phase::Receiving, places, pins, requests, token }
    }

    /// Writes the next fragments side by side; `end` is the kind of the final one. Blocks on the disk.
    pub(crate) fn append_run(
        &mut self,
        core: &Core,
        run: &[Pieces],
        end: FragmentKind,
    ) -> Result<(), StorageError> {
        let fragments: Vec<_> = self.next_fragments(run, end).collect();
        append(core, self.purpose(), &fragments, |fragment, slot| self.place(fragment, slot))
    }

    /// Describes the fragments that follow those already placed. A put's length is bounded, so the numbers fit.
    pub(super) fn next_fragments<'a>(
        &self,
        run: &'a [Pieces],
        end: FragmentKind,
    ) -> impl Iterator<Item = (Fragment, &'a Pieces)> {
        run.iter().enumerate().map(move |(at, data)| {
            let fragment = Fragment {
                blob: self.blob,
                write: self.id,
                number: u16::try_from(self.places.len() + at).unwrap_or(u16::MAX),
                kind: if at + 1 == run.len() { end } else { FragmentKind::Inner },
                length: u32::try_from(data.len()).unwrap_or(u32::MAX),
            };
            (fragment, data)
        })
    }

    /// Starts over under a new id, if anything was placed. That is given up like any failed put.
    pub(super) fn restart(&mut self, core: &Core) {
        if !self.places.is_empty() {
            *self = Write::new(self.blob, self.kind, core.random.u64(), self.requests.clone(), &core.writes);
        }
    }

    pub(super) fn purpose(&self) -> Purpose {
        match self.kind {
            PutKind::Shard(Headroom::Background) => Purpose::Coding,
            PutKind::Shard(Headroom::Upload) | PutKind::Replica(_) => Purpose::Data,
        }
    }

    /// Notes where the next fragment is about to be written.
    pub(super) fn place(&mut self, fragment: &Fragment, slot: Slot) {
        if fragment.kind == FragmentKind::Last {
            self.phase = Phase::Complete;
        }
        self.places.push(Location { segment: slot.pin.segment().number, offset: slot.offset });
        self.length += u64::from(fragment.length);
        if !self.pins.iter().any(|pin| Arc::ptr_eq(pin.segment(), slot.pin.segment())) {
            self.pins.push(slot.pin);
        }
    }

    /// The index row of the complete write.
    pub(crate) fn row(&self) -> BlobRow {
        BlobRow { write: self.id, length: self.length, places: self.places.clone() }
    }

    /// The segments that must be synced.
    pub(crate) fn pins(&self) -> &[Pin] {
        &self.pins
    }

    /// The fragments with their bytes of data.
    pub(crate) fn fragments(&self) -> Vec<(Location, u64)> {
        let starts = (0..).step_by(FRAGMENT_BYTES);
        let bytes = |start: u64| self.length.saturating_sub(start).min(FRAGMENT_BYTES as u64);
        self.places.iter().copied().zip(starts.map(bytes)).collect()
    }
}

impl Drop for Write {
    fn drop(&mut self) {
        let retraction = match self.phase {
            Phase::Settled => return,
            Phase::Receiving => Retraction::Incomplete,
            Phase::Complete => Retraction::MaybeComplete,
        };
        let abandoned = Abandoned {
            blob: self.blob,
            write: self.id,
            retraction,
            fragments: self.fragments(),
            pins: std::mem::take(&mut self.pins),
            _token: self.token.take(),
        };
        // If the committer is gone, the store is being dropped: what is on the disk looks as after a crash.
        let _ = self.requests.send(Request::Forget(Box::new(abandoned)));
    }
}
