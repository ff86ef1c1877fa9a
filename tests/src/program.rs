//! Programs of other people's making, run against a server: Python scripts with boto3, and the AWS CLI.

use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use crate::output::Output;
use crate::server::{
    ACCESS_KEY, REGION, SECRET_KEY, Server, binary, esker, scratch_dir, target_dir, tls_file,
};
use crate::serves::Serves;

/// What a program did.
#[derive(Debug)]
pub struct Finished {
    /// Its exit code; `None` if a signal ended it.
    pub code: Option<i32>,
    /// Standard output.
    pub stdout: String,
    /// Standard error.
    pub stderr: String,
}

impl Finished {
    /// Standard output of a program that succeeded.
    #[track_caller]
    pub fn success(self) -> String {
        assert_eq!(self.code, Some(0), "stdout:\n{}\nstderr:\n{}", self.stdout, self.stderr);
        self.stdout
    }

    /// Standard error of a program that failed.
    #[track_caller]
    pub fn failure(self) -> String {
        assert_ne!(self.code, Some(0), "stdout:\n{}\nstderr:\n{}", self.stdout, self.stderr);
        self.stderr
    }
}

/// A command that goes on until it is dropped.
pub struct Running {
    child: Child,
    /// Standard output.
    pub stdout: Output,
    /// Standard error.
    pub stderr: Output,
}

impl Running {
    const PATIENCE: Duration = Duration::from_secs(60);

    /// Starts it.
    pub fn start(command: &mut Command) -> Running {
        let mut child = command.stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().expect("it starts");
        let (stdout, stderr) = (Output::default(), Output::default());
        stdout.collect(child.stdout.take().expect("piped"));
        stderr.collect(child.stderr.take().expect("piped"));
        Running { child, stdout, stderr }
    }

    /// Waits for a text on standard error.
    #[track_caller]
    pub fn await_note(&self, text: &str) {
        let found = self.stderr.await_text(text, Running::PATIENCE);
        assert!(found.is_ok(), "no {text:?} in {:?}", self.stderr.lines());
    }

    /// The first line of standard output with this text.
    #[track_caller]
    pub fn await_output(&self, text: &str) -> String {
        let found = self.stdout.await_text(text, Running::PATIENCE);
        assert!(found.is_ok(), "no {text:?} in {:?}: {:?}", self.stdout.lines(), self.stderr.lines());
        found.unwrap_or_default()
    }
}

impl Drop for Running {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

/// Runs a command to its end.
pub fn run(command: &mut Command) -> Finished {
    let shown = format!("{command:?}");
    let output = command.stdin(Stdio::null()).output().unwrap_or_else(|error| panic!("{shown}: {error}"));
    Finished {
        code: output.status.code(),
        stdout: String::from_utf8_lossy(&output.stdout).into_owned(),
        stderr: String::from_utf8_lossy(&output.stderr).into_owned(),
    }
}

/// Runs `tests/python/SCRIPT` with boto3 against `server`, with `args` after its own.
pub fn python(server: &impl Serves, script: &str, args: &[&str]) -> Finished {
    run(&mut python_command(server, script, args))
}

/// Runs a script that asserts for itself, in an empty directory. It must reach its last line, which prints `ok`.
#[track_caller]
pub fn script_passes(server: &impl Serves, script: &str, args: &[&str]) {
    let home = scratch_dir();
    let printed = run(&mut script_in(home.path(), server, script, args)).success();
    assert!(printed.ends_with("ok\n"), "{script} did not run to its end: {printed}");
}

/// The command for a script that works in `home`, and finds the binary under test in `ESKER_BIN`.
pub fn script_in(home: &Path, server: &impl Serves, script: &str, args: &[&str]) -> Command {
    let mut command = python_command(server, script, args);
    command.current_dir(home).env("ESKER_BIN", binary().canonicalize().expect("the binary exists"));
    command
}

/// The command that [`python`] runs.
pub(crate) fn python_command(server: &impl Serves, script: &str, args: &[&str]) -> Command {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("python").join(script);
    let mut command = Command::new(venv_program("python"));
    // The scripts import each other's helpers; byte code of them must not appear in the repository.
    command.arg("-B").arg(path).args(args);
    aws_environment(&mut command, server);
    command
}

/// An AWS CLI that talks to one server, in a home directory of its own.
pub struct AwsCli<'a> {
    server: &'a Server,
    home: tempfile::TempDir,
    region: String,
    /// `None` for version 1, from the Python environment.
    program: Option<PathBuf>,
}

