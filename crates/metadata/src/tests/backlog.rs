//! A backlog of entries, applied in batches through the cache of rows.

use std::sync::Arc;

use esker_index::command::{Command, CommandBody, PutVersioning, RaiseLevel};
use esker_index::rows::MemoryRows;
use esker_rpc::testing::sample;
use esker_types::{BucketId, FormatLevel, Timestamp, VersioningState};
use openraft::EntryPayload;
use openraft::storage::RaftStateMachine as _;

use crate::machine::StateMachine;
use crate::rows::GroupRows;
use crate::tests::rows::{memory, meta};
use crate::tests::support::{GROUP, put_bytes, request};
use crate::types::{CommandBytes, Entry};

/// Creates a versioned bucket and puts these keys.
fn commands(keys: impl Iterator<Item = u64>) -> Vec<Command> {
    let bucket = BucketId(1);
    let setup: [CommandBody; 4] = [
        RaiseLevel { level: FormatLevel::NEWEST }.into(),
        sample::create_bucket("alpha").into(),
        sample::open_bucket(bucket, "alpha").into(),
        PutVersioning { bucket, state: VersioningState::Enabled, mfa_delete: None }.into(),
    ];
    let puts = keys.map(|key| put_bytes(bucket, &format!("{key:016x}"), vec![7; 100]));
    let proposed_at = Timestamp::from_millis(1_000);
    let deadline = |number| Timestamp(proposed_at.micros() + number);
    let command =
        |(body, number)| Command { request: request(), deadline: deadline(number), proposed_at, body };
    setup.into_iter().chain(puts).zip(1..).map(command).collect()
}

fn entries(commands: &[Command]) -> Vec<Entry> {
    let entry = |(command, index): (&Command, u64)| Entry {
        log_id: meta(index).last_log_id.unwrap(),
        payload: EntryPayload::Normal(CommandBytes(command.encode())),
    };
    commands.iter().zip(0..).map(entry).collect()
}

async fn apply(rows: &Arc<GroupRows>, entries: Vec<Entry>) -> std::io::Result<()> {
    let entries = futures::stream::iter(entries.into_iter().map(|entry| Ok((entry, None))));
    StateMachine::new(Arc::clone(rows)).apply(entries).await
}

fn hash_after(commands: &[Command]) -> u64 {
    let mut rows = MemoryRows::default();
    for command in commands {
        esker_index::apply(&mut rows, GROUP, command).unwrap().unwrap();
    }
    esker_index::state_hash(&rows).unwrap()
}

#[tokio::test]
async fn a_backlog_with_overwrites_and_retries_gives_the_rows_of_one_command_at_a_time() {
    let mut commands = commands((0..900).map(|number| number * number % 311));
    commands.extend_from_within(800..);
    commands.extend_from_within(850..);
    let rows = Arc::new(GroupRows::open(memory(), GROUP).unwrap());
    for batch in entries(&commands).chunks(23) {
        apply(&rows, batch.to_vec()).await.unwrap();
    }
    assert_eq!(rows.pointer().applied.unwrap().index + 1, commands.len() as u64);
    assert_eq!(esker_index::state_hash(&*rows.view()).unwrap(), hash_after(&commands));
}
