//! Reads a version's headers and bytes, pinned to what the list showed, and confirms removals (import 5, 8, 10).

use super::bucket::ListStyle;
use super::parts::part_count;
use super::store::header;
use super::{
    DataStream, Description, KeyVersions, Obstacle, S3Bucket, SourceEncryption, SourceError, SourceVersion,
};
use crate::{Body, Error, Method, Request, StatusCode};
use bytes::Bytes;
use esker_s3::checksum::{header_name, parse_object};
use esker_s3::request::ObjectHeaders;
use esker_types::{ByteRange, ChecksumAlgorithm};
use futures::future::BoxFuture;
use futures::stream::{self, StreamExt as _};
use http::{HeaderMap, Response};

const READ_PERMISSION: &str = "s3:GetObject and s3:GetObjectVersion";

/// Headers that show a property which Esker lacks, or metadata that the store can't send as headers.
const UNSUPPORTED_HEADERS: [&str; 2] = ["x-amz-object-lock-event-hold", "x-amz-missing-meta"];

impl S3Bucket {
    /// A request that fails if the version has been replaced, as a null version can be.
    pub(super) fn pinned(&self, method: Method, key: &str, version: &SourceVersion) -> Request {
        // SeaweedFS tests the condition against the current version. There `check_identity` alone notices a replacement.
        // Behind a proxy, only the style of its lists reveals it.
        let is_unpinned = version.etag.is_empty() || self.style == ListStyle::Folders;
        let etag = if is_unpinned { String::new() } else { format!("\"{}\"", version.etag) };
        self.request(method, key, &version.id).header("if-match", &etag)
    }

    pub(super) async fn head(&self, key: &str, version: &SourceVersion) -> Result<Description, SourceError> {
        let request = self.pinned(Method::HEAD, key, version).header("x-amz-checksum-mode", "ENABLED");
        let reply = self.client.send(request).await;
        // Only a GET has an error document, and only a GET fails for an archived version.
        let needs_get = match &reply {
            Ok(reply) => version.has_archive_class() || reply.headers().contains_key("x-amz-archive-status"),
            Err(error) => !error.is_transient(),
        };
        if needs_get {
            let first_byte = if version.size > 0 { "bytes=0-0" } else { "" };
            self.fetch(key, version, self.pinned(Method::GET, key, version).header("range", first_byte))
                .await?;
        }
        let reply = reply?;
        self.check_identity(key, version, reply.headers()).await?;
        self.description(key, version, &Method::HEAD, reply.headers()).await
    }

    pub(super) async fn get(
        &self,
        key: &str,
        version: &SourceVersion,
    ) -> Result<(Description, DataStream), SourceError> {
        let request = self.pinned(Method::GET, key, version).header("x-amz-checksum-mode", "ENABLED");
        let (head, body) = self.fetch(key, version, request).await?.into_parts();
        let description = self.description(key, version, &Method::GET, &head.headers).await?;
        Ok((description, self.data(body, version.size)))
    }

    pub(super) async fn get_range(
        &self,
        key: &str,
        version: &SourceVersion,
        range: ByteRange,
    ) -> Result<DataStream, SourceError> {
        let bytes = format!("{}-{}", range.first, range.last);
        let request = self.pinned(Method::GET, key, version).header("range", &format!("bytes={bytes}"));
        let (head, body) = self.fetch(key, version, request).await?.into_parts();
        let is_requested = match header(&head.headers, "content-range") {
            "" => ByteRange::whole(version.size) == Some(range),
            sent => sent == format!("bytes {bytes}/{}", version.size),
        };
        if !is_requested {
            return Err(SourceError::invalid(format!("the source did not send the requested bytes {bytes}")));
        }
        Ok(self.data(body, range.length()))
    }

    /// Uses GET, since the reply to a HEAD can't tell a missing version from a missing bucket or a proxy's 404.
    pub(super) async fn confirm_removal(&self, key: &str, id: &str) -> Result<bool, SourceError> {
        let request = self.request(Method::GET, key, id).header("range", "bytes=0-0");
        let Some(error) = self.client.open(request).await.err() else { return Ok(false) };
        match error.status() {
            Some(StatusCode::NOT_FOUND) if error.is("NoSuchVersion") => Ok(true),
            // SeaweedFS also answers this for a delete marker that exists.
            Some(StatusCode::NOT_FOUND) if error.is("NoSuchKey") => {
                Ok(match self.listed_versions(key).await? {
                    KeyVersions::Listed(versions) => versions.iter().all(|version| version.id != id),
                    KeyVersions::TooLarge | KeyVersions::Hidden(_) => false,
                })
            }
            // A delete marker, or an empty object.
            Some(StatusCode::METHOD_NOT_ALLOWED | StatusCode::RANGE_NOT_SATISFIABLE) => Ok(false),
            _ if Obstacle::of(&error).is_some() => Ok(false),
            _ => Err(SourceError::of(READ_PERMISSION, error)),
        }
    }

    /// Classifies the failure of a GET for a version.
    pub(super) async fn explain(
        &self,
        key: &str,
        version: &SourceVersion,
        permission: &'static str,
        error: Error,
    ) -> SourceError {
        if let Some(obstacle) = Obstacle::of(&error) {
            return SourceError::NotCopyable(obstacle);
        }
        match error.status().map(|status| status.as_u16()) {
            Some(404 | 405 | 412) if !error.is("NoSuchBucket") => {
                self.changed_or_invalid(key, version, &error.to_string()).await
            }
            _ => SourceError::of(permission, error),
        }
    }

