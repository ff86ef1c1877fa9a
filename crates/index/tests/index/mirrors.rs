//! Mirrors: what they take from a source, what they keep, and how they change places with it (changes 6, 15 to 25).

mod distrust;
mod formats;
mod handover;
mod model;
mod warnings;

use crate::support::feed::reader;
use crate::support::import::{HOUR, created, fill, filling, finish, foreign, listed, versioning, write};
use crate::support::mirrors::{Pair, READER, advance, claim, forced, link, position, status, steer};
use crate::support::requests::{BUCKET, copy, data, delete, put, target, version};
use crate::support::rows::Group;
use crate::support::snapshots::{change, release_all, take};
use bytes::Bytes;
use esker_index::backup::{Inventory, portable};
use esker_index::command::{
    AdjustTime, CommandBody, EncryptVersion, MirrorChange, MirrorStep, NewData, PutBucketQuota, ReaderChange,
    SealBucket, SnapshotChange, StoredData, TrimFeed,
};
use esker_index::keys;
use esker_index::outcome::Refusal;
use esker_index::query::{
    GetBucket, GetPastVersion, GetStoredVersion, MomentAnswer, PositionError, ReadForMirror, ResolveMoment,
    VersionEntry,
};
use esker_index::records::{Encryption, Keeping, ManifestBody, ManifestRecord, VersionBody};
use esker_index::rows::{MemoryRows, ReadRows as _, Rows as _};
use esker_seal::{DataIdentity, EncryptionMode, Envelope, Salt};
use esker_types::{BucketLock, DataId, MfaDelete, Moment, Sequence, VersioningState};
use std::collections::BTreeMap;

const DAY_MILLIS: u64 = 24 * 3_600_000;
const DAY_SECONDS: u32 = 24 * 3_600;

type Tags = Vec<(String, String)>;

/// All that clients see of a bucket's present.
#[derive(Clone, Debug, PartialEq)]
struct State {
    configuration: (VersioningState, Option<MfaDelete>, Option<BucketLock>),
    /// With their tags and ACLs, and without what each cluster numbers for itself.
    versions: Vec<(VersionEntry, Tags, Option<Bytes>)>,
    /// For each version; none if it has no data or has lost it.
    data: Vec<Option<ManifestRecord>>,
}

fn state(group: &Group) -> State {
    let bucket = group.answer(&GetBucket { bucket: BUCKET }).expect("it exists");
    let (mut versions, mut data) = (Vec::new(), Vec::new());
    for mut entry in listed(group) {
        let (key, sequence) = (entry.key.clone(), entry.sequence);
        let acl = group.rows.get(&keys::acl(BUCKET, key.as_bytes(), sequence)).expect("a row");
        let stored = group.answer(&GetStoredVersion { bucket: BUCKET, key, sequence }).expect("it is stored");
        if let VersionBody::Object(object) = &mut entry.record.body {
            object.manifest = None;
        }
        entry.record.access.changes = 0;
        versions.push((entry, stored.tags, acl));
        data.push(stored.manifest);
    }
    State { configuration: (bucket.versioning, bucket.mfa_delete, bucket.lock), versions, data }
}

impl State {
    fn assert_is(self, source: &State, fetched: &BTreeMap<DataId, DataId>) {
        assert_eq!((self.configuration, &self.versions), (source.configuration, &source.versions));
        for (mut own, theirs) in
            self.data.into_iter().zip(&source.data).filter_map(|(a, b)| a.zip(b.as_ref()))
        {
            if let ManifestBody::Extents(extents) = &mut own.body {
                extents.iter_mut().for_each(|extent| extent.data = fetched[&extent.data]);
            }
            assert_eq!(own, *theirs);
        }
    }
}

fn stored(key: &str, number: u64) -> CommandBody {
    put(key, NewData::Stored(StoredData::complete(data(number)))).into()
}

