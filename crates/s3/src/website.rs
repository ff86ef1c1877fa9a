//! Static websites: which key a path names, and where it is redirected.
//!
//! Source: S3 user guide, "Hosting a static website"; S3 API reference, "PutBucketWebsite"; websites 1–9.

use crate::encoding::{Plus, decode, encode_path};
use crate::error::{ErrorCode, S3Error};
use crate::request::target::{Hosting, without_port};
use http::StatusCode;

/// How a bucket answers as a website.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum WebsiteConfiguration {
    /// Every request is redirected to the same path of another host.
    RedirectAll {
        /// That host, perhaps with a port.
        host: String,
        /// `http` or `https`; none for the request's own.
        protocol: Option<&'static str>,
    },
    /// Its objects are served.
    Site(Site),
}

/// A website that serves objects.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Site {
    /// The name of the object that stands for its folder.
    pub index: String,
    /// The key of the page that is sent with errors.
    pub error: Option<String>,
    /// The first that applies decides.
    pub rules: Vec<RoutingRule>,
}

/// A redirect, and the requests that get it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct RoutingRule {
    pub(crate) if_prefix: Option<String>,
    pub(crate) if_status: Option<StatusCode>,
    pub(crate) host: Option<String>,
    pub(crate) protocol: Option<&'static str>,
    pub(crate) status: Option<StatusCode>,
    pub(crate) key: Option<NewKey>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum NewKey {
    /// Replaces the prefix of the rule's condition.
    Prefix(String),
    Whole(String),
}

/// What a browser asked for.
#[derive(Clone, Copy, Debug)]
pub struct Visit<'a> {
    /// `http` or `https`.
    pub protocol: &'a str,
    /// With its port.
    pub host: &'a str,
    /// The decoded path without its first slash.
    pub key: &'a str,
    /// As it was sent. It selects nothing, and is only passed on by redirects.
    pub query: &'a str,
}

/// A reply that sends the browser elsewhere.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Redirect {
    /// One of the 300s.
    pub status: StatusCode,
    /// In visible ASCII, unless the request's host or query was not.
    pub location: String,
}

/// The key that a request's path names; empty for the top.
///
/// # Errors
/// `InvalidURI`
pub fn key_of(path: &str) -> Result<String, S3Error> {
    let key = path.strip_prefix('/').and_then(|path| decode(path, Plus::Literal).ok());
    Ok(key.ok_or(ErrorCode::InvalidUri)?)
}

/// How host names map to websites (websites 2).
#[derive(Clone, Debug, Default)]
pub struct WebsiteHosts(Hosting);

impl WebsiteHosts {
    /// `BUCKET.DOMAIN` is a website for each of these domains, which are in lower case and without ports.
    pub fn new(domains: Vec<String>) -> WebsiteHosts {
        WebsiteHosts(Hosting { domains })
    }

    /// The bucket that a host names on a port that also serves S3. Where both have a domain for it, the longer one counts.
    pub fn beside_s3(&self, host: &str, s3: &Hosting) -> Option<String> {
        if self.0.domains.is_empty() {
            return None;
        }
        let bucket = self.0.bucket_of(host)?;
        let is_s3 = s3.domains.contains(&host_name(host))
            || s3.bucket_of(host).is_some_and(|other| other.len() <= bucket.len());
        (!is_s3).then_some(bucket)
    }

    /// The bucket that a host names on a port that serves only websites.
    pub fn alone(&self, host: &str) -> String {
        self.0.bucket_of(host).unwrap_or_else(|| host_name(host))
    }
}

fn host_name(host: &str) -> String {
    let name = without_port(host);
    name.strip_suffix('.').unwrap_or(name).to_ascii_lowercase()
}

impl Visit<'_> {
    /// The same path at another host.
    pub fn moved(&self, protocol: Option<&str>, host: &str) -> Redirect {
        Redirect { status: StatusCode::MOVED_PERMANENTLY, location: self.url(protocol, Some(host), self.key) }
    }

    /// The same path with a slash at its end, so that the relative links of a folder's index document work.
    pub fn as_folder(&self) -> Redirect {
        // A path that began with two slashes would name a host.
        let key = encode_path(self.key);
        let key = key.strip_prefix('/').map_or_else(|| key.clone(), |rest| format!("%2F{rest}"));
        Redirect { status: StatusCode::FOUND, location: self.with_query(format!("/{key}/")) }
    }

    fn url(&self, protocol: Option<&str>, host: Option<&str>, key: &str) -> String {
        let (protocol, host) = (protocol.unwrap_or(self.protocol), host.unwrap_or(self.host));
        self.with_query(format!("{protocol}://{host}/{}", encode_path(key)))
    }

    fn with_query(&self, url: String) -> String {
        if self.query.is_empty() { url } else { format!("{url}?{}", self.query) }
    }
}

impl Site {
    /// The key of the object that answers a visit.
    pub fn object(&self, key: &str) -> String {
        if key.is_empty() || key.ends_with('/') { format!("{key}{}", self.index) } else { key.to_owned() }
    }

    /// The key of the index document, if the visit may have named a folder without its slash.
    pub fn index_below(&self, key: &str) -> Option<String> {
        (!key.is_empty() && !key.ends_with('/')).then(|| format!("{key}/{}", self.index))
    }

    /// The redirect of the first rule that applies: before the object is read without `failure`, afterwards with its status.
    pub fn route(&self, visit: &Visit<'_>, failure: Option<StatusCode>) -> Option<Redirect> {
        self.rules.iter().filter(|rule| rule.if_status == failure).find_map(|rule| {
            let rest = visit.key.strip_prefix(rule.if_prefix.as_deref().unwrap_or_default())?;
            let (protocol, host) = (rule.protocol, rule.host.as_deref());
            let location = match &rule.key {
                None => visit.url(protocol, host, visit.key),
                Some(NewKey::Prefix(prefix)) => replaced(visit, rule, prefix, rest),
                Some(NewKey::Whole(key)) => replaced(visit, rule, key, ""),
            };
            Some(Redirect { status: rule.status.unwrap_or(StatusCode::MOVED_PERMANENTLY), location })
        })
    }
}

/// A replacement may begin a query or a fragment, as `#!/` does for single-page applications.
fn replaced(visit: &Visit<'_>, rule: &RoutingRule, start: &str, rest: &str) -> String {
    let (protocol, host) = (rule.protocol, rule.host.as_deref());
    let Some(at) = start.find(['?', '#']) else {
        return visit.url(protocol, host, &format!("{start}{rest}"));
    };
    let (path, tail) = start.split_at(at);
    let visible = |c: char| if c.is_ascii_graphic() { c.to_string() } else { encode_path(&c.to_string()) };
    let tail: String = tail.chars().map(visible).collect();
    format!("{}{tail}{}", Visit { query: "", ..*visit }.url(protocol, host, path), encode_path(rest))
}

#[cfg(test)]
#[path = "website_tests.rs"]
mod tests;
