//! The store that imports read: one bucket in memory, whose keys each have a null version.

use async_trait::async_trait;
use bytes::Bytes;
use esker_client::Error;
use esker_client::api::import::{ImportRequest, ImportStatus};
use esker_client::source::{
    Attachments, Configuration, DataStream, Description, KeyStream, KeyVersions, Obstacle, OpenUploads,
    Product, SourceBucket, SourceEncryption, SourceError, SourceKey, SourceVersion,
};
use esker_jobs::{ImportSource, Sources};
use esker_types::{ByteRange, Timestamp};
use futures::future::BoxFuture;
use futures::{StreamExt as _, stream};
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard};

/// Only a name: nothing connects to it.
pub const URL: &str = "http://source.invalid";

/// Clones are the same store.
#[derive(Clone, Default)]
pub struct FakeSource(Arc<Mutex<Contents>>);

#[derive(Default)]
pub struct Contents {
    pub documents: BTreeMap<Configuration, &'static str>,
    pub keys: BTreeMap<String, SourceVersion>,
    /// The last key of the first page.
    pub page_end: Option<String>,
    /// The key after which each list began.
    pub lists: Vec<Option<String>>,
    /// The bytes of every object.
    pub body: Bytes,
    pub encryption: SourceEncryption,
    /// The tags and the lock of every object.
    pub attachments: Attachments,
    /// Whether reading an object fails with a transient error. Everything else still works.
    pub resets_reads: bool,
    pub is_archived: bool,
    /// What `body` becomes after the next read.
    pub next_body: Option<Bytes>,
    /// Whether the address is switched to the importing cluster when a pass ends.
    pub switches_after_pass: bool,
    pub is_switched: bool,
    /// Runs once, when the keys are listed.
    pub on_list: Option<Box<dyn FnOnce() + Send>>,
}

impl FakeSource {
    pub fn contents(&self) -> MutexGuard<'_, Contents> {
        self.0.lock().unwrap()
    }
}

impl Sources for FakeSource {
    fn open<'a>(
        &'a self,
        request: &'a ImportRequest,
        _: &'a str,
    ) -> BoxFuture<'a, Result<ImportSource, SourceError>> {
        Box::pin(async move {
            let own = ImportStatus { source: Some(request.source.clone()), is_filling: true };
            let status = self.contents().is_switched.then_some(own);
            Ok(ImportSource { bucket: Arc::new(self.clone()), product: Product::Other, status })
        })
    }
}

#[async_trait]
impl SourceBucket for FakeSource {
    async fn created(&self) -> Result<Option<Timestamp>, SourceError> {
        Ok(None)
    }

    async fn configuration(&self, kind: Configuration) -> Result<Option<Bytes>, SourceError> {
        Ok(self.contents().documents.get(&kind).copied().map(Bytes::from))
    }

    async fn open_uploads(&self) -> Result<OpenUploads, SourceError> {
        let mut contents = self.contents();
        contents.is_switched = contents.switches_after_pass;
        Ok(OpenUploads::default())
    }

    fn keys(&self, after: Option<&str>) -> KeyStream {
        let mut contents = self.contents();
        if let Some(hook) = contents.on_list.take() {
            hook();
        }
        contents.lists.push(after.map(str::to_owned));
        let keys = contents.keys.clone().into_iter().filter(|(key, _)| Some(key.as_str()) > after);
        let keys: Vec<Result<SourceKey, SourceError>> = keys
            .map(|(key, version)| {
                let ends_page = contents.page_end.as_ref() == Some(&key);
                Ok(SourceKey { key, versions: KeyVersions::Listed(vec![version]), ends_page })
            })
            .collect();
        stream::iter(keys).boxed()
    }

    async fn versions(&self, key: &str) -> Result<KeyVersions, SourceError> {
        Ok(KeyVersions::Listed(Vec::from_iter(self.contents().keys.get(key).cloned())))
    }

    async fn attachments(&self, _: &str, _: &SourceVersion) -> Result<Attachments, SourceError> {
        Ok(self.contents().attachments.clone())
    }

    async fn describe(&self, _: &str, _: &SourceVersion) -> Result<Description, SourceError> {
        let contents = self.contents();
        if contents.is_archived {
            return Err(SourceError::NotCopyable(Obstacle::Archived));
        }
        let (encryption, attachments) = (contents.encryption, contents.attachments.clone());
        Ok(Description { encryption, attachments, ..Description::default() })
    }

    async fn open(
        &self,
        key: &str,
        version: &SourceVersion,
    ) -> Result<(Description, DataStream), SourceError> {
        let data = self.read(key, version, ByteRange { first: 0, last: version.size - 1 }).await?;
        Ok((self.describe(key, version).await?, data))
    }

    async fn read(&self, _: &str, _: &SourceVersion, range: ByteRange) -> Result<DataStream, SourceError> {
        let mut contents = self.contents();
        if contents.resets_reads {
            let reason = "the connection was reset".to_owned();
            return Err(Error::Unreachable { endpoint: URL.to_owned(), reason }.into());
        }
        let [first, last] = [range.first, range.last].map(|at| usize::try_from(at).unwrap());
        let bytes = contents.body.slice(first..=last);
        if let Some(next) = contents.next_body.take() {
            contents.body = next;
        }
        Ok(stream::iter([Ok::<Bytes, SourceError>(bytes)]).boxed())
    }

    async fn has_grants(&self, _: &str, _: &SourceVersion) -> Result<bool, SourceError> {
        Ok(false)
    }

    async fn is_gone(&self, key: &str, _: &str) -> Result<bool, SourceError> {
        Ok(!self.contents().keys.contains_key(key))
    }
}
