//! Backups to a bucket that is slow, fails, redirects and archives.

use e2e::bucket::{Bucket, State};
use e2e::faulty_bucket::{Fault, FaultyBucket};
use e2e::program::{AwsCli, Finished};
use e2e::server::{Options, Server, esker};
use e2e::small_objects;

/// Runs `esker COMMAND` on a repository in the bucket, which a profile describes.
fn run(source: &Server, bucket: &FaultyBucket, command: &str) -> Finished {
    let (shell, mut program) = (AwsCli::new(source), esker());
    let keys = "aws_access_key_id = cloud\naws_secret_access_key = secret";
    shell.write(
        "config",
        format!("[profile cloud]\nendpoint_url = {}\n{keys}\n", bucket.endpoint()).as_bytes(),
    );
    program.args(command.split(' ')).args(["s3://backups/esker", "--backup-profile", "cloud"]);
    shell.other(program, &[("AWS_CONFIG_FILE", "config")])
}

async fn filled(options: Options, objects: usize) -> Server {
    let server = Server::start_with(options);
    small_objects::put(&server, &Bucket::create(&server, State::Unversioned).await.name, 0..objects);
    server
}

/// The first PUT takes 80 s, while the node drops a download that is idle for 60 s. The index has 30 MB, more than sockets buffer.
#[tokio::test(flavor = "multi_thread")]
async fn a_backup_to_a_bucket_that_stalls_resets_redirects_and_times_out_completes() {
    let (source, bucket) = (filled(Options::default(), 2000).await, FaultyBucket::start());
    bucket.contents().faults = [Fault::Reset, Fault::Redirect].into();
    bucket.contents().put_faults =
        [Fault::Stall, Fault::SlowDown(15), Fault::RequestTimeout, Fault::Reset, Fault::Redirect].into();
    run(&source, &bucket, "backup").success();
    assert!(bucket.contents().faults.is_empty() && bucket.contents().put_faults.is_empty());
    assert!(run(&source, &bucket, "restore --check").success().contains("All of its files are intact"));
}

#[tokio::test(flavor = "multi_thread")]
async fn an_unchanged_store_costs_a_list_request_for_each_thousand_blobs_and_unreadable_files_are_replaced() {
    let source = filled(Options::default().args(&["--inline-size", "1KiB"]), 2100).await;
    let bucket = FaultyBucket::start();
    let back_up = || {
        bucket.contents().requests.clear();
        run(&source, &bucket, "backup").success();
        let requests = std::mem::take(&mut bucket.contents().requests);
        let count =
            |method| requests.iter().filter(|it| it.starts_with(&format!("{method} esker/blobs/"))).count();
        (["LIST", "HEAD", "PUT"].map(count), requests.len())
    };
    assert_eq!(back_up().0, [1, 0, 2100]);
    let (about_blobs, all) = back_up();
    assert_eq!(about_blobs, [3, 0, 0]);
    // The rest is about the pieces of the index, whose number depends on the random ids.
    assert!(all < 40, "{all} requests");

    let mut contents = bucket.contents();
    let blobs: Vec<String> = contents.objects.keys().filter(|key| key.contains("/blobs/")).cloned().collect();
    contents.archived.extend(blobs.iter().skip(50).step_by(200).cloned());
    contents.objects.insert("esker/backups/Thumbs.db".to_owned(), b"stray".to_vec());
    drop(contents);
    for command in ["restore --check", "restore --data-dir new --without-identity-key --accept-data-loss"] {
        assert!(run(&source, &bucket, command).failure().contains("archive storage class"), "{command}");
    }
    // The files at the edges of pages.
    for at in [0, 1000, 2099] {
        bucket.contents().objects.remove(&blobs[at]);
    }
    bucket.contents().objects.insert(blobs[1001].clone(), b"cut short".to_vec());
    assert_eq!(back_up().0, [3, 11, 11 + 4]);
    run(&source, &bucket, "restore --check").success();
}

#[test]
fn a_mistyped_bucket_does_not_become_a_local_directory() {
    let dir = e2e::server::scratch_dir();
    for args in [
        "s3:/backups/esker",
        "/backups/esker --backup-profile cloud",
        "backups/esker --backup-endpoint http://127.0.0.1:1",
    ] {
        let mut program = e2e::server::esker();
        program.arg("restore").args(args.split(' ')).arg("--list").current_dir(dir.path());
        let refused = e2e::program::run(&mut program);
        assert!(refused.code == Some(2) && refused.stderr.contains("s3://BUCKET/PREFIX"), "{refused:?}");
    }
}
