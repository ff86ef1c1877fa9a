//! Signed requests to a node's S3 port, as operators' commands make them: one at a time, on a connection of its own.
#![expect(missing_docs, reason = "public only until `esker-client` replaces it")]

use crate::dial;
use esker_env::{Clock as _, OsDisk, SystemClock};
use esker_rpc::transport::BoxedStream;
use esker_s3::auth::{Service, Signer};
use esker_s3::checksum::{ChecksumState, to_text};
use esker_s3::request::RequestHead;
use esker_s3::times::format_amz_date;
use esker_tls::ClientTls;
use esker_types::ChecksumAlgorithm;
use http_body_util::{BodyExt as _, Full, Limited};
use hyper::body::Bytes;
use hyper::client::conn::http1;
use hyper::header::{AUTHORIZATION, CONTENT_TYPE, HOST, HeaderValue};
use hyper::{Method, Request, StatusCode, Uri};
use hyper_util::rt::TokioIo;
use sha2::{Digest as _, Sha256};
use std::path::Path;
use std::time::Duration;
use tokio::time::timeout;
use tokio_util::task::AbortOnDropHandle;

/// How long a node may take to answer: it may have to ask others.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(10);
/// How long a command may take that all nodes have to agree upon.
const COMMAND_TIMEOUT: Duration = Duration::from_secs(30);
/// A longer answer is none of a node's.
const ANSWER_BYTES_MAX: usize = 64 << 20;

/// Who signs, and for which region.
pub struct Keys {
    pub access_key: String,
    pub secret_key: String,
    /// Of temporary keys.
    pub session_token: Option<String>,
    pub region: String,
}

/// A client of one node.
pub struct S3Client {
    /// `HOST:PORT`
    authority: String,
    /// None: it is asked by HTTP.
    tls: Option<ClientTls>,
    keys: Keys,
}

pub type AnyError = Box<dyn std::error::Error + Send + Sync>;

impl S3Client {
    /// A client of the node at a URL such as `http://127.0.0.1:9000`.
    ///
    /// # Errors
    /// The URL is no node's, or nobody can be trusted at an `https://` one.
    pub fn new(url: &str, ca_file: Option<&Path>, keys: Keys) -> Result<S3Client, String> {
        let (authority, https) = authority(url).ok_or_else(|| {
            format!("AWS_ENDPOINT_URL is {url:?}, and has to be a node itself: http://HOST:PORT")
        })?;
        let tls = https.then(|| ClientTls::trusting(ca_file, &OsDisk)).transpose();
        let tls = tls.map_err(|error| error.to_string())?;
        Ok(S3Client { authority, tls, keys })
    }

    /// Who is asked, for people.
    pub fn endpoint(&self) -> String {
        let scheme = if self.tls.is_some() { "https" } else { "http" };
        format!("{scheme}://{}", self.authority)
    }

    /// Asks for a path.
    ///
    /// # Errors
    /// There is no answer in time, and why.
    pub async fn get(&self, path: &str) -> Result<(StatusCode, String), String> {
        self.request(Method::GET, path, None).await
    }

    /// Posts a command that is all in its path.
    ///
    /// # Errors
    /// There is no answer in time, and why.
    pub async fn post(&self, path: &str) -> Result<(StatusCode, String), String> {
        self.post_within(path, COMMAND_TIMEOUT).await
    }

    /// The same for a command that may take this long.
    ///
    /// # Errors
    /// There is no answer in time, and why.
    pub async fn post_within(&self, path: &str, limit: Duration) -> Result<(StatusCode, String), String> {
        self.send(Request::post(path).body(Full::default()), Service::S3, limit).await
    }

    /// Makes a request of S3, perhaps with a document.
    ///
    /// # Errors
    /// There is no answer in time, and why.
    pub async fn request(
        &self,
        method: Method,
        path: &str,
        document: Option<String>,
    ) -> Result<(StatusCode, String), String> {
        let request = Request::builder().method(method).uri(path);
        let request = match document {
            None => request.body(Full::default()),
            Some(document) => {
                let checksum = ChecksumState::of(ChecksumAlgorithm::Sha256, document.as_bytes());
                let request = request.header("x-amz-checksum-sha256", to_text(&checksum));
                request.body(Full::new(document.into()))
            }
        };
        self.send(request, Service::S3, ANSWER_TIMEOUT).await
    }

