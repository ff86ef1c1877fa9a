//! The store that import jobs read: the [model](super::model), which changes between their requests and fails a few of them.

use super::model::{CREATED, Change, HIDDEN_KEY, Model, Version};
use crate::oracle::Oracle;
use crate::scenarios::expiry::RULES;
use crate::world::deal::card;
use async_trait::async_trait;
use bytes::Bytes;
use esker_client::Error;
use esker_client::api::import::ImportRequest;
use esker_client::source::{
    Attachments, Configuration, DataStream, Description, KeyStream, KeyVersions, OpenUploads, Product,
    SourceBucket, SourceError, SourceKey, SourceVersion,
};
use esker_env::{Random as _, SeededRandom};
use esker_jobs::{ImportSource, Sources};
use esker_types::{ByteRange, Timestamp};
use futures::future::BoxFuture;
use futures::{StreamExt as _, TryStreamExt as _, stream};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;
use tokio::time::sleep;

/// Only a name: nothing connects to it.
pub(super) const URL: &str = "http://source.invalid";
const VERSIONING: &str = "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>";
const OBJECT_LOCK: &str =
    "<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled></ObjectLockConfiguration>";
const LATENCY_MILLIS_MAX: u64 = 6;
/// How many requests fail. Each costs a job at least half a second.
const ERRORS: u32 = 2;
const PIECE_BYTES: usize = 64 << 10;

/// The source of a simulation. Clones are the same, and it outlives the processes that read it.
#[derive(Clone, Debug)]
pub struct ModelSource {
    state: Arc<Mutex<State>>,
    random: Arc<SeededRandom>,
    oracle: Oracle,
    /// Whether it has random ETags without being a MinIO, so that the operator must accept them (import 9).
    pub(super) has_foreign_etags: bool,
    /// Whether it gets a key that its lists don't show.
    pub(super) hides_key: bool,
}

/// The faults are counted, so that an operator who repeats a command gets through in the end.
#[derive(Debug)]
struct State {
    model: Model,
    /// What writers have yet to do while objects are read.
    changes: Vec<Change>,
    errors: u32,
    damages: Vec<Damage>,
}

/// What happens to a body.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Damage {
    BrokenOff,
    WrongByte,
}

impl ModelSource {
    /// An empty one. It has random numbers of its own, so it changes nothing in a seed that does not use it.
    pub fn new(seed: u64, oracle: Oracle) -> ModelSource {
        let random = SeededRandom::new(!seed);
        let mut model = Model::new(random.fork(), oracle.clone());
        let (has_foreign_etags, hides_key) = (card(seed, "etags") < 3, card(seed, "hidden keys") < 6);
        model.has_random_etags = has_foreign_etags || card(seed, "import") == 2;
        let state = State {
            model,
            changes: Change::ALL.to_vec(),
            errors: ERRORS,
            damages: vec![Damage::BrokenOff, Damage::WrongByte, Damage::BrokenOff],
        };
        ModelSource {
            state: Arc::new(Mutex::new(state)),
            random: Arc::new(random),
            oracle,
            has_foreign_etags,
            hides_key,
        }
    }

    pub(super) fn populate(&self) {
        self.lock().model.populate();
    }

    pub(super) fn append_hidden(&self) {
        self.lock().model.append_hidden();
    }

    /// Makes these changes at once. From then on the source does not change by itself.
    pub(super) fn change(&self, changes: &[Change]) {
        let mut state = self.lock();
        state.changes.clear();
        for change in changes {
            state.model.change(*change);
        }
    }

