//! A source and its mirror as two groups, with the worker's part between them.

use super::feed::{bucket_record, reader};
use super::import::{created, name};
use super::requests::{BUCKET, data};
use super::rows::Group;
use esker_index::command::{
    AdvanceMirror, ChangeMirror, CommandBody, CreateUpload, Guard, MirrorChange, MirrorStep, PutPart,
    ReaderChange, StartMirror, StoredData, Target,
};
use esker_index::outcome::{Done, Outcome, Refusal};
use esker_index::query::{
    CopyForMirror, GetMirror, GetSourceHead, MirrorChanges, MirrorStatus, ReadForMirror, SourceHead,
};
use esker_index::records::{
    CopiedItem, MirrorLink, MirrorSource, MirrorStage, MirroredChange, MirroredVersion, Position,
};
use esker_types::{DataId, ETag, ObjectKey, UploadId};
use std::collections::BTreeMap;
use uuid::Uuid;

pub(crate) const READER: &str = "mirror.bucket.1";
const CLAIM: u64 = 1;

pub(crate) fn source(reader: &str) -> MirrorSource {
    MirrorSource { target: "root/main".into(), bucket: name(), reader: reader.into() }
}

pub(crate) fn steer(change: MirrorChange) -> CommandBody {
    ChangeMirror { bucket: BUCKET, change }.into()
}

pub(crate) fn advance(step: MirrorStep) -> CommandBody {
    AdvanceMirror { bucket: BUCKET, claim: CLAIM, step }.into()
}

pub(crate) fn forced() -> CommandBody {
    steer(MirrorChange::Promote { handover: None, settings: Vec::new() })
}

pub(crate) fn status(group: &Group) -> MirrorStatus {
    *group.answer(&GetMirror { bucket: BUCKET, with_settings: false }).expect("it exists").0
}

pub(crate) fn link(group: &Group) -> MirrorLink {
    status(group).record.link.expect("it is a mirror")
}

pub(crate) fn position(group: &Group) -> Position {
    Position { sequence: status(group).sequence, mark: link(group).mark }
}

pub(crate) fn claim(group: &mut Group) {
    let heartbeat = link(group).heartbeat;
    group.run(steer(MirrorChange::Claim { heartbeat, claim: CLAIM })).expect("it is claimed");
}

pub(crate) fn head(group: &Group, reader: &str) -> SourceHead {
    let query = GetSourceHead { bucket: BUCKET, reader: reader.into(), kinds: Vec::new() };
    *group.answer(&query).expect("it exists").expect("it has the reader")
}

/// Adds a mirror's reader.
pub(crate) fn attach(group: &mut Group, name: &str) -> SourceHead {
    group.run(reader(name, ReaderChange::AddMirror).into()).expect("it is added");
    head(group, name)
}

/// How many items of a step were applied, and why the next was not.
fn applied(outcome: Outcome) -> (usize, Option<Refusal>) {
    match outcome {
        Ok(Done::Batch { outcomes }) => {
            (outcomes.iter().flatten().count(), outcomes.last().and_then(|last| last.err()))
        }
        Ok(other) => panic!("{other:?}"),
        Err(refusal) => (0, Some(refusal)),
    }
}

#[derive(Clone)]
pub(crate) struct Pair {
    pub(crate) source: Group,
    pub(crate) mirror: Group,
    /// The data that was fetched, with the data of the source that it is a copy of.
    pub(crate) fetched: BTreeMap<DataId, DataId>,
    /// Off for one step after the mirror has refused to share.
    may_share: bool,
}

impl Pair {
    /// With a mirror that has copied nothing yet.
    pub(crate) fn new(mut source: Group, keep_seconds: u32) -> Pair {
        let (state, mut mirror) = (attach(&mut source, READER).state, created(None, None));
        mirror.now = mirror.now.max(source.now);
        let start =
            StartMirror { bucket: BUCKET, source: self::source(READER), state, keep_seconds, rate: None };
        mirror.run(start.into()).expect("it starts");
        claim(&mut mirror);
        Pair { source, mirror, fetched: BTreeMap::new(), may_share: true }
    }

    /// With a mirror that has caught up.
    pub(crate) fn following(source: Group, keep_seconds: u32) -> Pair {
        let mut pair = Pair::new(source, keep_seconds);
        pair.catch_up();
        pair
    }

    /// Lets time pass on both sides.
    pub(crate) fn wait(&mut self, millis: u64) {
        self.source.now = self.source.now.plus_millis(millis);
        self.mirror.now = self.mirror.now.plus_millis(millis);
    }

