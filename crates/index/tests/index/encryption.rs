//! What the index keeps of encrypted data, and what copies may share.

use crate::support::golden::{self, pinned, record_at};
use crate::support::requests::{
    BUCKET, UPLOAD, complete, copy, create_upload, data, delete, group_at, put, put_part, target, version,
};
use crate::support::rows::Group;
use bytes::Bytes;
use esker_index::command::{
    AbortUpload, Attachments, CommandBody, CopyObject, CreateUpload, EncryptVersion, EnvelopeHolder, NewData,
    NewEnvelope, PurgeBucket, PutObject, PutPart, Rewrap, SealBucket, StoredData, UndoKeys, UndoneKey,
};
use esker_index::outcome::{OutcomeRecord, Refusal};
use esker_index::query::{CountEnvelopes, Detail, GetVersion};
use esker_index::records::{
    DataEncryption, Encryption, EnvelopeCount, ManifestBody, ManifestRecord, PartPage, PartRecord,
    Record as _, UploadRecord, VersionBody,
};
use esker_seal::{DataIdentity, EncryptionMode, Envelope, Salt};
use esker_types::{ETag, Extent, FormatLevel, Sequence, Timestamp, VersioningState};
use expect_test::expect_file;

const SALT: Salt = Salt([2; 32]);

fn envelope(mode: EncryptionMode, identity: u8) -> Envelope {
    Envelope {
        mode,
        key_name: "k".to_owned(),
        context: String::new(),
        bucket_key: false,
        identity: DataIdentity([identity; 16]),
        salt: SALT,
        sealed_key: [3; Envelope::SEALED_KEY_BYTES],
    }
}

fn encrypted(mode: EncryptionMode, identity: u8, salt: Option<Salt>) -> Attachments {
    let encryption = Encryption { envelope: envelope(mode, identity), salt };
    Attachments { encryption: Some(Box::new(encryption)), ..Attachments::default() }
}

/// The envelope of a key's current version, and where its data is.
fn found(group: &Group, key: &str) -> (Option<Envelope>, ManifestRecord) {
    let key = target(key).key;
    let query = GetVersion { bucket: BUCKET, key, version: None, detail: Detail::Manifest };
    let answer = group.answer(&query).expect("it exists");
    let VersionBody::Object(object) = answer.found.expect("it is there").record.body else {
        panic!("a marker")
    };
    (object.envelope.map(|envelope| *envelope), answer.manifest.expect("it has data"))
}

fn newest(group: &Group, key: &str) -> Sequence {
    version(group, key, None).found.expect("it is there").sequence
}

#[test]
fn lengths_of_encrypted_data_are_those_of_what_is_stored() {
    let mut group = group_at(FormatLevel::Four, VersioningState::Enabled);
    let put = |number, salt| PutObject {
        attachments: encrypted(EncryptionMode::Managed, 4, salt),
        ..put("a", NewData::Stored(StoredData::complete(data(number))))
    };
    assert_eq!(group.run(put(1, None).into()), Err(Refusal::Malformed), "nobody could open it");
    group.run(put(2, Some(SALT)).into()).expect("it is stored");
    let (own, manifest) = found(&group, "a");
    assert_eq!(own, Some(envelope(EncryptionMode::Managed, 4)));
    assert_eq!(manifest.body, ManifestBody::Extents(vec![Extent { data: data(2), offset: 0, length: 21 }]));
    let kept = Box::new(DataEncryption { identity: DataIdentity([4; 16]), salts: vec![SALT] });
    assert_eq!(manifest.encryption, Some(kept.clone()));

    let attachments = encrypted(EncryptionMode::Customer, 4, None);
    group.run(CreateUpload { attachments, ..create_upload("b") }.into()).expect("it begins");
    let part = |number, salt| PutPart { salt, ..put_part("b", data(number)) };
    assert_eq!(group.run(part(3, None).into()), Err(Refusal::Malformed));
    group.run(part(4, Some(SALT)).into()).expect("it is stored");
    group.run(complete("b").into()).expect("it completes");
    let (own, manifest) = found(&group, "b");
    assert_eq!(own, Some(envelope(EncryptionMode::Customer, 4)));
    assert_eq!(manifest.body, ManifestBody::Extents(vec![Extent { data: data(4), offset: 0, length: 21 }]));
    assert_eq!(manifest.encryption, Some(kept));
}

