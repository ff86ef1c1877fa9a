//! Requests and headers that only MinIO has (s3-rules 39–41). Its clients get an answer that they can act on.

use crate::error::{ErrorCode, S3Error};
use crate::request::operation::Operation;
use crate::request::query::Query;
use crate::request::target::{Hosting, RequestHead, Resource};
use http::{HeaderMap, Method, header};

/// The bucket whose keys share their paths with MinIO's APIs.
pub const BUCKET: &str = "minio";

const MIGRATION: &str = "`esker import users` to copy MinIO's users, or `esker user` to manage them";
const KEYS: &str = "`esker key`; `esker key add --access-key-id` keeps an existing key";

/// A word in a route of the admin API, and what to use instead. The first match counts.
const REPLACEMENTS: [(&str, &str); 19] = [
    ("quota", "`esker bucket quota`"),
    ("service-account", KEYS),
    ("access-key", KEYS),
    ("polic", "`esker policy`"),
    ("group", "`esker group`"),
    ("user", MIGRATION),
    ("-iam", MIGRATION),
    ("usage", "`esker usage`"),
    ("kms", "`esker admin key`"),
    ("heal", "`esker admin status`; repairs start by themselves"),
    ("pools", "`esker admin node drain`"),
    ("rebalance", "`esker admin status`; rebalancing starts by itself"),
    ("job", "`esker batch`"),
    ("speedtest", "`esker bench`"),
    ("trace", "`esker server --access-log`"),
    ("config", "the settings of `esker server`, or `esker target add` for notifications"),
    (
        "replication",
        "`esker import` to copy buckets from another store, or PutBucketReplication to copy them to one",
    ),
    ("remote-target", "`esker target add` and PutBucketReplication"),
    ("info", "`esker admin status`"),
];

/// A request that is recognized before its signature is checked: probes have none, and `mc` signs the others in ways that
/// S3 refuses.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum MinioRequest {
    /// An unsigned health check, even if [`BUCKET`] exists.
    Health(HealthCheck),
    /// A call of the admin API, unless [`BUCKET`] exists, and its refusal.
    Admin(S3Error),
    /// A subscription to the events of all buckets, and its refusal.
    Listen(S3Error),
}

/// What a path under `/minio/health/` asks.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum HealthCheck {
    /// Whether the process answers.
    Live,
    /// Whether this node can serve requests.
    Ready,
    /// Whether the cluster has a quorum for writes, or for reads.
    Cluster,
    /// Whether it would keep that without this node.
    Maintenance,
}

impl MinioRequest {
    /// `None` for every request of S3.
    pub fn of(head: &RequestHead<'_>, hosting: &Hosting) -> Option<MinioRequest> {
        if is_listen(head, hosting) {
            let message = "Esker streams the events of one bucket at a time. Use `mc watch ALIAS/BUCKET`, or `esker diff` for earlier changes.";
            return Some(MinioRequest::Listen(S3Error::message(ErrorCode::NotImplemented, message)));
        }
        let route = head.path.strip_prefix("/minio/").filter(|_| hosting.bucket_of(head.host).is_none())?;
        match route.split_once('/')? {
            ("health", check) => health_check(head, check).map(MinioRequest::Health),
            ("admin" | "kms", _) => Some(MinioRequest::Admin(admin_refusal(route))),
            _ => None,
        }
    }
}

fn is_listen(head: &RequestHead<'_>, hosting: &Hosting) -> bool {
    *head.method == Method::GET
        && head.query.split('&').any(|pair| pair.split('=').next() == Some("events"))
        && matches!(hosting.resolve(head), Ok(Resource::Service))
}

fn health_check(head: &RequestHead<'_>, check: &str) -> Option<HealthCheck> {
    let is_signed = head.headers.contains_key(header::AUTHORIZATION) || head.query.contains("Signature=");
    if is_signed || !matches!(*head.method, Method::GET | Method::HEAD) {
        return None;
    }
    let is_maintenance = Query::parse(head.query).ok()?.get("maintenance") == Some("true");
    match check {
        "live" => Some(HealthCheck::Live),
        "ready" => Some(HealthCheck::Ready),
        "cluster" | "cluster/read" if is_maintenance => Some(HealthCheck::Maintenance),
        "cluster" | "cluster/read" => Some(HealthCheck::Cluster),
        _ => None,
    }
}

fn admin_refusal(route: &str) -> S3Error {
    let replacement = REPLACEMENTS.iter().find(|(word, _)| route.contains(word)).map(|(_, instead)| *instead);
    let instead = replacement.unwrap_or("`esker --help` to find the equivalent command");
    S3Error::message(
        ErrorCode::NotImplemented,
        format!("Esker does not have MinIO's admin API: use {instead}."),
    )
}

