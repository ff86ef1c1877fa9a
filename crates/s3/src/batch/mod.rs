//! S3 Batch Operations: what a job asks for, its manifest, the request that each row becomes, and its report.
//!
//! Source: S3 Control API reference, "CreateJob"; S3 user guide, "Performing object operations in bulk".

mod copy;
mod local;
mod manifest;
mod report;
mod schema;
mod spec;
mod task;
#[cfg(test)]
mod tests;

pub use local::LocalManifest;
pub use manifest::{Columns, ManifestParser, Row};
pub use report::{FailedTask, ReportScope, ReportSpec, TaskStatus, report_line};
pub use spec::{JobSpec, ManifestSpec, job_tags};
pub use task::TaskTemplate;

use crate::error::{ErrorCode, S3Error};
use crate::sha256::Sha256;
use crate::xml::Element;
use esker_types::BucketName;
use std::fmt;

/// The namespace of S3 Control's documents.
pub const NAMESPACE: &str = "http://awss3control.amazonaws.com/doc/2018-08-20/";
/// The path of an account's jobs.
pub const JOBS: &str = "/v20180820/jobs";

/// A job's id, written like a UUID.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct JobId(pub u128);

impl JobId {
    /// The id follows from the client's token, so a repeated request finds its job without an index of tokens.
    pub fn of_token(account: u64, token: &str) -> JobId {
        let digest = Sha256::digest(format!("{account}/{token}"));
        JobId(u128::from_be_bytes(std::array::from_fn(|at| digest[at])))
    }

    /// Reads exactly what `Display` writes.
    pub fn parse(text: &str) -> Option<JobId> {
        u128::from_str_radix(&text.replace('-', ""), 16).ok().map(JobId).filter(|id| id.to_string() == text)
    }
}

impl fmt::Display for JobId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let hex = format!("{:032x}", self.0);
        write!(f, "{}-{}-{}-{}-{}", &hex[..8], &hex[8..12], &hex[12..16], &hex[16..20], &hex[20..])
    }
}

pub(crate) fn bad_request(message: impl Into<String>) -> S3Error {
    S3Error::message(ErrorCode::BadJobRequest, message.into())
}

pub(crate) fn priority(text: &str) -> Result<u32, S3Error> {
    let number = text.trim().parse::<i32>().ok().and_then(|number| u32::try_from(number).ok());
    number.ok_or_else(|| bad_request("The priority must be a number from 0 to 2147483647."))
}

/// A text of at most so many characters.
pub(crate) fn limited(name: &str, text: Option<&str>, most: usize) -> Result<String, S3Error> {
    match text.unwrap_or_default() {
        text if text.chars().count() <= most => Ok(text.to_owned()),
        _ => Err(bad_request(format!("{name} is longer than {most} characters."))),
    }
}

fn required<'a>(parent: &'a Element, name: &str) -> Result<&'a Element, S3Error> {
    parent.child(name)?.ok_or_else(|| bad_request(format!("{} needs {name}.", parent.name)))
}

fn boolean(element: &Element) -> Result<bool, S3Error> {
    element.text.trim().parse().map_err(|_| bad_request(format!("{} must be true or false.", element.name)))
}

fn bucket_arn(element: &Element) -> Result<BucketName, S3Error> {
    let name = element.text.strip_prefix("arn:aws:s3:::").and_then(|name| BucketName::parse(name).ok());
    name.ok_or_else(|| bad_request(format!("{} must be like arn:aws:s3:::BUCKET.", element.name)))
}

/// A prefix with its slash; empty if there is none.
fn folder(prefix: &str) -> String {
    if prefix.is_empty() || prefix.ends_with('/') { prefix.to_owned() } else { format!("{prefix}/") }
}