#[test]
fn a_copy_shares_only_data_that_its_envelope_opens() {
    let mut group = group_at(FormatLevel::Four, VersioningState::Enabled);
    let inline = || NewData::Inline(Bytes::from_static(b"sealed"));
    for (key, mode) in [("managed", EncryptionMode::Managed), ("customer", EncryptionMode::Customer)] {
        let attachments = encrypted(mode, 4, Some(SALT));
        group.run(PutObject { attachments, ..put(key, inline()) }.into()).expect("it is stored");
    }
    group.run(put("plain", inline()).into()).expect("it is stored");
    let managed = |identity| encrypted(EncryptionMode::Managed, identity, None);
    let refused = Err(Refusal::SourceEncryption);
    for (from, to, attachments, expected) in [
        ("plain", "a", Attachments::default(), Ok(None)),
        ("plain", "a", managed(4), refused),
        ("managed", "a", Attachments::default(), Ok(Some(EncryptionMode::Managed))),
        ("managed", "a", managed(4), Ok(Some(EncryptionMode::Managed))),
        ("managed", "a", managed(5), refused),
        ("managed", "a", encrypted(EncryptionMode::Managed, 4, Some(SALT)), refused),
        ("customer", "a", Attachments::default(), refused),
        ("customer", "customer", Attachments::default(), refused),
        ("customer", "a", managed(4), refused),
        ("customer", "a", encrypted(EncryptionMode::Customer, 4, None), refused),
        (
            "customer",
            "customer",
            encrypted(EncryptionMode::Customer, 4, None),
            Ok(Some(EncryptionMode::Customer)),
        ),
    ] {
        let copied = group.run(CopyObject { attachments, ..copy(from, to) }.into());
        let mode = copied.map(|_| found(&group, to).0.map(|envelope| envelope.mode));
        assert_eq!(mode, expected, "{from} {to}");
    }
    let restored = newest(&group, "customer");
    group.run(put("customer", inline()).into()).expect("it is stored");
    let expected = Some(newest(&group, "customer"));
    let key = UndoneKey { key: target("customer").key, expected, restored: Some(restored) };
    let undo = UndoKeys { bucket: BUCKET, keys: vec![key], author: None, entropy: 0 };
    group.run(undo.into()).expect("it is undone");
    assert_eq!(found(&group, "customer").0, Some(envelope(EncryptionMode::Customer, 4)));
}

/// Moves a version of the key `a`, and its upload, to the key `new`.
fn rewrap(version: Sequence, replaces: Salt, identity: u8) -> Rewrap {
    let envelope = Envelope {
        key_name: "new".to_owned(),
        salt: Salt([9; 32]),
        ..envelope(EncryptionMode::Managed, identity)
    };
    let new = |holder| NewEnvelope { target: target("a"), holder, replaces, envelope: envelope.clone() };
    Rewrap { envelopes: vec![new(EnvelopeHolder::Version(version)), new(EnvelopeHolder::Upload(UPLOAD))] }
}

fn encrypt(sequence: Sequence, number: u64) -> EncryptVersion {
    let encryption =
        Box::new(Encryption { envelope: envelope(EncryptionMode::Managed, 4), salt: Some(SALT) });
    EncryptVersion {
        target: target("a"),
        sequence,
        size: 5,
        data: NewData::Stored(StoredData::complete(data(number))),
        encryption,
        plain: None,
    }
}

#[test]
fn envelopes_are_counted_by_key_whatever_happens_to_them() {
    let mut group = group_at(FormatLevel::Four, VersioningState::Unversioned);
    let managed = |salt| encrypted(EncryptionMode::Managed, 4, salt);
    let stored = PutObject {
        attachments: managed(Some(SALT)),
        ..put("a", NewData::Stored(StoredData::complete(data(1))))
    };
    group.run(stored.into()).expect("it is stored");
    let sequence = newest(&group, "a");
    let upload = || CreateUpload { attachments: managed(None), ..create_upload("a") }.into();
    let steps: [(CommandBody, &[(&str, u64)]); 11] = [
        (copy("a", "b").into(), &[("k", 2)]),
        (upload(), &[("k", 3)]),
        // Neither is the envelope that is there.
        (rewrap(sequence, Salt([8; 32]), 4).into(), &[("k", 3)]),
        (rewrap(sequence, SALT, 5).into(), &[("k", 3)]),
        (rewrap(sequence, SALT, 4).into(), &[("k", 1), ("new", 2)]),
        (delete("b", None).into(), &[("new", 2)]),
        (AbortUpload { target: target("a"), upload: UPLOAD }.into(), &[("new", 1)]),
        (delete("a", None).into(), &[]),
        (upload(), &[("k", 1)]),
        (SealBucket { bucket: BUCKET }.into(), &[("k", 1)]),
        (PurgeBucket { bucket: BUCKET }.into(), &[]),
    ];
    for (command, counts) in steps {
        group.run(command.clone()).expect("it is done");
        let counts: Vec<_> = counts.iter().map(|(name, count)| ((*name).to_owned(), *count)).collect();
        assert_eq!(group.answer(&CountEnvelopes), counts, "{command:?}");
    }
}

