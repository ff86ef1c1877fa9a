//! The metadata layer as one process: the real state machine over rows in memory, without Raft.

use async_trait::async_trait;
use esker_env::{Clock, OsRandom};
use esker_index::command::{
    AssignBucket, ChangeGroup, Command, CommandBody, GroupChange, GroupChoice, RaiseLevel, RegisterNode,
};
use esker_index::keys;
use esker_index::outcome::Outcome;
use esker_index::query::{Answer, Detail, GetVersion, Query};
use esker_index::records::{LossRecord, Record as _};
use esker_index::rows::{MemoryRows, Rows as _};
use esker_rpc::{Metadata, MetadataError, Proposal};
use esker_types::{BucketName, FormatLevel, GroupId, ManifestId, NodeId, NodeInfo, NodeRoles, RequestId};
use std::collections::{BTreeMap, VecDeque};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;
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

/// Everything that was proposed: group, command, whether it was applied here and now.
pub type Proposed = Vec<(GroupId, CommandBody)>;

#[derive(Debug)]
pub struct FakeMetadata {
    clock: Arc<dyn Clock>,
    groups: Mutex<BTreeMap<GroupId, MemoryRows>>,
    faults: Mutex<VecDeque<Option<Fault>>>,
    applied: watch::Sender<Proposed>,
    accepted: Mutex<Vec<CommandBody>>,
    /// Whether anybody answers, and how many questions came meanwhile.
    reached: watch::Sender<bool>,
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
        Arc::new(FakeMetadata {
            clock,
            groups: Mutex::default(),
            faults: Mutex::default(),
            accepted: Mutex::default(),
            applied: watch::Sender::new(Vec::new()),
            reached: watch::Sender::new(true),
            questions: AtomicUsize::new(0),
            bucket_questions: AtomicUsize::new(0),
            polls: watch::Sender::new(()),
            proposals: tokio::sync::Mutex::default(),
            before_read: Mutex::default(),
        })
    }

    /// The next proposals meet these.
    pub fn inject(&self, faults: impl IntoIterator<Item = Fault>) {
        self.faults.lock().unwrap().extend(faults.into_iter().map(Some));
    }

    /// So many proposals succeed, and the one after them meets this.
    pub fn after(&self, proposals: usize, fault: Fault) {
        let mut faults = self.faults.lock().unwrap();
        faults.extend((0..proposals).map(|_| None));
        faults.push_back(Some(fault));
    }

    /// Applies a command between the decision about the next read of an object and the read itself.
    pub fn before_read(&self, command: impl Into<CommandBody>) {
        *self.before_read.lock().unwrap() = Some(command.into());
    }

    /// From now on nobody answers.
    pub fn cut_off(&self) {
        self.reached.send_replace(false);
    }

    /// From now on everybody is answered, those who wait too.
    pub fn heal(&self) {
        self.reached.send_replace(true);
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

    async fn reached(&self) {
        self.reached.subscribe().wait_for(|reached| *reached).await.unwrap();
    }

    /// Raises every bucket's group to the newest format level.
    pub fn raise_level(&self) {
        self.raise_level_to(FormatLevel::NEWEST);
    }

    /// Raises every bucket's group to a format level.
    pub fn raise_level_to(&self, level: FormatLevel) {
        let request = RequestId::from_bytes([!u8::try_from(level.number()).unwrap(); 16]);
        let body = RaiseLevel { level }.into();
        let proposal = Proposal { request, deadline: self.clock.now().plus_millis(1_000), body };
        self.apply(GroupId::DIRECTORY, proposal).unwrap();
    }

    /// Opens a further group, in which a bucket of this name will be created. Raises the format level.
    pub fn reserve_group(&self, bucket: &str) {
        let run = |group, body| {
            let proposal = Proposal::new(body, Duration::from_secs(1), &*self.clock, &OsRandom);
            self.apply(group, proposal).unwrap();
        };
        let (group, node, directory) = (GroupId(1), NodeId(1), GroupId::DIRECTORY);
        for group in [directory, group] {
            run(group, RaiseLevel { level: FormatLevel::NEWEST }.into());
        }
        let (address, zone, host) = Default::default();
        run(
            directory,
            RegisterNode { node, info: NodeInfo { address, roles: NodeRoles::ALL, zone, host, weight: 1 } }
                .into(),
        );
        run(
            directory,
            AssignBucket { name: BucketName::parse(bucket).unwrap(), to: GroupChoice::Own }.into(),
        );
        let report = GroupChange::Report { voters: vec![node], learners: Vec::new() };
        for (epoch, change) in [(0, GroupChange::Plan(vec![node])), (1, report)] {
            run(directory, ChangeGroup { group, epoch, change }.into());
        }
    }

    /// Leaves a manifest as a repair of the index does that found its row gone.
    pub fn lose_manifest(&self, group: GroupId, manifest: ManifestId) {
        let mut groups = self.groups.lock().unwrap();
        let rows = groups.get_mut(&group).unwrap();
        rows.delete(keys::manifest(manifest));
        rows.put(keys::lost_manifest(manifest), LossRecord::ManifestLost.encode(FormatLevel::NEWEST));
    }

    /// What was applied so far.
    pub fn applied(&self) -> Proposed {
        self.applied.borrow().clone()
    }

    /// What was applied and not refused since the last call.
    pub fn take_accepted(&self) -> Vec<CommandBody> {
        std::mem::take(&mut *self.accepted.lock().unwrap())
    }

    /// Waits until something that was applied satisfies `wanted`.
    pub async fn until(&self, wanted: impl Fn(&CommandBody) -> bool) {
        let mut applied = self.applied.subscribe();
        applied.wait_for(|all| all.iter().any(|(_, body)| wanted(body))).await.unwrap();
    }

    /// Waits until more than so many commands were applied.
    pub async fn until_more_than(&self, count: usize) {
        self.applied.subscribe().wait_for(|all| all.len() > count).await.unwrap();
    }

    fn apply(&self, group: GroupId, proposal: Proposal) -> Outcome {
        let command = Command {
            request: proposal.request,
            deadline: proposal.deadline,
            proposed_at: self.clock.now(),
            body: proposal.body,
        };
        // Through its stored form, as a log would.
        let command = Command::decode(command.encode()).unwrap();
        let mut groups = self.groups.lock().unwrap();
        let rows = groups.entry(group).or_default();
        let outcome = esker_index::apply(rows, group, &command).unwrap();
        drop(groups);
        self.accepted.lock().unwrap().extend(outcome.is_ok().then(|| command.body.clone()));
        self.applied.send_modify(|all| all.push((group, command.body)));
        outcome
    }
}

