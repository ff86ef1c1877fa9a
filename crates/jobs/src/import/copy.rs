//! Copies one version, as one body or part by part (import 8–10).

use super::fault::{Fault, InFlight};
use super::page::LocalVersion;
use super::pass::Pass;
use super::properties::is_etag_md5;
use super::report::Finding;
use esker_client::api::import::FOREIGN_ETAG;
use esker_client::source::losses::{
    NEEDS_KEY_RING, etag, lost_grants, lost_properties, part_sizes, storage_class, valid_tags, version_id,
};
use esker_client::source::{Description, SourceEncryption, SourceVersion};
use esker_index::records::Attachments;
use esker_objects::fill::{FillUpload, GivenObject, GivenVersion, WRONG_ETAG};
use esker_s3::request::{Encryption, NamedKey};
use esker_types::{ByteRange, ETag, ObjectKey, Timestamp, VersionId, VersionLock, VersioningState};

const PARTS_IN_FLIGHT: usize = 4;

impl Pass<'_> {
    /// Writes a version at this date, and returns which of its properties are lost. A pass that only verifies checks that it
    /// could, so that it can say why a version is missing. `erased` is the object that a delete marker replaces.
    pub(super) async fn copy(
        &self,
        key: &ObjectKey,
        version: &SourceVersion,
        date: Timestamp,
        erased: Option<&LocalVersion>,
    ) -> Result<Vec<Finding>, Fault> {
        let id = version_id(version)?;
        let needs_versioning = id != VersionId::Null || version.is_delete_marker;
        if self.writes() && needs_versioning && self.bucket.versioning == VersioningState::Unversioned {
            return Err(Fault::Item(
                "the source's versioning was off when the pass began; repeat the command".to_owned(),
            ));
        }
        let (filler, given) = (self.cx.filler, GivenVersion { key: key.clone(), id, date });
        if version.is_delete_marker {
            if self.writes() {
                match erased {
                    Some(erased) => self.commit_removal(filler.marker(&given), &[erased.of_key(key)]).await?,
                    None => filler.commit(filler.marker(&given), 1).await.map(drop)?,
                }
            }
            return Ok(Vec::new());
        }
        let etag = etag(version)?;
        if !self.writes() {
            let description = self.source().describe(key.as_str(), version).await?;
            return self.object(version, &etag, &description).await.map(|_| Vec::new());
        }
        let grants = lost_grants(self.source(), key.as_str(), version).await?;
        let (description, read) = self.transfer(&given, version, &etag).await?;
        let mut findings = lost_properties(&description);
        findings.extend(valid_tags(&description.attachments.tags).1);
        findings.extend(grants);
        if let Some(read) = read.filter(|read| *read != etag && is_etag_md5(&etag, &description)) {
            // The job's row names only the first few.
            tracing::info!(bucket = %filler.bucket, key = ?key.as_str(), version = ?version.id, "an imported ETag is no MD5");
            findings.push((FOREIGN_ETAG, format!("its bytes yield {read}, not {etag}")));
        }
        Ok(findings)
    }

    /// Refuses a lock that the bucket can't have.
    pub(super) fn check_lock(&self, lock: VersionLock) -> Result<(), Fault> {
        if self.writes() && lock != VersionLock::default() && self.bucket.lock.is_none() {
            return Err(Fault::Item(
                "the source's Object Lock was off when the pass began; repeat the command".to_owned(),
            ));
        }
        Ok(())
    }

    /// Also returns the ETag that the bytes yield, if they were read twice.
    async fn transfer(
        &self,
        given: &GivenVersion,
        version: &SourceVersion,
        etag: &ETag,
    ) -> Result<(Description, Option<ETag>), Fault> {
        let (filler, key) = (self.cx.filler, given.key.as_str());
        if etag.parts().is_some() && !etag.is_opaque() {
            let description = self.source().describe(key, version).await?;
            if let Some(sizes) = part_sizes(&description) {
                let mut object = self.object(version, etag, &description).await?;
                let read = self.first_read(key, version, etag, sizes).await?;
                object.expected = read.clone().or(object.expected);
                self.copy_parts(given, version, &object, sizes)
                    .await
                    .map_err(|it| with_remedy(it, read.as_ref()))?;
                return Ok((description, read));
            }
        }
        let read = match etag.parts() {
            None => self.first_read(key, version, etag, &[version.size]).await?,
            Some(_) => None,
        };
        let _room = self.transfers.room(version.size).await;
        let (description, data) = self.source().open(key, version).await?;
        let mut object = self.object(version, etag, &description).await?;
        // The source may name parts now that it did not a moment ago.
        object.expected = read.clone().or(object.expected).filter(|_| etag.parts().is_none());
        let (body, interruption) = self.transfers.download(data);
        filler
            .write_body(given, &object, body)
            .await
            .map_err(|error| with_remedy(interruption.explain(error), read.as_ref()))?;
        Ok((description, read))
    }

    async fn copy_parts(
        &self,
        given: &GivenVersion,
        version: &SourceVersion,
        object: &GivenObject,
        sizes: &[u64],
    ) -> Result<(), Fault> {
        // Every read is pinned to this id and ETag, so parts with the same identity are of the same bytes.
        let algorithm = object.checksum.as_ref().map_or("", |checksum| checksum.value.algorithm().name());
        let identity = format!(
            "{} {} {} {} {algorithm}",
            version.id,
            version.etag,
            version.modified.micros(),
            version.size
        );
        let upload = self.cx.filler.upload(given, object, identity).await?;
        let (mut parts, mut offset) = (InFlight::new(PARTS_IN_FLIGHT), 0);
        for (number, size) in (1_u16..).zip(sizes) {
            if !upload.has_part(number, *size) {
                parts
                    .push(Box::pin(self.copy_part(&upload, &given.key, version, number, (offset, *size))))
                    .await?;
            }
            offset += *size;
        }
        parts.finish().await?;
        Ok(upload.complete().await?)
    }

    async fn copy_part(
        &self,
        upload: &FillUpload<'_>,
        key: &ObjectKey,
        version: &SourceVersion,
        number: u16,
        (first, size): (u64, u64),
    ) -> Result<(), Fault> {
        if size == 0 {
            return Ok(upload.write_part(number, 0, bytes::Bytes::new()).await?);
        }
        let _room = self.transfers.room(size).await;
        let data =
            self.source().read(key.as_str(), version, ByteRange { first, last: first + size - 1 }).await?;
        let (body, interruption) = self.transfers.download(data);
        upload.write_part(number, size, body).await.map_err(|error| interruption.explain(error))
    }

    async fn object(
        &self,
        version: &SourceVersion,
        etag: &ETag,
        description: &Description,
    ) -> Result<GivenObject, Fault> {
        let lock = description.attachments.lock;
        self.check_lock(lock)?;
        let (tags, _) = valid_tags(&description.attachments.tags);
        Ok(GivenObject {
            size: version.size,
            etag: etag.clone(),
            expected: is_etag_md5(etag, description).then(|| etag.clone()),
            checksum: description.checksum.clone(),
            headers: description.headers.to_pairs(),
            attachments: Attachments {
                tags,
                lock,
                storage_class: storage_class(version).unwrap_or_default(),
                ..Attachments::default()
            },
            encryption: self.encryption(description.encryption).await?,
        })
    }

    /// SSE-KMS stays SSE-KMS, with the ring's active key, so that clients still don't take its ETag for an MD5.
    async fn encryption(&self, at_source: SourceEncryption) -> Result<Encryption, Fault> {
        if at_source == SourceEncryption::None {
            return Ok(Encryption::Unsaid);
        }
        match self.cx.filler.objects.master_key(None).await? {
            Some(_) if at_source == SourceEncryption::Kms => {
                Ok(Encryption::Named(NamedKey { id: None, context: String::new(), bucket_key: false }))
            }
            Some(_) => Ok(Encryption::Managed),
            None if self.cx.request.unencrypted => Ok(Encryption::Unsaid),
            None => Err(Fault::Item(NEEDS_KEY_RING.to_owned())),
        }
    }
}

fn with_remedy(fault: Fault, first_read: Option<&ETag>) -> Fault {
    match fault {
        Fault::Item(cause) if cause == WRONG_ETAG => Fault::Item(match first_read {
            Some(_) => "two reads gave different bytes; check the source and the network".to_owned(),
            None => format!("{cause}; if it is intact, pass --accept-etags"),
        }),
        other => other,
    }
}
