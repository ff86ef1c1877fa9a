//! What the S3 API tells of a bucket's versions.

use crate::iam::{IamError, client, text_of};
use crate::profile::Reach;
use crate::s3_client::S3Client;
use esker_s3::encoding::{encode, encode_path};
use esker_s3::lifecycle::{Below, KeyHistory, LifecycleConfiguration, Place, TransitionMinimum};
use esker_s3::tags::Tagged;
use esker_s3::times::parse_iso8601;
use esker_s3::xml::Element;
use esker_s3::xml::read::{legal_hold, lifecycle_rules, retention, tagging};
use esker_types::{Timestamp, VersionLock};
use hyper::{Method, StatusCode};
use serde::Deserialize;
use std::collections::VecDeque;

/// A store, as an S3 client sees it.
pub(super) struct Store {
    client: S3Client,
}

/// Whether a bucket keeps versions, and can lock them.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct BucketState {
    pub(super) is_versioned: bool,
    pub(super) has_lock: bool,
}

/// A version as a list shows it.
#[derive(Clone, Debug)]
pub(super) struct Version {
    pub(super) key: String,
    pub(super) id: String,
    pub(super) made: Timestamp,
    /// None for a delete marker.
    pub(super) size: Option<u64>,
}

/// An undo job that keeps versions of a key from lifecycle rules.
#[derive(Debug, Deserialize)]
pub(super) struct Hold {
    pub(super) job: u64,
    pub(super) state: String,
    /// None until the job has ended.
    pub(super) until: Option<String>,
    pub(super) versions: Vec<String>,
}

fn unreadable(text: &str) -> IamError {
    IamError::Unreadable(text.chars().take(200).collect())
}

impl Store {
    pub(super) fn new(reach: Reach) -> Result<Store, IamError> {
        Ok(Store { client: client(reach)? })
    }

    /// Gets a document; none if the store says that there is no such thing, but not if the bucket is missing.
    async fn get(&self, path: &str) -> Result<Option<String>, IamError> {
        self.request(Method::GET, path).await
    }

    async fn request(&self, method: Method, path: &str) -> Result<Option<String>, IamError> {
        let unreachable = |why: String| IamError::Unreachable { endpoint: self.client.endpoint(), why };
        let (status, text) = self.client.request(method, path, None).await.map_err(unreachable)?;
        if status == StatusCode::OK {
            return Ok(Some(text));
        }
        let error = Element::parse_reply(text.as_bytes(), "Error").map_err(|_| unreadable(&text))?;
        match status {
            StatusCode::NOT_FOUND if text_of(&error, "Code") != "NoSuchBucket" => Ok(None),
            _ => Err(IamError::refused(&error)),
        }
    }

    async fn needed(&self, path: &str) -> Result<String, IamError> {
        self.get(path).await?.ok_or_else(|| unreadable("404"))
    }

    pub(super) async fn rules(&self, bucket: &str) -> Result<Option<LifecycleConfiguration>, IamError> {
        let Some(text) = self.get(&format!("/{}?lifecycle", encode(bucket))).await? else { return Ok(None) };
        let rules = lifecycle_rules(text.as_bytes()).map_err(|_| unreadable(&text))?;
        Ok(Some(LifecycleConfiguration { rules, transition_minimum: TransitionMinimum::default() }))
    }

    /// Makes a bucket's rules `paused` or `running`.
    pub(super) async fn set_lifecycle(&self, bucket: &str, state: &str) -> Result<(), IamError> {
        let path = format!("/{}?esker-history&rules={state}", encode(bucket));
        self.request(Method::POST, &path).await?.map(drop).ok_or_else(|| unreadable("404"))
    }

    /// Whether a bucket's rules are paused. A store that can't tell can't pause them.
    pub(super) async fn is_paused(&self, bucket: &str) -> bool {
        let text = self.needed(&format!("/{}?esker-history", encode(bucket))).await.unwrap_or_default();
        serde_json::from_str::<serde_json::Value>(&text).is_ok_and(|history| history["lifecycle"] == "paused")
    }

    /// The undo jobs that hold versions of a key; none if the store is too old to report them.
    pub(super) async fn holds(&self, bucket: &str, key: &str) -> Result<Vec<Hold>, IamError> {
        let path = format!("/{}?esker-jobs&holds&prefix={}", encode(bucket), encode(key));
        let text = match self.needed(&path).await {
            Err(IamError::Refused { code, .. }) if code == "NotImplemented" => return Ok(Vec::new()),
            text => text?,
        };
        // Earlier releases answer with a list of jobs, or of objects.
        match serde_json::from_str::<serde_json::Value>(&text).unwrap_or_default().get("holds") {
            Some(holds) => Vec::deserialize(holds).map_err(|_| unreadable(&text)),
            None => Ok(Vec::new()),
        }
    }

