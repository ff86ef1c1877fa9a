//! People of a real directory come and go while nodes fail. `ldap_trial.py` is their client, and judges what they see.

use e2e::cluster::{Cluster, Node, Options};
use e2e::program::venv_program;
use e2e::report::by_length;
use e2e::server::{ACCESS_KEY, SECRET_KEY, binary, scratch_dir};
use e2e::trial::Trial;
use std::collections::BTreeMap;
use std::io::{BufRead as _, BufReader, Lines, Write as _};
use std::process::{Child, ChildStdout, Command, Stdio};
use std::time::Duration;
use tempfile::TempDir;

/// The script, with its directory. If the trial fails, the end of its input lets it stop the directory.
pub(crate) struct People {
    script: Child,
    lines: Lines<BufReader<ChildStdout>>,
    pause: Duration,
    _home: TempDir,
}

impl People {
    /// Starts the directory, which will get a new person after each `pause`.
    pub(crate) fn start(pause: Duration) -> People {
        let home = scratch_dir();
        let mut script = Command::new(venv_program("python"));
        script.args(["-B", concat!(env!("CARGO_MANIFEST_DIR"), "/python/ldap_trial.py")]);
        script.arg(pause.as_secs_f64().to_string()).current_dir(home.path());
        script.env("ESKER_BIN", binary().canonicalize().expect("the binary exists"));
        let mut script = script.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().expect("it starts");
        let lines = BufReader::new(script.stdout.take().expect("piped")).lines();
        People { script, lines, pause, _home: home }
    }

    /// Adds what gateways need to use the directory.
    pub(crate) fn configure(&mut self, options: Options) -> Options {
        let settings: BTreeMap<String, String> =
            serde_json::from_str(&self.line()).expect("the gateways' settings");
        let directory =
            settings["ESKER_LDAP_URL"].trim_start_matches("ldaps://").parse().expect("an address");
        // A refresh looks up everybody who ever came. At one a second, that would slow a long trial down more and more.
        let interval = format!("{}s", self.pause.as_secs().max(1));
        (settings.iter().fold(options.sharing(directory), |options, (name, value)| options.env(name, value)))
            .env("ESKER_LDAP_REFRESH_INTERVAL", &interval)
            .env("ESKER_TRUSTED_PROXIES", "127.0.0.0/8,10.77.0.0/16")
    }

    /// Lets people come and go.
    pub(crate) fn visit(&mut self, cluster: &Cluster) {
        let urls: Vec<_> = cluster.nodes().iter().map(Node::endpoint).collect();
        let input = self.script.stdin.as_mut().expect("piped");
        writeln!(input, "{ACCESS_KEY} {SECRET_KEY} {}", urls.join(" ")).expect("the script reads");
        assert_eq!(self.line(), "ready");
    }

    /// Fails if a promise to them was broken so far.
    pub(crate) fn check(&mut self) {
        assert_eq!(self.script.try_wait().expect("it is ours"), None, "the script has failed");
    }

    /// Ends the visits, and the directory.
    pub(crate) fn finish(mut self) {
        drop(self.script.stdin.take());
        assert_eq!(self.line(), "ok");
        assert!(self.script.wait().expect("it ends").success());
    }

    fn line(&mut self) -> String {
        self.lines.next().expect("the script goes on").expect("it prints text")
    }
}

// enterprise 10 to 12
#[test]
#[ignore = "only with --long: the simulator has a directory, too"]
fn people_follow_their_directory_while_leaders_are_killed_and_frozen() {
    let mut people = People::start(Duration::from_millis(300));
    let mut trial = Trial::start("three nodes with a directory", people.configure(Options::nodes(3)));
    people.visit(&trial.cluster);
    for _ in 0..by_length(1, 4) {
        let leader = trial.leader();
        let killed = trial.kill(leader);
        trial.gap_since(killed);
        trial.revive(leader);
        let leader = trial.leader();
        let frozen = trial.expect_down(leader);
        trial.cluster.node(leader).pause();
        trial.gap_since(frozen);
        trial.cluster.node(leader).resume();
        trial.await_whole();
    }
    people.finish();
    trial.finish();
}
