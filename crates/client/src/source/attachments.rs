//! A version's tags, lock and ACL: from a list, from headers, or by requests of their own (import 21).
//!
//! Lists and headers silently omit what the credentials may not read. They are therefore trusted only after the explicit
//! requests have succeeded for one version of the bucket.

use super::configuration::grants_to_others;
use super::error::means_none;
use super::store::header;
use super::{Attachments, Product, S3Bucket, SourceError, SourceVersion};
use crate::{Fields as _, Method};
use esker_s3::encoding::{Plus, decode};
use esker_s3::times::parse_iso8601;
use esker_s3::xml::Element;
use esker_types::{LegalHold, Retention, RetentionMode, VersionLock};
use http::HeaderMap;
use std::sync::atomic::Ordering;

const LOCK_HEADERS: [&str; 3] =
    ["x-amz-object-lock-mode", "x-amz-object-lock-retain-until-date", "x-amz-object-lock-legal-hold"];

/// A document of a version: its query parameter, its root element, and the permission to read it.
type Subresource = [&'static str; 3];

const TAGGING: Subresource = ["tagging", "Tagging", "s3:GetObjectTagging and s3:GetObjectVersionTagging"];
const RETENTION: Subresource = ["retention", "Retention", "s3:GetObjectRetention"];
const LEGAL_HOLD: Subresource = ["legal-hold", "LegalHold", "s3:GetObjectLegalHold"];
const ACL: Subresource = ["acl", "AccessControlPolicy", "s3:GetObjectVersionAcl"];

impl Attachments {
    /// Reads a list entry of `metadata=true`. `None` if it is not understood, so that explicit requests decide.
    pub(super) fn of_entry(entry: &Element, metadata: &Element) -> Option<Attachments> {
        let mut tags = Vec::new();
        for pair in entry.field("UserTags").split('&').filter(|pair| !pair.is_empty()) {
            let (key, value) = pair.split_once('=').unwrap_or((pair, ""));
            tags.push((decode(key, Plus::Space).ok()?, decode(value, Plus::Space).ok()?));
        }
        tags.sort();
        Some(Attachments { tags, lock: parse_lock(LOCK_HEADERS.map(|name| listed_header(metadata, name)))? })
    }
}

impl S3Bucket {
    /// The attachments that the list showed, if they can be trusted.
    pub(super) fn listed_attachments<'a>(&self, version: &'a SourceVersion) -> Option<&'a Attachments> {
        version.attachments.as_ref().filter(|_| self.may_read_attachments.load(Ordering::Relaxed))
    }

    /// The attachments of a version whose GET or HEAD returned these headers.
    pub(super) async fn attachments_with(
        &self,
        key: &str,
        version: &SourceVersion,
        method: &Method,
        headers: &HeaderMap,
    ) -> Result<Attachments, SourceError> {
        let tag_count: usize = header(headers, "x-amz-tagging-count").parse().unwrap_or(0);
        // MinIO counts tags even for those who may not read them, which exposes a denial for only some keys.
        if let Some(listed) = self.listed_attachments(version).filter(|it| it.tags.len() == tag_count) {
            return Ok(listed.clone());
        }
        // Not every store counts tags, and not every store that does so counts them for HEAD.
        let trusts_headers = version.attachments.is_none()
            && *method == Method::GET
            && self.product != Product::Other
            && self.may_read_attachments.load(Ordering::Relaxed);
        let lock = parse_lock(LOCK_HEADERS.map(|name| header(headers, name)));
        match lock.filter(|_| trusts_headers) {
            Some(lock) if tag_count == 0 => Ok(Attachments { tags: Vec::new(), lock }),
            Some(lock) => Ok(Attachments { tags: self.request_tags(key, version).await?, lock }),
            None => self.request_attachments(key, version).await,
        }
    }

    pub(super) async fn request_attachments(
        &self,
        key: &str,
        version: &SourceVersion,
    ) -> Result<Attachments, SourceError> {
        let tags = self.request_tags(key, version).await?;
        let mut lock = VersionLock::default();
        if self.has_lock.load(Ordering::Relaxed) {
            let retention = self.subresource(key, version, RETENTION).await?;
            let hold = self.subresource(key, version, LEGAL_HOLD).await?;
            let fields = [retention.field("Mode"), retention.field("RetainUntilDate"), hold.field("Status")];
            let unknown =
                || SourceError::invalid(format!("its retention or legal hold is invalid: {fields:?}"));
            lock = parse_lock(fields).ok_or_else(unknown)?;
        }
        self.may_read_attachments.store(true, Ordering::Relaxed);
        Ok(Attachments { tags, lock })
    }

    pub(super) async fn request_grants(
        &self,
        key: &str,
        version: &SourceVersion,
    ) -> Result<bool, SourceError> {
        Ok(grants_to_others(&self.subresource(key, version, ACL).await?))
    }

    /// Only Amazon has annotations, and no header reveals them. A version is copied even if they can't be listed.
    pub(super) async fn lost_annotations(
        &self,
        key: &str,
        version: &SourceVersion,
    ) -> Result<Option<String>, SourceError> {
        if self.product != Product::Amazon {
            return Ok(None);
        }
        let list =
            self.request(Method::GET, key, &version.id).flag("annotation").query("max-annotation-results", 1);
        match self.client.text(list).await {
            // Amazon's model names the entries, but not the root.
            Ok(list) => {
                Ok(list.contains("<AnnotationEntry").then(|| "its annotations are not kept".to_owned()))
            }
            Err(error) if means_none(&error) => Ok(None),
            Err(error) => match self.explain(key, version, "s3:ListObjectAnnotations", error).await {
                error if error.is_transient() || error == SourceError::Changed => Err(error),
                error => Ok(Some(format!("it may have annotations: {error}"))),
            },
        }
    }

    async fn request_tags(
        &self,
        key: &str,
        version: &SourceVersion,
    ) -> Result<Vec<(String, String)>, SourceError> {
        let set = self.subresource(key, version, TAGGING).await?.into_child("TagSet");
        let mut tags: Vec<(String, String)> =
            set.all("Tag").map(|tag| (tag.field("Key").to_owned(), tag.field("Value").to_owned())).collect();
        tags.sort();
        Ok(tags)
    }

    /// An empty element if the version has no such document.
    async fn subresource(
        &self,
        key: &str,
        version: &SourceVersion,
        names: Subresource,
    ) -> Result<Element, SourceError> {
        let [name, root, permission] = names;
        match self.client.xml(self.request(Method::GET, key, &version.id).flag(name), root).await {
            Ok(document) => Ok(document),
            Err(error) if means_none(&error) => Ok(Element::default()),
            Err(error) => Err(self.explain(key, version, permission, error).await),
        }
    }
}

/// A header in a list entry's `UserMetadata`, where names are in any case; empty if it is missing.
pub(super) fn listed_header<'a>(metadata: &'a Element, name: &str) -> &'a str {
    let found = metadata.children.iter().find(|child| child.name.eq_ignore_ascii_case(name));
    found.map_or("", |child| child.text.as_str())
}

/// Empty texts mean none: MinIO keeps them after a retention was removed.
fn parse_lock([mode, until, hold]: [&str; 3]) -> Option<VersionLock> {
    let retention = match mode.to_ascii_uppercase().as_str() {
        "" if until.is_empty() => None,
        "GOVERNANCE" => Some(Retention { mode: RetentionMode::Governance, until: parse_iso8601(until)? }),
        "COMPLIANCE" => Some(Retention { mode: RetentionMode::Compliance, until: parse_iso8601(until)? }),
        _ => return None,
    };
    let legal_hold = match hold.to_ascii_uppercase().as_str() {
        "" => None,
        "ON" => Some(LegalHold::On),
        "OFF" => Some(LegalHold::Off),
        _ => return None,
    };
    Some(VersionLock { retention, legal_hold })
}
