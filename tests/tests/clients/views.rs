//! Clients that know nothing of Esker read a bucket as it was (undo 1, 2, 5).

use e2e::bucket::{Bucket, State};
use e2e::program::{AwsCli, python};
use e2e::server::{ACCESS_KEY, REGION, SECRET_KEY, Server};
use e2e::undo::last_change;
use std::process::Command;

/// The name of a view in which `a`, `dir/b` and `gone` say "old". Since then they were overwritten, deleted and removed for good.
async fn view(server: &Server) -> String {
    let bucket = Bucket::create(server, State::Enabled).await;
    bucket.put("a", b"old").await;
    bucket.put("dir/b", b"old").await;
    let gone = bucket.put_id("gone", b"old").await;
    let view = format!("{}--at-{}", bucket.name, last_change(server, &bucket.name));
    bucket.put("a", b"newer").await;
    bucket.put("later", b"newer").await;
    bucket.delete("dir/b").await;
    bucket.delete_version("gone", &gone).await;
    view
}

#[tokio::test(flavor = "multi_thread")]
async fn aws_lists_and_syncs_a_view_and_skips_what_is_gone() {
    let server = Server::shared();
    let (aws, view) = (AwsCli::new(&server), format!("s3://{}", view(&server).await));
    let listed = aws.ok(&["s3", "ls", &view]);
    assert_eq!(
        listed.lines().filter_map(|line| line.rsplit(' ').next()).collect::<Vec<_>>(),
        ["dir/", "a", "gone"]
    );
    let synced = aws.run(&["s3", "sync", &view, "then"]);
    assert!(synced.code == Some(2) && synced.stderr.contains("warning: Skipping file"), "{synced:?}");
    assert_eq!([aws.read("then/a"), aws.read("then/dir/b")], [b"old", b"old"]);
    assert!(!aws.dir().join("then/later").exists());
}

#[tokio::test(flavor = "multi_thread")]
async fn rclone_copies_a_view() {
    let server = Server::shared();
    let (aws, endpoint) = (AwsCli::new(&server), server.endpoint());
    let variables = [
        ("RCLONE_S3_PROVIDER", "Other"),
        ("RCLONE_S3_ENDPOINT", &*endpoint),
        ("RCLONE_S3_ACCESS_KEY_ID", ACCESS_KEY),
        ("RCLONE_S3_SECRET_ACCESS_KEY", SECRET_KEY),
        ("RCLONE_S3_REGION", REGION),
    ];
    let mut rclone = Command::new("rclone");
    rclone.args(["copy", "--exclude", "gone", &format!(":s3:{}", view(&server).await), "then"]);
    aws.other(rclone, &variables).success();
    assert_eq!([aws.read("then/a"), aws.read("then/dir/b")], [b"old", b"old"]);
    assert!(!aws.dir().join("then/later").exists());
}

#[tokio::test(flavor = "multi_thread")]
async fn boto3_and_s3fs_read_a_view() {
    let server = Server::shared();
    assert_eq!(python(&*server, "view.py", &[&view(&server).await]).success(), "ok\n");
}
