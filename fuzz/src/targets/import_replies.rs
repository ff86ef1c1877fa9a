//! What an import reads from another store: the pages of its list, and then the headers and documents of one version.
//!
//! The input is the kind of store, and then its replies in the order of the requests. Each reply follows a line `==`, and has a
//! status, headers, an empty line and a body.

use crate::runtime::block_on;
use bytes::Bytes;
use esker_client::source::{
    KeyVersions, Parts, S3Bucket, SourceBucket as _, SourceError, SourceKey, SourceVersion,
};
use esker_client::{Body, Client, Policy, Transport, TransportError};
use esker_s3::printable::is_hidden;
use futures::future::{self, BoxFuture};
use futures::{StreamExt as _, TryStreamExt as _};
use http::{Request, Response};
use std::collections::{BTreeSet, VecDeque};
use std::sync::{Arc, Mutex};
use std::time::Duration;

const SEPARATOR: &str = "\n==\n";

/// MinIO with metadata in its list, Amazon S3 with a multipart object, SeaweedFS, and a store without versions.
pub fn seeds() -> Vec<Vec<u8>> {
    let (md5, until) = ("5d41402abc4b2a76b9719d911017c592", "2030-01-02T03:04:05Z");
    let multipart = format!("{md5}-2");
    let entry = |key: &str, etag: &str| {
        format!("<Key>{key}</Key><LastModified>{until}</LastModified><Size>5</Size><ETag>\"{etag}\"</ETag>")
    };
    let version = |key: &str, id: &str, etag: &str, rest: &str| {
        format!("<Version>{}<VersionId>{id}</VersionId>{rest}</Version>", entry(key, etag))
    };
    let xml = |root: &str, inner: &str| format!("200\n\n<{root}>{inner}</{root}>");
    let page = |entries: &[&str]| {
        xml("ListVersionsResult", &format!("<EncodingType>url</EncodingType>{}", entries.concat()))
    };
    let (older, last) = ("<IsLatest>false</IsLatest>", "<IsTruncated>false</IsTruncated>");
    let more = "<IsTruncated>true</IsTruncated><NextKeyMarker>b</NextKeyMarker><NextVersionIdMarker>2</NextVersionIdMarker>";
    let metadata = format!(
        "<UserTags>k=v&amp;a=b+c</UserTags><UserMetadata><X-Amz-Object-Lock-Mode>governance</X-Amz-Object-Lock-Mode>\
         <X-Amz-Object-Lock-Retain-Until-Date>{until}</X-Amz-Object-Lock-Retain-Until-Date></UserMetadata>"
    );
    let marker = version("b", "2", "", "").replace("Version>", "DeleteMarker>");
    let object = |etag: &str| {
        format!(
            "200\netag=\"{etag}\"\ncontent-length=5\nx-amz-meta-a=b\nx-amz-checksum-crc32=NhCmhg==\n\
             x-amz-server-side-encryption=AES256\nx-amz-tagging-count=1\nx-amz-website-redirect-location=/a\n\nhello"
        )
    };
    let attachments = [
        xml("Tagging", "<TagSet><Tag><Key>k</Key><Value>v</Value></Tag></TagSet>"),
        xml("Retention", &format!("<Mode>COMPLIANCE</Mode><RetainUntilDate>{until}</RetainUntilDate>")),
        "404\n\n<Error><Code>NoSuchObjectLockConfiguration</Code></Error>".to_owned(),
    ]
    .join(SEPARATOR);
    let parts = "<ObjectParts><Part><Size>3</Size></Part><Part><Size>2</Size></Part></ObjectParts>";
    let (first, null) = (version("a+%C3%BC", "1", md5, &metadata), version("b", "null", md5, older));
    let scripts: [&[&str]; 4] = [
        &["MinIO", &page(&[more, &first, &marker]), &page(&[last, &null]), &object(md5), &attachments],
        &[
            "AmazonS3",
            &page(&[last, &version("a", "2", &multipart, ""), &version("a", "1", md5, older)]),
            &object(&multipart),
            &attachments,
            &xml("GetObjectAttributesResponse", parts),
            &xml("ListObjectAnnotationsOutput", "<Annotations><AnnotationEntry/></Annotations>"),
        ],
        &[
            "SeaweedFS",
            &page(&[more, &version("a", "1", md5, ""), &version("b/c", "2", md5, "")]),
            &page(&[last, &version("b/c", "2", md5, ""), &version("b/c", "null", "chunks", "")]),
            &format!("200\netag={md5}\n\n"),
            &object(md5),
            &attachments,
        ],
        &[
            "Unversioned",
            &xml("ListBucketResult", &format!("{last}<Contents>{}</Contents>", entry("a", md5))),
            &object(md5),
            &attachments,
        ],
    ];
    scripts.map(|script| script.join(SEPARATOR).into_bytes()).to_vec()
}

