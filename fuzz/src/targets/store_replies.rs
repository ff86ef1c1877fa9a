//! The lists and errors that another store sends to Esker's client.

use esker_client::Refusal;
use esker_s3::xml::read;
use http::{HeaderMap, StatusCode};

/// A list of each kind, and errors in XML and JSON.
pub fn seeds() -> Vec<Vec<u8>> {
    let entry = "<Key>a%20b</Key><LastModified>2030-01-02T03:04:05.678Z</LastModified><Size>5</Size><ETag>\"a\"</ETag>";
    let version = format!("{entry}<VersionId>null</VersionId><IsLatest>true</IsLatest>");
    let page = "<EncodingType>url</EncodingType><IsTruncated>false</IsTruncated>";
    [
        format!("<ListVersionsResult>{page}<Version>{version}</Version></ListVersionsResult>"),
        format!("<ListBucketResult>{page}<Contents>{entry}</Contents></ListBucketResult>"),
        format!(
            "<ListMultipartUploadsResult>{page}<Upload><Key>k</Key><UploadId>u</UploadId>\
             <Initiated>2030-01-02T03:04:05Z</Initiated></Upload></ListMultipartUploadsResult>"
        ),
        "<DeleteResult><Error><Key>k</Key><Code>AccessDenied</Code></Error></DeleteResult>".to_owned(),
        "<Error><Code>SlowDown</Code><Message>Later.</Message></Error>".to_owned(),
        r#"{"code":"SlowDown","message":"Later."}"#.to_owned(),
    ]
    .map(String::into_bytes)
    .to_vec()
}

/// Reads `data` as each kind of reply.
pub fn run(data: &[u8]) {
    let _ = (read::versions(data), read::objects(data), read::uploads(data));
    let _ = (read::upload_id(data), read::delete_failures(data), read::location_constraint(data));
    let shown = Refusal::parse(StatusCode::SERVICE_UNAVAILABLE, &HeaderMap::new(), data).to_string();
    assert!(!shown.contains(['\x1b', '\u{9b}', '\r']), "a store can't steer the terminal: {shown:?}");
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_first_seeds_are_lists() {
        let seeds = seeds();
        read::versions(&seeds[0]).unwrap();
        read::objects(&seeds[1]).unwrap();
        read::uploads(&seeds[2]).unwrap();
    }
}
