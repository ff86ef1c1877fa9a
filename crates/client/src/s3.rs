//! Calls of S3 whose requests or replies need more than a [`Request`] and a parser.

use crate::{Client, Error, Fields as _, Method, Request, StatusCode};
use bytes::Bytes;
use esker_access::Surface;
use esker_s3::S3Error;
use esker_s3::tags::Tagged;
use esker_s3::xml::{Element, Writer, is_xml, read};
use esker_types::VersionLock;
use http::header::ETAG;

const BUCKETS_PER_PAGE: usize = 1_000;

/// Whether a bucket keeps versions.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Versioning {
    /// It does.
    Enabled,
    /// It did.
    Suspended,
    /// It never has.
    Off,
}

/// A version that the server refused to delete.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Undeleted {
    /// Its key.
    pub key: String,
    /// The server's reason, not yet made safe to print.
    pub message: String,
}

/// A bucket in the list of an account's buckets.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ListedBucket {
    /// Its name.
    pub name: String,
    /// When it was created, in ISO 8601.
    pub created: String,
}

impl Client {
    /// All of the caller's buckets, read page by page.
    pub async fn buckets(&self) -> Result<Vec<ListedBucket>, Error> {
        let (mut all, mut token) = self.bucket_page(BUCKETS_PER_PAGE, None).await?;
        while token.is_some() {
            let (page, next) = self.bucket_page(BUCKETS_PER_PAGE, token.as_deref()).await?;
            if next == token {
                return Err(Error::unreadable("a list that continues where it began"));
            }
            all.extend(page);
            token = next;
        }
        Ok(all)
    }

    /// A page of buckets, which may be empty, and the token of the next page.
    pub async fn bucket_page(
        &self,
        limit: usize,
        token: Option<&str>,
    ) -> Result<(Vec<ListedBucket>, Option<String>), Error> {
        let request = Request::new(Method::GET, "/");
        let request = request.query("max-buckets", limit).query_some("continuation-token", token);
        let page = self.xml(request, "ListAllMyBucketsResult").await?;
        let next = page.optional("ContinuationToken");
        let listed = |it: &Element| {
            Some(ListedBucket { name: it.optional("Name")?, created: it.field("CreationDate").to_owned() })
        };
        Ok((page.into_child("Buckets").all("Bucket").filter_map(listed).collect(), next))
    }

    /// GetBucketVersioning.
    pub async fn versioning(&self, bucket: &str) -> Result<Versioning, Error> {
        let request = Request::bucket(Method::GET, bucket).flag("versioning");
        Ok(match self.xml(request, "VersioningConfiguration").await?.field("Status") {
            "Enabled" => Versioning::Enabled,
            "Suspended" => Versioning::Suspended,
            _ => Versioning::Off,
        })
    }

    /// PutBucketVersioning, with the status `Enabled` or `Suspended`.
    pub async fn set_versioning(&self, bucket: &str, status: &str) -> Result<(), Error> {
        let document = Writer::document("VersioningConfiguration", None, |w| w.text("Status", status));
        self.configure(bucket, "versioning", Some(document)).await
    }

    /// A configuration of a bucket, such as its `policy`; `None` if it has none.
    pub async fn configuration(&self, bucket: &str, name: &str) -> Result<Option<String>, Error> {
        let reply = self.find(Request::bucket(Method::GET, bucket).flag(name)).await?;
        Ok(reply.map(|reply| String::from_utf8_lossy(reply.body()).into_owned()))
    }

    /// A configuration of a bucket that is an XML document with this root; an empty element if it has none.
    pub async fn xml_configuration(&self, bucket: &str, name: &str, root: &str) -> Result<Element, Error> {
        let Some(text) = self.configuration(bucket, name).await? else { return Ok(Element::default()) };
        Element::parse_reply(text.as_bytes(), root).map_err(|_| Error::unreadable(&text))
    }

    /// Sets a configuration of a bucket, or deletes it.
    pub async fn configure(&self, bucket: &str, name: &str, document: Option<String>) -> Result<(), Error> {
        let request = match document {
            Some(document) => Request::bucket(Method::PUT, bucket).checked_body(document),
            None => Request::bucket(Method::DELETE, bucket),
        };
        self.send(request.flag(name)).await.map(drop)
    }