impl<'a> AwsCli<'a> {
    /// For `server`, in the default region.
    pub fn new(server: &'a Server) -> AwsCli<'a> {
        let cli = AwsCli { server, home: scratch_dir(), region: REGION.to_owned(), program: None };
        // Version 1 of the CLI still presigns with signature version 2 unless it is told otherwise.
        cli.write("aws-config", b"[default]\ns3 =\n    signature_version = s3v4\n");
        cli
    }

    /// Version 2, without any settings.
    pub fn version_2(server: &'a Server) -> AwsCli<'a> {
        let cli =
            AwsCli { server, home: scratch_dir(), region: REGION.to_owned(), program: Some(aws_cli_2()) };
        let version = cli.ok(&["--version"]);
        assert!(version.starts_with("aws-cli/2."), "{version}");
        cli
    }

    /// For `server`, in `region`.
    pub fn in_region(server: &'a Server, region: &str) -> AwsCli<'a> {
        AwsCli { region: region.to_owned(), ..AwsCli::new(server) }
    }

    /// The directory in which commands run.
    pub fn dir(&self) -> &Path {
        self.home.path()
    }

    /// Writes a file in that directory.
    pub fn write(&self, name: &str, bytes: &[u8]) {
        let path = self.dir().join(name);
        std::fs::create_dir_all(path.parent().expect("a file has a parent")).expect("the directory is ours");
        std::fs::write(path, bytes).expect("the directory is ours");
    }

    /// Reads a file in that directory.
    #[track_caller]
    pub fn read(&self, name: &str) -> Vec<u8> {
        std::fs::read(self.dir().join(name)).unwrap_or_else(|error| panic!("{name}: {error}"))
    }

    /// Runs `aws ARGS`.
    pub fn run(&self, args: &[&str]) -> Finished {
        let mut command = Command::new(self.program.clone().unwrap_or_else(|| venv_program("aws")));
        command.args(args).current_dir(self.dir());
        aws_environment(&mut command, self.server);
        command.env("HOME", self.dir()).env("AWS_CONFIG_FILE", self.dir().join("aws-config"));
        run(command.env("AWS_DEFAULT_REGION", &self.region).env("AWS_PAGER", ""))
    }

    /// Runs another program there, with what `aws` is told of the server, and these variables.
    pub fn other(&self, mut program: Command, variables: &[(&str, &str)]) -> Finished {
        aws_environment(program.current_dir(self.dir()), self.server);
        run(program.env("HOME", self.dir()).envs(variables.iter().copied()))
    }

    /// Standard output of `aws ARGS`, which succeeds.
    #[track_caller]
    pub fn ok(&self, args: &[&str]) -> String {
        self.run(args).success()
    }

    /// The JSON that `aws ARGS`, which succeeds, prints.
    #[track_caller]
    pub fn json(&self, args: &[&str]) -> serde_json::Value {
        let text = self.ok(&[args, &["--output", "json"]].concat());
        if text.trim().is_empty() {
            return serde_json::Value::Null;
        }
        serde_json::from_str(&text).unwrap_or_else(|error| panic!("{error}: {text}"))
    }
}

/// A command of the binary under test that reaches `server` as the `aws` command does.
pub fn esker_aws(server: &impl Serves, args: &[&str]) -> Finished {
    run(&mut esker_aws_command(server, args))
}

/// The command that [`esker_aws`] runs.
pub fn esker_aws_command(server: &impl Serves, args: &[&str]) -> Command {
    let mut command = esker();
    aws_environment(command.args(args), server);
    command
}

/// The same, with the profile `other` for root of a second server.
pub fn esker_aws_beside(server: &impl Serves, other: &impl Serves, args: &[&str]) -> Finished {
    let (home, mut command) = (crate::server::scratch_dir(), esker());
    let (path, endpoint) = (home.path().join("config"), other.endpoint());
    let keys = format!("aws_access_key_id = {ACCESS_KEY}\naws_secret_access_key = {SECRET_KEY}");
    std::fs::write(&path, format!("[profile other]\nendpoint_url = {endpoint}\n{keys}\n"))
        .expect("the directory is ours");
    run(aws_environment(command.args(args), server).env("AWS_CONFIG_FILE", path))
}

/// Adds a target for root of the store at an endpoint. Returns its ARN.
pub fn add_store(server: &impl Serves, name: &str, endpoint: &str) -> String {
    let home = crate::server::scratch_dir();
    let keys = home.path().join("keys");
    std::fs::write(&keys, format!("{ACCESS_KEY}:{SECRET_KEY}")).expect("the directory is ours");
    let (url, keys) = (format!("s3+{endpoint}"), keys.to_str().expect("a plain path"));
    let added = esker_aws(server, &["target", "add", name, &url, "--secret-file", keys]).success();
    added.lines().next().expect("the ARN comes first").to_owned()
}

/// The commands that a help text of `esker` lists, under one heading or several, except `help`.
pub fn commands_in(help: &str) -> impl Iterator<Item = &str> {
    let is_list = |section: &&str| {
        section.lines().next().is_some_and(|line| line.to_lowercase().ends_with("commands:"))
    };
    let lines = help.split("\n\n").filter(is_list).flat_map(str::lines);
    // Further lines of a description are indented more.
    let names = lines.filter_map(|line| line.strip_prefix("  ")?.split(' ').next());
    names.filter(|name| !name.is_empty() && *name != "help")
}

fn aws_environment<'a>(command: &'a mut Command, server: &impl Serves) -> &'a mut Command {
    for (name, _) in std::env::vars_os().filter(|(name, _)| name.to_string_lossy().starts_with("AWS_")) {
        command.env_remove(name);
    }
    if server.endpoint().starts_with("https:") {
        // The second is for clients other than botocore, such as urllib and pyarrow.
        command.envs(["AWS_CA_BUNDLE", "SSL_CERT_FILE"].map(|name| (name, tls_file("authority.pem"))));
    }
    command
        .env("AWS_ACCESS_KEY_ID", ACCESS_KEY)
        .env("AWS_SECRET_ACCESS_KEY", SECRET_KEY)
        .env("AWS_DEFAULT_REGION", REGION)
        .env("AWS_ENDPOINT_URL", server.endpoint())
        .env("AWS_EC2_METADATA_DISABLED", "true")
        .env("AWS_MAX_ATTEMPTS", "1")
        .env("AWS_CONFIG_FILE", "/dev/null")
        .env("AWS_SHARED_CREDENTIALS_FILE", "/dev/null")
}

/// Version 2 of the AWS CLI, which is not on PyPI.
pub fn aws_cli_2() -> PathBuf {
    std::env::var_os("ESKER_AWS_CLI")
        .expect("ESKER_AWS_CLI names version 2 of `aws`; see docs/developing.md")
        .into()
}

/// A program of the Python environment.
pub fn venv_program(name: &str) -> PathBuf {
    let venv =
        std::env::var_os("ESKER_E2E_VENV").map_or_else(|| target_dir().join("e2e-venv"), PathBuf::from);
    let program = venv.join("bin").join(name);
    assert!(program.is_file(), "{} is missing: run `cargo xtask venv` first", program.display());
    program
}
