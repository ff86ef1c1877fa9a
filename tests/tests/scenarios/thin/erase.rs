//! `esker erase` of a base. The module's name puts it with the tests that wait a minute or two for their garbage.

use super::{HELD, esker};
use e2e::markers::Marker;
use e2e::payload::bytes;
use e2e::server::Server;
use e2e::thin::{BOTH, ThinBucket, edited};
use std::path::PathBuf;

// thin 16
#[test]
fn the_bytes_of_a_base_leave_every_file_and_its_locked_deltas_stay() {
    let server = Server::start();
    let (mut bucket, common, secret) = (ThinBucket::create(&server), bytes(1, 300_000), Marker::new(2));
    (0..2).for_each(|seed| bucket.put_with("key", edited(&common, seed), &[HELD]));
    bucket.put("key", [secret.body(50_000), common].concat());
    bucket.put("key", b"current".to_vec());
    assert_eq!(bucket.thin(BOTH).forms(), [2, 0, 2]);
    assert!(!secret.holders(&[server.data_dir()]).is_empty());

    let told = esker(&server, &format!("erase {}/key --yes", bucket.name));
    assert!(told.code == Some(1) && told.stdout.contains("legal hold: key"), "{told:?}");
    assert_eq!(secret.holders(&[server.data_dir()]), [] as [PathBuf; 0]);
    bucket.versions.truncate(2);
    bucket.assert_intact();
}
