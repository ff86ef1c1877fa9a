//! A repository that an earlier release and this one use in turn.

use e2e::program::{AwsCli, Finished};
use e2e::released::Release;
use e2e::server::{Options, Server, binary, clean_environment, scratch_dir};
use e2e::wait::eventually;
use std::path::Path;
use std::process::Command;
use std::time::Duration;

/// Starts this release on a directory, and awaits the end of the upgrade.
fn upgraded(data_dir: &Path) -> Server {
    let server = Server::start_in(data_dir, Options::default()).expect("it starts");
    let finished = eventually("the upgrade", Duration::from_secs(60), || {
        let logs = server.logs();
        if logs.contains("the upgrade is finished") { Ok(()) } else { Err(logs) }
    });
    finished.unwrap_or_else(|why| panic!("{why}"));
    server
}

#[test]
fn a_release_without_backup_marks_and_this_one_share_a_repository_that_is_pruned() {
    let Some(old) = Release::numbered("0.4.1").binary() else { return };
    let (new, repository, restored) = (binary(), scratch_dir(), scratch_dir());
    let run = |binary: &Path, server: &Server, line: &str| -> Finished {
        let mut command = Command::new(binary);
        clean_environment(&mut command);
        command.args(line.split(' ')).arg(repository.path());
        AwsCli::new(server).other(command, &[("ESKER_DATA_DIR", restored.path().to_str().expect("UTF-8"))])
    };

    // A cluster that was never restored recognises its backups without a mark. After its upgrade they stay for a while,
    // since it may be a clone.
    let mut source = Server::start_with(Options::default().binary(&old));
    run(&old, &source, "backup").success();
    assert!(run(&new, &source, "backup --keep 1").success().contains("Removed 1 old backup"));
    run(&old, &source, "restore --without-identity-key").success();
    assert!(source.sigterm_and_wait().success());
    let later = upgraded(source.data_dir());
    let said = run(&new, &later, "backup --keep 1").success();
    assert!(said.contains("Removed 0 old backups") && said.contains("eight days"), "{said}");

    // A restored one does not.
    let mut copy = Server::start_in(restored.path(), Options::default().binary(&old)).expect("it starts");
    run(&old, &copy, "backup").success();
    run(&old, &copy, "restore --check").success();
    assert!(run(&new, &copy, "backup --keep 1").failure().contains("upgrade finish"));
    assert!(copy.sigterm_and_wait().success());
    let copy = upgraded(restored.path());
    let said = run(&new, &copy, "backup --keep 1").success();
    assert!(said.contains("Removed 0 old backups") && said.contains("another restore"), "{said}");
    assert_eq!(run(&old, &copy, "restore --list").success().lines().count(), 5);
}
