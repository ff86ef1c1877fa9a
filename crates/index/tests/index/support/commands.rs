//! Random commands that a model's state makes interesting: few keys, so that they collide; version ids, entity
//! tags and uploads that exist, existed or never did; data that was named before.

use super::attachments::{self, attachments};
use super::cluster_commands::{self, stored};
use super::guarded::if_unchanged;
use super::identities;
use super::locks;
use super::model::Model;
use super::{losses, removals, settings, usage};
use esker_index::command::{
    AbortUpload, ActivateBucket, Command, CommandBody, CompletePart, CompleteUpload, Condemn, CopyCondition,
    CopyObject, CreateBucket, CreateUpload, DeleteObject, Discard, Guard, NewData, NewObject, OpenBucket,
    PutObject, PutPart, RaiseLevel, SealBucket, TaggingDirective, Target,
};
use esker_index::query::SettingKind;
use esker_types::{
    BucketId, BucketName, Checksum, ChecksumAlgorithm, DataId, ETag, ETagCondition, FormatLevel, GroupId,
    ObjectKey, RequestId, Sequence, Timestamp, UploadId, VersionId, VersionUuid, WriteCondition,
};
use proptest::prelude::*;
use uuid::Uuid;

pub(crate) const KEYS: [&str; 6] = ["a", "a/", "a/b", "a/c/d", "a\0b", "b"];

/// The settings of the tests' buckets.
pub(crate) const SETTINGS: [SettingKind; 3] = [SettingKind(1), SettingKind::LIFECYCLE, SettingKind(200)];

/// Raw choices; what they mean depends on the state that they meet.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Dice {
    pub(crate) kind: u8,
    pub(crate) bucket: u8,
    pub(crate) key: u8,
    pub(crate) other: u8,
    pub(crate) pick: u16,
    pub(crate) condition: u8,
    pub(crate) late: u8,
    pub(crate) entropy: u64,
    pub(crate) millis: u8,
    pub(crate) cluster: u8,
}

fn dice() -> impl Strategy<Value = Dice> {
    let tuple = (any::<[u8; 6]>(), any::<u16>(), any::<u64>(), any::<[u8; 2]>());
    tuple.prop_map(|([kind, bucket, key, other, condition, late], pick, entropy, [millis, cluster])| Dice {
        kind,
        bucket,
        key,
        other,
        pick,
        condition,
        late,
        entropy,
        millis,
        cluster,
    })
}

/// A command that `model` may meet next. `last` is the one before, for retries.
pub(crate) fn command(model: &Model, last: Option<Command>) -> BoxedStrategy<Command> {
    let model = model.clone();
    dice().prop_map(move |dice| build(&model, last.as_ref(), dice)).boxed()
}

/// Opens two buckets, and half of the nodes join, as every run starts.
pub(crate) fn opening() -> Vec<Command> {
    let name = |n: u64| BucketName::parse(&format!("bucket-{n}")).expect("a name");
    let owner = || "root".to_owned();
    let mut bodies = Vec::new();
    for n in 1..=2 {
        bodies.push(
            CreateBucket {
                name: name(n),
                owner: owner(),
                group: GroupId(0),
                lock: None,
                settings: vec![],
                origin: None,
            }
            .into(),
        );
        bodies.push(
            OpenBucket {
                bucket: BucketId(n),
                name: name(n),
                owner: owner(),
                lock: None,
                settings: vec![],
                origin: None,
            }
            .into(),
        );
        bodies.push(ActivateBucket { name: name(n), bucket: BucketId(n) }.into());
    }
    bodies.extend(cluster_commands::joining());
    let numbered = (0u128..).zip(bodies);
    numbered.map(|(i, body)| dated(RequestId(Uuid::from_u128(1 << 100 | i)), 1000, body)).collect()
}

pub(crate) fn dated(request: RequestId, millis: u64, body: CommandBody) -> Command {
    let proposed_at = Timestamp::from_millis(millis);
    Command { request, deadline: proposed_at.plus_millis(30_000), proposed_at, body }
}

