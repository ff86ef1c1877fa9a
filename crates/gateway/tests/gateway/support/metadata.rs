//! The metadata layer as one process: the real state machine over rows in memory, without Raft.

use async_trait::async_trait;
use esker_env::Clock;
use esker_index::command::{
    AssignBucket, ChangeGroup, CommandBody, DataCommand, GroupChange, GroupChoice, RaiseLevel, RegisterNode,
};
use esker_index::keys;
use esker_index::outcome::Outcome;
use esker_index::query::{Answer, Detail, GetVersion, Query};
use esker_index::records::{LossRecord, Record as _};
use esker_index::rows::Rows as _;
use esker_rpc::testing::{self, Call, FaultyMetadata, MemoryMetadata, sample};
use esker_rpc::{Metadata, MetadataError, Proposal};
use esker_types::{BucketName, FormatLevel, GroupId, ManifestId, NodeId};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex};
use tokio::sync::watch;

/// What happens to a proposal.
#[derive(Clone, Copy, Debug)]
pub enum Fault {
    /// There is no leader.
    Unavailable,
    /// The disk is full.
    Full,
    /// It is applied, but the reply is lost.
    AppliedReplyLost,
    /// It is neither applied nor answered.
    Lost,
}

impl Fault {
    fn injected(self) -> testing::Fault<MetadataError> {
        let why = "injected".to_owned();
        match self {
            Fault::Unavailable => testing::Fault::Refuse(MetadataError::Unavailable(why)),
            Fault::Full => testing::Fault::Refuse(MetadataError::Full),
            Fault::AppliedReplyLost => testing::Fault::LoseReply(MetadataError::Unknown(why)),
            Fault::Lost => testing::Fault::Refuse(MetadataError::Unknown(why)),
        }
    }
}

/// Whether a command gives up data that was stored.
pub fn is_discard(body: &CommandBody) -> bool {
    matches!(body, CommandBody::Data(DataCommand::Discard(_)))
}

pub struct FakeMetadata {
    index: FaultyMetadata,
    /// How much of the log `take_accepted` has returned.
    taken: AtomicUsize,
    questions: AtomicUsize,
    bucket_questions: AtomicUsize,
    /// Changes with each query that asks to wait for a change.
    polls: watch::Sender<()>,
    /// Applied right before a client's object is read.
    before_read: Mutex<Option<CommandBody>>,
    /// Proposals wait while it is locked; questions don't.
    pub proposals: tokio::sync::Mutex<()>,
}

impl FakeMetadata {
    pub fn new(clock: Arc<dyn Clock>) -> Arc<FakeMetadata> {
        let index = FaultyMetadata::new(Arc::new(MemoryMetadata::new(clock)));
        let (taken, questions, bucket_questions, polls, before_read, proposals) = Default::default();
        Arc::new(FakeMetadata { index, taken, questions, bucket_questions, polls, before_read, proposals })
    }

    /// The next proposals meet these.
    pub fn inject(&self, faults: impl IntoIterator<Item = Fault>) {
        self.index.queue(Call::Propose, faults.into_iter().map(Fault::injected).map(Some));
    }

    /// So many proposals succeed, and the one after them meets this.
    pub fn after(&self, proposals: usize, fault: Fault) {
        self.index.queue(Call::Propose, (0..proposals).map(|_| None).chain([Some(fault.injected())]));
    }

    /// Applies a command between the decision about the next read of an object and the read itself.
    pub fn before_read(&self, command: impl Into<CommandBody>) {
        *self.before_read.lock().unwrap() = Some(command.into());
    }

    /// From now on nobody answers.
    pub fn cut_off(&self) {
        self.index.set_all(&testing::Fault::Stall(0));
    }

    /// From now on everybody is answered, those who wait too.
    pub fn heal(&self) {
        self.index.release();
    }

    /// The questions of clients so far: all but those of a gateway that looks for jobs, or whether it is still cut off.
    pub fn questions(&self) -> usize {
        self.questions.load(Ordering::Relaxed)
    }

    /// Those about a bucket and its configuration.
    pub fn bucket_questions(&self) -> usize {
        self.bucket_questions.load(Ordering::Relaxed)
    }

    /// Waits for the next query of a long poll or a watch. They are not held here, so they come every few milliseconds.
    pub async fn until_polled(&self) {
        self.polls.subscribe().changed().await.unwrap();
    }