/// A bucket that keeps versions, with one object under each key.
fn versioned(keys: &[&str]) -> Group {
    let mut group = created(None, None);
    group.run(versioning(VersioningState::Enabled).into()).expect("it is set");
    for (number, key) in (1..).zip(keys) {
        group.run(stored(key, number)).expect("it is stored");
    }
    group
}

/// Removes every version of the source by its id.
fn wipe(pair: &mut Pair) {
    let all = listed(&pair.source).into_iter();
    pair.write(all.map(|entry| delete(entry.key.as_str(), Some(entry.record.id)).into()));
}

fn assert_equal(pair: &Pair) {
    let own = state(&pair.mirror);
    assert_eq!(own.data.iter().flatten().count(), state(&pair.source).data.iter().flatten().count());
    own.assert_is(&state(&pair.source), &pair.fetched);
}

fn has_data_at(group: &Group, key: &str, at: Sequence) -> bool {
    let found = group.answer(&GetPastVersion { bucket: BUCKET, key: target(key).key, version: None, at });
    found.expect("it exists").is_ok_and(|version| version.manifest.is_some())
}

// changes 6
#[test]
fn a_source_keeps_what_its_mirror_has_yet_to_fetch_outside_its_quota() {
    let mut pair = Pair::new(versioned(&["a", "b"]), 0);
    pair.write([PutBucketQuota { bucket: BUCKET, quota: Some(10) }.into()]);
    wipe(&mut pair);
    pair.write([stored("c", 3), stored("d", 4)]);
    release_all(&mut pair.source);
    assert_eq!(status(&pair.source).kept.count, 2);
    assert_eq!(pair.source.run(change(SnapshotChange::Erase(target("a").key))), Err(Refusal::KeptForMirror));

    pair.catch_up();
    assert_equal(&pair);
    release_all(&mut pair.source);
    assert_eq!((status(&pair.source).kept.count, status(&pair.mirror).kept.count), (0, 0));
}

// changes 2, 6
#[test]
fn a_reader_that_expires_or_is_removed_keeps_nothing() {
    let expire =
        [TrimFeed { bucket: BUCKET, keep_seconds: 0 }.into(), reader(READER, ReaderChange::Remove).into()];
    for (end, error) in expire.into_iter().zip([PositionError::Expired, PositionError::Diverged]) {
        let mut pair = Pair::following(versioned(&["a"]), 0);
        wipe(&mut pair);
        pair.wait(8 * DAY_MILLIS);
        pair.write([end]);
        release_all(&mut pair.source);
        assert_eq!((status(&pair.source).kept.count, status(&pair.source).keeps_removed), (0, false));
        let query = ReadForMirror {
            bucket: BUCKET,
            reader: READER.into(),
            after: position(&pair.mirror),
            waits: false,
        };
        assert_eq!(pair.source.answer(&query), Some(Err(error)));
    }
}

// changes 19
#[test]
fn a_reader_does_not_expire_while_its_copy_advances() {
    let mut pair = Pair::new(versioned(&["a", "b", "c"]), 0);
    pair.write([stored("d", 4)]);
    for _ in 0..3 {
        pair.wait(4 * DAY_MILLIS);
        pair.step(1).expect("it copies");
        pair.report();
        pair.write([TrimFeed { bucket: BUCKET, keep_seconds: 0 }.into()]);
    }
    pair.catch_up();
    assert_equal(&pair);
}

// changes 15, 18
#[test]
fn clients_change_no_version_of_a_mirror_and_take_no_snapshot_of_a_filling_one() {
    let mut pair = Pair::new(versioned(&["a"]), 0);
    assert_eq!(pair.mirror.run(take("s")), Err(Refusal::MirrorFilling));
    pair.catch_up();
    let seal = SealBucket { bucket: BUCKET }.into();
    for command in
        [stored("a", 9), delete("a", None).into(), versioning(VersioningState::Suspended).into(), seal]
    {
        assert_eq!(pair.mirror.run(command), Err(Refusal::BucketIsMirror));
    }
    pair.mirror.run(take("s")).expect("snapshots are its own");
    assert_eq!(pair.source.run(advance(MirrorStep::Renew)), Err(Refusal::JobChanged));
}

