//! Completion reports (jobs-events 26).

use super::manifest::split;
use super::task::request;
use super::{JobId, Row, bad_request, boolean, bucket_arn, folder, limited, required};
use crate::encoding::encode_path;
use crate::error::S3Error;
use crate::xml::Element;
use bytes::Bytes;
use esker_types::BucketName;
use http::{Method, Request};

/// Which tasks a report lists.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ReportScope {
    /// All that ran.
    AllTasks,
    /// Those that failed.
    FailedTasksOnly,
}

/// How a task ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TaskStatus {
    /// It took effect, once.
    Succeeded,
    /// It had no effect.
    Failed,
}

impl TaskStatus {
    /// Its name in reports.
    pub fn name(self) -> &'static str {
        match self {
            TaskStatus::Succeeded => "succeeded",
            TaskStatus::Failed => "failed",
        }
    }
}

/// Where a job's report goes.
#[derive(Debug)]
pub struct ReportSpec {
    /// The bucket.
    pub bucket: BucketName,
    /// Which tasks it lists.
    pub scope: ReportScope,
    prefix: String,
    expected_owner: Option<String>,
}

impl ReportSpec {
    /// The only format.
    pub const FORMAT: &str = "Report_CSV_20180820";
    /// What S3 calls the columns. Its files, like ours, have the fifth and sixth the other way round.
    pub const SCHEMA: &str = "Bucket, Key, VersionId, TaskStatus, ErrorCode, HTTPStatusCode, ResultMessage";

    pub(super) fn parse(report: &Element) -> Result<Option<ReportSpec>, S3Error> {
        if !boolean(required(report, "Enabled")?)? {
            return Ok(None);
        }
        if report.child_text("Format")?.is_some_and(|format| format != Self::FORMAT) {
            return Err(bad_request(format!("The report's Format must be {}.", Self::FORMAT)));
        }
        let scope = match report.child_text("ReportScope")? {
            None | Some("AllTasks") => ReportScope::AllTasks,
            Some("FailedTasksOnly") => ReportScope::FailedTasksOnly,
            Some(_) => return Err(bad_request("ReportScope must be AllTasks or FailedTasksOnly.")),
        };
        Ok(Some(ReportSpec {
            bucket: bucket_arn(required(report, "Bucket")?)?,
            scope,
            prefix: folder(&limited("Prefix", report.child_text("Prefix")?, 512)?),
            expected_owner: report.child_text("ExpectedBucketOwner")?.map(str::to_owned),
        }))
    }

    /// The key of a file of the report.
    pub fn key(&self, job: JobId, file: &str) -> String {
        format!("{}job-{job}/{file}", self.prefix)
    }

    /// The request that writes a file of the report.
    pub fn write(&self, key: &str, content_type: &str, body: Bytes) -> Result<Request<Bytes>, S3Error> {
        let mut headers = vec![("content-type".to_owned(), content_type.to_owned())];
        headers.extend(
            self.expected_owner.clone().map(|owner| ("x-amz-expected-bucket-owner".to_owned(), owner)),
        );
        request(Method::PUT, &encode_path(&format!("/{}/{key}", self.bucket.as_str())), &headers, body)
    }
}

/// A task's line. Its first three columns are those of a manifest.
pub fn report_line(row: &Row, status: TaskStatus, http_status: u16, code: &str, message: &str) -> String {
    let field = |text: &str| {
        let text = text.replace(['\r', '\n'], " ");
        if text.contains([',', '"']) { format!("\"{}\"", text.replace('"', "\"\"")) } else { text }
    };
    let no_version = match row.version.as_deref() {
        None => ",",
        // No valid id. Left empty, a retry of only such rows would act on current versions (jobs-events 21).
        Some("") => "missing",
        Some(_) => "",
    };
    format!("{row}{no_version},{},{http_status},{code},{}\n", status.name(), field(message))
}

/// What a report says about a failed task.
#[derive(Debug, PartialEq, Eq)]
pub struct FailedTask {
    /// Its row, as in a manifest.
    pub row: String,
    /// The error code.
    pub code: String,
    /// The error message.
    pub message: String,
}

impl FailedTask {
    /// Reads a [`report_line`] without its line break.
    pub fn parse(line: &str) -> Option<FailedTask> {
        let [bucket, key, version, _, _, code, message] =
            <[String; 7]>::try_from(split(line, ',', &[]).ok()?).ok()?;
        let row = format!("{bucket},{key},{version}").trim_end_matches(',').to_owned();
        Some(FailedTask { row, code, message })
    }
}
