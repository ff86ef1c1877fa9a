//! Makes the files of a release, and tries them as a user would.
//!
//! Maturin compiles with Zig against an old glibc, and writes the wheel and the bill of materials. All other files take their
//! binary from that wheel.

mod image;
mod licences;

use crate::process::{TaskError, need, need_target, output, path_with, run};
use crate::workspace::Workspace;
use crate::{containers, helm, venv};
use clap::{Args, ValueEnum};
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

const LICENCES: [&str; 2] = ["LICENSE", "THIRD-PARTY-LICENSES"];

/// Arguments of `cargo xtask dist`.
#[derive(Args)]
pub(crate) struct DistArgs {
    /// Build nothing, but install each file of the last run, and run the README's commands against it.
    #[arg(long)]
    check: bool,
    /// The architectures, separated by commas.
    #[arg(long, value_delimiter = ',', default_value = "x86_64,aarch64")]
    arch: Vec<Architecture>,
    /// Cargo's profile; `release` is quicker for trying the packaging.
    #[arg(long, default_value = "dist", conflicts_with = "check")]
    profile: String,
}

#[derive(Clone, Copy, ValueEnum)]
enum Architecture {
    #[value(name = "x86_64")]
    X86_64,
    Aarch64,
}

impl Architecture {
    /// As `uname -m` prints it.
    fn name(self) -> &'static str {
        match self {
            Architecture::X86_64 => "x86_64",
            Architecture::Aarch64 => "aarch64",
        }
    }

    /// Images use this name, too.
    fn debian_name(self) -> &'static str {
        match self {
            Architecture::X86_64 => "amd64",
            Architecture::Aarch64 => "arm64",
        }
    }

    fn triple(self) -> String {
        format!("{}-unknown-linux-gnu", self.name())
    }

    /// The command that runs its programs on this machine; empty if they run natively.
    fn emulator(self) -> Result<Vec<String>, TaskError> {
        let name = self.name();
        if name == std::env::consts::ARCH {
            return Ok(Vec::new());
        }
        let (qemu, libraries) = (format!("qemu-{name}-static"), format!("/usr/{name}-linux-gnu"));
        need(&[(&qemu, "--version", "qemu-user-static")])?;
        if !Path::new(&libraries).join("lib/libc.so.6").exists() {
            let package = format!("libc6-{}-cross", self.debian_name());
            return Err(TaskError::Missing(format!("{libraries} has no glibc (Debian's package {package})")));
        }
        Ok(vec![qemu, "-L".to_owned(), libraries])
    }
}

struct Release<'a> {
    workspace: &'a Workspace,
    version: &'a str,
    /// The finished files, and nothing else.
    artifacts: PathBuf,
    /// Intermediate files, of one architecture at a time.
    staging: PathBuf,
}

/// Writes a release into `target/artifacts`, or checks the one that is there.
pub(crate) fn dist(workspace: &Workspace, args: &DistArgs) -> Result<(), TaskError> {
    let mut packages = workspace.metadata()["packages"].as_array().into_iter().flatten();
    let version =
        packages.find(|package| package["name"] == "esker").and_then(|esker| esker["version"].as_str());
    let release = Release {
        workspace,
        version: version.ok_or_else(|| TaskError::Check("the workspace has no package esker".to_owned()))?,
        artifacts: workspace.target().join("artifacts"),
        staging: workspace.target().join("packaging"),
    };
    // Compiling takes long, so missing tools are reported first.
    need(&[("dpkg-deb", "--version", "dpkg"), ("unzip", "-v", "unzip")])?;
    containers::need_docker()?;
    args.arch.iter().try_for_each(|architecture| architecture.emulator().map(drop))?;
    if args.check { release.check(&args.arch) } else { release.build(&args.arch, &args.profile) }
}

