//! Many objects that are small enough to live in the index, and the space that they take.

use std::ops::Range;
use std::os::unix::fs::MetadataExt as _;
use std::path::Path;
use std::time::{Duration, Instant};

use crate::digest::md5_base64;
use crate::request::{Request, path_of};
use crate::serves::Serves;
use crate::wait::eventually;
use crate::{http, parallel, payload};

/// The size of each.
pub const OBJECT_BYTES: usize = 15 << 10;
/// How long their space may take to come back.
const PATIENCE: Duration = Duration::from_secs(300);

/// The size of so many objects.
pub fn bytes_of(count: usize) -> u64 {
    (count * OBJECT_BYTES) as u64
}

fn request(method: &str, bucket: &str, number: usize) -> Request {
    Request::new(method, &path_of(bucket, &format!("object-{number}")))
}

fn body(number: usize) -> Vec<u8> {
    // Neighbouring seeds can give the same stream.
    payload::bytes(2 * number as u64 + 1, OBJECT_BYTES)
}

/// Writes the objects with these numbers.
pub fn put(server: &impl Serves, bucket: &str, numbers: Range<usize>) {
    parallel::map(server, numbers.len(), |connection, offset| {
        let number = numbers.start + offset;
        let reply = connection.exchange(request("PUT", bucket, number).body(body(number)));
        reply.expect("a reply").expect_status(200);
    });
}

/// Writes objects with this body until the store is full, and returns the numbers of those that it took.
pub fn put_until_full(server: &impl Serves, bucket: &str, body: &[u8]) -> Vec<usize> {
    const ROUND: usize = 128;
    let mut stored = Vec::new();
    for first in (0..100_000).step_by(ROUND) {
        let taken = parallel::map(server, ROUND, |connection, offset| {
            // A refusal may close the connection before the body is sent.
            let reply = connection.exchange(request("PUT", bucket, first + offset).body(body)).ok()?;
            (reply.status == 200).then_some(first + offset)
        });
        if taken.iter().all(Option::is_none) {
            return stored;
        }
        stored.extend(taken.into_iter().flatten());
    }
    panic!("the store does not fill up");
}

/// Deletes them, a hundred with each request.
pub fn delete(server: &impl Serves, bucket: &str, numbers: impl Iterator<Item = usize>) {
    delete_within(Duration::ZERO, server, bucket, numbers);
}

/// Deletes them from a disk below its reserve, where deletions get `SlowDown` until earlier ones have freed their space.
pub fn delete_rationed(server: &impl Serves, bucket: &str, numbers: impl Iterator<Item = usize>) {
    delete_within(PATIENCE, server, bucket, numbers);
}

fn delete_within(
    patience: Duration,
    server: &impl Serves,
    bucket: &str,
    numbers: impl Iterator<Item = usize>,
) {
    let objects: Vec<String> =
        numbers.map(|number| format!("<Object><Key>object-{number}</Key></Object>")).collect();
    for some in objects.chunks(100) {
        let document = format!("<Delete><Quiet>true</Quiet>{}</Delete>", some.concat());
        let deleted = eventually("the objects are deleted", patience, || {
            let request = Request::new("POST", &format!("/{bucket}?delete"));
            let request = request.header("content-md5", &md5_base64(document.as_bytes()));
            let reply = http::send(server, request.body(document.as_bytes())).expect_status(200).text();
            let errors = reply.matches("<Error>").count();
            assert_eq!(reply.matches("<Code>SlowDown</Code>").count(), errors, "{reply}");
            if errors == 0 { Ok(()) } else { Err(reply) }
        });
        deleted.unwrap_or_else(|why| panic!("{why}"));
    }
}

/// Reads them, and checks that each has its bytes or is gone, as `exists` says.
pub fn check(
    server: &impl Serves,
    bucket: &str,
    numbers: impl Iterator<Item = usize>,
    exists: impl Fn(usize) -> bool + Sync,
) {
    let numbers: Vec<usize> = numbers.collect();
    parallel::map(server, numbers.len(), |connection, at| {
        let number = numbers[at];
        let reply = connection.exchange(request("GET", bucket, number)).expect("a reply");
        if exists(number) {
            assert!(reply.expect_status(200).body == body(number), "object {number} has other bytes");
        } else {
            reply.expect_error(404, "NoSuchKey");
        }
    });
}

/// What `du` would say, in bytes.
pub fn disk_use(path: &Path) -> u64 {
    // The node deletes files meanwhile.
    let own = path.symlink_metadata().map_or(0, |metadata| metadata.blocks() * 512);
    own + path.read_dir().into_iter().flatten().flatten().map(|entry| disk_use(&entry.path())).sum::<u64>()
}

/// Waits until the data directory takes at most so many bytes, and returns how long that took.
///
/// # Panics
/// After five minutes.
pub fn await_disk_use(data_dir: &Path, bytes_max: u64) -> Duration {
    let begun = Instant::now();
    let reached = eventually("the space comes back", PATIENCE, || match disk_use(data_dir) {
        bytes if bytes <= bytes_max => Ok(()),
        bytes => Err(format!(
            "{bytes} bytes instead of {bytes_max}: {} in kv, {} in kv/keyspaces, {} in wal",
            disk_use(&data_dir.join("kv")),
            disk_use(&data_dir.join("kv/keyspaces")),
            disk_use(&data_dir.join("wal")),
        )),
    });
    reached.unwrap_or_else(|why| panic!("{why}"));
    begun.elapsed()
}
