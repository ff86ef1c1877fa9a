//! CopyObject.
//!
//! Inside a Raft group no byte moves: the new version shares the source's data, and so keeps its ETag, parts and
//! checksum (s3-rules 7). Between groups the bytes move, with the same result (scale 24). ETag and checksum are those of the
//! whole body only when the client asks for a checksum of another algorithm, or when the copy needs another data key.
//!
//! No white space is sent to keep the connection open (s3-rules 18). A copy that stores its bytes again replies only at
//! its end, so a large one can outlast the client's read timeout.

use super::attach::attachments;
use super::encryption::{Opened, Shown};
use super::{OpContext, Recheck, Rechecked, copy_source};
use crate::reply::{COPY_SOURCE_VERSION_ID, Reply, ReplyExt as _, xml};
use esker_index::command::{self, CommandBody, CopyCondition, Target};
use esker_index::outcome::{Refusal, Written};
use esker_index::query::Detail;
use esker_index::records::{self, Attachments};
use esker_objects::encryption::NewEncryption;
use esker_objects::find_version::FoundObject;
use esker_objects::metadata::ProposeError;
use esker_objects::refusal::s3_error;
use esker_objects::route::Route;
use esker_objects::write::{DEFAULT_CHECKSUM, NewVersion, explain, written};
use esker_s3::request::operation::{CopyObject, MetadataDirective, TaggingDirective};
use esker_s3::request::{CopySource, Encryption, ObjectHeaders, ReadConditions};
use esker_s3::tags::TagSet;
use esker_s3::xml::results::CopyObjectResult;
use esker_s3::{ErrorCode, S3Error};
use esker_seal::{EncryptionMode, Place};
use esker_types::limits::PUT_BYTES_MAX;
use esker_types::{
    ByteRange, ChecksumAlgorithm, ETagCondition, FormatLevel, Sequence, Timestamp, VersionId, VersioningState,
};

/// How often the source is looked at again because somebody replaced it, and with it its data key.
const SOURCE_LOOKS_MAX: usize = 3;

const SELF_COPY: &str = "This copy request is illegal because it is trying to copy an object to itself without \
    changing the object's metadata, storage class, website redirect location or encryption attributes.";

pub(super) async fn run(
    cx: OpContext<'_>,
    mut input: CopyObject,
    recheck: &dyn Recheck,
) -> Result<Reply, S3Error> {
    // versioning.md, "Copy": the bucket's default counts as if the request had named it, but never replaces a client's key.
    if input.is_plain_self_copy
        && (input.source_key.is_some() || cx.allowed.bucket()?.encryption.default.is_none())
    {
        return Err(S3Error::message(ErrorCode::InvalidRequest, SELF_COPY));
    }
    let pinned = Box::pin(cx.allowed.pin(&mut input.source, &mut input.source_conditions)).await?;
    input.source = copy_source::literal(cx, input.source).await?;
    input.tags = copy_source::allowed_tags(cx, &input).await?;
    let (written, encryption) = match checksum_wanted(cx, &input).await? {
        Some(algorithm) => stream(cx, &input, Some(algorithm), PUT_BYTES_MAX, recheck).await?,
        None => {
            let shared = if input.website_redirect.is_some() && input.metadata == MetadataDirective::Copy {
                Box::pin(share_redirected(cx, &input, pinned, recheck)).await?
            } else {
                share(cx, &input, pinned, recheck).await?
            };
            match shared {
                Some(shared) => shared,
                None => stream(cx, &input, None, PUT_BYTES_MAX, recheck).await?,
            }
        }
    };
    let result = CopyObjectResult {
        etag: written.etag.clone(),
        last_modified: written.last_modified,
        checksum: written.checksum.clone(),
    };
    let reply = xml(result.to_xml()).with_version(shown_version(cx, &input, &written).await);
    let reply = cx.announce_written(reply, cx.expiring(&input.key), &written).await;
    let reply = encryption.on(reply);
    Ok(match written.source_id {
        Some(id) => reply.with(COPY_SOURCE_VERSION_ID, id.to_string()),
        None => reply,
    })
}

/// The version id of the reply. A copy into a bucket whose versioning is suspended names `null`, unlike any other
/// write (versioning.md, "Writes").
async fn shown_version(cx: OpContext<'_>, input: &CopyObject, written: &Written) -> Option<VersionId> {
    if written.shown_id.is_some() {
        return written.shown_id.clone();
    }
    let keeps_versions = if input.source.bucket == input.bucket {
        written.source_id.is_some()
    } else {
        // The copy is made, whatever becomes of this question.
        let bucket = cx.core.bucket(cx.bucket().ok()?).await;
        bucket.is_ok_and(|(_, summary)| summary.versioning != VersioningState::Unversioned)
    };
    keeps_versions.then_some(VersionId::Null)
}

