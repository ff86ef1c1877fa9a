//! Rewriting versions: what is refused, what races with it, and who holds a base (thin 1 to 3, 9 to 12, 17).

mod backups;
mod formats;
mod mirrors;
pub(crate) mod model;
mod queries;

use crate::support::feed::follow;
use crate::support::import::{fill, filling, foreign, write};
use crate::support::requests::{
    BUCKET, complete, create_upload, data, delete, group_at, put, put_part, set_versioning, target,
};
use crate::support::rows::Group;
use crate::support::snapshots::{drop_named, release_all, take};
use crate::support::thin::{
    EVERYTHING, Seen, all_stored, create_bucket, fork, manifest, newest, plain, rewrite, salt, sealed,
    set_thinning, thinned, thinning, upload,
};
use esker_index::command::{
    ChangeThinning, Condemn, HoldGarbage, NewBase, NewData, NewForm, PutAccountQuota, PutBucketLock,
    PutBucketQuota, PutObject, ReleaseGarbage, RewriteVersions, SealBucket, StoredData, Target,
    ThinningChange, VersionContent, WriteVersion,
};
use esker_index::keys::RowKind;
use esker_index::outcome::Refusal;
use esker_index::query::CountReferences;
use esker_index::records::{Base, Rewritten, Thin, ThinSetting, ThinningRecord, VersionBody};
use esker_seal::{EncryptionMode, Envelope};
use esker_types::{
    BucketId, BucketLock, DataId, Extent, FormatLevel, NodeId, Retention, RetentionMode, Sequence,
    VersioningState,
};
use std::collections::BTreeSet;

const OTHER: BucketId = BucketId(2);

/// Two versions of the key `a`, in `data(1)` and `data(2)`.
fn pair(put: fn(&str, u64) -> PutObject) -> (Group, Seen, Seen) {
    let mut group = thinned();
    let (old, new) = (upload(&mut group, put("a", 1)), upload(&mut group, put("a", 2)));
    (group, old, new)
}

fn ids<const N: usize>(numbers: [u64; N]) -> BTreeSet<DataId> {
    numbers.map(data).into()
}

fn has_rows(group: &Group, kind: RowKind) -> bool {
    group.rows.iter().any(|(row, _)| row.starts_with(kind.tag()))
}

/// The command changes no version, and its data becomes garbage (thin 2).
#[track_caller]
fn refuses(group: &Group, command: &RewriteVersions, refusal: Refusal) {
    let (mut after, mut garbage) = (group.clone(), group.garbage());
    assert_eq!(after.run(command.clone().into()), Err(refusal), "{command:?}");
    garbage.insert(command.data.data);
    assert_eq!((all_stored(&after.rows), after.garbage()), (all_stored(&group.rows), garbage));
}

// thin 1
#[test]
fn a_rewrite_changes_nothing_of_a_version_but_its_manifest_and_nothing_of_its_bucket() {
    let (mut group, old, new) = pair(sealed);
    follow(&mut group, "r");
    for command in [take("s"), new.remove()] {
        group.run(command).expect("it is done");
    }
    // Both quotas are exceeded.
    group.run(PutBucketQuota { bucket: BUCKET, quota: Some(1) }.into()).expect("it is set");
    group.run(PutAccountQuota { owner: "root".into(), quota: Some(1) }.into()).expect("it is set");
    for (number, version) in [(3, &new), (4, &old), (5, &old), (6, &new)] {
        let mut expected = version.again(&group);
        let command = match number {
            3 => expected.compress(number),
            4 => expected.delta(&new.again(&group), number),
            _ => expected.expand(number),
        };
        let VersionBody::Object(object) = &mut expected.record.body else { panic!("a marker") };
        object.manifest = Some(data(number).manifest());
        assert_eq!(rewrite(&mut group, command), expected);
        use RowKind::{Data, Deltas, Garbage, Kept, Manifest, Outcome, References, Version};
        let allowed = [Version, Kept, Manifest, References, Deltas, Data, Garbage, RowKind::Group, Outcome];
        for kind in group.written.iter().map(|row| RowKind::of(row).expect("a kind")) {
            assert!(allowed.contains(&kind), "{kind:?}");
        }
    }
    assert_eq!(group.garbage(), ids([1, 2, 3, 4]));
}