fn build(model: &Model, last: Option<&Command>, dice: Dice) -> Command {
    if dice.late < 8
        && let Some(last) = last
    {
        return last.clone();
    }
    // The proposer's clock stands still, creeps, and sometimes jumps back.
    let now =
        (model.time.millis() + u64::from(dice.millis % 3)).saturating_sub(u64::from(dice.late == 9) * 50);
    let request = RequestId(Uuid::from_u128(u128::from(model.steps) << 64 | u128::from(dice.entropy)));
    // Most runs get to the newest level.
    let body = match dice.late {
        11..=19 => {
            RaiseLevel { level: FormatLevel::ALL[usize::from(dice.other) % FormatLevel::ALL.len()] }.into()
        }
        200..=217 => body(model, dice).with(Guard::KeepVersions),
        218..=224 => if_unchanged(model, dice, body(model, dice)),
        225..=234 => as_configured(model, dice),
        235..=249 => settings::with_code(body(model, dice)),
        _ => body(model, dice),
    };
    let mut command = dated(request, now, body);
    if dice.late == 10 {
        command.deadline = Timestamp(command.proposed_at.0.saturating_sub(1));
    }
    command
}

/// Decided by the configuration that the bucket has, or by another one.
fn as_configured(model: &Model, dice: Dice) -> CommandBody {
    let bucket = target(dice, dice.key).bucket;
    let settings = model.buckets.get(&bucket).map_or(0, |bucket| bucket.changes);
    let settings = settings + u64::from(dice.pick.is_multiple_of(4));
    body(model, dice).with(Guard::AsConfigured { bucket, settings })
}

fn choose<T: Clone>(of: &[T], pick: u16) -> Option<T> {
    of.get(usize::from(pick) % of.len().max(1)).cloned()
}

pub(crate) fn target(dice: Dice, key: u8) -> Target {
    let key = KEYS[usize::from(key) % KEYS.len()];
    Target {
        bucket: BucketId(u64::from(!dice.bucket.is_multiple_of(16)) + u64::from(dice.bucket % 2)),
        key: ObjectKey::parse(key).expect("a key"),
    }
}

pub(crate) fn version_id(model: &Model, target: &Target, dice: Dice) -> VersionId {
    let bucket = model.buckets.get(&target.bucket);
    let versions = bucket.and_then(|b| b.keys.get(target.key.as_str())).cloned().unwrap_or_default();
    match dice.pick % 8 {
        0 => VersionId::Null,
        1 => VersionId::Id(VersionUuid::new(Sequence(u64::from(dice.pick >> 3) % 40), dice.entropy)),
        _ => choose(&versions, dice.pick >> 3).map_or(VersionId::Null, |version| version.id),
    }
}

fn etags(model: &Model, target: &Target, dice: Dice) -> Option<ETagCondition> {
    let versions = model.buckets.get(&target.bucket).and_then(|b| b.keys.get(target.key.as_str()));
    let tags: Vec<ETag> =
        versions.into_iter().flatten().filter_map(|v| Some(v.object.as_ref()?.etag.clone())).collect();
    match dice.condition % 8 {
        0 => Some(ETagCondition::Any),
        1 => Some(ETagCondition::Tags(tags.last().cloned().into_iter().collect())),
        2 => Some(ETagCondition::Tags(choose(&tags, dice.pick).into_iter().collect())),
        3 => Some(ETagCondition::Tags(vec![ETag::of_body([0xee; 16])])),
        _ => None,
    }
}

fn write_condition(model: &Model, target: &Target, dice: Dice) -> WriteCondition {
    match dice.condition {
        0..=20 => WriteCondition { if_match: etags(model, target, dice), if_none_match: None },
        21..=80 => WriteCondition { if_match: None, if_none_match: etags(model, target, dice) },
        _ => WriteCondition::NONE,
    }
}

/// Mostly new data; now and then data that was named before.
fn data_id(model: &Model, dice: Dice) -> DataId {
    let known: Vec<DataId> = model.settled.iter().chain(&model.condemned).copied().collect();
    match choose(&known, dice.pick) {
        Some(old) if dice.other < 16 => old,
        _ => DataId::new(model.steps, GroupId(0), dice.entropy),
    }
}