    /// Raises every bucket's group to the newest format level.
    pub fn raise_level(&self) {
        self.raise_level_to(FormatLevel::NEWEST);
    }

    /// Raises every bucket's group to a format level.
    pub fn raise_level_to(&self, level: FormatLevel) {
        self.index.raise_level_to(level);
    }

    /// Applies a command to group 0.
    pub fn apply(&self, command: impl Into<CommandBody>) {
        self.index.apply(GroupId::DIRECTORY, command.into()).unwrap();
    }

    /// Opens a further group, in which a bucket of this name will be created. Raises the format level.
    pub fn reserve_group(&self, bucket: &str) {
        let run = |group, body| drop(self.index.apply(group, body).unwrap());
        let (group, node, directory) = (GroupId(1), NodeId(1), GroupId::DIRECTORY);
        for group in [directory, group] {
            run(group, RaiseLevel { level: FormatLevel::NEWEST }.into());
        }
        run(directory, RegisterNode { node, info: sample::node_info("", "") }.into());
        let name = BucketName::parse(bucket).unwrap();
        run(directory, AssignBucket { name, to: GroupChoice::Own }.into());
        let report = GroupChange::Report { voters: vec![node], learners: Vec::new() };
        for (epoch, change) in [(0, GroupChange::Plan(vec![node])), (1, report)] {
            run(directory, ChangeGroup { group, epoch, change }.into());
        }
    }

    /// Leaves a manifest as a repair of the index does that found its row gone.
    pub fn lose_manifest(&self, group: GroupId, manifest: ManifestId) {
        let mut groups = self.index.rows();
        let rows = groups.get_mut(&group).unwrap();
        rows.delete(keys::manifest(manifest));
        rows.put(keys::lost_manifest(manifest), LossRecord::ManifestLost.encode(FormatLevel::NEWEST));
    }

    /// What was applied so far.
    pub fn applied(&self) -> Vec<(GroupId, CommandBody)> {
        self.index.log.borrow().iter().map(|(group, body, _)| (*group, body.clone())).collect()
    }

    /// What was applied and not refused since the last call.
    pub fn take_accepted(&self) -> Vec<CommandBody> {
        let log = self.index.log.borrow();
        let new = &log[self.taken.swap(log.len(), Ordering::Relaxed)..];
        new.iter().filter(|(.., accepted)| *accepted).map(|(_, body, _)| body.clone()).collect()
    }

    /// Waits until something that was applied satisfies `wanted`.
    pub async fn until(&self, wanted: impl Fn(&CommandBody) -> bool) {
        let mut applied = self.index.log.subscribe();
        applied.wait_for(|all| all.iter().any(|(_, body, _)| wanted(body))).await.unwrap();
    }

    /// Waits until more than so many commands were applied.
    pub async fn until_more_than(&self, count: usize) {
        self.index.log.subscribe().wait_for(|all| all.len() > count).await.unwrap();
    }
}

#[async_trait]
impl testing::MetadataDelegate for FakeMetadata {
    fn inner(&self) -> &dyn Metadata {
        &self.index
    }

    async fn propose(&self, group: GroupId, proposal: Proposal) -> Result<Outcome, MetadataError> {
        drop(self.proposals.lock().await);
        self.inner().propose(group, proposal).await
    }

    async fn query(&self, group: GroupId, query: Query) -> Result<Answer, MetadataError> {
        let is_upkeep = matches!(
            query,
            Query::GetTopology(_)
                | Query::ListRunningUndos(_)
                | Query::ListJobs(_)
                | Query::ListDueBatchJobs(_)
        );
        self.questions.fetch_add(usize::from(!is_upkeep), Ordering::Relaxed);
        let is_about_bucket = matches!(query, Query::GetBucket(_) | Query::GetBucketSetting(_));
        self.bucket_questions.fetch_add(usize::from(is_about_bucket), Ordering::Relaxed);
        if query.awaited_row().is_some() {
            self.polls.send_replace(());
        }
        if matches!(query, Query::GetVersion(GetVersion { detail: Detail::Manifest, .. }))
            && let Some(body) = self.before_read.lock().unwrap().take()
        {
            self.index.apply(group, body).unwrap();
        }
        self.inner().query(group, query).await
    }
}
