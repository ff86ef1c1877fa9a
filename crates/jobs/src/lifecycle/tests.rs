//! The job against its contract: random versions, rules and days, and after every midnight exactly that is gone which the rules
//! name. What they name is tested where they are.

use super::*;
use bytes::Bytes;
use esker_cluster::topology::Topology;
use esker_env::{Clock as _, ManualClock, SeededRandom};
use esker_index::command::{
    AdjustTime, CommandBody, CreateUpload, DeleteObject, NewData, PutBucketSetting, PutLifecycleWalk,
    PutReplication, PutTags, PutVersioning, RaiseLevel, ReplicationRules, Target,
};
use esker_index::outcome::Outcome;
use esker_index::query::{
    Detail, GetVersion, KeyFilter, ListUploads, ListVersions, SettingKind, VersionEntry,
};
use esker_index::records::LifecycleWalk;
use esker_rpc::testing::{self, MemoryMetadata, sample};
use esker_rpc::{Metadata, MetadataError, Proposal};
use esker_s3::lifecycle::{Action, Below, Content, KeyHistory, TransitionMinimum, VersionFacts};
use esker_s3::xml::read::lifecycle_rules;
use esker_types::{
    BucketId, BucketName, ObjectKey, Sequence, Timestamp, UploadId, VersionId, VersioningState,
};
use proptest::prelude::*;
use std::num::NonZeroU32;
use std::sync::Arc;
use uuid::Uuid;

const GROUP: GroupId = GroupId::DIRECTORY;
const BUCKET: BucketId = BucketId(1);
const DAY: u64 = 10_000_000;

/// Filters and actions of rules.
const RULES: [(&str, &str); 9] = [
    ("", "<Expiration><Days>2</Days></Expiration>"),
    ("<Prefix>a</Prefix>", "<Expiration><Days>1</Days></Expiration>"),
    ("<Prefix>b</Prefix>", "<Expiration><Date>1970-01-01</Date></Expiration>"),
    ("<Tag><Key>k</Key><Value>v</Value></Tag>", "<Expiration><Days>1</Days></Expiration>"),
    ("", "<Expiration><ExpiredObjectDeleteMarker>true</ExpiredObjectDeleteMarker></Expiration>"),
    ("", "<NoncurrentVersionExpiration><NoncurrentDays>1</NoncurrentDays></NoncurrentVersionExpiration>"),
    (
        "",
        "<NoncurrentVersionExpiration><NewerNoncurrentVersions>2</NewerNoncurrentVersions></NoncurrentVersionExpiration>",
    ),
    (
        "<ObjectSizeGreaterThan>1</ObjectSizeGreaterThan>",
        "<NoncurrentVersionExpiration><NoncurrentDays>3</NoncurrentDays><NewerNoncurrentVersions>1</NewerNoncurrentVersions></NoncurrentVersionExpiration>",
    ),
    (
        "",
        "<AbortIncompleteMultipartUpload><DaysAfterInitiation>2</DaysAfterInitiation></AbortIncompleteMultipartUpload>",
    ),
];

fn configuration(chosen: &[usize]) -> LifecycleConfiguration {
    let rule = |at: &usize| {
        let (filter, action) = RULES[*at];
        format!("<Rule><Filter>{filter}</Filter><Status>Enabled</Status>{action}</Rule>")
    };
    let rules: String = chosen.iter().map(rule).collect();
    let document = format!("<LifecycleConfiguration>{rules}</LifecycleConfiguration>");
    let rules = lifecycle_rules(document.as_bytes()).expect("good rules");
    LifecycleConfiguration { rules, transition_minimum: TransitionMinimum::default() }
}

/// A group with one bucket, and the job that looks after it.
struct World {
    clock: Arc<ManualClock>,
    metadata: Arc<MemoryMetadata>,
    job: Lifecycle,
    versioning: VersioningState,
    uploads: u128,
}

impl World {
    async fn new() -> World {
        let clock = Arc::new(ManualClock::new(Timestamp(100 * DAY + 1_000)));
        let metadata = Arc::new(MemoryMetadata::new(clock.clone()));
        let proposer = sample::proposer(metadata.clone(), clock.clone());
        let world = World {
            job: job(proposer),
            clock,
            metadata,
            versioning: VersioningState::Unversioned,
            uploads: 0,
        };
        world.run(RaiseLevel { level: FormatLevel::Three }).await;
        world.run(sample::open_bucket(BUCKET, "bucket")).await;
        world
    }

