//! What S3 answers to headers about encryption, before any object is looked at.

use super::*;
use crate::request::operation::Operation;
use crate::request::parse::tests::{UPLOAD, code, parse};

const KEY: &str = "MDEyMzQ1Njc4OTAxMjM0NTY3ODkwMTIzNDU2Nzg5MDE=";
const MD5: &str = "KYvwGXoFFJ42a2u2GDWhwQ==";

fn customer(
    names: &Names,
    algorithm: &'static str,
    key: &'static str,
    md5: &'static str,
) -> [(&'static str, &'static str); 3] {
    [(names.algorithm, algorithm), (names.key, key), (names.md5, md5)]
}

fn encryption(pairs: &[(&'static str, &str)]) -> Encryption {
    let Ok(Operation::PutObject(put)) = parse("PUT", "/bucket/k", pairs) else { panic!("a put: {pairs:?}") };
    put.encryption
}

#[test]
fn a_write_says_how_it_is_encrypted() {
    assert_eq!(encryption(&[]), Encryption::Unsaid);
    assert_eq!(encryption(&[(MODE, "AES256")]), Encryption::Managed);
    let named = |id: Option<&str>, context: &str, bucket_key| {
        Encryption::Named(NamedKey { id: id.map(str::to_owned), context: context.to_owned(), bucket_key })
    };
    assert_eq!(encryption(&[(MODE, "aws:kms")]), named(None, "", false));
    let all = [(MODE, "aws:kms"), (KEY_ID, "alias/a"), (CONTEXT, "eyJhIjoiYiJ9"), (BUCKET_KEY, "true")];
    assert_eq!(encryption(&all), named(Some("alias/a"), "eyJhIjoiYiJ9", true));
    let Encryption::Customer(key) = encryption(&customer(&OBJECT, "AES256", KEY, MD5)) else {
        panic!("a key")
    };
    assert_eq!(key.cipher_key().expose(), b"01234567890123456789012345678901");
    assert_eq!(key.md5(), MD5);
    assert_eq!(format!("{key:?}"), "CustomerKey(CipherKey)");
}

#[test]
fn a_write_that_contradicts_itself_is_refused() {
    let both = [&customer(&OBJECT, "AES256", KEY, MD5)[..], &[(MODE, "AES256")]].concat();
    let invalid: [&[_]; 10] = [
        &both,
        &[(MODE, "AES128")],
        &[(KEY_ID, "a")],
        &[(MODE, "AES256"), (KEY_ID, "a")],
        &[(MODE, "aws:kms"), (CONTEXT, "{}")],
        &customer(&OBJECT, "AES256", KEY, "")[..],
        &customer(&OBJECT, "AES256", "", MD5)[..],
        &customer(&OBJECT, "", KEY, MD5)[..],
        &customer(&OBJECT, "AES256", KEY, "AAAAAAAAAAAAAAAAAAAAAA==")[..],
        &customer(&OBJECT, "AES256", "c2hvcnQ=", MD5)[..],
    ];
    let part = format!("/bucket/k?partNumber=1&uploadId={UPLOAD}");
    for pairs in invalid {
        assert_eq!(code("PUT", "/bucket/k", pairs), ErrorCode::InvalidArgument, "{pairs:?}");
        assert_eq!(code("POST", "/bucket/k?uploads", pairs), ErrorCode::InvalidArgument, "{pairs:?}");
        if pairs[0].0 == OBJECT.algorithm && pairs.len() == 3 {
            assert_eq!(code("PUT", &part, pairs), ErrorCode::InvalidArgument, "{pairs:?}");
        }
    }
    let other = customer(&OBJECT, "AES128", KEY, MD5);
    for (method, target) in
        [("PUT", "/bucket/k"), ("PUT", &part), ("GET", "/bucket/k"), ("HEAD", "/bucket/k")]
    {
        assert_eq!(code(method, target, &other), ErrorCode::InvalidEncryptionAlgorithm, "{method} {target}");
    }
}

#[test]
fn a_read_without_the_right_key_learns_nothing_else() {
    let copy = ("x-amz-copy-source", "source/k");
    for (names, method) in [(&OBJECT, "GET"), (&OBJECT, "HEAD"), (&SOURCE, "PUT")] {
        let code = |sent: [(&'static str, &'static str); 3]| {
            let pairs = if method == "PUT" { [&sent[..], &[copy]].concat() } else { sent.to_vec() };
            parse(method, "/bucket/k", &pairs).err().map(|error| error.code)
        };
        assert_eq!(code(customer(names, "AES256", KEY, MD5)), None);
        assert_eq!(code(customer(names, "AES256", KEY, "")), Some(ErrorCode::AccessDenied));
        assert_eq!(code(customer(names, "AES256", "c2hvcnQ=", MD5)), Some(ErrorCode::AccessDenied));
        assert_eq!(code(customer(names, "AES256", "", MD5)), Some(ErrorCode::InvalidRequest));
    }
    assert_eq!(code("GET", "/bucket/k", &[(MODE, "AES256")]), ErrorCode::InvalidArgument);
}
