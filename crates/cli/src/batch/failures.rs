//! Why tasks failed. Only the report says so, since the store forgets failed tasks when their job ends.

use crate::Error;
use crate::location::Location;
use esker_client::api::jobs::JobFailure;
use esker_client::{Client, Method, Request};
use esker_s3::batch::{FailedTask, TaskStatus};
use serde_json::Value;

const REASONS_MAX: usize = 5;
const EXAMPLES_MAX: usize = 3;
/// More than a job writes into one file of its report.
const FILE_BYTES_MAX: usize = 8 << 20;

/// The failures in the first file of failed tasks in a report's folder; none if the report does not exist.
pub(super) async fn read(client: &Client, folder: &str) -> Result<Vec<JobFailure>, Error> {
    let Location { bucket, prefix } = folder.parse().map_err(Error::Failed)?;
    let get = |key: &str| client.find(Request::object(Method::GET, &bucket, key).reply_limit(FILE_BYTES_MAX));
    let Some(index) = get(&format!("{prefix}manifest.json")).await? else { return Ok(Vec::new()) };
    let index: Value =
        serde_json::from_slice(index.body()).map_err(|_| Error::unreadable("the report's manifest.json"))?;
    let mut files = index["Results"].as_array().into_iter().flatten();
    let file = files.find(|file| file["TaskExecutionStatus"] == TaskStatus::Failed.name());
    let Some(key) = file.and_then(|file| file["Key"].as_str()) else { return Ok(Vec::new()) };
    Ok(get(key).await?.map(|file| summarize(&String::from_utf8_lossy(file.body()))).unwrap_or_default())
}

/// Groups by error code, since many messages name their key.
fn summarize(report: &str) -> Vec<JobFailure> {
    let mut groups: Vec<(String, JobFailure)> = Vec::new();
    for FailedTask { row, code, message } in report.lines().filter_map(FailedTask::parse) {
        if let Some((_, group)) = groups.iter_mut().find(|(known, _)| *known == code) {
            group.count += 1;
            group.items.extend((group.items.len() < EXAMPLES_MAX).then_some(row));
        } else if groups.len() < REASONS_MAX {
            let reason = format!("{message} ({code})");
            groups.push((code, JobFailure { reason, count: 1, items: vec![row] }));
        }
    }
    groups.into_iter().map(|(_, group)| group).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn failures_are_grouped_by_code_with_a_few_examples() {
        let missing = (0..9).map(|key| format!("b,{key},,failed,404,NoSuchKey,\"Not here, sorry\"\n"));
        let others = (0..9).map(|code| format!("b,k,null,failed,400,E{code},Wrong\n"));
        let failures = summarize(&missing.chain(others).collect::<String>());
        let items = ["b,0", "b,1", "b,2"].map(str::to_owned).to_vec();
        assert_eq!(
            failures[0],
            JobFailure { reason: "Not here, sorry (NoSuchKey)".to_owned(), count: 9, items }
        );
        assert_eq!((failures.len(), failures[1].items.concat().as_str()), (REASONS_MAX, "b,k,null"));
    }
}
