//! Which encryption the copy of an encrypted object asks for (changes 29).
//!
//! A request's header overrides the bucket's default, so asking for SSE-S3 would take the copy out of a KMS key's control. Asking for
//! nothing would leave it unencrypted if the default has just been removed. So the request repeats the default.

use super::upload::{Destination, Fault, upload_id, with_digest};
use bytes::Bytes;
use esker_client::{Fields as _, Method, Request, StatusCode};
use esker_s3::xml::Element;
use esker_types::ObjectKey;
use http::{HeaderMap, HeaderName, HeaderValue};
use std::time::Duration;
use tokio::time::Instant;

pub(super) const ENCRYPTION: &str = "x-amz-server-side-encryption";
/// Each header, and where the bucket's configuration has its value.
const HEADERS: [(&str, &str); 3] = [
    (ENCRYPTION, "Rule/ApplyServerSideEncryptionByDefault/SSEAlgorithm"),
    ("x-amz-server-side-encryption-aws-kms-key-id", "Rule/ApplyServerSideEncryptionByDefault/KMSMasterKeyID"),
    ("x-amz-server-side-encryption-bucket-key-enabled", "Rule/BucketKeyEnabled"),
];
const DEFAULT_TRUST: Duration = Duration::from_secs(60);
const REFUSAL_TRUST: Duration = Duration::from_secs(2);

impl Destination {
    /// The headers that ask for the bucket's SSE-KMS, or else for SSE-S3. `key` is about to be written.
    pub(super) async fn encryption(&self, key: &ObjectKey) -> Result<HeaderMap, Fault> {
        let mut known = self.encryption.lock().await;
        if let Some((_, headers)) = known.as_ref().filter(|(until, _)| Instant::now() < *until) {
            return Ok(headers.clone());
        }
        let default = self.default_encryption(key).await?;
        let trust = if default.is_some() { DEFAULT_TRUST } else { REFUSAL_TRUST };
        let mut headers = default.unwrap_or_default();
        if !asks_for_kms(&headers) {
            headers.clear();
            headers.insert(ENCRYPTION, HeaderValue::from_static("AES256"));
        }
        *known = Some((Instant::now() + trust, headers.clone()));
        Ok(headers)
    }

    /// None if the store does not tell, which may be due to this key alone.
    async fn default_encryption(&self, key: &ObjectKey) -> Result<Option<HeaderMap>, Fault> {
        match self.ask(|| Request::bucket(Method::GET, &self.bucket).flag("encryption")).await? {
            Ok(reply) => {
                let rules = Element::parse_reply(reply.body(), "ServerSideEncryptionConfiguration");
                let Ok(rules) = rules else { return self.observed_encryption(key).await };
                Ok(Some(headers(|_, path| rules.optional(path)?.try_into().ok())))
            }
            Err(error) if matches!(error.status().map(|it| it.as_u16()), Some(404 | 405 | 501)) => {
                Ok(Some(HeaderMap::new()))
            }
            Err(error) if error.is_transient() => Err(Fault::Halt(format!(
                "The encryption of the bucket {} can't be read: {error}",
                self.bucket
            ))),
            Err(_) => self.observed_encryption(key).await,
        }
    }

    /// Keys that may not read the default still see it applied to an empty part, whose upload is then aborted.
    async fn observed_encryption(&self, key: &ObjectKey) -> Result<Option<HeaderMap>, Fault> {
        let id = match self.ask(|| self.request(Method::POST, key).flag("uploads")).await? {
            // A policy may insist on the header.
            Err(error) if error.status() == Some(StatusCode::FORBIDDEN) => return Ok(None),
            created => upload_id(created?.body())?,
        };
        let request = |method| self.request(method, key).query("uploadId", &id);
        let part = self.ask(|| with_digest(request(Method::PUT).query("partNumber", 1), Bytes::new())).await;
        _ = self.ask(|| request(Method::DELETE)).await;
        let part = part??;
        Ok(Some(headers(|name, _| part.headers().get(name).cloned())))
    }
}

pub(super) fn asks_for_kms(headers: &HeaderMap) -> bool {
    headers.get(ENCRYPTION).is_some_and(|algorithm| algorithm.as_bytes().starts_with(b"aws:kms"))
}

fn headers(value: impl Fn(&str, &str) -> Option<HeaderValue>) -> HeaderMap {
    HEADERS
        .into_iter()
        .filter_map(|(name, path)| Some((HeaderName::from_static(name), value(name, path)?)))
        .collect()
}
