//! PutObject, CopyObject, DeleteObject.

use super::{Model, Object, Version};
use crate::support::attachments::are_bounded;
use crate::support::locks::is_locked;
use esker_index::command::{
    Attachments, CopyCondition, CopyObject, DeleteObject, Governance, NewData, PutObject, TaggingDirective,
    Target,
};
use esker_index::outcome::{Done, Marker, Outcome, Refusal, SourceCondition, Written};
use esker_types::{FormatLevel, MfaDelete, Timestamp, VersionId, VersioningState, WriteCondition};

impl Model {
    pub(super) fn put(&mut self, put: &PutObject, now: Timestamp) -> Outcome {
        let PutObject { target, object, condition, entropy, attachments, .. } = put;
        self.knows(attachments)?;
        self.open(target.bucket)?;
        are_bounded(attachments)?;
        self.can_lock(target.bucket, attachments)?;
        let bucket = self.open(target.bucket)?;
        check(condition, bucket.current(target.key.as_str()))?;
        bucket.has_room(object.size, bucket.replaced_bytes(target.key.as_str()))?;
        let data = match &object.data {
            NewData::Stored(stored) => {
                self.free(stored.data)?;
                self.note_late(stored, object.size);
                vec![stored.data]
            }
            NewData::Inline(_) | NewData::Empty => vec![],
        };
        let object = Object {
            size: object.size,
            etag: object.etag.clone(),
            checksum: object.checksum.clone(),
            parts: None,
            headers: object.headers.clone(),
            data,
        };
        let level = self.cluster.level;
        let bucket = self.open(target.bucket)?;
        let version = bucket.add(target.key.as_str(), now, *entropy, Some(object), attachments.clone());
        written(level, bucket.state, &version, None)
    }

    pub(super) fn copy(&mut self, copy: &CopyObject, now: Timestamp) -> Outcome {
        let CopyObject { target, source, version, headers, condition, entropy, .. } = copy;
        self.knows(&copy.attachments)?;
        if copy.tagging == TaggingDirective::Replace {
            self.is_at_level_3()?;
        }
        self.open(target.bucket)?;
        self.open(source.bucket)?;
        are_bounded(&copy.attachments)?;
        self.can_lock(target.bucket, &copy.attachments)?;
        let (source_id, found) = self.source(source, version.as_ref(), &copy.source_condition)?;
        let tags = match copy.tagging {
            TaggingDirective::Copy => found.attachments.tags,
            TaggingDirective::Replace => copy.attachments.tags.clone(),
        };
        let attachments = Attachments { tags, ..copy.attachments.clone() };
        let object = found.object.expect("an object is copied");
        if object.data.iter().any(|data| self.accepted.contains(data)) {
            return Err(Refusal::SourceDataLost);
        }
        let object = Object { headers: headers.clone().unwrap_or(object.headers.clone()), ..object };
        let level = self.cluster.level;
        let bucket = self.open(target.bucket)?;
        check(condition, bucket.current(target.key.as_str()))?;
        bucket.has_room(object.size, bucket.replaced_bytes(target.key.as_str()))?;
        let version = bucket.add(target.key.as_str(), now, *entropy, Some(object), attachments);
        written(level, bucket.state, &version, source_id)
    }

    fn source(
        &mut self,
        source: &Target,
        version: Option<&VersionId>,
        condition: &CopyCondition,
    ) -> Result<(Option<VersionId>, Version), Refusal> {
        let level = self.cluster.level;
        let bucket = self.open(source.bucket)?;
        let key = source.key.as_str();
        let found = match version {
            None => bucket.versions(key).last().filter(|v| v.object.is_some()).ok_or(Refusal::NoSuchKey)?,
            Some(id) => bucket.find(key, id).ok_or(Refusal::NoSuchVersion)?,
        };
        let object = found.object.clone().ok_or(Refusal::SourceIsDeleteMarker)?;
        let if_match = condition.if_match.as_ref().is_none_or(|names| names.names(&object.etag));
        let if_none = condition.if_none_match.as_ref().is_none_or(|names| !names.names(&object.etag));
        if !if_match || !if_none {
            let failed = if if_match { SourceCondition::IfNoneMatch } else { SourceCondition::IfMatch };
            let condition = (level > FormatLevel::One).then_some(failed);
            return Err(Refusal::SourcePreconditionFailed { condition });
        }
        Ok(((bucket.state != VersioningState::Unversioned).then_some(found.id.clone()), found.clone()))
    }

