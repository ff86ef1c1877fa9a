//! Who acts on the group: clients, workers, a reader, the sweep for orphans and the collector, in any order.
//!
//! A crash is a worker that does nothing more, which every path of the others includes. Workers check nothing that `apply`
//! checks. There is no grace: garbage may be collected at once. Retries and deadlines are left to the model `protocol`.

use super::group::{Broken, ById, Group, Id, KEYS, Rewrite, Row, ids};
use stateright::{Model, Property};

pub(crate) const REPLICAS: u8 = 2;

/// Which actors there are. Any version may be deleted at any time.
#[derive(Clone, Copy, Debug)]
pub(crate) struct World {
    pub(crate) broken: Option<Broken>,
    /// The versions that exist at the start, each with content of its own.
    pub(crate) uploaded: &'static [usize],
    /// Each makes one attempt, at any time.
    pub(crate) workers: usize,
    pub(crate) copies: u8,
    /// Uploads that replace a version, as they do a null version.
    pub(crate) overwrites: u8,
    pub(crate) reader: bool,
    /// Whether new data may be incomplete or wrong, and be swept as an orphan.
    pub(crate) faults: bool,
}

/// What was uploaded, named by the upload's id.
pub(crate) type Content = Id;

/// What the storage nodes hold under a data id.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Blob {
    /// None if its bytes are wrong.
    pub(crate) content: Option<Content>,
    /// The content that a delta was encoded against.
    pub(crate) against: Option<Content>,
    pub(crate) replicas: u8,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) enum Worker {
    Idle,
    /// Its command has no base yet.
    LookedUp(Rewrite),
    Proposed(Rewrite),
    Ended,
}

/// A download that has sent its first bytes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Reader {
    pub(crate) version: usize,
    pub(crate) manifest: Id,
    pub(crate) origin: Id,
    pub(crate) sent: Content,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct State {
    pub(crate) group: Group,
    pub(crate) blobs: ById<Option<Blob>>,
    /// What clients were promised for each version.
    pub(crate) promised: [Option<Content>; KEYS.len()],
    pub(crate) workers: Vec<Worker>,
    pub(crate) reader: Option<Reader>,
    pub(crate) next_id: Id,
    pub(crate) copies: u8,
    pub(crate) overwrites: u8,
    /// A command that made a delta also stranded one.
    pub(crate) stranded_by_delta: bool,
}

/// How writing new data turns out.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) enum Written {
    Complete,
    OnQuorum,
    Wrong,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) enum Action {
    Overwrite { version: usize },
    Copy { from: usize, to: usize },
    Delete { version: usize },
    BeginRead { version: usize },
    LookUp { worker: usize, version: usize },
    Write { worker: usize, base: Option<usize>, written: Written },
    Apply { worker: usize },
    Sweep { data: Id },
    Collect { data: Id },
}

impl State {
    /// The content that a manifest gives, if all that it needs is there and right.
    pub(crate) fn read(&self, manifest: Id) -> Option<Content> {
        let blob = self.blobs[manifest]?;
        let against = match self.group.base_of(manifest) {
            Some(base) => Some(self.read(base)?),
            None => None,
        };
        blob.content.filter(|_| blob.against == against)
    }

    pub(crate) fn delete(&mut self, broken: Option<Broken>, version: usize) {
        self.group.replace(broken, version, None);
        self.promised[version] = None;
    }

    /// A command for all versions of the key that share this one's manifest.
    pub(crate) fn look_up(&mut self, version: usize) -> Option<Rewrite> {
        let seen = self.group.versions[version]?;
        Some(Rewrite { versions: self.group.users(version, seen), seen, base: None, data: self.new_id() })
    }

    /// Looks the base up, reads it and the original, and stores the new data.
    pub(crate) fn write(
        &mut self,
        command: Rewrite,
        base: Option<usize>,
        written: Written,
    ) -> Option<Rewrite> {
        let content = self.read(command.seen)?;
        let (base, against) = match base {
            Some(version) => {
                let manifest = self.group.versions[version]?;
                (Some((version, manifest)), Some(self.read(manifest)?))
            }
            None => (None, None),
        };
        let content = (written != Written::Wrong).then_some(content);
        let replicas = REPLICAS - u8::from(written == Written::OnQuorum);
        self.blobs[command.data] = Some(Blob { content, against, replicas });
        Some(Rewrite { base, ..command })
    }

    pub(crate) fn is_orphan(&self, data: Id) -> bool {
        self.blobs[data].is_some() && self.group.rows[data] == Row::Absent
    }

    pub(crate) fn sweep(&mut self, data: Id) {
        self.group.rows[data] = Row::Condemned;
        self.blobs[data] = None;
    }

