//! Walking over uploads and versions a page at a time. The client carries the position, so any gateway can take the next step.

use super::actions::refused;
use crate::core::Core;
use esker_index::command::Rewrap;
use esker_index::query::{
    KeyFilter, ListDirectory, ListUploads, ListVersions, UploadEntry, VersionEntry, VersionMarker,
};
use esker_objects::route::Route;
use esker_s3::S3Error;
use esker_types::{BucketName, GroupId, UploadId, VersionId};
use serde::{Deserialize, Serialize};

/// Entries of one step.
const PAGE: usize = Rewrap::ENVELOPES_MAX;

/// Which list of a bucket is being walked. Uploads come first, so that one that completes meanwhile is met as a version.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum List {
    Uploads,
    Versions,
}

/// Where the next page begins.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct Position {
    pub(super) bucket: String,
    pub(super) list: List,
    /// The key and the id of the last entry before it.
    after: Option<(String, Option<String>)>,
}

/// Entries, and where the same list goes on.
pub(super) struct Page<T> {
    pub(super) route: Route,
    pub(super) entries: Vec<T>,
    pub(super) next: Option<Position>,
}

impl Position {
    pub(super) fn start(bucket: &str, list: List) -> Position {
        Position { bucket: bucket.to_owned(), list, after: None }
    }

    /// The start of the first bucket after this one, or of the first of all.
    pub(super) async fn bucket_after(
        core: &Core,
        after: Option<String>,
    ) -> Result<Option<Position>, S3Error> {
        let query = ListDirectory { prefix: String::new(), after, limit: 1 };
        let page = core.metadata.ask(GroupId::DIRECTORY, query).await?;
        Ok(page.entries.first().map(|(name, _)| Position::start(name.as_str(), List::Uploads)))
    }

    pub(super) fn parse(text: &str) -> Result<Position, S3Error> {
        serde_json::from_str(text)
            .map_err(|_| refused("the parameter after is not what the last step returned".to_owned()))
    }

    pub(super) fn to_text(&self) -> String {
        serde_json::json!(self).to_string()
    }

    pub(super) fn bucket_name(&self) -> Result<BucketName, S3Error> {
        BucketName::parse(&self.bucket).map_err(|error| refused(format!("{}: {error}", self.bucket)))
    }

    pub(super) async fn uploads(&self, core: &Core) -> Result<Page<UploadEntry>, S3Error> {
        let after = self.after.clone().map(|(key, id)| (key, id.as_deref().and_then(UploadId::parse)));
        let question =
            |bucket| ListUploads { bucket, filter: KeyFilter::default(), after: after.clone(), limit: PAGE };
        let (route, page) = core.ask(&self.bucket_name()?, question).await?;
        Ok(Page { route, entries: page.entries, next: page.next.map(|(key, id)| self.behind(key, id)) })
    }

    pub(super) async fn versions(&self, core: &Core) -> Result<Page<VersionEntry>, S3Error> {
        let after = self
            .after
            .clone()
            .map(|(key, id)| VersionMarker { key, version: id.and_then(|id| VersionId::parse(&id).ok()) });
        let question =
            |bucket| ListVersions { bucket, filter: KeyFilter::default(), after: after.clone(), limit: PAGE };
        let (route, page) = core.ask(&self.bucket_name()?, question).await?;
        Ok(Page {
            route,
            entries: page.entries,
            next: page.next.map(|last| self.behind(last.key, last.version)),
        })
    }

    fn behind(&self, key: String, id: Option<impl ToString>) -> Position {
        Position { after: Some((key, id.map(|id| id.to_string()))), ..self.clone() }
    }
}
