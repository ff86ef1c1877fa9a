//! Starting the jobs of `esker import`, and asking how far a bucket has come.

use super::Call;
use super::jobs::{Job, request};
use crate::{Client, Error};
use serde::{Deserialize, Serialize};

/// The kind of job that creates a bucket, or catches up with its source.
pub const COPY: &str = "import-copy";
/// The kind that compares a bucket with its source, and changes nothing.
pub const VERIFY: &str = "import-verify";
/// The kind that copies, verifies and opens a bucket.
pub const FINISH: &str = "import-finish";

// The reasons of these jobs' failures; each item adds its own cause. A job names 8 reasons, and only counts a ninth,
// which the command takes for a loss. So a job that meets 8 must have a loss among them.
/// A version or an unfinished upload is missing here.
pub const NOT_COPIED: &str = "not copied";
/// A version was copied without one of its properties.
pub const INCOMPLETE: &str = "copied only in part";
/// A bucket's setting, or a part of it, is missing here.
pub const SETTING_LOST: &str = "setting not kept";
/// A version or a setting differs from the source's, or could not be compared.
pub const DIFFERS: &str = "not the same as at the source";
/// The source changed during the job. The bucket is not opened, even with `accept_losses`.
pub const STILL_CHANGING: &str = "the source still changes";
/// A note: a date was moved by 1 ms or more (import 13).
pub const DATE_SHIFTED: &str = "date shifted to keep the order, or out of the future";
/// A note: a setting has another form here, or was changed on request.
pub const ADAPTED: &str = "setting adapted";
/// A note: a version had a storage class that Esker lacks (import 10).
pub const STORAGE_CLASS: &str = "storage class became STANDARD";
/// A note: a version was copied although its bytes don't yield its ETag (import 9).
pub const FOREIGN_ETAG: &str = "ETag is no MD5, so the copy was checked by a second read";

/// Whether a failure with this reason is only a note, and no loss.
pub fn is_note(reason: &str) -> bool {
    [DATE_SHIFTED, ADAPTED, STORAGE_CLASS, FOREIGN_ETAG].contains(&reason)
}

/// Whether a job belongs to the import of this bucket.
pub fn imports(job: &Job, bucket: &str) -> bool {
    [COPY, VERIFY, FINISH].contains(&job.kind.as_str())
        && job.parameters.get("bucket").is_some_and(|name| name == bucket)
}

/// The body of the request that starts one of these jobs. It has the source's keys, so none of it travels in the URL.
#[derive(Clone, Default, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields, rename_all = "camelCase")]
pub struct ImportRequest {
    /// The source's endpoint.
    pub source: String,
    /// The region for which requests to the source are signed.
    pub region: String,
    /// The source's access key ID.
    pub access_key: String,
    /// Its secret.
    pub secret_key: String,
    /// Its session token, if it is temporary.
    pub session_token: Option<String>,
    /// CA certificates to trust for the source, in PEM.
    pub ca: Option<String>,
    /// Bytes to read from the source per second, at most.
    pub rate: Option<u64>,
    /// Remove locked versions, and more than 1 % of a bucket, if the source no longer has them (import 5).
    pub yes: bool,
    /// Keep the public statements of a bucket policy (import 11).
    pub keep_public: bool,
    /// Store encrypted versions unencrypted if there is no key ring (import 10).
    pub unencrypted: bool,
    /// Open the bucket even if something is not kept (import 7).
    pub accept_losses: bool,
    /// Also compare the bytes (import 6).
    pub data: bool,
    /// Open the bucket without reading back what was copied (import 7). Release 0.5.0 would refuse the member.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub skip_read_back: bool,
    /// Copy versions whose bytes don't yield their ETag, if two reads agree (import 9). Release 0.5.0 would refuse the member.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub accept_etags: bool,
    /// The bucket's quota in bytes; 0 removes it. Without a value it stays as it is.
    pub quota: Option<u64>,
    /// Copy only these keys, which the source's lists may hide (import 25). Later passes keep them up to date.
    pub keys: Vec<String>,
}

impl ImportRequest {
    /// How long all `keys` of a request may be together, as JSON.
    pub const KEYS_BYTES_MAX: usize = 6 * 1024;
}

/// Where a bucket came from.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct ImportStatus {
    /// The source's endpoint; none if the bucket was not imported.
    pub source: Option<String>,
    /// Whether it still waits for `esker import finish`.
    pub is_filling: bool,
}

/// A bucket that is read-only until `esker import finish`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct UnfinishedImport {
    /// Its name.
    pub bucket: String,
    /// The source's endpoint.
    pub source: String,
}

/// The unfinished imports among a page of buckets.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct ImportPage {
    /// In the order of their names. It can be empty although more follow.
    pub imports: Vec<UnfinishedImport>,
    /// The parameter `after` of the next page, if there is one.
    pub next: Option<String>,
}

impl Client {
    /// All unfinished imports. It needs `esker:Import` or `esker:GetStatus`.
    pub async fn unfinished_imports(&self) -> Result<Vec<UnfinishedImport>, Error> {
        let (mut all, mut after) = (Vec::new(), None::<String>);
        loop {
            let page: ImportPage =
                self.job_call(Call::ListImports.request().query_some("after", after)).await?;
            all.extend(page.imports);
            after = page.next;
            if after.is_none() {
                return Ok(all);
            }
        }
    }

    /// All unfinished imports, each with its unfinished job or else its newest, if the caller may see one.
    pub async fn import_states(&self) -> Result<Vec<(UnfinishedImport, Option<Job>)>, Error> {
        let unfinished = self.unfinished_imports().await?;
        if unfinished.is_empty() {
            return Ok(Vec::new());
        }
        let mut all = self.jobs(None, true, None).await?;
        while let Some(after) = all.next.take() {
            let page = self.jobs(None, true, Some(&after)).await?;
            all.jobs.extend(page.jobs);
            all.next = page.next;
        }
        all.sort();
        let with_job = |import: UnfinishedImport| {
            let job = all.jobs.iter().find(|job| imports(job, &import.bucket)).cloned();
            (import, job)
        };
        Ok(unfinished.into_iter().map(with_job).collect())
    }

    /// Starts a job of the kind [`COPY`], [`VERIFY`] or [`FINISH`], in place of the bucket's unfinished one.
    pub async fn start_import(&self, kind: &str, bucket: &str, import: &ImportRequest) -> Result<Job, Error> {
        let start = request("kind", kind)?.query("bucket", bucket);
        self.job_call(start.body(serde_json::json!(import).to_string())).await
    }

    /// Where a bucket came from. It needs `esker:Import`.
    pub async fn import_status(&self, bucket: &str) -> Result<ImportStatus, Error> {
        self.job_call(Call::ImportOrigin.request().query("bucket", bucket)).await
    }
}
