//! The real write path of `objects` in a process of its own, which a test can stall or cut off from the index.

use super::TokioClock;
use super::index::{Index, Seat};
use super::world::Wires;
use async_trait::async_trait;
use bytes::Bytes;
use esker_cluster::ReplicatedStore;
use esker_env::SeededRandom;
use esker_index::command::{CommandBody, ErasureCommand};
use esker_index::outcome::{Outcome, Written};
use esker_index::records::{Attachments, StripeRecord};
use esker_objects::data::{CopyDigests, Source};
use esker_objects::find_version::Wanted;
use esker_objects::identities::NoIdentityKey;
use esker_objects::route::BucketRef;
use esker_objects::write::{DEFAULT_CHECKSUM, NewVersion};
use esker_objects::{Components, Objects, Settings};
use esker_rpc::testing::{self, Faulty};
use esker_rpc::{
    BlobBody, BlobInfo, BlobReader, BlobStore, Metadata, MetadataError, Proposal, PutHint, StorageError,
    StoredBlob, Unconfirmed,
};
use esker_s3::S3Error;
use esker_s3::request::ObjectHeaders;
use esker_types::{BlobId, BucketName, ByteRange, GroupId, ObjectKey, WriteCondition};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;
use tokio::sync::mpsc;
use tokio::task::JoinHandle;

pub struct Gateway {
    objects: Arc<Objects>,
    pub link: Arc<Link>,
    pub blobs: Arc<Blobs>,
}

/// The gateway's way to the index.
pub struct Link {
    pub seat: Arc<Seat>,
    /// The way of `StageStripes` commands.
    pub staging: Faulty<Seat, MetadataError>,
    /// Every try of every command.
    pub proposals: Mutex<Vec<Proposal>>,
}

/// The gateway's blob store.
pub struct Blobs {
    store: ReplicatedStore,
    /// How long the process stalls after it has stored its next blob.
    pub stall: Mutex<Duration>,
    pub read_backs: AtomicUsize,
}

/// A PUT whose body the test sends. Dropping it is like a client that hangs up.
pub struct Upload {
    body: Option<mpsc::Sender<Result<Bytes, S3Error>>>,
    sent: Vec<u8>,
    task: JoinHandle<Result<Written, S3Error>>,
}

struct Body(mpsc::Receiver<Result<Bytes, S3Error>>);

impl Source for Body {
    async fn next(&mut self) -> Result<Option<Bytes>, S3Error> {
        self.0.recv().await.transpose()
    }
}

fn names() -> (BucketName, ObjectKey) {
    (BucketName::parse("bucket").unwrap(), ObjectKey::parse("key").unwrap())
}

impl Gateway {
    pub(super) fn new(index: &Arc<Index>, wires: &Arc<Wires>, clock: &Arc<TokioClock>) -> Gateway {
        let seat = Arc::new(Seat { index: Arc::clone(index), node: None });
        let link = Arc::new(Link { staging: Faulty::new(seat.clone()), seat, proposals: Mutex::default() });
        let random = Arc::new(SeededRandom::new(77));
        let store = wires.store(link.clone(), clock.clone(), random.clone());
        let blobs = Arc::new(Blobs { store, stall: Mutex::default(), read_backs: AtomicUsize::new(0) });
        let components = Components {
            metadata: link.clone(),
            storage: blobs.clone(),
            identity_keys: Arc::new(NoIdentityKey),
            clock: clock.clone(),
            random,
        };
        Gateway { objects: Arc::new(Objects::new(components, Settings::default())), link, blobs }
    }

    /// Begins to write the only key.
    pub fn put(&self, condition: WriteCondition) -> Upload {
        let (objects, (sender, body)) = (Arc::clone(&self.objects), mpsc::channel(1));
        let task = tokio::spawn(async move {
            let (bucket, key) = names();
            let new = NewVersion {
                bucket: &bucket,
                route: objects.fresh_route(&bucket).await?,
                key: &key,
                headers: &ObjectHeaders::default(),
                condition: &condition,
                attachments: &Attachments::default(),
                encryption: None,
            };
            let mut body = objects.pipeline(Body(body), CopyDigests::new(DEFAULT_CHECKSUM));
            objects.put(new, &mut body, std::convert::identity).await
        });
        Upload { body: Some(sender), sent: Vec::new(), task }
    }

