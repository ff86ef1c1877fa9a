//! Static websites (websites 2–9).
//!
//! **Architecture Invariant:** a website reads objects only by anonymous GetObject and HeadObject requests that are built here.
//! No query, signature or `x-` header of the visitor reaches them, so they can name neither a version nor a moment.

use super::{Progress, S3Service};
use crate::arrival::Arrival;
use crate::error_reply::record_error;
use crate::net::{Handler, Peer};
use crate::reply::{Reply, ReplyBody, ReplyExt as _, empty, html};
use crate::request_body::RequestBody;
use crate::request_trace;
use crate::telemetry::Meter;
use esker_s3::encoding::encode_path;
use esker_s3::request::version::embedded_version;
use esker_s3::website::{Redirect, Site, Visit, WebsiteConfiguration, key_of};
use esker_s3::xml::Writer;
use esker_s3::{ErrorCode, S3Error};
use esker_types::{BucketName, ObjectKey, WEBSITE_REDIRECT};
use hyper::body::Incoming;
use hyper::http::{HeaderName, HeaderValue, Method, Request, StatusCode, header};
use std::sync::Arc;

/// What a visit is called in metrics and logs.
const OPERATION: &str = "Website";
/// The visitor's headers that policies can ask about.
const OF_POLICIES: [&str; 3] = ["referer", "user-agent", "x-forwarded-for"];
/// Those that are about the object which the visitor asked for, and about no other.
const OF_OBJECT: [&str; 6] =
    ["if-match", "if-modified-since", "if-none-match", "if-range", "if-unmodified-since", "range"];

/// Serves a port on which every host names a website.
pub(crate) struct WebsitePort(pub(crate) Arc<S3Service>);

/// An extension of the requests on that port.
#[derive(Clone, Copy)]
struct OnWebsitePort;

impl Handler for WebsitePort {
    fn handle(
        self: Arc<Self>,
        mut request: Request<Incoming>,
        peer: Peer,
    ) -> impl Future<Output = Reply> + Send {
        request.extensions_mut().insert(OnWebsitePort);
        Arc::clone(&self.0).handle(request, peer)
    }

    fn meter(&self) -> Meter {
        self.0.meter()
    }
}

/// One visit of a bucket's website.
struct Reader<'a> {
    service: &'a S3Service,
    arrival: Arrival<'a>,
    bucket: &'a BucketName,
    body: &'a mut RequestBody,
    progress: &'a mut Progress,
}

impl S3Service {
    /// The name of the bucket, if the request is for a website. It may not be a valid one.
    pub(super) fn website_of(&self, arrival: Arrival<'_>) -> Option<String> {
        if arrival.head.extensions.get::<OnWebsitePort>().is_some() {
            return Some(self.websites.alone(arrival.request_head().host));
        }
        if self.core.settings.website_domains.is_empty() || arrival.actor().is_some() {
            return None;
        }
        self.websites.beside_s3(arrival.request_head().host, &self.hosting)
    }

    /// Answers a request for a website.
    pub(super) async fn visit(
        &self,
        arrival: Arrival<'_>,
        bucket: &str,
        body: &mut RequestBody,
        progress: &mut Progress,
    ) -> Reply {
        let bucket = BucketName::parse(bucket).ok();
        let result = match &bucket {
            Some(bucket) => Reader { service: self, arrival, bucket, body, progress }.answer().await,
            None => Err(ErrorCode::NoSuchBucket.into()),
        };
        progress.operation = OPERATION;
        request_trace::understood(OPERATION, bucket.as_ref());
        let mut reply = result.unwrap_or_else(|error| with_error(error_page(&error), &error));
        if arrival.head.method == Method::HEAD {
            *reply.body_mut() = ReplyBody::Empty;
        }
        reply
    }
}

