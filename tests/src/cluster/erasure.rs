//! Erasure coding, through the commands that operators use.

use super::{Cluster, Options, PATIENCE};
use crate::program::{Finished, esker_aws};
use crate::wait::eventually;
use serde_json::Value;

impl Options {
    /// The cluster is formed with this `--erasure`, even if it has one parity shard.
    pub fn erasure(self, mode: &str) -> Options {
        self.args(&["--erasure", mode, "--accept-single-parity"])
    }
}

impl Cluster {
    /// Runs `esker admin ARGS` against a node's S3 port, as root.
    pub fn admin_signed(&self, index: usize, args: &[&str]) -> Finished {
        esker_aws(self.node(index), &[&["admin"], args].concat())
    }

    /// Sets `--erasure` through a node, even to a code with one parity shard.
    #[track_caller]
    pub fn set_erasure(&self, index: usize, mode: &str) {
        self.admin_signed(index, &["cluster", "set", "--erasure", mode, "--accept-single-parity"]).success();
    }

    /// What `esker admin erasure status --json` prints. The node then has the current settings, too.
    pub fn erasure(&self, index: usize) -> Result<Value, String> {
        let Finished { code, stdout, stderr } = self.admin_signed(index, &["erasure", "status", "--json"]);
        serde_json::from_str(&stdout).map_err(|_| format!("esker admin erasure status: {code:?}: {stderr}"))
    }

    /// Asks a node for that status until `is_reached`, and returns it.
    #[track_caller]
    pub fn await_erasure(&self, index: usize, what: &str, is_reached: impl Fn(&Value) -> bool) -> Value {
        let reached = eventually(what, PATIENCE, || {
            let status = self.erasure(index)?;
            if is_reached(&status) { Ok(status) } else { Err(format!("{status:#}")) }
        });
        reached.unwrap_or_else(|why| panic!("{why}"))
    }

    /// Codes all data with `esker admin erasure run`, and returns the status at the end.
    #[track_caller]
    pub fn run_erasure(&self, index: usize) -> Value {
        self.admin_signed(index, &["erasure", "run", "--detach"]).success();
        self.await_erasure(index, "the end of the run", |status| status["run"]["finished"] == true)
    }

    /// The bytes of all coded blobs, without parity.
    #[track_caller]
    pub fn coded_bytes(&self, index: usize) -> u64 {
        let status = self.await_erasure(index, "the erasure status", |_| true);
        status["codes"].as_array().into_iter().flatten().filter_map(|code| code["bytes"].as_u64()).sum()
    }
}
