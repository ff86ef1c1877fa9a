//! The stand-in for Kubernetes' API server, `tests/python/kubernetes_api.py`.

use crate::output::Output;
use crate::program::venv_program;
use serde_json::{Value, json};
use std::io::Write as _;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::Duration;

const PATIENCE: Duration = Duration::from_secs(60);

/// A running server. Dropping it ends it.
pub(super) struct Api {
    child: Child,
    output: Output,
    orders: usize,
    pub(super) port: u16,
}

/// Certificates for `localhost`.
pub(super) fn certificates() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../crates/tls/testdata")
}

impl Api {
    #[track_caller]
    pub(super) fn start(address: &str) -> Api {
        let script = Path::new(env!("CARGO_MANIFEST_DIR")).join("python/kubernetes_api.py");
        let mut command = Command::new(venv_program("python"));
        command.arg("-B").arg(script).arg(address).arg(certificates());
        let mut child =
            command.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().expect("python can be run");
        let output = Output::default();
        output.collect(child.stdout.take().expect("piped"));
        let port = output.await_line("port ", PATIENCE).expect("it listens");
        Api { child, output, orders: 0, port: port.parse().expect("a number") }
    }

    /// Stores an object at its path.
    #[track_caller]
    pub(super) fn store(&mut self, path: &str, object: &Value) {
        self.order(&json!({ "path": path, "object": object }));
    }

    /// Allows what these rules of a Role allow, and nothing else.
    #[track_caller]
    pub(super) fn allow(&mut self, rules: &Value) {
        self.order(&json!({ "rules": rules }));
    }

    #[track_caller]
    fn order(&mut self, order: &Value) {
        let input = self.child.stdin.as_mut().expect("piped");
        writeln!(input, "{order}").expect("it reads");
        self.orders += 1;
        let done = || self.output.lines().iter().filter(|line| *line == "done").count();
        let carried_out = crate::wait::eventually("the order is carried out", PATIENCE, || {
            if done() == self.orders { Ok(()) } else { Err("not yet".to_owned()) }
        });
        carried_out.unwrap_or_else(|why| panic!("{why}"));
    }

    /// Awaits the first event of a kind for a path: `forbidden`, `missing`, `created` or `updated`.
    #[track_caller]
    pub(super) fn await_event(&self, what: &str, path: &str) {
        let seen =
            crate::wait::eventually(&format!("the API server reports: {what} {path}"), PATIENCE, || {
                let is_reported = self.events(what).iter().any(|(found, _)| found == path);
                if is_reported { Ok(()) } else { Err("not yet".to_owned()) }
            });
        seen.unwrap_or_else(|why| panic!("{why}"));
    }

    /// The objects that were `created`, `updated` or `deleted`, with their paths.
    pub(super) fn events(&self, what: &str) -> Vec<(String, Value)> {
        let lines = self.output.lines();
        let events = lines.iter().filter_map(|line| serde_json::from_str::<Value>(line).ok());
        events
            .filter_map(|mut event| Some((event[what].as_str()?.to_owned(), event["object"].take())))
            .collect()
    }
}

impl Drop for Api {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}
