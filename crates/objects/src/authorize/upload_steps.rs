//! The later steps of a multipart upload can't repeat the headers that it began with. So today's policies decide them with the
//! values of that first request (access 21).

use super::context::{OF_OBJECTS, header_text};
use super::{Allowed, BucketAccess, Given, Sender};
use crate::route::Route;
use crate::upload::{Upload, explain, may_be_of};
use esker_access::{Context, KeyName, Operation as Row, Removal};
use esker_index::query::GetCompletedUpload;
use esker_index::records::UploadRecord;
use esker_s3::request::Operation;
use esker_s3::{ErrorCode, S3Error};
use esker_types::{FormatLevel, StorageClass, UploadId};
use http::HeaderMap;

/// The upload that an UploadPart, UploadPartCopy or CompleteMultipartUpload names.
pub(super) struct Step {
    id: UploadId,
    route: Route,
    /// Whether it is in progress or, for a repeated Complete, remembered.
    exists: bool,
    /// Its row or, for a repeated Complete, its values if they are known.
    upload: Option<UploadRecord>,
    /// Whether new uploads store their values.
    has_values: bool,
}

/// Where the condition keys that describe a new object get their values.
#[derive(Clone, Copy)]
pub(super) enum Values<'a> {
    /// From the request itself.
    Request,
    /// From the first request of this upload.
    Upload(&'a UploadRecord),
    /// They have none.
    Absent,
}

impl Sender<'_> {
    /// Looks up the upload that a request continues, if it is such a step. A missing upload is no error before the decision.
    pub(super) async fn step(
        &self,
        operation: &Operation,
        bucket: Option<&BucketAccess>,
    ) -> Result<Option<Box<Step>>, S3Error> {
        let (key, id, may_be_completed) = match operation {
            Operation::UploadPart(of) => (&of.key, of.upload, false),
            Operation::UploadPartCopy(of) => (&of.key, of.upload, false),
            Operation::CompleteMultipartUpload(of) => (&of.key, of.upload, true),
            _ => return Ok(None),
        };
        let bucket = &bucket.ok_or(ErrorCode::InternalError)?.bound;
        // In a box, since every request would be larger for it.
        Box::pin(async move {
            let (route, page) = self.objects.find_parts(Upload { bucket, key, id }, 0, 0).await?;
            let has_values = self.objects.metadata.level(route.group) >= FormatLevel::Five;
            let mut upload = page.map(|page| page.upload);
            let mut exists = upload.is_some();
            // Only the id ties a completed upload from below level 5 to its key.
            if !exists && may_be_completed && has_values && may_be_of(id, key.as_str()) {
                let query = GetCompletedUpload { bucket: route.bucket, key: key.clone(), upload: id };
                let completed = self.objects.metadata.ask(route.group, query).await?;
                exists = completed.is_some();
                upload = completed.and_then(|completed| completed.values);
            }
            Ok(Some(Box::new(Step { id, route, exists, upload, has_values })))
        })
        .await
    }
}

/// Makes a decision with the values that count for a request.
pub(super) fn decide(
    step: Option<&Step>,
    decide: impl Fn(Values<'_>) -> Result<Removal, S3Error>,
) -> Result<Removal, S3Error> {
    let Some(step) = step else { return decide(Values::Request) };
    let if_missing = if step.has_values { Values::Absent } else { Values::Request };
    let values = match &step.upload {
        None if !step.exists => return decide(if_missing),
        Some(upload) if upload.condition_headers.is_some() => Values::Upload(upload),
        // It began below level 5, and is decided as it was then.
        _ => Values::Request,
    };
    decide(values).or_else(|_| {
        // A refusal names its reason, which must not reveal that the upload exists.
        decide(if_missing)?;
        // Once more, since the audit log records the last decision.
        decide(values)
    })
}

/// Adds the values that an upload began with.
pub(super) fn describe_upload(mut context: Context, upload: &UploadRecord, row: Row) -> Context {
    for (name, value) in upload.condition_headers.iter().flatten() {
        if let Some((key, _)) = OF_OBJECTS.iter().find(|(_, own)| own == name) {
            context = context.with(*key, value);
        }
    }
    let attachments = &upload.attachments;
    let class = attachments.storage_class.unless_standard().map(StorageClass::name);
    // The days of a retention count from the start, or a slow upload would fall below a required minimum.
    let given = Given { tags: &attachments.tags, lock: attachments.lock };
    given.describe(context.with_some(KeyName::StorageClass, class), row, upload.initiated)
}

/// The headers of a CreateMultipartUpload that its row would not give back: it has the resolved ACL and key, and does not tell a
/// default from a value that was sent.
pub(super) fn condition_headers(operation: &Operation, headers: &HeaderMap) -> Vec<(String, String)> {
    let Operation::CreateMultipartUpload(create) = operation else { return Vec::new() };
    let is_in_row = |key| key == KeyName::StorageClass && create.storage_class != StorageClass::Standard;
    let sent = OF_OBJECTS.iter().filter(|(key, name)| headers.contains_key(*name) && !is_in_row(*key));
    sent.map(|(_, name)| ((*name).to_owned(), header_text(headers, name))).collect()
}

impl Allowed<'_> {
    /// The upload that the request adds a part to, as the decision saw it, and the route of its bucket.
    ///
    /// # Errors
    /// `NoSuchUpload`.
    pub fn upload(&self) -> Result<(Route, &UploadRecord), S3Error> {
        let step = self.step.as_deref().ok_or(ErrorCode::InternalError)?;
        let upload = step.upload.as_ref().ok_or_else(|| explain(ErrorCode::NoSuchUpload.into(), step.id))?;
        Ok((step.route, upload))
    }

    /// What the upload that the request begins stores for its later steps; none below format level 5.
    pub fn condition_headers(&self, route: Route) -> Option<&[(String, String)]> {
        let has_values = self.sender.objects.metadata.level(route.group) >= FormatLevel::Five;
        has_values.then_some(&self.condition_headers)
    }
}
