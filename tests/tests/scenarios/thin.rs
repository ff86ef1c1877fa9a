//! Thin versions on one node. The base of a key's first pass is its newest noncurrent version (thin 14).

mod backups;
mod downloads;
mod encrypted;
mod erase;
mod mirrors;

use super::snapshots::{await_metric, eager};
use e2e::bucket::unique_name;
use e2e::digest::{etag, sha256_base64};
use e2e::http::{Response, metric, send};
use e2e::payload::bytes;
use e2e::program::{Finished, esker_aws};
use e2e::request::{Request, path_of};
use e2e::server::{Options, Server, scratch_dir};
use e2e::serves::Serves;
use e2e::small_disk::SmallDisk;
use e2e::thin::{BOTH, Census, FRAME_BYTES, ThinBucket, await_stored, edited, letters};
use serde_json::Value;

const HELD: (&str, &str) = ("x-amz-object-lock-legal-hold", "ON");
/// Two frames and a short one.
const FILE_BYTES: usize = 2 * FRAME_BYTES + 70_000;

fn esker(server: &impl Serves, line: &str) -> Finished {
    esker_aws(server, &line.split(' ').collect::<Vec<_>>())
}

/// Kills the server, and starts it at the same address.
fn restart(mut server: Server, options: Options) -> Server {
    server.kill9();
    Server::start_on(&server.data(), options.at(server.s3())).unwrap_or_else(|why| panic!("{why}"))
}

/// Routine passes are a second apart.
fn hourly_passes() -> Options {
    eager().env("ESKER_TEST_DAY_SECONDS", "24")
}

/// Every answer about the bucket that a rewrite must leave as it is.
fn answers(bucket: &ThinBucket) -> Vec<String> {
    let name = &bucket.name;
    let mut requests = vec![Request::new("GET", &format!("/{name}?versions"))];
    requests.push(Request::new("GET", &format!("/{name}?list-type=2")));
    for version in &bucket.versions {
        let [head, get] = ["HEAD", "GET"].map(|method| bucket.request(method, version));
        let head = head.header("x-amz-checksum-mode", "ENABLED");
        requests.extend(["1", "2"].map(|number| head.clone().query("partNumber", number)));
        requests.extend(["tagging", "retention", "legal-hold"].map(|part| get.clone().query(part, "")));
        let all = "ETag,Checksum,ObjectParts,StorageClass,ObjectSize";
        requests.extend([head, get.query("attributes", "").header("x-amz-object-attributes", all)]);
    }
    let shown = requests.into_iter().map(|request| {
        let (target, mut reply) = (request.target(), send(bucket, request));
        reply.headers.retain(|(name, _)| !["date", "x-amz-request-id", "x-amz-id-2"].contains(&&**name));
        let Response { status, headers, .. } = &reply;
        format!("{target}: {status} {headers:?} {}", reply.element("Code").unwrap_or_else(|| reply.text()))
    });
    let [usage, changes] =
        ["usage", "changes"].map(|verb| esker(bucket, &format!("{verb} {name} --json")).success());
    let mut usage: Value = serde_json::from_str(&usage).expect("JSON");
    // The command adds this from the job's status.
    usage["thin"].take();
    shown.chain([usage.to_string(), changes]).collect()
}

// thin 1, 2, 8, 9
#[test]
fn clients_see_no_change_when_versions_become_thin_and_whole_again() {
    let server = Server::start_with(eager());
    let mut bucket = ThinBucket::create(&server);
    esker(&server, &format!("reader add {} feed", bucket.name)).success();
    for seed in 0..3 {
        bucket.put_parts("parts", edited(&letters(1, 5 * FRAME_BYTES + 70_000), seed));
        let body = edited(&letters(2, FILE_BYTES), seed);
        let headers = [
            HELD,
            ("x-amz-object-lock-mode", "COMPLIANCE"),
            ("x-amz-object-lock-retain-until-date", "2099-01-01T00:00:00Z"),
            ("x-amz-checksum-sha256", &sha256_base64(&body)),
            ("x-amz-tagging", &format!("state={seed}")),
            ("x-amz-meta-origin", "nightly"),
            ("x-amz-storage-class", "STANDARD_IA"),
        ];
        bucket.put_with("locked", body, &headers);
    }
    let before = answers(&bucket);
    for text in ["<PartNumber>2<", "x-amz-checksum-sha256", "<Value>2<", "COMPLIANCE", "ObjectCreated:Put"] {
        assert!(before.iter().any(|answer| answer.contains(text)), "no answer has {text}");
    }

    for (action, forms) in [("run", [0, 4, 2]), ("expand", [6, 0, 0])] {
        bucket.call(&format!("set&{BOTH}"));
        let census = bucket.pass(action);
        assert_eq!(census.forms(), forms, "{census:?}");
        await_stored(&server, 6, census.stored_bytes()..=census.stored_bytes());
        answers(&bucket).iter().zip(&before).for_each(|(now, before)| assert_eq!(now, before, "{action}"));
        bucket.assert_intact();
        let (version, get) = (&bucket.versions[0], bucket.request("GET", &bucket.versions[0]));
        assert!(send(&server, get.query("partNumber", "2")).body == version.body[5 * FRAME_BYTES..]);
        send(&server, bucket.request("DELETE", &bucket.versions[1])).expect_error(403, "AccessDenied");
    }
}

