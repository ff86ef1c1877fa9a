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
use super::texts;
use loads::Load;
use others::Peer;
use setup::{Layout, Setup};

/// Whether there is a store to compare with.
pub fn is_any_installed() -> bool {
    Peer::ALL.into_iter().any(|peer| peer.version().is_some())
}

/// Measures the loads that `chosen` accepts by name, such as `one node: PUT 4 KiB, 16 clients` or `mixed`. Must run
/// [in a network of its own](isolated). A store that fails ends only its part of the run.
pub async fn compare(
    cx: &Context,
    disks: Disks,
    chosen: impl Fn(&str) -> bool,
    progress: impl Fn(&str),
) -> Report {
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
            let part = async |report: &mut Report| {
                let stores = stores::start(cx, setup, loads[0].size, &peers).await?;
                for load in loads {
                    progress(&name(load));
                    report.comparisons.push(load.measure(cx, setup, &stores).await?);
                }
                Ok(())
            };
            attempt(&mut report, &format!("{setup}: {}", texts::size(loads[0].size)), part).await;
        }
    }
    if chosen("mixed") {
        let part = async |report: &mut Report| {
            for store in stores::start(cx, Setup::http(Layout::ThreeNodes), 0, &peers).await? {
                progress(&format!("mixed: {}", store.name));
                report.mixed.push(mixed::measure(cx, &store).await.map_err(|error| store.failed(&error))?);
            }
            Ok(())
        };
        attempt(&mut report, "mixed", part).await;
    }
    if chosen("memory") {
        let part = async |report: &mut Report| {
            memory::measure(cx, &progress).await.map(|it| report.remarks.push(it))
        };
        attempt(&mut report, "memory", part).await;
    }
    if chosen("start") && peers.contains(&Peer::Minio) {
        progress("start");
        let part = async |report: &mut Report| start::measure(cx).await.map(|it| report.remarks.push(it));
        attempt(&mut report, "start", part).await;
    }
    report
}

async fn attempt(
    report: &mut Report,
    name: &str,
    part: impl AsyncFnOnce(&mut Report) -> Result<(), RunError>,
) {
    if let Err(error) = part(report).await {
        report.failures.push(format!("{name}: {error}"));
    }
}
