//! What must hold in every state, and what must happen in some.

use super::group::{Broken, Id, KEYS, Row, ids};
use super::world::{Content, REPLICAS, Reader, State, World, Written};
use stateright::Property;

pub(crate) const EXACT: &str = "every version is readable and exact";
pub(crate) const REDUNDANT: &str = "a rewrite costs no redundancy";
pub(crate) const COUNTS_AGREE: &str = "counts equal versions and live deltas";
pub(crate) const NO_CHAIN: &str = "a base has no base";
pub(crate) const DELTAS_STRAND_NOTHING: &str = "making a delta strands no delta";
pub(crate) const ONE_CONTENT: &str = "a reader never joins two contents";
pub(crate) const READERS_FINISH: &str = "a reader of an unchanged version finishes";
pub(crate) const NOTHING_LEFT: &str = "if all versions are deleted, all data is collected";
pub(crate) const DELETED_GOES: &str = "if only the job and the collector go on, deleted data goes";

pub(crate) const TWO_DELTAS: &str = "a base has two deltas";
pub(crate) const REFUSED: &str = "a rewrite is refused";
pub(crate) const STRANDED: &str = "a delta is stranded";
pub(crate) const SHARED_DELTA: &str = "two keys share a delta";
pub(crate) const SWEPT: &str = "new data is swept as an orphan";
pub(crate) const READER_CONTINUES: &str = "a reader continues with a delta";
pub(crate) const READER_STOPS: &str = "a reader stops at an overwritten version";

pub(crate) fn invariants() -> Vec<Property<World>> {
    vec![
        Property::always(EXACT, |_, state| is_exact(state)),
        Property::always(REDUNDANT, |_, state: &State| {
            live(state).filter_map(|id| state.blobs[id]).all(|blob| blob.replicas == REPLICAS)
        }),
        Property::always(COUNTS_AGREE, |_, state| ids().all(|id| counts_agree(state, id))),
        Property::always(NO_CHAIN, |_, state: &State| {
            let group = &state.group;
            live(state).filter_map(|id| group.base_of(id)).all(|base| group.base_of(base).is_none())
        }),
        Property::always(DELTAS_STRAND_NOTHING, |_, state: &State| !state.stranded_by_delta),
        Property::always(ONE_CONTENT, |world, state: &State| {
            state
                .reader
                .is_none_or(|reader| rest(world, state, reader).is_none_or(|rest| rest == reader.sent))
        }),
        Property::always(READERS_FINISH, |world, state: &State| {
            let reader = state.reader.filter(|reader| state.promised[reader.version] == Some(reader.sent));
            reader.is_none_or(|reader| rest(world, state, reader).is_some())
        }),
        Property::always(NOTHING_LEFT, |world: &World, state: &State| {
            let mut state = state.clone();
            (0..KEYS.len()).for_each(|version| state.delete(world.broken, version));
            only_versions_remain(world, state)
        }),
        Property::always(DELETED_GOES, |world, state: &State| {
            let mut state = state.clone();
            rewrite_stranded(world, &mut state);
            only_versions_remain(world, state)
        }),
    ]
}

pub(crate) fn reached() -> Vec<Property<World>> {
    vec![
        Property::sometimes(TWO_DELTAS, |_, state: &State| ids().any(|id| state.group.deltas[id] == 2)),
        Property::sometimes(REFUSED, |_, state: &State| {
            ids().any(|id| state.group.rows[id] == Row::Garbage && state.group.manifests[id].is_none())
        }),
        Property::sometimes(STRANDED, |_, state: &State| {
            (0..KEYS.len()).any(|version| state.group.is_stranded(version))
        }),
        Property::sometimes(SHARED_DELTA, |_, state: &State| {
            let [first, .., last] = state.group.versions;
            first == last && first.is_some_and(|manifest| state.group.base_of(manifest).is_some())
        }),
        Property::sometimes(SWEPT, |_, state: &State| ids().any(|id| state.group.rows[id] == Row::Condemned)),
        Property::sometimes(READER_CONTINUES, |world, state: &State| {
            state.reader.is_some_and(|reader| {
                let base = state.group.versions[reader.version].and_then(|now| state.group.base_of(now));
                base.is_some()
                    && state.read(reader.manifest).is_none()
                    && rest(world, state, reader).is_some()
            })
        }),
        Property::sometimes(READER_STOPS, |world, state: &State| {
            state.reader.is_some_and(|reader| {
                state.promised[reader.version].is_some() && rest(world, state, reader).is_none()
            })
        }),
    ]
}

fn live(state: &State) -> impl Iterator<Item = Id> {
    ids().filter(|id| state.group.is_live(*id))
}

fn is_exact(state: &State) -> bool {
    let mut versions = state.group.versions.iter().zip(state.promised);
    versions.all(|(manifest, promised)| manifest.map(|manifest| state.read(manifest)) == promised.map(Some))
}

fn counts_agree(state: &State, id: Id) -> bool {
    let group = &state.group;
    let versions = group.versions.iter().filter(|manifest| **manifest == Some(id)).count();
    let deltas = live(state).filter(|delta| group.base_of(*delta) == Some(id)).count();
    let references = group.further_references[id] + u8::from(group.is_live(id));
    usize::from(references) == versions + deltas && usize::from(group.deltas[id]) == deltas
}

/// What the reader would send if it went on now. After a new lookup it is like a reader that began with that manifest.
fn rest(world: &World, state: &State, reader: Reader) -> Option<Content> {
    state.read(reader.manifest).or_else(|| {
        let manifest = state.group.versions[reader.version]?;
        let continues = match world.broken {
            Some(Broken::ReaderGivesUp) => false,
            Some(Broken::ReaderIgnoresOrigin) => true,
            _ => state.group.manifests[manifest]?.origin == reader.origin,
        };
        state.read(manifest).filter(|_| continues)
    })
}

/// One pass of the job: a key's first stranded delta is made whole, and its others become deltas of that.
fn rewrite_stranded(world: &World, state: &mut State) {
    let mut bases = [None; 2];
    for (version, key) in KEYS.into_iter().enumerate() {
        if !state.group.is_stranded(version) {
            continue;
        }
        let Some(command) = state.look_up(version) else { continue };
        let is_skipped = match world.broken {
            Some(Broken::StrandedDeltasStay) => true,
            Some(Broken::SharedDeltasStay) => state.group.further_references[command.seen] > 0,
            _ => false,
        };
        let base = &mut bases[usize::from(key)];
        if !is_skipped && let Some(command) = state.write(command, *base, Written::Complete) {
            state.group.rewrite(world.broken, command);
            base.get_or_insert(version);
        }
    }
}

/// Once garbage and orphans are collected, every version is still exact, and nothing else has blobs or rows.
fn only_versions_remain(world: &World, mut state: State) -> bool {
    for data in ids() {
        if state.group.rows[data] == Row::Garbage {
            state.collect(world.broken, data);
        } else if state.is_orphan(data) {
            state.sweep(data);
        }
    }
    let is_gone = |id| state.blobs[id].is_none() && state.group.rows[id] != Row::Held;
    is_exact(&state) && ids().all(|id| state.group.versions.contains(&Some(id)) || is_gone(id))
}