// thin 9, 17
#[test]
fn objects_and_parts_are_copied_from_thin_versions() {
    let server = Server::start_with(eager());
    let (mut source, mut target) = (ThinBucket::create(&server), ThinBucket::create(&server));
    source.put_history("dump", &letters(1, FILE_BYTES), 3);
    assert_eq!(source.thin(BOTH).forms(), [0, 2, 1]);
    let path = path_of(&target.name, "part");
    for version in &source.versions {
        target.copy("copy", &source.name, version);
        let begun = send(&server, Request::new("POST", &format!("{path}?uploads"))).expect_status(200);
        let upload = |method| Request::new(method, &path).query("uploadId", &begun.elements("UploadId")[0]);
        let (first, last) = (FRAME_BYTES - 5, 2 * FRAME_BYTES + 5);
        let copy = upload("PUT")
            .query("partNumber", "1")
            .header("x-amz-copy-source", &format!("{}/dump?versionId={}", source.name, version.id))
            .header("x-amz-copy-source-range", &format!("bytes={first}-{last}"));
        send(&server, copy).expect_status(200);
        let body = version.body[first..=last].to_vec();
        let part = format!("<Part><PartNumber>1</PartNumber><ETag>{}</ETag></Part>", etag(&body));
        let list = format!("<CompleteMultipartUpload>{part}</CompleteMultipartUpload>");
        target.record("part", send(&server, upload("POST").body(list)), body);
    }
    source.remove();
    target.assert_intact();
    assert_eq!(target.pass("expand").forms(), [6, 0, 0]);
    target.assert_intact();
    target.remove();
    await_metric(&server, "esker_storage_blobs", 0);
}

// thin 13–16
#[test]
fn routine_passes_thin_new_versions_and_free_a_deleted_base() {
    let server = Server::start_with(hourly_passes());
    let (mut bucket, file) = (ThinBucket::create(&server), letters(1, 300_000));
    let await_forms = |bucket: &ThinBucket, forms: [u64; 3]| {
        bucket.await_status(&format!("the forms {forms:?}"), |status| {
            let census = &status["last"]["census"];
            status["last"]["goal"] == "routine"
                && Census(census.clone()).forms() == forms
                && census["stranded"]["count"] == 0
        })
    };
    bucket.put_history("dump", &file, 4);
    bucket.put("noise", bytes(2, 100_000));
    bucket.put("note", letters(3, 1000));
    bucket.call(&format!("set&{BOTH}"));
    let census = Census(await_forms(&bucket, [2, 2, 2])["last"]["census"].clone());
    assert_eq!((census.skipped("no-gain"), census.skipped("small")), (1, 1), "{census:?}");

    bucket.put("dump", edited(&file, 4));
    await_forms(&bucket, [2, 2, 3]);
    bucket.delete(2);
    await_forms(&bucket, [2, 2, 2]);
    await_metric(&server, "esker_storage_blobs", 5);
    bucket.assert_intact();
}

// thin 7, 14
#[test]
#[ignore = "only with --long: two_files_with_one_md5_stay_different has identical uploads"]
fn a_hundred_identical_uploads_of_noise_cost_about_two() {
    let server = Server::start_with(eager());
    let (mut bucket, noise) = (ThinBucket::create(&server), bytes(1, FRAME_BYTES / 8));
    (0..100).for_each(|_| bucket.put("archive", noise.clone()));
    assert_eq!(bucket.thin(BOTH).forms(), [2, 0, 98]);
    await_stored(&server, 100, ..=noise.len() * 21 / 10);
    bucket.assert_intact();
}

