//! The URLs of brokers. Errors never quote a URL, since a mistyped one may contain a password.

use crate::SinkError;
use esker_s3::encoding::{Plus, decode};
use std::collections::BTreeMap;
use std::net::Ipv6Addr;

/// Refuses what no kind of target accepts.
pub(crate) fn check_characters(url: &str) -> Result<(), SinkError> {
    if !url.bytes().all(|byte| byte.is_ascii_graphic() && byte != b'#') {
        return Err(SinkError::new(
            "the URL contains a space, a # or a non-ASCII character; percent-encode it",
        ));
    }
    if url.split(['/', '?']).nth(2).is_some_and(|authority| authority.contains('@')) {
        return Err(SinkError::new("the URL must not contain credentials; pass them with --secret-file"));
    }
    Ok(())
}

/// A broker's host and port.
pub(crate) struct Host {
    /// An IPv6 address keeps its brackets.
    pub(crate) name: String,
    pub(crate) port: u16,
}

impl Host {
    fn parse(text: &str, default_port: u16) -> Option<Host> {
        let (name, port) = match text.rsplit_once(':').filter(|_| !text.ends_with(']')) {
            Some((name, port)) => (name, port.parse().ok().filter(|&port| port != 0)?),
            None => (text, default_port),
        };
        let is_valid = match name.strip_prefix('[').and_then(|name| name.strip_suffix(']')) {
            Some(address) => address.parse::<Ipv6Addr>().is_ok(),
            None => is_name(name),
        };
        is_valid.then(|| Host { name: name.to_owned(), port })
    }

    pub(crate) fn authority(&self) -> String {
        format!("{}:{}", self.name, self.port)
    }
}

/// Whether it has only the characters of host names, which are also those of Kafka's topics.
pub(crate) fn is_name(text: &str) -> bool {
    !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"._-".contains(&byte))
}

/// `SCHEME://HOSTS/PATH?QUERY`, decoded.
pub(crate) struct Address {
    hosts: String,
    /// Without the leading slash.
    pub(crate) path: String,
    query: BTreeMap<String, String>,
}

impl Address {
    pub(crate) fn parse(url: &str) -> Result<Address, SinkError> {
        let decoded = |text| {
            decode(text, Plus::Literal).ok().filter(|text| !text.contains(char::is_control)).ok_or_else(
                || SinkError::new("the URL has an invalid percent-encoding; write a percent sign as %25"),
            )
        };
        let rest = url.split_once("://").map_or(url, |(_, rest)| rest);
        let (rest, parameters) = rest.split_once('?').map_or((rest, None), |(rest, all)| (rest, Some(all)));
        let (hosts, path) = rest.split_once('/').unwrap_or((rest, ""));
        if path.contains('/') {
            return Err(SinkError::new(
                "the URL's path has several segments; write a slash in a name as %2F",
            ));
        }
        let mut query = BTreeMap::new();
        for parameter in parameters.into_iter().flat_map(|all| all.split('&')) {
            let malformed =
                || SinkError::new("each query parameter must be NAME=VALUE, and appear only once");
            let (name, value) = parameter.split_once('=').ok_or_else(malformed)?;
            if query.insert(name.to_owned(), decoded(value)?).is_some() {
                return Err(malformed());
            }
        }
        Ok(Address { hosts: hosts.to_owned(), path: decoded(path)?, query })
    }

    pub(crate) fn hosts(&self, default_port: u16) -> Result<Vec<Host>, SinkError> {
        let hosts: Option<_> = self.hosts.split(',').map(|host| Host::parse(host, default_port)).collect();
        hosts.ok_or_else(|| SinkError::new("the URL has an invalid host; use HOST, HOST:PORT or [IPV6]:PORT"))
    }

    pub(crate) fn host(&self, default_port: u16) -> Result<Host, SinkError> {
        let one: Result<[Host; 1], _> = self.hosts(default_port)?.try_into();
        one.map(|[host]| host).map_err(|_| SinkError::new("only Kafka URLs take several hosts; name one"))
    }

    /// The values of these query parameters. Any other parameter is an error.
    pub(crate) fn parameters<const N: usize>(
        &mut self,
        names: [&str; N],
    ) -> Result<[Option<String>; N], SinkError> {
        let values = names.map(|name| self.query.remove(name));
        if self.query.is_empty() {
            return Ok(values);
        }
        let known =
            if names.is_empty() { "none".to_owned() } else { format!("only {}", names.join(" and ")) };
        Err(SinkError(format!("the URL has an unknown query parameter; this kind of target takes {known}")))
    }
}

/// Splits a broker's secret at its first colon.
pub(crate) fn user_and_password(secret: &str) -> Result<(String, String), SinkError> {
    match secret.split_once(':') {
        Some((user, password)) if !user.is_empty() && !password.is_empty() => {
            Ok((user.into(), password.into()))
        }
        _ => Err(SinkError::new("a broker's secret must be USER:PASSWORD")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parts_are_decoded_and_ports_have_a_default() {
        let mut address = Address::parse("amqp://a.example,[::1],[::2]:7,b:8/%2Fv?key=a+b%26c").unwrap();
        let hosts: Vec<_> = address.hosts(5).unwrap().iter().map(Host::authority).collect();
        assert_eq!(hosts, ["a.example:5", "[::1]:5", "[::2]:7", "b:8"]);
        assert_eq!(address.path, "/v");
        assert_eq!(address.parameters(["exchange", "key"]).unwrap(), [None, Some("a+b&c".into())]);
        assert_eq!(user_and_password("a:b:c").unwrap(), ("a".into(), "b:c".into()));
    }
}