// changes 17
#[test]
fn a_step_applies_once_and_only_for_the_worker_that_holds_the_claim() {
    let mut pair = Pair::following(versioned(&[]), 0);
    pair.write([put("a", NewData::Empty).into()]);
    let step = advance(pair.next_step(1));
    let (mut taken_over, heartbeat) = (pair.mirror.clone(), link(&pair.mirror).heartbeat);
    taken_over.run(steer(MirrorChange::Claim { heartbeat, claim: 2 })).expect("it is claimed");
    assert_eq!(taken_over.run(step.clone()), Err(Refusal::JobChanged));
    pair.mirror.run(step.clone()).expect("it is applied");
    assert_eq!(pair.mirror.run(step), Err(Refusal::HistoryDiverged));
    assert_equal(&pair);
}

// changes 19
#[test]
fn an_imported_bucket_is_mirrored_with_its_ids_and_its_boundary() {
    let mut source = filling();
    for (key, id, hours) in [("a", "old", 1), ("a", "new", 2), ("b", "old", 2)] {
        fill(&mut source, write(key, foreign(id), hours * HOUR)).expect("it is written");
    }
    finish(&mut source);
    source.now = source.now.plus_millis(1);
    source.run(delete("b", Some(foreign("old"))).into()).expect("it is removed");
    let mut pair = Pair::following(source, 0);
    pair.write([delete("a", Some(foreign("new"))).into(), stored("a", 1)]);
    pair.catch_up();
    assert_equal(&pair);
    assert!(version(&pair.mirror, "a", Some(foreign("old"))).found.is_some());
    let moment = ResolveMoment { bucket: BUCKET, moment: Moment::Second(3_601) };
    assert!(matches!(pair.source.answer(&moment), Some(MomentAnswer::Exact(_))));
    assert_eq!(pair.mirror.answer(&moment), pair.source.answer(&moment));
}

// changes 20
#[test]
fn a_time_is_answered_only_once_the_source_has_passed_it() {
    let mut pair = Pair::following(versioned(&["a"]), 0);
    let moment = ResolveMoment { bucket: BUCKET, moment: Moment::Second(pair.source.now.seconds() + 5) };
    pair.write([stored("b", 2)]);
    pair.wait(10_000);
    pair.mirror.run(advance(MirrorStep::Renew)).expect("its own time passes");
    assert_eq!(pair.mirror.answer(&moment), Some(MomentAnswer::NotYet));
    pair.report();
    pair.catch_up();
    assert_eq!(pair.mirror.answer(&moment), Some(MomentAnswer::Exact(status(&pair.source).sequence)));
}

#[test]
fn a_mirror_follows_again_after_a_jump_of_both_clocks_is_corrected() {
    let mut pair = Pair::following(versioned(&["a"]), 0);
    let real = pair.mirror.now;
    pair.wait(3 * DAY_MILLIS);
    pair.report();
    pair.catch_up();
    assert!(link(&pair.mirror).horizon > real.plus_millis(DAY_MILLIS));
    for group in [&mut pair.source, &mut pair.mirror] {
        group.run(AdjustTime::Confirm(real).into()).expect("the time is set back");
        group.now = real.plus_millis(600_000);
    }
    pair.write([stored("b", 2)]);
    pair.catch_up();
    assert_equal(&pair);
}

#[test]
fn a_page_that_is_read_during_a_jump_and_committed_after_it_blocks_no_later_change() {
    for has_mirror_jumped in [true, false] {
        let mut pair = Pair::following(versioned(&["a"]), 0);
        let real = pair.mirror.now;
        pair.source.now = real.plus_millis(3 * DAY_MILLIS);
        if has_mirror_jumped {
            pair.mirror.now = pair.source.now;
        }
        pair.report();
        let page = pair.next_step(1);
        for group in [&mut pair.source, &mut pair.mirror] {
            group.run(AdjustTime::Confirm(real).into()).expect("it is applied");
            group.now = real.plus_millis(600_000);
        }
        pair.write([stored("b", 2)]);
        pair.wait(1_000);

        let mut credulous = pair.clone();
        credulous.mirror.run(advance(page.clone())).expect("it is applied");
        assert_eq!(credulous.step(1), Err(Refusal::Malformed));

        let step = page.credible_at(pair.mirror.now);
        pair.mirror.run(advance(step)).expect("it is applied");
        pair.catch_up();
        assert_equal(&pair);
    }
}

