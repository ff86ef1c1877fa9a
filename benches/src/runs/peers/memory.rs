//! The memory of Esker's largest process while many large transfers go through one node.

use super::setup::{Layout, Setup};
use super::stores;
use crate::client::drive::{Until, Work};
use crate::client::sign::{Call, Payload};
use crate::runs::context::{Context, RunError};

const CLIENTS: usize = 64;
/// Three blobs, one more than a transfer has in flight.
const OBJECT_MIB: usize = 24;
const TARGET_MIB: u64 = 512;

/// Says what the peak was in each setup.
pub(super) async fn measure(cx: &Context) -> Result<String, RunError> {
    let mut peaks = Vec::new();
    for setup in Setup::ALL.into_iter().filter(|setup| setup.layout != Layout::Spinning) {
        let peak = peak_bytes(cx, setup).await? >> 20;
        let bold = if peak > TARGET_MIB { "**" } else { "" };
        peaks.push(format!("{bold}{peak} MiB{bold} ({setup})"));
    }
    Ok(format!(
        "With {CLIENTS} concurrent uploads and then downloads of {OBJECT_MIB} MiB through one node, the largest process takes {}. \
         The goal is at most {TARGET_MIB} MiB.\n",
        peaks.join(", ")
    ))
}

async fn peak_bytes(cx: &Context, setup: Setup) -> Result<u64, RunError> {
    let (store, body) =
        (stores::start(cx, setup, 0, &[]).await?.remove(0), Payload::of_size(OBJECT_MIB << 20));
    let put = |number: u64| Call::put(format!("/bench/{number}"), &body);
    let get = |number: u64| Call::get(format!("/bench/{number}"));
    // The first download bypasses the page cache, and the second fills it.
    for work in [Work::new(&put), Work::new(&get), Work::new(&get)] {
        let mut subject = store.subject(work);
        subject.processes.truncate(1);
        subject.run(CLIENTS, Until::Requests(CLIENTS as u64)).await?;
    }
    store.processes.iter().try_fold(0, |peak, process| Ok(process.rss_peak_bytes()?.max(peak)))
}