// thin 2, 5
#[test]
fn a_new_manifest_has_the_parts_and_the_origin_of_the_old_one() {
    let mut group = thinned();
    for command in [create_upload("a").into(), put_part("a", data(1)).into(), complete("a").into()] {
        group.run(command).expect("it is done");
    }
    let uploaded = newest(&group, &target("a")).expect("it is there");
    let (origin, parts) =
        (uploaded.manifest(), manifest(&group.rows, uploaded.manifest()).expect("it has one").parts);
    assert_eq!(parts.len(), 1);
    let compressed = rewrite(&mut group, uploaded.compress(2));
    let whole = rewrite(&mut group, compressed.expand(3));
    for (number, length, thin) in [(2, 3, Some(Thin { size: 5, base: None })), (3, 5, None)] {
        let found = manifest(&group.rows, data(number).manifest()).expect("it is there");
        assert_eq!(found.extents(), [Extent { data: data(number), offset: 0, length }]);
        assert_eq!((&found.parts, found.rewritten), (&parts, Some(Box::new(Rewritten { origin, thin }))));
    }
    assert_eq!((whole.manifest(), group.garbage()), (data(3).manifest(), ids([1, 2])));
}

// thin 2
#[test]
fn malformed_rewrites_are_refused() {
    let (mut group, old, new) = pair(plain);
    let inline = upload(&mut group, put("a", NewData::Inline("bytes".into())));
    let encrypted = upload(&mut group, sealed("a", 3));
    let mut by_customer = sealed("a", 4);
    let envelope = &mut by_customer.attachments.encryption.as_mut().expect("it is encrypted").envelope;
    (envelope.mode, envelope.key_name) = (EncryptionMode::Customer, String::new());
    let by_customer = upload(&mut group, by_customer);
    let other_encrypted = upload(&mut group, sealed("a", 5));

    let of = |sequences| RewriteVersions { sequences, ..old.compress(9) };
    let with_key = |command: RewriteVersions, key| {
        let NewForm::Delta(base) = command.form else { panic!("no delta") };
        RewriteVersions { form: NewForm::Delta(NewBase { key, ..base }), ..command }
    };
    let late = StoredData { late: vec![NodeId(7)], ..StoredData::complete(data(9)) };
    for command in [
        of(Vec::new()),
        of(vec![old.sequence; 2]),
        of(vec![old.sequence, new.sequence]),
        of((0..=RewriteVersions::VERSIONS_MAX as u64).rev().map(Sequence).collect()),
        RewriteVersions { data: late, ..old.compress(9) },
        RewriteVersions { length: 0, ..old.compress(9) },
        RewriteVersions { length: 5, ..old.compress(9) },
        RewriteVersions { length: 5, ..old.delta(&new, 9) },
        RewriteVersions { length: 4, ..old.expand(9) },
        RewriteVersions { length: 5, ..encrypted.expand(9) },
        RewriteVersions { salt: Some(salt(9)), ..old.compress(9) },
        RewriteVersions { salt: None, ..encrypted.compress(9) },
        inline.compress(9),
        by_customer.compress(9),
        by_customer.expand(9),
        old.delta(&old, 9),
        old.delta(&inline, 9),
        with_key(old.delta(&new, 9), Some([5; Envelope::SEALED_KEY_BYTES])),
        with_key(encrypted.delta(&other_encrypted, 9), None),
    ] {
        refuses(&group, &command, Refusal::Malformed);
    }
    // thin 12
    for (version, base) in [(&old, &encrypted), (&encrypted, &old), (&encrypted, &by_customer)] {
        refuses(&group, &version.delta(base, 9), Refusal::VersionMoved);
    }
}

#[test]
fn data_is_committed_once_and_never_after_it_was_given_up() {
    let (mut group, old, new) = pair(plain);
    group.run(Condemn { data: vec![data(3)] }.into()).expect("it is condemned");
    assert_eq!(group.run(old.delta(&old, 4).into()), Err(Refusal::Malformed));
    for number in [2, 3, 4] {
        assert_eq!(group.run(old.delta(&new, number).into()), Err(Refusal::DataSettled));
    }
    assert!(group.garbage() == ids([4]) && !has_rows(&group, RowKind::Deltas));

    // A second proposal of a command that was applied must not give up its data.
    let command = old.delta(&new, 5);
    rewrite(&mut group, command.clone());
    assert_eq!(group.run(command.into()), Err(Refusal::VersionMoved));
    assert_eq!(group.garbage(), ids([1, 4]));
}

