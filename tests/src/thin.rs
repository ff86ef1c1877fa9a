//! A bucket whose versions are thinned through `/_esker/Thin`, and what each of them must still contain.

use crate::bucket::unique_name;
use crate::digest::md5_base64;
use crate::http::{Response, send};
use crate::payload::{self, Payload};
use crate::program::esker_aws;
use crate::request::{Request, path_of};
use crate::serves::Serves;
use crate::wait::eventually;
use serde_json::Value;
use std::fmt::Debug;
use std::net::SocketAddr;
use std::ops::RangeBounds;
use std::time::Duration;

/// The setting with compression and deltas.
pub const BOTH: &str = "compress=true&history=true";
/// The content of one frame.
pub const FRAME_BYTES: usize = 1 << 20;
const PATIENCE: Duration = Duration::from_secs(120);

/// Letters that compress to about half their length.
pub fn letters(seed: u64, length: usize) -> Vec<u8> {
    let (mut random, mut text) = (Payload::new(seed), Vec::with_capacity(length + 8));
    while text.len() < length {
        let word = (random.next_word() & 0x0f0f_0f0f_0f0f_0f0f) + 0x6161_6161_6161_6161;
        text.extend_from_slice(&word.to_le_bytes());
    }
    text.truncate(length);
    text
}

/// A file with four insertions, which shift what follows them. Each seed gives others.
pub fn edited(file: &[u8], seed: u64) -> Vec<u8> {
    let pieces: Vec<_> = file.chunks(file.len().div_ceil(5)).collect();
    pieces.join(&payload::bytes(seed, 100 + usize::from(seed.to_le_bytes()[0]))[..])
}

/// What `ask` gives once it has no reason to wait.
#[track_caller]
pub fn until<T>(what: &str, ask: impl FnMut() -> Result<T, String>) -> T {
    match eventually(what, PATIENCE, ask) {
        Ok(answer) => answer,
        Err(why) => panic!("{why}"),
    }
}

/// Waits until a lone node has so many blobs, of such a total size. Unlike the metrics, its status tells both of the same moment.
#[track_caller]
pub fn await_stored(server: &impl Serves, blobs: u64, bytes: impl RangeBounds<usize> + Debug) {
    until(&format!("{blobs} blobs of {bytes:?} bytes"), || {
        let status = esker_aws(server, &["admin", "status", "--json"]).success();
        let disk = &serde_json::from_str::<Value>(&status).expect("JSON")["nodes"][0]["disk"];
        let stored = disk["live_bytes"].as_u64().and_then(|stored| usize::try_from(stored).ok());
        let is_reached = disk["blobs"] == blobs && stored.is_some_and(|stored| bytes.contains(&stored));
        if is_reached { Ok(()) } else { Err(disk.to_string()) }
    });
}

/// What a pass has found.
#[derive(Debug)]
pub struct Census(pub Value);

impl Census {
    /// How many versions are whole, compressed, and deltas.
    pub fn forms(&self) -> [u64; 3] {
        ["whole", "compressed", "deltas"].map(|form| self.0[form]["count"].as_u64().expect("a count"))
    }

    /// How many versions have stayed whole for this reason.
    pub fn skipped(&self, reason: &str) -> u64 {
        self.0["skipped"][reason]["count"].as_u64().unwrap_or(0)
    }

    /// What all versions take.
    pub fn stored_bytes(&self) -> usize {
        let bytes = |form| self.0[form]["storedBytes"].as_u64().expect("a size");
        usize::try_from(bytes("whole") + bytes("compressed") + bytes("deltas")).expect("it is small")
    }
}

/// A version that was written.
#[derive(Clone)]
pub struct Written {
    /// Its key.
    pub key: String,
    /// Its id, or `null`.
    pub id: String,
    /// Its content.
    pub body: Vec<u8>,
}

/// A bucket as one gateway serves it.
#[derive(Clone)]
pub struct ThinBucket {
    s3: SocketAddr,
    console: SocketAddr,
    /// Its name.
    pub name: String,
    /// Oldest first.
    pub versions: Vec<Written>,
}

impl Serves for ThinBucket {
    fn s3(&self) -> SocketAddr {
        self.s3
    }

    fn console(&self) -> SocketAddr {
        self.console
    }
}

impl ThinBucket {
    /// A bucket that exists already, without its versions.
    pub fn named(server: &impl Serves, name: &str) -> ThinBucket {
        ThinBucket { s3: server.s3(), console: server.console(), name: name.to_owned(), versions: Vec::new() }
    }

    /// A new bucket with versioning and Object Lock.
    pub fn create(server: &impl Serves) -> ThinBucket {
        let bucket = ThinBucket::named(server, &unique_name());
        let create = Request::new("PUT", &format!("/{}", bucket.name));
        send(server, create.header("x-amz-bucket-object-lock-enabled", "true")).expect_status(200);
        bucket
    }

    /// A new bucket without versioning.
    pub fn unversioned(server: &impl Serves, name: &str) -> ThinBucket {
        send(server, Request::new("PUT", &format!("/{name}"))).expect_status(200);
        ThinBucket::named(server, name)
    }

    /// The same bucket, with the same versions, on another server.
    pub fn on(&self, server: &impl Serves) -> ThinBucket {
        ThinBucket { s3: server.s3(), console: server.console(), ..self.clone() }
    }

    /// Writes a version.
    #[track_caller]
    pub fn put(&mut self, key: &str, body: Vec<u8>) {
        self.put_with(key, body, &[]);
    }

    /// Writes a version with these headers.
    #[track_caller]
    pub fn put_with(&mut self, key: &str, body: Vec<u8>, headers: &[(&str, &str)]) {
        let put = Request::new("PUT", &path_of(&self.name, key)).header("content-md5", &md5_base64(&body));
        let put = headers.iter().fold(put, |put, (name, value)| put.header(name, value));
        let reply = send(self, put.body(body.clone()));
        self.record(key, reply, body);
    }