    /// Copies an object; the source may name a version.
    ///
    /// # Errors
    /// There is no answer in time, and why.
    pub async fn copy(&self, path: &str, source: &str) -> Result<(StatusCode, String), String> {
        let request = Request::put(path).header("x-amz-copy-source", source);
        self.send(request.body(Full::default()), Service::S3, ANSWER_TIMEOUT).await
    }

    /// Makes a call of IAM.
    ///
    /// # Errors
    /// There is no answer in time, and why.
    pub async fn post_form(&self, form: String) -> Result<(StatusCode, String), String> {
        let request =
            Request::post("/").header(CONTENT_TYPE, "application/x-www-form-urlencoded; charset=utf-8");
        self.send(request.body(Full::new(form.into())), Service::Iam, ANSWER_TIMEOUT).await
    }

    /// Signs and sends any request.
    pub async fn send(
        &self,
        request: hyper::http::Result<Request<Full<Bytes>>>,
        service: Service,
        limit: Duration,
    ) -> Result<(StatusCode, String), String> {
        let exchange = async {
            let request = self.signed(request?, service).await?;
            let stream = self.connect().await?;
            let (mut sender, connection) = http1::handshake(TokioIo::new(stream)).await?;
            // Its errors reach the request that is under way.
            let _driver = AbortOnDropHandle::new(tokio::spawn(async move { drop(connection.await) }));
            let response = sender.send_request(request).await?;
            let status = response.status();
            let body = Limited::new(response.into_body(), ANSWER_BYTES_MAX).collect().await?;
            Ok::<_, AnyError>((status, String::from_utf8_lossy(&body.to_bytes()).into_owned()))
        };
        let answer = timeout(limit, exchange).await.map_err(|_| "no answer in time".to_owned())?;
        answer.map_err(|error| error.to_string())
    }

    /// Opens a connection. The caller sets the deadline.
    pub async fn connect(&self) -> std::io::Result<BoxedStream> {
        dial::open(&self.authority, self.tls.as_ref()).await
    }

    /// Adds the host and the signature to a request.
    pub async fn signed(
        &self,
        mut request: Request<Full<Bytes>>,
        service: Service,
    ) -> Result<Request<Full<Bytes>>, AnyError> {
        let now = SystemClock::new().now();
        let body = request.body().clone().collect().await?.to_bytes();
        let digest: String = Sha256::digest(&body).iter().map(|byte| format!("{byte:02x}")).collect();
        let headers = request.headers_mut();
        headers.insert(HOST, HeaderValue::from_str(&self.authority)?);
        headers.insert("x-amz-date", HeaderValue::from_str(&format_amz_date(now.seconds()))?);
        headers.insert("x-amz-content-sha256", HeaderValue::from_str(&digest)?);
        if let Some(token) = &self.keys.session_token {
            headers.insert("x-amz-security-token", HeaderValue::from_str(token)?);
        }
        let Keys { access_key, secret_key, region, .. } = &self.keys;
        // IAM belongs to no region, and is signed for this one wherever the store is.
        let region = if service == Service::S3 { region } else { "us-east-1" };
        let signer = Signer::of(service, access_key, secret_key, region, now);
        let head = RequestHead::new(request.method(), request.uri(), request.headers());
        let authorization =
            signer.authorization(&head, now, &digest).map_err(|error| error.message.into_owned())?;
        request.headers_mut().insert(AUTHORIZATION, HeaderValue::from_str(&authorization)?);
        Ok(request)
    }
}

/// The text of an element of a document.
pub fn element<'a>(document: &'a str, name: &str) -> Option<&'a str> {
    let (_, rest) = document.split_once(&format!("<{name}>"))?;
    rest.split_once(&format!("</{name}>")).map(|(text, _)| text)
}

/// The `HOST:PORT` of a URL, and whether it needs TLS.
pub fn authority(url: &str) -> Option<(String, bool)> {
    let uri = url.parse::<Uri>().ok()?;
    let https = match uri.scheme_str()? {
        "http" => false,
        "https" => true,
        _ => return None,
    };
    let port = uri.port_u16().unwrap_or(if https { 443 } else { 80 });
    Some((format!("{}:{port}", uri.host()?), https))
}
