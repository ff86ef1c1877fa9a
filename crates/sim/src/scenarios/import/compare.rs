//! Compares the imported bucket with the model, without the job's own comparison.

use super::model::Version;
use super::{BUCKET, ModelSource};
use crate::clients::Session;
use esker_client::source::{Attachments, Description, Parts, SourceEncryption, SourceVersion};
use esker_index::query::{Detail, GetOrigin, GetStripes, KeyFilter, Listed, VersionEntry};
use esker_objects::find_version::{FoundObject, Wanted};
use esker_objects::view::Listing;
use esker_s3::S3Error;
use esker_s3::checksum::ChecksumState;
use esker_s3::md5::Md5;
use esker_s3::request::ObjectHeaders;
use esker_types::limits::LIST_KEYS_MAX;
use esker_types::{ChecksumAlgorithm, Code, ETag, Moment, Sequence, Timestamp};
use futures::future::try_join_all;

/// There is a view just after one version in so many.
const VERSIONS_PER_VIEW: usize = 4;

/// A version's key and id.
pub(super) type Name = (String, String);

pub(super) fn stored_name(entry: &VersionEntry) -> Name {
    (entry.key.as_str().to_owned(), entry.record.id.to_string())
}

pub(super) fn source_name((key, version): &(&str, Version)) -> Name {
    ((*key).to_owned(), version.listed.id.clone())
}

/// None while the bucket is filling.
pub(super) async fn boundary(session: &Session) -> Result<Option<Sequence>, S3Error> {
    let (_, origin) = session.objects.ask(&session.bucket, |bucket| GetOrigin { bucket }).await?;
    Ok(origin.and_then(|origin| origin.boundary))
}

/// The first difference in the imported versions (import 8) or, once the bucket is open, in views of them (import 16).
///
/// A version's headers name its value, so reading it with [`Session::get`] then compares its bytes with the model's.
pub(super) async fn difference(session: &Session, source: &ModelSource) -> Result<Option<String>, S3Error> {
    let (boundary, wanted) = (boundary(session).await?, source.snapshot());
    let mut stored = session.versions().await?;
    stored.retain(|entry| boundary.is_none_or(|boundary| entry.sequence <= boundary));
    let ours: Vec<Name> = stored.iter().map(stored_name).collect();
    let theirs: Vec<Name> = wanted.iter().map(source_name).collect();
    if ours != theirs {
        return Ok(Some(format!("it has {ours:?}, and its source {theirs:?}")));
    }
    let pairs = stored.iter().zip(&wanted);
    let mut found =
        try_join_all(pairs.map(|(entry, (_, version))| in_version(session, entry, version))).await?;
    if boundary.is_some() {
        let seconds =
            wanted.iter().step_by(VERSIONS_PER_VIEW).map(|(_, it)| it.listed.modified.seconds() + 1);
        found.extend(try_join_all(seconds.map(|second| in_view(session, &wanted, second))).await?);
    }
    Ok(found.into_iter().flatten().next())
}