#[test]
fn the_horizon_of_a_source_that_is_minutes_ahead_or_days_behind_is_credible() {
    let mut pair = Pair::following(versioned(&["a"]), 0);
    let before = pair.source.now;
    pair.wait(15 * 60_000);
    pair.report();
    let page = pair.next_step(1);
    for now in [before, before.plus_millis(3 * DAY_MILLIS)] {
        assert_eq!(page.clone().credible_at(now), page);
    }
}

// changes 17
#[test]
fn a_copy_shares_data_and_opens_whichever_side_has_encrypted_its_original() {
    let encrypt = |group: &mut Group| {
        let salt = Salt([2; 32]);
        let envelope = Envelope {
            mode: EncryptionMode::Managed,
            key_name: "k".to_owned(),
            context: String::new(),
            bucket_key: false,
            identity: DataIdentity([4; 16]),
            salt,
            sealed_key: [3; Envelope::SEALED_KEY_BYTES],
        };
        let (sequence, data) = (listed(group)[0].sequence, NewData::Stored(StoredData::complete(data(7))));
        let encryption = Box::new(Encryption { envelope, salt: Some(salt) });
        let command =
            EncryptVersion { target: target("a"), sequence, size: 5, data, encryption, plain: None };
        group.run(command.into()).expect("it is encrypted");
    };
    for (at_source, at_mirror, fetches) in
        [(false, false, 1), (true, false, 2), (false, true, 1), (true, true, 1)]
    {
        let mut pair = Pair::following(versioned(&["a"]), 0);
        [(at_source, &mut pair.source), (at_mirror, &mut pair.mirror)]
            .into_iter()
            .filter(|it| it.0)
            .for_each(|it| encrypt(it.1));
        let mut again = copy("a", "a");
        again.attachments.encryption = listed(&pair.source)[0]
            .record
            .envelope()
            .map(|it| Box::new(Encryption { envelope: it.clone(), salt: None }));
        pair.write([again.into()]);
        pair.catch_up();
        let State { versions, data, .. } = state(&pair.mirror);
        let sealed_with = data[0].as_ref().expect("it has data").encryption.as_ref().map(|it| it.identity);
        assert_eq!(sealed_with, versions[0].0.record.envelope().map(|it| it.identity));
        assert_eq!((sealed_with.is_some(), pair.fetched.len()), (at_source || at_mirror, fetches));
    }
}

// changes 22
#[test]
fn a_mirror_keeps_removed_versions_for_its_period_also_after_a_promotion() {
    for mut source in [versioned(&[]), created(None, None)] {
        source.run(stored("a", 1)).expect("it is stored");
        let mut pair = Pair::following(source, DAY_SECONDS);
        pair.wait(2_000);
        let (before, second) = (status(&pair.source).sequence, pair.source.now.seconds());
        wipe(&mut pair);
        pair.catch_up();
        let mirror = &mut pair.mirror;
        mirror.run(forced()).expect("it is promoted");
        mirror.now = mirror.now.plus_millis(DAY_MILLIS - 1_000);
        release_all(mirror);
        assert!(listed(mirror).is_empty() && has_data_at(mirror, "a", before));
        let moment = mirror.answer(&ResolveMoment { bucket: BUCKET, moment: Moment::Second(second) });
        assert!(matches!(moment, Some(MomentAnswer::Exact(at) | MomentAnswer::Snapshot(at)) if at == before));
        assert_eq!(mirror.run(SealBucket { bucket: BUCKET }.into()), Err(Refusal::BucketKeepsRemoved));

        mirror.now = mirror.now.plus_millis(2_000);
        release_all(mirror);
        assert!(!has_data_at(mirror, "a", before) && !status(mirror).keeps_removed);
        mirror.run(SealBucket { bucket: BUCKET }.into()).expect("it is empty");
    }
}

