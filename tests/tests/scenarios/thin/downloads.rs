//! Downloads whose blobs are collected while the client is not reading.

use crate::snapshots::{await_metric, eager};
use e2e::http::download;
use e2e::server::Server;
use e2e::thin::{ThinBucket, edited, letters};

/// Five blobs: more than the server reads ahead and the sockets buffer, as the download that is cut off shows.
const LARGE_BYTES: usize = 40 << 20;
const BLOBS: &str = "esker_storage_blobs";

/// Downloads the oldest version, and stops after its first bytes until `meanwhile` returns.
fn interrupted(bucket: &mut ThinBucket, meanwhile: impl FnOnce(&mut ThinBucket)) -> (Vec<u8>, bool) {
    let (server, get) = (ThinBucket::named(bucket, &bucket.name), bucket.request("GET", &bucket.versions[0]));
    let (mut meanwhile, mut received) = (Some(meanwhile), Vec::new());
    let reply = download(&server, get, |piece| {
        received.extend_from_slice(piece);
        if let Some(meanwhile) = meanwhile.take() {
            meanwhile(bucket);
        }
    });
    (received, reply.is_ok_and(|reply| reply.status == 200))
}

// thin 5
#[test]
fn a_download_continues_across_a_rewrite() {
    let server = Server::start_with(eager());
    let mut bucket = ThinBucket::unversioned(&server, "dumps");
    bucket.put("dump", letters(1, LARGE_BYTES));
    let (received, is_complete) = interrupted(&mut bucket, |bucket| {
        assert_eq!(bucket.thin("compress=true").forms(), [0, 1, 0]);
        await_metric(&server, BLOBS, 3);
    });
    assert!(is_complete && received == bucket.versions[0].body, "{} bytes", received.len());
}

// thin 5
#[test]
fn a_download_is_cut_off_rather_than_continued_in_the_next_null_version() {
    let server = Server::start_with(eager());
    let (mut bucket, old) = (ThinBucket::unversioned(&server, "dumps"), letters(1, LARGE_BYTES));
    bucket.put("dump", old.clone());
    let (received, is_complete) = interrupted(&mut bucket, |bucket| {
        bucket.put("dump", vec![b'z'; LARGE_BYTES]);
        assert_eq!(bucket.thin("compress=true").forms(), [0, 1, 0]);
        await_metric(&server, BLOBS, 1);
    });
    assert!(!is_complete && old.starts_with(&received), "{} bytes", received.len());
}

// thin 5, 16
#[test]
#[ignore = "only with --long: a_download_continues_across_a_rewrite"]
fn the_download_of_a_delta_outlasts_its_base_and_two_rewrites() {
    let server = Server::start_with(eager());
    let (mut bucket, file) = (ThinBucket::create(&server), letters(1, 3 * LARGE_BYTES));
    bucket.put("dump", edited(&file, 1));
    bucket.put("dump", file);
    bucket.put("dump", b"current".to_vec());
    assert_eq!(bucket.thin("history=true").forms(), [1, 1, 1]);
    let (received, is_complete) = interrupted(&mut bucket, |bucket| {
        bucket.delete(1);
        assert_eq!(bucket.pass("run").forms(), [1, 1, 0]);
        assert_eq!(bucket.pass("expand").forms(), [2, 0, 0]);
        await_metric(&server, BLOBS, 16);
    });
    assert!(is_complete && received == bucket.versions[0].body, "{} bytes", received.len());
}