    /// Reads the only key.
    pub async fn get(&self) -> Result<Vec<u8>, S3Error> {
        let (bucket, key) = names();
        let detail = esker_index::query::Detail::Manifest;
        let wanted = Wanted { bucket: &BucketRef::by_name(&bucket), key: &key, version: None, detail };
        let mut object = self.objects.find_unchecked(wanted).await?.for_read(&key)?;
        let whole = ByteRange::whole(object.record.size);
        let (mut reader, mut bytes) = (self.objects.read(&mut object, None, whole).await?, Vec::new());
        while let Some(piece) = reader.next().await? {
            bytes.extend_from_slice(&piece);
        }
        Ok(bytes)
    }

    /// All tries of `StageStripes` commands so far.
    pub fn stagings(&self) -> Vec<Proposal> {
        self.link.proposals.lock().unwrap().iter().filter(|proposal| stages(proposal)).cloned().collect()
    }
}

fn stages(proposal: &Proposal) -> bool {
    matches!(proposal.body, CommandBody::Erasure(ErasureCommand::StageStripes(_)))
}

impl Upload {
    /// Sends so many mebibytes, no two of them the same. The write path holds back the last one until more follows.
    pub async fn send(&mut self, mebibytes: usize) {
        for _ in 0..mebibytes {
            let piece = Bytes::from(vec![u8::try_from(self.sent.len() >> 20).unwrap(); 1 << 20]);
            self.sent.extend_from_slice(&piece);
            // An upload that has failed takes no more.
            let _ = self.body.as_ref().unwrap().send(Ok(piece)).await;
        }
    }

    /// Lets the body fail.
    pub async fn fail(&self, error: S3Error) {
        self.body.as_ref().unwrap().send(Err(error)).await.unwrap();
    }

    /// Ends the body. Returns all its bytes if the version was written.
    pub async fn finish(mut self) -> Result<Vec<u8>, S3Error> {
        self.body = None;
        (&mut self.task).await.unwrap().map(|_| std::mem::take(&mut self.sent))
    }
}

impl Drop for Upload {
    fn drop(&mut self) {
        self.task.abort();
    }
}

#[async_trait]
impl testing::MetadataDelegate for Link {
    fn inner(&self) -> &dyn Metadata {
        &*self.seat
    }

    async fn propose(&self, group: GroupId, proposal: Proposal) -> Result<Outcome, MetadataError> {
        self.proposals.lock().unwrap().push(proposal.clone());
        let way: &dyn Metadata = if stages(&proposal) { &self.staging } else { self.inner() };
        way.propose(group, proposal).await
    }
}

#[async_trait]
impl BlobStore for Blobs {
    async fn put(&self, blob: BlobId, hint: PutHint, body: BlobBody) -> Result<StoredBlob, StorageError> {
        let stored = self.store.put(blob, hint, body).await;
        let stall = std::mem::take(&mut *self.stall.lock().unwrap());
        if !stall.is_zero() {
            // sleep: the stall
            tokio::time::sleep(stall).await;
        }
        stored
    }

    async fn confirm(&self, blob: BlobId, stripe: &StripeRecord) -> Result<(), StorageError> {
        self.read_backs.fetch_add(1, Ordering::SeqCst);
        self.store.confirm(blob, stripe).await
    }

    async fn get(&self, blob: BlobInfo, range: ByteRange) -> Result<BlobReader, StorageError> {
        self.store.get(blob, range).await
    }

    async fn delete(&self, blobs: &[BlobId]) -> Result<Vec<Unconfirmed>, StorageError> {
        self.store.delete(blobs).await
    }
}
