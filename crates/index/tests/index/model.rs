//! Random commands against the naive model, over the memory and the fjall engine: the same outcomes, the same
//! lists, and every invariant after every step.

use crate::support::agreement::everything_agrees;
use crate::support::commands::{command, opening};
use crate::support::engines::Host;
use crate::support::model::Model;
use esker_index::command::{ClusterCommand, Command, CommandBody, Reclaim};
use esker_index::outcome::{Done, Step};
use esker_index::query::ListGarbage;
use esker_types::{NodeState, RequestId, Timestamp};
use proptest::prelude::*;
use proptest::test_runner::Config;
use proptest_state_machine::{ReferenceStateMachine, StateMachineTest, prop_state_machine};
use std::collections::BTreeSet;
use std::sync::Arc;

#[derive(Clone, Debug)]
struct Reference {
    model: Model,
    last: Option<Command>,
}

impl ReferenceStateMachine for Reference {
    type State = Reference;
    type Transition = Command;

    fn init_state() -> BoxedStrategy<Reference> {
        let mut model = Model::default();
        opening().iter().for_each(|command| model.apply(command));
        Just(Reference { model, last: None }).boxed()
    }

    fn transitions(state: &Reference) -> BoxedStrategy<Command> {
        command(&state.model, state.last.clone())
    }

    fn apply(mut state: Reference, command: &Command) -> Reference {
        state.model.apply(command);
        state.last = Some(command.clone());
        state
    }
}

/// Reclaims all garbage; then the data that is left is the data that is used.
fn collects_to_nothing(host: &Host, model: &Model) {
    let mut number = 0u128;
    let now = model.time.plus_millis(Command::LIFETIME_MILLIS_MAX + 1);
    loop {
        let work = host.answer(&ListGarbage { before: Timestamp(u64::MAX), limit: 3 });
        if work.is_empty() {
            break;
        }
        for item in work {
            let used = model.used_data();
            assert!(item.data.iter().all(|(data, _)| !used.contains(data)), "used data is garbage");
            number += 1;
            let command = Command {
                request: RequestId(uuid::Uuid::from_u128(2 << 100 | number)),
                deadline: now.plus_millis(30_000),
                proposed_at: now,
                body: Reclaim { entry: item.entry, reclaimed: item.reclaimed }.into(),
            };
            assert_eq!(host.apply(&command), Ok(Done::Step(Step::Finished)));
            host.check().expect("all invariants hold after a reclaim");
        }
    }
}

