//! What the gateway's handle on objects does with no request behind it, as clients see it.

use crate::bytes;
use crate::support::World;
use ::bytes::Bytes;
use esker_index::query::{Detail, VersionEntry};
use esker_index::records::Attachments;
use esker_objects::data::{CopyDigests, Source as _};
use esker_objects::find_version::{FoundObject, Wanted};
use esker_objects::key_ring::MasterKey;
use esker_objects::route::BucketRef;
use esker_objects::write::{DEFAULT_CHECKSUM, NewVersion};
use esker_s3::ErrorCode;
use esker_s3::request::ObjectHeaders;
use esker_seal::{CipherKey, EncryptionMode};
use esker_types::{BucketName, ByteRange, FormatLevel, ObjectKey, WriteCondition};

fn names() -> (BucketName, ObjectKey) {
    (BucketName::parse("bucket").unwrap(), ObjectKey::parse("key").unwrap())
}

pub fn master_key() -> MasterKey {
    MasterKey {
        key: CipherKey::new([1; 32]),
        mode: EncryptionMode::Managed,
        name: "first".to_owned(),
        context: String::new(),
        bucket_key: false,
    }
}

/// The current version of a key, as a job finds it.
pub async fn entry_of(world: &World, bucket: &BucketName, key: &ObjectKey) -> VersionEntry {
    world.objects.attached(&BucketRef::by_name(bucket), key, None).await.unwrap().unwrap().1.found.unwrap()
}

async fn current(world: &World) -> Box<FoundObject> {
    let (bucket, key) = names();
    let wanted =
        Wanted { bucket: &BucketRef::by_name(&bucket), key: &key, version: None, detail: Detail::Manifest };
    world.objects.find_unchecked(wanted).await.unwrap().for_read(&key).unwrap()
}

#[tokio::test]
async fn clients_and_the_handle_read_what_the_other_wrote() {
    let world = World::with_bucket(None).await;
    let (objects, (bucket, key)) = (&world.objects, names());
    for length in [0, 100, 700_000] {
        let new = NewVersion {
            bucket: &bucket,
            route: objects.fresh_route(&bucket).await.unwrap(),
            key: &key,
            headers: &ObjectHeaders::default(),
            condition: &WriteCondition::NONE,
            attachments: &Attachments::default(),
            encryption: None,
        };
        let mut body = objects.pipeline(Bytes::from(bytes(length)), CopyDigests::new(DEFAULT_CHECKSUM));
        let written = objects.put(new, &mut body, |command| command).await.unwrap();
        assert!(world.get("/bucket/key").send().await.expect(200).body == bytes(length));

        let same = world.put("/bucket/key", bytes(length)).send().await.expect(200);
        assert_eq!(same.header("etag"), Some(written.etag.quoted().as_str()));
        let mut object = current(&world).await;
        let whole = ByteRange::whole(object.record.size);
        let (mut reader, mut read) = (objects.read(&mut object, None, whole).await.unwrap(), Vec::new());
        while let Some(piece) = reader.next().await.unwrap() {
            read.extend_from_slice(&piece);
        }
        assert!(read == bytes(length));
    }
}

#[tokio::test]
async fn a_version_is_encrypted_in_place_only_if_its_data_matches_its_digests() {
    let world = World::with_bucket_at(FormatLevel::NEWEST, Some("Enabled")).await;
    world.put("/bucket/key", bytes(100_000)).send().await.expect(200);
    let (objects, (bucket, key)) = (&world.objects, names());
    let route = objects.fresh_route(&bucket).await.unwrap();
    let entry = entry_of(&world, &bucket, &key).await;
    let master = master_key();
    let encrypt = || objects.encrypt_version(&bucket, route, &entry, &master, &std::convert::identity);
    let (blob, _) = world.storage.blobs()[0];
    let flip_a_bit = || world.storage.change(blob, |bytes| bytes[7] ^= 1);

    flip_a_bit();
    assert_eq!(encrypt().await.unwrap_err().code, ErrorCode::InternalError);
    assert!(current(&world).await.record.envelope.is_none());

    flip_a_bit();
    encrypt().await.unwrap();
    let encrypted = current(&world).await;
    assert!(encrypted.record.envelope.is_some());
    assert_eq!(encrypted.version, entry.record.id);
    assert_eq!(encrypt().await.unwrap_err().code, ErrorCode::NoSuchVersion, "it is encrypted already");
}