    pub(in crate::support) fn delete(&mut self, delete: &DeleteObject, now: Timestamp) -> Outcome {
        let DeleteObject { target, version, condition, entropy, author, governance } = delete;
        let attachments = Attachments::by(author.clone());
        self.knows(&attachments)?;
        if *governance == Governance::Bypassed {
            self.is_at_level_3()?;
            self.has_lock(target.bucket)?;
        }
        let (level, group_time, has_code) = (self.cluster.level, self.time, self.has_code);
        let (version, condition) = (version.clone(), condition.as_ref());
        let bucket = self.open(target.bucket)?;
        let key = target.key.as_str();
        if let Some(id) = &version {
            let Some(found) = bucket.find(key, id).cloned() else {
                return match condition {
                    Some(_) => Err(Refusal::NoSuchVersion),
                    None => Ok(Done::Deleted { version, marker: Marker::None }),
                };
            };
            let holds = condition.is_none_or(|c| found.object.as_ref().is_some_and(|o| c.names(&o.etag)));
            if !holds {
                return Err(Refusal::PreconditionFailed);
            }
            if is_locked(&found, *governance, group_time) {
                return Err(Refusal::VersionLocked);
            }
            if bucket.mfa_delete == Some(MfaDelete::Enabled) && !has_code {
                return Err(Refusal::NeedsMfaCode);
            }
            bucket.change(level, group_time);
            bucket.forget(key, id);
            let marker = if found.object.is_none() { Marker::Removed } else { Marker::None };
            return Ok(Done::Deleted { version, marker });
        }
        are_bounded(&attachments)?;
        let condition = WriteCondition { if_match: condition.cloned(), if_none_match: None };
        check(&condition, bucket.current(key))?;
        if bucket.state == VersioningState::Unversioned {
            if bucket.find(key, &VersionId::Null).is_some() {
                bucket.change(level, group_time);
                bucket.forget(key, &VersionId::Null);
            }
            return Ok(Done::Deleted { version: None, marker: Marker::None });
        }
        let marker = bucket.add(key, now, *entropy, None, attachments);
        Ok(Done::Deleted { version: Some(marker.id), marker: Marker::Added })
    }
}

pub(super) fn check(condition: &WriteCondition, current: Option<&Object>) -> Result<(), Refusal> {
    if let Some(names) = &condition.if_match {
        let object = current.ok_or(Refusal::NoSuchKey)?;
        if !names.names(&object.etag) {
            return Err(Refusal::PreconditionFailed);
        }
    }
    if let Some(names) = &condition.if_none_match
        && current.is_some_and(|object| names.names(&object.etag))
    {
        return Err(Refusal::PreconditionFailed);
    }
    Ok(())
}

pub(super) fn written(
    level: FormatLevel,
    state: VersioningState,
    version: &Version,
    source_id: Option<VersionId>,
) -> Outcome {
    let object = version.object.as_ref().expect("an object was written");
    let shown = match state {
        VersioningState::Unversioned => None,
        VersioningState::Suspended if level == FormatLevel::One => None,
        VersioningState::Suspended | VersioningState::Enabled => Some(version.id.clone()),
    };
    Ok(Done::Written(Written {
        shown_id: shown,
        sequence: version.sequence,
        last_modified: version.date,
        etag: object.etag.clone(),
        checksum: object.checksum.clone(),
        source_id,
        size: object.size,
    }))
}
