//! A server's address: scheme, host and port.

use crate::Error;
use http::Uri;
use http::uri::PathAndQuery;
use std::fmt;

/// A server's address. It is shown as a URL without the scheme's default port.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Endpoint {
    is_https: bool,
    /// An IPv6 address keeps its brackets.
    host: String,
    port: u16,
}

impl Endpoint {
    /// Parses `http[s]://HOST[:PORT]`.
    ///
    /// # Errors
    /// Also for a path: proxies that serve S3 below one usually strip it, which breaks every signature.
    pub fn parse(url: &str) -> Result<Endpoint, Error> {
        match Endpoint::split(url)? {
            (endpoint, target) if target.bytes().all(|byte| byte == b'/') => Ok(endpoint),
            (endpoint, _) => {
                // The query may be a presigned URL's.
                let url = url.split('?').next().unwrap_or_default();
                Err(Error::Config(format!("the endpoint {url:?} can't have a path or query; use {endpoint}")))
            }
        }
    }

    /// Splits a URL into its server, and its path with the query.
    pub fn split(url: &str) -> Result<(Endpoint, String), Error> {
        let split = || {
            let uri: Uri = url.parse().ok()?;
            let is_https = match uri.scheme_str()? {
                "http" => false,
                "https" => true,
                _ => return None,
            };
            let host = uri.host().filter(|host| !host.is_empty())?;
            // This also refuses a user name, and a port that `Uri` would ignore because it is out of range.
            let port = match uri.authority()?.as_str().strip_prefix(host)? {
                "" => default_port(is_https),
                port => port.strip_prefix(':')?.parse().ok()?,
            };
            let target = uri.path_and_query().map_or("/", PathAndQuery::as_str).to_owned();
            Some((Endpoint { is_https, host: host.to_ascii_lowercase(), port }, target))
        };
        split().ok_or_else(|| {
            // What precedes an @ may be a secret key.
            let url = url.rsplit_once('@').map_or(url.to_owned(), |(_, rest)| format!("…@{rest}"));
            Error::Config(format!(
                "the endpoint {url:?} is not a URL such as https://HOST or http://HOST:PORT"
            ))
        })
    }

    /// Whether it is reached by TLS.
    pub fn is_https(&self) -> bool {
        self.is_https
    }

    pub(crate) fn with_host(self, host: &str) -> Endpoint {
        Endpoint { host: host.to_owned(), ..self }
    }

    pub(crate) fn host(&self) -> &str {
        &self.host
    }

    /// The `Host` header. Reverse proxies drop a default port, and the signature has to survive that.
    pub(crate) fn authority(&self) -> String {
        match self.port == default_port(self.is_https) {
            true => self.host.clone(),
            false => format!("{}:{}", self.host, self.port),
        }
    }

    /// Whether a redirect may send a signed request there: by the same scheme, to the same host, a subdomain of it, or from
    /// one host of Amazon S3 to another. The body and the session token go along.
    pub(crate) fn may_redirect_to(&self, other: &Endpoint) -> bool {
        let is_within =
            other.host.strip_suffix(&self.host).is_some_and(|rest| rest.is_empty() || rest.ends_with('.'));
        self.is_https == other.is_https && (is_within || (self.is_amazon_s3() && other.is_amazon_s3()))
    }

    /// Other hosts below amazonaws.com belong to its customers.
    fn is_amazon_s3(&self) -> bool {
        let Some(rest) = self.host.strip_suffix(".amazonaws.com") else { return false };
        let mut labels = rest.rsplit('.');
        let last = labels.next().unwrap_or_default();
        let is_region = last.ends_with(|c: char| c.is_ascii_digit()) && last.matches('-').count() >= 2;
        last == "s3" || last.starts_with("s3-") || (is_region && labels.next() == Some("s3"))
    }
}

fn default_port(is_https: bool) -> u16 {
    if is_https { 443 } else { 80 }
}

impl fmt::Display for Endpoint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}://{}", if self.is_https { "https" } else { "http" }, self.authority())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_default_port_is_left_out_and_nothing_is_dropped_silently() {
        for (url, host) in [
            ("https://S3.example.net:443/", Some("s3.example.net")),
            ("http://s3.example.net:80", Some("s3.example.net")),
            ("http://s3.example.net:443", Some("s3.example.net:443")),
            ("https://[::1]:9000", Some("[::1]:9000")),
            ("https://s3.example.net/bucket", None),
            ("https://s3.example.net?a", None),
            ("https://user:secret@s3.example.net", None),
            ("https://s3.example.net:99999", None),
            ("s3.example.net:9000", None),
            ("s3://bucket", None),
        ] {
            assert_eq!(Endpoint::parse(url).ok().map(|it| it.authority()).as_deref(), host, "{url}");
        }
    }

    #[test]
    fn redirects_stay_in_the_domain_and_keep_tls() {
        for (from, to, is_allowed) in [
            ("https://s3.example.net", "https://bucket.s3.example.net", true),
            ("https://s3.amazonaws.com", "https://bucket.s3-eu-west-1.amazonaws.com", true),
            ("https://s3.amazonaws.com", "https://bucket.s3.eu-west-1.amazonaws.com", true),
            ("https://s3.amazonaws.com", "https://s3-1.eu-west-1.elb.amazonaws.com", false),
            ("https://example.co.uk", "https://other.co.uk", false),
            ("http://10.0.0.1:9000", "http://10.0.0.1:9002", true),
            ("https://s3.example.net", "http://s3.example.net", false),
            ("https://s3.example.net", "https://notexample.net", false),
            ("https://example.net", "https://other.net", false),
            ("http://10.0.0.1", "http://11.0.0.1", false),
        ] {
            let [from, to] = [from, to].map(|url| Endpoint::parse(url).unwrap());
            assert_eq!(from.may_redirect_to(&to), is_allowed, "{from} to {to}");
        }
    }
}
