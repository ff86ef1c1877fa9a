//! Further Raft groups: their entries in group 0, and the rows that let features work without group 0.

use crate::support::golden::{answer_at, command, pinned, query, record_at};
use crate::support::requests::{BUCKET, copy, open_bucket, put, version};
use crate::support::rows::Group;
use crate::support::stripes::{cluster, put_coded, stripe_of};
use esker_index::command::{
    AdjustTime, AssignBucket, BanShards, BatchChange, ChangeBatchJob, ChangeGroup, Command, CommandBody,
    CreateBucket, GroupChange, GroupChoice, Guard, HoldGarbage, NewData, NewStripes, OpenBucket, PutObject,
    QuotaShare, RaiseLevel, SetGroupCount, SetNodeState, ShareQuotas, StoredData,
};
use esker_index::keys;
use esker_index::outcome::Refusal;
use esker_index::query::{
    Answer, GetAssignment, GetBatchWindow, GetBucket, GetGroupLoad, GetGroups, GroupLoad, Groups,
    ListAccountQuotas, ListAssignments,
};
use esker_index::records::{
    AccountUsage, Assignment, BatchId, BatchProgress, BatchWindow, BytesElsewhere, GroupCount, GroupEntry,
    GroupPhase, PartSummary, ShardBan,
};
use esker_types::{BucketName, CHUNK_BYTES, DataId, FormatLevel, GroupId, NodeId, NodeState, Timestamp};
use expect_test::expect_file;
use proptest::prelude::*;
use std::collections::BTreeSet;

const FIRST: GroupId = GroupId(1);
const JOB: BatchId = BatchId { account: 7, number: 9 };

fn nodes(numbers: &[u64]) -> Vec<NodeId> {
    numbers.iter().copied().map(NodeId).collect()
}

fn name() -> BucketName {
    BucketName::parse("photos").expect("a name")
}

fn plan(wanted: &[u64]) -> GroupChange {
    GroupChange::Plan(nodes(wanted))
}

fn report(voters: &[u64], learners: &[u64]) -> GroupChange {
    GroupChange::Report { voters: nodes(voters), learners: nodes(learners) }
}

fn change(directory: &mut Group, epoch: u64, change: GroupChange) -> Result<GroupEntry, Refusal> {
    directory.run(ChangeGroup { group: FIRST, epoch, change }.into())?;
    Ok(directory.answer(&GetGroups).get(FIRST).expect("it is listed").clone())
}

fn phase(entry: Result<GroupEntry, Refusal>) -> GroupPhase {
    entry.expect("it is accepted").phase
}

fn assign(directory: &mut Group, to: GroupChoice) -> Result<Option<GroupId>, Refusal> {
    directory.run(AssignBucket { name: name(), to }.into())?;
    Ok(directory.answer(&GetAssignment { name: name() }).map(|it| it.group))
}

/// A further group with an unversioned bucket.
pub(crate) fn further() -> Group {
    let mut group = Group::new(FIRST);
    group.run(RaiseLevel { level: FormatLevel::Five }.into()).expect("the level rises");
    let open = OpenBucket { name: name(), ..open_bucket() };
    group.run(open.into()).expect("it opens");
    group
}

fn five_bytes(key: &str) -> PutObject {
    put(key, NewData::Inline("12345".into()))
}

fn share(quota: Option<u64>, elsewhere: u64) -> CommandBody {
    ShareQuotas { accounts: vec![QuotaShare { owner: "root".into(), quota, elsewhere }] }.into()
}

fn in_parts(sizes: &[u64]) -> PutObject {
    let parts =
        (1..).zip(sizes).map(|(number, &size)| PartSummary { number, size, checksum: None }).collect();
    PutObject { parts, ..five_bytes("key") }
}

