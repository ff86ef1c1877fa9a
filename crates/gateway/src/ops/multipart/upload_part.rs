//! UploadPart, and what it shares with UploadPartCopy.

use super::super::attach::check_digest;
use super::super::encryption::Opened;
use super::super::put_object::DEFAULT_CHECKSUM;
use super::super::{OpBody, OpContext};
use super::{UploadParts, explain, require};
use crate::bucket_route::{Route, unexpected};
use crate::data::{Pipeline, StoreTarget, Stored, store};
use crate::reply::{Reply, ReplyExt as _, empty};
use esker_index::command::{NewData, PutPart, Target};
use esker_index::outcome::Done;
use esker_index::records::UploadRecord;
use esker_s3::S3Error;
use esker_s3::body::BodyReader;
use esker_s3::checksum::{header_name, to_text};
use esker_s3::request::CustomerKey;
use esker_s3::request::operation::UploadPart;
use esker_seal::{Place, Salt, Sealer};
use esker_types::{
    BucketName, Checksum, ChecksumAlgorithm, ETag, FormatLevel, ObjectKey, Timestamp, UploadId,
};
use hyper::http::{HeaderName, StatusCode, header};

pub(in crate::ops) async fn run(
    cx: OpContext<'_>,
    input: &UploadPart,
    body: OpBody,
) -> Result<Reply, S3Error> {
    let UploadPart { bucket, key, upload, part_number, customer_key } = input;
    // Before the body is read: there is no sense in sending 5 GiB to an upload that is not there.
    let wanted = UploadParts { bucket, key, upload: *upload, after: 0, limit: 0 };
    let (route, page) = require(cx, wanted).await?;
    check_digest(cx, bucket, page.upload.attachments.lock, &body.plan).await?;
    let encryption = PartEncryption::begin(cx, route, &page.upload, key, customer_key.as_ref())?;
    let stated = body.plan.stated_algorithm();
    let (plan, algorithm) = match page.upload.checksum {
        Some(checksum) => (body.plan.require_algorithm(checksum.algorithm)?, checksum.algorithm),
        None => (body.plan.or_compute(DEFAULT_CHECKSUM), stated.unwrap_or(DEFAULT_CHECKSUM)),
    };
    let pipeline = Pipeline::new(body.body, BodyReader::new(plan), &cx.core.digesters);
    let pipeline = pipeline.with_further(further_checksums(cx, route, algorithm));
    let mut pipeline = pipeline.sealed(encryption.sealer);
    let stored = store(cx.core, target(route), &mut pipeline).await?;
    let further = pipeline.take_further();
    let summary = pipeline.summary()?;
    let part = NewPart {
        bucket,
        key,
        upload: *upload,
        number: *part_number,
        size: summary.size,
        etag: encryption.opened.etag(cx, summary.etag()),
        checksums: summary.checksum.iter().cloned().chain(further).collect(),
        salt: encryption.salt,
    };
    let etag = part.etag.quoted();
    commit(cx, route, stored, part).await?;
    let reply = encryption.opened.shown.on(empty(StatusCode::OK).with(header::ETAG, etag));
    let shown = summary.checksum.filter(|_| stated.is_some() || page.upload.checksum.is_some());
    Ok(match shown {
        Some(checksum) => {
            let name = HeaderName::from_static(header_name(checksum.algorithm()));
            reply.with(name, to_text(&checksum))
        }
        None => reply,
    })
}

/// The checksums that a part is stored with beside `first`, which its client or its upload chose: all that combine, so that
/// a Complete may state any of them for the whole. Until the group has format level 2, a part has one only.
pub(super) fn further_checksums(
    cx: OpContext<'_>,
    route: Route,
    first: ChecksumAlgorithm,
) -> impl Iterator<Item = ChecksumAlgorithm> {
    let several = cx.core.metadata.level(route.group) >= FormatLevel::Two;
    let further = move |algorithm: &ChecksumAlgorithm| several && algorithm.combines() && *algorithm != first;
    ChecksumAlgorithm::ALL.into_iter().filter(further)
}

/// Where parts are stored: never in the index, which would have to move them into a manifest later.
pub(super) fn target(route: Route) -> StoreTarget {
    StoreTarget { group: route.group, inline_bytes_max: 0 }
}

/// A part whose bytes are safe.
pub(super) struct NewPart<'a> {
    pub(super) bucket: &'a BucketName,
    pub(super) key: &'a ObjectKey,
    pub(super) upload: UploadId,
    pub(super) number: u16,
    pub(super) size: u64,
    pub(super) etag: ETag,
    /// The first is the one that ListParts shows.
    pub(super) checksums: Vec<Checksum>,
    /// What it was encrypted with.
    pub(super) salt: Option<Salt>,
}

/// How a part is encrypted: as its upload says.
pub(super) struct PartEncryption {
    pub(super) opened: Opened,
    pub(super) sealer: Option<Sealer>,
    pub(super) salt: Option<Salt>,
}

impl PartEncryption {
    /// Checks the key that came with a part, and draws the part's own salt.
    ///
    /// # Errors
    /// `InvalidRequest`
    pub(super) fn begin(
        cx: OpContext<'_>,
        route: Route,
        upload: &UploadRecord,
        key: &ObjectKey,
        customer_key: Option<&CustomerKey>,
    ) -> Result<PartEncryption, S3Error> {
        let place = Place { bucket: route.bucket, key };
        let opened = cx.open_upload(upload.attachments.envelope(), place, customer_key)?;
        let (sealer, salt) = opened.data.as_ref().map(|data| data.stream(&*cx.core.random)).unzip();
        Ok(PartEncryption { opened, sealer, salt })
    }
}

/// Commits a part and returns when it was ordered.
pub(super) async fn commit(
    cx: OpContext<'_>,
    route: Route,
    stored: Stored,
    part: NewPart<'_>,
) -> Result<Timestamp, S3Error> {
    let command = |bucket, data| {
        PutPart {
            target: Target { bucket, key: part.key.clone() },
            upload: part.upload,
            number: part.number,
            size: part.size,
            etag: part.etag.clone(),
            checksums: part.checksums.clone(),
            salt: part.salt.filter(|_| part.size > 0),
            data: match data {
                NewData::Stored(data) => Some(data),
                // A part is stored or empty, see `target`.
                NewData::Empty | NewData::Inline(_) => None,
            },
        }
        .into()
    };
    let done = cx.core.commit_body(part.bucket, route, stored, command).await;
    match done.map_err(|error| explain(error, part.upload))? {
        Done::PartWritten { last_modified } => Ok(last_modified),
        other => Err(unexpected(&other)),
    }
}
