//! Amazon's published examples, and what a URL must not get away with.

use super::*;
use http::{HeaderName, HeaderValue, Method, Uri};

const SECRET: &str = "wJalrXUtnFEMI/K7MDENG/bPxRfiCYEXAMPLEKEY";
/// A second before the URL of the example ends.
const NOW: Timestamp = Timestamp(1_175_139_619_000_000);

struct Sent {
    method: Method,
    uri: Uri,
    headers: HeaderMap,
}

fn sent(method: &str, target: &str, headers: &[(&'static str, &'static str)]) -> Sent {
    let header = |(name, value): &(&'static str, &'static str)| {
        (HeaderName::from_static(name), HeaderValue::from_static(value))
    };
    let mut map = HeaderMap::new();
    for (name, value) in headers.iter().map(header) {
        map.append(name, value);
    }
    Sent { method: method.parse().expect("method"), uri: target.parse().expect("target"), headers: map }
}

impl Sent {
    fn head(&self) -> RequestHead<'_> {
        RequestHead::new(&self.method, &self.uri, &self.headers)
    }

    fn parse(&self, now: Timestamp) -> Result<SignedV2, S3Error> {
        SignedV2::parse(&self.head(), &hosting(), now).map(|url| url.expect("signed"))
    }

    fn verify(&self) -> Result<Verified, S3Error> {
        self.parse(NOW)?.verify(SECRET)
    }

    fn code(&self) -> ErrorCode {
        self.verify().map(|verified| verified.access_key).expect_err("refused").code
    }
}

fn hosting() -> Hosting {
    Hosting { domains: vec!["s3.amazonaws.com".to_owned(), "johnsmith.net".to_owned()] }
}

/// "Examples of signing and authenticating REST requests": they are signed by header, where the date stands in the place
/// of `Expires`.
#[test]
fn the_published_strings_to_sign_have_the_published_signatures() {
    let upload = [
        ("host", "static.johnsmith.net:8080"),
        ("x-amz-acl", "public-read"),
        ("content-type", "application/x-download"),
        ("content-md5", "4gJE4saaMU4BqNR0kLY+lw=="),
        ("x-amz-meta-reviewedby", "joe@johnsmith.net"),
        ("x-amz-meta-reviewedby", "jane@johnsmith.net"),
        ("x-amz-meta-filechecksum", "0x02661779"),
        ("x-amz-meta-checksumalgorithm", "crc32"),
        ("content-disposition", "attachment; filename=database.dat"),
        ("content-encoding", "gzip"),
        ("content-length", "5913339"),
    ];
    let johnsmith = [("host", "johnsmith.s3.amazonaws.com")];
    let service = [("host", "s3.amazonaws.com")];
    let image = [johnsmith[0], ("content-type", "image/jpeg"), ("content-length", "94328")];
    // The bucket of the upload is the whole host name.
    let by_name = Hosting { domains: vec!["s3.amazonaws.com".to_owned()] };
    for (method, target, headers, date, expected) in [
        (
            "GET",
            "/photos/puppy.jpg",
            &johnsmith[..],
            "Tue, 27 Mar 2007 19:36:42 +0000",
            "bWq2s1WEIj+Ydj0vQ697zp+IXMU=",
        ),
        (
            "PUT",
            "/photos/puppy.jpg",
            &image,
            "Tue, 27 Mar 2007 21:15:45 +0000",
            "MyyxeRY7whkBe+bq8fHCL/2kKUg=",
        ),
        (
            "GET",
            "/?prefix=photos&max-keys=50&marker=puppy",
            &johnsmith,
            "Tue, 27 Mar 2007 19:42:41 +0000",
            "htDYFYduRNen8P9ZfE/s9SuKy0U=",
        ),
        ("GET", "/?acl", &johnsmith, "Tue, 27 Mar 2007 19:44:46 +0000", "c2WLPFtWHVgbEmeEG93a4cG37dM="),
        (
            "PUT",
            "/static.johnsmith.net/db-backup.dat.gz",
            &upload,
            "Tue, 27 Mar 2007 21:06:08 +0000",
            "ilyl83RwaSoYIEdixDQcA4OnAnc=",
        ),
        ("GET", "/", &service, "Wed, 28 Mar 2007 01:29:59 +0000", "qGdzdERIC03wnaRNKh6OqZehG9s="),
        (
            "GET",
            "/dictionary/fran%C3%A7ais/pr%c3%a9f%c3%a8re",
            &service,
            "Wed, 28 Mar 2007 01:49:49 +0000",
            "DNEZGsoieTZ92F3bUfSPQcbGmlM=",
        ),
    ] {
        let sent = sent(method, target, headers);
        let text = string_to_sign(&sent.head(), &by_name, &sent.headers, date);
        assert_eq!(sign(SECRET, &text), expected, "{text}");
    }
}

