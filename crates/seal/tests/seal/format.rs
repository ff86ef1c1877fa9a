//! Format 1 as a second implementation reads it, made of other libraries and the format's description alone. The known answers
//! were computed with OpenSSL.

use aes_gcm::aead::{Aead as _, KeyInit as _, Payload};
use aes_gcm::{Aes256Gcm, Key, Nonce};
use bytes::Bytes;
use esker_seal::{
    CipherKey, DataIdentity, EncryptionMode, Envelope, Place, Salt, Sealer, StreamKey, open_base_key,
    open_envelope, seal_base_key, seal_envelope,
};
use esker_types::{BucketId, ObjectKey};
use expect_test::expect;
use hmac::{Hmac, Mac as _};
use sha2::{Digest as _, Sha256};

fn hmac(key: &[u8], text: &[u8]) -> Vec<u8> {
    let mut mac = Hmac::<Sha256>::new_from_slice(key).expect("any length");
    mac.update(text);
    mac.finalize().into_bytes().to_vec()
}

/// RFC 5869, for the 32 bytes of one key.
fn hkdf(secret: &[u8], salt: &[u8], info: &str) -> Vec<u8> {
    hmac(&hmac(salt, secret), &[info.as_bytes(), &[1]].concat())
}

fn open(key: &[u8], nonce: [u8; 12], sealed: &[u8], label: &[u8]) -> Option<Vec<u8>> {
    let key = Key::<Aes256Gcm>::try_from(key).expect("32 bytes");
    Aes256Gcm::new(&key).decrypt(&Nonce::from(nonce), Payload { msg: sealed, aad: label }).ok()
}

fn open_stream(data_key: [u8; 32], salt: [u8; 32], stored: &[u8]) -> Option<Vec<u8>> {
    let key = hkdf(&data_key, &salt, "esker/1/stream");
    let count = stored.chunks(65_536).count();
    let mut plain = Vec::new();
    for (number, block) in stored.chunks(65_536).enumerate() {
        let mut nonce = [0; 12];
        nonce[7..11].copy_from_slice(&u32::try_from(number).expect("few blocks").to_be_bytes());
        nonce[11] = u8::from(number + 1 == count);
        plain.extend(open(&key, nonce, block, &[])?);
    }
    Some(plain)
}

fn seal(data_key: [u8; 32], salt: [u8; 32], plain: &[u8], piece: usize) -> Vec<u8> {
    let mut sealer = Sealer::new(StreamKey::new(&CipherKey::new(data_key), &Salt(salt)));
    let mut stored: Vec<Bytes> = Vec::new();
    for piece in plain.chunks(piece) {
        sealer.seal(piece, |ready| stored.push(ready));
    }
    stored.extend(sealer.finish());
    stored.concat()
}

fn text(length: usize) -> Vec<u8> {
    (0..length).map(|at| at.wrapping_mul(31).to_le_bytes()[0]).collect()
}

#[test]
fn streams_are_golden_and_another_implementation_opens_them() {
    let (data_key, salt) = ([1; 32], [2; 32]);
    expect!["4bde5d961e53e624fcfe8e81bcc157687a"].assert_eq(&hex::encode(seal(data_key, salt, b"a", 1)));
    let stored = seal(data_key, salt, &text(200_000), 7_777);
    expect!["a47d6596566831315650ca02340b313557633b123528eb629a76928e7cecedf5"]
        .assert_eq(&hex::encode(Sha256::digest(&stored)));
    for length in [0, 1, 65_519, 65_520, 65_521, 131_040, 262_080, 262_081, 600_000] {
        for piece in [5_000, 65_520, 65_536, 1 << 20] {
            let stored = seal(data_key, salt, &text(length), piece);
            assert_eq!(stored.len() as u64, esker_seal::sealed_length(length as u64));
            assert!(open_stream(data_key, salt, &stored) == Some(text(length)), "{length} bytes");
        }
    }
}