/// Whether a delete asks to remove everything below its target, with all versions.
pub(super) fn is_forced(headers: &HeaderMap) -> bool {
    let mut values = headers.get_all("x-minio-force-delete").iter();
    values.any(|value| !value.as_bytes().eq_ignore_ascii_case(b"false"))
}

/// Refuses MinIO's headers where ignoring them would report success for something that was not done.
pub(super) fn refuse_headers(operation: &Operation, headers: &HeaderMap) -> Result<(), S3Error> {
    let refusal = |name: &str, message: &'static str| {
        S3Error::message(ErrorCode::NotImplemented, message).with_extra("Header", name)
    };
    match operation {
        Operation::DeleteObject(_) if is_forced(headers) => {
            let message = "MinIO's forced delete is not implemented. Remove all versions with `mc rm --versions --force`, \
                           or those of a folder with `esker bucket empty BUCKET/PREFIX/`.";
            Err(refusal("x-minio-force-delete", message))
        }
        Operation::PutObject(_)
        | Operation::CopyObject(_)
        | Operation::CreateMultipartUpload(_)
        | Operation::CompleteMultipartUpload(_)
        | Operation::DeleteObject(_) => {
            let message = "MinIO's replication headers are not implemented. Use `esker import` to copy versions with \
                           their ids, dates and ETags.";
            let name = headers.keys().find(|name| name.as_str().starts_with("x-minio-source-"));
            name.map_or(Ok(()), |name| Err(refusal(name.as_str(), message)))
        }
        _ => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::request::parse::tests::{UPLOAD, code, parse};

    fn recognized(method: &Method, host: &str, target: &str) -> Option<MinioRequest> {
        let (path, query) = target.split_once('?').unwrap_or((target, ""));
        let headers = HeaderMap::new();
        let head = RequestHead { method, path, query, host, headers: &headers };
        MinioRequest::of(&head, &Hosting { domains: vec!["s3.test".to_owned()] })
    }

    // s3-rules 39, 40
    #[test]
    fn requests_of_s3_are_not_mistaken_for_those_of_minio() {
        let live = Some(MinioRequest::Health(HealthCheck::Live));
        assert_eq!(recognized(&Method::HEAD, "s3.test", "/minio/health/live"), live);
        for (method, host, target) in [
            (Method::GET, "bucket.s3.test", "/minio/health/live"),
            (Method::GET, "bucket.s3.test", "/minio/admin/v3/info"),
            (Method::PUT, "s3.test", "/minio/health/live"),
            (Method::GET, "s3.test", "/minio/health/live?X-Amz-Signature=0"),
            (Method::GET, "s3.test", "/minio/health/other"),
            (Method::GET, "s3.test", "/?prefix=events"),
            (Method::GET, "bucket.s3.test", "/?events=1"),
            (Method::GET, "s3.test", "/bucket/key?events=1"),
        ] {
            assert_eq!(recognized(&method, host, target), None, "{method} {host} {target}");
        }
    }

    // s3-rules 40
    #[test]
    fn the_routes_that_mc_calls_name_their_replacements() {
        for (route, command) in [
            ("admin/v3/info", "`esker admin status`"),
            ("admin/v3/list-users", "`esker import users`"),
            ("admin/v3/list-service-accounts", "`esker key add --access-key-id`"),
            ("admin/v3/list-access-keys-bulk", "`esker key`"),
            ("admin/v3/set-user-or-group-policy", "`esker policy`"),
            ("admin/v3/list-canned-policies", "`esker policy`"),
            ("admin/v3/set-bucket-quota", "`esker bucket quota`"),
            ("admin/v3/datausageinfo", "`esker usage`"),
            ("kms/v1/key/status", "`esker admin key`"),
            ("admin/v3/tier", "`esker --help`"),
        ] {
            let request = recognized(&Method::GET, "s3.test", &format!("/minio/{route}"));
            let Some(MinioRequest::Admin(error)) = request else { panic!("{route} is not recognized") };
            assert!(error.message.contains(command), "{route}: {error}");
        }
    }

    // s3-rules 41
    #[test]
    fn replication_headers_are_refused_on_every_write() {
        let time = ("x-minio-source-mtime", "2020-01-01T00:00:00Z");
        let complete = format!("/bucket/k?uploadId={UPLOAD}");
        for (method, target) in [
            ("PUT", "/bucket/k"),
            ("DELETE", "/bucket/k"),
            ("POST", "/bucket/k?uploads"),
            ("POST", complete.as_str()),
        ] {
            assert_eq!(code(method, target, &[time]), ErrorCode::NotImplemented, "{method} {target}");
        }
        assert_eq!(
            code("PUT", "/bucket/k", &[time, ("x-amz-copy-source", "bucket/s")]),
            ErrorCode::NotImplemented
        );
        assert!(parse("GET", "/bucket/k", &[("x-minio-source-proxy-request", "false")]).is_ok());
        assert!(parse("DELETE", "/bucket/k", &[("x-minio-force-delete", "false")]).is_ok());
    }
}
