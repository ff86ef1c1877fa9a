//! Everything that a client can see of a server, to be compared with what an earlier release showed.

use aws_sdk_s3::Client;
use aws_sdk_s3::operation::get_object::GetObjectOutput;
use aws_sdk_s3::primitives::DateTime;
use aws_sdk_s3::types::ChecksumMode;
use serde_json::{Map, Value, json};
use sha2::{Digest as _, Sha256};
use time::OffsetDateTime;

/// Rows of a page of versions: few, so that there are several pages.
const PAGE_ROWS: i32 = 7;

/// All buckets with their versions, bytes included, and uploads.
///
/// # Panics
/// If something can't be read.
pub async fn seen(client: &Client) -> Value {
    let buckets = client.list_buckets().send().await.expect("ListBuckets");
    let mut seen = Map::new();
    for bucket in buckets.buckets() {
        let name = bucket.name().expect("Name");
        let versioning = client.get_bucket_versioning().bucket(name).send().await.expect("its versioning");
        let live = client.list_objects_v2().bucket(name).send().await.expect("ListObjectsV2");
        let shown = json!({
            "created": date(bucket.creation_date()),
            "versioning": versioning.status().map(aws_sdk_s3::types::BucketVersioningStatus::as_str),
            "live": live.contents().iter().map(|object| object.key()).collect::<Vec<_>>(),
            "versions": versions(client, name).await,
            "uploads": uploads(client, name).await,
        });
        seen.insert(name.to_owned(), shown);
    }
    Value::Object(seen)
}

/// What was there and is not, or is different. What was added is no loss.
pub fn lost(was: &Value, now: &Value) -> Vec<String> {
    let mut lost = Vec::new();
    compare(was, now, "", &mut lost);
    lost
}

fn compare(was: &Value, now: &Value, place: &str, lost: &mut Vec<String>) {
    match (was, now) {
        (Value::Object(was), Value::Object(now)) => {
            for (name, value) in was {
                compare(value, now.get(name).unwrap_or(&Value::Null), &format!("{place}/{name}"), lost);
            }
        }
        (Value::Array(was), Value::Array(now)) if was.len() == now.len() => {
            for (index, (was, now)) in was.iter().zip(now).enumerate() {
                compare(was, now, &format!("{place}[{index}]"), lost);
            }
        }
        _ if was == now => {}
        _ => lost.push(format!("{place}: was {was}, is {now}")),
    }
}

/// The rows of ListObjectVersions, each with what GetObject says, by key, date and id.
async fn versions(client: &Client, bucket: &str) -> Vec<Value> {
    let mut rows = Vec::new();
    let (mut key, mut version) = (None, None);
    loop {
        let call = client.list_object_versions().bucket(bucket).max_keys(PAGE_ROWS);
        let page = call.set_key_marker(key).set_version_id_marker(version).send().await;
        let page = page.expect("ListObjectVersions");
        for marker in page.delete_markers() {
            let (date, latest) = (date(marker.last_modified()), marker.is_latest());
            let (key, id) = (marker.key(), marker.version_id());
            rows.push(
                json!({ "kind": "DeleteMarkers", "key": key, "id": id, "latest": latest, "date": date }),
            );
        }
        for row in page.versions() {
            let (date, latest) = (date(row.last_modified()), row.is_latest());
            let (key, id) = (row.key().expect("Key"), row.version_id().expect("VersionId"));
            let mut shown = object(client, bucket, key, id).await;
            let listed = json!({ "kind": "Versions", "key": key, "id": id, "latest": latest, "date": date });
            shown.extend(listed.as_object().cloned().unwrap_or_default());
            rows.push(Value::Object(shown));
        }
        (key, version) = (page.next_key_marker, page.next_version_id_marker);
        if page.is_truncated != Some(true) {
            break;
        }
    }
    let text = |row: &Value, name: &str| row[name].as_str().unwrap_or_default().to_owned();
    rows.sort_by_cached_key(|row| ["key", "date", "id"].map(|name| text(row, name)));
    rows
}

