//! `esker import status`, and what other commands say about unfinished imports (import 2).

use crate::format::table;
use crate::report::Report;
use crate::{Error, job, terminal};
use esker_client::Client;
use esker_client::api::import::{ImportStatus, UnfinishedImport, imports};
use esker_client::api::jobs::Job;
use esker_s3::printable::printable;
use serde_json::json;
use std::time::Duration;
use tokio::time::timeout;

/// The state of such a bucket.
pub(crate) const IMPORTING: &str = "importing, read-only";
/// Other commands must work while a Raft group is down.
const TIMEOUT: Duration = Duration::from_secs(2);
const NAMED_MAX: usize = 5;

/// The importing buckets, for a command that is about something else. None if the server does not tell this caller.
pub(crate) async fn known_imports(client: &Client) -> Option<Vec<String>> {
    match timeout(TIMEOUT, client.unfinished_imports()).await {
        Ok(Ok(imports)) => Some(imports.into_iter().map(|import| import.bucket).collect()),
        Ok(Err(error)) if !error.is_transient() => None,
        _ => {
            terminal::note("esker: note: unfinished imports could not be looked up; see esker import status");
            None
        }
    }
}

/// Adds the importing buckets to the cluster's status. They are no warning, which would fail `--check` throughout a move.
pub(crate) async fn with_imports(client: &Client, status: Report) -> Report {
    let Some(buckets) = known_imports(client).await.filter(|buckets| !buckets.is_empty()) else {
        return status;
    };
    let (named, others) = buckets.split_at(buckets.len().min(NAMED_MAX));
    let more = if others.is_empty() { String::new() } else { format!(" and {} more", others.len()) };
    let (text, mut document) = status.into_parts();
    document["importing"] = json!(buckets);
    Report::indented(
        format!("{text}\n{IMPORTING}: {}{more}. See esker import status\n", named.join(", ")),
        &document,
    )
}

/// Parses the argument, in whose place all other import commands take a URL.
pub(super) fn bucket(text: &str) -> Result<String, String> {
    if text.starts_with("http://") || text.starts_with("https://") {
        return Err("this command does not ask the source; leave out its URL".to_owned());
    }
    crate::location::whole_bucket(text)
}

pub(super) async fn run(client: &Client, only: Option<String>) -> Result<Report, Error> {
    let (buckets, is_importing) = match only.clone() {
        None => (client.unfinished_imports().await?, true),
        Some(bucket) => {
            let ImportStatus { source, is_filling } = client.import_status(&bucket).await?;
            let source =
                source.ok_or_else(|| Error::Failed(format!("the bucket {bucket} was not imported")))?;
            (vec![UnfinishedImport { bucket, source }], is_filling)
        }
    };
    let jobs = job::read_all(client, only.as_deref(), true).await?.jobs;
    let (mut rows, mut documents) = (table(&["BUCKET", "STATE", "SOURCE", "LAST JOB", "RESULT"]), Vec::new());
    for UnfinishedImport { bucket, source } in &buckets {
        // Unfinished jobs come first, and then the newest.
        let job = jobs.iter().find(|job| imports(job, bucket));
        let state = if is_importing { IMPORTING } else { "finished" };
        let (id, result) = (job.map_or("", |job| job.id.as_str()), job.map(result).unwrap_or_default());
        rows.add_row([bucket.as_str(), state, &*printable(source), id, result.as_str()]);
        documents.push(json!({ "bucket": bucket, "source": source, "importing": is_importing, "job": job }));
    }
    let text = match (buckets.is_empty(), is_importing) {
        (true, _) => "no import is unfinished\n".to_owned(),
        (_, true) => {
            rows.trim_fmt()
                + "\n\nDetails: esker job show JOB. To open a bucket for writes: esker import finish SOURCE BUCKET\n"
        }
        (_, false) => rows.trim_fmt() + "\n",
    };
    Ok(Report::new(text, &json!({ "buckets": documents })))
}

fn result(job: &Job) -> String {
    let notes = job.failures.iter().filter(|failure| failure.is_note()).map(|note| note.count).sum();
    format!("{}, {} changed, {} failed", job.state, job.changed, job.failed.saturating_sub(notes))
}
