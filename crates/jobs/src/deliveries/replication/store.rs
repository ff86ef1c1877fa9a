//! Opens and checks a target that is another S3 store (changes 28).

use crate::deliveries::Deliveries;
use esker_client::source::{Product, probe_product};
use esker_client::{Client, Endpoint, Error, Keys, Method, Policy, Request};
use esker_env::Backoff;
use esker_index::records::{ExternalTarget, TargetKind};
use esker_objects::Objects;
use esker_s3::replication::REPLICA_HEADER;
use esker_s3::xml::Element;
use esker_s3::{ErrorCode, S3Error};
use esker_sinks::Target;
use std::time::Duration;

/// One attempt: `upload` retries, since only it can read a body again. The total leaves time for 5 GiB on a slow link.
const POLICY: Policy =
    Policy { idle: Duration::from_secs(60), total: Duration::from_secs(12 * 3600), backoff: Backoff::NEVER };
const CHECK_TIMEOUT: Duration = Duration::from_secs(10);
const DEFAULT_REGION: &str = "us-east-1";

/// A client for `s3+https://HOST[:PORT][?region=REGION]`, with the secret `ACCESS_KEY:SECRET_KEY`. It sends nothing yet.
pub(crate) fn connect(target: &Target) -> Result<Client, String> {
    let form = || {
        "a store's URL is s3+https://HOST[:PORT], optionally with ?region=REGION; the rules name its buckets"
            .to_owned()
    };
    let url = target.url.strip_prefix("s3+").ok_or_else(form)?;
    let (address, region) = url.split_once("?region=").unwrap_or((url, DEFAULT_REGION));
    let is_plain = |byte: u8| byte.is_ascii_alphanumeric() || matches!(byte, b'-' | b'_');
    if region.is_empty() || !region.bytes().all(is_plain) || address.contains('#') {
        return Err(form());
    }
    let endpoint = Endpoint::parse(address).map_err(|_| form())?;
    if target.ca.is_some() && !endpoint.is_https() {
        return Err("a CA needs a URL with TLS; use s3+https".to_owned());
    }
    let keys = target.secret.as_deref().and_then(|secret| secret.split_once(':'));
    let is_key = |key: &str| !key.is_empty() && !key.contains(char::is_control) && key.trim() == key;
    let (access_key, secret_key) = keys
        .filter(|(access, secret)| is_key(access) && is_key(secret))
        .ok_or("a store needs a --secret-file with ACCESS_KEY:SECRET_KEY, and no space beside the colon")?;
    let keys =
        Keys { access_key: access_key.to_owned(), secret_key: secret_key.to_owned(), session_token: None };
    let client = Client::connect_with_pem(endpoint, target.ca.as_deref(), "--target-ca");
    Ok(client.map_err(|error| error.to_string())?.signed(keys.into(), region))
}

/// The store with this id.
pub(crate) async fn find(objects: &Objects, id: &str) -> Result<ExternalTarget, S3Error> {
    let name = id.split_once(':').map_or(id, |(_, name)| name);
    let problem = match objects.target(id).await?.map(|record| record.kind) {
        Some(TargetKind::External(target)) if target.is_store() => return Ok(target),
        Some(_) => format!("The target {name} takes events, and is no S3 store."),
        None => {
            format!("The Role names the target {name}, which does not exist. Add it with `esker target add`.")
        }
    };
    Err(S3Error::message(ErrorCode::InvalidRequest, problem))
}

/// A client with a stored target's keys.
pub(crate) fn open(all: &Deliveries, target: &ExternalTarget) -> Result<Client, S3Error> {
    let target =
        Target { url: target.url.clone(), secret: all.objects.target_secret(target)?, ca: target.ca.clone() };
    let client = all.destinations.sinks.open_store(&target);
    Ok(client.map_err(|error| S3Error::message(ErrorCode::InvalidRequest, error.0))?.with_policy(POLICY))
}

impl Deliveries {
    /// A client of the store with this id, for a mirror.
    pub(crate) async fn store_client(&self, id: &str) -> Result<Client, S3Error> {
        if self.objects.target(id).await?.is_none() {
            let name = id.split_once(':').map_or(id, |(_, name)| name);
            let message = format!("There is no target {name}. Add it with `esker target add`.");
            return Err(S3Error::message(ErrorCode::InvalidRequest, message));
        }
        open(self, &find(&self.objects, id).await?)
    }
}

/// Lists a bucket, which comparing needs the right to do. The client also learns its region. Returns which store it is.
pub(crate) async fn check(client: &Client, bucket: &str) -> Result<Product, Error> {
    let list = || {
        let request = Request::bucket(Method::GET, bucket).query("list-type", 2).query("max-keys", 1);
        request.query("encoding-type", "url").header(REPLICA_HEADER, "true").timeout(CHECK_TIMEOUT)
    };
    let reply = client.send(list()).await?;
    Element::parse_reply(reply.body(), "ListBucketResult").map_err(|_| Error::unreadable(reply.body()))?;
    if let Some(product) = Product::of(reply.headers(), &Element::default()) {
        return Ok(product);
    }
    probe_product(&client.clone().with_policy(Policy::once(CHECK_TIMEOUT)), list(), "start-after").await
}

/// Checks that a store knows the keys.
pub(crate) async fn check_keys(client: &Client) -> Result<(), Error> {
    match client.xml(Request::new(Method::GET, "/").timeout(CHECK_TIMEOUT), "ListAllMyBucketsResult").await {
        // Keys that are limited to their buckets are valid all the same.
        Err(error) if !error.is("AccessDenied") => Err(error),
        _ => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn nothing_in_a_url_or_a_secret_is_dropped() {
        for (url, secret, region) in [
            ("s3+http://store:9000", "a:b:c", Some("us-east-1")),
            ("s3+http://store/?region=eu-1", "a:b", Some("eu-1")),
            ("s3+http://store/bucket", "a:b", None),
            ("s3+http://store?regoin=eu-1", "a:b", None),
            ("s3+http://store?region=eu-1&x=1", "a:b", None),
            ("s3+http://a:b@store", "a:b", None),
            ("s3+ftp://store", "a:b", None),
            ("s3+http://store", "a", None),
            ("s3+http://store", "a: b", None),
        ] {
            let client = connect(&Target { url: url.to_owned(), secret: Some(secret.to_owned()), ca: None });
            assert_eq!(client.as_ref().ok().map(Client::region), region, "{url} {secret}");
        }
    }
}
