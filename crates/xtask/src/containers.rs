//! The images that the tests of containers run: made here, since no image registry need be reachable.
//!
//! A Debian image with HAProxy is fetched once and kept, by a tag that names all that it is made of. Esker's image
//! is made as a release's is, around the binary that was built before.

use crate::process::{TaskError, need, output, run, works};
use crate::workspace::Workspace;
use sha2::{Digest as _, Sha256};
use std::path::{Path, PathBuf};
use std::process::Command;

/// Makes a Debian image, from the root.
const DEBIAN_IMAGE: &str = "deploy/docker/debian-image.sh";
/// What is in it beyond a minimal system.
const PACKAGES: [&str; 1] = ["haproxy"];
/// Makes the base of Esker's image.
pub(crate) const BASE: &str = "deploy/docker/base-image.sh";
const IMAGE: &str = "deploy/docker/Dockerfile";
/// Everything that is made here is called so.
const REPOSITORY: &str = "esker-verify";

/// The images of a run. Those that are of no use to the next one are removed when this is dropped.
pub(crate) struct Images {
    /// With HAProxy.
    pub(crate) debian: String,
    base: String,
    /// Under test.
    pub(crate) esker: String,
}

/// Makes the images around a release binary.
///
/// [`TaskError::Missing`] without Docker, Compose, debootstrap, or the right to use them.
pub(crate) fn images(workspace: &Workspace, binary: &Path) -> Result<Images, TaskError> {
    let images = Images {
        debian: debian(workspace)?,
        base: format!("{REPOSITORY}/base:{}", std::process::id()),
        esker: format!("{REPOSITORY}/esker:{}", std::process::id()),
    };
    let context = context(workspace, binary)?;
    need_debian_archive()?;
    let architecture = output(Command::new("dpkg").arg("--print-architecture"))?;
    let mut script = Command::new(workspace.root().join(BASE));
    script.current_dir(workspace.root()).env("DEBIAN_SUITE", suite()?);
    run(script.args([&images.base, architecture.trim(), "LICENSE"]))?;
    wrap_binary(workspace, &images.base, &images.esker, &context)?;
    run(docker(&["images", "--filter", &format!("reference={REPOSITORY}/*")])
        .env("DOCKER_CLI_HINTS", "false"))?;
    Ok(images)
}

/// Builds Esker's image on a base. The context holds the binary `esker` and an empty folder `data`.
pub(crate) fn wrap_binary(
    workspace: &Workspace,
    base: &str,
    image: &str,
    context: &Path,
) -> Result<(), TaskError> {
    let mut command = docker(&["build", "--quiet", "--target=binary", "--tag", image]);
    command.arg(format!("--build-arg=BASE={base}"));
    run(command.arg("--file").arg(workspace.root().join(IMAGE)).arg(context))
}

impl Drop for Images {
    fn drop(&mut self) {
        // One that was not made can't be removed, and that is all right.
        works("docker", &["image", "rm", "--force", &self.esker, &self.base]);
    }
}

/// [`TaskError::Missing`] without Docker, or the right to use it.
pub(crate) fn need_docker() -> Result<(), TaskError> {
    let missing = || TaskError::Missing("no Docker daemon answers (the package docker.io)".to_owned());
    works("docker", &["info"]).then_some(()).ok_or_else(missing)
}

/// [`TaskError::Missing`] if [`BASE`] could not fetch Debian's packages, or verify them.
pub(crate) fn need_debian_archive() -> Result<(), TaskError> {
    need(&[("apt-get", "--version", "apt")])?;
    let missing = || TaskError::Missing("the package debian-archive-keyring is not installed".to_owned());
    Path::new("/usr/share/keyrings/debian-archive-keyring.gpg").exists().then_some(()).ok_or_else(missing)
}

/// By default this machine's release of Debian, whose glibc a binary that was built here needs.
fn suite() -> Result<String, TaskError> {
    output(
        Command::new("sh")
            .args(["-c", r#". /etc/os-release && printf %s "${DEBIAN_SUITE:-$VERSION_CODENAME}""#]),
    )
}

fn tools() -> Result<(), TaskError> {
    need_docker()?;
    if !works("docker", &["compose", "version"]) && !works("docker-compose", &["version"]) {
        return Err(TaskError::Missing("Docker has no Compose (the package docker-compose)".to_owned()));
    }
    Ok(())
}

/// The Debian image's name; it is made if there is none yet.
pub(crate) fn debian(workspace: &Workspace) -> Result<String, TaskError> {
    tools()?;
    let made_of = [workspace.read(DEBIAN_IMAGE)?, suite()?, PACKAGES.join(" ")].join("\n");
    let image = format!("{REPOSITORY}/debian:{}", &fingerprint(&made_of)[..16]);
    if works("docker", &["image", "inspect", &image]) {
        return Ok(image);
    }
    if !works("sh", &["-c", "command -v debootstrap"]) {
        return Err(TaskError::Missing("debootstrap is not installed".to_owned()));
    }
    if output(Command::new("id").arg("-u"))?.trim() != "0" {
        return Err(TaskError::Missing("debootstrap needs root".to_owned()));
    }
    run(Command::new(workspace.root().join(DEBIAN_IMAGE)).arg(&image).args(PACKAGES))?;
    Ok(image)
}

/// A folder with what the Dockerfile takes: the binary, and an empty folder for data.
fn context(workspace: &Workspace, binary: &Path) -> Result<PathBuf, TaskError> {
    let context = workspace.target().join("container-context");
    let at = |source| TaskError::File { path: context.clone(), source };
    std::fs::create_dir_all(context.join("data")).map_err(at)?;
    let copied = context.join("esker");
    std::fs::copy(binary, &copied).map_err(|source| TaskError::File { path: binary.to_owned(), source })?;
    // Lines for debuggers are most of it, and no use where there is no debugger.
    run(Command::new("strip").arg("--strip-debug").arg(&copied))?;
    Ok(context)
}

fn docker(args: &[&str]) -> Command {
    let mut command = Command::new("docker");
    command.args(args);
    command
}

fn fingerprint(text: &str) -> String {
    Sha256::digest(text).iter().map(|byte| format!("{byte:02x}")).collect()
}