    /// A version that is still listed has not changed. Calling it changed would skip it in every pass, without a report.
    async fn changed_or_invalid(&self, key: &str, version: &SourceVersion, reason: &str) -> SourceError {
        // Boxed, so that this rare path does not enlarge the future of every read.
        let listing: BoxFuture<'_, Result<KeyVersions, SourceError>> = Box::pin(self.listed_versions(key));
        let listed = listing.await;
        let is_same = |other: &SourceVersion| {
            other.id == version.id && other.etag == version.etag && other.modified == version.modified
        };
        match listed {
            Ok(KeyVersions::Listed(versions)) if versions.iter().any(is_same) => {
                SourceError::invalid(format!("the source lists it but does not serve it: {reason}"))
            }
            Ok(_) => SourceError::Changed,
            Err(error) => error,
        }
    }

    async fn fetch(
        &self,
        key: &str,
        version: &SourceVersion,
        request: Request,
    ) -> Result<Response<Body>, SourceError> {
        let (head, body) = match self.client.open(request).await {
            Ok(reply) => reply.into_parts(),
            Err(error) => return Err(self.explain(key, version, READ_PERMISSION, error).await),
        };
        self.check_identity(key, version, &head.headers).await?;
        Ok(Response::from_parts(head, body))
    }

    /// Some stores ignore `If-Match` or `versionId`.
    async fn check_identity(
        &self,
        key: &str,
        version: &SourceVersion,
        headers: &HeaderMap,
    ) -> Result<(), SourceError> {
        let (etag, id) = (unquoted(header(headers, "etag")), header(headers, "x-amz-version-id"));
        let is_same_id = id.is_empty() || id == version.id || !self.lists_versions();
        if etag == version.etag && is_same_id {
            return Ok(());
        }
        let reason = format!("the reply has the ETag {etag:?} and the version ID {id:?}");
        Err(self.changed_or_invalid(key, version, &reason).await)
    }

    async fn description(
        &self,
        key: &str,
        version: &SourceVersion,
        method: &Method,
        headers: &HeaderMap,
    ) -> Result<Description, SourceError> {
        let mut description = stored_properties(version, headers)?;
        description.attachments = self.attachments_with(key, version, method, headers).await?;
        description.parts = self.parts(key, version).await?;
        description.annotations = self.lost_annotations(key, version).await?;
        Ok(description)
    }

    fn data(&self, body: Body, length: u64) -> DataStream {
        let download = Download { body, remaining: length, endpoint: self.client.endpoint() };
        stream::try_unfold(download, Download::advance).boxed()
    }
}

/// The part of a description that headers alone provide. Lists can't replace them: they lack `Expires` and checksums.
fn stored_properties(version: &SourceVersion, headers: &HeaderMap) -> Result<Description, SourceError> {
    if let Ok(length) = header(headers, "content-length").parse::<u64>()
        && length != version.size
    {
        return Err(SourceError::invalid(format!(
            "it is listed with {} bytes but served with {length}",
            version.size
        )));
    }
    let mut unsupported: Vec<_> =
        UNSUPPORTED_HEADERS.into_iter().filter(|name| headers.contains_key(*name)).collect();
    let stored = match ObjectHeaders::parse(headers) {
        // Some stores keep any text there. The version is worth more than its redirect.
        Err(error) if error.code == esker_s3::ErrorCode::InvalidRedirectLocation => {
            let mut others = headers.clone();
            others.remove(esker_types::WEBSITE_REDIRECT);
            unsupported.push(esker_types::WEBSITE_REDIRECT);
            ObjectHeaders::parse(&others)
        }
        stored => stored,
    };
    let stored = stored.map_err(|_| {
        SourceError::invalid("it has more than 2 KiB of user metadata or 8 KiB of other headers")
    })?;
    let mut description = Description {
        headers: stored,
        encryption: SourceEncryption::parse(|name| header(headers, name)),
        unsupported,
        ..Description::default()
    };
    for algorithm in ChecksumAlgorithm::ALL {
        let name = header_name(algorithm);
        match parse_object(algorithm, header(headers, name)) {
            Some(mut checksum) if description.checksum.is_none() => {
                if header(headers, "x-amz-checksum-type") == "COMPOSITE" {
                    checksum.composite_of = checksum.composite_of.or(part_count(version));
                }
                description.checksum = Some(checksum);
            }
            _ if headers.contains_key(name) => description.unsupported.push(name),
            _ => {}
        }
    }
    Ok(description)
}

/// An ETag without its quotation marks. A proxy may have marked it as weak.
pub(super) fn unquoted(etag: &str) -> &str {
    etag.strip_prefix("W/").unwrap_or(etag).trim_matches('"')
}

/// A body that must have a known length.
struct Download {
    body: Body,
    remaining: u64,
    endpoint: String,
}

impl Download {
    async fn advance(mut self) -> Result<Option<(Bytes, Download)>, SourceError> {
        let chunk = self.body.chunk().await;
        let reason = match chunk {
            Ok(None) if self.remaining == 0 => return Ok(None),
            Ok(Some(bytes)) => {
                let remaining = self.remaining.checked_sub(bytes.len() as u64);
                self.remaining =
                    remaining.ok_or_else(|| SourceError::invalid("it has more bytes than listed"))?;
                return Ok(Some((bytes, self)));
            }
            Ok(None) => format!("the data ended {} bytes early", self.remaining),
            Err(error) => error.to_string(),
        };
        Err(Error::Unreachable { endpoint: self.endpoint, reason }.into())
    }
}
