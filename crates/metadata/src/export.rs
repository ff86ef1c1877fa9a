//! A group's rows on their way into a backup: from a running replica, or from the files of a stopped one.

use std::io;
use std::ops::ControlFlow;
use std::sync::Arc;

use bytes::Bytes;
use esker_index::command::Command;
use esker_index::rows::{Overlay, ReadRows};
use esker_kv::Engine;
use esker_types::GroupId;
use esker_wal::Wal;
use futures::stream::{self, BoxStream, StreamExt as _};
use openraft::EntryPayload;
use tokio::sync::mpsc;

use crate::codec::Encoded as _;
use crate::rows::{GroupRows, MARK, RowsView, StoredRows};
use crate::types::{CommandBytes, Entry, LogId};

/// A batch takes no more rows once it has this many bytes.
const BATCH_BYTES: usize = 512 << 10;
/// How much of the log is read at a time.
const LOG_READ_BYTES: u64 = 4 << 20;

type Batch = Vec<(Bytes, Bytes)>;

/// All rows of a group as of one log entry, in key order. They are complete if the stream ends without an error.
pub type RowBatches = BoxStream<'static, io::Result<Vec<(Bytes, Bytes)>>>;

pub(crate) fn of_view(view: Arc<RowsView>) -> RowBatches {
    produce(move |batches| view.into_rows().try_for_each(|row| batches.push(row.map_err(io::Error::other)?)))
}

/// Everything that a stopped replica knows, with the term and index of its last entry. Of several replicas, the one with
/// the greatest of these knows the most. Blocks.
///
/// The whole log counts, committed or not: a follower learns late that an entry was acknowledged. It is applied in memory,
/// so the replica can still return to its group.
pub fn salvage(
    engine: Arc<dyn Engine>,
    wal: Arc<Wal>,
    group: GroupId,
) -> io::Result<((u64, u64), RowBatches)> {
    let view = GroupRows::open(engine, group).map_err(io::Error::other)?.view();
    let last = replay(&wal, group, view.pointer.applied, &mut |_| Ok(()))?;
    let last =
        last.ok_or_else(|| io::Error::new(io::ErrorKind::NotFound, "this node has no copy of the index"))?;
    let rows = produce(move |batches| {
        let mut rows = Overlay::new(&*view);
        replay(&wal, group, view.pointer.applied, &mut |command| {
            esker_index::apply(&mut rows, group, command).map(drop).map_err(io::Error::other)
        })?;
        let mut sent = Ok(());
        rows.scan(&[], MARK, &mut |key, value| {
            sent = batches.push((Bytes::copy_from_slice(key), value.clone()));
            if sent.is_ok() { ControlFlow::Continue(()) } else { ControlFlow::Break(()) }
        })
        .map_err(io::Error::other)?;
        sent
    });
    Ok(((last.leader_id.term, last.index), rows))
}

/// Visits the commands that follow an entry, and returns the id of the last entry.
pub(crate) fn replay(
    wal: &Wal,
    group: GroupId,
    mut last: Option<LogId>,
    visit: &mut dyn FnMut(&Command) -> io::Result<()>,
) -> io::Result<Option<LogId>> {
    let Some(logged) = wal.state(group.0).entries else { return Ok(last) };
    loop {
        let next = last.map_or(0, |id| id.index + 1);
        if next > *logged.end() {
            return Ok(last);
        }
        let entries =
            wal.entries(group.0, next..logged.end() + 1, LOG_READ_BYTES).map_err(io::Error::other)?;
        if entries.first().is_none_or(|(index, _)| *index != next) {
            return Err(io::Error::other(format!("log entry {next} is missing")));
        }
        for (_, bytes) in entries {
            let entry = Entry::decode(bytes).map_err(io::Error::other)?;
            if Some(entry.log_id) < last {
                // A later leader replaced these entries.
                return Ok(last);
            }
            last = Some(entry.log_id);
            if let EntryPayload::Normal(CommandBytes(command)) = entry.payload {
                visit(&Command::decode(command).map_err(io::Error::other)?)?;
            }
        }
    }
}

/// Rows that no longer change, such as those of a [recovery](crate::recover).
pub fn export_rows(rows: StoredRows) -> RowBatches {
    produce(move |batches| {
        rows.all().map_err(io::Error::other)?.try_for_each(|row| batches.push(row.map_err(io::Error::other)?))
    })
}

/// Runs `read` on a blocking thread. Its result ends the stream, so that a failure is never taken for the last row.
fn produce(read: impl FnOnce(&mut Batcher) -> io::Result<()> + Send + 'static) -> RowBatches {
    let (sender, receiver) = mpsc::channel(1);
    let reading = tokio::task::spawn_blocking(move || {
        let mut batcher = Batcher { sender, batch: Batch::new(), bytes: 0 };
        read(&mut batcher)?;
        batcher.flush()
    });
    let batches = stream::try_unfold((receiver, reading), |(mut receiver, reading)| async move {
        match receiver.recv().await {
            Some(batch) => Ok(Some((batch, (receiver, reading)))),
            None => reading.await.map_err(io::Error::other)?.map(|()| None),
        }
    });
    batches.boxed()
}

/// Sends rows in batches, none of them empty. Blocks while the receiver is behind.
struct Batcher {
    sender: mpsc::Sender<Batch>,
    batch: Batch,
    bytes: usize,
}

impl Batcher {
    fn push(&mut self, (key, value): (Bytes, Bytes)) -> io::Result<()> {
        self.bytes += key.len() + value.len();
        self.batch.push((key, value));
        if self.bytes < BATCH_BYTES { Ok(()) } else { self.flush() }
    }

    fn flush(&mut self) -> io::Result<()> {
        if self.batch.is_empty() {
            return Ok(());
        }
        self.bytes = 0;
        self.sender
            .blocking_send(std::mem::take(&mut self.batch))
            .map_err(|_| io::ErrorKind::BrokenPipe.into())
    }
}
