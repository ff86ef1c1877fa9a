//! Running other programs, and the one error type of the tasks.

use std::ffi::OsString;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

/// Why a task failed, in words for the developer who ran it.
#[derive(Debug, thiserror::Error)]
pub(crate) enum TaskError {
    /// A program could not be started.
    #[error("{program} can't be run: {source}")]
    Spawn {
        /// What was to be run.
        program: String,
        /// Why not.
        source: std::io::Error,
    },
    /// A program ended with a failure; its own output says more.
    #[error("`{command}` failed ({status})")]
    Failed {
        /// The command line.
        command: String,
        /// How it ended.
        status: String,
    },
    /// A file could not be read or written.
    #[error("{path}: {source}", path = path.display())]
    File {
        /// The file.
        path: PathBuf,
        /// Why not.
        source: std::io::Error,
    },
    /// A check found something; what it is has been printed.
    #[error("{0}")]
    Check(String),
    /// A tool that the task needs is not on this machine.
    #[error("{0}")]
    Missing(String),
    /// Tests passed, but left out a part whose input no machine can install. Not even CI takes this as a failure.
    #[error("{0}")]
    NotRun(String),
}

/// Runs a command with this process's streams, after printing it.
pub(crate) fn run(command: &mut Command) -> Result<(), TaskError> {
    println!("$ {}", shown(command));
    let status = command.stdin(Stdio::null()).status().map_err(|source| spawn_error(command, source))?;
    if status.success() { Ok(()) } else { Err(failed(command, status.to_string())) }
}

/// The same command at the lowest priority, so that it leaves the processor to tests that run beside it.
pub(crate) fn niced(command: &Command) -> Command {
    // Unlike a nice process, an idle one is preempted as soon as any other wakes. Only Linux has that.
    let (program, args) = if works("chrt", &["--idle", "0", "true"]) {
        ("chrt", ["--idle", "0"])
    } else {
        ("nice", ["-n", "19"])
    };
    let mut niced = Command::new(program);
    niced.args(args).arg(command.get_program()).args(command.get_args());
    for (name, value) in command.get_envs() {
        match value {
            Some(value) => niced.env(name, value),
            None => niced.env_remove(name),
        };
    }
    if let Some(folder) = command.get_current_dir() {
        niced.current_dir(folder);
    }
    niced
}

/// Standard output of a command that succeeds.
pub(crate) fn output(command: &mut Command) -> Result<String, TaskError> {
    let command = command.stdin(Stdio::null()).stderr(Stdio::inherit());
    let output = command.output().map_err(|source| spawn_error(command, source))?;
    if !output.status.success() {
        return Err(failed(command, output.status.to_string()));
    }
    Ok(String::from_utf8_lossy(&output.stdout).into_owned())
}

/// Whether `PROGRAM ARGS` can be run and succeeds; its output is dropped.
pub(crate) fn works(program: &str, args: &[&str]) -> bool {
    let mut command = Command::new(program);
    command.args(args).stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::null());
    command.status().is_ok_and(|status| status.success())
}

/// Looks for programs, each with an argument that makes it do nothing and with Debian's package.
pub(crate) fn need(tools: &[(&str, &str, &str)]) -> Result<(), TaskError> {
    match tools.iter().find(|(tool, asked, _)| !works(tool, &[asked])) {
        None => Ok(()),
        Some((tool, _, package)) => {
            Err(TaskError::Missing(format!("{tool} is not installed (Debian's package {package})")))
        }
    }
}

/// As [`need`], for a program that Debian does not have.
pub(crate) fn need_from_conda_forge(tool: &str, args: &[&str], package: &str) -> Result<(), TaskError> {
    let missing =
        format!("{tool} is not installed (conda-forge's package {package}; see docs/developing.md)");
    works(tool, args).then_some(()).ok_or(TaskError::Missing(missing))
}

/// As [`need`], for the standard library of a target.
pub(crate) fn need_target(triple: &str) -> Result<(), TaskError> {
    let folder = output(Command::new("rustc").args(["--print", "target-libdir", "--target", triple]))?;
    let missing = format!("Rust lacks a target: run `rustup target add {triple}`");
    Path::new(folder.trim()).is_dir().then_some(()).ok_or(TaskError::Missing(missing))
}

/// This process's `PATH`, with these folders in front.
pub(crate) fn path_with(folders: &[&Path]) -> OsString {
    let mut path: OsString = folders.iter().flat_map(|folder| [folder.as_os_str(), ":".as_ref()]).collect();
    path.extend(std::env::var_os("PATH"));
    path
}

pub(crate) fn spawn_error(command: &Command, source: std::io::Error) -> TaskError {
    TaskError::Spawn { program: command.get_program().to_string_lossy().into_owned(), source }
}

fn failed(command: &Command, status: String) -> TaskError {
    TaskError::Failed { command: shown(command), status }
}

/// The command as one would type it, environment included.
pub(crate) fn shown(command: &Command) -> String {
    let variables = command.get_envs().filter_map(|(name, value)| {
        Some(format!("{}={}", name.to_string_lossy(), quoted(&value?.to_string_lossy())))
    });
    // The program's name is enough: its folder says only where this machine keeps its tools.
    let program = Path::new(command.get_program()).file_name().unwrap_or(command.get_program());
    let words = std::iter::once(program).chain(command.get_args());
    let words = words.map(|word| quoted(&word.to_string_lossy()));
    variables.chain(words).collect::<Vec<_>>().join(" ")
}

fn quoted(word: &str) -> String {
    if word.is_empty() || word.contains([' ', '\'', '"', '*', '$']) {
        format!("'{word}'")
    } else {
        word.to_owned()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_command_is_shown_as_it_would_be_typed() {
        let mut command = Command::new("cargo");
        command.env("RUSTDOCFLAGS", "-D warnings").args(["doc", "--no-deps"]);
        assert_eq!(shown(&command), "RUSTDOCFLAGS='-D warnings' cargo doc --no-deps");
    }

    #[test]
    fn a_niced_command_keeps_its_arguments_variables_and_folder() {
        let mut command = Command::new("sh");
        command.args(["-c", "echo $WORD $(pwd)"]).env("WORD", "in").current_dir("/");
        assert_eq!(output(&mut niced(&command)).unwrap(), "in /\n");
    }

    #[test]
    fn a_niced_command_does_not_inherit_a_variable_that_was_removed() {
        let mut command = Command::new("printenv");
        command.arg("PATH");
        assert!(output(&mut niced(&command)).is_ok());
        assert!(output(&mut niced(command.env_remove("PATH"))).is_err());
    }

    #[test]
    fn failures_are_told_apart_from_programs_that_are_not_there() {
        assert!(matches!(run(&mut Command::new("false")), Err(TaskError::Failed { .. })));
        assert!(matches!(run(&mut Command::new("no-such-program-here")), Err(TaskError::Spawn { .. })));
        assert!(works("true", &[]) && !works("false", &[]));
    }
}
