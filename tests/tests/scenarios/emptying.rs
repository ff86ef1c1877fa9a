//! Who makes space: `esker usage`, `esker bucket quota`, `empty` and `remove`.

use e2e::bucket::{Bucket, State};
use e2e::http::send;
use e2e::program::esker_aws;
use e2e::request::{Request, path_of};
use e2e::sdk;
use e2e::server::Server;

/// More versions than a page of a list shows, of one key and of many, and keys that no XML document can name.
#[tokio::test(flavor = "multi_thread")]
async fn a_bucket_is_limited_emptied_and_removed_with_all_versions() {
    let server = Server::shared();
    let bucket = Bucket::create(&server, State::Enabled).await;
    let name = bucket.name.as_str();
    let put = |key: &str| send(&*server, Request::new("PUT", &path_of(name, key)).body("12345"));
    (0..1_100).for_each(|_| assert_eq!(put("logs/often").status, 200));
    (0..50).for_each(|number| assert_eq!(put(&format!("photos/{number} &<é>")).status, 200));
    assert_eq!(put("photos/\u{1}").status, 200);
    bucket.delete("logs/often").await;

    let usage = esker_aws(&*server, &["usage", name]).success();
    let row = |of: &str| usage.lines().find(|line| line.starts_with(of)).unwrap_or_default().to_owned();
    assert!(row("logs/").contains("(1100)") && row("photos/").contains("(51)"), "{usage}");
    esker_aws(&*server, &["bucket", "quota", name, "5kB"]).success();
    put("one-more").expect_error(403, "QuotaExceeded");

    let refused = esker_aws(&*server, &["bucket", "empty", name, "--prefix", "logs/"]);
    assert!(refused.failure().contains("--yes"), "nobody is there to be asked");
    let emptied = esker_aws(&*server, &["bucket", "empty", name, "--prefix", "logs/", "--yes"]).success();
    assert!(emptied.contains("1101 versions"), "{emptied}");
    assert_eq!(put("one-more").status, 200);
    assert!(esker_aws(&*server, &["bucket", "remove", name]).failure().contains("--with-all-versions"));
    let removed = esker_aws(&*server, &["bucket", "remove", name, "--with-all-versions", "--yes"]).success();
    assert!(removed.contains("52 versions"), "{removed}");
    sdk::assert_fails(bucket.client.list_objects_v2().bucket(name).send().await, 404, "NoSuchBucket");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_prefix_without_its_slash_names_the_neighbours_before_anything_changes() {
    let server = Server::shared();
    let bucket = Bucket::create(&server, State::Enabled).await;
    let name = bucket.name.as_str();
    let start = e2e::undo::last_change(&*server, name).to_string();
    for key in ["logs/a", "logs/a", "logs-keep/b", "other/c"] {
        bucket.put(key, b"12345").await;
    }
    send(&*server, Request::new("POST", &format!("/{name}/logs-new/big?uploads"))).expect_status(200);
    let words = |text: String| text.split_whitespace().collect::<Vec<_>>().join(" ");
    let advice = "To select only that folder, use the prefix logs/";

    let told = words(esker_aws(&*server, &["bucket", "empty", name, "--prefix", "logs"]).failure());
    assert!(told.contains(&format!("SIZE logs-keep/ 1 5 B logs-new/ 1 0 B logs/ 2 10 B {advice}")), "{told}");
    let told = words(esker_aws(&*server, &["undo", &format!("{name}/logs"), "--to", &start]).failure());
    assert!(told.contains(&format!("SIZE logs-keep/ 1 5 B logs/ 1 5 B {advice}")), "{told}");
    assert_eq!(bucket.rows().await.len(), 4);

    let emptied = esker_aws(&*server, &["bucket", "empty", name, "--prefix", "logs", "--yes"]).success();
    assert_eq!(emptied, format!("3 versions of {name}/logs removed\n"));
    let uploads = send(&*server, Request::new("GET", &format!("/{name}?uploads"))).expect_status(200);
    assert_eq!(uploads.elements("Key"), Vec::<String>::new());
}

#[tokio::test(flavor = "multi_thread")]
async fn locked_versions_stay_and_are_named() {
    let server = Server::shared();
    let bucket = Bucket::create(&server, State::Enabled).await;
    let name = bucket.name.as_str();
    let lock = aws_sdk_s3::types::ObjectLockConfiguration::builder()
        .object_lock_enabled(aws_sdk_s3::types::ObjectLockEnabled::Enabled);
    let call = bucket.client.put_object_lock_configuration().bucket(name);
    call.object_lock_configuration(lock.build()).send().await.expect("it has lock now");
    bucket.put("free", b"x").await;
    let held = bucket.put_id("held", b"x").await;
    let hold = |status: &str| {
        let hold = aws_sdk_s3::types::ObjectLockLegalHold::builder().status(status.into()).build();
        bucket.client.put_object_legal_hold().bucket(name).key("held").legal_hold(hold).send()
    };
    hold("ON").await.expect("it is held");
    let remove = || esker_aws(&*server, &["bucket", "remove", name, "--with-all-versions", "--yes"]);
    let told = remove().failure();
    assert!(told.contains("1 version of held: ") && told.contains("object lock"), "{told}");
    assert_eq!(bucket.rows().await.into_iter().map(|row| row.id).collect::<Vec<_>>(), [held]);
    hold("OFF").await.expect("it is free");
    remove().success();
}
