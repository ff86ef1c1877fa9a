//! What was released: data, interfaces and binaries with which later releases must get along.
//!
//! `tests/released/keep.py` keeps what is needed of a new release.

use crate::program::run;
use crate::report::{Length, length, note};
use crate::server::{scratch_dir, target_dir};
use esker_types::FormatLevel;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::{Arc, Mutex, PoisonError};
use tempfile::TempDir;

/// Names released binaries, separated as in `PATH`.
const BINARIES: &str = "ESKER_RELEASED";

/// A release, by what was kept of it.
#[derive(Clone, Copy, Debug)]
pub struct Release {
    /// Its commit, as its folder and its binary are called.
    pub commit: &'static str,
    /// The newest format level that it knows.
    pub level: FormatLevel,
}

/// All releases, in order.
pub const RELEASES: [Release; 4] = [
    Release { commit: "87d550c", level: FormatLevel::One },
    Release { commit: "8d76959", level: FormatLevel::Two },
    Release { commit: "0c978fe", level: FormatLevel::Three },
    Release { commit: "7e00831", level: FormatLevel::Four },
];

/// The releases that don't know the newest format level, so that an upgrade from them has an end.
pub fn older() -> impl Iterator<Item = Release> {
    RELEASES.into_iter().filter(|release| release.level < FormatLevel::NEWEST)
}

impl Release {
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
    pub fn binary(self) -> Option<PathBuf> {
        let named = std::env::var_os(BINARIES).unwrap_or_default();
        if let Some(named) = std::env::split_paths(&named).find(|path| self.made(path) && runs(path)) {
            return Some(named);
        }
        match length() {
            Length::Long => Some(self.build()),
            Length::Short => {
                let commit = self.commit;
                note(&format!("NOT RUN: {BINARIES} names no binary of {commit} that this machine can run"));
                None
            }
        }
    }

    /// Whether a binary is of this release, by its name. One whose name has no commit is of the first.
    fn made(self, binary: &Path) -> bool {
        let name = binary.file_name().unwrap_or_default().to_string_lossy();
        let named = RELEASES.into_iter().find(|release| name.contains(release.commit));
        named.unwrap_or(RELEASES[0]).commit == self.commit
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

fn runs(binary: &Path) -> bool {
    Command::new(binary).arg("--version").output().is_ok_and(|output| output.status.success())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_binary_is_of_the_release_that_its_name_says() {
        let made_by = |name: &str| {
            let releases = RELEASES.into_iter().filter(|release| release.made(Path::new(name)));
            releases.map(|release| release.commit).collect::<Vec<_>>()
        };
        assert_eq!(made_by("/a/esker-8d76959"), ["8d76959"]);
        assert_eq!(made_by("/8d76959/esker"), ["87d550c"]);
    }
}
