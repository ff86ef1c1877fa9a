//! Keeps apart the gauges of the nodes that share a process, one for each `--disk`. Counters and histograms need no label,
//! since they add up.

use metrics::{Gauge, Label};
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::{PoisonError, RwLock};

/// Directories, and the disk that each belongs to. Belongs to the process, like the recorder.
static DISKS: RwLock<BTreeMap<PathBuf, String>> = RwLock::new(BTreeMap::new());

/// Names the disks of the process, before any of their nodes starts.
pub fn label_disks(disks: Vec<PathBuf>) {
    disks.into_iter().for_each(|disk| label_directory(&disk, &disk));
}

/// Attributes a directory to a disk's node, even if it is on another disk.
pub fn label_directory(dir: &Path, disk: &Path) {
    DISKS.write().unwrap_or_else(PoisonError::into_inner).insert(dir.to_owned(), disk.display().to_string());
}

/// A gauge of the node that owns the file or directory at `path`. It has the label `disk` only in a process with `--disk`.
pub fn node_gauge(name: &'static str, path: &Path, labels: impl IntoIterator<Item = Label>) -> Gauge {
    let disks = DISKS.read().unwrap_or_else(PoisonError::into_inner);
    let disk = path.ancestors().find_map(|dir| disks.get(dir)).map(|disk| Label::new("disk", disk.clone()));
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
