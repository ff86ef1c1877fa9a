//! The proxies whose word counts for who a client is, and how it was connected to them.

use super::port::{Peer, Wire};
use esker_access::IpRange;
use esker_objects::authorize::Scheme;
use http::{HeaderMap, HeaderName};
use std::net::{IpAddr, Ipv4Addr, SocketAddr};

const FORWARDED_PROTO: HeaderName = HeaderName::from_static("x-forwarded-proto");
const FORWARDED_FOR: HeaderName = HeaderName::from_static("x-forwarded-for");

/// Stands for a client whose proxy did not name it readably. It is in nobody's network, least of all in the proxy's.
const UNKNOWN_CLIENT: IpAddr = IpAddr::V4(Ipv4Addr::UNSPECIFIED);

/// The address of the client: the last one that is no trusted proxy's. What stands before that, anybody may have written.
pub(crate) fn client_address(headers: &HeaderMap, peer: SocketAddr, trusted: &[IpRange]) -> IpAddr {
    let is_proxy = |address: IpAddr| trusted.iter().any(|range| range.contains(address));
    let mut client = peer.ip().to_canonical();
    // Split as bytes: whatever the client wrote must not spoil the entry that a proxy appended.
    let lines = headers.get_all(FORWARDED_FOR).iter().rev();
    let mut entries = lines.flat_map(|line| line.as_bytes().rsplit(|byte| *byte == b','));
    while is_proxy(client)
        && let Some(entry) = entries.next()
    {
        let Some(address) = forwarded_address(entry) else { return UNKNOWN_CLIENT };
        client = address.to_canonical();
    }
    client
}

/// Parses an entry of `X-Forwarded-For`: `192.0.2.7`, `2001:db8::7` or `[2001:db8::7]`, the first and last also with a port.
fn forwarded_address(entry: &[u8]) -> Option<IpAddr> {
    let text = std::str::from_utf8(entry).ok()?.trim();
    let bare = text.strip_prefix('[').and_then(|rest| rest.strip_suffix(']')).unwrap_or(text);
    bare.parse().ok().or_else(|| text.parse().ok().map(|address: SocketAddr| address.ip()))
}

/// What the last of the trusted proxies says. If nobody does who is trusted, the peer's own connection counts.
pub(crate) fn client_scheme(headers: &HeaderMap, peer: Peer, trusted: &[IpRange]) -> Scheme {
    let own = match peer.wire {
        Wire::Tls => Scheme::Https,
        Wire::Plain | Wire::PlainToTls => Scheme::Http,
    };
    let address = peer.address.ip().to_canonical();
    if !trusted.iter().any(|range| range.contains(address)) {
        return own;
    }
    let Some(told) = headers.get_all(FORWARDED_PROTO).iter().next_back() else { return own };
    let last = told.to_str().ok().and_then(|schemes| schemes.rsplit(',').next());
    match last.is_some_and(|scheme| scheme.trim().eq_ignore_ascii_case("https")) {
        true => Scheme::Https,
        false => Scheme::Http,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use http::HeaderValue;

    fn range(text: &str) -> IpRange {
        text.parse().expect(text)
    }

    #[test]
    fn only_trusted_proxies_say_who_a_client_is() {
        let trusted = [range("10.0.0.0/8")];
        let client = |peer: &str, told: &[&'static str]| {
            let told = told.iter().map(|text| (FORWARDED_FOR, HeaderValue::from_static(text)));
            let peer = SocketAddr::new(peer.parse().expect(peer), 1);
            client_address(&told.collect(), peer, &trusted).to_string()
        };
        assert_eq!(client("::ffff:10.1.1.1", &["192.0.2.7"]), "192.0.2.7");
        assert_eq!(
            client("10.1.1.1", &["6.6.6.6, 192.0.2.7, 10.2.2.2"]),
            "192.0.2.7",
            "who comes first may lie"
        );
        assert_eq!(client("10.1.1.1", &["192.0.2.7", "10.2.2.2"]), "192.0.2.7");
        assert_eq!(client("192.0.2.8", &["192.0.2.7"]), "192.0.2.8", "no proxy");
        assert_eq!(client("10.1.1.1", &[]), "10.1.1.1");
    }

    // access 27
    #[test]
    fn no_entry_makes_the_proxy_the_client() {
        let entries: [(&[u8], &str); 11] = [
            (b"192.0.2.7:51234", "192.0.2.7"),
            (b"192.0.2.7:51234, 10.2.2.2:80", "192.0.2.7"),
            (b"2001:db8::7", "2001:db8::7"),
            (b"[2001:db8::7]", "2001:db8::7"),
            (b"[2001:db8::7]:51234", "2001:db8::7"),
            (b"[::ffff:192.0.2.7]:1", "192.0.2.7"),
            (b"\xff, 192.0.2.7", "192.0.2.7"),
            (b"10.3.3.3, unknown", "0.0.0.0"),
            (b"10.3.3.3, 192.0.2.7:port, 10.2.2.2", "0.0.0.0"),
            (b"10.3.3.3,", "0.0.0.0"),
            (b"\xff", "0.0.0.0"),
        ];
        for (line, client) in entries {
            let headers = [(FORWARDED_FOR, HeaderValue::from_bytes(line).expect("a header"))];
            let proxy = SocketAddr::from(([10, 1, 1, 1], 1));
            let found = client_address(&headers.into_iter().collect(), proxy, &[range("10.0.0.0/8")]);
            assert_eq!(found.to_string(), client, "{}", line.escape_ascii());
        }
    }

    #[test]
    fn only_trusted_proxies_say_how_a_client_came() {
        let trusted = [range("10.0.0.0/8")];
        let scheme_by = |wire, peer: &str, told: &[&'static str]| {
            let told = told.iter().map(|text| (FORWARDED_PROTO, HeaderValue::from_static(text)));
            let address = SocketAddr::new(peer.parse().expect(peer), 1);
            client_scheme(&told.collect(), Peer { address, wire }, &trusted)
        };
        let scheme = |peer: &str, told: &[&'static str]| scheme_by(Wire::Plain, peer, told);
        assert_eq!(scheme("10.1.1.1", &["https"]), Scheme::Https);
        assert_eq!(scheme("::ffff:10.1.1.1", &["HTTPS"]), Scheme::Https, "a listener for both families");
        assert_eq!(scheme("11.1.1.1", &["https"]), Scheme::Http);
        assert_eq!(scheme("10.1.1.1", &[]), Scheme::Http);
        assert_eq!(scheme("10.1.1.1", &["https, http"]), Scheme::Http, "what a client says comes first");
        assert_eq!(scheme("10.1.1.1", &["https", "http"]), Scheme::Http);
        for (peer, told, scheme) in [
            ("11.1.1.1", &["http"][..], Scheme::Https),
            ("10.1.1.1", &[], Scheme::Https),
            ("10.1.1.1", &["http"], Scheme::Http),
        ] {
            assert_eq!(scheme_by(Wire::Tls, peer, told), scheme, "{peer} by TLS, {told:?}");
        }
    }
}
