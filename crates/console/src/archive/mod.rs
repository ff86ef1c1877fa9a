//! Downloads of several objects or versions as one ZIP archive, which is streamed and never stored.
//!
//! Entries are not compressed: most large files are already, and a download should not cost a core.
//!
//! **Architecture Invariant:** an archive that fails midway has no directory, and its reply is cut off. One that is known from the
//! start to lack objects says so in its name, and lists them.

mod blocks;
mod names;
mod plan;

use crate::context::Context;
use crate::failure::{Failure, Result};
use crate::store::{CONCURRENCY, Store, for_each};
use crate::transfer;
use blocks::StoredBlocks;
use bytes::Bytes;
use esker_gateway::{ReadAborted, Reply, ReplyBody};
use esker_types::Timestamp;
use http_body_util::BodyExt as _;
use hyper::{Method, StatusCode};
use plan::{Item, Plan, Source};
use rawzip::time::UtcDateTime;
use rawzip::{CompressionMethod, ZipArchiveWriter};
use std::io::{self, Write};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;
use tokio::sync::mpsc;
use tokio::time::{sleep, timeout};
use tracing::Instrument as _;

/// Most archives that one gateway streams at a time, since each may hold tens of megabytes.
pub(crate) const RUNNING_MAX: usize = 8;
/// Bytes are collected to about this size before they are sent. Objects up to it are fetched several at a time.
const PIECE_BYTES: usize = 256 << 10;
/// How long the browser may take no piece.
const PATIENCE: Duration = Duration::from_secs(300);
/// The pauses before an object is asked for again, while the store is busy or electing a leader.
const RETRY_PAUSES_MILLIS: [u64; 5] = [100, 500, 2000, 5000, 10_000];
/// Programs look for the end of an archive in its last 64 KiB. In a failed one they must not find that of an archive inside, so
/// zeros follow: several times what the HTTP server buffers, which it discards when a reply fails.
const FAILURE_PADDING_PIECES: usize = 8;
/// A streaming reader would take zeros between two entries for the archive's end. After this start of a deflated entry they are an
/// invalid block, and inside an entry it is one itself.
const FAILURE_MARK: &[u8] = b"PK\x03\x04\x14\x00\x08\x00\x08\x00";
const MISSING: &str = "MISSING.txt";

type Broken = Box<dyn std::error::Error + Send + Sync>;

pub(crate) async fn download(cx: &Context<'_>) -> Result<Reply> {
    let busy = |_| {
        Failure::new(
            StatusCode::SERVICE_UNAVAILABLE,
            "Too many archives are being downloaded. Try again later.",
        )
    };
    let permit = Arc::clone(&cx.console.archives).try_acquire_owned().map_err(busy)?;
    let plan = Plan::read(cx).await?;
    let name =
        format!("{}{}.zip", plan.source.top, if plan.missing().is_some() { " (incomplete)" } else { "" });
    let (sender, pieces) = mpsc::channel(2);
    let (store, output) = (cx.store.clone(), Output { buffer: Buffer::default(), sender });
    let task = async move {
        let Err(error) = write(&store, plan, &output).await else { return };
        drop(permit);
        if !output.sender.is_closed() {
            tracing::warn!(%error, "the download of an archive was cut off");
        }
        // Without a deadline: if the channel just ended, so would the reply, as if all were well. Closing the connection ends this.
        let padding = std::iter::repeat_n(Bytes::from(vec![0; PIECE_BYTES]), FAILURE_PADDING_PIECES);
        let ending = std::iter::once(Bytes::from_static(FAILURE_MARK)).chain(padding);
        for piece in ending.map(Ok).chain([Err(ReadAborted)]) {
            let _ = output.sender.send(piece).await;
        }
    };
    if cx.head.method != Method::HEAD {
        tokio::spawn(task.in_current_span());
    }
    Ok(transfer::attachment(Reply::new(ReplyBody::Chunked(pieces)), &name))
}