const PUPPY: &str = "/photos/puppy.jpg?AWSAccessKeyId=AKIAIOSFODNN7EXAMPLE&Signature=NpgCjnDzrM%2BWFzoENXmpNDUsSn8%3D\
                     &Expires=1175139620";

/// "Query string request authentication alternative".
#[test]
fn the_published_url_is_valid_until_it_expires() {
    let host = [("host", "johnsmith.s3.amazonaws.com")];
    let url = sent("GET", PUPPY, &host);
    assert_eq!(url.verify().expect("right").access_key, "AKIAIOSFODNN7EXAMPLE");
    let error = url.parse(Timestamp(NOW.0 + 2_000_000)).map(|_| ()).expect_err("expired");
    assert_eq!((error.code, &*error.message), (ErrorCode::AccessDenied, "Request has expired"));
    let by_path = PUPPY.replace("/photos", "/johnsmith/photos");
    assert!(sent("GET", &by_path, &[("host", "localhost:9000")]).verify().is_ok(), "the bucket is the same");
    assert!(sent("GET", &format!("{PUPPY}&x-id=GetObject"), &host).verify().is_ok());
}

#[test]
fn a_url_is_good_for_what_was_signed_alone() {
    let host = ("host", "johnsmith.s3.amazonaws.com");
    let get = |more: &str| sent("GET", &format!("{PUPPY}{more}"), &[host]).code();
    for more in [
        "&versionId=null",
        "&acl",
        "&acl=",
        "&response-content-type=text%2Fhtml",
        "&x-amz-meta-a=b",
        "&uploadId=x",
    ] {
        assert_eq!(get(more), ErrorCode::SignatureDoesNotMatch, "{more}");
    }
    for method in ["PUT", "DELETE", "POST"] {
        assert_eq!(sent(method, PUPPY, &[host]).code(), ErrorCode::SignatureDoesNotMatch, "{method}");
    }
    for name in subresource::KNOWN {
        assert_eq!(get(&format!("&{name}")), ErrorCode::SignatureDoesNotMatch, "{name}");
    }
    for header in [("x-amz-copy-source", "b/k"), ("content-type", "text/html"), ("content-md5", "x")] {
        assert_eq!(
            sent("GET", PUPPY, &[host, header]).code(),
            ErrorCode::SignatureDoesNotMatch,
            "{header:?}"
        );
    }
}

#[test]
fn what_is_no_url_of_version_2_says_so() {
    let host = ("host", "johnsmith.s3.amazonaws.com");
    assert_eq!(sent("GET", PUPPY, &[host, ("authorization", "AWS a:b")]).code(), ErrorCode::InvalidArgument);
    assert_eq!(sent("GET", &format!("{PUPPY}&Expires=1"), &[host]).code(), ErrorCode::AccessDenied);
    let unbounded = PUPPY.replace("&Expires=1175139620", "");
    assert_eq!(sent("GET", &unbounded, &[host]).code(), ErrorCode::AccessDenied);
    let never = PUPPY.replace("1175139620", "never");
    assert_eq!(sent("GET", &never, &[host]).code(), ErrorCode::AccessDenied);
    let token = format!("{PUPPY}&x-amz-security-token=t");
    assert_eq!(sent("GET", &token, &[host]).code(), ErrorCode::SignatureDoesNotMatch, "it is signed");
    let chunks = ("x-amz-content-sha256", "STREAMING-AWS4-HMAC-SHA256-PAYLOAD");
    assert_eq!(sent("PUT", PUPPY, &[host, chunks]).code(), ErrorCode::InvalidRequest);
    let other = sent("GET", "/photos/puppy.jpg", &[host]);
    assert!(SignedV2::parse(&other.head(), &hosting(), NOW).expect("anonymous").is_none());
}

