//! How often the server's side of a request asks the allocator for memory, and for how many bytes: a figure that a busy
//! machine doesn't change.
//!
//! The gateway, the index, the log and the segments run in this process. The client's thread isn't counted; everything
//! else is. Each figure is the median of many requests, which leaves out the work of timers. The program fails if one is above
//! its ceiling, also when it runs as a test.
#![allow(missing_docs, reason = "a program")]
#![allow(unsafe_code, reason = "only an implementation of GlobalAlloc can count, and that trait is unsafe")]
#![allow(clippy::print_stdout, reason = "the table is the result")]

use bench::client::connection::Connection;
use bench::client::sign::{Call, Payload};
use bench::floor::bare::Bare;
use bench::row::{Row, Target, Unit, Verdict, grouped, table};
use bench::sample::median;
use bench::stack::{Failure, Stack};
use esker_env::OsDisk;
use std::alloc::{GlobalAlloc, Layout, System};
use std::cell::Cell;
use std::net::SocketAddr;
use std::sync::atomic::{AtomicU64, Ordering};
use tokio::net::TcpListener;

const REQUESTS: u64 = 51;
/// For each size: the most allocations and KiB of a PUT, and of a GET. They are about a tenth above today's counts, and
/// more for large uploads, whose buffers depend on how the bytes arrive.
const CEILINGS: [(usize, &str, [[f64; 2]; 2]); 3] = [
    (4 << 10, "4 KiB", [[152.0, 92.0], [45.0, 35.0]]),
    (64 << 10, "64 KiB", [[204.0, 300.0], [57.0, 41.0]]),
    (1 << 20, "1 MiB", [[270.0, 2000.0], [62.0, 41.0]]),
];

/// The system's allocator, counting.
struct Counting;

static ALLOCATIONS: AtomicU64 = AtomicU64::new(0);
static BYTES: AtomicU64 = AtomicU64::new(0);

thread_local! {
    /// Whether this thread's allocations count. Neither made nor dropped by code, so that the allocator may use it.
    static COUNTS: Cell<bool> = const { Cell::new(true) };
}

fn count(bytes: usize) {
    if COUNTS.get() {
        ALLOCATIONS.fetch_add(1, Ordering::Relaxed);
        BYTES.fetch_add(bytes as u64, Ordering::Relaxed);
    }
}

// SAFETY: every call goes to the system's allocator with the arguments that came; counting touches no memory of others
// and allocates nothing.
unsafe impl GlobalAlloc for Counting {
    unsafe fn alloc(&self, layout: Layout) -> *mut u8 {
        count(layout.size());
        // SAFETY: the caller's promise is the one that is asked for.
        unsafe { System.alloc(layout) }
    }

    unsafe fn alloc_zeroed(&self, layout: Layout) -> *mut u8 {
        count(layout.size());
        // SAFETY: as above.
        unsafe { System.alloc_zeroed(layout) }
    }

    unsafe fn realloc(&self, pointer: *mut u8, layout: Layout, size: usize) -> *mut u8 {
        count(size);
        // SAFETY: as above.
        unsafe { System.realloc(pointer, layout, size) }
    }

    unsafe fn dealloc(&self, pointer: *mut u8, layout: Layout) {
        // SAFETY: as above.
        unsafe { System.dealloc(pointer, layout) }
    }
}

#[global_allocator]
static ALLOCATOR: Counting = Counting;

fn main() -> Result<(), Failure> {
    COUNTS.set(false);
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    let rows = runtime.block_on(rows())?;
    print!("{}", table(&rows));
    match rows.iter().find(|row| row.verdict != Verdict::Met) {
        Some(row) => Err(format!("{}: {}, but the ceiling is {}", row.what, row.figure, row.target).into()),
        None => Ok(()),
    }
}

async fn rows() -> Result<Vec<Row>, Failure> {
    let (esker_dir, bare_dir) = (tempfile::tempdir()?, tempfile::tempdir()?);
    let stack = Stack::start(esker_dir.path()).await?;
    stack.make_bucket("bench").await?;
    let floor = tokio::runtime::Builder::new_multi_thread().worker_threads(2).enable_all().build()?;
    let listener = TcpListener::bind("127.0.0.1:0").await?;
    let address = listener.local_addr()?;
    let bare = Bare::create(&OsDisk, bare_dir.path())?;
    floor.spawn(bare.serve(TcpListener::from_std(listener.into_std()?)?));
    let mut rows = Vec::new();
    for (size, name, ceilings) in CEILINGS {
        let body = Payload::of_size(size);
        let put = |number: u64| Call::put(format!("/bench/{number:016x}"), &body);
        let get = |number: u64| Call::get(format!("/bench/{number:016x}"));
        let calls: [(&str, &dyn Fn(u64) -> Call); 2] = [("PUT", &put), ("GET", &get)];
        for ((verb, call), ceilings) in calls.into_iter().zip(ceilings) {
            if verb == "GET" {
                // A read of the disk allocates more, and only a large blob's second read fills the page cache.
                counted(stack.s3(), call).await?;
                counted(stack.s3(), call).await?;
            }
            let (esker, bare) = (counted(stack.s3(), call).await?, counted(address, call).await?);
            for (at, what) in ["allocations", "KiB allocated"].into_iter().enumerate() {
                let (what, ceiling) = (format!("{what} per {verb} {name}"), Target::AtMost(ceilings[at]));
                rows.push(
                    Row::new(what, esker[at], Unit::Count, ceiling)
                        .floor(format!("bare {}", grouped(bare[at]))),
                );
            }
        }
    }
    floor.shutdown_background();
    Ok(rows)
}

/// The allocations and the KiB that a request costs, if they come one after the other.
async fn counted(address: SocketAddr, call: &dyn Fn(u64) -> Call) -> Result<[f64; 2], Failure> {
    let mut connection = Connection::open(address).await?;
    let totals = || [&ALLOCATIONS, &BYTES].map(|counter| counter.load(Ordering::Relaxed));
    let (mut allocations, mut kibibytes) = (Vec::new(), Vec::new());
    let mut before = totals();
    for number in 0..REQUESTS {
        connection.drain(&call(number), &[200]).await?;
        let after = totals();
        allocations.push((after[0] - before[0]) as f64);
        kibibytes.push((after[1] - before[1]) as f64 / 1024.0);
        before = after;
    }
    Ok([median(allocations), median(kibibytes)])
}
