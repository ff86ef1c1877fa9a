//! Targets of both kinds, and the limits of queues.

mod model;

use crate::support::deliveries::{
    HOOK, QUEUE, create_queue, external, on_queue, on_target, queue, receive, send,
};
use crate::support::requests::group_at;
use crate::support::rows::Group;
use esker_index::command::{
    ChangeQueue, ChangeTarget, Command, CommandBody, QueueChange, SweepQueues, TargetChange,
};
use esker_index::keys;
use esker_index::outcome::{Done, Refusal};
use esker_index::query::GetTarget;
use esker_index::records::{
    MessageRecord, QueueAttributes, QueueRecord, Receipt, Record as _, TargetKind, TargetOptions,
    TargetRecord,
};
use esker_index::rows::Rows as _;
use esker_types::{FormatLevel, RequestId, VersioningState};
use uuid::Uuid;

fn with_queue() -> Group {
    let mut group = group_at(FormatLevel::Five, VersioningState::Unversioned);
    group.run(create_queue(QUEUE)).expect("it is created");
    group
}

// changes 11, 12
#[test]
fn a_command_for_one_kind_of_target_never_changes_the_other() {
    let mut group = with_queue();
    let (created, add) = (group.now, TargetChange::Add(external("one")));
    group.run(on_target(HOOK, add.clone())).expect("it is added");
    let replace = TargetChange::Replace(external("two"));
    for taken in
        [on_target(HOOK, add), create_queue(HOOK), create_queue(QUEUE), on_target(QUEUE, replace.clone())]
    {
        assert_eq!(group.run(taken), Err(Refusal::TargetExists));
    }
    for wrong in [
        on_target(QUEUE, TargetChange::Remove),
        on_target(HOOK, TargetChange::PurgeQueue),
        on_target(HOOK, TargetChange::DeleteQueue),
        ChangeQueue { target: HOOK.into(), change: QueueChange::Trim }.into(),
    ] {
        assert_eq!(group.run(wrong), Err(Refusal::NoSuchTarget));
    }
    group.now = group.now.plus_millis(1);
    group.run(on_target(HOOK, replace)).expect("it is replaced");
    let replaced = TargetRecord {
        created,
        modified: group.now,
        kind: TargetKind::External(external("two")),
        options: None,
    };
    assert_eq!(group.answer(&GetTarget { target: HOOK.into() }), Some(replaced));
    group.run(on_target(HOOK, TargetChange::Remove)).expect("it is removed");
    assert_eq!(group.answer(&GetTarget { target: HOOK.into() }), None);
}

#[test]
fn batches_bodies_and_attributes_are_bounded() {
    let (mut group, receipt) = (with_queue(), Receipt { queue: 0, number: 0, receives: 1 });
    let (too_long, too_many) = (QueueAttributes::VISIBILITY_SECONDS_MAX + 1, ChangeQueue::BATCH_MAX + 1);
    let configure = |visibility_seconds, retention_seconds, wait_seconds| {
        on_target(QUEUE, TargetChange::ConfigureQueue { visibility_seconds, retention_seconds, wait_seconds })
    };
    let refused = [
        send(ChangeQueue::SEND_MAX + 1),
        on_queue(QueueChange::Send(vec![vec![0; MessageRecord::BODY_BYTES_MAX + 1].into()])),
        receive(0),
        receive(11),
        on_queue(QueueChange::Receive { max: 1, visibility_seconds: Some(too_long) }),
        on_queue(QueueChange::Delete(vec![receipt; too_many])),
        on_queue(QueueChange::SetVisibility(vec![(receipt, 0); too_many])),
        on_queue(QueueChange::SetVisibility(vec![(receipt, too_long)])),
        configure(Some(too_long), None, None),
        configure(None, Some(59), None),
        configure(None, None, Some(21)),
    ];
    for (number, command) in refused.into_iter().enumerate() {
        assert_eq!(group.run(command), Err(Refusal::Malformed), "{number}");
    }
}

// changes 12
#[test]
fn options_need_level_six_and_last_until_their_queue_is_deleted() {
    let create = |policy: &str| -> CommandBody {
        let options = TargetOptions { policy: Some(policy.into()), ..TargetOptions::default() };
        ChangeTarget {
            target: QUEUE.into(),
            change: TargetChange::CreateQueue(QueueAttributes::default()),
            options,
        }
        .into()
    };
    for early in [create("{}"), on_queue(QueueChange::Hide(Vec::new()))] {
        assert_eq!(with_queue().run(early), Err(Refusal::Malformed));
    }
    let mut group = group_at(FormatLevel::Six, VersioningState::Unversioned);
    assert_eq!(group.run(create(&" ".repeat(TargetOptions::POLICY_BYTES_MAX + 1))), Err(Refusal::Malformed));
    for (command, policy) in [
        (create("{}"), Some("{}")),
        (send(1), Some("{}")),
        (on_target(QUEUE, TargetChange::PurgeQueue), Some("{}")),
        (on_target(QUEUE, TargetChange::DeleteQueue), None),
        (create(""), None),
    ] {
        group.run(command).expect("it is applied");
        assert_eq!(
            group.answer(&GetTarget { target: QUEUE.into() }).as_ref().and_then(TargetRecord::policy),
            policy
        );
    }
}

