//! The metrics of a process with `--disk`, whose nodes may stop while it goes on.

use esker_client::api::cluster::status::{ServerDisk, ServerDiskState};
use esker_metric::label_of;
use esker_storage::DISK_IN_USE;

const STATES: &[&str] = &["starting", "running", "failed", "empty", "removed"];

esker_metric::catalogue! {
    pub(super) const METRICS;

    pub(super) DISKS = gauge("esker_storage_disks",
        "Disks given with `--disk`, by state").by(&[label_of("state", STATES)]);
}

/// Updates the gauges that stopped nodes can't.
pub(super) fn collect(disks: &[ServerDisk]) {
    for state in STATES {
        let count = disks.iter().filter(|disk| disk.state.name() == *state).count();
        metrics::gauge!(DISKS, "state" => *state).set(count as f64);
    }
    for disk in disks {
        metrics::gauge!(DISK_IN_USE, "disk" => disk.path.clone())
            .set(f64::from(!disk.state.needs_operator()));
    }
}

/// Leaves out the series of disks that don't run, except those that report a failure. The recorder keeps their last values,
/// by which a failed disk would lead its group for ever. The same goes for the replica's series of disks `without_replica`.
pub(super) fn without_stale_series(text: String, disks: &[ServerDisk], without_replica: &[String]) -> String {
    let stopped = disks.iter().filter(|disk| disk.state != ServerDiskState::Running);
    let label = |path: &str| format!("disk=\"{}\"", path.replace('\\', "\\\\").replace('"', "\\\""));
    let stopped: Vec<(String, bool)> =
        stopped.map(|disk| (label(&disk.path), disk.state.needs_operator())).collect();
    let without_replica: Vec<String> = without_replica.iter().map(|path| label(path)).collect();
    if stopped.is_empty() && without_replica.is_empty() {
        return text;
    }
    let is_stale = |line: &str| {
        let is_of_replica = line.starts_with("esker_metadata_") || line.starts_with("esker_wal_");
        is_of_replica && without_replica.iter().any(|label| line.contains(label))
            || stopped.iter().any(|(label, has_failed)| {
                line.contains(label) && !(*has_failed && line.starts_with(DISK_IN_USE))
            })
    };
    text.split_inclusive('\n').filter(|line| !is_stale(line)).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use ServerDiskState::{Empty, Failed, Removed, Running};
    use metrics_exporter_prometheus::PrometheusBuilder;

    #[test]
    fn a_stopped_disk_shows_only_that_it_has_failed_and_a_dropped_replica_nothing() {
        let disks = [("/d1", Failed), ("/d10", Running), ("/d2", Empty), ("/d3", Removed)]
            .map(|(path, state)| ServerDisk { path: path.to_owned(), state, ..ServerDisk::default() });
        let recorder = PrometheusBuilder::new().build_recorder();
        metrics::with_local_recorder(&recorder, || {
            disks.iter().for_each(|disk| metrics::gauge!("leads", "disk" => disk.path.clone()).set(1.0));
            metrics::gauge!("esker_metadata_leads", "disk" => "/d10").set(1.0);
            collect(&disks);
        });
        let text = without_stale_series(recorder.handle().render(), &disks, &["/d10".to_owned()]);
        let mut lines: Vec<&str> = text.lines().filter(|line| line.contains("{disk=")).collect();
        lines.sort_unstable();
        let expected = [
            "esker_storage_disk_in_use{disk=\"/d1\"} 0",
            "esker_storage_disk_in_use{disk=\"/d10\"} 1",
            "esker_storage_disk_in_use{disk=\"/d2\"} 0",
            "leads{disk=\"/d10\"} 1",
        ];
        assert_eq!(lines, expected);
        assert!(text.contains("esker_storage_disks{state=\"failed\"} 1\n"), "{text}");
    }
}
