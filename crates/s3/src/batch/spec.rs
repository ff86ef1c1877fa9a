//! `CreateJobRequest` (jobs-events 19).

use super::task::request;
use super::{Columns, ReportSpec, TaskTemplate, bad_request, boolean, limited, priority, required, schema};
use crate::encoding::{encode, encode_path};
use crate::error::S3Error;
use crate::request::version::parse_version_id;
use crate::tags::{TagSet, Tagged};
use crate::xml::{Element, Writer};
use bytes::Bytes;
use esker_types::{BucketName, VersionId};
use http::{Method, Request};
use std::ops::RangeInclusive;

/// What a job is asked to do. The document is stored with the job, so whatever was accepted once has to stay readable.
#[derive(Debug)]
pub struct JobSpec {
    /// Makes the request idempotent.
    pub token: String,
    /// The creator's description; may be empty.
    pub description: String,
    /// The first priority.
    pub priority: u32,
    /// Whether it waits for confirmation before its first task.
    pub needs_confirmation: bool,
    /// The job's own first tags.
    pub tags: TagSet,
    /// Which objects it is about.
    pub manifest: ManifestSpec,
    /// What it does with each.
    pub task: TaskTemplate,
    /// Where its report goes, if it has one.
    pub report: Option<ReportSpec>,
    document: Element,
}

/// Where a manifest is, and how to read it.
#[derive(Debug)]
pub struct ManifestSpec {
    /// What its columns mean; none if its first line decides that.
    pub columns: Option<Columns>,
    /// Its bucket and its version, if it names one.
    pub version: Option<(BucketName, VersionId)>,
    target: String,
    etag: String,
}

impl JobSpec {
    /// Reads the body of CreateJob.
    ///
    /// # Errors
    /// `BadRequestException` that names the cause, `MalformedXML`, `NotImplemented`, and whatever every task would fail with.
    pub fn parse(body: &[u8]) -> Result<JobSpec, S3Error> {
        let spec = JobSpec::read(Element::parse(body, "CreateJobRequest")?)?;
        schema::check("", &spec.document)?;
        Ok(spec)
    }

    /// Reads the document of an existing job, which this or an earlier release has accepted.
    ///
    /// # Errors
    /// As [`JobSpec::parse`], if it is corrupt.
    pub fn from_stored(document: &[u8]) -> Result<JobSpec, S3Error> {
        let mut root = Element::parse_reply(document, "CreateJobRequest")?;
        schema::drop_stray_text("", &mut root);
        JobSpec::read(root)
    }

    fn read(root: Element) -> Result<JobSpec, S3Error> {
        if root.child("ManifestGenerator")?.is_some() {
            return Err(S3Error::not_implemented("ManifestGenerator"));
        }
        let role = &required(&root, "RoleArn")?.text;
        if !(role.starts_with("arn:") && role.contains(":iam::") && role.contains(":role/")) {
            return Err(bad_request("RoleArn must be like arn:aws:iam::ACCOUNT:role/NAME."));
        }
        let token = limited("ClientRequestToken", root.child_text("ClientRequestToken")?, 64)?;
        if token.is_empty() {
            return Err(bad_request("CreateJobRequest needs ClientRequestToken."));
        }
        Ok(JobSpec {
            token,
            description: limited("Description", root.child_text("Description")?, 256)?,
            priority: priority(&required(&root, "Priority")?.text)?,
            needs_confirmation: root.child("ConfirmationRequired")?.map_or(Ok(true), boolean)?,
            tags: tags(root.child("Tags")?, Tagged::Bucket)?,
            manifest: ManifestSpec::parse(required(&root, "Manifest")?)?,
            task: TaskTemplate::parse(required(&root, "Operation")?)?,
            report: ReportSpec::parse(required(&root, "Report")?)?,
            document: root,
        })
    }

    /// Writes the elements that DescribeJob repeats from the request.
    pub fn describe(&self, w: &mut Writer) {
        w.plain("ConfirmationRequired", self.needs_confirmation);
        for child in &self.document.children {
            if matches!(child.name.as_str(), "Manifest" | "Operation" | "Report" | "RoleArn") {
                w.element(&child.name, |w| repeat(w, child));
            }
        }
    }
}

impl ManifestSpec {
    fn parse(manifest: &Element) -> Result<ManifestSpec, S3Error> {
        let (spec, location) = (required(manifest, "Spec")?, required(manifest, "Location")?);
        match required(spec, "Format")?.text.trim() {
            "S3BatchOperations_CSV_20180820" => {}
            format @ "S3InventoryReport_CSV_20161130" => return Err(S3Error::not_implemented(format)),
            _ => return Err(bad_request("The manifest's Format must be S3BatchOperations_CSV_20180820.")),
        }
        let is_object = |path: &&str| {
            path.split_once('/')
                .is_some_and(|(bucket, key)| BucketName::parse(bucket).is_ok() && !key.is_empty())
        };
        let path = required(location, "ObjectArn")?.text.strip_prefix("arn:aws:s3:::").filter(is_object);
        let path = path.ok_or_else(|| bad_request("ObjectArn must be like arn:aws:s3:::BUCKET/KEY."))?;
        let mut target = format!("/{}", encode_path(path));
        let id = location.child_text("ObjectVersionId")?.map(parse_version_id).transpose()?;
        if let Some(id) = &id {
            target += &format!("?versionId={}", encode(&id.to_string()));
        }
        let version = path.split_once('/').and_then(|(bucket, _)| BucketName::parse(bucket).ok()).zip(id);
        // A list of ETags, or `*`, would let the manifest change under the job.
        let etag = required(location, "ETag")?.text.trim().trim_matches('"');
        if etag.is_empty() || !etag.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'-') {
            return Err(bad_request("The manifest's ETag is malformed."));
        }
        let columns = spec.child("Fields")?.map(Columns::parse).transpose()?;
        Ok(ManifestSpec { columns, version, target, etag: format!("\"{etag}\"") })
    }

    /// The request for some of its bytes, which fails if it has been replaced.
    pub fn read(&self, bytes: &RangeInclusive<u64>) -> Result<Request<Bytes>, S3Error> {
        let range = format!("bytes={}-{}", bytes.start(), bytes.end());
        let headers = [("if-match".to_owned(), self.etag.clone()), ("range".to_owned(), range)];
        request(Method::GET, &self.target, &headers, Bytes::new())
    }
}

/// Reads the body of PutJobTagging. A job's tags have the limits of a bucket's.
///
/// # Errors
/// `MalformedXML`; see also [`TagSet::new`].
pub fn job_tags(body: &[u8]) -> Result<TagSet, S3Error> {
    let root = Element::parse(body, "PutJobTaggingRequest")?;
    schema::check("", &root)?;
    tags(Some(required(&root, "Tags")?), Tagged::Bucket)
}

pub(super) fn tags(list: Option<&Element>, of: Tagged) -> Result<TagSet, S3Error> {
    let pair = |tag| Ok((required(tag, "Key")?.text.clone(), required(tag, "Value")?.text.clone()));
    TagSet::new(list.iter().flat_map(|list| &list.children).map(pair).collect::<Result<_, S3Error>>()?, of)
}

/// Writes an element's content as it was read.
pub(super) fn repeat(w: &mut Writer, element: &Element) {
    if element.children.is_empty() {
        w.characters(&element.text);
    }
    for child in &element.children {
        w.element(&child.name, |w| repeat(w, child));
    }
}