async fn write(store: &Store, plan: Plan, output: &Output) -> std::result::Result<(), Broken> {
    let missing = plan.missing();
    let Plan { source, items, .. } = plan;
    let mut archive = ZipArchiveWriter::builder().with_capacity(items.len() + 1).build(output.buffer.clone());
    if let Some(text) = missing {
        // Beside the top folder, where no object can be.
        let body = ReplyBody::Full(Some(text.into()));
        add_file(&mut archive, MISSING, items[0].modified, body, output).await?;
    }
    let is_small = |item: &Item| item.size <= PIECE_BYTES as u64;
    let runs: Vec<_> = items.chunk_by(|one, next| is_small(one) && is_small(next)).collect();
    for run in runs {
        for batch in run.chunks(CONCURRENCY) {
            let bodies = for_each(batch, |item| open(store, &source, item)).await;
            for (item, body) in batch.iter().zip(bodies) {
                let path = source.path(item);
                match body.map_err(|failure| format!("{:?}: {}", item.key(), failure.message))? {
                    Some(body) => add_file(&mut archive, &path, item.modified, body, output).await?,
                    None => drop(archive.new_dir(&path).last_modified(zip_time(item.modified)).create()?),
                }
            }
            output.send_beyond(PIECE_BYTES).await?;
        }
    }
    drop(items);
    archive.finish()?;
    output.send_beyond(0).await
}

/// An object's bytes; none for a folder.
async fn open(store: &Store, source: &Source, item: &Item) -> Result<Option<ReplyBody>> {
    if item.is_folder() {
        return Ok(None);
    }
    let mut pauses = RETRY_PAUSES_MILLIS.into_iter();
    loop {
        match (store.open(source.request(item)).await, pauses.next()) {
            (Err(Failure { status: StatusCode::SERVICE_UNAVAILABLE, .. }), Some(millis)) => {
                sleep(Duration::from_millis(millis)).await;
            }
            (reply, _) => return Ok(Some(reply?.into_body())),
        }
    }
}

async fn add_file(
    archive: &mut ZipArchiveWriter<Buffer>,
    path: &str,
    modified: Timestamp,
    mut body: ReplyBody,
    output: &Output,
) -> std::result::Result<(), Broken> {
    let file = archive.new_file(path).compression_method(CompressionMethod::DEFLATE);
    let (mut entry, config) = file.last_modified(zip_time(modified)).unix_permissions(0o100_644).start()?;
    let mut data = config.wrap(StoredBlocks(&mut entry));
    while let Some(frame) = body.frame().await {
        data.write_all(&frame?.into_data().unwrap_or_default())?;
        output.send_beyond(PIECE_BYTES).await?;
    }
    let (blocks, descriptor) = data.finish()?;
    blocks.finish()?;
    entry.finish(descriptor)?;
    Ok(())
}

fn zip_time(time: Timestamp) -> UtcDateTime {
    UtcDateTime::from_unix(i64::try_from(time.seconds()).unwrap_or(0))
}

/// What the archive's writer, which can't wait, has written and the browser has yet to get.
#[derive(Clone, Default)]
struct Buffer(Arc<Mutex<Vec<u8>>>);

impl Write for Buffer {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner).write(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

struct Output {
    buffer: Buffer,
    sender: mpsc::Sender<std::result::Result<Bytes, ReadAborted>>,
}

impl Output {
    /// Sends the buffer if it has more than so many bytes.
    async fn send_beyond(&self, bytes: usize) -> std::result::Result<(), Broken> {
        let written = {
            let mut buffer = self.buffer.0.lock().unwrap_or_else(PoisonError::into_inner);
            if buffer.len() > bytes { std::mem::take(&mut *buffer) } else { Vec::new() }
        };
        // Copies, so that a stalled browser holds only a piece of the directory once this task has ended.
        for piece in written.chunks(2 * PIECE_BYTES).map(Bytes::copy_from_slice) {
            let sent = timeout(PATIENCE, self.sender.send(Ok(piece))).await;
            sent.map_err(|_| "the browser takes no bytes")?.map_err(|_| "the browser has gone")?;
        }
        Ok(())
    }
}
