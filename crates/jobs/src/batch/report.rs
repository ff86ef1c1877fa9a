//! Writes a job's report (jobs-events 26) from its manifest and the rows of its failed tasks: every other settled task
//! succeeded. Neither changes any more, so a second attempt writes the same bytes to the same keys.

use super::Stop;
use super::client::JobClient;
use super::manifest::Manifest;
use crate::job::StepError;
use esker_index::query::ListBatchFailures;
use esker_index::records::BatchJob;
use esker_s3::batch::{JobId, ReportScope, ReportSpec, TaskStatus, report_line};
use esker_s3::md5::Md5;
use esker_s3::request::{Caller, Hosting, Request, RequestHead};
use esker_s3::times::format_iso8601;
use esker_types::GroupId;
use serde_json::{Value, json};
use std::collections::BTreeMap;

/// A file of results ends once it is this long.
const FILE_BYTES: usize = 4 << 20;
const ROWS_PER_PAGE: u64 = 1_000;
/// The name and content type of the file that lists the others.
const INDEX: (&str, &str) = ("manifest.json", "application/json");
const CSV: &str = "text/csv";

/// Fails if the creator may not write the report, which would otherwise show only after all tasks have run.
pub(super) async fn check_access(client: &JobClient<'_>) -> Result<(), Stop> {
    let Some(spec) = &client.spec.report else { return Ok(()) };
    let delegate = client.creator.delegate(client.objects).await?;
    for (file, content_type) in [INDEX, ("results/0.csv", CSV)] {
        let put = spec.write(&spec.key(JobId(client.id.number), file), content_type, "-".into())?;
        let head = RequestHead::new(put.method(), put.uri(), put.headers());
        delegate
            .authorize(&Request::parse(&head, &Hosting::default(), Caller::Signed)?, put.headers())
            .await?;
    }
    Ok(())
}

pub(super) async fn write(client: &JobClient<'_>, job: &BatchJob) -> Result<(), Stop> {
    let Some(spec) = &client.spec.report else { return Ok(()) };
    let results = |status| Results { client, spec, status, text: String::new(), files: Vec::new() };
    let (mut succeeded, mut failed) = (results(TaskStatus::Succeeded), results(TaskStatus::Failed));
    let mut manifest = Manifest::for_tasks(client).await?;
    while let Some(rows) = manifest.next(client, ROWS_PER_PAGE).await? {
        let query = ListBatchFailures { id: job.id, from: rows[0].0, limit: rows.len() };
        // None once the job has ended, so that a gateway that lost its lease unawares can't report failed tasks as succeeded.
        let failures = client.objects.metadata.ask(GroupId::DIRECTORY, query).await?;
        let failures = BTreeMap::from_iter(failures.ok_or(Stop::Interrupted(StepError::Superseded))?);
        for (number, row) in rows {
            if let Some(why) = failures.get(&number) {
                failed
                    .add(&report_line(&row, TaskStatus::Failed, why.status, &why.code, &why.message))
                    .await?;
            } else if spec.scope == ReportScope::AllTasks && job.progress.is_settled(number) {
                succeeded.add(&report_line(&row, TaskStatus::Succeeded, 200, "", "Successful")).await?;
            }
        }
    }
    succeeded.flush().await?;
    failed.flush().await?;
    let files = [succeeded.files, failed.files].concat();
    let index = json!({
        "Format": ReportSpec::FORMAT,
        "ReportCreationDate": format_iso8601(job.since),
        "Results": files,
        "ReportSchema": ReportSpec::SCHEMA,
    });
    let key = spec.key(JobId(job.id.number), INDEX.0);
    client.send(spec.write(&key, INDEX.1, index.to_string().into())?).await.map(drop)
}

/// The files of the tasks that ended one way.
struct Results<'a> {
    client: &'a JobClient<'a>,
    spec: &'a ReportSpec,
    status: TaskStatus,
    text: String,
    /// What `manifest.json` says of those that are written.
    files: Vec<Value>,
}

impl Results<'_> {
    async fn add(&mut self, line: &str) -> Result<(), Stop> {
        self.text.push_str(line);
        if self.text.len() < FILE_BYTES { Ok(()) } else { self.flush().await }
    }

    async fn flush(&mut self) -> Result<(), Stop> {
        let text = std::mem::take(&mut self.text);
        if text.is_empty() {
            return Ok(());
        }
        let md5 = format!("{:032x}", u128::from_be_bytes(Md5::of(text.as_bytes())));
        let key = self
            .spec
            .key(JobId(self.client.id.number), &format!("results/{:08x}{md5}.csv", self.files.len()));
        self.client.send(self.spec.write(&key, CSV, text.into())?).await?;
        self.files.push(json!({
            "TaskExecutionStatus": self.status.name(),
            "Bucket": self.spec.bucket.as_str(),
            "MD5Checksum": md5,
            "Key": key,
        }));
        Ok(())
    }
}