async fn object(client: &Client, bucket: &str, key: &str, id: &str) -> Map<String, Value> {
    let call = client.get_object().bucket(bucket).key(key).version_id(id);
    let got = call.checksum_mode(ChecksumMode::Enabled).send().await;
    let mut got = got.unwrap_or_else(|error| panic!("{bucket}/{key} version {id}: {error:?}"));
    let body = std::mem::take(&mut got.body).collect().await.expect("the whole body").to_vec();
    let mut shown = headers(&got);
    shown.insert("sha256".to_owned(), hex::encode(Sha256::digest(&body)).into());
    shown
}

/// What GetObject says beside the bytes, under the names that other SDKs have for it.
fn headers(got: &GetObjectOutput) -> Map<String, Value> {
    let shown = json!({
        "ETag": got.e_tag(),
        "ContentLength": got.content_length(),
        "ContentType": got.content_type(),
        "ContentEncoding": got.content_encoding(),
        "ContentDisposition": got.content_disposition(),
        "ContentLanguage": got.content_language(),
        "CacheControl": got.cache_control(),
        "ExpiresString": got.expires_string(),
        "Metadata": got.metadata(),
        "VersionId": got.version_id(),
        "ChecksumCRC32": got.checksum_crc32(),
        "ChecksumCRC64NVME": got.checksum_crc64_nvme(),
        "ChecksumSHA256": got.checksum_sha256(),
        "ChecksumType": got.checksum_type().map(aws_sdk_s3::types::ChecksumType::as_str),
        "PartsCount": got.parts_count(),
        "ServerSideEncryption": got.server_side_encryption().map(aws_sdk_s3::types::ServerSideEncryption::as_str),
    });
    shown.as_object().cloned().unwrap_or_default()
}

async fn uploads(client: &Client, bucket: &str) -> Vec<Value> {
    let listed = client.list_multipart_uploads().bucket(bucket).send().await.expect("ListMultipartUploads");
    let mut uploads = Vec::new();
    for upload in listed.uploads() {
        let (key, id) = (upload.key().expect("Key"), upload.upload_id().expect("UploadId"));
        let listed =
            client.list_parts().bucket(bucket).key(key).upload_id(id).send().await.expect("ListParts");
        let parts = listed.parts().iter().map(|part| json!([part.part_number(), part.size(), part.e_tag()]));
        uploads.push(json!({ "key": key, "id": id, "parts": parts.collect::<Vec<_>>() }));
    }
    uploads
}

/// As Python writes dates: with a fraction only if there is one.
fn date(date: Option<&DateTime>) -> String {
    let nanos = date.expect("it has a date").as_nanos();
    let date = OffsetDateTime::from_unix_timestamp_nanos(nanos).expect("a date of our time");
    let (day, time) = (date.date(), date.time());
    let (hour, minute, second, micros) = time.as_hms_micro();
    let fraction = if micros == 0 { String::new() } else { format!(".{micros:06}") };
    format!("{day}T{hour:02}:{minute:02}:{second:02}{fraction}+00:00")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_what_is_gone_or_different_is_lost() {
        let was = json!({ "b": { "live": ["x", "y"], "size": 3 } });
        for (now, expected) in [
            (json!({ "b": { "live": ["x", "y"], "size": 3, "new": 1 }, "more": {} }), None),
            (json!({ "b": { "live": ["x", "z"], "size": 3 } }), Some("/b/live[1]: was \"y\", is \"z\"")),
            (json!({ "b": { "live": ["x"], "size": 3 } }), Some("/b/live: was [\"x\",\"y\"], is [\"x\"]")),
            (json!({ "b": { "live": ["x", "y"] } }), Some("/b/size: was 3, is null")),
        ] {
            assert_eq!(lost(&was, &now), expected.into_iter().collect::<Vec<_>>());
        }
        assert_eq!(lost(&was, &json!({})).len(), 1);
    }

    #[test]
    fn dates_are_written_as_they_were_kept() {
        let written = |millis| date(Some(&DateTime::from_millis(millis)));
        assert_eq!(written(1_797_764_149_875), "2026-12-20T10:55:49.875000+00:00");
        assert_eq!(written(1_797_764_149_000), "2026-12-20T10:55:49+00:00");
    }
}
