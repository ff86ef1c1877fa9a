//! Small PUTs in the rest of the log name a count of configuration changes, which damage lowers and the repair raises.

use super::import::{recover, under};
use crate::support::requests::{BUCKET, group_at, put};
use crate::support::rows::Group;
use esker_index::command::{CommandBody, Guard, NewData, PutBucketSetting};
use esker_index::keys;
use esker_index::outcome::Refusal;
use esker_index::records::{Record as _, Requester, SettingKind, VersionRecord};
use esker_index::repair::{Finding, LostCommits};
use esker_types::{FormatLevel, VersionId, VersioningState};

const STALE: Option<Refusal> = Some(Refusal::PreconditionFailed);

fn configure(rules: u8) -> CommandBody {
    PutBucketSetting {
        bucket: BUCKET,
        kind: SettingKind::LIFECYCLE,
        value: Some(vec![rules].into()),
        known: None,
    }
    .into()
}

fn put_at(settings: u64) -> CommandBody {
    CommandBody::from(put("key", NewData::Empty)).with(Guard::AsConfigured { bucket: BUCKET, settings })
}

/// A bucket with a version, and its count.
fn configured() -> (Group, u64) {
    let mut group = group_at(FormatLevel::Five, VersioningState::Enabled);
    for rules in 0..5 {
        group.run(configure(rules)).expect("it is set");
    }
    let count = (0..10).find(|count| group.run(put_at(*count)).is_ok()).expect("one count is right");
    (group, count)
}

fn version_ids(group: &Group) -> Vec<VersionId> {
    let versions = group.rows.iter().filter(|(row, _)| row.starts_with(&keys::bucket_versions(BUCKET)));
    versions.map(|(_, value)| VersionRecord::decode(value.clone()).expect("a version").id).collect()
}

fn recover_without_row(log: Vec<CommandBody>) -> (Group, Vec<Option<Refusal>>, Vec<Finding>) {
    let (mut group, _) = configured();
    group.rows.apply([(keys::bucket(BUCKET), None)].into());
    let (refusals, findings) =
        recover(&mut group, vec![under(&keys::bucket(BUCKET))], LostCommits::Latest, log);
    (group, refusals, findings)
}

#[test]
fn acknowledged_puts_survive_the_loss_of_their_buckets_row_and_refused_ones_stay_out() {
    let (_, count) = configured();
    let by = |request, put: CommandBody| {
        put.with(Guard::Requester(Requester { request: Some(request), ..Requester::default() }))
    };
    let unguarded = || CommandBody::from(put("key", NewData::Empty));
    for log in [
        vec![put_at(count), put_at(count - 1), configure(9), put_at(count + 1), put_at(count)],
        // A refused PUT and its retry, after another request for the same key.
        vec![
            by(1, put_at(count)),
            configure(9),
            by(2, put_at(count)),
            by(2, unguarded()),
            by(3, unguarded()),
        ],
        vec![by(1, put_at(count - 1)), configure(9), by(1, unguarded())],
        // The new configuration denied the retry, so only the next client's PUT tells.
        vec![put_at(count), configure(9), put_at(count), put_at(count + 1)],
    ] {
        let (mut sound, _) = configured();
        let answered: Vec<_> = log.iter().map(|command| sound.run(command.clone()).err()).collect();
        assert!(answered.contains(&STALE));
        let (recovered, refusals, _) = recover_without_row(log);
        assert_eq!((refusals, version_ids(&recovered)), (answered, version_ids(&sound)));
    }
}

#[test]
fn a_put_after_a_change_is_kept_and_announced_if_nothing_proves_its_refusal() {
    let (_, count) = configured();
    for (log, is_announced) in
        [(vec![configure(9), put_at(count)], true), (vec![put_at(count), configure(9)], false)]
    {
        let (_, refusals, findings) = recover_without_row(log);
        assert_eq!(refusals, [None, None]);
        assert_eq!(findings.iter().any(|finding| matches!(finding, Finding::RefusedPuts(_))), is_announced);
    }
}

#[test]
fn a_put_that_knew_of_lost_changes_is_kept() {
    let (mut group, count) = configured();
    let log = vec![put_at(count - 1), put_at(count), put_at(count + 2), put_at(count), put_at(count + 2)];
    assert_eq!(recover(&mut group, vec![], LostCommits::Latest, log).0, [STALE, None, None, STALE, None]);
}

#[test]
fn an_undamaged_bucket_refuses_what_it_refused_before() {
    let (mut group, count) = configured();
    let log = vec![put_at(count), configure(9), put_at(count), put_at(count + 1)];
    assert_eq!(recover(&mut group, vec![], LostCommits::Latest, log).0, [None, None, STALE, None]);
}

#[test]
fn a_lost_setting_that_the_log_sets_again_costs_no_put() {
    let (mut group, count) = configured();
    group.rows.apply([(keys::bucket_setting(BUCKET, SettingKind::LIFECYCLE), None)].into());
    let (lost, log) = (under(&keys::bucket_settings(BUCKET)), vec![configure(4), put_at(count)]);
    assert_eq!(recover(&mut group, vec![lost], LostCommits::Latest, log).0, [None, None]);
}
