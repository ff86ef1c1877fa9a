//! The requests of `esker batch`.

use crate::iam::{IamError, client};
use crate::profile::Reach;
use crate::s3_client::S3Client;
use esker_s3::auth::Service;
use esker_s3::batch::JOBS;
use esker_s3::encoding::{encode, encode_path};
use esker_s3::xml::Element;
use http_body_util::Full;
use hyper::body::Bytes;
use hyper::header::CONTENT_TYPE;
use hyper::http::request::Builder;
use hyper::{Method, Request};
use std::time::Duration;

/// Long enough to upload a manifest.
const TIMEOUT: Duration = Duration::from_secs(60);

/// The jobs of the account whose keys sign.
pub(super) struct Control {
    client: S3Client,
    pub(super) account: String,
}

impl Control {
    pub(super) async fn connect(reach: Reach) -> Result<Control, IamError> {
        let client = client(reach)?;
        let request = Request::post("/").header(CONTENT_TYPE, "application/x-www-form-urlencoded");
        let reply =
            send(&client, Service::Sts, request, "Action=GetCallerIdentity&Version=2011-06-15".into())
                .await?;
        let account =
            text(&parse(&reply, "GetCallerIdentityResponse")?, "GetCallerIdentityResult/Account").to_owned();
        Ok(Control { client, account })
    }

    /// Makes a call of S3 Control, whose reply has this root.
    pub(super) async fn call(
        &self,
        method: Method,
        path: &str,
        body: String,
        root: &str,
    ) -> Result<Element, IamError> {
        let request = Request::builder().method(method).uri(format!("{JOBS}{path}"));
        let request = request.header("x-amz-account-id", &self.account);
        parse(&send(&self.client, Service::S3, request, body.into()).await?, root)
    }

    pub(super) async fn describe(&self, job: &str) -> Result<Element, IamError> {
        let mut reply =
            self.call(Method::GET, &format!("/{}", encode(job)), String::new(), "DescribeJobResult").await?;
        reply.children.pop().ok_or_else(|| IamError::Unreadable("no job".to_owned()))
    }

    pub(super) async fn upload(&self, bucket: &str, key: &str, body: Bytes) -> Result<(), IamError> {
        let request = Request::put(encode_path(&format!("/{bucket}/{key}")));
        send(&self.client, Service::S3, request, body).await.map(drop)
    }

    pub(super) async fn etag(&self, bucket: &str, key: &str) -> Result<String, IamError> {
        let request = Request::get(format!("/{}/{}?attributes", encode(bucket), encode_path(key)));
        let request = request.header("x-amz-object-attributes", "ETag");
        let reply = send(&self.client, Service::S3, request, Bytes::new()).await?;
        Ok(text(&parse(&reply, "GetObjectAttributesResponse")?, "ETag").to_owned())
    }
}

async fn send(
    client: &S3Client,
    service: Service,
    request: Builder,
    body: Bytes,
) -> Result<String, IamError> {
    let answer = client.send(request.body(Full::new(body)), service, TIMEOUT).await;
    let (status, reply) = answer.map_err(|why| IamError::Unreachable { endpoint: client.endpoint(), why })?;
    if status.is_success() {
        return Ok(reply);
    }
    let root = parse(&reply, "ErrorResponse").or_else(|_| parse(&reply, "Error"))?;
    Err(IamError::refused(find(&root, "Error").unwrap_or(&root)))
}

fn parse(reply: &str, root: &str) -> Result<Element, IamError> {
    Element::parse_reply(reply.as_bytes(), root)
        .map_err(|_| IamError::Unreadable(reply.chars().take(200).collect()))
}

fn find<'a>(root: &'a Element, path: &str) -> Option<&'a Element> {
    path.split('/').try_fold(root, |parent, name| parent.children.iter().find(|child| child.name == name))
}

/// The text at a path such as `Report/Bucket`; empty if there is none.
pub(super) fn text<'a>(root: &'a Element, path: &str) -> &'a str {
    find(root, path).map_or("", |found| &found.text)
}

/// The elements in the one at a path.
pub(super) fn children<'a>(root: &'a Element, path: &str) -> &'a [Element] {
    find(root, path).map_or(&[], |found| &found.children)
}