    async fn run(&self, command: impl Into<CommandBody>) {
        let outcome = self.job.proposer.propose(GROUP, command.into()).await.expect("it answers");
        outcome.expect("it is done");
    }

    async fn configure(&self, rules: &LifecycleConfiguration) {
        let value = Some(Bytes::from(rules.to_stored()));
        self.run(PutBucketSetting { bucket: BUCKET, kind: SettingKind::LIFECYCLE, value, known: None }).await;
    }

    async fn put(&self, key: &str, size: u64) {
        let data = if size == 0 { NewData::Empty } else { NewData::Inline(Bytes::from(vec![0; 3])) };
        self.run(sample::put(target(key), size, data)).await;
    }

    async fn versions(&self) -> Vec<VersionEntry> {
        let query = ListVersions { bucket: BUCKET, filter: KeyFilter::default(), after: None, limit: 9_999 };
        self.job.proposer.ask(GROUP, query).await.expect("it is answered").expect("it exists").entries
    }

    async fn uploads(&self) -> Vec<Timestamp> {
        let query = ListUploads { bucket: BUCKET, filter: KeyFilter::default(), after: None, limit: 999 };
        let page = self.job.proposer.ask(GROUP, query).await.expect("it is answered").expect("it exists");
        page.entries.into_iter().map(|entry| entry.record.initiated).collect()
    }

    async fn tags(&self, entry: &VersionEntry) -> Vec<(String, String)> {
        let (key, version) = (entry.key.clone(), Some(entry.record.id.clone()));
        let query = GetVersion { bucket: BUCKET, key, version, detail: Detail::Attachments };
        self.job.proposer.ask(GROUP, query).await.expect("it is answered").expect("it exists").tags
    }

    /// Rounds until there is nothing to go on with. Between two of them another node takes over.
    async fn work(&mut self) {
        loop {
            self.job.round(&ClusterView::new(Topology::default())).await.expect("nothing is in the way");
            if !self.job.is_behind {
                return;
            }
            self.job = job(self.job.proposer.clone());
        }
    }

    /// What should be there after the rules acted once: keys with the places of versions, none for a new marker.
    async fn expected(&self, rules: &LifecycleConfiguration) -> Vec<Shown> {
        let (now, versions) = (self.clock.now(), self.versions().await);
        let mut expected = Vec::new();
        for versions in versions.chunk_by(|one, other| one.key == other.key) {
            let (mut history, mut left, mut replaces_null) = (KeyHistory::default(), Vec::new(), false);
            let below = if versions.len() > 1 { Below::Versions } else { Below::Nothing };
            for entry in versions {
                let (tags, last_modified) = (self.tags(entry).await, entry.record.last_modified);
                let object = entry.record.object();
                let place = history.next(last_modified, object.is_some(), below);
                let content = object.map_or(Content::Marker, |object| Content::Object {
                    size: object.size,
                    tags: &tags,
                    lock: object.lock,
                });
                let facts = VersionFacts { key: entry.key.as_str(), last_modified, content, place };
                let due = rules.due(&facts, self.job.calendar).filter(|due| due.at <= now);
                let expires = due.is_some_and(|due| due.action == Action::ExpireCurrent);
                if expires && self.versioning != VersioningState::Unversioned {
                    expected.push((entry.key.as_str().to_owned(), None));
                    replaces_null = self.versioning == VersioningState::Suspended;
                    left.push(entry);
                } else if due.is_none() {
                    left.push(entry);
                }
            }
            left.retain(|entry| !replaces_null || entry.record.id != VersionId::Null);
            expected.extend(left.iter().map(|entry| (entry.key.as_str().to_owned(), Some(entry.sequence))));
        }
        expected
    }
}

/// A key, and the place of its version if that was there before.
type Shown = (String, Option<Sequence>);

fn job(proposer: Proposer) -> Lifecycle {
    let calendar = Calendar::with_days_of(NonZeroU32::new(10).expect("not zero"));
    let steps = Steps { page: 4, pages_per_turn: 2 };
    Lifecycle { group: GROUP, proposer, interval: Duration::ZERO, calendar, steps, is_behind: false }
}