// scale 2
#[test]
fn a_group_opens_with_all_its_voters_and_is_never_founded_again() {
    let mut directory = cluster(4);
    assert_eq!(change(&mut directory, 0, plan(&[0, 9])), Err(Refusal::UnfitNode { node: NodeId(9) }));
    assert_eq!(phase(change(&mut directory, 0, plan(&[2, 0, 1]))), GroupPhase::Founding);
    assert_eq!(change(&mut directory, 1, plan(&[3])), Err(Refusal::PreconditionFailed), "a second founder");
    assert_eq!(phase(change(&mut directory, 1, report(&[2], &[0]))), GroupPhase::Growing);
    assert_eq!(phase(change(&mut directory, 1, report(&[0, 1, 2], &[]))), GroupPhase::Open);
    assert_eq!(change(&mut directory, 1, GroupChange::Abandon), Err(Refusal::PreconditionFailed));
    assert_eq!(phase(change(&mut directory, 1, plan(&[3]))), GroupPhase::Open);
}

// scale 2
#[test]
fn the_id_of_an_abandoned_group_is_not_used_again() {
    let mut directory = cluster(1);
    change(&mut directory, 0, plan(&[0])).expect("it is planned");
    let abandoned = change(&mut directory, 1, GroupChange::Abandon).expect("it was not open");
    for epoch in [0, abandoned.epoch] {
        assert_eq!(change(&mut directory, epoch, plan(&[0])), Err(Refusal::PreconditionFailed));
    }
    assert_eq!(assign(&mut directory, GroupChoice::Own), Ok(Some(GroupId(2))));
}

// scale 2
#[test]
fn a_node_stays_a_holder_until_a_report_of_the_current_plan_omits_it() {
    let mut directory = cluster(3);
    change(&mut directory, 0, plan(&[0])).expect("it is planned");
    change(&mut directory, 1, report(&[0], &[])).expect("it opens");
    let mut holders = |epoch, to| change(&mut directory, epoch, to).map(|entry| entry.holders);
    assert_eq!(holders(1, plan(&[1])), Ok(nodes(&[0, 1])));
    assert_eq!(holders(2, plan(&[2])), Ok(nodes(&[0, 1, 2])));
    assert_eq!(holders(2, report(&[0], &[])), Err(Refusal::PreconditionFailed));
    assert_eq!(holders(3, report(&[1], &[0])), Ok(nodes(&[0, 1, 2])));
    assert_eq!(holders(3, report(&[2], &[])), Ok(nodes(&[2])));

    let mut remove = |node| {
        let mut set = |state| directory.run(SetNodeState { node: NodeId(node), state }.into()).map(drop);
        set(NodeState::Draining).and_then(|()| set(NodeState::Removed))
    };
    assert_eq!((remove(0), remove(2)), (Ok(()), Err(Refusal::NodeInUse)));
}

// scale 11
#[test]
fn no_group_opens_during_a_backup() {
    let mut directory = cluster(1);
    change(&mut directory, 0, plan(&[0])).expect("it is planned");
    directory.run(HoldGarbage { holder: 1 }.into()).expect("it is held");
    assert_eq!(phase(change(&mut directory, 1, report(&[0], &[]))), GroupPhase::Growing);
    directory.now = directory.now.plus_millis(HoldGarbage::LIFETIME_MILLIS + 1);
    assert_eq!(phase(change(&mut directory, 1, report(&[0], &[]))), GroupPhase::Open);
}

// scale 25
#[test]
fn a_name_is_assigned_to_one_reserved_group_and_only_before_its_bucket_exists() {
    let mut directory = cluster(1);
    for _ in 0..2 {
        assert_eq!(assign(&mut directory, GroupChoice::Own), Ok(Some(FIRST)));
    }
    assert!(directory.answer(&GetGroups).further.iter().map(|(_, entry)| entry.is_reserved).eq([true]));
    assert_eq!(
        assign(&mut directory, GroupChoice::Group(FIRST)),
        Err(Refusal::PreconditionFailed),
        "it is not open"
    );
    let group = GroupId::DIRECTORY;
    let create = CreateBucket {
        name: name(),
        owner: "root".into(),
        group,
        lock: None,
        settings: vec![],
        origin: None,
    };
    directory.run(create.into()).expect("the name is free");
    assert_eq!(assign(&mut directory, GroupChoice::Own), Err(Refusal::BucketAlreadyExists));
    assert_eq!(assign(&mut directory, GroupChoice::Any), Ok(None));
}