// thin 2
#[test]
fn only_open_buckets_of_level_6_are_thinned() {
    let change = ThinningChange::Set { revision: 0, setting: EVERYTHING, progress: String::new() };
    let set = ChangeThinning { bucket: BUCKET, change };
    let mut older = group_at(FormatLevel::Five, VersioningState::Enabled);
    let version = upload(&mut older, plain("a", 1));

    let mut imported = filling();
    let content = VersionContent::Object(plain("a", 1).object);
    fill(&mut imported, WriteVersion { content, ..write("a", foreign("id"), 1) }).expect("it is written");
    let unfinished = all_stored(&imported.rows).remove(0);

    let mut deleted = thinned();
    let removed = upload(&mut deleted, plain("a", 1));
    for command in [removed.remove(), SealBucket { bucket: BUCKET }.into()] {
        deleted.run(command).expect("it is done");
    }
    for (mut group, version, refusal) in [
        (older, version, Refusal::Malformed),
        (imported, unfinished, Refusal::BucketFilling),
        (deleted, removed, Refusal::NoSuchBucket),
    ] {
        refuses(&group, &version.expand(9), refusal);
        assert_eq!(group.run(set.clone().into()), Err(refusal));
    }
}

// thin 2, 12
#[test]
fn the_setting_decides_which_forms_are_taken_and_whole_data_always_is() {
    for (put, is_encrypted) in [(plain as fn(&str, u64) -> PutObject, false), (sealed, true)] {
        for bits in 0..8 {
            let (compress, history, allow_encrypted) = (bits & 1 != 0, bits & 2 != 0, bits & 4 != 0);
            let (mut group, old, new) = pair(put);
            set_thinning(&mut group, BUCKET, ThinSetting { compress, history, allow_encrypted });
            let is_included = allow_encrypted || !is_encrypted;
            for (command, is_taken) in [
                (old.expand(9), true),
                (old.compress(9), is_included && (compress || history)),
                (old.delta(&new, 9), is_included && history),
            ] {
                match is_taken {
                    true => _ = rewrite(&mut group.clone(), command),
                    false => refuses(&group, &command, Refusal::JobChanged),
                }
            }
        }
    }
    let mut never_set = group_at(FormatLevel::Six, VersioningState::Enabled);
    let version = upload(&mut never_set, plain("a", 1));
    refuses(&never_set, &version.compress(9), Refusal::JobChanged);
}

#[test]
fn the_state_of_thinning_changes_only_at_the_revision_that_was_read() {
    let mut group = group_at(FormatLevel::Six, VersioningState::Enabled);
    let longest = ThinningRecord::PROGRESS_BYTES_MAX;
    let set =
        |revision, bytes| ThinningChange::Set { revision, setting: EVERYTHING, progress: "p".repeat(bytes) };
    for (change, refusal, (revision, heartbeat)) in [
        (ThinningChange::Renew, Some(Refusal::JobChanged), (0, 0)),
        (set(1, 1), Some(Refusal::JobChanged), (0, 0)),
        (set(0, longest + 1), Some(Refusal::Malformed), (0, 0)),
        (set(0, longest), None, (1, 1)),
        (set(0, 1), Some(Refusal::JobChanged), (1, 1)),
        (ThinningChange::Renew, None, (1, 2)),
        (set(1, 2), None, (2, 3)),
    ] {
        assert_eq!(group.run(ChangeThinning { bucket: BUCKET, change }.into()).err(), refusal);
        let record = thinning(&group, BUCKET);
        assert_eq!((record.revision, record.heartbeat), (revision, heartbeat));
    }
    let record = thinning(&group, BUCKET);
    assert_eq!((record.setting, record.progress.as_str()), (EVERYTHING, "pp"));
}

// thin 2, 10
#[test]
fn a_rewrite_is_refused_once_its_version_or_its_base_is_removed_encrypted_or_rewritten() {
    let (group, old, new) = pair(plain);
    for version in [&old, &new] {
        for meanwhile in [version.remove(), version.encrypt(3), version.compress(3).into()] {
            let mut group = group.clone();
            // A copy keeps the manifest live, which is not enough.
            for is_shared in [true, false] {
                let mut group = group.clone();
                if is_shared {
                    group.run(version.copy_to(target("b"))).expect("it is copied");
                }
                group.run(meanwhile.clone()).expect("it is done");
                refuses(&group, &old.delta(&new, 9), Refusal::VersionMoved);
            }
            group.run(meanwhile).expect("it is done");
            group.collect();
            refuses(&group, &old.delta(&new, 9), Refusal::VersionMoved);
        }
    }
}