fn target(key: &str) -> Target {
    sample::target(BUCKET, key)
}

/// What a client does.
#[derive(Clone, Copy, Debug)]
enum Step {
    Put(usize, u64),
    Delete(usize),
    DeleteVersion(usize),
    Tag(usize),
    BeginUpload(usize),
    Configure(usize),
    Version(VersioningState),
}

const KEYS: [&str; 4] = ["a", "a/b", "b", "c"];

fn steps() -> impl Strategy<Value = Vec<Step>> {
    let key = 0..KEYS.len();
    let step = prop_oneof![
        6 => (key.clone(), 0..4_u64).prop_map(|(key, size)| Step::Put(key, size)),
        2 => key.clone().prop_map(Step::Delete),
        1 => (0..9_usize).prop_map(Step::DeleteVersion),
        1 => (0..9_usize).prop_map(Step::Tag),
        1 => key.prop_map(Step::BeginUpload),
        1 => (0..RULES.len()).prop_map(Step::Configure),
        1 => prop::sample::select(vec![VersioningState::Enabled, VersioningState::Suspended]).prop_map(Step::Version),
    ];
    prop::collection::vec(step, 0..8)
}

async fn take(world: &mut World, step: Step, rules: &mut LifecycleConfiguration) {
    match step {
        Step::Put(key, size) => world.put(KEYS[key], size).await,
        Step::Delete(key) => delete(world, KEYS[key], None).await,
        Step::DeleteVersion(at) => {
            if let Some(entry) = world.versions().await.get(at) {
                delete(world, entry.key.as_str(), Some(entry.record.id.clone())).await;
            }
        }
        Step::Tag(at) => {
            let versions = world.versions().await;
            if let Some(entry) = versions.get(at).filter(|entry| entry.record.object().is_some()) {
                let tags = vec![("k".to_owned(), "v".to_owned())];
                let (target, version) = (target(entry.key.as_str()), Some(entry.record.id.clone()));
                world.run(PutTags { target, version, tags }).await;
            }
        }
        Step::BeginUpload(key) => {
            world.uploads += 1;
            let upload = UploadId(Uuid::from_u128(world.uploads));
            let (target, attachments) = (target(KEYS[key]), Default::default());
            world
                .run(CreateUpload {
                    target,
                    upload,
                    headers: vec![],
                    checksum: None,
                    attachments,
                    condition_headers: None,
                })
                .await;
        }
        Step::Configure(rule) => {
            *rules = configuration(&[rule]);
            world.configure(rules).await;
        }
        Step::Version(state) => {
            world.run(PutVersioning { bucket: BUCKET, state, mfa_delete: None }).await;
            world.versioning = state;
        }
    }
}

async fn delete(world: &World, key: &str, version: Option<VersionId>) {
    world.run(DeleteObject { version, ..sample::delete(target(key)) }).await;
}

async fn live(chosen: Vec<usize>, days: Vec<Vec<Step>>) -> Result<(), TestCaseError> {
    let (mut world, mut rules) = (World::new().await, configuration(&chosen));
    world.configure(&rules).await;
    for (day, steps) in (101..).zip(days) {
        for step in steps {
            world.clock.advance(Duration::from_millis(1));
            take(&mut world, step, &mut rules).await;
        }
        world.clock.jump_to(Timestamp(day * DAY));
        let known = world.versions().await;
        let expected = world.expected(&rules).await;
        let uploads: Vec<Timestamp> = world.uploads().await;
        let stays = |begun: &Timestamp| {
            rules.upload_due("k", *begun, world.job.calendar).is_none_or(|due| due.at > world.clock.now())
        };
        let uploads: Vec<Timestamp> = uploads.into_iter().filter(stays).collect();
        world.work().await;
        let is_known = |entry: &VersionEntry| known.iter().any(|known| known.sequence == entry.sequence);
        let shown =
            |entry: VersionEntry| (entry.key.as_str().to_owned(), is_known(&entry).then_some(entry.sequence));
        let left: Vec<Shown> = world.versions().await.into_iter().map(shown).collect();
        prop_assert_eq!(left, expected, "day {}", day);
        prop_assert_eq!(world.uploads().await, uploads, "day {}", day);
    }
    Ok(())
}