// scale 7
#[test]
fn bytes_in_other_groups_count_towards_a_quota() {
    let mut group = further();
    group.run(five_bytes("a").into()).expect("there is no quota");
    group.run(share(Some(100), 90)).expect("it is told");
    group.run(five_bytes("b").into()).expect("it just fits");
    assert_eq!(group.run(five_bytes("c").into()), Err(Refusal::AccountQuotaExceeded));
    group.run(share(None, 0)).expect("it is told");
    group.run(five_bytes("c").into()).expect("the quota is gone");
    assert_eq!(group.answer(&ListAccountQuotas), []);
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(8))]

    // scale 8
    #[test]
    fn a_task_takes_effect_once_in_a_group_that_lacks_its_job(tasks in prop::collection::vec(0..200u64, 0..200)) {
        let mut group = further();
        group.run(five_bytes("source").into()).expect("it is stored");
        let mut done = BTreeSet::new();
        for task in tasks {
            let is_old = done.last().is_some_and(|last| task + BatchProgress::WINDOW <= *last);
            let expected = if !is_old && done.insert(task) { Ok(()) } else { Err(Refusal::BatchTaskSettled) };
            let body = CommandBody::from(copy("source", &task.to_string())).with(Guard::BatchTask { id: JOB, task });
            prop_assert_eq!(group.run(body).map(drop), expected);
        }
        prop_assert_eq!(group.answer(&GetBucket { bucket: BUCKET }).map(|it| it.versions), Some(1 + done.len() as u64));
    }
}

// scale 9
#[test]
fn a_ban_and_new_shards_on_its_node_exclude_each_other() {
    let coded = |number: u64| {
        let mut stripe = stripe_of("2+1", 0);
        (10 * number..)
            .zip(&mut stripe.shards)
            .for_each(|(id, shard)| shard.data = DataId::shard(id, FIRST, id));
        let stripes = NewStripes { staged_before: 0, stripes: vec![(0, stripe)] };
        CommandBody::from(put_coded("key", DataId::new(number, FIRST, number), CHUNK_BYTES, stripes))
    };
    let (mut group, node) = (further(), NodeId(2));
    group.run(BanShards { node }.into()).expect("it has no shards");
    assert_eq!(group.run(coded(1)), Err(Refusal::UnfitNode { node }));
    group.now = group.now.plus_millis(BanShards::LIFETIME_MILLIS);
    group.run(coded(2)).expect("the ban has ended");
    assert_eq!(group.run(BanShards { node }.into()), Err(Refusal::NodeInUse));

    let mut group = further();
    group.run(RaiseLevel { level: FormatLevel::Six }.into()).expect("the level rises");
    let real = group.now;
    group.now = real.plus_millis(365 * 86_400_000);
    group.run(BanShards { node }.into()).expect("it has no shards");
    group.run(AdjustTime::Confirm(real).into()).expect("the time is set back");
    group.now = real.plus_millis(Command::LIFETIME_MILLIS_MAX);
    assert_eq!(group.run(coded(1)), Err(Refusal::UnfitNode { node }));
    group.now = group.now.plus_millis(BanShards::LIFETIME_MILLIS);
    group.run(coded(2)).expect("a ban from the future lasts no longer");
}

// scale 24
#[test]
fn one_body_keeps_the_parts_of_its_source_if_they_add_up() {
    let mut group = further();
    assert_eq!(group.run(in_parts(&[3, 3]).into()), Err(Refusal::Malformed));
    group.run(in_parts(&[3, 2]).into()).expect("it is stored");
    let found = version(&group, "key", None).found.expect("it exists");
    assert_eq!(found.record.object().map(|object| object.parts), Some(Some(2)));
}