#[test]
fn a_version_is_encrypted_in_place_once_and_its_copies_keep_their_data() {
    let mut group = group_at(FormatLevel::Four, VersioningState::Unversioned);
    for command in [
        create_upload("a").into(),
        put_part("a", data(1)).into(),
        complete("a").into(),
        copy("a", "b").into(),
    ] {
        group.run(command).expect("it is done");
    }
    let (sequence, (_, plain)) = (newest(&group, "a"), found(&group, "a"));
    assert_eq!(group.run(EncryptVersion { size: 6, ..encrypt(sequence, 2) }.into()), Err(Refusal::Malformed));
    assert_eq!(group.run(encrypt(sequence, 2).into()), Err(Refusal::DataSettled));
    group.run(encrypt(sequence, 3).into()).expect("it is encrypted");
    let (envelope, sealed) = found(&group, "a");
    assert!(envelope.is_some() && sealed.parts == plain.parts && newest(&group, "a") == sequence);
    assert_eq!(sealed.body, ManifestBody::Extents(vec![Extent { data: data(3), offset: 0, length: 21 }]));
    assert_eq!(found(&group, "b"), (None, plain));
    assert_eq!(group.run(encrypt(sequence, 4).into()), Err(Refusal::SourceEncryption));
    group.run(copy("b", "a").into()).expect("it is replaced");
    assert_eq!(group.run(encrypt(sequence, 5).into()), Err(Refusal::NoSuchVersion));
}

#[test]
fn what_encryption_adds_is_golden() {
    let at_4 = FormatLevel::Four;
    let part = PartRecord {
        number: 1,
        size: 5,
        etag: ETag::of_body([3; 16]),
        checksums: vec![],
        data: Some(data(1)),
        last_modified: Timestamp(3),
        salt: Some(SALT),
    };
    let manifest = ManifestRecord {
        body: ManifestBody::Inline(Bytes::from_static(b"sealed")),
        parts: vec![],
        encryption: Some(Box::new(DataEncryption { identity: DataIdentity([4; 16]), salts: vec![SALT] })),
        rewritten: None,
    };
    let attachments = encrypted(EncryptionMode::Named, 4, Some(SALT));
    let put = PutObject { attachments, ..put("a", NewData::Inline(Bytes::from_static(b"sealed"))) };
    let refusal = OutcomeRecord(Err(Refusal::SourceEncryption));
    let mut group = group_at(at_4, VersioningState::Enabled);
    group.run(put.clone().into()).expect("it is stored");
    let record = version(&group, "a", None).found.expect("it is there").record;
    assert_eq!(record.encode(FormatLevel::Three), record.encode(at_4), "no format leaves the envelope out");
    let named = || encrypted(EncryptionMode::Named, 4, None);
    let upload = UploadRecord {
        initiated: Timestamp(3),
        headers: vec![],
        checksum: None,
        attachments: named(),
        condition_headers: None,
    };
    let command = |body: CommandBody| {
        assert_eq!(body.level(), at_4, "{body:?}");
        golden::command(body)
    };
    let all = [
        ("version", record_at(at_4, record)),
        ("upload", record_at(at_4, upload)),
        ("count", record_at(at_4, EnvelopeCount(7))),
        ("query", golden::query(CountEnvelopes)),
        ("answer", group.answer_bytes(CountEnvelopes)),
        ("copy", command(CopyObject { attachments: named(), ..copy("a", "b") }.into())),
        ("create upload", command(CreateUpload { attachments: named(), ..create_upload("a") }.into())),
        ("rewrap", command(rewrap(Sequence(1), SALT, 4).into())),
        ("encrypt version", command(encrypt(Sequence(1), 1).into())),
        ("page of parts", record_at(at_4, PartPage { parts: vec![part] })),
        ("manifest", record_at(at_4, manifest)),
        ("put", command(put.into())),
        ("put part", command(PutPart { salt: Some(SALT), ..put_part("a", data(1)) }.into())),
        ("refusal", record_at(at_4, refusal)),
    ];
    pinned(&all, &expect_file!["../golden/level-4-encryption.txt"]);
}