struct OnMemory(Host);
/// The directory goes when the run ends.
struct OnFjall(Host, #[allow(dead_code, reason = "held, not read")] tempfile::TempDir);

fn started(engine: Arc<dyn esker_kv::Engine>) -> Host {
    let host = Host::new(engine);
    for command in opening() {
        host.apply(&command).expect("the opening succeeds");
    }
    host
}

fn step(host: &Host, reference: &Reference, command: &Command) {
    assert_eq!(Some(host.apply(command)), reference.model.expected, "{command:?}");
    everything_agrees(host, &reference.model);
}

impl StateMachineTest for OnMemory {
    type SystemUnderTest = OnMemory;
    type Reference = Reference;

    fn init_test(_: &Reference) -> OnMemory {
        OnMemory(started(Arc::new(esker_kv::MemoryEngine::default())))
    }

    fn apply(host: OnMemory, reference: &Reference, command: Command) -> OnMemory {
        step(&host.0, reference, &command);
        host
    }

    fn teardown(host: OnMemory, reference: Reference) {
        collects_to_nothing(&host.0, &reference.model);
    }
}

impl StateMachineTest for OnFjall {
    type SystemUnderTest = OnFjall;
    type Reference = Reference;

    fn init_test(_: &Reference) -> OnFjall {
        let dir = tempfile::tempdir().expect("a directory");
        let engine = esker_kv::open(esker_kv::EngineKind::Fjall, dir.path(), &Default::default())
            .expect("fjall opens");
        OnFjall(started(engine), dir)
    }

    fn apply(host: OnFjall, reference: &Reference, command: Command) -> OnFjall {
        step(&host.0, reference, &command);
        host
    }

    fn teardown(host: OnFjall, reference: Reference) {
        collects_to_nothing(&host.0, &reference.model);
    }
}

#[test]
fn equal_commands_give_equal_rows_on_every_engine() {
    use proptest::strategy::ValueTree;
    let mut runner = proptest::test_runner::TestRunner::deterministic();
    let dir = tempfile::tempdir().expect("a directory");
    let fjall =
        esker_kv::open(esker_kv::EngineKind::Fjall, dir.path(), &Default::default()).expect("fjall opens");
    let (memory, fjall) = (started(Arc::new(esker_kv::MemoryEngine::default())), started(fjall));
    let mut reference = Reference::init_state().new_tree(&mut runner).expect("a start").current();
    for _ in 0..300 {
        let tree = Reference::transitions(&reference).new_tree(&mut runner).expect("a command");
        let command = tree.current();
        assert_eq!(memory.apply(&command), fjall.apply(&command));
        reference = Reference::apply(reference, &command);
    }
    assert_eq!(memory.hash(), fjall.hash());
}

/// The random commands get where the rules differ, so that what agrees with the model says something.
#[test]
fn the_random_commands_finish_moves_and_meet_refusals() {
    use proptest::strategy::ValueTree;
    let mut runner = proptest::test_runner::TestRunner::deterministic();
    let (mut finished, mut shrunk, mut repaired, mut lost) = (0, 0, 0, 0);
    let (mut configured, mut several, mut identified, mut tagged) = (0, 0, 0, 0);
    let (mut refusals, mut labelled) = (BTreeSet::new(), 0);
    for _ in 0..60 {
        let mut reference = Reference::init_state().new_tree(&mut runner).expect("a start").current();
        for _ in 0..120 {
            let tree = Reference::transitions(&reference).new_tree(&mut runner).expect("a command");
            let before = reference.model.clone();
            reference = Reference::apply(reference, &tree.current());
            let after = &reference.model;
            for (old, new) in before.cluster.placed.iter().zip(&after.cluster.placed) {
                let ends = !old.target.is_empty() && new.target.is_empty();
                finished += usize::from(ends);
                shrunk += usize::from(ends && new.replicas.len() < old.replicas.len());
            }
            configured += usize::from(!after.buckets.values().all(|bucket| bucket.settings.is_empty()));
            let mut parts = after.buckets.values().flat_map(|bucket| bucket.uploads.values());
            several += usize::from(parts.any(|u| u.parts.values().any(|part| part.checksums.len() > 1)));
            identified += usize::from(after.identities.version() > before.identities.version());
            let versions = after.buckets.values().flat_map(|bucket| bucket.keys.values().flatten());
            labelled +=
                versions.clone().filter_map(|it| it.attachments.storage_class.unless_standard()).count();
            tagged += versions.filter(|version| !version.attachments.tags.is_empty()).count();
            repaired += usize::from(after.repairs.len() < before.repairs.len());
            let lost_in = |model: &Model| {
                model.cluster.nodes.values().filter(|(_, state)| *state == NodeState::Lost).count()
            };
            let registers =
                matches!(tree.current().body, CommandBody::Cluster(ClusterCommand::RegisterNode(_)));
            lost += usize::from(registers && lost_in(after) > lost_in(&before));
            if let Some(Err(refusal)) = &after.expected {
                refusals.insert(format!("{refusal:?}"));
            }
        }
    }
    let seen = (finished, shrunk, repaired, lost);
    assert!(finished >= 10 && shrunk >= 2 && repaired >= 20 && lost >= 5, "{seen:?}");
    assert!(
        configured >= 20 && several >= 20,
        "level 2: {configured} steps with settings, {several} with checksums"
    );
    assert!(
        identified >= 20 && tagged >= 100,
        "level 3: {identified} changes of identities, {tagged} times a version with tags"
    );
    assert!(labelled >= 10, "level 5: {labelled} times a version with a storage class");
    for refusal in [
        "SourcePreconditionFailed { condition: Some(",
        "IdentitiesMoved",
        "RemovesVersion",
        "IsDeleteMarker",
        "VersionLocked",
        "QuotaExceeded",
        "NoObjectLock",
        "InvalidBucketState",
        "SourceDataLost",
        "NodeGone",
        "NoSuchNode",
        "NodeInUse",
        "UnfitNode",
        "Malformed",
    ] {
        assert!(refusals.iter().any(|met| met.starts_with(refusal)), "{refusal} is not among {refusals:?}");
    }
}

fn cases(short: u32) -> u32 {
    if std::env::var_os("ESKER_LONG").is_some() { short * 50 } else { short }
}

prop_state_machine! {
    #![proptest_config(Config { cases: cases(60), max_shrink_iters: 3000, failure_persistence: None, ..Config::default() })]

    #[test]
    fn index_agrees_with_the_model_on_memory(sequential 1..120 => OnMemory);
}

prop_state_machine! {
    #![proptest_config(Config { cases: cases(6), max_shrink_iters: 300, failure_persistence: None, ..Config::default() })]

    #[test]
    fn index_agrees_with_the_model_on_fjall(sequential 1..120 => OnFjall);
}