// thin 4
#[test]
fn two_files_with_one_md5_stay_different() {
    // From Marc Stevens, "Single-block collision attack on MD5" (2012). A common suffix keeps the digests equal.
    let blocks = [
        "4dc968ff0ee35c209572d4777b721587d36fa7b21bdc56b74a3dc0783e7b9518\
         afbfa200a8284bf36e8e4b55b35f427593d849676da0d1555d8360fb5f07fea2",
        "4dc968ff0ee35c209572d4777b721587d36fa7b21bdc56b74a3dc0783e7b9518\
         afbfa202a8284bf36e8e4b55b35f427593d849676da0d1d55d8360fb5f07fea2",
    ];
    let files = blocks.map(|block| [hex::decode(block).expect("hex"), bytes(1, 100_000)].concat());
    assert!(files[0] != files[1] && etag(&files[0]) == etag(&files[1]));
    let server = Server::shared();
    let mut bucket = ThinBucket::create(&server);
    files.iter().cycle().take(4).for_each(|file| bucket.put("twin", file.clone()));
    assert_eq!(bucket.thin(BOTH).forms(), [2, 0, 2]);
    bucket.assert_intact();
}

// thin 11, 16, 17
#[test]
fn a_deleted_base_goes_although_its_delta_was_forked_and_copied() {
    const COMMON_BYTES: usize = 100_000;
    let server = Server::start_with(eager());
    let (mut source, mut other) = (ThinBucket::create(&server), ThinBucket::create(&server));
    let common = bytes(1, COMMON_BYTES);
    source.put("key", common.clone());
    source.put("key", [common, bytes(2, 10 * COMMON_BYTES)].concat());
    source.put("key", b"current".to_vec());
    assert_eq!(source.thin(BOTH).forms(), [2, 0, 1]);

    let (name, delta) = (source.name.clone(), source.versions[0].clone());
    let written = metric(&server, "esker_storage_put_bytes_total");
    // A bucket's first pass would begin at once, and the next one begins in an hour.
    other.pass("expand");
    other.copy("key", &name, &delta);
    source.copy("forked", &name, &delta);
    assert_eq!(metric(&server, "esker_storage_put_bytes_total"), written, "they share the delta");
    source.delete(1);
    let fork = unique_name();
    esker(&server, &format!("fork {name} {fork}")).success();

    // Thinning is off in the other two buckets, and nobody asks for a pass.
    let server = restart(server, hourly_passes());
    await_stored(&server, 4, ..=4 * COMMON_BYTES);
    source.assert_intact();
    other.assert_intact();
    assert!(send(&server, Request::new("GET", &path_of(&fork, "forked"))).body == delta.body);
}

// thin 2, 11, 16
#[test]
fn expanding_takes_kept_versions_too_and_an_emptied_store_holds_no_blob() {
    let server = Server::start_with(eager());
    let (mut expanded, mut thin) = (ThinBucket::create(&server), ThinBucket::create(&server));
    let (name, file) = (expanded.name.clone(), letters(1, 300_000));
    expanded.put("dump", file.clone());
    esker(&server, &format!("snapshot take {name} first")).success();
    expanded.put_history("dump", &file, 3);
    expanded.delete(0);
    assert_eq!(expanded.thin(BOTH).forms(), [0, 2, 2]);
    let kept = || send(&server, Request::new("GET", &format!("/{name}--at-first/dump"))).body;
    assert!(kept() == file);
    expanded.delete(1);

    assert_eq!(expanded.pass("expand").forms(), [3, 0, 0]);
    let run = Request::new("POST", &format!("/_esker/Thin?action=run&bucket={name}"));
    send(&server, run).expect_error(409, "InvalidBucketState");
    await_stored(&server, 3, 3 * file.len()..);
    assert!(kept() == file);
    expanded.assert_intact();

    thin.put_history("dump", &file, 4);
    assert_eq!(thin.thin(BOTH).forms(), [0, 2, 2]);
    thin.remove();
    esker(&server, &format!("snapshot drop {name} first --yes")).success();
    expanded.remove();
    await_metric(&server, "esker_storage_blobs", 0);
}

// thin 13
#[test]
#[ignore = "only with --long: it waits twice for the job to try again"]
fn a_full_disk_holds_a_pass_up_until_there_is_room() {
    let dir = scratch_dir();
    let disk = SmallDisk::at(dir.path());
    let options = eager().args(&["--disk-reserve", "32MiB"]);
    let server = Server::start_in(&dir.path().join("data"), options).unwrap_or_else(|why| panic!("{why}"));
    let mut bucket = ThinBucket::create(&server);
    bucket.put_history("dump", &letters(1, 300_000), 3);
    bucket.call(&format!("set&{BOTH}"));
    for (action, forms) in [("run", [0, 2, 1]), ("expand", [3, 0, 0])] {
        await_metric(&server, "esker_storage_disk_full", 0);
        disk.fill(24 << 20);
        await_metric(&server, "esker_storage_disk_full", 1);
        bucket.call(action);
        bucket.await_obstacle("space");
        bucket.assert_intact();
        disk.empty();
        assert_eq!(bucket.await_end().forms(), forms);
    }
    bucket.assert_intact();
}
