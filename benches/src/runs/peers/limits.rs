//! The machine's limits on large objects: how fast it does each thing that no store can avoid, while it does nothing else.

use super::setup::Layout;
use crate::client::sign::Payload;
use crate::runs::context::{Context, RunError};
use esker_env::{Buffer, Clock as _, Disk as _, OsDisk, SystemClock};
use esker_md5::{Feed, Md5, update_all};
use rustix::fs::{FallocateFlags, Mode, OFlags};
use std::fs::File;
use std::io::{self, Read as _, Write as _};
use std::net::{Ipv4Addr, TcpListener, TcpStream};
use std::num::NonZero;
use std::os::unix::fs::FileExt as _;

/// What is hashed or sent at once. It fits the processor's cache.
const BLOCK_BYTES: usize = 256 << 10;
const DISK_BLOCK_BYTES: usize = 1 << 20;
/// Requests that the disk has at once.
const DISK_THREADS: usize = 8;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Limit {
    DiskWrite,
    DiskRead,
    Md5,
    Upload,
    Download,
}

impl Limit {
    pub(super) fn name(self) -> &'static str {
        match self {
            Limit::DiskWrite | Limit::DiskRead => "disk",
            Limit::Md5 => "MD5",
            Limit::Upload | Limit::Download => "loopback",
        }
    }

    /// How many bytes of objects it allows in a second.
    pub(super) fn measure(self, cx: &Context, layout: Layout, clients: usize) -> Result<f64, RunError> {
        let (bytes, cores) =
            (cx.scale.read_bytes, std::thread::available_parallelism().map_or(1, NonZero::get));
        let rate = match self {
            Limit::DiskWrite | Limit::DiskRead => self.disk(cx, bytes)?,
            Limit::Md5 => md5(cores.min(clients), clients, bytes)?,
            Limit::Upload | Limit::Download => loopback(cores, bytes)?,
        };
        Ok(rate / self.amplification(layout))
    }

    /// The fewest bytes that pass for each byte of an object.
    fn amplification(self, layout: Layout) -> f64 {
        let (data, parity) = layout.shards();
        let shards = match (self, layout) {
            (Limit::DiskWrite, _) => data + parity,
            // The client's body, and the shards other than the gateway's own.
            (Limit::Upload, Layout::ThreeNodes) => data + (data + parity - 1),
            (Limit::Download, Layout::ThreeNodes) => data + (data - 1),
            _ => data,
        };
        f64::from(shards) / f64::from(data)
    }

    /// Sequential, direct IO, unlike the disk floor's: filling the page cache can be slower than the disk.
    fn disk(self, cx: &Context, bytes: usize) -> Result<f64, RunError> {
        let (dir, blocks) = (cx.directory()?, bytes.div_ceil(DISK_THREADS * DISK_BLOCK_BYTES));
        let random = Payload::of_size(DISK_BLOCK_BYTES);
        let pass = |limit: Limit, thread: usize| {
            let flags = OFlags::RDWR | OFlags::CREATE | OFlags::DIRECT;
            let file =
                File::from(rustix::fs::open(dir.join(thread.to_string()), flags, Mode::RUSR | Mode::WUSR)?);
            // On a huge page, as Esker's are. A request in hundreds of pieces can halve a virtual disk's rate.
            let (block, length) = (&mut *Buffer::take(DISK_BLOCK_BYTES), blocks * DISK_BLOCK_BYTES);
            block.copy_from_slice(random.bytes());
            let mut offsets = (0..length as u64).step_by(DISK_BLOCK_BYTES);
            if limit == Limit::DiskRead {
                offsets.try_for_each(|offset| file.read_exact_at(block, offset))?;
            } else {
                rustix::fs::fallocate(&file, FallocateFlags::empty(), 0, length as u64)?;
                offsets.try_for_each(|offset| file.write_all_at(block, offset))?;
                file.sync_data()?;
            }
            Ok(length)
        };
        let mut rate = bytes_per_second(DISK_THREADS, |thread| pass(Limit::DiskWrite, thread));
        if self == Limit::DiskRead {
            rate = rate.and_then(|_| bytes_per_second(DISK_THREADS, |thread| pass(self, thread)));
        }
        OsDisk.remove_dir_all(&dir)?;
        rate.map_err(|error| RunError::Wrong(format!("direct IO failed in {}: {error}", dir.display())))
    }
}

/// One digest for each client. Those of a thread share its vector registers.
fn md5(threads: usize, clients: usize, bytes: usize) -> io::Result<f64> {
    let (block, blocks) = (Payload::of_size(BLOCK_BYTES), bytes.div_ceil(clients * BLOCK_BYTES));
    bytes_per_second(threads, |thread| {
        let mut digests = vec![Md5::default(); (clients - thread).div_ceil(threads)];
        for _ in 0..blocks {
            update_all(
                &mut digests.iter_mut().map(|md5| Feed { md5, bytes: block.bytes() }).collect::<Vec<_>>(),
            );
        }
        Ok(std::hint::black_box(digests).len() * blocks * BLOCK_BYTES)
    })
}

/// Plain TCP, with a thread at each end of a connection.
fn loopback(connections: usize, bytes: usize) -> io::Result<f64> {
    let (listener, blocks) = (TcpListener::bind((Ipv4Addr::LOCALHOST, 0))?, bytes.div_ceil(BLOCK_BYTES));
    let mut ends = Vec::new();
    for _ in 0..connections {
        ends.extend([TcpStream::connect(listener.local_addr()?)?, listener.accept()?.0]);
    }
    bytes_per_second(ends.len(), |thread| {
        let (mut end, mut block) = (&ends[thread], vec![1; BLOCK_BYTES]);
        end.set_nodelay(true)?;
        match thread % 2 {
            0 => (0..blocks).try_for_each(|_| end.write_all(&block)).map(|()| 0),
            _ => (0..blocks).try_for_each(|_| end.read_exact(&mut block)).map(|()| blocks * BLOCK_BYTES),
        }
    })
}

/// Runs `work` on each thread, with the thread's number. It returns the bytes that it handled.
fn bytes_per_second(threads: usize, work: impl Fn(usize) -> io::Result<usize> + Sync) -> io::Result<f64> {
    let (clock, work) = (SystemClock::new(), &work);
    let begun = clock.monotonic();
    let bytes: io::Result<usize> = std::thread::scope(|scope| {
        let threads: Vec<_> = (0..threads).map(|thread| scope.spawn(move || work(thread))).collect();
        threads.into_iter().map(|thread| thread.join().expect("the work does not panic")).sum()
    });
    Ok(bytes? as f64 / (clock.monotonic() - begun).as_secs_f64())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parity_is_written_but_not_read_and_only_remote_shards_cross_the_network() {
        let limits = [Limit::DiskWrite, Limit::DiskRead, Limit::Upload, Limit::Download];
        let of = |layout| limits.map(|limit| limit.amplification(layout));
        assert_eq!(of(Layout::OneNode), [1.0; 4]);
        assert_eq!(of(Layout::SixDisks), [1.5, 1.0, 1.0, 1.0]);
        assert_eq!(of(Layout::ThreeNodes), [1.5, 1.0, 2.0, 1.5]);
    }
}