/// A group in which a client takes the tags off the key `a` just before each command.
struct Untagging(Proposer, Arc<MemoryMetadata>);

#[async_trait::async_trait]
impl testing::MetadataDelegate for Untagging {
    fn inner(&self) -> &dyn Metadata {
        &*self.1
    }

    async fn propose(&self, group: GroupId, proposal: Proposal) -> Result<Outcome, MetadataError> {
        let untag = PutTags { target: target("a"), version: None, tags: vec![] };
        self.0.propose(group, untag.into()).await?.expect("the object is still there");
        self.0.propose(group, proposal.body).await
    }
}

#[tokio::test]
async fn an_object_that_loses_its_tag_at_the_last_moment_stays() {
    let (mut world, mut by_tag) = (World::new().await, configuration(&[3]));
    world.configure(&by_tag).await;
    for at in 0..12 {
        world.put(&"a".repeat(at + 1), 0).await;
        take(&mut world, Step::Tag(at), &mut by_tag).await;
    }
    let group = Arc::new(Untagging(world.job.proposer.clone(), world.metadata.clone()));
    world.job = job(Proposer::new(group, world.clock.clone(), Arc::new(SeededRandom::new(2))));
    world.job.steps.page = 100;
    for day in [103, 104] {
        world.clock.jump_to(Timestamp(day * DAY));
        world.work().await;
    }
    let left: Vec<ObjectKey> = world.versions().await.into_iter().map(|entry| entry.key).collect();
    assert_eq!(left, [target("a").key]);
}

// import 12
#[tokio::test]
async fn keys_that_share_a_sequence_are_each_guarded_by_their_own_tags() {
    let world = World::new().await;
    world.put("a", 0).await;
    let first = world.versions().await.remove(0);
    let second = VersionEntry { key: target("b").key, ..first.clone() };
    let (rules, now) = (&configuration(&[3]), Timestamp(200 * DAY));
    let (judge, mut plan) = (
        plan::Judge { rules, calendar: world.job.calendar, now, is_suspended: false, replicated: None },
        plan::Plan::default(),
    );
    for entry in [&first, &second] {
        let tagged = plan::Tagged { entry, tags: vec![("k".to_owned(), "v".to_owned())] };
        judge.plan(&mut plan, &[tagged], &mut plan::Above::default(), Below::Nothing);
    }
    let seen = plan.commands(BUCKET, || 0).into_iter().flat_map(|(_, seen)| seen);
    assert_eq!(seen.map(|seen| seen.target.key).collect::<Vec<_>>(), [first.key, second.key]);
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 200, ..ProptestConfig::default() })]

    // lock-lifecycle 20-24, 30
    #[test]
    fn after_every_midnight_that_is_gone_which_the_rules_name(
        chosen in prop::collection::vec(0..RULES.len(), 1..4),
        days in prop::collection::vec(steps(), 1..8),
    ) {
        let runtime = tokio::runtime::Builder::new_current_thread().build().expect("a runtime");
        runtime.block_on(live(chosen, days))?;
    }
}

#[tokio::test]
async fn versions_on_later_pages_are_removed_when_a_marker_finds_no_room() {
    refuse_a_marker(VersioningState::Enabled).await;
    refuse_a_marker(VersioningState::Suspended).await;
}

#[tokio::test]
async fn markers_that_replace_nothing_have_a_command_of_their_own() {
    let mut world = World::new().await;
    world.configure(&configuration(&[1])).await;
    for (state, key) in [(VersioningState::Enabled, "a"), (VersioningState::Suspended, "a/null")] {
        world.run(PutVersioning { bucket: BUCKET, state, mfa_delete: None }).await;
        world.put(key, 0).await;
    }
    let group = Arc::new(testing::FaultyMetadata::new(world.metadata.clone()));
    group.queue(testing::Call::Propose, [Some(testing::Fault::Refuse(MetadataError::Full))]);
    world.job = job(Proposer::new(group, world.clock.clone(), Arc::new(SeededRandom::new(2))));
    world.clock.jump_to(Timestamp(103 * DAY));
    world.work().await;
    let versions = world.versions().await;
    let left: Vec<_> =
        versions.iter().map(|entry| (entry.key.as_str(), entry.record.object().is_some())).collect();
    assert_eq!(left, [("a", true), ("a/null", false)]);
}