fn body(model: &Model, dice: Dice) -> CommandBody {
    let target = target(dice, dice.key);
    let entropy = dice.entropy;
    // Late nodes are chosen by the rest of this byte.
    if dice.cluster < 80 {
        return cluster_commands::body(model, dice);
    }
    if dice.cluster < 88 {
        return identities::change(&model.identities, dice).into();
    }
    if dice.cluster < 116 {
        return attachments::change(model, dice);
    }
    if dice.cluster < 124 {
        return removals::command(model, dice);
    }
    if dice.cluster < 130 {
        return usage::command(model, target.bucket, dice);
    }
    if dice.cluster < 142 && (model.cluster.level >= FormatLevel::Five || dice.cluster == 130) {
        return losses::command(model, dice).into();
    }
    match dice.kind {
        0..=89 => PutObject {
            object: new_object(model, dice),
            condition: write_condition(model, &target, dice),
            target,
            entropy,
            attachments: attachments(model, dice),
            parts: Vec::new(),
        }
        .into(),
        90..=119 => {
            let source = Target { bucket: self::target(dice, 0).bucket, ..self::target(dice, dice.other) };
            CopyObject {
                source_sequence: None,
                version: dice.pick.is_multiple_of(2).then(|| version_id(model, &source, dice)),
                source_condition: CopyCondition {
                    if_match: (dice.late > 200).then(|| etags(model, &source, dice)).flatten(),
                    if_none_match: (dice.late < 60).then(|| etags(model, &source, dice)).flatten(),
                    ..CopyCondition::default()
                },
                headers: dice.late.is_multiple_of(2).then(Vec::new),
                condition: write_condition(model, &target, dice),
                source,
                target,
                entropy,
                attachments: attachments(model, dice),
                tagging: if dice.pick.is_multiple_of(3) {
                    TaggingDirective::Replace
                } else {
                    TaggingDirective::Copy
                },
            }
            .into()
        }
        120..=149 => DeleteObject {
            version: None,
            condition: delete_condition(model, &target, dice),
            target,
            entropy,
            author: attachments(model, dice).author,
            governance: locks::governance(model, dice),
        }
        .into(),
        150..=189 => DeleteObject {
            version: Some(version_id(model, &target, dice)),
            condition: delete_condition(model, &target, dice),
            target,
            entropy,
            author: attachments(model, dice).author,
            governance: locks::governance(model, dice),
        }
        .into(),
        190..=199 => settings::put_versioning(target.bucket, dice),
        200..=204 => Discard { data: vec![(data_id(model, dice), 7)] }.into(),
        205..=209 => {
            Condemn { data: vec![data_id(model, dice), data_id(model, Dice { pick: dice.pick / 2, ..dice })] }
                .into()
        }
        211..=214 => settings::put_setting(model, target.bucket, dice),
        210 => SealBucket { bucket: target.bucket }.into(),
        _ => upload_body(model, dice, target),
    }
}

fn delete_condition(model: &Model, target: &Target, dice: Dice) -> Option<ETagCondition> {
    if dice.condition < 60 { etags(model, target, dice) } else { None }
}

fn new_object(model: &Model, dice: Dice) -> NewObject {
    let mut md5 = [0; 16];
    md5[..8].copy_from_slice(&(dice.entropy % 16).to_be_bytes());
    let (size, data) = match dice.other % 4 {
        0 => (0, NewData::Empty),
        1 => (3, NewData::Inline(bytes::Bytes::from_static(b"abc"))),
        _ => (
            1 << 20,
            NewData::Stored(stored(data_id(model, Dice { other: dice.other.wrapping_mul(7), ..dice }), dice)),
        ),
    };
    let headers = vec![("content-type".to_owned(), format!("text/{}", dice.millis))];
    NewObject { size, etag: ETag::of_body(md5), checksum: None, headers, data }
}