impl Release<'_> {
    fn build(&self, architectures: &[Architecture], profile: &str) -> Result<(), TaskError> {
        architectures.iter().try_for_each(|architecture| need_target(&architecture.triple()))?;
        containers::need_debian_archive()?;
        let tools = venv::ensure_dist(self.workspace)?;
        let mut helm = Command::new(helm::ensure(self.workspace, &tools)?);
        recreate(&self.artifacts)?;
        run(helm.current_dir(&self.artifacts).arg("package").arg(self.source("deploy/helm/esker")))?;
        for &architecture in architectures {
            self.stage(architecture)?;
            self.wheel(architecture, profile, &tools)?;
            self.tarball(architecture)?;
            self.debian_package(architecture)?;
            image::write_archive(self, architecture)?;
        }
        let sums = output(Command::new("sh").current_dir(&self.artifacts).args(["-c", "sha256sum -- *"]))?;
        println!("\n{}:\n{sums}", self.artifacts.display());
        write(&self.artifacts.join("SHA256SUMS"), &sums)
    }

    fn stage(&self, architecture: Architecture) -> Result<(), TaskError> {
        recreate(&self.staging)?;
        let [ours, theirs] = LICENCES;
        write(&self.staging.join(ours), &self.workspace.read(ours)?)?;
        write(&self.staging.join(theirs), &licences::collect(self.workspace, &architecture.triple())?)?;
        // JSON's quoting is valid TOML.
        let manifest = serde_json::Value::from(self.source("crates/server/Cargo.toml").to_string_lossy());
        let project = self.workspace.read("deploy/python/pyproject.toml")?;
        write(&self.staging.join("pyproject.toml"), &format!("{project}manifest-path = {manifest}\n"))
    }

    /// Also writes the bill of materials, and leaves the binary in the staging folder.
    fn wheel(&self, architecture: Architecture, profile: &str, tools: &Path) -> Result<(), TaskError> {
        let setting = |name| format!("CARGO_PROFILE_{}_{name}", profile.to_uppercase().replace('-', "_"));
        let mut maturin = self.command("maturin");
        maturin
            .env("PATH", path_with(&[&tools.join("bin")]))
            .env("CARGO_TARGET_DIR", self.workspace.target());
        // Line tables would be most of the binary. They are not generated, because stripping with Zig also drops the names of
        // functions, which backtraces need.
        maturin.env(setting("DEBUG"), "false").env(setting("STRIP"), "none");
        maturin.args([
            "build",
            "--locked",
            "--zig",
            "--profile",
            profile,
            "--target",
            &architecture.triple(),
        ]);
        run(maturin.arg("--out").arg(&self.artifacts))?;
        let wheel = format!("../artifacts/*_{}.whl", architecture.name());
        run(self.command("unzip").args(["-qjDD", &wheel, "*/scripts/esker", "*/esker.cyclonedx.json"]))?;
        let bill = self.staging.join("esker.cyclonedx.json");
        fs::rename(&bill, self.artifact(architecture, "cdx.json")).map_err(at(&bill))
    }

    fn tarball(&self, architecture: Architecture) -> Result<(), TaskError> {
        let mut tar = self.tar(&self.artifact(architecture, "tar.gz"));
        tar.arg(format!("--transform=s,^,{}/,", self.stem(architecture)));
        run(tar.args(["--gzip", "esker"]).args(LICENCES))
    }

    fn debian_package(&self, architecture: Architecture) -> Result<(), TaskError> {
        let mut script = Command::new(self.source("deploy/debian/package.sh"));
        script.current_dir(&self.artifacts).env("DEB_BUILD_OPTIONS", "nostrip");
        run(script.arg(self.staging.join("esker")).args(architecture.emulator()?))
    }

    fn check(&self, architectures: &[Architecture]) -> Result<(), TaskError> {
        if !self.artifacts.join("SHA256SUMS").exists() {
            let folder = self.artifacts.display();
            return Err(TaskError::Check(format!(
                "{folder} has no complete release: run `cargo xtask dist`"
            )));
        }
        need(&[("readelf", "--version", "binutils"), ("skopeo", "--version", "skopeo")])?;
        let venv = venv::ensure(self.workspace)?;
        let mut python = Command::new(venv.join("bin/python"));
        python.env("ESKER_HELM", helm::ensure(self.workspace, &venv)?);
        python.env("DEBIAN_IMAGE", containers::debian(self.workspace)?);
        python.arg("-uB").arg(self.source("tests/python/artifacts.py")).arg(&self.artifacts);
        run(python.arg(self.version).args(architectures.iter().map(|architecture| architecture.name())))
    }

    fn stem(&self, architecture: Architecture) -> String {
        format!("esker-{}-linux-{}", self.version, architecture.name())
    }

    fn artifact(&self, architecture: Architecture, extension: &str) -> PathBuf {
        self.artifacts.join(format!("{}.{extension}", self.stem(architecture)))
    }

    fn source(&self, name: &str) -> PathBuf {
        self.workspace.root().join(name)
    }

    /// A command in the staging folder.
    fn command(&self, program: &str) -> Command {
        let mut command = crate::workspace::without_package_variables(Command::new(program));
        command.current_dir(&self.staging);
        command
    }

    /// Creates an archive that does not depend on the builder's user or umask.
    fn tar(&self, archive: &Path) -> Command {
        let mut tar = self.command("tar");
        tar.args(["--create", "--owner=0", "--group=0", "--mode=u=rwX,go=rX", "--file"]).arg(archive);
        tar
    }
}

fn at(path: &Path) -> impl FnOnce(std::io::Error) -> TaskError {
    move |source| TaskError::File { path: path.to_owned(), source }
}

fn write(path: &Path, text: &str) -> Result<(), TaskError> {
    fs::write(path, text).map_err(at(path))
}

/// Leaves an empty folder.
fn recreate(folder: &Path) -> Result<(), TaskError> {
    if folder.exists() {
        fs::remove_dir_all(folder).map_err(at(folder))?;
    }
    fs::create_dir_all(folder).map_err(at(folder))
}

fn parse_json(text: &str, origin: &str) -> Result<serde_json::Value, TaskError> {
    serde_json::from_str(text).map_err(|error| TaskError::Check(format!("{origin} is not JSON: {error}")))
}