/// Writes only the count, so the invariants don't hold afterwards.
fn pretend_to_hold(group: &mut Group, target: &str, messages: u64) {
    let kind = TargetKind::Queue(QueueRecord { messages, ..queue(group).expect("a queue") });
    let record = TargetRecord { created: group.now, modified: group.now, kind, options: None };
    group.rows.put(keys::target(target), record.encode(FormatLevel::Five));
}

// changes 13
#[test]
fn an_accounts_full_queues_stop_its_other_queues_at_their_allowance() {
    let mut group = with_queue();
    let account = TargetRecord::account_of(QUEUE).expect("an id");
    let fill = |group: &mut Group, account: &str| {
        for name in ["full-1", "full-2"] {
            pretend_to_hold(group, &format!("{account}:{name}"), QueueRecord::MESSAGES_MAX);
        }
    };
    fill(&mut group, &format!("{account}0"));
    pretend_to_hold(&mut group, QUEUE, QueueRecord::ALLOWANCE);
    assert_eq!(group.run_unchecked(send(1)), Ok(Done::Nothing), "another account's queues don't count");
    fill(&mut group, account);
    pretend_to_hold(&mut group, QUEUE, QueueRecord::ALLOWANCE - 1);
    assert_eq!(group.run_unchecked(send(1)), Ok(Done::Nothing));
    assert_eq!(group.run_unchecked(send(1)), Err(Refusal::QueueFull));
}

// changes 13
#[test]
fn purges_cannot_outrun_the_sweep() {
    let (purge, delete) =
        (on_target(QUEUE, TargetChange::PurgeQueue), on_target(QUEUE, TargetChange::DeleteQueue));
    for (purges, messages) in [(2, QueueRecord::MESSAGES_MAX), (TargetRecord::COUNT_MAX, 1)] {
        let mut group = with_queue();
        for _ in 0..purges {
            pretend_to_hold(&mut group, QUEUE, messages);
            assert_eq!(group.run_unchecked(purge.clone()), Ok(Done::Nothing));
        }
        assert_eq!(group.run_unchecked(purge.clone()), Ok(Done::Nothing), "an empty queue adds nothing");
        assert_eq!(group.run_unchecked(send(1)), Ok(Done::Nothing));
        assert_eq!(group.run_unchecked(purge.clone()), Err(Refusal::PurgesInProgress));
        assert_eq!(group.run_unchecked(delete.clone()), Err(Refusal::PurgesInProgress));
        group.run_unchecked(SweepQueues.into()).expect("it sweeps");
        assert_eq!(group.run_unchecked(delete.clone()), Ok(Done::Nothing));
    }
}

// changes 13
#[test]
fn a_full_queue_takes_all_messages_of_a_command_or_none() {
    let mut group = with_queue();
    pretend_to_hold(&mut group, QUEUE, QueueRecord::MESSAGES_MAX - 2);
    assert_eq!(group.run_unchecked(send(3)), Err(Refusal::QueueFull));
    assert_eq!(group.run_unchecked(send(2)), Ok(Done::Nothing));
    assert_eq!(group.run_unchecked(send(1)), Err(Refusal::QueueFull));
}

#[test]
fn queues_share_no_messages_even_if_their_commands_have_the_same_mark() {
    let mut group = group_at(FormatLevel::Five, VersioningState::Unversioned);
    let run = |group: &mut Group, half: u64, body: CommandBody| {
        let request = RequestId(Uuid::from_u64_pair(half, half));
        group
            .apply(&Command { request, deadline: group.now, proposed_at: group.now, body })
            .expect("it is done");
    };
    run(&mut group, 1, create_queue(QUEUE));
    run(&mut group, 2, send(1));
    run(&mut group, 3, create_queue(HOOK));
    run(&mut group, 4, on_target(QUEUE, TargetChange::PurgeQueue));
    run(&mut group, 5, on_target(HOOK, TargetChange::PurgeQueue));
    assert_eq!(group.run(receive(1)), Ok(Done::Received(Vec::new())));
}