#[async_trait]
impl Metadata for FakeMetadata {
    async fn propose(&self, group: GroupId, proposal: Proposal) -> Result<Outcome, MetadataError> {
        self.reached().await;
        drop(self.proposals.lock().await);
        let fault = self.faults.lock().unwrap().pop_front().flatten();
        match fault {
            None => Ok(self.apply(group, proposal)),
            Some(Fault::Unavailable) => Err(MetadataError::Unavailable("injected".to_owned())),
            Some(Fault::Full) => Err(MetadataError::Full),
            Some(Fault::Lost) => Err(MetadataError::Unknown("injected".to_owned())),
            Some(Fault::AppliedReplyLost) => {
                let _ = self.apply(group, proposal);
                Err(MetadataError::Unknown("injected".to_owned()))
            }
        }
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
        self.reached().await;
        if matches!(query, Query::GetVersion(GetVersion { detail: Detail::Manifest, .. }))
            && let Some(body) = self.before_read.lock().unwrap().take()
        {
            let request = RequestId::from_bytes([0xbe; 16]);
            self.apply(group, Proposal { request, deadline: self.clock.now().plus_millis(1_000), body })
                .unwrap();
        }
        let mut groups = self.groups.lock().unwrap();
        Ok(esker_index::answer(groups.entry(group).or_default(), &query).unwrap())
    }

    fn leads(&self, _: GroupId) -> bool {
        true
    }

    fn level(&self, group: GroupId) -> FormatLevel {
        let mut groups = self.groups.lock().unwrap();
        esker_index::level(groups.entry(group).or_default()).unwrap()
    }
}
