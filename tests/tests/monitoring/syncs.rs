//! Disks that fail or are slow: `strace` does that to the system calls of nodes that run.

use crate::watched::PATIENCE;
use e2e::cluster::Node;
use e2e::index_files::newest_journal;
use e2e::output::Output;
use rustix::process::{Pid, Signal, kill_process};
use std::ffi::OsStr;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};

/// What is done to those calls, until it is dropped.
pub(crate) struct Syncs(Child);

impl Syncs {
    /// Every fdatasync of a node's segments fails.
    pub(crate) fn fail(node: &Node) -> Syncs {
        let segments = segments(node.data_dir());
        assert!(!segments.is_empty(), "no segments in {}", node.data_dir().display());
        let mut command = Command::new("strace");
        command.args(["-e", "inject=fdatasync:error=EIO"]);
        command.args(segments.iter().flat_map(|path| [OsStr::new("-P"), path.as_os_str()]));
        Syncs::begin(command, "fdatasync", &[node])
    }

    /// Every fdatasync of these nodes takes a second and a half longer.
    pub(crate) fn delay(nodes: &[&Node]) -> Syncs {
        let mut command = Command::new("strace");
        command.args(["-e", "inject=fdatasync:delay_enter=1500000"]);
        Syncs::begin(command, "fdatasync", nodes)
    }

    /// Every write to the journal of a node's index takes 0.7 s longer, and so does applying each batch.
    pub(crate) fn delay_index(node: &Node) -> Syncs {
        let mut command = Command::new("strace");
        command.args(["-e", "inject=write:delay_enter=700000", "-P"]).arg(newest_journal(node.data_dir()));
        Syncs::begin(command, "write", &[node])
    }

    /// # Panics
    /// If this machine has no `strace`, or does not let it trace.
    fn begin(mut command: Command, call: &str, nodes: &[&Node]) -> Syncs {
        command.args(["-f", "-e", &format!("trace={call}")]);
        command.args(nodes.iter().map(|node| format!("--attach={}", node.pid())));
        command.stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::piped());
        let mut child = command.spawn().unwrap_or_else(|error| panic!("strace: {error}"));
        let output = Output::default();
        output.collect(child.stderr.take().expect("piped"));
        let syncs = Syncs(child);
        for node in nodes {
            let attached = output.await_text(&format!("Process {} attached", node.pid()), PATIENCE);
            attached.unwrap_or_else(|why| panic!("strace: {why:?}: {}", output.lines().join("\n")));
        }
        syncs
    }
}

impl Drop for Syncs {
    fn drop(&mut self) {
        // Told to end, it lets go of the nodes; killed, it might take them with it.
        let pid = i32::try_from(self.0.id()).ok().and_then(Pid::from_raw);
        let _ = pid.map(|pid| kill_process(pid, Signal::INT));
        let _ = self.0.wait();
    }
}

/// The segment files below a directory.
pub(crate) fn segments(directory: &Path) -> Vec<PathBuf> {
    let entries = std::fs::read_dir(directory).expect("a directory");
    let paths: Vec<PathBuf> = entries.map(|entry| entry.expect("an entry").path()).collect();
    let (directories, files): (Vec<_>, Vec<_>) = paths.into_iter().partition(|path| path.is_dir());
    let mut found: Vec<PathBuf> =
        files.into_iter().filter(|path| path.extension().is_some_and(|end| end == "seg")).collect();
    directories.iter().for_each(|directory| found.extend(segments(directory)));
    found
}
