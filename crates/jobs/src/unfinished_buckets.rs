//! Buckets whose creation or deletion stopped half-way, because whoever asked for it crashed.

use crate::job::{LeaderJob, Pause};
use esker_cluster::{ClusterView, Interrupted};
use esker_index::command::{ActivateBucket, OpenBucket, PurgeBucket, PutVersioning, RemoveBucket};
use esker_index::outcome::{Done, Refusal, Step};
use esker_index::query::{GetDirectoryEntry, ListUnfinished, Unfinished};
use esker_index::records::DirectoryEntry;
use esker_rpc::Proposer;
use esker_types::{BucketId, BucketName, GroupId, VersioningState};
use futures::future::BoxFuture;
use std::time::Duration;

/// How many buckets one round looks at.
const BUCKETS_PER_ROUND: usize = 100;

/// Finishes creating or deleting a group's buckets.
pub(crate) struct UnfinishedBuckets {
    pub(crate) group: GroupId,
    pub(crate) proposer: Proposer,
    pub(crate) interval: Duration,
    pub(crate) new_buckets: VersioningState,
}

impl LeaderJob for UnfinishedBuckets {
    fn pause(&self, _view: &ClusterView) -> Pause {
        Pause::Interval(self.interval)
    }

    fn round<'a>(&'a mut self, _view: &'a ClusterView) -> BoxFuture<'a, Result<(), Interrupted>> {
        Box::pin(async move {
            let query = ListUnfinished { limit: BUCKETS_PER_ROUND };
            let mut outcome = Ok(());
            for bucket in self.proposer.ask(self.group, query).await? {
                // One bucket's group may be without a majority while the next one's is not.
                outcome = outcome.and(match bucket {
                    Unfinished::Creating { name, entry } => self.open(name, entry).await,
                    Unfinished::Sealed { name, bucket } => self.remove(name, bucket).await,
                });
            }
            outcome
        })
    }
}

impl UnfinishedBuckets {
    /// The client may have got no answer, or that the outcome is unknown. Either way the name is taken, so the bucket
    /// behind it must exist.
    async fn open(&self, name: BucketName, entry: DirectoryEntry) -> Result<(), Interrupted> {
        let query = GetDirectoryEntry { name: name.clone() };
        if self.proposer.ask(GroupId::DIRECTORY, query).await?.as_ref() != Some(&entry) {
            // Since the list was read its client has finished it, and may have chosen another versioning by now.
            return Ok(());
        }
        let DirectoryEntry { id: bucket, group, owner, lock, settings, origin, .. } = entry;
        // With Object Lock it keeps versions from the first moment. An import sets the source's versioning.
        let takes_default = lock.is_none() && origin.is_none();
        let open = OpenBucket { bucket, name: name.clone(), owner, lock, settings, origin }.into();
        let _ = self.proposer.propose(group, open).await??;
        if self.new_buckets != VersioningState::Unversioned && takes_default {
            let keep = PutVersioning { bucket, state: self.new_buckets, mfa_delete: None }.into();
            match self.proposer.propose(group, keep).await? {
                // It was finished and deleted just now.
                Ok(_) | Err(Refusal::NoSuchBucket) => {}
                // Shown without, it would lose what is overwritten.
                Err(refusal) => return Err(refusal.into()),
            }
        }
        let activate = ActivateBucket { name: name.clone(), bucket }.into();
        let _ = self.proposer.propose(GroupId::DIRECTORY, activate).await?;
        tracing::info!(%name, bucket = bucket.0, "finished creating a bucket");
        Ok(())
    }