// scale 24
#[test]
fn data_of_another_group_is_refused_and_not_deleted() {
    let stored = |group| {
        CommandBody::from(put("key", NewData::Stored(StoredData::complete(DataId::new(1, group, 1)))))
    };
    let mut group = further();
    assert_eq!(group.run(stored(GroupId(2))), Err(Refusal::Malformed));
    assert_eq!(group.summary().garbage_entries, 0);
    group.run(stored(FIRST)).expect("it is this group's");
}

#[test]
fn the_formats_of_groups_are_golden() {
    const LEVEL: FormatLevel = FormatLevel::Five;
    let (wanted, holders, voters) = (nodes(&[2, 1]), nodes(&[1, 2, 3]), nodes(&[1, 3]));
    let entry = GroupEntry { phase: GroupPhase::Open, is_reserved: true, epoch: 4, wanted, holders, voters };
    let (assignment, window) =
        (Assignment { group: FIRST, is_own: true }, BatchWindow { last: 5, done: 3, at: Timestamp(6) });
    let groups = Groups { count: GroupCount::Auto, further: vec![(FIRST, entry.clone())] };
    let change = |change| command(ChangeGroup { group: FIRST, epoch: 2, change }.into());
    let assign = |to| command(AssignBucket { name: name(), to }.into());
    let answer = |answer| answer_at(LEVEL, answer);
    let all = [
        ("key: entry", keys::group_entry(FIRST)),
        ("key: count", keys::group_count()),
        ("key: assignment", keys::assignment("photos")),
        ("key: bytes elsewhere", keys::bytes_elsewhere("root")),
        ("key: window", keys::batch_window(JOB)),
        ("key: ban", keys::shard_ban(NodeId(2))),
        ("row: entry", record_at(LEVEL, entry)),
        ("row: count", record_at(LEVEL, GroupCount::default())),
        ("row: assignment", record_at(LEVEL, assignment)),
        ("row: bytes elsewhere", record_at(LEVEL, BytesElsewhere(7))),
        ("row: window", record_at(LEVEL, window)),
        ("row: ban", record_at(LEVEL, ShardBan { until: Timestamp(8) })),
        ("command: count", command(SetGroupCount { count: GroupCount::Auto }.into())),
        ("command: plan", change(plan(&[2, 1]))),
        ("command: report", change(report(&[1], &[2]))),
        ("command: abandon", change(GroupChange::Abandon)),
        ("command: clear", assign(GroupChoice::Any)),
        ("command: assign to new", assign(GroupChoice::Own)),
        ("command: assign", assign(GroupChoice::Group(FIRST))),
        ("command: share", command(share(Some(1), 2))),
        ("command: ban", command(BanShards { node: NodeId(2) }.into())),
        ("command: task done", command(ChangeBatchJob { id: JOB, change: BatchChange::TaskDone(3) }.into())),
        ("command: put in parts", command(in_parts(&[3, 2]).into())),
        ("query: groups", query(GetGroups)),
        ("query: assignment", query(GetAssignment { name: name() })),
        ("query: assignments", query(ListAssignments)),
        ("query: load", query(GetGroupLoad)),
        ("query: quotas", query(ListAccountQuotas)),
        ("query: window", query(GetBatchWindow { id: JOB })),
        ("answer: groups", answer(Answer::GetGroups(groups))),
        ("answer: assignment", answer(Answer::GetAssignment(Some(assignment)))),
        ("answer: assignments", answer(Answer::ListAssignments(vec![("photos".into(), assignment)]))),
        ("answer: load", answer(Answer::GetGroupLoad(GroupLoad { buckets: 1, versions: 2, bytes: 3 }))),
        (
            "answer: quotas",
            answer(Answer::ListAccountQuotas(vec![(
                "root".into(),
                AccountUsage { bytes: 2, quota: Some(3) },
                4,
            )])),
        ),
        ("answer: window", answer(Answer::GetBatchWindow(Some(window)))),
    ];
    pinned(&all, &expect_file!["../golden/level-5-groups.txt"]);
}
