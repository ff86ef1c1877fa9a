//! A repository in a bucket of any S3 endpoint.

use super::http::Http;
use async_trait::async_trait;
use esker_backup::{Error, Store};
use esker_cli::s3_client::element;
use esker_s3::encoding::{encode, encode_path};
use hyper::body::Bytes;
use hyper::header::CONTENT_LENGTH;
use hyper::{Method, Response, StatusCode};

pub(super) struct BucketStore {
    pub(super) http: Http,
    pub(super) bucket: String,
    /// Empty, or ends with a slash.
    pub(super) prefix: String,
}

impl BucketStore {
    fn path(&self, name: &str) -> String {
        encode_path(&format!("/{}/{}{name}", self.bucket, self.prefix))
    }

    async fn call(&self, method: Method, path: &str, body: Bytes) -> Result<Response<Bytes>, Error> {
        self.http
            .call(method, path, body)
            .await
            .and_then(|reply| self.http.success(reply))
            .map_err(Error::Store)
    }

    async fn find(&self, method: Method, name: &str) -> Result<Option<Response<Bytes>>, Error> {
        let reply = self.http.call(method, &self.path(name), Bytes::new()).await.map_err(Error::Store)?;
        let exists = reply.status() != StatusCode::NOT_FOUND;
        exists.then(|| self.http.success(reply)).transpose().map_err(Error::Store)
    }
}

#[async_trait]
impl Store for BucketStore {
    async fn put(&self, name: &str, file: Bytes) -> Result<(), Error> {
        self.call(Method::PUT, &self.path(name), file).await.map(drop)
    }

    /// S3 acknowledges only what is durable.
    async fn sync(&self) -> Result<(), Error> {
        Ok(())
    }

    async fn get(&self, name: &str) -> Result<Option<Bytes>, Error> {
        Ok(self.find(Method::GET, name).await?.map(Response::into_body))
    }

    async fn length(&self, name: &str) -> Result<Option<u64>, Error> {
        let reply = self.find(Method::HEAD, name).await?;
        Ok(reply.and_then(|reply| reply.headers().get(CONTENT_LENGTH)?.to_str().ok()?.parse().ok()))
    }

    async fn list(&self, folder: &str) -> Result<Vec<String>, Error> {
        let prefix = encode(&format!("{}{folder}/", self.prefix));
        let (mut names, mut resume) = (Vec::new(), String::new());
        loop {
            let path = format!("/{}?list-type=2&delimiter=%2F&prefix={prefix}{resume}", encode(&self.bucket));
            let reply = self.call(Method::GET, &path, Bytes::new()).await?;
            let page = String::from_utf8_lossy(reply.body());
            // The names of our files have nothing that XML escapes.
            let found =
                page.split("<Contents>").filter_map(|entry| element(entry, "Key")?.rsplit('/').next());
            names.extend(found.filter(|name| !name.is_empty()).map(str::to_owned));
            match (element(&page, "IsTruncated"), element(&page, "NextContinuationToken")) {
                (Some("false"), _) => return Ok(names),
                (_, Some(token)) => resume = format!("&continuation-token={}", encode(token)),
                _ => return Err(Error::Store("the endpoint's answer is not a list of objects".to_owned())),
            }
        }
    }
}
