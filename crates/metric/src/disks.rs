//! Keeps apart the gauges of the nodes that share a process, one for each `--disk`. Counters and histograms need no label,
//! since they add up.

use metrics::{Gauge, Label};
use std::path::{Path, PathBuf};
use std::sync::OnceLock;

/// Belongs to the process, like the recorder.
static DISKS: OnceLock<Vec<PathBuf>> = OnceLock::new();

/// Names the disks of the process, before any of their nodes starts. Only the first call counts.
pub fn label_disks(disks: Vec<PathBuf>) {
    let _ = DISKS.set(disks);
}

/// A gauge of the node that owns the file or directory at `path`. It has the label `disk` only in a process with `--disk`.
pub fn node_gauge(name: &'static str, path: &Path, labels: impl IntoIterator<Item = Label>) -> Gauge {
    let disk = DISKS.get().and_then(|disks| disks.iter().filter(|disk| path.starts_with(disk)).max());
    let disk = disk.map(|disk| Label::new("disk", disk.display().to_string()));
    metrics::gauge!(name, labels.into_iter().chain(disk).collect::<Vec<Label>>())
}

#[cfg(test)]
mod tests {
    use super::*;
    use metrics_exporter_prometheus::PrometheusBuilder;

    #[test]
    fn only_the_gauges_of_disks_have_their_label() {
        label_disks(vec!["/mnt/d1".into(), "/mnt/d10".into()]);
        let recorder = PrometheusBuilder::new().build_recorder();
        metrics::with_local_recorder(&recorder, || {
            node_gauge("a", Path::new("/mnt/d1/wal"), []).set(1.0);
            node_gauge("a", Path::new("/mnt/d10/wal"), [Label::new("group", "0")]).set(2.0);
            node_gauge("a", Path::new("/srv/wal"), []).set(3.0);
        });
        let text = recorder.handle().render();
        for line in ["a{disk=\"/mnt/d1\"} 1", "a{group=\"0\",disk=\"/mnt/d10\"} 2", "a 3"] {
            assert!(text.lines().any(|other| other == line), "{line}\n{text}");
        }
    }
}