    async fn remove(&self, name: BucketName, bucket: BucketId) -> Result<(), Interrupted> {
        let give_back = RemoveBucket { name: name.clone(), bucket }.into();
        let _ = self.proposer.propose(GroupId::DIRECTORY, give_back).await?;
        loop {
            match self.proposer.propose(self.group, PurgeBucket { bucket }.into()).await? {
                Ok(Done::Step(Step::More)) => {}
                Ok(_) => break,
                // Only a bucket that is not sealed is refused, and sealing is for good.
                Err(refusal) => {
                    tracing::error!(%name, bucket = bucket.0, %refusal, "can't clean up a deleted bucket");
                    return Ok(());
                }
            }
        }
        tracing::info!(%name, bucket = bucket.0, "cleaned up a deleted bucket");
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use bytes::Bytes;
    use esker_cluster::topology::Topology;
    use esker_env::{Clock, ManualClock};
    use esker_index::command::{CreateBucket, RaiseLevel, SealBucket};
    use esker_index::query::{GetBucket, GetBucketSetting, SettingKind};
    use esker_index::records::DirectoryState;
    use esker_rpc::testing::{MemoryMetadata, sample};
    use esker_types::{FormatLevel, Timestamp};
    use std::sync::Arc;
    use std::sync::atomic::{AtomicUsize, Ordering};

    const GROUP: GroupId = GroupId::DIRECTORY;

    async fn entry(proposer: &Proposer, name: &BucketName) -> Option<DirectoryEntry> {
        proposer.ask(GROUP, GetDirectoryEntry { name: name.clone() }).await.expect("it is answered")
    }

    async fn versioning(proposer: &Proposer, bucket: BucketId) -> VersioningState {
        proposer
            .ask(GROUP, GetBucket { bucket })
            .await
            .expect("it is answered")
            .expect("it exists")
            .versioning
    }

    #[tokio::test]
    async fn a_bucket_is_finished_wherever_its_creation_or_deletion_stopped() {
        let clock = sample::clock();
        let metadata = Arc::new(MemoryMetadata::new(clock.clone()));
        let proposer = sample::proposer(metadata, clock);
        let (interval, new_buckets) = (Duration::from_secs(1), VersioningState::Enabled);
        let mut job = UnfinishedBuckets { group: GROUP, proposer, interval, new_buckets };
        let view = ClusterView::new(Topology::default());
        let name = BucketName::parse("bucket").expect("a good name");
        let raise = RaiseLevel { level: FormatLevel::Three }.into();
        job.proposer.propose(GROUP, raise).await.expect("it answers").expect("the level rises");
        let (kind, tags) = (SettingKind(5), Bytes::from("a=b"));
        let create =
            CreateBucket { settings: vec![(kind, tags.clone())], ..sample::create_bucket("bucket") }.into();
        job.proposer.propose(GROUP, create).await.expect("it answers").expect("the name is free");
        job.round(&view).await.expect("it finishes the bucket");
        let created = entry(&job.proposer, &name).await.expect("the bucket is there");
        assert_eq!(created.state, DirectoryState::Active);
        assert_eq!(versioning(&job.proposer, created.id).await, VersioningState::Enabled);
        let asked = job.proposer.ask(GROUP, GetBucketSetting { bucket: created.id, kind }).await;
        let Ok(Some(setting)) = asked else { panic!("no setting: {asked:?}") };
        assert_eq!(setting.value, Some(tags), "what its client asked for is not lost");

        let suspend =
            PutVersioning { bucket: created.id, state: VersioningState::Suspended, mfa_delete: None }.into();
        job.proposer.propose(GROUP, suspend).await.expect("it answers").expect("the bucket is there");
        let listed = DirectoryEntry { state: DirectoryState::Creating, ..created.clone() };
        job.open(name.clone(), listed).await.expect("there is nothing to do");
        assert_eq!(
            versioning(&job.proposer, created.id).await,
            VersioningState::Suspended,
            "as its client chose"
        );

        let seal = SealBucket { bucket: created.id }.into();
        job.proposer.propose(GROUP, seal).await.expect("it answers").expect("the bucket is empty");
        job.round(&view).await.expect("it removes the bucket");
        assert_eq!(entry(&job.proposer, &name).await, None);
        let left = job.proposer.ask(GROUP, ListUnfinished { limit: 9 }).await;
        assert_eq!(left, Ok(Vec::new()));
    }

    /// Shows a time that is long past when it is read for the `late`-th time, so that one command is refused.
    #[derive(Debug)]
    struct LateOnce {
        clock: ManualClock,
        readings: AtomicUsize,
        late: usize,
    }

    impl Clock for LateOnce {
        fn now(&self) -> Timestamp {
            let is_late = self.readings.fetch_add(1, Ordering::Relaxed) == self.late;
            if is_late { Timestamp(0) } else { self.clock.now() }
        }

        fn monotonic(&self) -> Duration {
            self.clock.monotonic()
        }
    }

    #[tokio::test]
    async fn a_bucket_is_not_shown_before_it_is_open_and_keeps_versions() {
        let (now, name) = (Timestamp::from_millis(1_767_323_045_678), BucketName::parse("bucket"));
        let (name, view) = (name.expect("a good name"), ClusterView::new(Topology::default()));
        // The first command takes the name, the next two open the bucket and turn versioning on.
        for late in [1, 2] {
            let metadata = Arc::new(MemoryMetadata::new(Arc::new(ManualClock::new(now))));
            let clock = LateOnce { clock: ManualClock::new(now), readings: AtomicUsize::new(0), late };
            let proposer = sample::proposer(metadata, Arc::new(clock));
            let (interval, new_buckets) = (Duration::from_secs(1), VersioningState::Enabled);
            let mut job = UnfinishedBuckets { group: GROUP, proposer, interval, new_buckets };
            let create = sample::create_bucket("bucket").into();
            job.proposer.propose(GROUP, create).await.expect("it answers").expect("the name is free");
            let round = job.round(&view).await;
            assert!(matches!(round, Err(Interrupted::Refused(Refusal::Expired))), "{round:?}");
            let state = entry(&job.proposer, &name).await.map(|entry| entry.state);
            assert_eq!(state, Some(DirectoryState::Creating));
            job.round(&view).await.expect("nothing is late any more");
            let state = entry(&job.proposer, &name).await.map(|entry| entry.state);
            assert_eq!(state, Some(DirectoryState::Active));
        }
    }
}
