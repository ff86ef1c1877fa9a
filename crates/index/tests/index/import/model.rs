//! Random imports and later changes, against a naive model (import 12, 14 to 17, 34).

use super::*;
use esker_index::query::{GetPastVersion, Listed, LocateVersion, VersionEntry, VersionMarker};
use esker_types::VersionUuid;
use proptest::prelude::*;
use std::cmp::Reverse;

const KEYS: [&str; 3] = ["a", "a/b", "c"];
const DATES: u64 = 8;

/// On and just before whole seconds, across several hours.
fn date(number: u64) -> u64 {
    2 * HOUR + number * HOUR / 3 - number % 2
}

fn ids() -> Vec<VersionId> {
    let esker = |sequence| VersionId::Id(VersionUuid::new(Sequence(sequence), 77));
    vec![
        VersionId::Null,
        foreign("3/L4kqtJl+rmSpXd"),
        foreign("3"),
        foreign("0b5f2c1e-7a44-4d0b-9c57-2f6e8a1d3b90"),
        // Those of another Esker: with a low sequence, with that of an imported version, and with that of a later one.
        esker(3),
        esker(date(2)),
        esker(NOW.0 + 1),
    ]
}

#[derive(Clone, Debug, PartialEq)]
struct Line {
    key: String,
    sequence: Sequence,
    id: VersionId,
    is_object: bool,
}

fn line(entry: &VersionEntry) -> Line {
    let VersionEntry { key, sequence, record, .. } = entry;
    Line {
        key: key.to_string(),
        sequence: *sequence,
        id: record.id.clone(),
        is_object: record.object().is_some(),
    }
}

/// All versions, in the order of a list.
#[derive(Clone, Default)]
struct Model(Vec<Line>);

impl Model {
    fn remove(&mut self, key: &str, id: &VersionId) {
        self.0.retain(|line| line.key != key || line.id != *id);
    }

    fn add(&mut self, line: Line) {
        self.remove(&line.key, &line.id);
        self.0.push(line);
        self.0.sort_by_key(|line| (line.key.clone(), Reverse(line.sequence)));
    }

    fn find(&self, key: &str, id: Option<&VersionId>) -> Option<Line> {
        self.0.iter().find(|line| line.key == key && id.is_none_or(|id| line.id == *id)).cloned()
    }

    /// Every key with every id that it may have, and with none.
    fn requests(&self) -> Vec<(&'static str, Option<VersionId>)> {
        let named = ids().into_iter().chain(self.0.iter().map(|line| line.id.clone())).map(Some);
        named.chain([None]).flat_map(|id| KEYS.map(|key| (key, id.clone()))).collect()
    }

    fn is_present_in(&self, group: &Group) {
        assert_eq!(listed(group).iter().map(line).collect::<Vec<_>>(), self.0);
        for (key, id) in self.requests() {
            assert_eq!(version(group, key, id.clone()).found.as_ref().map(line), self.find(key, id.as_ref()));
        }
        let mut after = None;
        for (at, expected) in self.0.iter().enumerate() {
            let (shown, next) = page(group, after);
            assert_eq!(shown.as_ref(), Some(expected));
            let own = VersionMarker { key: expected.key.clone(), version: Some(expected.id.clone()) };
            assert_eq!(page(group, Some(own)).0.as_ref(), self.0.get(at + 1), "after {expected:?}");
            let query = LocateVersion {
                bucket: BUCKET,
                key: target(&expected.key).key,
                version: expected.id.clone(),
            };
            assert_eq!(group.answer(&query), Some(Some(expected.sequence)));
            after = next;
        }
        assert_eq!(after, None);
    }

    fn is_past_in(&self, group: &Group, at: Sequence) {
        let (listed, filter) = (Listed::Versions, KeyFilter::default());
        let page = group.answer(&ListPast { bucket: BUCKET, listed, filter, after: None, limit: 1_000, at });
        let entries = page.expect("it exists").expect("it is exact").entries;
        assert_eq!(entries.iter().map(|past| line(&past.entry)).collect::<Vec<_>>(), self.0, "as of {at:?}");
        for (key, id) in self.requests() {
            let query = GetPastVersion { bucket: BUCKET, key: target(key).key, version: id.clone(), at };
            let found = group.answer(&query).expect("it exists").expect("it is exact").found;
            assert_eq!(found.map(|past| line(&past.entry)), self.find(key, id.as_ref()), "as of {at:?}");
        }
    }
}

fn page(group: &Group, after: Option<VersionMarker>) -> (Option<Line>, Option<VersionMarker>) {
    let query = ListVersions { bucket: BUCKET, filter: KeyFilter::default(), after, limit: 1 };
    let page = group.answer(&query).expect("it exists");
    (page.entries.first().map(line), page.next)
}

