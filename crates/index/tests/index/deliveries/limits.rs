//! The limits of targets, rules and deliveries.

use super::{change, claimed, deliver, notifying, set_rules, write};
use crate::support::deliveries::{
    HOOK, create_queue, deliveries, external, many, notify, on_target, remove_rules,
};
use crate::support::import::open;
use crate::support::requests::group_at;
use crate::support::rows::Group;
use esker_index::command::{
    ChangeIdentities, CommandBody, DeliveryChange, DeliveryReport, OpenBucket, PutNotifications, TargetChange,
};
use esker_index::outcome::{Done, Refusal};
use esker_index::query::ListTargets;
use esker_index::records::{DeliveryRecord, DeliveryRules, ExternalTarget, TargetRecord};
use esker_types::{BucketId, FormatLevel, VersioningState};

#[test]
fn malformed_and_oversized_commands_are_refused() {
    let (mut group, long) = (notifying(), |bytes_max: usize| "x".repeat(bytes_max + 1));
    let add = |target| on_target(HOOK, TargetChange::Add(target));
    let refused: [CommandBody; 11] = [
        notify(&many(1, PutNotifications::TARGETS_MAX + 1), "").into(),
        notify(&[HOOK, HOOK], "").into(),
        notify(&["1:b", "1:a"], "").into(),
        notify(&["no-account"], "").into(),
        notify(&[HOOK], &long(PutNotifications::BYTES_MAX)).into(),
        PutNotifications { configuration: None, ..notify(&[HOOK], "") }.into(),
        create_queue("no-account"),
        create_queue(&format!("1:{}", long(TargetRecord::ID_BYTES_MAX - 2))),
        add(external(&long(ExternalTarget::URL_BYTES_MAX))),
        add(ExternalTarget { secret: Some(long(ExternalTarget::SECRET_BYTES_MAX).into()), ..external("") }),
        add(ExternalTarget { ca: Some(long(ExternalTarget::CA_BYTES_MAX)), ..external("") }),
    ];
    for (number, command) in refused.into_iter().enumerate() {
        assert_eq!(group.run(command), Err(Refusal::Malformed), "{number}");
    }
    let last = write(&mut group, "a");
    let report =
        DeliveryReport { error: Some(long(DeliveryRecord::ERROR_BYTES_MAX)), ..claimed(&mut group, last) };
    assert_eq!(change(&mut group, DeliveryChange::Report(report)), Err(Refusal::Malformed));

    let mut older = group_at(FormatLevel::Four, VersioningState::Unversioned);
    for command in [notify(&[HOOK], "").into(), create_queue(HOOK)] {
        assert_eq!(older.run(command), Err(Refusal::Malformed));
    }
}

#[test]
fn a_backlog_spans_a_bounded_number_and_size_of_rules_but_they_can_always_be_removed() {
    let large = PutNotifications::BYTES_MAX;
    for (sets, bytes) in [(DeliveryRules::COUNT_MAX, 2), (DeliveryRules::BYTES_MAX / large, large)] {
        let (mut group, rules) =
            (notifying(), |number: usize| format!("{number:02}") + &"x".repeat(bytes - 2));
        let mut positions = Vec::new();
        for number in 0..sets {
            set_rules(&mut group, &rules(number));
            positions.push(write(&mut group, "a"));
        }
        assert_eq!(group.run(notify(&[HOOK], &rules(sets)).into()), Err(Refusal::TooManyRuleChanges));
        set_rules(&mut group, &rules(sets - 1));
        assert_eq!(group.run(remove_rules().into()), Ok(Done::Nothing));
        deliver(&mut group, positions[0]);
        set_rules(&mut group, &rules(sets));
    }
}

#[test]
fn deliveries_that_are_ending_count_for_their_bucket() {
    let mut group = notifying();
    let rest = DeliveryRecord::PER_BUCKET_MAX - PutNotifications::TARGETS_MAX;
    for (account, count) in [(1, PutNotifications::TARGETS_MAX), (2, rest)] {
        group.run(notify(&many(account, count), "").into()).expect("they are set");
        write(&mut group, "a");
    }
    assert_eq!(deliveries(&group).len(), DeliveryRecord::PER_BUCKET_MAX);
    assert_eq!(group.run(notify(&[HOOK], "").into()), Err(Refusal::TooManyTargets));
    assert_eq!(group.run(notify(&many(1, 1), "").into()), Ok(Done::Nothing));
}

/// Gives two accounts all that they may have, in so many steps each. Then neither they nor a third get more.
fn fill(steps: usize, mut add: impl FnMut(usize, usize) -> Result<Done, Refusal>) {
    for account in [1, 2] {
        (0..steps).for_each(|step| assert_eq!(add(account, step), Ok(Done::Nothing)));
        assert_eq!(add(account, steps), Err(Refusal::TooManyTargets));
    }
    assert_eq!(add(3, 0), Err(Refusal::TooManyTargets));
}

#[test]
fn an_account_and_a_group_have_a_bounded_number_of_deliveries() {
    let (mut group, mut bucket) = (group_at(FormatLevel::Five, VersioningState::Unversioned), BucketId(1));
    fill(DeliveryRecord::PER_ACCOUNT_MAX / 10, |account, _| {
        bucket.0 += 1;
        group.run_unchecked(OpenBucket { bucket, ..open(None) }.into()).expect("it opens");
        group.run_unchecked(PutNotifications { bucket, ..notify(&many(account, 10), "") }.into())
    });
    assert_eq!(deliveries(&group).len(), DeliveryRecord::COUNT_MAX);
}

#[test]
fn an_account_and_a_cluster_have_a_bounded_number_of_targets_which_are_listed_in_pages() {
    let mut group = group_at(FormatLevel::Five, VersioningState::Unversioned);
    fill(TargetRecord::PER_ACCOUNT_MAX, |account, number| {
        group.run_unchecked(create_queue(&format!("{account:012}:{number:04}")))
    });
    let mut listed = Vec::new();
    loop {
        let after = listed.last().cloned().unwrap_or_default();
        let page = group.answer(&ListTargets { prefix: format!("{:012}:", 1), after });
        if page.is_empty() {
            break;
        }
        assert_eq!(page.len(), ListTargets::PAGE_MAX);
        listed.extend(page.into_iter().map(|(id, _)| id));
    }
    assert_eq!(listed, many(1, TargetRecord::PER_ACCOUNT_MAX));
}

// access 66
#[test]
fn an_account_stays_while_it_has_a_target_and_gets_none_afterwards() {
    let mut group = notifying();
    let remove = |group: &mut Group| {
        let changes = vec![("removed-account/000000000001".to_owned(), Some("{}".into()))];
        group.run(ChangeIdentities { known: 0, changes }.into())
    };
    group.run(create_queue(HOOK)).expect("it is created");
    assert_eq!(remove(&mut group), Err(Refusal::AccountNotEmpty));
    group.run(on_target(HOOK, TargetChange::DeleteQueue)).expect("it is deleted");
    remove(&mut group).expect("it is empty");
    assert_eq!(group.run(create_queue(HOOK)), Err(Refusal::AccountRemoved));
}