/// The algorithm that the client wants the copy's checksum to have, if the source's has another.
async fn checksum_wanted(
    cx: OpContext<'_>,
    input: &CopyObject,
) -> Result<Option<ChecksumAlgorithm>, S3Error> {
    let Some(wanted) = input.checksum_algorithm else { return Ok(None) };
    let source = copy_source::find(cx, &input.source, &input.source_conditions, Detail::Record).await?;
    let has = source.record.checksum.as_ref().map(|checksum| checksum.value.algorithm());
    Ok((has != Some(wanted)).then_some(wanted))
}

/// Shares the source's data, or transfers it from another group; `None` if the copy is to be encrypted in a way that makes
/// other data of it. `pinned` is the sequence that made a source which a view names.
async fn share(
    cx: OpContext<'_>,
    input: &CopyObject,
    pinned: Option<Sequence>,
    recheck: &dyn Recheck,
) -> Result<Option<(Written, Shown)>, S3Error> {
    // Most sources can be shared as they are, which applying the command confirms.
    let route = cx.route()?;
    let new = cx.new_encryption(route, &input.encryption).await?;
    let mut envelope = match new.is_none() && input.source_key.is_none() {
        true => SharedEnvelope::default(),
        false => match shared_envelope(cx, input, new.as_ref()).await? {
            Some(envelope) => envelope,
            None => return Ok(None),
        },
    };
    let since = input.source_conditions.if_modified_since;
    if since.is_some_and(|date| date > cx.core.now().seconds()) {
        // The command leaves this date out, but it may be the source's own, by a clock that is ahead of this one.
        copy_source::find(cx, &input.source, &input.source_conditions, Detail::Record).await?;
    }
    let routes = Routes { source: cx.allowed.source()?.route(), target: route };
    if routes.source.group != routes.target.group {
        return Box::pin(transfer(cx, input, recheck)).await;
    }
    let mut looks = 0;
    loop {
        let command = share_command(cx, input, pinned, &routes, &envelope)?;
        match cx.core.metadata.propose(routes.target.group, command, None).await {
            Ok(done) => return written(done).map(|written| Some((written, envelope.shown))),
            // A source that is overwritten all the time is read at one version instead.
            Err(ProposeError::Refused(Refusal::SourceEncryption)) if looks == SOURCE_LOOKS_MAX => {
                return Ok(None);
            }
            Err(ProposeError::Refused(Refusal::SourceEncryption)) => {
                looks += 1;
                envelope = match shared_envelope(cx, input, new.as_ref()).await? {
                    Some(envelope) => envelope,
                    None => return Ok(None),
                };
            }
            // Only a read can tell whether the data has come back. A shared copy would have had no limit on its size.
            Err(ProposeError::Refused(Refusal::SourceDataLost)) => {
                return Box::pin(stream(cx, input, None, u64::MAX, recheck)).await.map(Some);
            }
            Err(ProposeError::Refused(refusal @ (Refusal::NoSuchKey | Refusal::NoSuchVersion))) => {
                let error = s3_error(ProposeError::Refused(refusal));
                // If-Match on an absent target is refused in the same words; the source is the likelier one.
                let key = if input.condition.is_none() { &input.source.key } else { &input.key };
                return Err(error.with_extra("Key", key.as_str()));
            }
            // Before format level 2 the index does not say which condition it was.
            Err(ProposeError::Refused(Refusal::SourcePreconditionFailed { condition: None })) => {
                return Err(copy_source::failed_condition(cx, &input.source, &input.source_conditions).await);
            }
            Err(error @ ProposeError::Refused(Refusal::SourcePreconditionFailed { .. })) => {
                return Err(s3_error(error));
            }
            Err(error) => return Err(explain(s3_error(error), &input.condition, &input.key)),
        }
    }
}

