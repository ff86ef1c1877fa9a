//! Esker beside MinIO, SeaweedFS and Garage: the same client, loads and disk, in turns.

mod bodies;
mod chart;
mod isolation;
mod limits;
mod loads;
mod memory;
mod mixed;
mod others;
mod report;
mod setup;
mod spinning;
mod start;
mod stores;

pub use isolation::{Disks, isolated, set_up_network};
pub use report::Report;

use super::context::{Context, RunError};
use loads::Load;
use others::Peer;
use setup::{Layout, Setup};

/// Whether there is a store to compare with.
pub fn is_any_installed() -> bool {
    Peer::ALL.into_iter().any(|peer| peer.version().is_some())
}

/// Measures the loads that `chosen` accepts by name, such as `one node: PUT 4 KiB, 16 clients` or `mixed`. Must run
/// [in a network of its own](isolated).
///
/// # Errors
/// A store did not start, or failed a request.
pub async fn compare(
    cx: &Context,
    disks: Disks,
    chosen: impl Fn(&str) -> bool,
    progress: impl Fn(&str),
) -> Result<Report, RunError> {
    let mut report = Report::default();
    let mut peers = Vec::new();
    for peer in Peer::ALL {
        let version = peer.version();
        peers.extend(version.is_some().then_some(peer));
        report.versions.push((peer.name(), version));
    }
    for setup in Setup::ALL
        .into_iter()
        .filter(|setup| setup.layout != Layout::Spinning || disks == Disks::AlsoSpinning)
    {
        let name = |load: &Load| format!("{setup}: {load}");
        let loads: Vec<&Load> = Load::of(setup).iter().filter(|load| chosen(&name(load))).collect();
        // Loads of one size share their stores, which take long to start.
        for loads in loads.chunk_by(|one, other| one.size == other.size) {
            let stores = stores::start(cx, setup, loads[0].size, &peers).await?;
            for load in loads {
                progress(&name(load));
                report.comparisons.push(load.measure(cx, setup, &stores).await?);
            }
        }
    }
    if chosen("mixed") {
        for store in stores::start(cx, Setup::http(Layout::ThreeNodes), 0, &peers).await? {
            progress(&format!("mixed: {}", store.name));
            report.mixed.push(mixed::measure(cx, &store).await.map_err(|error| store.failed(&error))?);
        }
    }
    if chosen("memory") {
        progress("memory");
        report.remarks.push(memory::measure(cx).await?);
    }
    if chosen("start") && peers.contains(&Peer::Minio) {
        progress("start");
        report.remarks.push(start::measure(cx).await?);
    }
    Ok(report)
}
