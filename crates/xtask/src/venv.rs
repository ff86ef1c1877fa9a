//! The Python environment of the end-to-end tests: pinned clients, installed once per list of pins.

use crate::process::{TaskError, run, works};
use crate::workspace::Workspace;
use sha2::{Digest as _, Sha256};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::{Mutex, PoisonError};

/// A file of pins, from the root, and the subfolder for its packages if they contradict the others.
type Pins = (&'static str, Option<&'static str>);

/// The environment's folder, made if the pins changed since it was.
///
/// [`TaskError::Missing`] without `python3 -m venv`, or where packages can't be fetched.
pub(crate) fn ensure(workspace: &Workspace) -> Result<PathBuf, TaskError> {
    let pins = [("tests/requirements.txt", None), ("tests/requirements-s3fs.txt", Some("s3fs"))];
    ensure_named(workspace, "e2e-venv", &pins)
}

/// The same for the applications that only a long run tests.
pub(crate) fn ensure_applications(workspace: &Workspace) -> Result<PathBuf, TaskError> {
    ensure_named(workspace, "applications-venv", &[("tests/requirements-applications.txt", None)])
}

/// The same for the tools that compile for other machines.
pub(crate) fn ensure_dist(workspace: &Workspace) -> Result<PathBuf, TaskError> {
    ensure_named(workspace, "dist-venv", &[("deploy/python/requirements.txt", None)])
}

fn ensure_named(workspace: &Workspace, name: &str, pins: &[Pins]) -> Result<PathBuf, TaskError> {
    // Two test programs may start together.
    static MAKING: Mutex<()> = Mutex::new(());
    let _making = MAKING.lock().unwrap_or_else(PoisonError::into_inner);
    let folder = workspace.target().join(name);
    let texts: Result<String, TaskError> = pins.iter().map(|(file, _)| workspace.read(file)).collect();
    let fingerprint = fingerprint(&texts?);
    let mark = folder.join("requirements.sha256");
    if std::fs::read_to_string(&mark).is_ok_and(|found| found == fingerprint) {
        return Ok(folder);
    }
    if !works("python3", &["-c", "import venv, ensurepip"]) {
        return Err(TaskError::Missing("python3 with its venv module is not installed".to_owned()));
    }
    make(&folder, workspace.root(), pins)?;
    std::fs::write(&mark, fingerprint).map_err(|source| TaskError::File { path: mark, source })?;
    Ok(folder)
}

fn make(folder: &Path, root: &Path, pins: &[Pins]) -> Result<(), TaskError> {
    run(Command::new("python3").args(["-m", "venv", "--clear"]).arg(folder))?;
    // Subfolders come first, or pip would warn of their conflicts with the rest.
    for (file, subfolder) in pins.iter().rev() {
        let mut pip = Command::new(folder.join("bin/python"));
        pip.args(["-m", "pip", "install", "--quiet", "--disable-pip-version-check", "--requirement"])
            .arg(root.join(file));
        if let Some(subfolder) = subfolder {
            pip.arg("--no-compile").arg("--target").arg(folder.join(subfolder));
        }
        run(&mut pip).map_err(|error| TaskError::Missing(format!("{file} can't be installed: {error}")))?;
    }
    Ok(())
}

fn fingerprint(requirements: &str) -> String {
    Sha256::digest(requirements).iter().map(|byte| format!("{byte:02x}")).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn other_pins_have_another_fingerprint() {
        assert_eq!(fingerprint("boto3==1\n"), fingerprint("boto3==1\n"));
        assert_ne!(fingerprint("boto3==1\n"), fingerprint("boto3==2\n"));
        assert_eq!(fingerprint("").len(), 64);
    }
}