/// `NOW`, as a client writes it.
const DATE: &str = "Thu, 29 Mar 2007 03:40:19 +0000";

/// A GET whose header has the signature of `text`.
fn by_header(target: &str, headers: &[(&'static str, &'static str)], text: &str) -> Sent {
    let mut sent = sent("GET", target, headers);
    sent.headers.insert(AUTHORIZATION, format!("AWS a:b:{}", sign(SECRET, text)).parse().expect("a value"));
    sent
}

/// A GET of a URL with the signature of `resource`.
fn by_url(target: &str, headers: &[(&'static str, &'static str)], resource: &str) -> Sent {
    let signature = crate::encoding::encode(&sign(SECRET, &format!("GET\n\n\n1175139620\n{resource}")));
    let separator = if target.contains('?') { '&' } else { '?' };
    sent(
        "GET",
        &format!("{target}{separator}AWSAccessKeyId=a&Expires=1175139620&Signature={signature}"),
        headers,
    )
}

// s3-rules 38
#[test]
fn a_header_is_valid_around_its_signed_date() {
    let text = format!("GET\n\n\n{DATE}\n/bucket/k");
    let dated = by_header("/bucket/k", &[("date", DATE)], &text);
    assert_eq!(dated.verify().expect("right").access_key, "a:b");
    let signed = dated.parse(NOW).expect("in time");
    assert_eq!((signed.place(), signed.time()), (SignaturePlace::Header, Some(NOW.seconds())));
    for now in [NOW.0 - 901_000_000, NOW.0 + 901_000_000] {
        assert_eq!(dated.parse(Timestamp(now)).expect_err("skewed").code, ErrorCode::RequestTimeTooSkewed);
    }
    assert_eq!(by_header("/bucket/k", &[], "GET\n\n\n\n/bucket/k").code(), ErrorCode::AccessDenied);

    let overridden = [("date", "Mon, 01 Jan 2001 00:00:00 GMT"), ("x-amz-date", DATE)];
    assert!(
        by_header("/bucket/k", &overridden, &format!("GET\n\n\n\nx-amz-date:{DATE}\n/bucket/k"))
            .verify()
            .is_ok()
    );
    let renewed = by_header("/bucket/k", &overridden, &format!("GET\n\n\n{}\n/bucket/k", overridden[0].1));
    assert_eq!(renewed.code(), ErrorCode::SignatureDoesNotMatch, "an old request can't get a new date");

    let hoisting = by_header("/bucket/k?X-Amz-Signature=1&x-amz-acl=public-read", &[("date", DATE)], &text);
    assert_eq!(hoisting.code(), ErrorCode::InvalidArgument);
    assert_eq!(
        sent("GET", "/", &[("authorization", "AWS a"), ("date", DATE)]).code(),
        ErrorCode::InvalidArgument
    );
}

// s3-rules 38
#[test]
fn only_a_bucket_may_be_signed_with_a_slash_that_was_not_sent() {
    for resource in ["/bucket?acl", "/bucket/?acl"] {
        assert!(by_url("/bucket?acl", &[], resource).verify().is_ok(), "{resource}");
    }
    assert_eq!(by_url("/bucket/k", &[], "/bucket/k/").code(), ErrorCode::SignatureDoesNotMatch);
    let host = [("host", "bucket.s3.amazonaws.com")];
    assert_eq!(by_url("/k", &host, "/bucket/k/").code(), ErrorCode::SignatureDoesNotMatch);
}

