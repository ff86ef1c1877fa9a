//! What was released: data, interfaces and binaries with which later releases must get along.
//!
//! `tests/released/keep.py` keeps what is needed of a new release.

use crate::program::run;
use crate::report::{Length, length, note};
use crate::server::{scratch_dir, target_dir};
use esker_types::FormatLevel;
use std::ffi::OsStr;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::{Arc, Mutex, PoisonError};
use tempfile::TempDir;

/// Names released binaries, separated as in `PATH`.
const BINARIES: &str = "ESKER_RELEASED";

/// A release, by what was kept of it.
#[derive(Clone, Copy, Debug)]
pub struct Release {
    /// Its number in the changelog. Binaries up to 0.4.1 all report 0.1.0.
    pub version: &'static str,
    /// Its commit, as its folder and its binary are called.
    pub commit: &'static str,
    /// The newest format level that it knows.
    pub level: FormatLevel,
}

/// All releases, in order.
pub const RELEASES: [Release; 6] = [
    Release { version: "0.1.0", commit: "87d550c", level: FormatLevel::One },
    Release { version: "0.2.0", commit: "8d76959", level: FormatLevel::Two },
    Release { version: "0.3.0", commit: "0c978fe", level: FormatLevel::Three },
    Release { version: "0.4.0", commit: "7e00831", level: FormatLevel::Four },
    Release { version: "0.4.1", commit: "b9f015f", level: FormatLevel::Four },
    Release { version: "0.5.0", commit: "6f23743", level: FormatLevel::Five },
];

/// The releases that don't know the newest format level, so that an upgrade from them has an end.
pub fn older() -> impl Iterator<Item = Release> {
    RELEASES.into_iter().filter(|release| release.level < FormatLevel::NEWEST)
}

impl Release {
    /// The release with this version.
    ///
    /// # Panics
    /// If there is none.
    pub fn numbered(version: &str) -> Release {
        RELEASES.into_iter().find(|release| release.version == version).expect("it was released")
    }

    /// A text that was kept of it.
    ///
    /// # Panics
    /// If there is none.
    pub fn text(self, name: &str) -> String {
        let path = self.file(name);
        std::fs::read_to_string(&path).unwrap_or_else(|error| panic!("{}: {error}", path.display()))
    }

    /// A copy of the data directory that a killed process of it left behind.
    ///
    /// # Panics
    /// If it can't be unpacked: that takes `tar` and `zstd`.
    pub fn data(self) -> Arc<TempDir> {
        Arc::new(self.unpack("data.tar.zst"))
    }

    /// A repository with its backup of that data, if it could make one.
    pub fn backup(self) -> Option<TempDir> {
        (self.level >= FormatLevel::Four).then(|| self.unpack("backup.tar.zst"))
    }

    /// The key ring that some of its data needs, if it could encrypt.
    pub fn key_ring(self) -> Option<String> {
        (self.level >= FormatLevel::Four).then(|| self.text("key-ring.txt"))
    }

    fn unpack(self, name: &str) -> TempDir {
        let dir = scratch_dir();
        let mut unpack = Command::new("tar");
        unpack.arg("--zstd").arg("-xf").arg(self.file(name)).arg("-C").arg(dir.path());
        run(&mut unpack).success();
        dir
    }

    /// Its binary: one that `ESKER_RELEASED` names, if this machine can run it. Otherwise a long run builds it from git, and a
    /// short one goes without, and says so.
    ///
    /// # Panics
    /// If `ESKER_RELEASED` names something that is not a binary of a registered release.
    pub fn binary(self) -> Option<PathBuf> {
        let named = named_binaries(&std::env::var_os(BINARIES).unwrap_or_default());
        let named = named.unwrap_or_else(|why| panic!("{BINARIES}: {why}"));
        if let Some((_, path)) = named.into_iter().find(|(commit, path)| *commit == self.commit && runs(path))
        {
            return Some(path);
        }
        match length() {
            Length::Long => Some(self.build()),
            Length::Short => {
                // `cargo xtask verify` looks for the first two words.
                let Release { version, commit, .. } = self;
                note(&format!(
                    "NOT RUN: upgrades from {version} ({BINARIES} names no runnable binary of {commit})"
                ));
                None
            }
        }
    }

    fn file(self, name: &str) -> PathBuf {
        Path::new(env!("CARGO_MANIFEST_DIR")).join("released").join(self.commit).join(name)
    }

    /// Builds it from its commit, in a directory that later runs find again.
    fn build(self) -> PathBuf {
        static BUILDING: Mutex<()> = Mutex::new(());
        let _building = BUILDING.lock().unwrap_or_else(PoisonError::into_inner);
        let root = target_dir().join("released").join(self.commit);
        let (source, target) = (root.join("source"), root.join("target"));
        if !source.join("Cargo.toml").is_file() {
            std::fs::create_dir_all(&root).expect("the target directory is writable");
            let archive = root.join("source.tar");
            let repository = Path::new(env!("CARGO_MANIFEST_DIR")).join("..");
            let mut export = Command::new("git");
            export.arg("-C").arg(repository).args(["archive", "--prefix", "source/", "-o"]).arg(&archive);
            run(export.arg(self.commit)).success();
            run(Command::new("tar").arg("-xf").arg(&archive).arg("-C").arg(&root)).success();
        }
        let mut cargo = Command::new("cargo");
        cargo
            .args(["build", "--locked", "--package", "esker", "--bin", "esker", "--target-dir"])
            .arg(&target);
        run(cargo.current_dir(&source)).success();
        target.join("debug/esker")
    }
}

/// The binaries of a list, each with the commit that its file name contains.
fn named_binaries(list: &OsStr) -> Result<Vec<(&'static str, PathBuf)>, String> {
    let paths = std::env::split_paths(list).filter(|path| !path.as_os_str().is_empty());
    let identify = |path: PathBuf| {
        let name = path.file_name().unwrap_or_default().to_string_lossy();
        match RELEASES.into_iter().find(|release| name.contains(release.commit)) {
            Some(release) if path.is_file() => Ok((release.commit, path)),
            Some(_) => Err(format!("{} does not exist", path.display())),
            None => Err(format!(
                "{} is of no known release: name it esker-COMMIT, and register the commit in tests/src/released.rs",
                path.display()
            )),
        }
    };
    paths.map(identify).collect()
}

fn runs(binary: &Path) -> bool {
    Command::new(binary).arg("--version").output().is_ok_and(|output| output.status.success())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_binary_is_of_the_release_that_its_name_says_or_is_refused() {
        let dir = scratch_dir();
        let [known, unknown, nameless, absent] =
            ["esker-8d76959", "esker-1234abc", "esker", "esker-b9f015f"].map(|name| dir.path().join(name));
        for path in [&known, &unknown, &nameless] {
            std::fs::write(path, "").expect("the directory is ours");
        }
        assert_eq!(named_binaries(OsStr::new("")), Ok(Vec::new()));
        assert_eq!(named_binaries(known.as_os_str()), Ok(vec![("8d76959", known.clone())]));
        for (path, why) in
            [(unknown, "no known release"), (nameless, "no known release"), (absent, "does not exist")]
        {
            let list = std::env::join_paths([&known, &path]).expect("no colon");
            assert!(named_binaries(&list).is_err_and(|error| error.contains(why)), "{path:?}");
        }
    }
}
