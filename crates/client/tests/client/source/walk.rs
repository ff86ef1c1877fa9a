//! The walk yields every key once, whole and in order, or fails.

use super::{captured, listed, minio, seaweed};
use bytes::Bytes;
use esker_client::source::{
    KEY_VERSIONS_MAX, KeyVersions, S3Bucket, SourceBucket as _, SourceError, SourceKey,
};
use esker_s3::encoding::{Plus, decode};
use futures::TryStreamExt as _;
use http::Response;
use std::sync::atomic::{AtomicUsize, Ordering};

/// A key and a version's id. The id `0` is current, and ids ascend with age.
type Pair = (String, String);

fn pairs(text: &str) -> Vec<Pair> {
    let split = text.split_whitespace().map(|pair| pair.split_once(':').unwrap());
    split.map(|(key, id)| (key.to_owned(), id.to_owned())).collect()
}

fn page(entries: &[Pair], is_truncated: bool) -> Response<Bytes> {
    let mut xml = format!("<ListVersionsResult><IsTruncated>{is_truncated}</IsTruncated>");
    if let Some((key, id)) = entries.last() {
        xml +=
            &format!("<NextKeyMarker>{key}</NextKeyMarker><NextVersionIdMarker>{id}</NextVersionIdMarker>");
    }
    for (key, id) in entries {
        let is_latest = id == "0";
        xml +=
            &format!("<Version><Key>{key}</Key><VersionId>{id}</VersionId><IsLatest>{is_latest}</IsLatest>");
        xml += "<Size>1</Size><LastModified>2026-01-02T03:04:05Z</LastModified></Version>";
    }
    xml += "</ListVersionsResult>";
    Response::new(Bytes::from(xml))
}

fn parameter(line: &str, name: &str) -> String {
    let value = line.split('&').find_map(|pair| pair.strip_prefix(name)?.strip_prefix('='));
    decode(value.unwrap_or_default(), Plus::Literal).unwrap()
}

/// Lists like a store that collects a page in the order of `path`, and then sorts it.
fn list(all: &[Pair], line: &str, size: usize, path: fn(&Pair) -> Vec<String>) -> Response<Bytes> {
    let [prefix, key, id] = ["prefix", "key-marker", "version-id-marker"].map(|name| parameter(line, name));
    let mut found = all.to_vec();
    found.retain(|it| it.0 > key || (it.0 == key && !id.is_empty() && it.1 > id));
    found.retain(|it| path(it).join("/").starts_with(&prefix));
    found.sort_by_cached_key(|it| (path(it), it.1.clone()));
    found.truncate(size + 1);
    found.sort();
    page(&found[..found.len().min(size)], found.len() > size)
}

fn by_key(pair: &Pair) -> Vec<String> {
    vec![pair.0.clone()]
}

/// SeaweedFS' order.
fn by_directory(pair: &Pair) -> Vec<String> {
    let suffix = if pair.1 == "null" { "" } else { ".versions" };
    format!("{}{suffix}", pair.0).split('/').map(str::to_owned).collect()
}

async fn walk(bucket: &S3Bucket, after: Option<&str>) -> Result<Vec<Pair>, SourceError> {
    let keys: Vec<SourceKey> = bucket.keys(after).try_collect().await?;
    assert!(keys.windows(2).all(|pair| pair[0].key < pair[1].key));
    let mut found = Vec::new();
    for SourceKey { key, versions, .. } in keys {
        found.extend(listed(versions).into_iter().map(|version| (key.clone(), version.id)));
    }
    Ok(found)
}

#[tokio::test(start_paused = true)]
async fn the_last_whole_key_of_a_page_is_marked_if_more_follow() {
    let all = pairs("a:0 b:0 c:0 c:1 d:0 e:0");
    let (store, bucket) = minio().await;
    store.answer_with(move |line| list(&all, line, 3, by_key));
    let keys: Vec<SourceKey> = bucket.keys(None).try_collect().await.unwrap();
    let marked: Vec<&str> = keys.iter().filter(|key| key.ends_page).map(|key| key.key.as_str()).collect();
    assert_eq!(marked, ["b"]);
}

#[tokio::test(start_paused = true)]
async fn every_key_is_whole_for_any_page_size_and_starting_point() {
    let all = pairs(
        "-x:0 .g/1:0 .g/2:0 .g/3:0 .g/4:0 a:0 a:1 a:2 a:3 a:4 a:null a-1:0 a-2:0 a-2:1 a-3:0 a-c/d:0 a.b:0 a.z:0 \
         a/b:0 a/b:1 a/b-:0 a/c/d:0 a/c0:0 a0:0 b:null é:0",
    );
    let orders: [fn(&Pair) -> Vec<String>; 2] = [by_key, by_directory];
    for ((store, bucket), path) in [minio().await, seaweed().await].into_iter().zip(orders) {
        for size in [2, 3, 7] {
            let stored = all.clone();
            store.answer_with(move |line| match line.starts_with("HEAD") {
                true => captured("weed head mp"),
                false => list(&stored, line, size, path),
            });
            for after in ["", "a", "a-2", "a/b"] {
                let rest: Vec<Pair> = all.iter().filter(|it| it.0.as_str() > after).cloned().collect();
                assert_eq!(walk(&bucket, Some(after)).await, Ok(rest), "pages of {size} after {after}");
            }
            assert_eq!(listed(bucket.versions("a").await.unwrap()).len(), 6);
        }
    }
}

