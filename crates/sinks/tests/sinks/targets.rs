//! Which URLs, secrets and CAs are accepted (changes 11). Nothing here is sent.

use crate::{AUTHORITY, open};

#[test]
fn every_kind_of_target_opens() {
    for (url, secret, ca, kind) in [
        ("http://host", None, None, "webhook"),
        ("http://[::1]:8080/a/@b?c=d@e", Some("bearer:a:b"), None, "webhook"),
        ("https://host/hook", Some("hmac:any text"), Some(AUTHORITY), "webhook"),
        ("nats://host/s3.events", Some("token"), None, "nats"),
        ("nats+tls://host:1/events", Some("user:password"), Some(AUTHORITY), "nats"),
        ("amqp://host?key=queue", None, None, "amqp"),
        ("amqps://[::1]/%2F?exchange=e&key=k", Some("user:password"), Some(AUTHORITY), "amqp"),
        ("kafka://a,b:1,[::1]/events", None, None, "kafka"),
        ("kafka+tls://a/events?sasl=scram-sha-512", Some("user:password"), Some(AUTHORITY), "kafka"),
    ] {
        assert_eq!((open(url, secret, ca).err(), esker_sinks::kind(url)), (None, Some(kind)), "{url}");
    }
    assert_eq!(esker_sinks::kind("ftp://host"), None);
}

#[test]
fn what_is_not_understood_is_refused_without_quoting_it() {
    let long = format!("amqp://host?key={}", "k".repeat(256));
    for (url, secret, ca, reason) in [
        ("host/hunter2", None, None, "must begin with"),
        ("http://user:hunter2@host/", None, None, "credentials"),
        ("amqp://user:hunter2@host/?key=k", None, None, "credentials"),
        ("http://host:99999/?hunter2", None, None, "invalid"),
        ("http:///hunter2", None, None, "invalid"),
        ("http://host/#hunter2", None, None, "percent-encode"),
        ("http://host/a hunter2", None, None, "percent-encode"),
        ("http://host", Some("hunter2"), None, "bearer:TOKEN"),
        ("https://host", Some("key:hunter2"), None, "s3+https://"),
        ("http://host", Some("hmac:"), None, "hmac:KEY"),
        ("http://host", Some("bearer:a hunter2"), None, "without spaces"),
        ("http://host", Some("hmac:hunter2\n"), None, "single line"),
        ("http://host", None, Some(AUTHORITY), "needs a URL with TLS"),
        ("https://host", None, Some("hunter2"), "CA file"),
        ("nats://host", None, None, "subject"),
        ("nats://host/a.*", None, None, "wildcards"),
        ("nats://host/a..b", None, None, "subject"),
        ("nats://host/a%0D%0Ab", None, None, "percent-encoding"),
        ("nats://host/a/b", None, None, "segments"),
        ("nats://a,b/s", None, None, "several hosts"),
        ("nats://host:hunter2/s", None, None, "invalid host"),
        ("nats://host/s?token=hunter2", None, None, "takes none"),
        ("nats://host/s", Some(":hunter2"), None, "USER:PASSWORD"),
        ("amqp://host/v", None, None, "needs an exchange"),
        ("amqp://host/v?key=k&hunter2=1", None, None, "only exchange and key"),
        ("amqp://host/v?key=k&key=hunter2", None, None, "only once"),
        ("amqp://host/v?key=k", Some("hunter2"), None, "USER:PASSWORD"),
        (&long, None, None, "255 bytes"),
        ("kafka://a,/t", None, None, "invalid host"),
        ("kafka://a/t%20u", None, None, "topic"),
        ("kafka://a/t?sasl=plain", None, None, "needs a secret"),
        ("kafka://a/t?sasl=gssapi", Some("user:hunter2"), None, "scram-sha-256"),
        ("kafka+tls://[::1]/t", None, Some(AUTHORITY), "IPv6"),
    ] {
        let error = open(url, secret, ca).err().map(|error| error.0).unwrap_or_default();
        assert!(error.contains(reason) && !error.contains("hunter2"), "{url}: {error}");
    }
}
