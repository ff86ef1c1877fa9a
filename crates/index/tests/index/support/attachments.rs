//! What versions keep beside their bytes: random ones, their contract, and where the index shows them.

use super::commands::{Dice, target, version_id};
use super::engines::Host;
use super::locks;
use super::model::{Model, Version};
use bytes::Bytes;
use esker_index::command::{Attachments, CommandBody, PutAcl, PutTags, Target, VersionCommand};
use esker_index::outcome::{Done, Outcome, Refusal};
use esker_index::query::{Detail, GetVersion, VersionEntry};
use esker_index::records::VersionAccess;
use esker_types::{FormatLevel, StorageClass, Timestamp, VersionId, VersioningState};

/// Up to three tags; now and then two with one key, which no version can have.
fn tags(dice: Dice) -> Vec<(String, String)> {
    let tag = |key: usize| (["a", "b", "a"][key].to_owned(), dice.millis.to_string());
    let count = if dice.late < 30 { 3 } else { usize::from(dice.condition % 3) };
    (0..count).map(tag).collect()
}

/// Mostly something where the group knows it, and mostly nothing elsewhere.
pub(crate) fn attachments(model: &Model, dice: Dice) -> Attachments {
    let is_known = model.cluster.level >= FormatLevel::Three;
    if is_known == dice.entropy.is_multiple_of(16) {
        return Attachments::default();
    }
    let author = (!dice.bucket.is_multiple_of(4)).then(|| format!("AIDA{}", dice.millis));
    let owner = dice.bucket.is_multiple_of(5).then(|| "another".to_owned());
    Attachments {
        author,
        owner,
        acl: acl(dice),
        tags: tags(dice),
        lock: locks::version_lock(model, dice),
        encryption: None,
        storage_class: storage_class(model, dice),
    }
}

/// Any class where the group knows them, and seldom another than STANDARD elsewhere.
fn storage_class(model: &Model, dice: Dice) -> StorageClass {
    let is_any = model.cluster.level >= FormatLevel::Five || dice.entropy % 32 == 1;
    if is_any {
        StorageClass::ALL[usize::from(dice.millis) % StorageClass::ALL.len()]
    } else {
        StorageClass::Standard
    }
}

fn acl(dice: Dice) -> Option<Bytes> {
    (dice.pick % 4 == 1).then(|| Bytes::from(vec![dice.millis]))
}

/// A command about a version that is mostly there.
pub(crate) fn change(model: &Model, dice: Dice) -> CommandBody {
    let target = target(dice, dice.key);
    let version = dice.kind.is_multiple_of(2).then(|| version_id(model, &target, dice));
    match dice.kind % 8 {
        0 | 1 => PutTags { target, version, tags: tags(dice) }.into(),
        2 => PutAcl { target, version, acl: acl(dice) }.into(),
        _ => locks::change(model, dice, target, version),
    }
}

pub(crate) fn are_bounded(attachments: &Attachments) -> Result<(), Refusal> {
    let keys: Vec<&String> = attachments.tags.iter().map(|(key, _)| key).collect();
    let twice = keys.iter().enumerate().any(|(i, key)| keys[..i].contains(key));
    if twice { Err(Refusal::Malformed) } else { Ok(()) }
}

impl Model {
    /// Groups below level 3 take no attachments, and those below level 5 no storage class.
    pub(super) fn knows(&self, attachments: &Attachments) -> Result<(), Refusal> {
        if attachments.storage_class != StorageClass::Standard && self.cluster.level < FormatLevel::Five {
            return Err(Refusal::Malformed);
        }
        if *attachments == Attachments::default() { Ok(()) } else { self.is_at_level_3() }
    }

    pub(super) fn is_at_level_3(&self) -> Result<(), Refusal> {
        if self.cluster.level >= FormatLevel::Three { Ok(()) } else { Err(Refusal::Malformed) }
    }

    pub(super) fn version_command(&mut self, command: &VersionCommand, now: Timestamp) -> Outcome {
        self.is_at_level_3()?;
        match command {
            VersionCommand::PutTags(PutTags { target, version, tags }) => {
                are_bounded(&Attachments { tags: tags.clone(), ..Attachments::default() })?;
                self.change(target, version.as_ref(), |version| {
                    version.attachments.tags.clone_from(tags);
                    Ok(())
                })
            }
            VersionCommand::PutAcl(PutAcl { target, version, acl }) => {
                self.change(target, version.as_ref(), |version| {
                    version.attachments.acl.clone_from(acl);
                    Ok(())
                })
            }
            VersionCommand::PutRetention(put) => self.put_retention(put),
            VersionCommand::PutLegalHold(put) => self.put_legal_hold(put),
            VersionCommand::RemoveVersions(remove) => self.remove_versions(remove),
            VersionCommand::ExpireObjects(expire) => self.expire_objects(expire, now),
        }
    }

    pub(super) fn change(
        &mut self,
        target: &Target,
        id: Option<&VersionId>,
        change: impl FnOnce(&mut Version) -> Result<(), Refusal>,
    ) -> Outcome {
        let bucket = self.open(target.bucket)?;
        let shown = bucket.state != VersioningState::Unversioned;
        let versions = bucket.keys.get_mut(target.key.as_str()).into_iter().flatten();
        let found = match id {
            None => versions.last().ok_or(Refusal::NoSuchKey)?,
            Some(id) => versions.into_iter().find(|v| v.id == *id).ok_or(Refusal::NoSuchVersion)?,
        };
        if found.object.is_none() {
            return Err(Refusal::IsDeleteMarker);
        }
        change(found)?;
        found.changes += 1;
        Ok(Done::VersionChanged { version: shown.then_some(found.id.clone()) })
    }
}

/// What lists and reads show of a version's attachments.
pub(crate) fn shows_attachments(entry: &VersionEntry, version: &Version) {
    assert_eq!(entry.record.author, version.attachments.author);
    let access = VersionAccess {
        owner: version.attachments.owner.clone(),
        has_acl: version.attachments.acl.is_some(),
        changes: version.changes,
    };
    assert_eq!(entry.record.access, access);
    let lock = entry.record.object().map(|object| object.lock);
    assert_eq!(lock, version.object.as_ref().map(|_| version.attachments.lock));
    let class = entry.record.object().map(|object| object.storage_class);
    assert_eq!(class, version.object.as_ref().map(|_| version.attachments.storage_class));
    let tags = entry.record.object().map(|object| usize::from(object.tags));
    assert_eq!(tags, version.object.as_ref().map(|_| version.attachments.tags.len()));
}

/// The tags and the access control list of a version, asked for by its id.
pub(crate) fn attachments_agree(host: &Host, target: &Target, version: &Version) {
    let (bucket, key) = (target.bucket, target.key.clone());
    let query = GetVersion { bucket, key, version: Some(version.id.clone()), detail: Detail::Attachments };
    let answer = host.answer(&query).expect("it exists");
    let Attachments { tags, acl, .. } = version.attachments.clone();
    assert_eq!((answer.tags, answer.acl, answer.manifest), (tags, acl, None));
}
