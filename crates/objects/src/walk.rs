//! Walks over a bucket's versions and uploads a page at a time. The position is text, so any node can take the next step.

use crate::handle::Objects;
use crate::route::{Route, no_such_bucket};
use esker_index::query::{
    KeyFilter, ListDirectory, ListKept, ListUploads, ListVersions, UploadEntry, VersionEntry, VersionMarker,
};
use esker_s3::{ErrorCode, S3Error};
use esker_types::{BucketName, FormatLevel, GroupId, Sequence, UploadId, VersionId};
use serde::{Deserialize, Serialize};

/// A pass over a bucket.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum List {
    /// Its unfinished uploads.
    Uploads,
    /// Its versions and delete markers.
    Versions,
    /// Those that are not the newest of their key.
    Noncurrent,
    /// The removed objects that it keeps for snapshots.
    Kept,
}

/// Where the next page begins. Jobs store its text, and released gateways read it.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Position {
    /// The bucket's name.
    pub bucket: String,
    /// The pass.
    pub list: List,
    /// The key and the id of the last entry before it.
    after: Option<(String, Option<String>)>,
}

/// The part of a bucket that is walked.
#[derive(Clone, Copy, Debug)]
pub struct Walk<'a> {
    /// The incarnation. A walk never follows the name to a later one.
    pub route: Route,
    /// Only keys with this prefix.
    pub prefix: &'a str,
    /// Most entries of a page.
    pub limit: usize,
}

impl Position {
    /// The start of a pass.
    pub fn start(bucket: &str, list: List) -> Position {
        Position { bucket: bucket.to_owned(), list, after: None }
    }

    /// Reads what [`Position::to_text`] wrote.
    pub fn parse(text: &str) -> Result<Position, S3Error> {
        let message = "the parameter after is not what the last step returned";
        serde_json::from_str(text).map_err(|_| S3Error::message(ErrorCode::InvalidRequest, message))
    }

    /// The position as text.
    pub fn to_text(&self) -> String {
        serde_json::json!(self).to_string()
    }

    /// The bucket's name, if it is a valid one.
    pub fn bucket_name(&self) -> Result<BucketName, S3Error> {
        BucketName::parse(&self.bucket)
            .map_err(|error| S3Error::message(ErrorCode::InvalidRequest, format!("{}: {error}", self.bucket)))
    }

    /// The position after all versions of a key.
    #[must_use]
    pub fn after_key(&self, key: &str) -> Position {
        self.behind(key.to_owned(), None::<String>)
    }

    fn behind(&self, key: String, id: Option<impl ToString>) -> Position {
        Position { after: Some((key, id.map(|id| id.to_string()))), ..self.clone() }
    }
}

impl Objects {
    /// The start of a pass over the next bucket by name, or over the first.
    pub async fn bucket_after(&self, after: Option<String>, list: List) -> Result<Option<Position>, S3Error> {
        let query = ListDirectory { prefix: String::new(), after, limit: 1 };
        let page = self.metadata.ask(GroupId::DIRECTORY, query).await?;
        Ok(page.entries.first().map(|(name, _)| Position::start(name.as_str(), list)))
    }
}

impl Walk<'_> {
    /// A page of uploads, and where the pass continues.
    pub async fn uploads(
        self,
        objects: &Objects,
        at: &Position,
    ) -> Result<(Vec<UploadEntry>, Option<Position>), S3Error> {
        let after = at.after.clone().map(|(key, id)| (key, id.as_deref().and_then(UploadId::parse)));
        let query =
            ListUploads { bucket: self.route.bucket, filter: self.filter(), after, limit: self.limit };
        let Some(page) = objects.metadata.ask(self.route.group, query).await? else {
            return Err(no_such_bucket(&at.bucket_name()?));
        };
        Ok((page.entries, page.next.map(|(key, id)| at.behind(key, id))))
    }

    /// A page of versions, and where the pass continues.
    pub async fn versions(
        self,
        objects: &Objects,
        at: &Position,
    ) -> Result<(Vec<VersionEntry>, Option<Position>), S3Error> {
        let marker = |(key, id): (String, Option<String>)| VersionMarker {
            key,
            version: id.and_then(|id| VersionId::parse(&id).ok()),
        };
        let after = at.after.clone().map(marker);
        let query =
            ListVersions { bucket: self.route.bucket, filter: self.filter(), after, limit: self.limit };
        let Some(mut page) = objects.metadata.ask(self.route.group, query).await? else {
            return Err(no_such_bucket(&at.bucket_name()?));
        };
        page.entries.retain(|entry| !(at.list == List::Noncurrent && entry.latest));
        Ok((page.entries, page.next.map(|last| at.behind(last.key, last.version))))
    }

    /// A page of all versions whose data a bucket stores: the present ones, and then the kept ones. In this order, one that
    /// becomes kept during the walk is met at least once (snapshots 10). It takes no prefix.
    pub async fn stored_versions(
        self,
        objects: &Objects,
        at: &Position,
    ) -> Result<(Vec<VersionEntry>, Option<Position>), S3Error> {
        let Route { bucket, group } = self.route;
        let mut after = at
            .after
            .clone()
            .map(|(key, made)| (key, Sequence(made.and_then(|it| it.parse().ok()).unwrap_or(0))));
        let (mut entries, mut limit) = (Vec::new(), self.limit);
        if at.list != List::Kept {
            let (present, next) = self.versions(objects, at).await?;
            if next.is_some() || objects.metadata.level(group) < FormatLevel::Five {
                return Ok((present, next));
            }
            // Most buckets keep none, and need no further step.
            (after, limit, entries) = (None, limit.saturating_sub(present.len()), present);
        }
        let kept = Position::start(&at.bucket, List::Kept);
        if limit == 0 {
            return Ok((entries, Some(kept)));
        }
        let Some((page, next)) = objects.metadata.ask(group, ListKept { bucket, after, limit }).await? else {
            return Err(no_such_bucket(&at.bucket_name()?));
        };
        entries.extend(page);
        Ok((entries, next.map(|(key, made)| kept.behind(key, Some(made.0)))))
    }

    fn filter(self) -> KeyFilter {
        KeyFilter { prefix: self.prefix.to_owned(), delimiter: None }
    }
}