    /// Writes so many versions, which differ a little from a file.
    #[track_caller]
    pub fn put_history(&mut self, key: &str, file: &[u8], count: u64) {
        for seed in 0..count {
            self.put(key, edited(file, seed));
        }
    }

    /// Writes a version in parts of 5 MiB, with a checksum for each.
    #[track_caller]
    pub fn put_parts(&mut self, key: &str, body: Vec<u8>) {
        let path = path_of(&self.name, key);
        let begin =
            Request::new("POST", &format!("{path}?uploads")).header("x-amz-checksum-algorithm", "CRC32");
        let id = send(self, begin).expect_status(200).element("UploadId").expect("an id");
        let parts = (1..).zip(body.chunks(5 << 20)).map(|(number, part)| {
            let crc = crate::digest::crc32_base64(part);
            let put = Request::new("PUT", &format!("{path}?partNumber={number}")).query("uploadId", &id);
            let stored = send(self, put.header("x-amz-checksum-crc32", &crc).body(part)).expect_status(200);
            let digests = format!(
                "<ETag>{}</ETag><ChecksumCRC32>{crc}</ChecksumCRC32>",
                stored.header("etag").expect("an ETag")
            );
            format!("<Part><PartNumber>{number}</PartNumber>{digests}</Part>")
        });
        let list =
            format!("<CompleteMultipartUpload>{}</CompleteMultipartUpload>", parts.collect::<String>());
        let reply = send(self, Request::new("POST", &path).query("uploadId", &id).body(list));
        self.record(key, reply, body);
    }

    /// Writes a version with CopyObject.
    #[track_caller]
    pub fn copy(&mut self, key: &str, bucket: &str, source: &Written) {
        let from = format!("{}?versionId={}", path_of(bucket, &source.key), source.id);
        let reply =
            send(self, Request::new("PUT", &path_of(&self.name, key)).header("x-amz-copy-source", &from));
        self.record(key, reply, source.body.clone());
    }

    /// Notes the version that a reply announces.
    #[track_caller]
    pub fn record(&mut self, key: &str, reply: Response, body: Vec<u8>) {
        let id = reply.expect_status(200).header("x-amz-version-id").unwrap_or("null").to_owned();
        self.versions.retain(|old| old.key != key || old.id != id);
        self.versions.push(Written { key: key.to_owned(), id, body });
    }

    /// Deletes the version at this place in [`versions`](Self::versions).
    #[track_caller]
    pub fn delete(&mut self, at: usize) {
        let version = self.versions.remove(at);
        send(self, self.request("DELETE", &version)).expect_status(204);
    }

    /// Deletes the bucket with all its versions.
    #[track_caller]
    pub fn remove(&self) {
        esker_aws(self, &["bucket", "remove", &self.name, "--with-all-versions", "--yes"]).success();
    }

    /// A request for a version.
    pub fn request(&self, method: &str, version: &Written) -> Request {
        Request::new(method, &path_of(&self.name, &version.key)).query("versionId", &version.id)
    }

    /// Reads every version whole, at both ends, and across the first boundary between frames.
    #[track_caller]
    pub fn assert_intact(&self) {
        for version in &self.versions {
            let (Written { key, id, body }, get) = (version, self.request("GET", version));
            assert!(send(self, get.clone()).expect_status(200).body == *body, "{key} {id}");
            let end = body.len();
            let ranges = [0..1, end - 1..end, end / 3..end / 2, FRAME_BYTES - 1..FRAME_BYTES + 1];
            for range in ranges.into_iter().filter(|range| range.end <= end) {
                let part = get.clone().header("range", &format!("bytes={}-{}", range.start, range.end - 1));
                assert!(
                    send(self, part).expect_status(206).body == body[range.clone()],
                    "{key} {id} {range:?}"
                );
            }
        }
    }

    /// Calls an action, with further parameters after it. Returns the bucket's status.
    #[track_caller]
    pub fn call(&self, action: &str) -> Value {
        let method = if action == "show" { "GET" } else { "POST" };
        let request = Request::new(method, &format!("/_esker/Thin?bucket={}&action={action}", self.name));
        serde_json::from_slice(&send(self, request).expect_status(200).body).expect("JSON")
    }

    /// Replaces the setting, given as a query, and runs a pass.
    #[track_caller]
    pub fn thin(&self, setting: &str) -> Census {
        self.call(&format!("set&{setting}"));
        self.pass("run")
    }

    /// Begins a pass with `run` or `expand`, and waits for its end.
    #[track_caller]
    pub fn pass(&self, action: &str) -> Census {
        self.call(action);
        self.await_end()
    }

    /// Waits until no pass is under way. The last one must have been able to read every version.
    #[track_caller]
    pub fn await_end(&self) -> Census {
        let status = self.await_status("the end of the pass", |status| status["running"].is_null());
        assert!(status["obstacle"].is_null() && status["last"]["census"]["failed"] == 0, "{status}");
        Census(status["last"]["census"].clone())
    }

    /// Waits until the pass is held up by something with this text.
    #[track_caller]
    pub fn await_obstacle(&self, text: &str) {
        let status =
            self.await_status(text, |it| it["obstacle"].as_str().is_some_and(|it| it.contains(text)));
        assert!(status["running"].is_object(), "{status}");
    }

    /// Asks for the status until it is so.
    #[track_caller]
    pub fn await_status(&self, what: &str, is_reached: impl Fn(&Value) -> bool) -> Value {
        until(what, || {
            let status = self.call("show");
            if is_reached(&status) { Ok(status) } else { Err(status.to_string()) }
        })
    }
}