// s3-rules 38
#[test]
fn a_right_signature_does_not_admit_what_it_leaves_open() {
    let account = [("x-amz-account-id", "1")];
    for (target, headers, resource) in [
        ("/bucket/k", &[("x-esker-at", "7")][..], "/bucket/k"),
        ("/bucket/k?x-esker-at=7", &[], "/bucket/k"),
        ("/bucket?esker-diff&from=1", &[], "/bucket?esker-diff"),
        ("/_esker/Jobs?id=1", &[], "/_esker/Jobs"),
        ("/v20180820/jobs?maxResults=1", &account, "x-amz-account-id:1\n/v20180820/jobs"),
        (
            "/bucket/k?response-expires=0%26versionId%3Dnull",
            &[],
            "/bucket/k?response-expires=0&versionId=null",
        ),
    ] {
        assert_eq!(by_url(target, headers, resource).code(), ErrorCode::InvalidRequest, "{target}");
    }
    let host = [("host", "bucket/folder.s3.amazonaws.com")];
    assert_eq!(
        by_url("/_esker/Status", &host, "/bucket/folder/_esker/Status").code(),
        ErrorCode::InvalidBucketName
    );
    for (target, resource) in [
        ("/bucket?esker-usage", "/bucket?esker-usage"),
        ("/bucket/k?response-content-disposition=R%26D", "/bucket/k?response-content-disposition=R&D"),
    ] {
        assert!(by_url(target, &[], resource).verify().is_ok(), "{target}");
    }

    let acl = "x-amz-acl:private\n/bucket/k";
    assert!(by_url("/bucket/k?x-amz-acl=private%20", &[], acl).verify().is_ok());
    let hoisted = by_url("/bucket/k?x-amz-acl=private%C2%A0", &[], acl);
    assert_eq!(hoisted.code(), ErrorCode::SignatureDoesNotMatch);
    for value in [&b"private\xc2\xa0"[..], b"private\xa0", b"\xe2\x80\x83private"] {
        let mut padded = by_url("/bucket/k", &[], acl);
        padded.headers.insert("x-amz-acl", HeaderValue::from_bytes(value).expect("a value"));
        assert_eq!(padded.code(), ErrorCode::SignatureDoesNotMatch, "{value:?}");
    }
}

// s3-rules 38
#[test]
fn a_url_does_not_delete_a_bucket() {
    let parse = |request: Sent| Sent { method: Method::DELETE, ..request }.parse(NOW);
    let host = [("host", "bucket.s3.amazonaws.com")];
    for (target, headers) in [("/bucket", &[][..]), ("/bucket/", &[]), ("/bucket?other", &[]), ("/", &host)] {
        let error = parse(by_url(target, headers, "/bucket/")).expect_err(target);
        assert_eq!(error.code, ErrorCode::InvalidRequest, "{target}");
        assert!(error.message.contains("Use Signature Version 4"), "{error:?}");
    }
    for (target, headers) in [("/bucket/k", &[][..]), ("/bucket?cors", &[]), ("/k", &host)] {
        assert!(parse(by_url(target, headers, target)).is_ok(), "{target}");
    }
    assert!(parse(by_header("/bucket", &[("date", DATE)], "")).is_ok());
}

// s3-rules 38
#[test]
fn a_url_for_a_list_reveals_neither_metadata_nor_events() {
    let host = [("host", "bucket.s3.amazonaws.com")];
    for (target, headers, resource) in [
        ("/bucket?list-type=2&metadata=true", &[][..], "/bucket"),
        ("/bucket?events=s3%3AObjectCreated%3A%2A", &[], "/bucket"),
        ("/bucket?versions&%6Detadata=tru%65", &[], "/bucket?versions"),
        ("/?list-type=2&metadata=true", &host, "/bucket/"),
    ] {
        assert_eq!(by_url(target, headers, resource).code(), ErrorCode::InvalidRequest, "{target}");
    }
    assert!(by_url("/bucket?list-type=2", &[], "/bucket").verify().is_ok());
    assert!(by_url("/bucket/k?metadata=true", &[], "/bucket/k").verify().is_ok());
    assert!(by_header("/bucket?list-type=2&metadata=true", &[("date", DATE)], "").parse(NOW).is_ok());
}