// changes 22
#[test]
fn a_shorter_period_releases_what_it_no_longer_covers() {
    let mut pair = Pair::following(versioned(&["a"]), Keeping::FOREVER);
    wipe(&mut pair);
    pair.catch_up();
    pair.wait(400 * DAY_MILLIS);
    for (keep_seconds, kept) in [(Keeping::FOREVER, 1), (401 * DAY_SECONDS, 1), (399 * DAY_SECONDS, 0)] {
        pair.mirror
            .run(steer(MirrorChange::Set { keep_seconds: Some(keep_seconds), rate: None }))
            .expect("it is set");
        release_all(&mut pair.mirror);
        assert_eq!(status(&pair.mirror).kept.count, kept);
    }
}

// snapshots 11
#[test]
fn erasing_a_key_on_a_mirror_uncovers_no_older_version() {
    let mut pair = Pair::following(versioned(&["a", "a"]), DAY_SECONDS);
    let (newer, before) = (listed(&pair.source).remove(0), status(&pair.source).sequence);
    pair.write([delete("a", Some(newer.record.id)).into()]);
    pair.catch_up();
    assert!(has_data_at(&pair.mirror, "a", before));
    pair.mirror.run(change(SnapshotChange::Erase(newer.key))).expect("it is erased");
    assert!(!has_data_at(&pair.mirror, "a", before));
    assert_eq!(status(&pair.mirror).kept.bytes, 0);
}

#[test]
fn only_a_filling_mirror_can_be_discarded() {
    let mut pair = Pair::new(versioned(&["a", "b"]), DAY_SECONDS);
    pair.step(1).expect("it copies");
    let mut filling = pair.mirror.clone();
    assert_eq!(filling.run(forced()), Err(Refusal::MirrorFilling));
    filling.run(steer(MirrorChange::Discard)).expect("it is discarded");
    assert_eq!(filling.answer(&GetBucket { bucket: BUCKET }), None);
    pair.catch_up();
    assert_eq!(pair.mirror.run(steer(MirrorChange::Discard)), Err(Refusal::PreconditionFailed));
}

#[test]
fn a_restored_mirror_is_paused_and_keeps_its_removed_versions() {
    let mut pair = Pair::following(versioned(&["a"]), DAY_SECONDS);
    wipe(&mut pair);
    pair.catch_up();
    let (mut inventory, mut rows, mut used) = (Inventory::default(), MemoryRows::default(), Vec::new());
    for (key, value) in pair.mirror.rows.iter() {
        let Some(value) = portable(key, value.clone()).expect("a row") else { continue };
        used.extend(inventory.add(key, &value).expect("a row").into_iter().map(|(data, _)| data));
        rows.put(key.to_vec(), value.to_vec());
    }
    assert!(used.iter().eq(pair.fetched.keys()));
    pair.mirror.rows = rows;
    pair.wait(400 * DAY_MILLIS);
    release_all(&mut pair.mirror);
    assert_eq!((link(&pair.mirror).is_paused, status(&pair.mirror).kept.count), (true, 1));
}

#[test]
fn an_error_stays_until_the_mirror_makes_progress() {
    let mut pair = Pair::following(versioned(&["a"]), 0);
    pair.write([stored("b", 2)]);
    pair.mirror.run(advance(MirrorStep::Fail("it stalls".into()))).expect("it is noted");
    claim(&mut pair.mirror);
    pair.step(0).expect("the backlog is announced");
    assert_eq!(link(&pair.mirror).error.as_deref(), Some("it stalls"));
    pair.catch_up();
    assert_eq!(link(&pair.mirror).error, None);
}
