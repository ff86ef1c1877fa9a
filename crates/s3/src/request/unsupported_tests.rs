//! What is not implemented says so, and is never a silent success.

use crate::error::ErrorCode;
use crate::request::AclHeaders;
use crate::request::operation::{Operation, Selection};
use crate::request::parse::tests::{UPLOAD, code, parse};
use esker_types::ETagCondition;

// s3-rules 13
#[test]
fn headers_that_change_a_writes_meaning_are_refused() {
    for pair in [("x-amz-server-side-encryption", "aws:kms:dsse"), ("x-amz-write-offset-bytes", "5")] {
        let copy = ("x-amz-copy-source", "source/k");
        assert_eq!(code("PUT", "/bucket/k", &[pair]), ErrorCode::NotImplemented, "{pair:?}");
        assert_eq!(code("PUT", "/bucket/k", &[copy, pair]), ErrorCode::NotImplemented, "{pair:?}");
        assert_eq!(code("POST", "/bucket/k?uploads", &[pair]), ErrorCode::NotImplemented, "{pair:?}");
    }
    let glacier = ("x-amz-storage-class", "GLACIER");
    assert_eq!(code("PUT", "/bucket/k", &[glacier]), ErrorCode::InvalidStorageClass);
    for pair in [
        ("content-range", "bytes 0-1/2"),
        ("if-modified-since", "Sun, 06 Nov 1994 08:49:37 GMT"),
        ("if-unmodified-since", "Sun, 06 Nov 1994 08:49:37 GMT"),
    ] {
        assert_eq!(code("PUT", "/bucket/k", &[pair]), ErrorCode::NotImplemented, "{pair:?}");
    }
    let owners = ("x-amz-acl", "bucket-owner-full-control");
    assert!(parse("PUT", "/bucket/k", &[owners]).is_ok() && parse("PUT", "/bucket", &[owners]).is_ok());
    let accepted = [
        ("x-amz-acl", "private"),
        ("x-amz-storage-class", "STANDARD"),
        ("x-amz-tagging", ""),
        ("x-amz-request-payer", "requester"),
    ];
    assert!(parse("PUT", "/bucket/k", &accepted).is_ok());
}

fn refused_of_bucket(pairs: &[(&'static str, &str)]) -> Option<ErrorCode> {
    let Ok(Operation::CreateBucket(create)) = parse("PUT", "/bucket", pairs) else { panic!("a creation") };
    create.refused.map(|error| error.code)
}

// s3-rules 13
#[test]
fn headers_that_change_other_requests_are_refused() {
    let initiated = [("x-amz-if-match-initiated-time", "Sun, 06 Nov 1994 08:49:37 GMT")];
    let abort = format!("/bucket/k?uploadId={UPLOAD}");
    assert_eq!(code("DELETE", &abort, &initiated), ErrorCode::NotImplemented);
    let regional = [("x-amz-bucket-namespace", "account-regional")];
    assert_eq!(refused_of_bucket(&regional), Some(ErrorCode::NotImplemented));
    assert_eq!(refused_of_bucket(&[("x-amz-object-ownership", "ObjectWriter")]), None);
    for header in ["if-none-match", "if-unmodified-since", "x-amz-if-match-size"] {
        assert_eq!(code("DELETE", "/bucket/k", &[(header, "1")]), ErrorCode::NotImplemented, "{header}");
    }
    let part = format!("/bucket/k?partNumber=1&uploadId={UPLOAD}");
    assert_eq!(code("PUT", &part, &[("if-none-match", "*")]), ErrorCode::NotImplemented);
    assert_eq!(code("POST", "/bucket/k?uploads", &[("if-match", "*")]), ErrorCode::NotImplemented);
}

// s3-rules 13
#[test]
fn a_copy_of_a_range_is_never_a_copy_of_the_whole() {
    let range = [("x-amz-copy-source", "source/k"), ("x-amz-copy-source-range", "bytes=0-0")];
    assert_eq!(code("PUT", "/bucket/k", &range), ErrorCode::NotImplemented);
    assert!(parse("PUT", "/bucket/k", &range[..1]).is_ok());
    assert!(parse("PUT", &format!("/bucket/k?partNumber=1&uploadId={UPLOAD}"), &range).is_ok());
}

// s3-rules 13, RFC 9112 6.1
#[test]
fn a_body_in_a_coding_that_is_not_undone_is_refused() {
    for codings in ["gzip, chunked", "gzip,chunked", "deflate", "chunked, gzip"] {
        let header = [("transfer-encoding", codings)];
        assert_eq!(code("PUT", "/bucket/k", &header), ErrorCode::NotImplemented, "{codings}");
    }
    for codings in ["chunked", "Chunked", " chunked "] {
        assert!(parse("PUT", "/bucket/k", &[("transfer-encoding", codings)]).is_ok(), "{codings}");
    }
}

// s3-rules 13: a presigned URL may carry headers in its query
#[test]
fn a_header_in_a_presigned_query_counts() {
    let target = "/bucket/k?X-Amz-Signature=0&x-amz-write-offset-bytes=1";
    assert_eq!(code("PUT", target, &[]), ErrorCode::NotImplemented);
    let target = "/bucket/k?X-Amz-Signature=0&x-amz-acl=public-read";
    let Ok(Operation::PutObject(put)) = parse("PUT", target, &[]) else { panic!("a put") };
    assert_eq!(put.acl, Some(AclHeaders::Canned("public-read".to_owned())));
    let target = "/bucket/k?X-Amz-Signature=0&x-amz-meta-a=b";
    let Ok(Operation::PutObject(put)) = parse("PUT", target, &[]) else { panic!("a put") };
    assert_eq!(put.headers.user, [("a".to_owned(), "b".to_owned())]);
    let signed = "X-Amz-Signature=0&X-Amz-SignedHeaders=host";
    let target =
        format!("/bucket/k?{signed}&If-None-Match=*&Content-Type=text%2Fplain&Cache-Control=no-store");
    let Ok(Operation::PutObject(put)) = parse("PUT", &target, &[]) else { panic!("a put") };
    assert_eq!(put.condition.if_none_match, Some(ETagCondition::Any));
    assert_eq!(put.headers.content_type.as_deref(), Some("text/plain"));
    assert_eq!(put.headers.cache_control.as_deref(), Some("no-store"));
    let target = format!("/bucket/k?{signed}&If-Match=*");
    let Ok(Operation::DeleteObject(delete)) = parse("DELETE", &target, &[]) else { panic!("a delete") };
    assert_eq!(delete.if_match, Some(ETagCondition::Any));
    let target = format!(
        "/bucket/k?{signed}&Range=bytes%3D0-1&If-Modified-Since=Sun%2C%2006%20Nov%201994%2008%3A49%3A37%20GMT"
    );
    let Ok(Operation::GetObject(get)) = parse("GET", &target, &[]) else { panic!("a get") };
    assert!(matches!(get.read.selection, Selection::Range { .. }));
    assert_eq!(get.read.conditions.if_modified_since, Some(784_111_777));
    assert_eq!(code("PUT", &target, &[]), ErrorCode::NotImplemented, "as by header");
}