async fn in_version(
    session: &Session,
    entry: &VersionEntry,
    wanted: &Version,
) -> Result<Option<String>, S3Error> {
    let object = entry.record.object();
    let listed = SourceVersion {
        id: entry.record.id.to_string(),
        modified: Timestamp::from_millis(entry.record.last_modified.millis()),
        is_delete_marker: object.is_none(),
        size: object.map_or(0, |object| object.size),
        etag: object.map(|object| object.etag.to_string()).unwrap_or_default(),
        ..SourceVersion::default()
    };
    let mut description = Description::default();
    if let Some(object) = object {
        let mut tags = find(session, entry, Detail::Attachments).await?.tags;
        tags.sort();
        description.attachments = Attachments { tags, lock: object.lock };
        description.headers = ObjectHeaders::from_pairs(object.headers.iter().cloned());
        description.checksum.clone_from(&object.checksum);
        // An object whose ETag is no MD5 gets a checksum of its own (import 9).
        let data = wanted.data();
        if wanted.description.checksum.is_none()
            && !wanted.listed.etag.contains('-')
            && wanted.listed.etag != ETag::of_body(Md5::of(&data)).to_string()
        {
            let own = description.checksum.take().map(|own| own.value);
            if own != Some(ChecksumState::of(ChecksumAlgorithm::Crc64Nvme, &data)) {
                return Ok(Some(format!("{} has the checksum {own:?} for {wanted:?}", entry.key)));
            }
            session.oracle.saw("random ETag imported");
        }
        if object.parts.is_some() {
            let manifest = find(session, entry, Detail::Manifest).await?.manifest;
            let parts = manifest.iter().flat_map(|manifest| &manifest.parts);
            description.parts = Parts::Sizes(parts.map(|part| part.size).collect());
        }
        // A key ring encrypts everything, and without one the operator allows plaintext (import 10).
        let is_exposed = object.envelope.is_none() && session.objects.settings.key_ring.is_some();
        description.encryption =
            if is_exposed { SourceEncryption::None } else { wanted.description.encryption };
    }
    let is_same = listed == wanted.listed && description == wanted.description;
    Ok((!is_same).then(|| format!("{} has {listed:?} with {description:?}, not {wanted:?}", entry.key)))
}

async fn find(session: &Session, entry: &VersionEntry, detail: Detail) -> Result<Box<FoundObject>, S3Error> {
    let version = Some(entry.record.id.clone());
    let wanted = Wanted { bucket: &session.bucket, key: &entry.key, version, detail };
    session.objects.find_unchecked(wanted).await?.for_read(&entry.key)
}

/// A view shows each key's newest version from before its second, unless that is a delete marker.
async fn in_view(
    session: &Session,
    wanted: &[(&str, Version)],
    second: u64,
) -> Result<Option<String>, S3Error> {
    let at = session.objects.moment(&session.bucket, Moment::Second(second)).await?;
    let listing =
        Listing { bucket: &session.bucket, filter: KeyFilter::default(), after: None, limit: LIST_KEYS_MAX };
    let page = session.objects.list_at(Listed::Current, listing, at.into()).await?;
    let ours: Vec<Name> = page.entries.iter().map(|past| stored_name(&past.entry)).collect();
    let keys = wanted.chunk_by(|one, next| one.0 == next.0);
    let current =
        keys.filter_map(|versions| versions.iter().find(|(_, it)| it.listed.modified.seconds() < second));
    let theirs: Vec<Name> = current.filter(|(_, it)| !it.listed.is_delete_marker).map(source_name).collect();
    Ok((ours != theirs).then(|| format!("as of second {second} it shows {ours:?}, not {theirs:?}")))
}

/// Compares once more when all has healed, and blobs have their codes.
///
/// # Errors
/// What differs, or can't be read.
pub async fn audit(session: &Session, source: &ModelSource) -> Result<(), String> {
    let session = &session.in_bucket(BUCKET);
    match difference(session, source).await {
        Ok(None) => count(session).await.map_err(|error| error.to_string()),
        Ok(Some(wrong)) => Err(format!("{BUCKET} in the end: {wrong}")),
        Err(error) => Err(format!("{BUCKET} in the end: {error}")),
    }
}

async fn count(session: &Session) -> Result<(), S3Error> {
    let boundary = boundary(session).await?;
    for VersionEntry { key, sequence, record, .. } in session.versions().await? {
        let Some(object) = record.object().filter(|_| Some(sequence) <= boundary) else { continue };
        if object.envelope.is_some() {
            session.oracle.saw("imported version encrypted");
        }
        if session.has_coding && object.size >= Code::BLOB_BYTES_MIN {
            let blobs =
                session.blobs_of(&key, record.id.clone()).await?.iter().map(|(blob, _)| *blob).collect();
            let stripes = session.objects.metadata.ask(session.group().await?, GetStripes { blobs }).await?;
            stripes.iter().flatten().for_each(|_| session.oracle.saw("imported blob coded"));
        }
    }
    Ok(())
}
