//! What coding on arrival takes of disks and memory.

use super::{CLIENTS, CODED, FALLEN_BACK, LARGE, MIB, Store};
use crate::process::Process;
use crate::row::{Row, Target, Unit};
use crate::runs::context::{Context, RunError, output};
use crate::runs::memory::{UPLOADS, upload};
use crate::runs::texts;
use crate::runs::watch::occupied_bytes;
use futures::future::{try_join, try_join_all};
use std::cell::Cell;
use std::os::unix::fs::MetadataExt as _;
use std::path::Path;
use std::process::Command;
use std::time::Duration;

/// A slow client's pause before each 256 KiB. A blob then fills for longer than it may keep memory that others wait for.
const SLOW_PAUSE: Duration = Duration::from_millis(250);

/// An upload that falls back to replicas leaves its first shards as garbage, which would otherwise stay for an hour.
const EAGER: &[&str] = &["--garbage-grace", "0s", "--upkeep-interval", "1s"];

pub(in crate::runs) async fn space(cx: &Context) -> Result<Vec<Row>, RunError> {
    let (all, mut rows) = (cx.scale.stored_objects * LARGE as u64, Vec::new());
    // A single client is slow, and so stores less.
    let loads = [(CLIENTS, LARGE, all), (64, LARGE, all), (1, MIB, all / 2), (64, MIB, all)];
    for (clients, size, bytes) in loads {
        let store = Store::new(cx, &[CODED, EAGER].concat()).await?;
        let dirs: Vec<&Path> = store.0.iter().filter_map(Process::dir).collect();
        // Mostly what nodes allocate in advance, which does not grow with the data.
        let empty = occupied_bytes(&dirs)?;
        let before = device_bytes_written(dirs[0])?;
        store.fill(clients, bytes / size as u64, size).await?;
        if store.total(FALLEN_BACK).await? > 0.0 {
            store.convert(cx).await?;
        }
        let written = device_bytes_written(dirs[0])? - before;
        let added = occupied_bytes(&dirs)? - empty;
        let (share, empty_mebibytes) = (store.coded_share().await?, empty / MIB as f64);
        let measured = format!("{} MiB, {share}; the empty store took {empty_mebibytes:.0} MiB", bytes >> 20);
        for (what, figure, bound) in [("bytes written", written, 1.65), ("space added", added, 1.56)] {
            let what = format!("2+1, PUT {}, {clients} at once: {what}", texts::size(size));
            rows.push(
                Row::new(what, figure / bytes as f64, Unit::Times, Target::AtMost(bound)).measured(&measured),
            );
        }
    }
    Ok(rows)
}

/// All that was written to the device of a directory, so the file system's journal counts too, as does any other program.
fn device_bytes_written(dir: &Path) -> Result<f64, RunError> {
    output(Command::new("sync").arg("--file-system").arg(dir))?;
    let device = std::fs::metadata(dir)?.dev();
    let (major, minor) = (rustix::fs::major(device), rustix::fs::minor(device));
    let stat = std::fs::read_to_string(format!("/sys/dev/block/{major}:{minor}/stat")).unwrap_or_default();
    let sectors = stat.split_whitespace().nth(6).and_then(|sectors| sectors.parse::<f64>().ok());
    let unknown = || RunError::Wrong(format!("{} is not on a block device", dir.display()));
    sectors.map(|sectors| sectors * 512.0).ok_or_else(unknown)
}

/// All uploads go to one node. The slow ones speed up once the others are stored, so that each gets its reply.
pub(in crate::runs) async fn peak(cx: &Context) -> Result<Vec<Row>, RunError> {
    let (store, bytes) = (Store::new(cx, CODED).await?, cx.scale.upload_bytes);
    let slowness = Cell::new(Some(SLOW_PAUSE));
    let pause = || slowness.get();
    let slow =
        try_join_all((UPLOADS / 2..UPLOADS).map(|number| upload(&store.0[0], number, bytes, bytes, &pause)));
    let fast = async {
        try_join_all((0..UPLOADS / 2).map(|number| upload(&store.0[0], number, bytes, bytes, &|| None)))
            .await?;
        slowness.set(None);
        Ok(())
    };
    try_join(slow, fast).await?;
    let peaks = store.0.iter().map(Process::rss_peak_bytes).collect::<Result<Vec<_>, _>>()?;
    let peak = peaks.iter().copied().max().unwrap_or(0) as f64 / MIB as f64;
    let what = format!(
        "2+1, memory of a node, at most, under {UPLOADS} PUTs of {} MiB, half of them slow",
        bytes >> 20
    );
    let measured = format!("all stored, {}", store.coded_share().await?);
    Ok(vec![Row::new(what, peak, Unit::Mebibytes, Target::AtMost(512.0)).measured(measured)])
}