    /// Deletes all that a garbage entry lists, and then its rows.
    pub(crate) fn collect(&mut self, broken: Option<Broken>, data: Id) {
        if let Some(base) = self.group.base_of(data).filter(|_| broken == Some(Broken::ExtentsShared)) {
            self.blobs[base] = None;
        }
        self.blobs[data] = None;
        self.group.manifests[data] = None;
        self.group.rows[data] = Row::Absent;
    }

    fn new_id(&mut self) -> Id {
        self.next_id += 1;
        self.next_id - 1
    }

    fn upload(&mut self, broken: Option<Broken>, version: usize) {
        let data = self.new_id();
        self.blobs[data] = Some(Blob { content: Some(data), against: None, replicas: REPLICAS });
        self.group.put(broken, version, data);
        self.promised[version] = Some(data);
    }

    fn apply(&mut self, broken: Option<Broken>, command: Rewrite) {
        let before = self.group.clone();
        if self.group.rewrite(broken, command) && command.base.is_some() {
            let is_named = |version| command.versions().any(|named| named == version);
            self.stranded_by_delta |= (0..KEYS.len()).any(|version| {
                self.group.is_stranded(version) && (is_named(version) || !before.is_stranded(version))
            });
        }
    }
}

impl World {
    fn proposes(&self, written: Written) -> bool {
        match written {
            Written::Complete => true,
            Written::OnQuorum => self.broken == Some(Broken::QuorumIsEnough),
            Written::Wrong => self.broken == Some(Broken::NotReadBack),
        }
    }
}

impl Model for World {
    type State = State;
    type Action = Action;

    fn init_states(&self) -> Vec<State> {
        let mut state = State { workers: vec![Worker::Idle; self.workers], ..State::default() };
        self.uploaded.iter().for_each(|version| state.upload(self.broken, *version));
        vec![state]
    }

    fn actions(&self, state: &State, actions: &mut Vec<Action>) {
        let present = || (0..KEYS.len()).filter(|version| state.group.versions[*version].is_some());
        // Workers are alike, so they start in order.
        let idle = state.workers.iter().position(|worker| *worker == Worker::Idle);
        for version in present() {
            actions.push(Action::Delete { version });
            actions.extend(idle.map(|worker| Action::LookUp { worker, version }));
            if state.overwrites < self.overwrites {
                actions.push(Action::Overwrite { version });
            }
            if state.copies < self.copies {
                let others = (0..KEYS.len()).filter(|to| *to != version);
                actions.extend(others.map(|to| Action::Copy { from: version, to }));
            }
            if self.reader && state.reader.is_none() {
                actions.push(Action::BeginRead { version });
            }
        }
        let faults = if self.faults { &[Written::OnQuorum, Written::Wrong][..] } else { &[] };
        for (worker, stage) in state.workers.iter().enumerate() {
            match stage {
                Worker::LookedUp(_) => {
                    for &written in faults.iter().chain(&[Written::Complete]) {
                        let bases = present().map(Some).chain([None]);
                        actions.extend(bases.map(|base| Action::Write { worker, base, written }));
                    }
                }
                Worker::Proposed(_) => actions.push(Action::Apply { worker }),
                Worker::Idle | Worker::Ended => {}
            }
        }
        for data in ids() {
            if state.group.rows[data] == Row::Garbage {
                actions.push(Action::Collect { data });
            } else if self.faults && state.is_orphan(data) {
                actions.push(Action::Sweep { data });
            }
        }
    }

    fn next_state(&self, state: &State, action: Action) -> Option<State> {
        let mut next = state.clone();
        match action {
            Action::Overwrite { version } => {
                next.overwrites += 1;
                next.upload(self.broken, version);
            }
            Action::Copy { from, to } => {
                next.copies += 1;
                next.group.copy(self.broken, state.group.versions[from]?, to);
                next.promised[to] = state.promised[from];
            }
            Action::Delete { version } => next.delete(self.broken, version),
            Action::BeginRead { version } => {
                let manifest = state.group.versions[version]?;
                let origin = state.group.manifests[manifest]?.origin;
                next.reader = Some(Reader { version, manifest, origin, sent: state.read(manifest)? });
            }
            Action::LookUp { worker, version } => {
                next.workers[worker] = Worker::LookedUp(next.look_up(version)?);
            }
            Action::Write { worker, base, written } => {
                let Worker::LookedUp(command) = state.workers[worker] else { return None };
                let command = next.write(command, base, written)?;
                next.workers[worker] =
                    if self.proposes(written) { Worker::Proposed(command) } else { Worker::Ended };
            }
            Action::Apply { worker } => {
                let Worker::Proposed(command) = state.workers[worker] else { return None };
                next.apply(self.broken, command);
                next.workers[worker] = Worker::Ended;
            }
            Action::Sweep { data } => next.sweep(data),
            Action::Collect { data } => next.collect(self.broken, data),
        }
        Some(next)
    }

    fn properties(&self) -> Vec<Property<World>> {
        super::properties::invariants().into_iter().chain(super::properties::reached()).collect()
    }
}