/// What to do, to which key, and with which id and date.
type Dice = (u8, usize, usize, u64);

fn dice(most: usize) -> impl Strategy<Value = Vec<Dice>> {
    prop::collection::vec((0..8u8, 0..KEYS.len(), 0..ids().len(), 0..DATES), 0..most)
}

fn import(group: &mut Group, model: &mut Model, (kind, key, id, number): Dice) {
    let (key, id, sequence) = (KEYS[key], ids().swap_remove(id), Sequence(date(number)));
    if kind < 2 {
        model.remove(key, &id);
        fill(group, delete(key, Some(id))).expect("it is gone");
        return;
    }
    let (mut command, is_object) = (write(key, id.clone(), sequence.0), kind > 3);
    if !is_object {
        command.content = VersionContent::DeleteMarker;
    }
    if model.0.iter().any(|line| line.key == key && line.sequence == sequence && line.id != id) {
        assert_eq!(fill(group, command), Err(Refusal::DateTaken));
    } else {
        fill(group, command).expect("it is written");
        model.add(Line { key: key.into(), sequence, id, is_object });
    }
}

/// A client's change, which takes the sequence after `last`.
fn change(group: &mut Group, model: &mut Model, last: Sequence, (kind, key, pick, number): Dice) {
    let (key, sequence) = (KEYS[key], Sequence(last.0 + 1));
    group.now = group.now.plus_millis(number * 300);
    match (kind, model.0.get(pick).cloned()) {
        (0..4, Some(Line { key, id, .. })) => {
            model.remove(&key, &id);
            group.run(delete(&key, Some(id)).into()).expect("it is removed");
        }
        (4, _) => set_versioning(group, [VersioningState::Enabled, VersioningState::Suspended][pick % 2]),
        _ => {
            let is_enabled = version(group, key, None).versioning == VersioningState::Enabled;
            let id = if is_enabled { VersionId::Id(VersionUuid::new(sequence, 5)) } else { VersionId::Null };
            group.run(PutObject { entropy: 5, ..put(key, NewData::Empty) }.into()).expect("it is put");
            model.add(Line { key: key.into(), sequence, id, is_object: true });
        }
    }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 48, failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn versions_arrive_in_any_order_and_become_the_past(imports in dice(30), changes in dice(14)) {
        let (mut group, mut model) = (filling(), Model::default());
        for dice in imports {
            import(&mut group, &mut model, dice);
            model.is_present_in(&group);
        }
        let boundary = finish(&mut group);
        let (imported, mut last) = (model.clone(), boundary);
        let mut states = vec![(boundary, model.clone())];
        for dice in changes {
            change(&mut group, &mut model, last, dice);
            last.0 += 1;
            model.is_present_in(&group);
            states.push((last, model.clone()));
        }
        states.iter().for_each(|(at, state)| state.is_past_in(&group, *at));

        let first_hour = imported.0.iter().map(|line| line.sequence.0 / HOUR * HOUR).min();
        for second in (0..DATES).map(|number| date(number) / SECOND + 1).chain([NOW.seconds()]) {
            let answer = moment(&group, second);
            if first_hour.is_none_or(|first| second * SECOND < first) {
                prop_assert!(matches!(answer, MomentAnswer::TooEarly(..)), "{answer:?}");
                continue;
            }
            let MomentAnswer::Exact(at) = answer else { panic!("{answer:?}") };
            prop_assert!(at < boundary);
            let earlier = imported.0.iter().filter(|line| line.sequence.0 < second * SECOND);
            Model(earlier.cloned().collect()).is_past_in(&group, at);
        }

        let early = imported.0.iter().filter(|line| line.sequence.0 < 3 * HOUR).count() as u64;
        let seconds = vec![0, 3 * HOUR / SECOND, NOW.seconds(), u64::MAX];
        let counts = vec![early, imported.0.len() as u64 - early, last.0 - boundary.0];
        prop_assert_eq!(group.answer(&CountChanges { bucket: BUCKET, seconds }), Some(counts));
    }
}

// import 15
#[test]
fn a_list_leaves_nothing_out_if_the_version_of_its_marker_is_removed() {
    for id in ids() {
        let mut group = filling();
        for (id, number) in [(foreign("old"), 1), (id.clone(), 3), (foreign("new"), 5)] {
            fill(&mut group, write("a", id, date(number))).expect("it is written");
        }
        let hidden = page(&group, page(&group, None).1).1;
        fill(&mut group, delete("a", Some(id.clone()))).expect("it is removed");
        assert_eq!(page(&group, hidden).0.map(|line| line.id), Some(foreign("old")));
        let own = VersionMarker { key: "a".into(), version: Some(id) };
        assert_eq!(
            page(&group, Some(own)).0.map(|line| line.id),
            Some(foreign("new")),
            "the key starts over"
        );
    }
}