    pub(super) async fn state(&self, bucket: &str) -> Result<BucketState, IamError> {
        let versioning = self.needed(&format!("/{}?versioning", encode(bucket))).await?;
        let has_lock = self.get(&format!("/{}?object-lock", encode(bucket))).await?.is_some();
        Ok(BucketState { is_versioned: versioning.contains("<Status>"), has_lock })
    }

    fn version_path(bucket: &str, version: &Version, subresource: &str) -> String {
        let (bucket, key) = (encode(bucket), encode_path(&version.key));
        format!("/{bucket}/{key}?{subresource}&versionId={}", encode(&version.id))
    }

    pub(super) async fn tags(&self, bucket: &str, of: &Version) -> Result<Vec<(String, String)>, IamError> {
        // None: it went since it was listed.
        let Some(text) = self.get(&Store::version_path(bucket, of, "tagging")).await? else {
            return Ok(Vec::new());
        };
        let tags = tagging(text.as_bytes(), Tagged::Object).map_err(|_| unreadable(&text))?;
        Ok(tags.tags().to_vec())
    }

    /// What keeps a version from being removed.
    pub(super) async fn lock(&self, bucket: &str, of: &Version) -> Result<VersionLock, IamError> {
        let mut lock = VersionLock::default();
        if let Some(text) = self.get(&Store::version_path(bucket, of, "retention")).await? {
            lock.retention = retention(text.as_bytes()).map_err(|_| unreadable(&text))?;
        }
        if let Some(text) = self.get(&Store::version_path(bucket, of, "legal-hold")).await? {
            lock.legal_hold = Some(legal_hold(text.as_bytes()).map_err(|_| unreadable(&text))?);
        }
        Ok(lock)
    }

    /// The versions of all keys that begin so.
    pub(super) fn versions<'a>(&'a self, bucket: &'a str, prefix: &'a str) -> Versions<'a> {
        let first = Some(String::new());
        Versions {
            store: self,
            bucket,
            prefix,
            page: VecDeque::new(),
            next: first,
            key: String::new(),
            history: KeyHistory::default(),
        }
    }
}

/// Versions in the order of a list, which is read page by page.
pub(super) struct Versions<'a> {
    store: &'a Store,
    bucket: &'a str,
    prefix: &'a str,
    page: VecDeque<Version>,
    /// Where the next page begins, as the end of a query; none if there is none.
    next: Option<String>,
    /// The key of the last version, and what was seen of it.
    key: String,
    history: KeyHistory,
}

impl Versions<'_> {
    /// The next version, and where it stands.
    pub(super) async fn next(&mut self) -> Result<Option<(Version, Place)>, IamError> {
        // The one behind it says whether it is its key's last.
        while self.page.len() < 2 && self.next.is_some() {
            self.read_page().await?;
        }
        let Some(version) = self.page.pop_front() else { return Ok(None) };
        if version.key != self.key {
            (self.key, self.history) = (version.key.clone(), KeyHistory::default());
        }
        let has_older = self.page.front().is_some_and(|next| next.key == version.key);
        let below = if has_older { Below::Versions } else { Below::Nothing };
        let place = self.history.next(version.made, version.size.is_some(), below);
        Ok(Some((version, place)))
    }

    async fn read_page(&mut self) -> Result<(), IamError> {
        let after = self.next.take().unwrap_or_default();
        let path = format!("/{}?versions&prefix={}{after}", encode(self.bucket), encode(self.prefix));
        let text = self.store.needed(&path).await?;
        let root =
            Element::parse_reply(text.as_bytes(), "ListVersionsResult").map_err(|_| unreadable(&text))?;
        for entry in &root.children {
            let size = match entry.name.as_str() {
                "Version" => Some(text_of(entry, "Size").parse().map_err(|_| unreadable(&text))?),
                "DeleteMarker" => None,
                _ => continue,
            };
            let made = parse_iso8601(&text_of(entry, "LastModified")).ok_or_else(|| unreadable(&text))?;
            self.page.push_back(Version {
                key: text_of(entry, "Key"),
                id: text_of(entry, "VersionId"),
                made,
                size,
            });
        }
        if text_of(&root, "IsTruncated") == "true" {
            let (key, version) = (text_of(&root, "NextKeyMarker"), text_of(&root, "NextVersionIdMarker"));
            self.next = Some(format!("&key-marker={}&version-id-marker={}", encode(&key), encode(&version)));
        }
        Ok(())
    }
}
