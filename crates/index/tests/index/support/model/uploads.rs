//! Multipart uploads.

use super::objects::{check, written};
use super::{Model, Object, Part, Upload};
use crate::support::attachments::are_bounded;
use esker_index::command::{CompletePart, CompleteUpload, PutPart, UploadCommand};
use esker_index::outcome::{Done, Outcome, Refusal};
use esker_types::{FormatLevel, Timestamp};
use std::collections::BTreeMap;

impl Model {
    pub(super) fn upload_command(&mut self, command: &UploadCommand, now: Timestamp) -> Outcome {
        match command {
            UploadCommand::CreateUpload(create) => {
                self.knows(&create.attachments)?;
                let (headers, attachments) = (create.headers.clone(), create.attachments.clone());
                let record = Upload { headers, attachments, parts: BTreeMap::new() };
                self.open(create.target.bucket)?;
                are_bounded(&create.attachments)?;
                self.can_lock(create.target.bucket, &create.attachments)?;
                let bucket = self.open(create.target.bucket)?;
                bucket.uploads.insert((create.target.key.as_str().to_owned(), create.upload), record);
                Ok(Done::Nothing)
            }
            UploadCommand::PutPart(put) => self.put_part(put),
            UploadCommand::AbortUpload(abort) => {
                let id = (abort.target.key.as_str().to_owned(), abort.upload);
                let aborted = self.open(abort.target.bucket)?.uploads.remove(&id);
                aborted.map(|_| Done::Nothing).ok_or(Refusal::NoSuchUpload)
            }
            UploadCommand::CompleteUpload(complete) => self.complete(complete, now),
        }
    }

    fn put_part(&mut self, put: &PutPart) -> Outcome {
        let PutPart { target, upload, number, size, etag, checksums, data, salt: _ } = put;
        if checksums.len() > 1 && self.cluster.level == FormatLevel::One {
            return Err(Refusal::Malformed);
        }
        let id = (target.key.as_str().to_owned(), *upload);
        let bucket = self.open(target.bucket)?;
        let replaced = bucket.uploads.get(&id).ok_or(Refusal::NoSuchUpload)?.parts.get(number);
        bucket.has_room(*size, replaced.map_or(0, |part| part.size))?;
        if let Some(stored) = data {
            self.free(stored.data)?;
            self.note_late(stored, *size);
        }
        let data = data.as_ref().map(|stored| stored.data);
        let part = Part { size: *size, etag: etag.clone(), checksums: checksums.clone(), data };
        let upload = self.open(target.bucket)?.uploads.get_mut(&id).ok_or(Refusal::NoSuchUpload)?;
        upload.parts.insert(*number, part);
        Ok(Done::PartWritten { last_modified: self.time })
    }

    fn complete(&mut self, complete: &CompleteUpload, now: Timestamp) -> Outcome {
        let CompleteUpload { target, upload, parts, etag, checksum, size, condition, entropy } = complete;
        let level = self.cluster.level;
        let bucket = self.open(target.bucket)?;
        let key = target.key.as_str();
        if let Some((before, first)) = bucket.completed.get(upload) {
            let named = |parts: &[CompletePart]| {
                parts.iter().map(|part| (part.number, part.etag.clone())).collect::<Vec<_>>()
            };
            if before.target == *target && named(&before.parts) == named(parts) {
                return first.clone();
            }
        }
        let id = (key.to_owned(), *upload);
        let record = bucket.uploads.get(&id).ok_or(Refusal::NoSuchUpload)?.clone();
        if parts.windows(2).any(|pair| pair[0].number >= pair[1].number) {
            return Err(Refusal::InvalidPartOrder);
        }
        for named in parts {
            let same = record.parts.get(&named.number).is_some_and(|part| {
                part.etag == named.etag
                    && named.checksum.as_ref().is_none_or(|named| part.checksums.contains(named))
            });
            if !same {
                return Err(Refusal::InvalidPart { number: named.number });
            }
        }
        let chosen: Vec<&Part> = parts.iter().map(|named| &record.parts[&named.number]).collect();
        for (part, named) in chosen.iter().zip(parts).rev().skip(1).rev() {
            if part.size < 5 << 20 {
                return Err(Refusal::EntityTooSmall { number: named.number, size: part.size });
            }
        }
        if parts.is_empty() {
            return Err(Refusal::Malformed);
        }
        let actual: u64 = chosen.iter().map(|part| part.size).sum();
        if size.is_some_and(|stated| stated != actual) {
            return Err(Refusal::SizeMismatch { actual });
        }
        check(condition, bucket.current(key))?;
        let object = Object {
            size: actual,
            etag: etag.clone(),
            checksum: checksum.clone(),
            parts: u16::try_from(parts.len()).ok(),
            headers: record.headers.clone(),
            data: chosen.iter().filter_map(|part| part.data).collect(),
        };
        bucket.uploads.remove(&id);
        let version = bucket.add(key, now, *entropy, Some(object), record.attachments);
        let outcome = written(level, bucket.state, &version, None);
        bucket.completed.insert(*upload, (complete.clone(), outcome.clone()));
        outcome
    }
}