async fn refuse_a_marker(state: VersioningState) {
    let mut world = World::new().await;
    world.configure(&configuration(&[1, 5])).await;
    world.run(PutVersioning { bucket: BUCKET, state: VersioningState::Enabled, mfa_delete: None }).await;
    for key in ["a", "b", "c", "d", "e", "e"] {
        world.put(key, 0).await;
    }
    world.run(PutVersioning { bucket: BUCKET, state, mfa_delete: None }).await;
    let group = Arc::new(testing::FaultyMetadata::new(world.metadata.clone()));
    group.queue(testing::Call::Propose, [Some(testing::Fault::Refuse(MetadataError::Full))]);
    world.job = job(Proposer::new(group, world.clock.clone(), Arc::new(SeededRandom::new(2))));
    for (day, left) in [(103, "abcde"), (104, "aabcde")] {
        world.clock.jump_to(Timestamp(day * DAY));
        world.work().await;
        assert_eq!(world.versions().await.iter().map(|entry| entry.key.as_str()).collect::<String>(), left);
    }
}

// changes 29
#[tokio::test]
async fn a_version_stays_while_it_waits_for_replication() {
    let mut world = World::new().await;
    world.configure(&configuration(&[5])).await;
    world.run(RaiseLevel { level: FormatLevel::Five }).await;
    world.run(PutVersioning { bucket: BUCKET, state: VersioningState::Enabled, mfa_delete: None }).await;
    world.put("a", 0).await;
    let destinations = vec![BucketName::parse("copy").expect("a name")];
    let rules = ReplicationRules { setting: "rules".into(), target: "1:far".into(), destinations };
    world.run(PutReplication { bucket: BUCKET, rules: Some(rules) }).await;
    world.put("a", 1).await;
    world.put("a", 2).await;
    for (day, left) in [(103, 2), (105, 1)] {
        world.clock.jump_to(Timestamp(day * DAY));
        world.work().await;
        assert_eq!(world.versions().await.len(), left, "day {day}");
        world.run(PutReplication { bucket: BUCKET, rules: None }).await;
    }
}

// lock-lifecycle 14
#[tokio::test]
async fn rules_count_the_time_that_a_store_runs_but_not_its_unconfirmed_downtime() {
    let mut world = World::new().await;
    world.run(RaiseLevel { level: FormatLevel::Six }).await;
    world.run(AdjustTime::Tick).await;
    world.configure(&configuration(&[0])).await;
    world.put("a", 0).await;
    for left in [1, 1, 0] {
        world.clock.advance(Duration::from_secs(7 * 86_400));
        world.work().await;
        world.run(AdjustTime::Tick).await;
        world.clock.advance(Duration::from_micros(DAY));
        world.run(AdjustTime::Tick).await;
        world.work().await;
        assert_eq!(world.versions().await.len(), left);
    }
}

#[tokio::test]
async fn a_store_in_the_future_applies_rules_by_the_clock_whenever_its_last_walk_was() {
    for hours in [1, 365 * 24] {
        expire_after_a_walk_in_the_future(Duration::from_secs(hours * 3_600)).await;
    }
}

async fn expire_after_a_walk_in_the_future(lead: Duration) {
    let mut world = World::new().await;
    world.configure(&configuration(&[0])).await;
    world.put("a", 0).await;
    world.clock.advance(lead);
    let query = ListLifecycleBuckets { after: None, limit: 1 };
    let LifecycleBucket { settings, sequence, versions, .. } =
        world.job.proposer.ask(GROUP, query).await.expect("it is answered")[0];
    let walk = LifecycleWalk {
        settings,
        began: world.clock.now(),
        sequence,
        versions,
        next_due: None,
        position: None,
    };
    world.run(PutLifecycleWalk { bucket: BUCKET, walk }).await;
    world.clock.set_local_lag(lead);
    for left in [1, 0] {
        world.work().await;
        assert_eq!(world.versions().await.len(), left);
        world.clock.advance(Duration::from_micros(3 * DAY));
    }
}
