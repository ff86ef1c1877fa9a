//! What an operator can choose about the console.

use esker_gateway::{Scheme, SecretKey};
use esker_s3::lifecycle::Calendar;
use hyper::Uri;
use std::fmt;
use std::str::FromStr;

/// The console's settings.
#[derive(Clone, Debug)]
pub struct Settings {
    /// Who may sign in without TLS.
    pub plain_sign_in: PlainSignIn,
    /// None: people sign in only with keys.
    pub single_sign_on: Option<SingleSignOn>,
    /// The domain under which buckets are websites, if there is one.
    pub website_domain: Option<String>,
    /// The port that serves only websites, if there is one.
    pub website_port: Option<(Scheme, u16)>,
    /// Where share links point.
    pub s3_address: S3Address,
    /// The region that share links are signed for.
    pub region: String,
    /// The days that lifecycle rules count.
    pub calendar: Calendar,
}

/// The OpenID Connect provider through which people sign in.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SingleSignOn {
    /// Exactly as its tokens have it in `iss`.
    pub issuer: String,
    /// The console's name there.
    pub client_id: String,
    /// None for a public client.
    pub client_secret: Option<SecretKey>,
    /// Names of the first account's roles. A person gets the first that trusts their token.
    pub roles: Vec<String>,
    /// Requested beside `openid`, `email` and `profile`.
    pub scopes: Vec<String>,
    /// Whether claims that the ID token lacks are taken from the UserInfo endpoint.
    pub reads_user_info: bool,
}

/// Who may sign in without TLS, which sends the secret key in the clear.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PlainSignIn {
    /// Browsers on the server's machine.
    SameMachine,
    /// Everybody: the network is private.
    Anywhere,
}

/// Where clients reach S3.
#[derive(Clone, Debug)]
pub enum S3Address {
    /// At the URL that the operator gave.
    Public(PublicUrl),
    /// At this port of the host by which the browser reached the console.
    SameHost(Scheme, u16),
}

/// A URL without a path.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PublicUrl {
    pub(crate) scheme: Scheme,
    /// As browsers send it, since it is signed: in lower case, and without a default port.
    pub(crate) host: String,
}

/// The text is no [`PublicUrl`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("a URL without a path, such as https://s3.example.net or http://10.0.0.1:9000")]
pub struct InvalidPublicUrl;

impl PublicUrl {
    pub(crate) fn new(scheme: Scheme, host: &str, port: Option<u16>) -> PublicUrl {
        let host = match (scheme, port) {
            (_, None) | (Scheme::Http, Some(80)) | (Scheme::Https, Some(443)) => host.to_owned(),
            (_, Some(port)) => format!("{host}:{port}"),
        };
        PublicUrl { scheme, host: host.to_ascii_lowercase() }
    }

    /// The same scheme and port at another host.
    pub(crate) fn at_host(&self, host: &str) -> PublicUrl {
        PublicUrl::new(self.scheme, host, self.host.rsplit_once(':').and_then(|(_, port)| port.parse().ok()))
    }
}

impl fmt::Display for PublicUrl {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}://{}", self.scheme.name(), self.host)
    }
}

impl FromStr for PublicUrl {
    type Err = InvalidPublicUrl;

    fn from_str(text: &str) -> Result<PublicUrl, InvalidPublicUrl> {
        let uri: Uri = text.parse().map_err(|_| InvalidPublicUrl)?;
        let scheme = match uri.scheme_str() {
            Some("http") => Scheme::Http,
            Some("https") => Scheme::Https,
            _ => return Err(InvalidPublicUrl),
        };
        let host = uri.host().filter(|_| uri.path() == "/" && !text.contains(['?', '#', '@']));
        Ok(PublicUrl::new(scheme, host.ok_or(InvalidPublicUrl)?, uri.port_u16()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_host_is_the_one_that_browsers_send() {
        let host = |text: &str| text.parse::<PublicUrl>().ok().map(|url| url.host);
        assert_eq!(host("https://S3.example.net:443/").as_deref(), Some("s3.example.net"));
        assert_eq!(host("http://[::1]:443").as_deref(), Some("[::1]:443"));
        let moved = |text: &str| text.parse::<PublicUrl>().unwrap().at_host("a.web").to_string();
        assert_eq!([moved("https://[::1]"), moved("http://s3:9000")], ["https://a.web", "http://a.web:9000"]);
        for text in ["s3.example.net", "ftp://a", "http://a/b", "http://a?b", "http://me@a"] {
            assert_eq!(host(text), None, "{text}");
        }
    }
}