impl Reader<'_> {
    async fn answer(&mut self) -> Result<Reply, S3Error> {
        let (core, head) = (self.arrival.core, self.arrival.request_head());
        self.service.check_size(self.arrival)?;
        if *head.method == Method::OPTIONS {
            return self.service.cors.preflight(core, Some(self.bucket), &head).await;
        }
        if !matches!(*head.method, Method::GET | Method::HEAD) {
            let message = "A website can only be read. S3 clients need the address of S3.";
            let error = S3Error::message(ErrorCode::MethodNotAllowed, message);
            return Err(error.with_header(header::ALLOW, HeaderValue::from_static("GET, HEAD")));
        }
        core.identities.await_first_look().await;
        core.identities.require_first_look().await?;
        let key = key_of(head.path)?;
        let visit =
            Visit { protocol: self.arrival.scheme.name(), host: head.host, key: &key, query: head.query };
        let bucket = core.bucket_access(self.bucket).await?;
        match bucket.website.as_ref().ok_or(ErrorCode::NoSuchWebsiteConfiguration)? {
            WebsiteConfiguration::RedirectAll { host, protocol } => redirect(&visit.moved(*protocol, host)),
            WebsiteConfiguration::Site(site) => self.serve(site, &visit).await,
        }
    }

    async fn serve(&mut self, site: &Site, visit: &Visit<'_>) -> Result<Reply, S3Error> {
        if let Some(to) = site.route(visit, None) {
            return redirect(&to);
        }
        let method = &self.arrival.head.method;
        let error = match self.page(method, &site.object(visit.key)).await {
            Ok(reply) => return Ok(reply),
            Err(error) => error,
        };
        let is_unserved = matches!(error.status(), StatusCode::FORBIDDEN | StatusCode::NOT_FOUND);
        if let Some(index) = site.index_below(visit.key).filter(|_| is_unserved) {
            match self.read(&Method::HEAD, &index, &[]).await {
                Ok(_) => return redirect(&visit.as_folder()),
                // A cache would keep a 404 that may be wrong.
                Err(error) if error.status().is_server_error() => return Err(error),
                Err(_) => {}
            }
        }
        if let Some(to) = site.route(visit, Some(error.status())) {
            return redirect(&to);
        }
        if let Some(key) = site.error.as_ref().filter(|_| error.status().is_client_error())
            && let Ok(mut page) = self.read(method, key, &[]).await
        {
            // After a 412 or 416, a client that resumes a download would take the redirect or the ETag for its object's.
            if let Some(moved) = redirect_of(&page) {
                return if is_unserved && !leads_back(&moved, visit) { Ok(moved) } else { Err(error) };
            }
            if !is_unserved {
                page.headers_mut().remove(header::ETAG);
            }
            // They would invite caches to keep the error, and clients to ask for parts of it.
            for name in [header::LAST_MODIFIED, header::ACCEPT_RANGES] {
                page.headers_mut().remove(name);
            }
            return Ok(with_error(page, &error));
        }
        Err(error)
    }

    /// The object that the visitor asked for, or its redirect, which overrides conditions and ranges (RFC 9110, 13.2.1 and 14.2).
    async fn page(&mut self, method: &Method, key: &str) -> Result<Reply, S3Error> {
        let error = match self.read(method, key, &OF_OBJECT).await {
            Ok(reply) => return Ok(redirect_of(&reply).unwrap_or(reply)),
            Err(error) => error,
        };
        if !matches!(error.status(), StatusCode::PRECONDITION_FAILED | StatusCode::RANGE_NOT_SATISFIABLE) {
            return Err(error);
        }
        // An error lacks the object's headers.
        let object = self.read(&Method::HEAD, key, &[]).await?;
        redirect_of(&object).ok_or(error)
    }

    /// Reads an object's current version as anybody could, with these of the visitor's headers.
    async fn read(&mut self, method: &Method, key: &str, headers: &[&'static str]) -> Result<Reply, S3Error> {
        // Such a key could name an old version (s3-rules 37).
        if !ObjectKey::parse(key).is_ok_and(|key| embedded_version(&key).is_none()) {
            return Err(ErrorCode::NoSuchKey.into());
        }
        let target = format!("/{}/{}", self.bucket, encode_path(key));
        // An address is under no domain, so the path names the bucket.
        let request = Request::builder().method(method).uri(target).header(header::HOST, "127.0.0.1");
        let (mut head, ()) = request.body(()).map_err(|_| ErrorCode::InvalidUri)?.into_parts();
        let visitor = self.arrival.head;
        head.extensions = visitor.extensions.clone();
        for name in OF_POLICIES.iter().chain(headers) {
            for value in visitor.headers.get_all(*name) {
                head.headers.append(*name, value.clone());
            }
        }
        let arrival = Arrival { head: &head, ..self.arrival };
        let mut understood = self.service.understand(arrival, self.progress).await?;
        // Whoever could read the object may know that it is missing (websites 4).
        understood.hides_absence = !understood.allowed.holds_for_any_object();
        let result = self.service.carry_out(arrival, understood, self.body).await;
        // Without the headers that name a delete marker.
        result.unwrap_or(Err(ErrorCode::OperationAborted.into())).map_err(|error| match error.code {
            ErrorCode::NoSuchKey => ErrorCode::NoSuchKey.into(),
            _ => error,
        })
    }
}

