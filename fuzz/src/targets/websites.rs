//! A website's configuration, and after a `|` the path that a browser asks it for.

use esker_s3::website::{Visit, WebsiteConfiguration, key_of};
use esker_s3::xml::read::website_configuration;
use http::{HeaderValue, StatusCode};

/// A site with a rule of each kind, and one that only redirects.
pub fn seeds() -> Vec<Vec<u8>> {
    let site = "<IndexDocument><Suffix>index.html</Suffix></IndexDocument><ErrorDocument><Key>ü.html</Key></ErrorDocument>\
        <RoutingRules><RoutingRule><Condition><KeyPrefixEquals>docs/</KeyPrefixEquals></Condition>\
        <Redirect><ReplaceKeyPrefixWith>app#!/</ReplaceKeyPrefixWith></Redirect></RoutingRule>\
        <RoutingRule><Condition><HttpErrorCodeReturnedEquals>404</HttpErrorCodeReturnedEquals></Condition>\
        <Redirect><HostName>other.test</HostName><Protocol>https</Protocol><HttpRedirectCode>302</HttpRedirectCode>\
        <ReplaceKeyWith>gone</ReplaceKeyWith></Redirect></RoutingRule></RoutingRules>";
    let moved = "<RedirectAllRequestsTo><HostName>other.test:8080/a</HostName><Protocol>http</Protocol></RedirectAllRequestsTo>";
    let seed =
        |inner| format!("<WebsiteConfiguration>{inner}</WebsiteConfiguration>|/docs/a%20b").into_bytes();
    vec![seed(site), seed(moved)]
}

fn parse(data: &[u8]) -> Option<(WebsiteConfiguration, String)> {
    let mut parts = data.splitn(2, |byte| *byte == b'|');
    let configuration = website_configuration(parts.next()?).ok()?;
    let key = key_of(&String::from_utf8_lossy(parts.next().unwrap_or_default()));
    Some((configuration, key.unwrap_or_default()))
}

/// Reads the configuration, and routes the path by it.
pub fn run(data: &[u8]) {
    let Some((configuration, key)) = parse(data) else { return };
    let stored = configuration.to_xml();
    assert_eq!(website_configuration(stored.as_bytes()).as_ref(), Ok(&configuration));
    let visit = Visit { protocol: "http", host: "site.test", key: &key, query: "a=b" };
    let redirects = match &configuration {
        WebsiteConfiguration::RedirectAll { host, protocol } => [Some(visit.moved(*protocol, host)), None],
        WebsiteConfiguration::Site(site) => {
            [None, Some(StatusCode::NOT_FOUND)].map(|failure| site.route(&visit, failure))
        }
    };
    let leaves = crate::leaves::leaves(&stored);
    let hosts = [crate::leaves::texts(&leaves, "HostName"), vec![visit.host]].concat();
    for redirect in redirects.into_iter().flatten() {
        assert!(
            redirect.status.is_redirection() && HeaderValue::from_str(&redirect.location).is_ok(),
            "{redirect:?}"
        );
        let (_, rest) = redirect.location.split_once("://").expect("a URL");
        assert!(
            hosts.iter().any(|host| rest.starts_with(&format!("{host}/"))),
            "the path chose the host: {rest}"
        );
    }
    let folder = visit.as_folder().location;
    assert!(key.is_empty() || !folder[1..].starts_with(['/', '\\']), "browsers read a host in {folder}");
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_seeds_are_sites_with_a_path() {
        seeds().iter().for_each(|seed| assert_eq!(parse(seed).unwrap().1, "docs/a b"));
    }
}
