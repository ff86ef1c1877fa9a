//! restic and rclone as people use them against versions that must not be lost.

use e2e::bucket::unique_name;
use e2e::program::{AwsCli, Finished};
use e2e::server::{ACCESS_KEY, REGION, SECRET_KEY, Server, esker};
use std::process::Command;

fn tool(aws: &AwsCli<'_>, mut program: Command, args: &[&str], variables: &[(&str, &str)]) -> Finished {
    program.args(args);
    aws.other(program, variables)
}

/// Whoever has the key of a backup can add to it and hide what is in it, and destroy nothing.
#[test]
fn restic_backs_up_with_an_append_only_key_into_a_bucket_with_lock() {
    let server = Server::shared();
    let (aws, bucket) = (AwsCli::new(&server), unique_name());
    aws.ok(&["s3api", "create-bucket", "--bucket", &bucket, "--object-lock-enabled-for-bucket"]);
    let rule = "ObjectLockEnabled=Enabled,Rule={DefaultRetention={Mode=COMPLIANCE,Days=1}}";
    let configure = ["s3api", "put-object-lock-configuration", "--bucket", &bucket];
    aws.ok(&[&configure[..], &["--object-lock-configuration", rule]].concat());

    let user = format!("restic-{bucket}");
    let add = ["user", "add", &user, "--policy", "append-only", "--bucket", &bucket];
    let added = tool(&aws, esker(), &add, &[]).success();
    let value = |name: &str| {
        let rest = added.split_once(&format!("export {name}=")).map(|(_, rest)| rest.lines().next());
        rest.flatten().unwrap_or_else(|| panic!("no {name} in {added}")).to_owned()
    };
    let (key, secret) = (value("AWS_ACCESS_KEY_ID"), value("AWS_SECRET_ACCESS_KEY"));
    let repository = format!("s3:{}/{bucket}/backup", server.endpoint());
    let variables = [
        ("AWS_ACCESS_KEY_ID", &*key),
        ("AWS_SECRET_ACCESS_KEY", &*secret),
        ("RESTIC_REPOSITORY", &*repository),
        ("RESTIC_PASSWORD", "secret"),
    ];
    let restic = |args: &[&str]| tool(&aws, Command::new("restic"), args, &variables);
    restic(&["init"]).success();
    for (name, body) in [("photos/cat", vec![7; 300_000]), ("photos/dog", b"small".to_vec())] {
        aws.write(name, &body);
        restic(&["backup", "photos"]).success();
    }
    restic(&["check", "--read-data"]).success();
    restic(&["forget", "--keep-last", "1", "--prune"]).success();
    restic(&["restore", "latest", "--target", "restored"]).success();
    assert_eq!(aws.read("restored/photos/dog"), b"small");

    // What was pruned is hidden, and every version is still there.
    let listed =
        aws.json(&["s3api", "list-object-versions", "--bucket", &bucket, "--prefix", "backup/snapshots/"]);
    assert_eq!(listed["Versions"].as_array().map(Vec::len), Some(2), "{listed}");
    assert_eq!(listed["DeleteMarkers"].as_array().map(Vec::len), Some(1), "{listed}");
    let version = listed["Versions"][0].clone();
    let [name, id] = ["Key", "VersionId"].map(|member| version[member].as_str().expect("a text").to_owned());
    let delete = ["s3api", "delete-object", "--bucket", &bucket, "--key", &name, "--version-id", &id];
    assert!(aws.run(&delete).failure().contains("AccessDenied"), "not even root");
}

#[test]
fn rclone_reads_old_versions_by_name_and_by_time() {
    let server = Server::shared();
    let (aws, bucket) = (AwsCli::new(&server), unique_name());
    aws.ok(&["s3", "mb", &format!("s3://{bucket}")]);
    let call = ["s3api", "put-bucket-versioning", "--bucket", &bucket];
    aws.ok(&[&call[..], &["--versioning-configuration", "Status=Enabled"]].concat());
    let endpoint = server.endpoint();
    let variables = [
        ("RCLONE_CONFIG_STORE_TYPE", "s3"),
        ("RCLONE_CONFIG_STORE_PROVIDER", "Other"),
        ("RCLONE_CONFIG_STORE_ENDPOINT", &*endpoint),
        ("RCLONE_CONFIG_STORE_ACCESS_KEY_ID", ACCESS_KEY),
        ("RCLONE_CONFIG_STORE_SECRET_ACCESS_KEY", SECRET_KEY),
        ("RCLONE_CONFIG_STORE_REGION", REGION),
    ];
    let rclone = |args: &[&str]| tool(&aws, Command::new("rclone"), args, &variables).success();
    let store = format!("store:{bucket}");
    aws.write("dir/a.txt", b"one");
    aws.write("dir/b.txt", b"one");
    rclone(&["sync", "dir", &store]);
    let listed = aws.json(&["s3api", "list-object-versions", "--bucket", &bucket]);
    let versions = listed["Versions"].as_array().expect("two versions");
    let times = versions.iter().map(|version| version["LastModified"].as_str().expect("a date"));
    // The second write of one millisecond has three more digits, and a `Z` would sort after those.
    let time = times.max_by_key(|time| time.trim_end_matches('Z')).expect("there are two").to_owned();
    aws.write("dir/a.txt", b"other");
    std::fs::remove_file(aws.dir().join("dir/b.txt")).expect("it is there");
    rclone(&["sync", "--checksum", "dir", &store]);
    assert_eq!(rclone(&["lsf", &store]), "a.txt\n");

    let listed = rclone(&["lsf", "--s3-versions", &store]);
    let old: Vec<&str> = listed.lines().filter(|name| name.contains("-v20")).collect();
    assert!(listed.lines().count() == 3 && old.len() == 2, "{listed}");
    let source = format!("{store}/{}", old[0]);
    assert_eq!(rclone(&["cat", "--s3-versions", &source]), "one");
    rclone(&["copy", "--s3-version-at", &time, &store, "then"]);
    assert_eq!((aws.read("then/a.txt"), aws.read("then/b.txt")), (b"one".to_vec(), b"one".to_vec()));
    rclone(&["check", "--download", "dir", &store]);
}