/// The command either keeps the source's headers or replaces them all. So to add a redirect it is given the source's, on the
/// condition that the source still has the same content.
async fn share_redirected(
    cx: OpContext<'_>,
    input: &CopyObject,
    pinned: Option<Sequence>,
    recheck: &dyn Recheck,
) -> Result<Option<(Written, Shown)>, S3Error> {
    for _ in 0..SOURCE_LOOKS_MAX {
        let source = copy_source::find(cx, &input.source, &input.source_conditions, Detail::Record).await?;
        let mut exact = input.clone();
        exact.metadata = MetadataDirective::Replace(headers(input, &source.record));
        exact.source_conditions.if_match = Some(ETagCondition::Tags(vec![source.record.etag.clone()]));
        match share(cx, &exact, pinned, recheck).await {
            Err(error) if error.code == ErrorCode::PreconditionFailed => {}
            result => return result,
        }
    }
    Ok(None)
}

fn headers(input: &CopyObject, source: &records::ObjectRecord) -> ObjectHeaders {
    match &input.metadata {
        MetadataDirective::Copy => ObjectHeaders {
            website_redirect: input.website_redirect.clone(),
            ..ObjectHeaders::from_pairs(source.headers.iter().cloned())
        },
        MetadataDirective::Replace(headers) => headers.clone(),
    }
}

/// The envelope of a copy that shares its source's data.
#[derive(Default)]
struct SharedEnvelope {
    /// None: whatever the source has.
    encryption: Option<Box<records::Encryption>>,
    shown: Shown,
}

/// Looks at how the source is encrypted, and decides how a copy can share its data; `None` if it can't. A version that is
/// restored keeps its envelope, whatever new objects get.
async fn shared_envelope(
    cx: OpContext<'_>,
    input: &CopyObject,
    new: Option<&NewEncryption>,
) -> Result<Option<SharedEnvelope>, S3Error> {
    let source = copy_source::find(cx, &input.source, &input.source_conditions, Detail::Record).await?;
    let Opened { data, shown } = cx.open(&source, input.source_key.as_ref())?;
    let is_restored = input.source.bucket == input.bucket
        && source.key == input.key
        && input.source.version.is_some()
        && input.encryption == Encryption::Unsaid;
    Ok(match (data, new) {
        _ if is_restored => {
            let envelope = source.record.envelope;
            let encryption =
                envelope.map(|envelope| Box::new(records::Encryption { envelope: *envelope, salt: None }));
            Some(SharedEnvelope { encryption, shown })
        }
        (None, None) => Some(SharedEnvelope::default()),
        (None, Some(_)) => None,
        (Some(data), None) => {
            (data.mode != EncryptionMode::Customer).then_some(SharedEnvelope { encryption: None, shown })
        }
        (Some(data), Some(new)) => {
            let encryption = new.of_shared(&data, Place { bucket: source.bucket, key: &source.key });
            let shown = cx.shown_new(&input.encryption, Some(new));
            encryption.map(|sealed| SharedEnvelope { encryption: Some(sealed), shown })
        }
    })
}

fn share_command(
    cx: OpContext<'_>,
    input: &CopyObject,
    source_sequence: Option<Sequence>,
    routes: &Routes,
    envelope: &SharedEnvelope,
) -> Result<CommandBody, S3Error> {
    let CopySource { key, version, .. } = &input.source;
    let none = TagSet::default();
    let (tags, tagging) = match &input.tags {
        TaggingDirective::Replace(tags) => (tags, command::TaggingDirective::Replace),
        TaggingDirective::Copy => (&none, command::TaggingDirective::Copy),
    };
    // Before level 3 no source has tags that could be left out.
    let has_tags = cx.core.metadata.level(routes.target.group) >= FormatLevel::Three;
    let tagging = if has_tags { tagging } else { command::TaggingDirective::Copy };
    let copy = command::CopyObject {
        target: Target { bucket: routes.target.bucket, key: input.key.clone() },
        source: Target { bucket: routes.source.bucket, key: key.clone() },
        version: version.clone(),
        source_condition: copy_condition(&input.source_conditions, cx.core.now()),
        headers: match &input.metadata {
            MetadataDirective::Copy => None,
            MetadataDirective::Replace(headers) => Some(headers.to_pairs()),
        },
        condition: input.condition.clone(),
        entropy: cx.core.random.u64(),
        attachments: Attachments {
            encryption: envelope.encryption.clone(),
            ..attachments(cx, routes.target, tags, input.lock, input.acl.as_ref(), input.storage_class)?
        },
        tagging,
        source_sequence,
    };
    Ok(cx.allowed.guarded(copy.into()))
}

