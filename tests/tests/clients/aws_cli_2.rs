//! Version 2 of the AWS CLI, which sends headers and requests that version 1 does not.

use e2e::bucket::unique_name;
use e2e::payload::bytes;
use e2e::program::{AwsCli, aws_cli_2, run, script_in};
use e2e::server::{ACCESS_KEY, Options, SECRET_KEY, Server, binary, scratch_dir};

#[test]
fn the_commands_of_the_readme_work() {
    let (server, home) =
        (Server::start_with(Options::default().args(&["--new-buckets", "versioned"])), scratch_dir());
    let mut readme = script_in(home.path(), &server, "readme.py", &[ACCESS_KEY, SECRET_KEY]);
    readme.arg(binary().canonicalize().expect("the binary exists")).arg(aws_cli_2());
    assert!(run(readme.env("HOME", home.path())).success().ends_with("ok\n"));
}

#[test]
fn small_and_large_objects_are_copied_moved_and_synced_inside_the_store() {
    let server = Server::shared_over_https();
    let (aws, one, other) = (AwsCli::version_2(&server), unique_name(), unique_name());
    let s3 = |line: String| aws.ok(&["s3"].into_iter().chain(line.split(' ')).collect::<Vec<_>>());
    // The second is copied in parts.
    let files = [("small", bytes(1, 100)), ("large", bytes(2, 9 << 20))];
    for (name, content) in &files {
        aws.write(&format!("up/{name}"), content);
    }
    s3(format!("mb s3://{one}"));
    s3(format!("mb s3://{other}"));
    s3(format!("sync up s3://{one}/first"));
    s3(format!("cp --recursive s3://{one}/first s3://{one}/default"));
    for properties in ["none", "all"] {
        s3(format!("cp --recursive s3://{one}/first s3://{one}/{properties} --copy-props {properties}"));
    }
    s3(format!("mv --recursive s3://{one}/first s3://{one}/moved"));
    s3(format!("sync s3://{one} s3://{other}"));
    s3(format!("sync s3://{other} down"));
    for folder in ["default", "none", "all", "moved"] {
        for (name, content) in &files {
            assert!(aws.read(&format!("down/{folder}/{name}")) == *content, "{folder}/{name}");
        }
    }
    assert!(!aws.dir().join("down/first").exists());
    let absent = aws.run(&["s3api", "list-object-annotations", "--bucket", &one, "--key", "first/small"]);
    assert!(absent.failure().contains("NoSuchKey"));
}
