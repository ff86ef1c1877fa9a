//! Who else can read what a process writes.

use rustix::fs::{Mode, RawMode};
use std::os::unix::fs::MetadataExt as _;
use std::path::Path;

/// What groups and other users may not do with new files and directories: anything.
const UMASK: RawMode = 0o077;
const EVERYBODY_READS: u32 = 0o004;
const EVERYBODY_ENTERS: u32 = 0o001;

/// From now on, files and directories that this process makes belong to its user alone: 0600 and 0700. That includes those
/// of the storage engines, which open files of their own.
pub fn write_privately() {
    rustix::process::umask(Mode::from_raw_mode(UMASK));
}

/// Keeps this process's memory out of core dumps, and on Linux from debuggers without privileges.
///
/// # Errors
/// A sandbox forbids the system call.
pub fn forbid_core_dumps() -> std::io::Result<()> {
    crate::os::forbid_core_dumps()
}

/// Whether every user of the machine can read a file. False if it can't be known.
pub fn is_public(file: &Path) -> bool {
    let allows = |path: &Path, bit| std::fs::metadata(path).is_ok_and(|found| found.mode() & bit != 0);
    let Ok(file) = file.canonicalize() else { return false };
    allows(&file, EVERYBODY_READS) && file.ancestors().skip(1).all(|dir| allows(dir, EVERYBODY_ENTERS))
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::fs::{Permissions, create_dir, set_permissions};
    use std::os::unix::fs::PermissionsExt as _;

    #[test]
    #[expect(clippy::disallowed_methods, reason = "the file is what is looked at")]
    fn a_file_is_public_if_everybody_reads_it_and_gets_to_it() {
        let set = |path: &Path, mode| set_permissions(path, Permissions::from_mode(mode)).unwrap();
        let top = tempfile::tempdir().unwrap();
        let (dir, file) = (top.path().join("dir"), top.path().join("dir/secret"));
        create_dir(&dir).unwrap();
        std::fs::write(&file, "secret").unwrap();
        for (top_mode, dir_mode, file_mode, public) in [
            (0o755, 0o755, 0o644, true),
            (0o755, 0o755, 0o640, false),
            (0o755, 0o700, 0o644, false),
            (0o700, 0o755, 0o644, false),
        ] {
            set(&file, file_mode);
            set(&dir, dir_mode);
            set(top.path(), top_mode);
            assert_eq!(is_public(&file), public, "{top_mode:o} {dir_mode:o} {file_mode:o}");
        }
        assert!(!is_public(&dir.join("absent")));
    }
}