#[tokio::test(start_paused = true)]
async fn minios_markers_are_returned_unchanged_and_repeats_are_dropped() {
    let (store, bucket) = minio().await;
    // The second reply is what follows a marker whose version is gone.
    for second in ["minio page 2", "minio mid"] {
        let markers = "key-marker=mid%5Bminio_cache%3Av2%2Creturn%3A%5D&version-id-marker=null&metadata=true";
        store.follow(&[(markers, second), ("prefix=&metadata=true", "minio page 1")]);
        let ids: Vec<String> =
            walk(&bucket, None).await.unwrap().iter().map(|it| it.1[..4].to_owned()).collect();
        assert_eq!(ids, ["c0f3", "null", "f2c0"]);
    }
}

/// Walks a list whose pages are given, whatever the markers say.
async fn walk_pages(pages: &'static [&'static str], after: Option<&str>) -> Result<Vec<Pair>, SourceError> {
    let (store, bucket) = minio().await;
    let next = AtomicUsize::new(0);
    store.answer_with(move |_| {
        let at = next.fetch_add(1, Ordering::Relaxed);
        page(&pairs(pages[at]), at + 1 < pages.len())
    });
    walk(&bucket, after).await
}

#[tokio::test(start_paused = true)]
async fn a_key_that_starts_over_keeps_its_new_version_on_top() {
    assert_eq!(walk_pages(&["a:1 a:2", "a:0 a:1 a:3"], None).await, Ok(pairs("a:0 a:1 a:3")));
    assert_eq!(walk_pages(&["a:0 b:0 b:1", "b:1 b:2"], Some("a")).await, Ok(pairs("b:0 b:1 b:2")));
}

#[tokio::test(start_paused = true)]
async fn a_list_that_is_unsorted_or_stuck_is_an_error() {
    let cases: [&'static [&'static str]; 4] =
        [&["b/c:0 b-:0"], &["c:0", "b:0"], &["0:0"], &["b:0", "b:0", "c:0"]];
    for pages in cases {
        assert!(matches!(walk_pages(pages, Some("a")).await, Err(SourceError::Listing(_))), "{pages:?}");
    }
    let (store, bucket) = minio().await;
    store.answer_with(|line| page(&pairs(if line.contains("id-marker=1") { "a:2" } else { "a:1" }), true));
    assert!(matches!(walk(&bucket, None).await, Err(SourceError::Listing(_))));
}

#[tokio::test(start_paused = true)]
async fn a_key_with_too_many_versions_is_reported_and_passed() {
    let (store, bucket) = minio().await;
    store.answer_with(|line| {
        let id = parameter(line, "version-id-marker");
        if id.is_empty() && parameter(line, "key-marker") == "a" {
            return page(&pairs("b:0"), false);
        }
        let first = id.parse::<usize>().map_or(0, |last| last + 1);
        assert!(first <= KEY_VERSIONS_MAX);
        let entries: Vec<Pair> = (first..first + 1_000).map(|id| ("a".to_owned(), id.to_string())).collect();
        page(&entries, true)
    });
    let keys: Vec<SourceKey> = bucket.keys(None).try_collect().await.unwrap();
    let seen: Vec<_> =
        keys.iter().map(|it| (it.key.as_str(), it.versions == KeyVersions::TooLarge)).collect();
    assert_eq!(seen, [("a", true), ("b", false)]);
}

#[tokio::test(start_paused = true)]
async fn a_key_that_minio_hides_has_only_its_current_version() {
    let (store, bucket) = minio().await;
    store.follow(&[("?versions", "minio empty"), ("HEAD", "minio head hidden")]);
    let KeyVersions::Hidden(Some(current)) = bucket.versions("c/d").await.unwrap() else {
        panic!("not hidden")
    };
    assert_eq!((&current.id[..4], current.size, current.modified.seconds() % 60), ("79c6", 4, 16));
    for (reply, expected) in [
        ("minio head hidden marker", KeyVersions::Hidden(None)),
        ("minio head missing", KeyVersions::Listed(Vec::new())),
    ] {
        store.follow(&[("?versions", "minio empty"), ("HEAD", reply)]);
        assert_eq!(bucket.versions("c/d").await, Ok(expected));
    }
}

#[tokio::test(start_paused = true)]
async fn seaweeds_null_versions_get_their_place_and_their_etag() {
    let (store, bucket) = seaweed().await;
    store.follow(&[("?versions", "weed nulls"), ("HEAD", "weed head mp")]);
    let found = walk(&bucket, None).await.unwrap();
    let order: Vec<String> = found.iter().map(|(key, id)| format!("{key}:{}", &id[id.len() - 4..])).collect();
    assert_eq!(order.join(" "), "mid:55ea mid:null mid:dd45 pre:2c88 pre:7509 pre:null top:null top:d705");
    store.follow(&[("?versions", "weed list mp"), ("HEAD", "weed head mp")]);
    assert_eq!(listed(bucket.versions("mp").await.unwrap())[0].etag, "2c8409b3685520930f57a9f70589949a-2");
}

#[tokio::test(start_paused = true)]
async fn a_garbled_key_is_an_error() {
    let (store, bucket) = seaweed().await;
    store.follow(&[("prefix=z%EF%BF%BD", "weed empty"), ("?versions", "weed control")]);
    let error = walk(&bucket, None).await.unwrap_err();
    assert!(error.to_string().contains("control character"), "{error}");
}
