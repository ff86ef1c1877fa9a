//! What a batch job is made of: its XML, its CSV manifest, and the lines of its report.

use esker_s3::batch::{
    FailedTask, JobSpec, LocalManifest, ManifestParser, Row, TaskStatus, job_tags, report_line,
};

/// Jobs with several operations, a manifest, and one that a spreadsheet saved.
pub fn seeds() -> Vec<Vec<u8>> {
    let job = |operation| {
        format!(
            "<CreateJobRequest><ClientRequestToken>t</ClientRequestToken><Priority>1</Priority>\
             <RoleArn>arn:aws:iam::111111111111:role/r</RoleArn><Operation>{operation}</Operation>\
             <Manifest><Spec><Format>S3BatchOperations_CSV_20180820</Format>\
             <Fields><member>Bucket</member><member>Key</member></Fields></Spec>\
             <Location><ObjectArn>arn:aws:s3:::bucket/m.csv</ObjectArn><ETag>abc</ETag></Location></Manifest>\
             <Report><Enabled>true</Enabled><Bucket>arn:aws:s3:::bucket</Bucket><Prefix>r</Prefix>\
             <Format>Report_CSV_20180820</Format><ReportScope>AllTasks</ReportScope></Report></CreateJobRequest>"
        )
    };
    let operations = [
        "<S3PutObjectCopy><TargetResource>arn:aws:s3:::copy</TargetResource><TargetKeyPrefix>p</TargetKeyPrefix></S3PutObjectCopy>",
        "<S3PutObjectTagging><TagSet><member><Key>k</Key><Value>v</Value></member></TagSet></S3PutObjectTagging>",
        "<S3PutObjectLegalHold><LegalHold><Status>ON</Status></LegalHold></S3PutObjectLegalHold>",
    ];
    let manifests = ["bucket,a+b%2C,null\r\n\"bucket\",\"-\"\"ü\",v1\n", "\u{feff}Key; Bucket\nk; bucket\n"];
    operations.map(job).into_iter().chain(manifests.map(str::to_owned)).map(String::into_bytes).collect()
}

/// Reads `data` as each of them.
pub fn run(data: &[u8]) {
    let _ = job_tags(data);
    if let Ok(job) = JobSpec::parse(data) {
        JobSpec::from_stored(data).expect("a job that was accepted can be run");
        job.manifest.read(&(0..=9)).expect("its manifest can be asked for");
        let _ = job.task.request(&rows(b"bucket,key", 1).expect("a row")[0]);
    }
    let whole = rows(data, usize::MAX);
    assert_eq!(rows(data, 1 + data.len() % 7), whole, "cuts do not matter");
    for row in whole.unwrap_or_default() {
        let line = report_line(&row, TaskStatus::Failed, 404, "NoSuchKey", &row.key);
        let read = FailedTask::parse(line.trim_end_matches(['\r', '\n']));
        assert_eq!(read.map(|task| task.code).as_deref(), Some("NoSuchKey"), "{line:?}");
    }
    let text = String::from_utf8_lossy(data);
    let _ = FailedTask::parse(&text);
    if let Ok(local) = LocalManifest::parse(&text) {
        let rows = rows(local.text.as_bytes(), usize::MAX).expect("a job reads what the command uploads");
        assert_eq!(rows.len(), local.text.lines().count());
    }
}

fn rows(manifest: &[u8], piece_bytes: usize) -> Result<Vec<Row>, String> {
    let (mut parser, mut rows) = (ManifestParser::new(None), Vec::new());
    for piece in manifest.chunks(piece_bytes) {
        rows.extend(parser.feed(piece)?);
    }
    rows.extend(parser.finish()?);
    Ok(rows)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_seeds_are_jobs_and_manifests() {
        let seeds = seeds();
        seeds[..3].iter().for_each(|seed| drop(JobSpec::parse(seed).unwrap()));
        assert_eq!(rows(&seeds[3], 1).unwrap().len(), 2);
        assert_eq!(LocalManifest::parse(&String::from_utf8_lossy(&seeds[4])).unwrap().text, "bucket,k\n");
    }
}
