//! One group's rows in memory, to which a test applies one command after the other; every invariant holds after
//! each, and none touches more rows than a command may.

use esker_index::command::{Command, CommandBody};
use esker_index::outcome::Outcome;
use esker_index::query::{
    Answer, GetGroupSummary, GetTopology, GroupSummary, ListRepairs, Query, Topology, TypedQuery,
};
use esker_index::rows::MemoryRows;
use esker_types::{DataId, FormatLevel, GroupId, NodeId, RequestId, Timestamp};
use uuid::Uuid;

/// Most rows that one command changes.
pub(crate) const ROWS_MAX: usize = 1_000;

#[derive(Clone)]
pub(crate) struct Group {
    pub(crate) id: GroupId,
    pub(crate) rows: MemoryRows,
    pub(crate) now: Timestamp,
    /// The rows that the last command wrote or deleted.
    pub(crate) written: Vec<Vec<u8>>,
    commands: u128,
}

impl Group {
    pub(crate) fn new(id: GroupId) -> Group {
        Group {
            id,
            rows: MemoryRows::default(),
            now: Timestamp::from_millis(1_000),
            written: Vec::new(),
            commands: 0,
        }
    }

    pub(crate) fn run(&mut self, body: CommandBody) -> Outcome {
        let command = self.command(body);
        self.apply(&command)
    }

    /// For the many commands of a setup, since the checks read all rows.
    pub(crate) fn run_unchecked(&mut self, body: CommandBody) -> Outcome {
        let command = self.command(body);
        esker_index::apply(&mut self.rows, self.id, &command).expect("rows can be read")
    }

    fn command(&mut self, body: CommandBody) -> Command {
        self.commands += 1;
        let request = RequestId(Uuid::from_u128(self.commands));
        Command { request, deadline: self.now.plus_millis(30_000), proposed_at: self.now, body }
    }

    pub(crate) fn apply(&mut self, command: &Command) -> Outcome {
        let command = Command::decode(command.encode()).expect("a command round-trips");
        let (outcome, written) = super::changes::apply(&self.rows, self.id, &command);
        assert!(written.len() <= ROWS_MAX, "{} rows were changed", written.len());
        self.written = written.keys().cloned().collect();
        self.rows.apply(written);
        esker_index::invariants::check(&self.rows).expect("all invariants hold");
        outcome
    }

    /// Through the bytes that nodes send.
    pub(crate) fn answer<Q: TypedQuery>(&self, query: &Q) -> Q::Answer {
        let query = Query::decode(query.clone().into().encode()).expect("a query round-trips");
        let answer = esker_index::answer(&self.rows, &query).expect("rows can be read");
        let level = esker_index::level(&self.rows).expect("rows can be read");
        let mut sent = answer.clone();
        if let (true, Answer::GetVersion(Some(version))) = (level < FormatLevel::Three, &mut sent) {
            version.settings = 0;
        }
        assert_eq!(Answer::decode(query.kind(), answer.encode(level)), Ok(sent));
        Q::take_answer(answer).expect("it answers this query")
    }

    /// The bytes of a query's answer.
    pub(crate) fn answer_bytes(&self, query: impl Into<Query>) -> Vec<u8> {
        let level = esker_index::level(&self.rows).expect("rows can be read");
        super::golden::answer_at(
            level,
            esker_index::answer(&self.rows, &query.into()).expect("rows can be read"),
        )
    }

    pub(crate) fn topology(&self) -> Topology {
        self.answer(&GetTopology { newer_than: 0 }).unwrap_or_default()
    }

    pub(crate) fn repairs(&self, node: NodeId, after: Option<DataId>, limit: usize) -> Vec<(DataId, u64)> {
        self.answer(&ListRepairs { node, after, limit })
    }

    pub(crate) fn summary(&self) -> GroupSummary {
        self.answer(&GetGroupSummary)
    }
}
