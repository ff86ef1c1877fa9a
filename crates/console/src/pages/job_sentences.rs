//! What a job does, in words.

use esker_client::api::jobs::Job;

/// Users' text in it is not yet printable.
pub(super) fn task(job: &Job) -> String {
    let parameter = |name: &str| job.parameters.get(name).map_or("", String::as_str);
    let (subject, bucket) = (job.subject(), parameter("bucket"));
    match job.kind.as_str() {
        "undo" => format!("Restore {subject} to an earlier moment"),
        "empty" => format!("Remove all versions in {subject}"),
        "erase" => format!("Erase {subject} for good"),
        "encrypt" => format!("Encrypt {subject}"),
        "rewrap" => "Move objects to the active encryption key".to_owned(),
        "verify" if bucket.is_empty() => "Verify the data of all buckets".to_owned(),
        "verify" => format!("Verify the data of {bucket}"),
        "import-copy" => format!("Import {bucket}"),
        "import-verify" | "mirror-verify" => format!("Compare {bucket} with its source"),
        "import-finish" => format!("Finish the import of {bucket}"),
        "fork" => format!("Fork {subject}"),
        "delivery" => format!("Send the events of {subject}"),
        "replication" => format!("Replicate {subject}"),
        "batch" => match (batch_verb(parameter("operation")), parameter("description")) {
            (verb, "") => format!("{verb} a list of objects"),
            (verb, description) => format!("{verb} a list of objects: {description}"),
        },
        kind => upkeep(kind).map_or_else(|| format!("{kind} {subject}"), str::to_owned),
    }
}

fn batch_verb(operation: &str) -> &'static str {
    match operation {
        "S3PutObjectCopy" => "Copy",
        "S3PutObjectTagging" => "Tag",
        "S3DeleteObjectTagging" => "Remove the tags of",
        "S3PutObjectRetention" => "Set the retention of",
        "S3PutObjectLegalHold" => "Set the legal hold of",
        _ => "Change",
    }
}

fn upkeep(kind: &str) -> Option<&'static str> {
    Some(match kind {
        "garbage" => "Free the space of deleted data",
        "lifecycle" => "Apply lifecycle rules",
        "placement" => "Spread data over the nodes",
        "repair" => "Repair late replicas",
        "coding" => "Convert replicas to erasure coding",
        "stripes" => "Keep erasure-coded data complete",
        "lost-nodes" => "Replace nodes that stay silent",
        "departed-nodes" => "Clean up after removed nodes",
        "unfinished-buckets" => "Finish creating and removing buckets",
        "usage" => "Count what older buckets hold",
        "usage-history" => "Record the size of buckets each day",
        "thin-sizes" => "Add up the sizes of thin versions",
        "feeds" => "Trim change feeds",
        "queues" => "Expire the messages of queues",
        "snapshots" => "Take and drop scheduled snapshots",
        "groups" => "Balance the metadata groups",
        "account-quotas" => "Enforce the quotas of accounts",
        _ => return None,
    })
}
