//! Versions that are in place: follows their tags and locks, and compares everything else (import 4, 6, 8, 9).

use super::cursor::Mode;
use super::fault::Fault;
use super::page::LocalVersion;
use super::pass::Pass;
use super::properties::{hold_to_set, is_etag_md5, retention_differs};
use super::report::Finding;
use esker_client::api::import::{DIFFERS, STORAGE_CLASS};
use esker_client::source::losses::{lost_grants, lost_properties, part_sizes, storage_class, valid_tags};
use esker_client::source::{Attachments, DataStream, Description, SourceVersion};
use esker_index::command::{CommandBody, Governance, PutLegalHold, PutRetention, PutTags};
use esker_index::query::{Detail, GetLoss, VersionAnswer};
use esker_index::records::{LossState, ManifestRecord, ObjectRecord};
use esker_objects::fill::Digests;
use esker_s3::{ErrorCode, S3Error};
use esker_types::ObjectKey;

impl Pass<'_> {
    /// Makes an object's tags and lock those of the source, or compares them.
    pub(super) async fn follow_attachments(
        &self,
        key: &ObjectKey,
        local: &LocalVersion,
        source: &Attachments,
    ) -> Result<Vec<Finding>, Fault> {
        let filler = self.cx.filler;
        self.check_lock(source.lock)?;
        let mut stored_tags = Vec::new();
        if local.has_tags {
            stored_tags = filler.version(key, &local.id, Detail::Attachments).await?.tags;
            stored_tags.sort();
        }
        let (tags, lost_tags) = valid_tags(&source.tags);
        let (target, version) = (filler.target(key), Some(local.id.clone()));
        let mut changes: Vec<(&str, CommandBody)> = Vec::new();
        if tags != stored_tags {
            changes.push((
                "its tags differed",
                PutTags { target: target.clone(), version: version.clone(), tags }.into(),
            ));
        }
        if let Some(hold) = hold_to_set(source.lock, local.lock) {
            let put = PutLegalHold { target: target.clone(), version: version.clone(), hold };
            changes.push(("its legal hold differed", put.into()));
        }
        if retention_differs(source.lock, local.lock) {
            let put = PutRetention {
                target,
                version,
                retention: source.lock.retention,
                governance: Governance::Respected,
            };
            changes.push(("its retention differed", put.into()));
        }
        let mut findings = Vec::from_iter(lost_tags);
        for (at, (detail, command)) in changes.into_iter().enumerate() {
            if self.writes() {
                // The job counts versions.
                filler.commit(command, u64::from(at == 0)).await?;
            }
            findings.extend(self.difference(detail));
        }
        Ok(findings)
    }

    /// Compares an object. If the source refuses that, which can be accepted as a loss, the copy is still read back.
    pub(super) async fn compare(
        &self,
        key: &ObjectKey,
        version: &SourceVersion,
        local: &LocalVersion,
    ) -> Result<Vec<Finding>, Fault> {
        let compared = self.compare_with_source(key, version, local).await;
        if self.reads_back()
            && version.size > 0
            && matches!(&compared, Err(Fault::Source(error)) if !error.is_transient())
        {
            let _room = self.transfers.room(version.size).await;
            let answer = self.cx.filler.version(key, &local.id, Detail::Manifest).await?;
            let read = self.read_back(key, answer).await;
            read.map_err(|fault| if matches!(fault, Fault::Item(_)) { damaged(key) } else { fault })?;
        }
        compared
    }

    /// Whether the source is about to be given up. Data may have decayed here since it was copied.
    fn reads_back(&self) -> bool {
        self.mode == Mode::Confirm && !self.cx.request.skip_read_back
    }

    /// Compares all properties of an object, and its bytes if that was asked for, no ETag vouches for them, or they may be lost.
    async fn compare_with_source(
        &self,
        key: &ObjectKey,
        version: &SourceVersion,
        local: &LocalVersion,
    ) -> Result<Vec<Finding>, Fault> {
        let description = self.source().describe(key.as_str(), version).await?;
        let mut findings = lost_properties(&description);
        findings.extend(lost_grants(self.source(), key.as_str(), version).await?);
        let answer = self.cx.filler.version(key, &local.id, Detail::Manifest).await?;
        let object = answer.found.as_ref().and_then(|entry| entry.record.object());
        let object = object.ok_or_else(|| Fault::Item("it was removed here".to_owned()))?;
        let mut differing = differences(&description, object, answer.manifest.as_ref());
        let is_unchecked = self.mode == Mode::Confirm && !is_etag_md5(&object.etag, &description);
        let md5 = object.etag.parts().is_none().then(|| object.etag.md5());
        let checksum = object.checksum.as_ref().map(|checksum| checksum.value.clone());
        // Release 0.5.0 kept no class.
        if object.storage_class.unless_standard().is_none()
            && storage_class(version).is_some_and(|it| it != object.storage_class)
        {
            findings.push((STORAGE_CLASS, version.storage_class.clone()));
        }
        let is_intact = if version.size == 0 {
            Ok(true)
        } else if self.cx.request.data
            || is_unchecked
            || self.has_recorded_loss(answer.manifest.as_ref()).await?
        {
            self.has_same_bytes(key, version, answer).await
        } else if self.reads_back() {
            let _room = self.transfers.room(version.size).await;
            match self.read_back(key, answer).await {
                Ok(read) if md5.is_none_or(|md5| md5 == read.md5) || read.checksum == checksum => Ok(true),
                // Its ETag may be no MD5, and its checksum of another algorithm.
                Ok(read) if checksum.is_some() => {
                    self.source_digests(key, version).await.map(|theirs| theirs == read)
                }
                read => read.map(|_| false),
            }
        } else {
            Ok(true)
        };
        match is_intact {
            Ok(true) => {}
            Ok(false) | Err(Fault::Item(_)) if self.reads_back() => return Err(damaged(key)),
            Ok(false) => differing.push("bytes"),
            Err(fault) => return Err(fault),
        }
        if !differing.is_empty() {
            findings.push((DIFFERS, format!("it differs in {}", differing.join(", "))));
        }
        // Last, since a retry of the above would no longer see what this corrects.
        findings.extend(self.follow_attachments(key, local, &description.attachments).await?);
        Ok(findings)
    }

    /// A record outlasts the data's return, so it is only a reason to read the bytes.
    async fn has_recorded_loss(&self, manifest: Option<&ManifestRecord>) -> Result<bool, S3Error> {
        let metadata = &self.cx.filler.objects.metadata;
        for extent in manifest.map_or(Vec::new(), |it| it.needed_extents().copied().collect()) {
            if metadata.ask(extent.data.group(), GetLoss { data: extent.data }).await? != LossState::None {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Reads the stored copy, which verifies the checksum of every block.
    async fn read_back(&self, key: &ObjectKey, answer: VersionAnswer) -> Result<Digests, Fault> {
        let reader = self.cx.filler.read(key, answer).await.map_err(unreadable)?;
        self.cx.filler.objects.digests(reader).await.map_err(unreadable)
    }

    async fn has_same_bytes(
        &self,
        key: &ObjectKey,
        version: &SourceVersion,
        answer: VersionAnswer,
    ) -> Result<bool, Fault> {
        let _room = self.transfers.room(version.size).await;
        Ok(self.read_back(key, answer).await? == self.source_digests(key, version).await?)
    }

    async fn source_digests(&self, key: &ObjectKey, version: &SourceVersion) -> Result<Digests, Fault> {
        let (_, data) = self.source().open(key.as_str(), version).await?;
        self.digests(data).await
    }

    /// Reads bytes of the source, and stores nothing.
    pub(super) async fn digests(&self, data: DataStream) -> Result<Digests, Fault> {
        let (body, interruption) = self.transfers.download(data);
        self.cx.filler.objects.digests(body).await.map_err(|error| interruption.explain(error))
    }
}

/// The immutable properties in which an object differs from its source's description.
fn differences(
    source: &Description,
    object: &ObjectRecord,
    manifest: Option<&ManifestRecord>,
) -> Vec<&'static str> {
    let parts: Vec<u64> =
        manifest.iter().flat_map(|manifest| &manifest.parts).map(|part| part.size).collect();
    // If its ETag is no MD5, it was given a checksum here (import 9).
    let may_have_own = source.checksum.is_none() && object.etag.parts().is_none();
    let properties = [
        ("headers or metadata", source.headers.to_pairs() != object.headers),
        ("checksum", source.checksum != object.checksum && !may_have_own),
        ("part sizes", part_sizes(source).unwrap_or_default() != parts.as_slice()),
        ("bytes, which are lost here", object.size > 0 && manifest.is_none()),
    ];
    properties.into_iter().filter(|(_, differs)| *differs).map(|(name, _)| name).collect()
}

/// Stops the job: `--accept-losses` is for what can't be copied, whereas the source still has this data.
fn damaged(key: &ObjectKey) -> Fault {
    let message = format!(
        "The copied data of {:?} is damaged or lost here. List all such versions with `esker import verify --data`. Then start \
         the bucket's import over, or give them up with --accept-losses and --skip-read-back.",
        key.as_str()
    );
    Fault::Local(S3Error::message(ErrorCode::InvalidRequest, message))
}

fn unreadable(error: S3Error) -> Fault {
    match error.code {
        ErrorCode::DataLost | ErrorCode::InternalError => {
            Fault::Item("its data here is damaged or lost".to_owned())
        }
        _ => Fault::Local(error),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use esker_client::source::Parts;
    use esker_index::records::{ManifestBody, PartSummary};
    use esker_s3::checksum::ChecksumState;
    use esker_types::{ChecksumAlgorithm, ETag, ObjectChecksum, StorageClass, VersionLock};

    // import 6, 8
    #[test]
    fn each_immutable_property_is_compared() {
        let same = Description { parts: Parts::Sizes(vec![3, 1]), ..Description::default() };
        let object = ObjectRecord {
            size: 4,
            etag: ETag::of_parts([0; 16], 2),
            checksum: None,
            parts: Some(2),
            manifest: None,
            headers: Vec::new(),
            tags: 0,
            lock: VersionLock::default(),
            envelope: None,
            storage_class: StorageClass::Standard,
        };
        let parts =
            [(1, 3), (2, 1)].map(|(number, size)| PartSummary { number, size, checksum: None }).into();
        let manifest = ManifestRecord { parts, ..ManifestRecord::plain(ManifestBody::Extents(Vec::new())) };
        assert!(differences(&same, &object, Some(&manifest)).is_empty());

        let checksum =
            ObjectChecksum { value: ChecksumState::of(ChecksumAlgorithm::Crc32, b""), composite_of: None };
        let mut other =
            Description { parts: Parts::Sizes(vec![2, 2]), checksum: Some(checksum), ..same.clone() };
        other.headers.user.push(("name".to_owned(), "value".to_owned()));
        assert_eq!(
            differences(&other, &object, Some(&manifest)),
            ["headers or metadata", "checksum", "part sizes"]
        );
        assert!(differences(&same, &object, None).contains(&"bytes, which are lost here"));
    }
}