fn copy_condition(conditions: &ReadConditions, now: Timestamp) -> CopyCondition {
    CopyCondition {
        if_match: conditions.if_match.clone(),
        if_none_match: conditions.if_none_match.clone(),
        // s3-rules 3: a date that is still to come is ignored.
        if_modified_since: conditions.if_modified_since.filter(|date| *date <= now.seconds()),
        if_unmodified_since: conditions.if_unmodified_since,
    }
}

/// The routes of both buckets.
struct Routes {
    source: Route,
    target: Route,
}

/// The attachments of a copy whose source was looked up.
async fn attachments_of(
    cx: OpContext<'_>,
    input: &CopyObject,
    route: Route,
    source: &FoundObject,
) -> Result<Attachments, S3Error> {
    let tags = match &input.tags {
        TaggingDirective::Replace(tags) => tags.clone(),
        TaggingDirective::Copy => copy_source::tags(cx, &input.source, source).await?,
    };
    attachments(cx, route, &tags, input.lock, input.acl.as_ref(), input.storage_class)
}

/// Makes in another group the copy that sharing would make; `None` where that would not be possible either.
async fn transfer(
    cx: OpContext<'_>,
    input: &CopyObject,
    recheck: &dyn Recheck,
) -> Result<Option<(Written, Shown)>, S3Error> {
    let mut source = copy_source::find(cx, &input.source, &input.source_conditions, Detail::Manifest).await?;
    let route = cx.route()?;
    let key = cx.core.object_key(&source, input.source_key.as_ref())?;
    let of_ring = source.record.envelope.as_deref().filter(|envelope| envelope.ring_key().is_some());
    let encryption = match (cx.new_encryption(route, &input.encryption).await?, of_ring) {
        (None, Some(envelope)) => Some(cx.core.encryption_like(envelope)?),
        (asked, _) => asked,
    };
    let modes = (key.as_ref().map(|key| key.mode), encryption.as_ref().map(|new| new.master.mode));
    if modes.0.is_some() != modes.1.is_some() || [modes.0, modes.1].contains(&Some(EncryptionMode::Customer))
    {
        return Ok(None);
    }
    let (headers, attachments) =
        (headers(input, &source.record), attachments_of(cx, input, route, &source).await?);
    let new = NewVersion {
        bucket: cx.bucket()?,
        route,
        key: &input.key,
        headers: &headers,
        condition: &input.condition,
        attachments: &attachments,
        encryption: encryption.as_ref(),
    };
    let guard = |put| cx.allowed.guarded(put);
    let rechecked = |reader| Rechecked::new(reader, recheck);
    let written =
        cx.core.transfer((&input.source.bucket, &mut source), key.as_ref(), rechecked, new, guard).await?;
    let shown = cx.shown_new(&input.encryption, encryption.as_ref());
    Ok(Some((Written { source_id: source.shown_version, ..written }, shown)))
}

/// Reads the source at one resolved version and stores it again.
async fn stream(
    cx: OpContext<'_>,
    input: &CopyObject,
    algorithm: Option<ChecksumAlgorithm>,
    bytes_max: u64,
    recheck: &dyn Recheck,
) -> Result<(Written, Shown), S3Error> {
    let mut source = copy_source::find(cx, &input.source, &input.source_conditions, Detail::Manifest).await?;
    let bucket = cx.bucket()?;
    let route = cx.route()?;
    let encryption = cx.new_encryption(route, &input.encryption).await?;
    // Turning encryption on must not break copies of large objects, which were shared until then.
    if source.record.size > bytes_max && encryption.is_none() {
        return Err(S3Error::message(
            ErrorCode::InvalidRequest,
            format!(
                "The specified copy source is larger than the maximum allowable size for a copy source: \
                 {bytes_max}"
            ),
        ));
    }
    let kept = source.record.checksum.as_ref().map(|checksum| checksum.value.algorithm());
    let algorithm = algorithm.or(kept).unwrap_or(DEFAULT_CHECKSUM);
    let range = ByteRange::whole(source.record.size);
    let mut body =
        copy_source::read(cx, &mut source, input.source_key.as_ref(), range, algorithm, recheck).await?;
    let (headers, attachments) =
        (headers(input, &source.record), attachments_of(cx, input, route, &source).await?);
    let new = NewVersion {
        bucket,
        route,
        key: &input.key,
        headers: &headers,
        condition: &input.condition,
        attachments: &attachments,
        encryption: encryption.as_ref(),
    };
    let mut written = cx.core.put(new, &mut body, |put| cx.allowed.guarded(put)).await?;
    written.source_id = source.shown_version;
    Ok((written, cx.shown_new(&input.encryption, encryption.as_ref())))
}
