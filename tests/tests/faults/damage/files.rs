//! The kinds of files in a node's data directories.

use e2e::cluster::Node;
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

pub(super) const LOG_DIR: &str = "all of `wal/`";
pub(super) const INDEX_DIR: &str = "all of `kv/`";
pub(super) const SEGMENTS_DIR: &str = "all of `segments/`";
pub(super) const SEGMENT: &str = "segment";
pub(super) const DISK_SEGMENT: &str = "segment of a data disk";
pub(super) const FENCES: &str = "`fences`";
pub(super) const KNOWN_NODES: &str = "`known-nodes`";

/// Each kind with the paths of its files; `#` stands for a number, and `disk/` for a data disk. The first match counts.
const KINDS: [(&str, &[&str]); 25] = [
    ("log", &["wal/#.wal"]),
    ("spare file of the log", &["wal/#.spare"]),
    ("`wal/synced`", &["wal/synced"]),
    ("index journal", &["kv/#.jnl"]),
    ("table of the engine's catalog", &["kv/keyspaces/0/tables/#"]),
    ("index table", &["kv/keyspaces/#/tables/#"]),
    ("`kv/keyspaces/N/current`", &["kv/keyspaces/#/current"]),
    ("`kv/keyspaces/N/vN`", &["kv/keyspaces/#/v#"]),
    ("`kv/version`", &["kv/version"]),
    ("`kv/engine`", &["kv/engine"]),
    ("`kv/synced`", &["kv/synced"]),
    (SEGMENT, &["segments/#.seg"]),
    (DISK_SEGMENT, &["disk/segments/#.seg"]),
    ("`esker.marker`", &["esker.marker"]),
    ("`esker.disk`", &["disk/esker.disk"]),
    ("`disks`", &["disks"]),
    (FENCES, &["fences"]),
    ("`formed`", &["formed"]),
    ("`forming.toml`", &["forming.toml"]),
    (KNOWN_NODES, &["known-nodes"]),
    ("`identity.key`", &["identity.key"]),
    ("`root-keys.toml`", &["root-keys.toml"]),
    ("`root-keys.given`", &["root-keys.given"]),
    ("`lock`", &["lock", "disk/lock"]),
    ("`kv/lock`", &["kv/lock"]),
];

/// The files of one kind.
pub(super) struct Files {
    pub(super) kind: &'static str,
    pub(super) paths: Vec<PathBuf>,
}

/// A stopped node's files by kind, and then its three folders as a whole.
///
/// # Panics
/// If a file is of no known kind, or the node lacks a kind that it should have.
pub(super) fn of(node: &Node) -> Vec<Files> {
    let mut found: BTreeMap<&str, Vec<PathBuf>> = BTreeMap::new();
    for (root, prefix) in [(node.data_dir().to_owned(), ""), (node.disk_dir(1), "disk/")] {
        for path in walk(&root) {
            let name = format!("{prefix}{}", path.strip_prefix(&root).expect("it is below").display());
            let kind =
                KINDS.iter().find(|(_, patterns)| patterns.iter().any(|pattern| matches(pattern, &name)));
            let (kind, _) =
                kind.unwrap_or_else(|| panic!("{name} is a new kind of file: add it to the sweep"));
            if !is_superseded(&path) {
                found.entry(kind).or_default().push(path);
            }
        }
    }
    let kinds = KINDS.iter().filter_map(|(kind, _)| Some(Files { kind, paths: found.remove(kind)? }));
    let mut files: Vec<Files> = kinds.collect();
    // A lone node knows no others, and a node of a cluster generates no keys.
    let kinds: Vec<&str> = files.iter().map(|files| files.kind).collect();
    assert_eq!(kinds.len(), KINDS.len() - 1, "the store lacks a kind of file: {kinds:?}");
    for (kind, name) in [(LOG_DIR, "wal"), (INDEX_DIR, "kv"), (SEGMENTS_DIR, "segments")] {
        files.push(Files { kind, paths: vec![node.data_dir().join(name)] });
    }
    files
}

/// All files below a directory, sorted.
pub(super) fn walk(dir: &Path) -> Vec<PathBuf> {
    let entries =
        std::fs::read_dir(dir).expect("it is a directory").map(|entry| entry.expect("it is ours").path());
    let mut files: Vec<PathBuf> =
        entries.flat_map(|path| if path.is_dir() { walk(&path) } else { vec![path] }).collect();
    files.sort();
    files
}

fn matches(pattern: &str, name: &str) -> bool {
    let Some((before, after)) = pattern.split_once('#') else { return pattern == name };
    let Some(number) = name.strip_prefix(before) else { return false };
    let rest = number.trim_start_matches(|digit: char| digit.is_ascii_hexdigit());
    rest.len() < number.len() && matches(after, rest)
}

/// Whether this is a manifest with a successor. Nobody reads those, and they would crowd out the ones that count.
fn is_superseded(path: &Path) -> bool {
    let number = path.file_name().and_then(|name| name.to_str()?.strip_prefix('v')?.parse::<u64>().ok());
    number.is_some_and(|number| path.with_file_name(format!("v{}", number + 1)).exists())
}
