//! Signed requests in bulk: connections are reused, and failures that may pass are retried.

use esker_backup::FILE_BYTES_MAX;
use esker_cli::s3_client::{AnyError, S3Client, element};
use esker_s3::auth::Service;
use esker_s3::checksum::{ChecksumState, to_text};
use esker_types::ChecksumAlgorithm;
use http_body_util::{BodyExt as _, Full, Limited};
use hyper::body::{Bytes, Incoming};
use hyper::client::conn::http1::{self, SendRequest};
use hyper::{Method, Request, Response, StatusCode};
use hyper_util::rt::TokioIo;
use std::time::Duration;
use tokio::sync::Mutex;
use tokio::time::{sleep, timeout};

/// For one request. Eight blobs share the line, so this asks for about 2 Mbit/s.
pub(super) const TIMEOUT: Duration = Duration::from_secs(300);
/// The pause before each retry. Together they outlast an election or a node's restart.
const PAUSES_MILLIS: [u64; 6] = [100, 500, 1_000, 2_000, 8_000, 20_000];

type Connection = SendRequest<Full<Bytes>>;

pub(super) struct Http {
    client: S3Client,
    /// None until the endpoint has answered. Until then nothing is retried, so that a wrong address fails at once.
    idle: Mutex<Option<Vec<Connection>>>,
}

impl Http {
    pub(super) fn new(client: S3Client) -> Http {
        Http { client, idle: Mutex::default() }
    }

    /// Makes a request that may be repeated, and reads the whole reply.
    pub(super) async fn call(
        &self,
        method: Method,
        path: &str,
        body: Bytes,
    ) -> Result<Response<Bytes>, String> {
        let mut pauses = PAUSES_MILLIS.into_iter();
        loop {
            let result = self.in_time(self.exchange(method.clone(), path, body.clone())).await;
            let may_pass = match &result {
                Ok(reply) => matches!(reply.status().as_u16(), 408 | 429 | 500 | 502..=504),
                // The other idle connections are probably broken, too.
                Err(_) => self.idle.lock().await.as_mut().map(Vec::clear).is_some(),
            };
            match pauses.next() {
                Some(pause) if may_pass => sleep(Duration::from_millis(pause)).await,
                _ => return result,
            }
        }
    }

    /// Begins to download a reply of any length.
    pub(super) async fn download(&self, path: &str) -> Result<Incoming, String> {
        let (_, reply) = self.in_time(self.send(Method::GET, path, Bytes::new())).await?;
        if reply.status() == StatusCode::OK {
            return Ok(reply.into_body());
        }
        Err(self.refusal(&self.in_time(collect(reply)).await?))
    }

    /// The reply if it is a success, or else what it says.
    pub(super) fn success(&self, reply: Response<Bytes>) -> Result<Response<Bytes>, String> {
        if reply.status() == StatusCode::OK { Ok(reply) } else { Err(self.refusal(&reply)) }
    }

    fn refusal(&self, reply: &Response<Bytes>) -> String {
        let text = String::from_utf8_lossy(reply.body());
        let message = element(&text, "Message").map(|message| format!(": {message}")).unwrap_or_default();
        format!("{} answers {}{message}", self.client.endpoint(), reply.status())
    }

    async fn in_time<T>(&self, work: impl Future<Output = Result<T, AnyError>>) -> Result<T, String> {
        let result = timeout(TIMEOUT, work).await.unwrap_or_else(|_| Err("no answer in time".into()));
        result.map_err(|error| format!("{}: {error}", self.client.endpoint()))
    }

    async fn exchange(&self, method: Method, path: &str, body: Bytes) -> Result<Response<Bytes>, AnyError> {
        let (connection, reply) = self.send(method, path, body).await?;
        let reply = collect(reply).await?;
        self.idle.lock().await.get_or_insert_default().push(connection);
        Ok(reply)
    }

    async fn send(
        &self,
        method: Method,
        path: &str,
        body: Bytes,
    ) -> Result<(Connection, Response<Incoming>), AnyError> {
        let mut request = Request::builder().method(method).uri(path);
        if !body.is_empty() {
            // Buckets with Object Lock insist on a checksum.
            let checksum = ChecksumState::of(ChecksumAlgorithm::Crc32, &body);
            request = request.header("x-amz-checksum-crc32", to_text(&checksum));
        }
        let request = request.body(Full::new(body))?;
        let request = self.client.signed(request, Service::S3).await?;
        let mut connection = self.connection().await?;
        let reply = connection.send_request(request).await?;
        Ok((connection, reply))
    }

    async fn connection(&self) -> Result<Connection, AnyError> {
        let idle = self.idle.lock().await.as_mut().and_then(Vec::pop);
        if let Some(mut connection) = idle
            && connection.ready().await.is_ok()
        {
            return Ok(connection);
        }
        let stream = self.client.connect().await?;
        let (connection, driver) = http1::handshake(TokioIo::new(stream)).await?;
        // It ends with the connection, and its errors reach the request that is under way.
        tokio::spawn(async move { drop(driver.await) });
        Ok(connection)
    }
}

async fn collect(reply: Response<Incoming>) -> Result<Response<Bytes>, AnyError> {
    let (head, body) = reply.into_parts();
    Ok(Response::from_parts(head, Limited::new(body, FILE_BYTES_MAX).collect().await?.to_bytes()))
}