// thin 2, 10
#[test]
fn an_overwritten_version_is_rewritten_and_serves_as_a_base_only_while_it_is_kept() {
    let mut group = thinned();
    set_versioning(&mut group, VersioningState::Suspended);
    let lost = upload(&mut group, plain("a", 1));
    let kept = upload(&mut group, plain("a", 2));
    refuses(&group, &lost.compress(9), Refusal::VersionMoved);
    group.run(take("s")).expect("it is taken");
    let current = upload(&mut group, plain("a", 3));
    let kept = rewrite(&mut group, kept.compress(4));
    assert!(kept.removed.is_some());
    rewrite(&mut group.clone(), current.delta(&kept, 5));

    group.run(drop_named("s")).expect("it is dropped");
    release_all(&mut group);
    refuses(&group, &current.delta(&kept, 9), Refusal::VersionMoved);
    refuses(&group, &kept.expand(9), Refusal::VersionMoved);
    assert_eq!(group.garbage(), ids([1, 2, 4]));
}

// thin 10
#[test]
fn a_base_must_be_a_version_of_the_same_key() {
    let (mut group, old, _) = pair(plain);
    let other = upload(&mut group, plain("b", 3));
    group.run(delete("a", None).into()).expect("it gets a marker");
    let marker = Seen { record: other.record.clone(), ..newest(&group, &target("a")).expect("it is there") };
    for base in [other, marker] {
        refuses(&group, &old.delta(&base, 9), Refusal::VersionMoved);
    }
}

// thin 9, 10
#[test]
fn two_workers_cannot_make_each_others_version_a_delta_nor_build_a_chain() {
    let (mut group, old, new) = pair(plain);
    let third = upload(&mut group, plain("a", 3));
    let delta = rewrite(&mut group, old.delta(&new, 4));
    refuses(&group, &new.delta(&old, 9), Refusal::VersionMoved);
    refuses(&group, &new.delta(&third, 9), Refusal::VersionMoved);
    for version in [&new, &third] {
        refuses(&group, &version.delta(&delta, 9), Refusal::Malformed);
    }
    rewrite(&mut group, delta.delta(&third, 5));
    rewrite(&mut group, new.delta(&third, 6));
    assert_eq!(group.garbage(), ids([1, 2, 4]));
}

// thin 3, 12
#[test]
fn a_rotation_is_kept_and_delays_a_delta_until_it_has_reached_both_versions() {
    let (mut group, old, new) = pair(sealed);
    group.run(old.rewrap("next")).expect("it is rewrapped");
    refuses(&group, &old.delta(&new, 9), Refusal::VersionMoved);
    group.run(new.rewrap("next")).expect("it is rewrapped");
    let delta = rewrite(&mut group, old.delta(&new, 3));
    let envelope = delta.envelope().expect("it is encrypted");
    assert_eq!(envelope.key_name, "next");

    let (own, base) = [3, 2].map(|n| manifest(&group.rows, data(n).manifest()).expect("it is there")).into();
    let encryption = own.encryption.as_ref().expect("it is encrypted");
    assert_eq!((encryption.identity, &encryption.salts[..]), (envelope.identity, &[salt(3)][..]));
    let expected = Base {
        manifest: new.manifest(),
        sequence: new.sequence,
        size: 5,
        is_compressed: false,
        extents: vec![Extent { data: data(2), offset: 0, length: 21 }],
        encryption: base.encryption,
        key: Some([5; Envelope::SEALED_KEY_BYTES]),
    };
    assert_eq!(own.base(), Some(&expected));

    let mut elsewhere = sealed("a", 4);
    let envelope = &mut elsewhere.attachments.encryption.as_mut().expect("it is encrypted").envelope;
    (envelope.key_name, envelope.context) = ("next".to_owned(), "e30=".to_owned());
    let elsewhere = upload(&mut group, elsewhere);
    refuses(&group, &elsewhere.delta(&new, 9), Refusal::VersionMoved);
}

