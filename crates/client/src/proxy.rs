//! Which requests go through a forward proxy.

use http::Uri;
use hyper_util::client::proxy::matcher::{Intercept, Matcher};
use std::net::IpAddr;
use std::sync::Arc;

/// Domains that only the local network or a Kubernetes cluster resolves.
const LOCAL_DOMAINS: [&str; 4] = [".localhost", ".local", ".internal", ".svc"];

/// The forward proxies to use. The default is none.
///
/// Local destinations are always reached directly. Containers often inherit `HTTP_PROXY` without a `NO_PROXY` that covers
/// their neighbours, and commands that run in them must still reach their cluster.
#[derive(Clone, Debug, Default)]
pub struct Proxies(Option<Arc<Matcher>>);

impl Proxies {
    /// Those of `http_proxy`, `https_proxy` and `no_proxy`, in lower or else upper case.
    pub fn from_environment() -> Proxies {
        let [http, https, exceptions] = ["http_proxy", "https_proxy", "no_proxy"].map(|name| {
            std::env::var(name).or_else(|_| std::env::var(name.to_uppercase())).unwrap_or_default()
        });
        Proxies::new(&http, &https, &exceptions)
    }

    /// From the values of these variables.
    pub fn new(http: &str, https: &str, exceptions: &str) -> Proxies {
        // The matcher applies `*` to names only.
        let is_used = exceptions.trim() != "*";
        Proxies(
            is_used
                .then(|| Arc::new(Matcher::builder().http(http).https(https).no(exceptions).build_lossy())),
        )
    }

    pub(crate) fn of(&self, destination: &Uri) -> Option<Intercept> {
        self.0.as_ref()?.intercept(destination).filter(|_| !destination.host().is_some_and(is_local))
    }
}

fn is_local(host: &str) -> bool {
    match host.trim_matches(['[', ']']).parse::<IpAddr>().map(|ip| ip.to_canonical()) {
        Ok(ip) if ip.is_loopback() || ip.is_unspecified() => true,
        // The last range is the shared address space (RFC 6598), which pod networks and VPNs use.
        Ok(IpAddr::V4(ip)) => {
            ip.is_private() || ip.is_link_local() || matches!(ip.octets(), [100, 64..128, ..])
        }
        Ok(IpAddr::V6(ip)) => ip.is_unique_local() || ip.is_unicast_link_local(),
        Err(_) => {
            let name = host.trim_end_matches('.');
            !name.contains('.') || LOCAL_DOMAINS.iter().any(|domain| name.ends_with(domain))
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_remote_destinations_without_an_exception_are_proxied() {
        let proxies = Proxies::new("plain:3128", "http://secure:3128", "corp.example, 198.51.100.0/24");
        for (url, proxy) in [
            ("http://s3.example.net", Some("plain")),
            ("https://203.0.113.7", Some("secure")),
            ("https://s3.corp.example", None),
            ("https://198.51.100.4", None),
            ("http://127.0.0.1:9000", None),
            ("http://[::1]:9000", None),
            ("http://localhost:9000", None),
            ("http://10.1.2.3:9000", None),
            ("http://esker:9000", None),
            ("http://esker.storage.svc:9000", None),
            ("http://esker.storage.svc.cluster.local.:9000", None),
        ] {
            let found = proxies.of(&url.parse().unwrap());
            assert_eq!(found.as_ref().and_then(|proxy| proxy.uri().host()), proxy, "{url}");
        }
        assert!(Proxies::new("plain", "", "*").of(&Uri::from_static("http://203.0.113.7")).is_none());
    }
}
