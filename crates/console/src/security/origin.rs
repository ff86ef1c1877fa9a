//! Where a request comes from.

use esker_gateway::Visitor;
use hyper::http::HeaderMap;
use hyper::http::request::Parts;
use hyper::http::uri::Authority;
use std::net::IpAddr;

/// A header's value; empty if it is missing or not ASCII.
pub(crate) fn header_text<'a>(headers: &'a HeaderMap, name: &str) -> &'a str {
    headers.get(name).and_then(|value| value.to_str().ok()).unwrap_or_default()
}

/// The host and port by which the browser reached the console.
pub(crate) fn host(head: &Parts) -> Option<Authority> {
    head.uri.authority().cloned().or_else(|| header_text(&head.headers, "host").parse().ok())
}

/// Whether the browser runs on this machine. A local proxy connects from loopback too, but its headers give it away.
pub(crate) fn is_same_machine(head: &Parts, visitor: Visitor) -> bool {
    let is_forwarding =
        |name: &str| name.starts_with("x-forwarded-") || ["forwarded", "via", "x-real-ip"].contains(&name);
    let is_loopback = |host: &str| {
        host.eq_ignore_ascii_case("localhost")
            || host.trim_matches(['[', ']']).parse::<IpAddr>().is_ok_and(|address| address.is_loopback())
    };
    visitor.address.is_loopback()
        && host(head).is_some_and(|authority| is_loopback(authority.host()))
        && !head.headers.keys().any(|name| is_forwarding(name.as_str()))
}

/// Whether one of the console's own pages sent the request. The same site is not enough: the S3 port serves stored pages.
pub(crate) fn is_same_origin(head: &Parts, visitor: Visitor) -> bool {
    match header_text(&head.headers, "sec-fetch-site") {
        "" => host(head).is_some_and(|host| {
            let own = format!("{}://{host}", visitor.scheme.name());
            header_text(&head.headers, "origin").eq_ignore_ascii_case(&own)
        }),
        site => site == "same-origin",
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use esker_gateway::Scheme;

    fn holds(check: fn(&Parts, Visitor) -> bool, address: &str, headers: &[(&str, &str)]) -> bool {
        let request = headers
            .iter()
            .fold(hyper::Request::builder(), |request, (name, value)| request.header(*name, *value));
        let visitor = Visitor { address: address.parse().unwrap(), scheme: Scheme::Http };
        check(&request.body(()).unwrap().into_parts().0, visitor)
    }

    #[test]
    fn the_same_machine_takes_a_local_peer_a_local_host_and_no_proxy() {
        assert!(holds(is_same_machine, "127.0.0.1", &[("host", "localhost:9001")]));
        assert!(holds(is_same_machine, "::1", &[("host", "[::1]:9001")]));
        assert!(!holds(is_same_machine, "192.0.2.1", &[("host", "localhost:9001")]));
        assert!(!holds(is_same_machine, "127.0.0.1", &[("host", "localhost.example.net")]));
        assert!(!holds(is_same_machine, "127.0.0.1", &[("host", "localhost"), ("x-forwarded-for", "::1")]));
    }

    #[test]
    fn another_port_is_another_origin() {
        let same = |header| holds(is_same_origin, "::1", &[("host", "a:9001"), header]);
        assert!(same(("sec-fetch-site", "same-origin")) && same(("origin", "http://a:9001")));
        for header in
            [("sec-fetch-site", "same-site"), ("origin", "http://a:9000"), ("origin", "null"), ("a", "b")]
        {
            assert!(!same(header), "{header:?}");
        }
    }
}