// thin 2
#[test]
fn versions_that_share_a_manifest_are_rewritten_together_and_a_later_copy_keeps_the_old_one() {
    let (mut group, old, new) = pair(plain);
    group.run(old.restore(&group)).expect("it is undone");
    let restored = newest(&group, &target("a")).expect("it is there");
    let of = |sequences| RewriteVersions { sequences, ..old.delta(&new, 3) };
    refuses(&group, &of(vec![restored.sequence, new.sequence, old.sequence]), Refusal::VersionMoved);
    group.run(old.copy_to(target("b"))).expect("it is copied");
    rewrite(&mut group, of(vec![restored.sequence, old.sequence]));
    let manifests: Vec<_> = all_stored(&group.rows).iter().map(Seen::manifest).collect();
    assert_eq!(manifests, [3, 2, 3, 1].map(|number| data(number).manifest()));
    assert_eq!(group.answer(&CountReferences { manifests }), [2, 1, 2, 1], "a delta is no version");
    assert_eq!(group.garbage(), ids([]));
}

// thin 11, 17
#[test]
fn a_delta_that_is_shared_alerts_its_new_bucket_and_holds_its_base_there() {
    let elsewhere = Target { bucket: OTHER, ..target("a") };
    for way in ["copy", "undo", "other bucket", "fork"] {
        let (mut group, old, new) = pair(plain);
        let delta = rewrite(&mut group, new.delta(&old, 3));
        let bucket = if matches!(way, "copy" | "undo") { BUCKET } else { OTHER };
        match way {
            "copy" => _ = group.run(delta.copy_to(target("b"))).expect("it is copied"),
            "undo" => _ = group.run(delta.restore(&group)).expect("it is undone"),
            "fork" => fork(&mut group, OTHER),
            _ => {
                create_bucket(&mut group, OTHER);
                group.run(old.copy_to(elsewhere.clone())).expect("it is copied");
                assert_eq!(thinning(&group, OTHER), ThinningRecord::default(), "that one is whole");
                group.run(delta.copy_to(elsewhere.clone())).expect("it is copied");
            }
        }
        let record = thinning(&group, bucket);
        assert_eq!((record.arrivals, record.setting.is_on()), (1, bucket == BUCKET), "{way}");
        for version in [&old, &delta] {
            group.run(version.remove()).expect("it is removed");
        }
        release_all(&mut group);
        assert_eq!(group.garbage(), ids([2]), "{way}");
        group.run(all_stored(&group.rows)[0].remove()).expect("it is removed");
        assert!(group.garbage() == ids([1, 2, 3]) && !has_rows(&group, RowKind::Deltas), "{way}");
    }
}

// thin 11, 21
#[test]
fn encrypting_a_base_leaves_it_to_its_delta_and_encrypting_that_frees_both() {
    let (mut group, old, new) = pair(plain);
    let delta = rewrite(&mut group, old.delta(&new, 3));
    group.run(new.encrypt(4)).expect("it is encrypted");
    assert_eq!(group.garbage(), ids([1]));
    group.run(delta.encrypt(5)).expect("it is encrypted");
    assert_eq!(group.garbage(), ids([1, 2, 3]));
    assert_eq!(manifest(&group.rows, delta.again(&group).manifest()).expect("it is there").rewritten, None);
}

// thin 11, 16
#[test]
fn the_expired_base_of_a_locked_delta_outlasts_the_delta_and_then_a_running_backup() {
    let mut group = thinned();
    group
        .run(PutBucketLock { bucket: BUCKET, lock: BucketLock { default: None } }.into())
        .expect("it is set");
    let mut locked = plain("a", 1);
    let until = group.now.plus_millis(1_000_000_000);
    locked.attachments.lock.retention = Some(Retention { mode: RetentionMode::Compliance, until });
    let (locked, base) = (upload(&mut group, locked), upload(&mut group, plain("a", 2)));
    let delta = rewrite(&mut group, locked.delta(&base, 3));
    group.collect();

    group.run(HoldGarbage { holder: 1 }.into()).expect("it is held");
    group.run(base.remove()).expect("it expires");
    assert_eq!(group.garbage(), ids([]));
    let whole = rewrite(&mut group, delta.expand(4));
    assert!(group.run(whole.remove()).is_err(), "it is still locked");
    assert_eq!(group.due(10), []);
    group.run(ReleaseGarbage { holder: 1 }.into()).expect("it is released");
    let due: BTreeSet<_> = group.due(10).into_iter().flat_map(|work| work.data).collect();
    assert_eq!(due, [(data(2), 5), (data(3), 2)].into());
}