/// Whether a redirect leads to the visited page again. Browsers would remember that loop.
fn leads_back(moved: &Reply, visit: &Visit<'_>) -> bool {
    let location = String::from_utf8_lossy(moved.headers()[header::LOCATION].as_bytes());
    // The scheme is ignored, since a proxy may have ended TLS.
    let target = match ["http://", "https://", "//"].iter().find_map(|start| location.strip_prefix(start)) {
        Some(rest) => {
            let (host, target) = rest.split_at(rest.find(['/', '?', '#']).unwrap_or(rest.len()));
            if !without_default_port(host).eq_ignore_ascii_case(without_default_port(visit.host)) {
                return false;
            }
            target
        }
        None => &*location,
    };
    let path = target.split(['?', '#']).next().filter(|path| !path.is_empty()).unwrap_or("/");
    path.starts_with('/') && key_of(path).is_ok_and(|key| key == visit.key)
}

fn without_default_port(host: &str) -> &str {
    host.strip_suffix(":80").or_else(|| host.strip_suffix(":443")).unwrap_or(host)
}

/// The redirect that an object stands for, if any.
fn redirect_of(object: &Reply) -> Option<Reply> {
    let location = object.headers().get(WEBSITE_REDIRECT)?.clone();
    let mut moved = empty(StatusCode::MOVED_PERMANENTLY);
    moved.headers_mut().insert(header::LOCATION, location);
    Some(moved)
}

fn redirect(to: &Redirect) -> Result<Reply, S3Error> {
    let mut reply = empty(to.status);
    let location = HeaderValue::from_bytes(to.location.as_bytes()).map_err(|_| ErrorCode::InvalidUri)?;
    reply.headers_mut().insert(header::LOCATION, location);
    Ok(reply)
}

fn with_error(mut reply: Reply, error: &S3Error) -> Reply {
    record_error(error);
    *reply.status_mut() = error.status();
    reply.headers_mut().extend(error.headers.iter().cloned());
    reply.with(HeaderName::from_static("x-amz-error-code"), error.code.text())
}

fn error_page(error: &S3Error) -> Reply {
    let title = error.status().to_string();
    let page = Writer::document("html", None, |w| {
        w.element("head", |w| w.text("title", &title));
        w.element("body", |w| {
            w.text("h1", &title);
            w.element("ul", |w| {
                w.text("li", format!("Code: {}", error.code.text()));
                w.readable("li", &format!("Message: {}", error.message));
            });
        });
    });
    // Without XML's declaration.
    html(format!("<!DOCTYPE html>\n{}\n", page.split_once('\n').map_or(&*page, |(_, page)| page)))
}
