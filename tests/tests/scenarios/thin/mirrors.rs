//! Mirrors of buckets with thin versions.

use super::encrypted::{ALL, with_ring};
use super::{FILE_BYTES, esker, restart};
use crate::snapshots::{await_metric, eager};
use e2e::markers::Marker;
use e2e::payload::bytes;
use e2e::program::esker_aws;
use e2e::relay::Relay;
use e2e::server::{ACCESS_KEY, Options, SECRET_KEY, Server, scratch_dir, tls_file};
use e2e::thin::{ThinBucket, await_stored, letters, until};
use serde_json::Value;
use std::path::PathBuf;

const PART_BYTES: usize = 5 << 20;

/// A source and a mirror. The tests speak plain HTTP and data keys need TLS, so the source is restarted for each of them.
struct Sites {
    source: Server,
    options: Options,
    relay: Relay,
    mirror: Server,
}

impl Sites {
    fn start(options: Options, mirror: Options) -> Sites {
        let (source, mirror, dir) =
            (Server::start_with(options.clone()), Server::start_with(mirror), scratch_dir());
        let (relay, keys) = (Relay::to(source.s3()), dir.path().join("keys"));
        std::fs::write(&keys, format!("{ACCESS_KEY}:{SECRET_KEY}")).expect("the directory is ours");
        let (url, keys) =
            (relay.endpoint().replace("http", "s3+https"), keys.to_str().expect("a plain path"));
        let authority = tls_file("authority.pem");
        esker_aws(
            &mirror,
            &["target", "add", "main", &url, "--secret-file", keys, "--target-ca", &authority],
        )
        .success();
        Sites { source, options, relay, mirror }
    }

    fn for_mirror(self) -> Sites {
        Sites { source: restart(self.source, self.options.clone().https()), ..self }
    }

    fn for_clients(self) -> Sites {
        Sites { source: restart(self.source, self.options.clone()), ..self }
    }

    #[track_caller]
    fn await_mirror(&self, bucket: &ThinBucket, member: &str, value: impl Into<Value>) {
        let value = value.into();
        until(member, || {
            let text = esker(&self.mirror, &format!("mirror status {} --json", bucket.name)).success();
            if serde_json::from_str::<Value>(&text).expect("JSON")[member] == value {
                Ok(())
            } else {
                Err(text)
            }
        });
    }

    #[track_caller]
    fn assert_mirrored(&self, bucket: &ThinBucket) {
        self.await_mirror(bucket, "open", true);
        bucket.on(&self.mirror).assert_intact();
        let told = esker(&self.mirror, &format!("mirror verify {} --data", bucket.name)).success();
        assert!(told.contains(&format!("{} version", bucket.versions.len())), "{told}");
    }
}

fn mirror_thin_versions(sites: Sites) {
    let (mut bucket, common, deleted) =
        (ThinBucket::create(&sites.source), bytes(1, 300_000), Marker::new(2));
    bucket.put("stranded", common.clone());
    bucket.put("stranded", [deleted.body(50_000), common].concat());
    bucket.put("stranded", b"current".to_vec());
    bucket.put_history("dump", &letters(3, FILE_BYTES), 3);
    assert_eq!(bucket.thin(ALL).forms(), [2, 2, 2]);
    bucket.delete(1);

    let sites = sites.for_mirror();
    esker(&sites.mirror, &format!("mirror add main/{}", bucket.name)).success();
    sites.assert_mirrored(&bucket);
    await_stored(&sites.mirror, 4, 3 * FILE_BYTES + 300_000..);
    assert_eq!(deleted.holders(&[sites.mirror.data_dir()]), [] as [PathBuf; 0]);

    assert_eq!(bucket.on(&sites.mirror).thin("history=true&allow-encrypted=true").forms(), [3, 1, 1]);
    await_stored(&sites.mirror, 4, ..2 * FILE_BYTES);
    sites.assert_mirrored(&bucket);
}

fn rewrite_half_way(sites: Sites) {
    let mut bucket = ThinBucket::create(&sites.source);
    bucket.put_parts("dump", letters(1, PART_BYTES + 400_000));
    let sites = sites.for_mirror();
    // At this rate it fetches one part at a time, so only the first arrives.
    sites.relay.vanish_after(PART_BYTES + 150_000);
    esker(&sites.mirror, &format!("mirror add main/{} --rate 2000KiB", bucket.name)).success();
    sites.await_mirror(&bucket, "state", "failing");
    await_metric(&sites.mirror, "esker_storage_blobs", 1);

    let sites = sites.for_clients();
    assert_eq!(bucket.thin(ALL).forms(), [0, 1, 0]);
    await_metric(&sites.source, "esker_storage_blobs", 1);
    let sites = sites.for_mirror();
    esker(&sites.mirror, &format!("mirror set {} --rate 0", bucket.name)).success();
    sites.relay.reappear();
    sites.assert_mirrored(&bucket);
    await_metric(&sites.mirror, "esker_storage_blobs", 1);
}

// thin 18
#[test]
fn a_mirror_gets_whole_versions_and_thins_them_by_its_own_setting() {
    mirror_thin_versions(Sites::start(eager(), eager()));
}

// thin 18
#[test]
fn a_mirror_with_other_keys_gets_whole_encrypted_versions() {
    mirror_thin_versions(Sites::start(with_ring(&["source"]), with_ring(&["mirror"])));
}

// thin 18
#[test]
#[ignore = "only with --long: it waits for the mirror to fail and to try again"]
fn a_mirror_that_has_half_of_the_old_form_starts_again() {
    rewrite_half_way(Sites::start(eager(), eager()));
}

// thin 18
#[test]
#[ignore = "only with --long: it waits for the mirror to fail and to try again"]
fn a_mirror_that_has_half_of_the_old_ciphertext_starts_again() {
    rewrite_half_way(Sites::start(with_ring(&["source"]), with_ring(&["mirror"])));
}