#[test]
fn envelopes_are_golden_and_another_implementation_opens_them() {
    let key = ObjectKey::parse("a/key").expect("a key");
    let place = Place { bucket: BucketId(5), key: &key };
    let other_key = ObjectKey::parse("a/kex").expect("a key");
    let (data_key, master) = (CipherKey::new([1; 32]), CipherKey::new([3; 32]));
    let mut sealed_keys = String::new();
    for (mode, name, context, purpose) in [
        (EncryptionMode::Managed, "2026", "", "esker/1/seal/s3"),
        (EncryptionMode::Named, "team", "e30=", "esker/1/seal/kms"),
        (EncryptionMode::Customer, "", "", "esker/1/seal/c"),
    ] {
        let envelope = Envelope {
            mode,
            key_name: name.to_owned(),
            context: context.to_owned(),
            bucket_key: false,
            identity: DataIdentity([4; 16]),
            salt: Salt([2; 32]),
            sealed_key: [0; Envelope::SEALED_KEY_BYTES],
        };
        let envelope = seal_envelope(&data_key, &master, place, envelope);
        sealed_keys += &format!("{mode:?} {}\n", hex::encode(envelope.sealed_key));

        let mut label = vec![1, mode.number()];
        let mut fields: Vec<&[u8]> = vec![name.as_bytes(), context.as_bytes(), &[4; 16]];
        if mode == EncryptionMode::Customer {
            fields.extend([&[0, 0, 0, 0, 0, 0, 0, 5][..], b"a/key"]);
        }
        for field in fields {
            label.extend(u32::try_from(field.len()).expect("short").to_be_bytes());
            label.extend(field);
        }
        let sealing_key = hkdf(&[3; 32], &[2; 32], purpose);
        assert_eq!(open(&sealing_key, [0; 12], &envelope.sealed_key, &label), Some(vec![1; 32]), "{mode:?}");

        assert!(open_envelope(&envelope, &master, place) == Ok(data_key.clone()));
        assert!(open_envelope(&envelope, &CipherKey::new([5; 32]), place).is_err());
        let changed = [
            Envelope { key_name: "other".to_owned(), ..envelope.clone() },
            Envelope { context: "other".to_owned(), ..envelope.clone() },
            Envelope { identity: DataIdentity([5; 16]), ..envelope.clone() },
            Envelope { salt: Salt([5; 32]), ..envelope.clone() },
        ];
        for changed in EncryptionMode::ALL.map(|mode| Envelope { mode, ..envelope.clone() }) {
            assert_eq!(open_envelope(&changed, &master, place).is_ok(), changed.mode == mode);
        }
        for changed in changed {
            assert!(open_envelope(&changed, &master, place).is_err(), "{changed:?}");
        }
        // Only a client's key is for one object: data under the cluster's may be shared by copies.
        let is_bound = mode == EncryptionMode::Customer;
        for elsewhere in [Place { bucket: BucketId(6), ..place }, Place { key: &other_key, ..place }] {
            assert_eq!(open_envelope(&envelope, &master, elsewhere).is_err(), is_bound, "{mode:?}");
        }
    }
    expect![[r"
        Managed e5e8b561c3141ef2aad8bf5ae7547886cc9e5743983bebcecf1b09c93a0691e45c3e44d89397b65753581b93b77d72b4
        Named e1c58eea6b29c14257c03a005397db3dde96f927a338ccb912dbb4e01a0198e12cced60e6da67f79cb052ead9cfc0310
        Customer 50f177c59003792dd51f30d5ed8b871a255cd0a30b0944416e432c8ff637ef4591414d2fe2dc4c46f15fcd310933261c
    "]].assert_eq(&sealed_keys);
}

// thin 12
#[test]
fn the_key_of_a_base_is_golden_and_opens_only_for_its_delta() {
    let (base, own, salt) = (CipherKey::new([1; 32]), CipherKey::new([3; 32]), Salt([2; 32]));
    let sealed = seal_base_key(&base, &own, &salt);
    expect![
        "9208a7c6ab7f635cec0a46087e3e0a9b109ac7be935ae428dc24c40bbc48d751487082490517177784c73d874fada3c1"
    ]
    .assert_eq(&hex::encode(sealed));
    assert_eq!(
        open(&hkdf(&[3; 32], &[2; 32], "esker/1/seal/base"), [0; 12], &sealed, &[]),
        Some(vec![1; 32])
    );
    assert!(open_base_key(&sealed, &own, &salt) == Ok(base.clone()));

    assert!(open_base_key(&sealed, &base, &salt).is_err());
    assert!(open_base_key(&sealed, &own, &salt.of_whole_form()).is_err());
    for at in 0..sealed.len() {
        let mut changed = sealed;
        changed[at] ^= 1;
        assert!(open_base_key(&changed, &own, &salt).is_err(), "byte {at}");
    }
}

// thin 18
#[test]
fn the_salt_of_a_whole_form_is_golden_and_gives_another_stream_key() {
    let thin = Salt(text(32).try_into().expect("32 bytes"));
    let whole = thin.of_whole_form();
    expect!["ffe0c1a28364452607e8c9aa8b6c4d2e0ff0d1b29374553617f8d9ba9b7c5d3e"]
        .assert_eq(&hex::encode(whole.0));
    let stored = seal([1; 32], whole.0, b"content", 7);
    assert_eq!(open_stream([1; 32], whole.0, &stored), Some(b"content".to_vec()));
    assert_eq!(open_stream([1; 32], thin.0, &stored), None);
}