/// Walks the bucket, and reads its first version.
pub fn run(data: &[u8]) {
    if let Err(error) = block_on(import(&String::from_utf8_lossy(data))) {
        let shown = error.to_string();
        assert!(!shown.contains(is_hidden), "a store can't steer the terminal: {shown:?}");
    }
}

/// Returns how many keys the bucket has.
async fn import(script: &str) -> Result<usize, SourceError> {
    let mut sections = script.split(SEPARATOR);
    let kind = sections.next().unwrap_or_default().to_owned();
    let store = Arc::new(Script { kind, replies: Mutex::default() });
    let client = Client::over(store.clone()).with_policy(Policy::once(Duration::from_secs(60)));
    let bucket = S3Bucket::connect(client, "bucket").await?;
    *store.replies.lock().expect("no holder panics") = Some(sections.map(str::to_owned).collect());

    let (mut stream, mut keys) = (bucket.keys(None), Vec::<(String, Vec<SourceVersion>)>::new());
    while let Some(SourceKey { key, versions, .. }) = stream.try_next().await? {
        assert!(keys.last().is_none_or(|(last, _)| *last < key), "{key:?} is out of order");
        let KeyVersions::Listed(versions) = versions else { panic!("{key:?} is {versions:?}") };
        let ids: BTreeSet<&str> = versions.iter().map(|version| version.id.as_str()).collect();
        assert!(!ids.is_empty() && !ids.contains("") && ids.len() == versions.len(), "{versions:?}");
        keys.push((key, versions));
    }
    let mut all = keys.iter().flat_map(|(key, versions)| versions.iter().map(move |version| (key, version)));
    if let Some((key, version)) = all.find(|(_, version)| !version.is_delete_marker) {
        read(&bucket, key, version).await?;
    }
    Ok(keys.len())
}

async fn read(bucket: &S3Bucket, key: &str, version: &SourceVersion) -> Result<(), SourceError> {
    let (description, mut data) = bucket.open(key, version).await?;
    assert!(description.attachments.tags.is_sorted());
    if let Parts::Sizes(sizes) = description.parts {
        assert_eq!(sizes.iter().sum::<u64>(), version.size);
    }
    let mut length = 0;
    while let Some(bytes) = data.next().await {
        length += bytes?.len() as u64;
    }
    assert_eq!(length, version.size, "data of another length ends with an error");
    Ok(())
}

/// A store that answers from a script.
struct Script {
    kind: String,
    /// None while the client connects. Those replies are fixed, so that damage is spent on the others.
    replies: Mutex<Option<VecDeque<String>>>,
}

impl Script {
    fn introduction(&self, query: &str) -> String {
        let body = match query.split('&').next() {
            Some("versions") if self.kind == "Unversioned" => "<ListBucketResult/>",
            Some("versions") => "<ListVersionsResult><EncodingType>url</EncodingType></ListVersionsResult>",
            Some("object-lock") => "<ObjectLockConfiguration><Rule/></ObjectLockConfiguration>",
            _ => "",
        };
        format!("200\nserver={}\n\n{body}", self.kind)
    }
}

impl Transport for Script {
    fn send(&self, request: Request<Body>) -> BoxFuture<'static, Result<Response<Body>, TransportError>> {
        let text = match &mut *self.replies.lock().expect("no holder panics") {
            Some(replies) => replies.pop_front(),
            None => Some(self.introduction(request.uri().query().unwrap_or_default())),
        };
        let reply = text.as_deref().and_then(reply);
        Box::pin(future::ready(reply.ok_or_else(|| TransportError::Permanent("no reply".to_owned()))))
    }
}

/// Headers are written as `name=value`, because that is where the driver looks for values to change.
fn reply(text: &str) -> Option<Response<Body>> {
    let (head, body) = text.split_once("\n\n")?;
    let mut lines = head.lines();
    let mut reply = Response::builder().status(lines.next()?);
    for (name, value) in lines.filter_map(|line| line.split_once('=')) {
        reply = reply.header(name, value);
    }
    reply.body(Bytes::from(body.to_owned()).into()).ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_seeds_are_read_to_their_end() {
        let keys = |seed: &Vec<u8>| block_on(import(&String::from_utf8_lossy(seed)));
        assert_eq!(seeds().iter().map(keys).collect::<Vec<_>>(), [2, 1, 2, 1].map(Ok));
    }
}