    /// All versions in the order of a list.
    pub(super) fn snapshot(&self) -> Vec<(&'static str, Version)> {
        self.lock().model.versions()
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Every request takes some time, and may fail.
    async fn request(&self) -> Result<(), SourceError> {
        sleep(Duration::from_millis(self.random.below(LATENCY_MILLIS_MAX))).await;
        let mut state = self.lock();
        if state.errors == 0 || !self.random.chance(1, 40) {
            return Ok(());
        }
        state.errors -= 1;
        self.oracle.saw("source request failed");
        Err(unreachable_source())
    }

    /// A request for a version that was listed. A writer may come first.
    async fn object(&self, key: &str, listed: &SourceVersion) -> Result<Version, SourceError> {
        self.request().await?;
        let mut state = self.lock();
        if self.random.chance(1, 2)
            && let Some(change) = state.changes.pop()
        {
            state.model.change(change);
            self.oracle.saw("source changed during an import");
        }
        let found = state.model.find(key, &listed.id).filter(|version| version.listed == *listed);
        found.cloned().ok_or(SourceError::Changed)
    }

    fn list(&self, is_wanted: impl Fn(&str) -> bool) -> Vec<SourceKey> {
        let all = self.snapshot();
        let keys = all.chunk_by(|one, next| one.0 == next.0).filter(|versions| is_wanted(versions[0].0));
        keys.map(|versions| SourceKey {
            ends_page: false,
            key: versions[0].0.to_owned(),
            versions: KeyVersions::Listed(
                versions.iter().map(|(_, version)| version.listed.clone()).collect(),
            ),
        })
        .collect()
    }

    fn body(&self, data: &[u8]) -> DataStream {
        let damage =
            if !data.is_empty() && self.random.chance(1, 4) { self.lock().damages.pop() } else { None };
        let (mut data, middle) = (data.to_vec(), data.len() / 2);
        match damage {
            Some(Damage::BrokenOff) => data.truncate(middle),
            Some(Damage::WrongByte) => {
                self.oracle.saw("source sent wrong bytes");
                data[middle] ^= 1;
            }
            None => {}
        }
        let mut pieces: Vec<Result<Bytes, SourceError>> =
            data.chunks(PIECE_BYTES).map(|piece| Ok(Bytes::copy_from_slice(piece))).collect();
        if damage == Some(Damage::BrokenOff) {
            self.oracle.saw("source stream broken");
            pieces.push(Err(unreachable_source()));
        }
        stream::iter(pieces).boxed()
    }
}

fn unreachable_source() -> SourceError {
    Error::Unreachable { endpoint: URL.to_owned(), reason: "the connection was reset".to_owned() }.into()
}

impl Sources for ModelSource {
    fn open<'a>(
        &'a self,
        _request: &'a ImportRequest,
        _bucket: &'a str,
    ) -> BoxFuture<'a, Result<ImportSource, SourceError>> {
        Box::pin(async move {
            self.request().await?;
            let is_minio = self.lock().model.has_random_etags && !self.has_foreign_etags;
            let product = if is_minio { Product::Minio } else { Product::Other };
            Ok(ImportSource { bucket: Arc::new(self.clone()), product, status: None })
        })
    }
}

#[async_trait]
impl SourceBucket for ModelSource {
    async fn created(&self) -> Result<Option<Timestamp>, SourceError> {
        self.request().await?;
        Ok(Some(CREATED))
    }

    async fn configuration(&self, kind: Configuration) -> Result<Option<Bytes>, SourceError> {
        self.request().await?;
        let document = match kind {
            Configuration::Versioning => VERSIONING,
            Configuration::ObjectLock => OBJECT_LOCK,
            // Every noncurrent version is overdue, so the rule must never act here (import 2, 7).
            Configuration::Lifecycle => RULES,
            _ => return Ok(None),
        };
        Ok(Some(Bytes::from_static(document.as_bytes())))
    }

    async fn open_uploads(&self) -> Result<OpenUploads, SourceError> {
        self.request().await?;
        Ok(OpenUploads::default())
    }

    fn keys(&self, after: Option<&str>) -> KeyStream {
        let (source, after) = (self.clone(), after.unwrap_or_default().to_owned());
        let listed = async move {
            source.request().await?;
            let keys = source.list(|key| key > after.as_str() && key != HIDDEN_KEY);
            Ok::<_, SourceError>(stream::iter(keys).map(Ok::<SourceKey, SourceError>))
        };
        stream::once(listed).try_flatten().boxed()
    }

    async fn versions(&self, key: &str) -> Result<KeyVersions, SourceError> {
        self.request().await?;
        if key == HIDDEN_KEY {
            let current = self.snapshot().into_iter().find(|(other, _)| *other == key);
            return Ok(KeyVersions::Hidden(current.map(|(_, version)| version.listed)));
        }
        Ok(self
            .list(|other| other == key)
            .pop()
            .map_or(KeyVersions::Listed(Vec::new()), |found| found.versions))
    }

    async fn attachments(&self, key: &str, version: &SourceVersion) -> Result<Attachments, SourceError> {
        Ok(self.object(key, version).await?.description.attachments)
    }

    async fn describe(&self, key: &str, version: &SourceVersion) -> Result<Description, SourceError> {
        Ok(self.object(key, version).await?.description)
    }

    async fn open(
        &self,
        key: &str,
        version: &SourceVersion,
    ) -> Result<(Description, DataStream), SourceError> {
        let found = self.object(key, version).await?;
        let body = self.body(&found.data());
        Ok((found.description, body))
    }

    async fn read(
        &self,
        key: &str,
        version: &SourceVersion,
        range: ByteRange,
    ) -> Result<DataStream, SourceError> {
        let data = self.object(key, version).await?.data();
        let index = |offset: u64| usize::try_from(offset).unwrap_or(usize::MAX);
        Ok(self.body(&data[index(range.first)..=index(range.last)]))
    }

    async fn has_grants(&self, _key: &str, _version: &SourceVersion) -> Result<bool, SourceError> {
        Ok(false)
    }

    async fn is_gone(&self, key: &str, id: &str) -> Result<bool, SourceError> {
        self.request().await?;
        Ok(self.lock().model.find(key, id).is_none())
    }
}
