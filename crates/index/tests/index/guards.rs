//! Lists of guards: their order of evaluation, their one encoding, and the level that a combination needs.

use crate::support::golden::{self, pinned};
use crate::support::requests::{BUCKET, create_upload, delete, group_at, put, target};
use bytes::Bytes;
use esker_index::command::{
    BatchChange, ChangeBatchJob, Command, CommandBody, Guard, NewData, PutVersioning, SeenVersion,
};
use esker_index::outcome::Refusal;
use esker_index::records::{BatchId, VersionState};
use esker_types::{FormatLevel, Sequence, VersioningState};
use expect_test::expect_file;
use proptest::prelude::*;

const JOB: BatchId = BatchId { account: 1, number: 2 };
/// The version, the request id and two times come before the guards.
const HEADER_BYTES: usize = 33;

/// The guards of levels 3 and 4, outermost first. All conditions are false in an empty bucket.
fn released() -> Vec<Guard> {
    let state = Some(VersionState { sequence: Sequence(1), changes: 2 });
    vec![
        Guard::WithoutTraces,
        Guard::BatchTask { id: JOB, task: 3 },
        Guard::IfUnchanged(vec![SeenVersion { target: target("a"), version: None, state }]),
        Guard::AsConfigured { bucket: BUCKET, settings: 7 },
        Guard::KeepVersions,
        Guard::MfaVerified,
    ]
}

fn guarded(command: impl Into<CommandBody>, guards: &[Guard]) -> CommandBody {
    guards.iter().cloned().fold(command.into(), CommandBody::with)
}

fn commands() -> Vec<CommandBody> {
    vec![
        delete("a", None).into(),
        PutVersioning { bucket: BUCKET, state: VersioningState::Enabled, mfa_delete: None }.into(),
        put("a", NewData::Empty).into(),
        ChangeBatchJob { id: JOB, change: BatchChange::Expire }.into(),
    ]
}

/// The grammar of the released decoder, by positions in [`released`] and in [`commands`].
fn was_readable(guards: &[usize], command: usize) -> bool {
    match guards {
        [] => true,
        [0, rest @ ..] => was_readable(rest, command),
        _ if command == 3 => false,
        [1 | 2, rest @ ..] => was_readable(rest, command),
        [3 | 4] => true,
        [5] => command < 2,
        _ => false,
    }
}

#[test]
fn exactly_the_combinations_that_released_nodes_cannot_read_need_level_5() {
    let all = released();
    for set in 0..1 << all.len() {
        let guards: Vec<Guard> =
            (0..all.len()).filter(|at| set >> at & 1 == 1).map(|at| all[at].clone()).collect();
        for (number, command) in commands().into_iter().enumerate() {
            let body = guarded(command, &guards);
            let places = body.guards().iter().filter_map(|guard| all.iter().position(|other| other == guard));
            let is_readable = was_readable(&places.collect::<Vec<_>>(), number);
            assert_eq!(body.level() < FormatLevel::Five, is_readable, "{body:?}");
            golden::command(body);
        }
    }
}

#[test]
fn the_first_guard_that_fails_decides_the_refusal() {
    let mut group = group_at(FormatLevel::Five, VersioningState::Enabled);
    let refusals = [Refusal::NoSuchBatchJob, Refusal::VersionMoved, Refusal::PreconditionFailed];
    for (first, refusal) in (1..).zip(refusals) {
        assert_eq!(group.run(guarded(create_upload("a"), &released()[first..])), Err(refusal));
    }
    assert!(group.run(guarded(create_upload("a"), &released()[4..])).is_ok());
}

#[test]
fn a_code_is_dropped_from_a_command_that_keeps_versions() {
    let both = guarded(delete("a", None), &[Guard::MfaVerified, Guard::KeepVersions]);
    assert_eq!(both.guards(), [Guard::KeepVersions]);
}

/// Decodes a delete that has these bytes ahead of its number.
fn decode_after(prefix: &[u8]) -> Option<(Command, Bytes)> {
    let mut bytes = golden::command(delete("a", None).into());
    bytes.splice(HEADER_BYTES..HEADER_BYTES, prefix.iter().copied());
    let bytes = Bytes::from(bytes);
    Command::decode(bytes.clone()).ok().map(|command| (command, bytes))
}

#[test]
fn disorder_repetition_and_unknown_tags_are_malformed() {
    assert!(decode_after(&[124, 60]).is_some());
    let field = [255, 0, 0, 0, 1, 0, 0, 0, 1, 200];
    for prefix in [&[60, 124][..], &[60, 60], &[60, 61], &[254], &[255, 0, 0, 0, 0], &field] {
        assert_eq!(decode_after(prefix), None, "{prefix:?}");
    }
}

#[test]
fn lists_of_guards_are_golden() {
    let all = [("all guards", golden::command(guarded(delete("a", None), &released())))];
    pinned(&all, &expect_file!["../golden/level-5-guards.txt"]);
}

proptest! {
    #[test]
    fn the_order_of_adding_guards_does_not_matter(guards in Just(released()).prop_shuffle(), count in 0..=6usize) {
        let guards = &guards[..count];
        let sorted: Vec<Guard> = released().into_iter().filter(|guard| guards.contains(guard)).collect();
        prop_assert_eq!(guarded(delete("a", None), guards), guarded(delete("a", None), &sorted));
    }

    #[test]
    fn any_prefix_is_malformed_or_canonical(
        prefix in prop::collection::vec(prop_oneof![Just(0), Just(124), Just(142), Just(255), 60u8..64, any::<u8>()], 0..8),
        noise in prop::collection::vec(any::<u8>(), 0..40),
    ) {
        for prefix in [prefix.clone(), [prefix, noise].concat()] {
            if let Some((command, bytes)) = decode_after(&prefix) {
                prop_assert_eq!(command.encode(), bytes);
            }
        }
    }
}