    /// As [`send`](Client::send), but 404 is `None` unless the bucket is what is missing.
    pub async fn find(&self, request: Request) -> Result<Option<http::Response<Bytes>>, Error> {
        match self.send(request).await {
            Err(error) if error.status() == Some(StatusCode::NOT_FOUND) && !error.is("NoSuchBucket") => {
                Ok(None)
            }
            reply => reply.map(Some),
        }
    }

    /// PutObject. A reply without an ETag is an error: whatever sent it has stored nothing.
    pub async fn put_object(&self, bucket: &str, key: &str, bytes: Bytes) -> Result<(), Error> {
        let reply = self.send(Request::object(Method::PUT, bucket, key).checked_body(bytes)).await?;
        match reply.headers().contains_key(ETAG) {
            true => Ok(()),
            false => {
                Err(Error::unreadable([b"PUT was answered without an ETag ", &reply.body()[..]].concat()))
            }
        }
    }

    /// Deletes up to 1,000 versions for good, each given as key and id. Returns those that the server refused.
    /// Esker also obeys a Deny of `s3:DeleteObject` here, as its job for emptying does.
    pub async fn delete_versions(
        &self,
        bucket: &str,
        versions: &[(String, String)],
    ) -> Result<Vec<Undeleted>, Error> {
        let (named, unnameable): (Vec<_>, Vec<_>) = versions.iter().partition(|(key, _)| is_xml(key));
        let mut refused = Vec::new();
        if !named.is_empty() {
            let document = Writer::document("Delete", None, |w| {
                w.plain("Quiet", true);
                for (key, id) in &named {
                    w.element("Object", |w| {
                        w.text("Key", key);
                        w.text("VersionId", id);
                    });
                }
            });
            let request = Request::bucket(Method::POST, bucket)
                .flag("delete")
                .header(Surface::TOOL_HEADER, "1")
                .checked_body(document);
            for error in self.xml(request.repeatable(), "DeleteResult").await?.all("Error") {
                let [key, message] = ["Key", "Message"].map(|name| error.field(name).to_owned());
                refused.push(Undeleted { key, message });
            }
        }
        // No XML document can name these keys.
        for (key, id) in unnameable {
            let request = Request::object(Method::DELETE, bucket, key).query("versionId", id);
            match self.send(request.header(Surface::TOOL_HEADER, "1")).await {
                Err(Error::Refused(refusal)) => {
                    refused.push(Undeleted { key: key.clone(), message: refusal.message });
                }
                deleted => drop(deleted?),
            }
        }
        Ok(refused)
    }

    /// The tags of a version; none if it no longer exists.
    pub async fn version_tags(
        &self,
        bucket: &str,
        key: &str,
        id: &str,
    ) -> Result<Vec<(String, String)>, Error> {
        let tags = self.of_version((bucket, key, id), "tagging", |body| read::tagging(body, Tagged::Object));
        Ok(tags.await?.map(|tags| tags.tags().to_vec()).unwrap_or_default())
    }

    /// The retention and legal hold of a version in a bucket with Object Lock.
    pub async fn version_lock(&self, bucket: &str, key: &str, id: &str) -> Result<VersionLock, Error> {
        Ok(VersionLock {
            retention: self.of_version((bucket, key, id), "retention", read::retention).await?.flatten(),
            legal_hold: self.of_version((bucket, key, id), "legal-hold", read::legal_hold).await?,
        })
    }

    async fn of_version<T>(
        &self,
        (bucket, key, id): (&str, &str, &str),
        name: &str,
        parse: fn(&[u8]) -> Result<T, S3Error>,
    ) -> Result<Option<T>, Error> {
        let reply =
            self.find(Request::object(Method::GET, bucket, key).flag(name).query("versionId", id)).await?;
        reply.map(|reply| parse(reply.body()).map_err(|_| Error::unreadable(reply.body()))).transpose()
    }
}
