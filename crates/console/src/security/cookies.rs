//! The names and attributes of the console's cookies.

use super::session::Cookie;
use esker_access::AccountId;
use esker_gateway::Scheme;
use esker_types::ClusterId;
use hyper::http::{HeaderMap, header};

/// What a cookie is for.
#[derive(Clone, Copy)]
pub(crate) enum Purpose {
    Session,
    /// A sign-in that is under way at the identity provider.
    Flow,
    /// A session under the name that releases up to 0.4.1 know. All nodes use it until an upgrade is finished.
    OldSession,
}

/// One cluster's cookies. Browsers ignore ports, so the names keep two consoles on one host apart.
#[derive(Clone, Copy)]
pub(crate) struct Cookies {
    cluster: AccountId,
    scheme: Scheme,
}

impl Cookies {
    pub(crate) fn new(cluster: ClusterId, scheme: Scheme) -> Cookies {
        Cookies { cluster: AccountId::first_of(cluster), scheme }
    }

    pub(crate) fn find(self, purpose: Purpose, headers: &HeaderMap) -> Option<&str> {
        let lines = headers
            .get_all(header::COOKIE)
            .iter()
            .filter_map(|line| std::str::from_utf8(line.as_bytes()).ok());
        let mut cookies =
            lines.flat_map(|line| line.split(';')).filter_map(|cookie| cookie.trim().split_once('='));
        let wanted = self.name(purpose);
        cookies.find(|(name, _)| *name == wanted).map(|(_, value)| value)
    }

    /// The session's cookie, under either of its names.
    pub(crate) fn session(self, headers: &HeaderMap) -> Option<Cookie> {
        let find = |purpose| self.find(purpose, headers);
        find(Purpose::Session).or_else(|| find(Purpose::OldSession)).and_then(Cookie::parse)
    }

    /// The `Set-Cookie` header that stores a value, or removes the cookie.
    pub(crate) fn set(self, purpose: Purpose, value: Option<&str>) -> String {
        let age = match (value, purpose) {
            (None, _) => "; Max-Age=0",
            (Some(_), Purpose::Flow) => "; Max-Age=900",
            (Some(_), Purpose::Session | Purpose::OldSession) => "",
        };
        let scope = if self.scheme == Scheme::Https { "Path=/; Secure" } else { "Path=/ui" };
        format!("{}={}{age}; {scope}; HttpOnly; SameSite=Lax", self.name(purpose), value.unwrap_or_default())
    }

    fn name(self, purpose: Purpose) -> String {
        let prefix = if self.scheme == Scheme::Https { "__Host-" } else { "" };
        let name = match purpose {
            Purpose::Session => "session",
            Purpose::Flow => "sign-in",
            Purpose::OldSession => return format!("{prefix}esker-session"),
        };
        format!("{prefix}esker-{name}-{}", self.cluster)
    }
}
