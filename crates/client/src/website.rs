//! A bucket's website, and where it is served.

use crate::{Client, Endpoint, Error, Method, Request};
use esker_s3::website::WebsiteConfiguration;
use esker_s3::xml::read::website_configuration;

/// In the reply to GetBucketWebsite: the site's URL if websites have their own port, its host if they share that of S3, or
/// [`NOT_SERVED`]. Behind a proxy, only the client knows the scheme and port of S3.
pub const ADDRESS_HEADER: &str = "x-esker-website";
/// The server has neither a domain nor a port for websites.
pub const NOT_SERVED: &str = "none";

/// The host of a bucket's website, given the server's domain and port for websites. A bucket that is named like a host is
/// probably meant to be reached as that host, which only that port allows.
pub fn host(bucket: &str, domain: Option<&str>, port: Option<u16>) -> Option<String> {
    match domain.filter(|_| port.is_none() || !bucket.contains('.')) {
        Some(domain) => Some(format!("{bucket}.{domain}")),
        None => port.map(|_| bucket.to_owned()),
    }
}

/// A bucket's website.
#[derive(Clone, Debug)]
pub struct Website {
    /// Its documents and redirects.
    pub configuration: WebsiteConfiguration,
    /// None if it is not served, or if the server is of a release that does not say where.
    pub url: Option<String>,
    /// Whether the server says that it serves no websites.
    pub lacks_address: bool,
}

impl Client {
    /// A bucket's website, if it has one.
    pub async fn website(&self, bucket: &str) -> Result<Option<Website>, Error> {
        let Some(reply) = self.find(Request::bucket(Method::GET, bucket).flag("website")).await? else {
            return Ok(None);
        };
        let configuration =
            website_configuration(reply.body()).map_err(|_| Error::unreadable(reply.body()))?;
        let address = reply.headers().get(ADDRESS_HEADER).and_then(|value| value.to_str().ok());
        let endpoint = address.filter(|address| *address != NOT_SERVED).and_then(|address| {
            match address.contains("://") {
                true => Endpoint::parse(address).ok(),
                false => Endpoint::parse(&self.endpoint()).ok().map(|s3| s3.with_host(address)),
            }
        });
        let url = endpoint.map(|endpoint| format!("{endpoint}/"));
        Ok(Some(Website { configuration, url, lacks_address: address == Some(NOT_SERVED) }))
    }
}