fn upload_body(model: &Model, dice: Dice, target: Target) -> CommandBody {
    let uploads: Vec<(BucketId, String, UploadId)> = model
        .buckets
        .iter()
        .flat_map(|(id, b)| {
            let open = b.uploads.keys().map(|(key, upload)| (*id, key.clone(), *upload));
            let replays = b
                .completed
                .iter()
                .map(|(upload, (complete, _))| (*id, complete.target.key.as_str().to_owned(), *upload));
            open.chain(replays).collect::<Vec<_>>()
        })
        .collect();
    let fresh = UploadId(Uuid::from_u128(u128::from(dice.entropy) << 8 | u128::from(model.steps)));
    let Some((bucket, key, upload)) = choose(&uploads, dice.pick) else {
        return CreateUpload {
            target,
            upload: fresh,
            headers: Vec::new(),
            checksum: None,
            attachments: attachments(model, dice),
            condition_headers: None,
        }
        .into();
    };
    let target = match dice.other % 16 {
        0 => target,
        _ => Target { bucket, key: ObjectKey::parse(key.clone()).expect("a key") },
    };
    match dice.kind % 8 {
        0 => CreateUpload {
            target,
            upload: fresh,
            headers: Vec::new(),
            checksum: None,
            attachments: attachments(model, dice),
            condition_headers: None,
        }
        .into(),
        1 => AbortUpload { target, upload }.into(),
        2 | 3 => complete_body(model, dice, target, (bucket, key, upload)),
        _ => {
            let size = [0, 100, 5 << 20, 6 << 20][usize::from(dice.late % 4)];
            let mut md5 = [1; 16];
            md5[0] = dice.millis % 4;
            PutPart {
                target,
                upload,
                number: u16::from(dice.condition % 4) * 50 + 1,
                size,
                etag: ETag::of_body(md5),
                checksums: checksums(dice),
                data: (size > 0).then(|| stored(data_id(model, dice), dice)),
                salt: None,
            }
            .into()
        }
    }
}

/// Mostly one, now and then several.
fn checksums(dice: Dice) -> Vec<Checksum> {
    let count = if dice.bucket < 64 { 3 } else { usize::from(dice.bucket % 2) };
    let algorithms = [ChecksumAlgorithm::Crc64Nvme, ChecksumAlgorithm::Crc32, ChecksumAlgorithm::Crc32c];
    let checksum = |algorithm: ChecksumAlgorithm| {
        Checksum::new(algorithm, vec![dice.millis % 2; algorithm.digest_bytes()]).expect("its length")
    };
    algorithms.into_iter().take(count).map(checksum).collect()
}

fn complete_body(model: &Model, dice: Dice, target: Target, of: (BucketId, String, UploadId)) -> CommandBody {
    let bucket = &model.buckets[&of.0];
    if let Some((replay, _)) = bucket.completed.get(&of.2) {
        return replay.clone().into();
    }
    let stored = bucket.uploads.get(&(of.1, of.2)).cloned().unwrap_or_default();
    let mut parts: Vec<CompletePart> = stored
        .parts
        .iter()
        .filter(|(_, part)| dice.late < 128 || part.size >= 5 << 20)
        .map(|(number, part)| {
            let named = checksums(Dice { millis: 1, ..dice }).pop().filter(|_| dice.bucket < 8);
            let stored = choose(&part.checksums, dice.pick).filter(|_| dice.bucket < 128);
            CompletePart { number: *number, etag: part.etag.clone(), checksum: named.or(stored) }
        })
        .collect();
    match dice.millis % 16 {
        0 => parts.reverse(),
        1 => parts.push(CompletePart { number: 9999, etag: ETag::of_body([9; 16]), checksum: None }),
        _ => {}
    }
    CompleteUpload {
        condition: write_condition(model, &target, dice),
        target,
        upload: of.2,
        etag: ETag::of_parts([2; 16], u16::try_from(parts.len()).expect("few parts")),
        parts,
        checksum: None,
        size: (dice.millis == 2).then_some(1),
        entropy: dice.entropy,
    }
    .into()
}
