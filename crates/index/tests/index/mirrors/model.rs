//! Random histories: whenever its copy began, an open mirror is its source as of its sequence, with the same past (changes 15, 19).

use super::{State, state};
use crate::support::commands::{command, opening};
use crate::support::feed::{align, below, bucket_record, later};
use crate::support::import::versioning;
use crate::support::mirrors::{Pair, link, status};
use crate::support::model::Model;
use crate::support::requests::{BUCKET, copy};
use crate::support::rows::Group;
use esker_index::command::{
    BucketCommand, Command, CommandBody, Guard, PutBucketLock, RaiseLevel, ReleaseKept, TrimFeed,
};
use esker_index::query::{KeyFilter, ListPast, Listed, MomentAnswer, ResolveMoment};
use esker_index::records::{MirrorStage, VersionBody};
use esker_types::{BucketLock, FormatLevel, GroupId, Moment, Sequence, VersioningState};
use proptest::strategy::{Strategy as _, ValueTree as _};
use proptest::test_runner::TestRunner;
use std::collections::{BTreeMap, BTreeSet};

struct History {
    runner: TestRunner,
    model: Model,
    /// The source as of each sequence that ended a command.
    states: BTreeMap<Sequence, State>,
    /// What has happened at least once.
    met: BTreeSet<&'static str>,
}

impl History {
    fn begin(&mut self, number: u32) -> Group {
        (self.model, self.states) = (Model::default(), BTreeMap::new());
        let mut source = Group::new(GroupId::DIRECTORY);
        for command in opening() {
            self.model.apply(&command);
            source.apply(&command).expect("the opening succeeds");
        }
        let setup: [CommandBody; 3] = [
            RaiseLevel { level: FormatLevel::NEWEST }.into(),
            versioning(VersioningState::Enabled).into(),
            PutBucketLock { bucket: BUCKET, lock: BucketLock::default() }.into(),
        ];
        for body in setup.into_iter().take(1 + number as usize % 3) {
            self.apply(&mut source, &later(&self.model, 0, body));
        }
        source
    }

    fn apply(&mut self, source: &mut Group, command: &Command) {
        let _ = source.apply(command);
        self.model.apply(command);
        align(&mut self.model, &source.rows);
        source.now = self.model.time;
        self.states.entry(bucket_record(&source.rows, BUCKET).sequence).or_insert_with(|| state(source));
    }

    fn change_source(&mut self, source: &mut Group) {
        let body = match below(&mut self.runner, 24) {
            0 => ReleaseKept { bucket: BUCKET }.into(),
            1 => TrimFeed { bucket: BUCKET, keep_seconds: 0 }.into(),
            2 => copy("a", "a").into(),
            _ => command(&self.model, None).new_tree(&mut self.runner).expect("a command").current().body,
        };
        if !matches!(body.unguarded(), CommandBody::Bucket(BucketCommand::SealBucket(_))) {
            let millis = below(&mut self.runner, 200);
            self.apply(source, &later(&self.model, millis, body));
        }
    }

    fn step(&mut self, pair: &mut Pair) {
        match below(&mut self.runner, 16) {
            0..=11 => return self.change_source(&mut pair.source),
            12 => pair.report(),
            _ => _ = pair.step(1 + below(&mut self.runner, 8) as usize).expect("the mirror takes it"),
        }
        self.compare_present(pair);
    }

    fn compare_present(&mut self, pair: &Pair) {
        let stage = link(&pair.mirror).stage;
        self.met.extend(matches!(stage, MirrorStage::CatchingUp(_)).then_some("catching up"));
        let expected = self.states.get(&status(&pair.mirror).sequence);
        if let Some(expected) = expected.filter(|_| stage == MirrorStage::Open) {
            state(&pair.mirror).assert_is(expected, &pair.fetched);
            self.met.extend((*expected != state(&pair.source)).then_some("an earlier state"));
        }
    }

    /// Wherever the source's past is exact, the mirror's is too, and says the same.
    fn compare_past(&mut self, pair: &Pair) {
        let last = bucket_record(&pair.source.rows, BUCKET);
        for (at, listed) in
            (0..=last.sequence.0).flat_map(|at| [(at, Listed::Versions), (at, Listed::Current)])
        {
            let (filter, at) = (KeyFilter::default(), Sequence(at));
            let query = ListPast { bucket: BUCKET, listed, filter, after: None, limit: 1_000, at };
            let [source, mirror] = [&pair.source, &pair.mirror].map(|group| {
                let entries = group.answer(&query).expect("it exists").ok()?.entries.into_iter();
                let shown = entries.map(|past| past.entry).map(|entry| {
                    let is_marker = entry.record.body == VersionBody::DeleteMarker;
                    (
                        entry.key,
                        entry.sequence,
                        entry.record.id,
                        entry.record.last_modified,
                        entry.latest,
                        is_marker,
                    )
                });
                Some(shown.collect::<Vec<_>>())
            });
            if source.is_some() {
                assert_eq!(mirror, source, "as of {at:?}");
                self.met.insert("a past");
            }
        }
        for second in 0..=last.last_modified.seconds() {
            let query = ResolveMoment { bucket: BUCKET, moment: Moment::Second(second) };
            if let Some(exact @ MomentAnswer::Exact(_)) = pair.source.answer(&query) {
                assert_eq!(pair.mirror.answer(&query), Some(exact), "at second {second}");
                self.met.insert("a time");
            }
        }
    }
}

#[test]
fn a_mirror_is_its_source_at_every_sequence_whenever_its_copy_began() {
    let (runner, model) = (TestRunner::deterministic(), Model::default());
    let mut history = History { runner, model, states: BTreeMap::new(), met: BTreeSet::new() };
    let histories: u32 = if std::env::var_os("ESKER_LONG").is_some() { 1_000 } else { 30 };
    for number in 0..histories {
        let mut source = history.begin(number);
        for _ in 0..below(&mut history.runner, 250) {
            history.change_source(&mut source);
        }
        // Until a bucket has a feed, changes of its configuration and tags take no sequence of their own.
        history.states.insert(bucket_record(&source.rows, BUCKET).sequence, state(&source));
        let mut pair = Pair::new(source, if number.is_multiple_of(2) { 0 } else { 3_600 });
        for step in 0..250 {
            history.step(&mut pair);
            if step == 100 && number.is_multiple_of(5) {
                let remove = crate::support::requests::delete("a", None);
                let command = later(&history.model, 1, CommandBody::from(remove).with(Guard::WithoutTraces));
                history.apply(&mut pair.source, &command);
            }
        }
        pair.catch_up();
        history.compare_present(&pair);
        history.compare_past(&pair);
    }
    let all = ["catching up", "an earlier state", "a past", "a time"];
    assert_eq!(history.met, BTreeSet::from(all));
}
