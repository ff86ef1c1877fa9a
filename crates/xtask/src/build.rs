//! What cargo compiled, by what it says of it.
//!
//! clippy compiles our crates: it is the compiler with more lints. So one build serves them and all tests, where
//! `cargo clippy` would check every crate once more.

use crate::process::{TaskError, niced, shown, spawn_error, works};
use crate::runner::Length;
use crate::test_programs::TestProgram;
use crate::workspace::Workspace;
use serde_json::Value;
use std::collections::BTreeMap;
use std::io::{BufRead as _, BufReader};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

/// Programs that were compiled.
#[derive(Debug, Default)]
pub(crate) struct Build {
    /// Unit and integration tests, and benchmarks, which run once as a test.
    pub(crate) tests: Vec<TestProgram>,
    /// The others, by name.
    programs: BTreeMap<String, PathBuf>,
    /// How many warnings there were.
    warnings: usize,
}

/// The variable that lets another compiler make the crates of the workspace, and that compiler.
pub(crate) const LINTS: (&str, &str) = ("RUSTC_WORKSPACE_WRAPPER", "clippy-driver");

impl Build {
    /// Compiles the programs and the end-to-end tests. Naming the whole workspace gives them the features that they have in
    /// [`Build::everything`], which therefore leaves them alone while they run.
    pub(crate) fn programs(workspace: &Workspace, length: Length) -> Result<Build, TaskError> {
        let mut packages = workspace.metadata()["packages"].as_array().into_iter().flatten();
        let targets =
            packages.find(|package| package["name"] == "e2e").and_then(|it| it["targets"].as_array());
        let tests = targets.into_iter().flatten().filter(|target| target["kind"][0] == "test");
        let named = tests.filter_map(|target| target["name"].as_str()).flat_map(|name| ["--test", name]);
        let profile = if length == Length::Long { "--profile=long" } else { "--profile=dev" };
        Build::of(workspace, &["--workspace", "--bins", profile].into_iter().chain(named).collect::<Vec<_>>())
    }

    /// Compiles every target, at the lowest priority.
    pub(crate) fn everything(workspace: &Workspace) -> Result<Build, TaskError> {
        let args = ["--workspace", "--lib", "--bins", "--tests", "--benches", "--examples"];
        Build::by(niced(&cargo_build(workspace, &args)))
    }

    /// Compiles what these arguments to `cargo build` name.
    pub(crate) fn of(workspace: &Workspace, args: &[&str]) -> Result<Build, TaskError> {
        Build::by(cargo_build(workspace, args))
    }

    fn by(mut command: Command) -> Result<Build, TaskError> {
        if !works(LINTS.1, &["--version"]) {
            return Err(TaskError::Missing(
                "clippy is not installed (rustup component add clippy)".to_owned(),
            ));
        }
        command.stdin(Stdio::null()).stdout(Stdio::piped());
        println!("$ {}", shown(&command));
        let mut child = command.spawn().map_err(|source| spawn_error(&command, source))?;
        let mut build = Build::default();
        for line in BufReader::new(child.stdout.take().expect("piped")).lines().map_while(Result::ok) {
            build.note(&line);
        }
        let status = child.wait().map_err(|source| spawn_error(&command, source))?;
        if !status.success() {
            return Err(TaskError::Failed { command: shown(&command), status: status.to_string() });
        }
        Ok(build)
    }

    /// An error if there were warnings.
    pub(crate) fn without_warnings(&self) -> Result<(), TaskError> {
        match self.warnings {
            0 => Ok(()),
            count => Err(TaskError::Check(format!("{count} warnings"))),
        }
    }

    /// A program of the workspace.
    pub(crate) fn program(&self, name: &str) -> Result<&Path, TaskError> {
        let missing = || TaskError::Check(format!("the workspace has no program {name}"));
        self.programs.get(name).map(PathBuf::as_path).ok_or_else(missing)
    }

    /// Takes in one of cargo's messages; most are about no program.
    fn note(&mut self, message: &str) {
        let Ok(message) = serde_json::from_str::<Value>(message) else { return };
        if message["reason"] == "compiler-message" {
            // Its last message only counts the others.
            self.warnings += usize::from(!message["message"]["spans"].as_array().is_none_or(Vec::is_empty));
            print!("{}", message["message"]["rendered"].as_str().unwrap_or_default());
        } else if message["profile"]["test"] == true {
            self.tests.extend(test_of(&message));
        } else if let (Some(name), Some(path)) =
            (message["target"]["name"].as_str(), message["executable"].as_str())
        {
            self.programs.insert(name.to_owned(), path.into());
        }
    }
}

fn cargo_build(workspace: &Workspace, args: &[&str]) -> Command {
    let mut command = workspace.cargo(&["build", "--locked", "--message-format=json"]);
    command.args(args).env(LINTS.0, LINTS.1);
    command
}

fn test_of(message: &Value) -> Option<TestProgram> {
    let executable = message["executable"].as_str()?.into();
    let (kind, name) = (message["target"]["kind"][0].as_str()?, message["target"]["name"].as_str()?);
    let folder = Path::new(message["manifest_path"].as_str()?).parent()?.to_owned();
    // `path+file:///…/crates/gateway#esker-gateway@0.1.0`, or without a name where the folder has the same.
    let package = match message["package_id"].as_str()?.rsplit('#').next()?.split_once('@') {
        Some((package, _)) => package.to_owned(),
        None => folder.file_name()?.to_string_lossy().into_owned(),
    };
    let target = if kind == "lib" { kind.to_owned() } else { format!("{kind} {name}") };
    Some(TestProgram { package, target, executable, folder, simulator: None })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn programs_are_known_by_cargos_messages() {
        let message = r#"{"reason":"compiler-artifact","package_id":"path+file:///r/crates/s3#esker-s3@0.1.0",
            "manifest_path":"/r/crates/s3/Cargo.toml","target":{"kind":["test"],"name":"golden"},
            "profile":{"test":true},"executable":"/r/target/debug/deps/golden-1"}"#;
        let mut build = Build::default();
        for text in [message, &message.replace("\"test\":true", "\"test\":false"), "not JSON", "{}"] {
            build.note(text);
        }
        let [test] = &build.tests[..] else { panic!("{build:?}") };
        assert_eq!((test.package.as_str(), test.target.as_str()), ("esker-s3", "test golden"));
        assert_eq!(test.folder, Path::new("/r/crates/s3"));
        assert_eq!(build.program("golden").unwrap(), Path::new("/r/target/debug/deps/golden-1"));
        assert!(build.program("other").is_err());
        assert!(build.without_warnings().is_ok());
        build.note(r#"{"reason":"compiler-message","message":{"rendered":"","spans":[{}]}}"#);
        assert!(build.without_warnings().is_err());
    }
}