    pub(crate) fn write(&mut self, commands: impl IntoIterator<Item = CommandBody>) {
        for command in commands {
            self.wait(1);
            self.source.run(command).expect("the source takes it");
        }
    }

    pub(crate) fn catch_up(&mut self) {
        while self.step(AdvanceMirror::VERSIONS_MAX).expect("the mirror takes it") {}
        self.report();
    }

    /// Moves the reader to the mirror's position.
    pub(crate) fn report(&mut self) {
        let change = reader(&link(&self.mirror).source.reader, ReaderChange::Advance(position(&self.mirror)));
        self.source.run(change.into()).expect("the reader moves");
    }

    /// Commits at most so many items or changes. Returns whether more are left.
    pub(crate) fn step(&mut self, most: usize) -> Result<bool, Refusal> {
        let step = self.next_step(most);
        match applied(self.mirror.run(advance(step))).1 {
            None => self.may_share = true,
            Some(Refusal::NoSuchVersion) if self.may_share => self.may_share = false,
            Some(refusal) => return Err(refusal),
        }
        let is_behind = status(&self.mirror).sequence < bucket_record(&self.source.rows, BUCKET).sequence;
        Ok(is_behind || link(&self.mirror).stage != MirrorStage::Open)
    }

    /// The next step, with its data staged.
    pub(crate) fn next_step(&mut self, most: usize) -> MirrorStep {
        let (link, after) = (link(&self.mirror), position(&self.mirror));
        if let MirrorStage::Copying(cursor) = link.stage {
            let query = CopyForMirror { bucket: BUCKET, at: Some((link.source.reader, after)), cursor };
            let mut page = self.source.answer(&query).expect("it exists").expect("it has the position");
            let next = (page.items.len() <= most).then_some(page.next);
            page.items.truncate(most);
            for item in &mut page.items {
                if let CopiedItem::Version(key, _, version) = item {
                    self.stage(key, version);
                }
            }
            return MirrorStep::Copy { items: page.items, next };
        }
        let MirrorChanges { mut changes, sequence, horizon, .. } = self.changes();
        let horizon = horizon.filter(|_| changes.len() <= most);
        changes.truncate(most);
        for MirroredChange { record, version } in &mut changes {
            if let Some((changed, version)) = record.version().zip(version.as_mut()) {
                self.stage(&changed.key, version);
            }
        }
        MirrorStep::Replay { after, changes, source_sequence: sequence, horizon }
    }

    pub(crate) fn changes(&self) -> MirrorChanges {
        let (reader, after) = (link(&self.mirror).source.reader, position(&self.mirror));
        let page = self.source.answer(&ReadForMirror { bucket: BUCKET, reader, after, waits: false });
        page.expect("it exists").expect("it has the position")
    }

    /// What the mirror says to the source's next change, once `falsify` has altered it. Leaves the mirror as it is.
    pub(crate) fn refusal_of(&self, falsify: impl FnOnce(&mut MirroredChange)) -> Option<Refusal> {
        let mut pair = self.clone();
        let mut step = pair.next_step(1);
        let MirrorStep::Replay { changes, .. } = &mut step else { panic!("it still copies") };
        falsify(&mut changes[0]);
        applied(pair.mirror.run(advance(step))).1
    }

    fn stage(&mut self, key: &ObjectKey, version: &mut MirroredVersion) {
        version.shares = version.shares.filter(|_| self.may_share);
        if version.shares.is_some() || version.extents().is_empty() {
            return;
        }
        let target = Target { bucket: BUCKET, key: key.clone() };
        let upload = UploadId(Uuid::from_u128(1 << 90 | self.fetched.len() as u128));
        let create = CreateUpload { target: target.clone(), upload, ..super::requests::create_upload("a") };
        let mut commands = vec![CommandBody::from(create)];
        for (number, extent) in (1..).zip(version.extents()) {
            let id = data(1_000_000 + self.fetched.len() as u64);
            self.fetched.insert(id, extent.data);
            let (size, etag, data) = (extent.length, ETag::of_body([0; 16]), Some(StoredData::complete(id)));
            let target = target.clone();
            commands.push(
                PutPart { target, upload, number, size, etag, checksums: vec![], data, salt: None }.into(),
            );
        }
        for command in commands {
            self.mirror.run(command.with(Guard::Mirroring)).expect("it is staged");
        }
        version.upload = Some(upload);
    }
}
