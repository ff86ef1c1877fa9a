//! Asks a provider for its keys (OpenID Connect Discovery, section 4): by HTTPS only.

use super::FETCH_TIMEOUT;
use crate::settings::PrivateIssuer;
use bytes::Bytes;
use esker_client::{Client, Endpoint, Method, Policy, Proxies, Request, StatusCode, text_file};
use esker_env::OsDisk;
use esker_iam::{Issuer, ProviderKeys};
use esker_tls::ClientTls;
use hyper::http::{HeaderMap, Response, header};
use serde::Deserialize;
use serde::de::DeserializeOwned;
use std::time::Duration;

pub(super) const DOCUMENT_BYTES_MAX: usize = 128 << 10;
const TOKEN_BYTES_MAX: u64 = 64 << 10;
const REDIRECTS_MAX: usize = 3;
/// Where the API server of Kubernetes has its keys.
const KUBERNETES_KEYS: &str = "/openid/v1/jwks";

/// Only ever logged.
pub(super) type FetchError = Box<dyn std::error::Error + Send + Sync>;

#[derive(Deserialize)]
struct Discovery {
    jwks_uri: String,
}

/// How a provider is reached.
pub(crate) struct Server {
    issuer: String,
    tls: ClientTls,
    /// The issuer's own server, and the `Authorization` header that it alone gets.
    bearer: Option<(Endpoint, String)>,
}

/// The keys, and how long the provider says that they may be cached. The caller sets the deadline.
pub(super) async fn keys(
    issuer: &Issuer,
    private: Option<&PrivateIssuer>,
) -> Result<(ProviderKeys, Option<Duration>), FetchError> {
    let access = Server::open(issuer, private).await?;
    let found: Discovery = access.discover().await?;
    let url = match &access.bearer {
        // Kubernetes names its keys by the address of one API server, which must not get the token. The issuer has them, too.
        Some((server, _))
            if Endpoint::split(&found.jwks_uri).is_ok_and(|(_, path)| path == KUBERNETES_KEYS) =>
        {
            format!("{server}{KUBERNETES_KEYS}")
        }
        _ => found.jwks_uri,
    };
    let document = access.get(&url, REDIRECTS_MAX).await.map_err(|error| format!("{url:?}: {error}"))?;
    let keys = ProviderKeys::parse(document.body()).ok_or_else(|| format!("{url:?} is not a key set"))?;
    Ok((keys, lifetime(document.headers())))
}

impl Server {
    pub(crate) async fn open(issuer: &Issuer, private: Option<&PrivateIssuer>) -> Result<Server, FetchError> {
        let Issuer { url, thumbprints } = issuer.clone();
        let private = private.filter(|private| private.url == url).cloned();
        let server = tokio::task::spawn_blocking(move || match private {
            // Any account can register this URL, so its thumbprints must not decide who gets the token.
            Some(private) => Server::private(&private),
            None => {
                Ok(Server { issuer: url, tls: ClientTls::trusting_thumbprints(thumbprints), bearer: None })
            }
        });
        server.await?
    }

    /// Reads a part of its discovery document.
    pub(super) async fn discover<T: DeserializeOwned>(&self) -> Result<T, FetchError> {
        let url = format!("{}/.well-known/openid-configuration", self.issuer.trim_end_matches('/'));
        let document = self.get(&url, 0).await.map_err(|error| format!("{url}: {error}"))?;
        let found: serde_json::Value =
            serde_json::from_slice(document.body()).map_err(|error| format!("{url}: {error}"))?;
        if found["issuer"] != self.issuer {
            return Err(format!("{url} names another issuer: {}", found["issuer"]).into());
        }
        Ok(serde_json::from_value(found).map_err(|error| format!("{url}: {error}"))?)
    }

    pub(super) fn client(&self, endpoint: Endpoint) -> Client {
        Client::new(endpoint, Some(self.tls.clone()), Proxies::from_environment())
    }

    fn private(issuer: &PrivateIssuer) -> Result<Server, FetchError> {
        let bearer = match &issuer.token_file {
            Some(file) => {
                let token = text_file::read(file, TOKEN_BYTES_MAX)?;
                Some((Endpoint::split(&issuer.url)?.0, format!("Bearer {}", token.trim())))
            }
            None => None,
        };
        Ok(Server {
            issuer: issuer.url.clone(),
            tls: ClientTls::trusting(issuer.ca_file.as_deref(), &OsDisk)?,
            bearer,
        })
    }

    async fn get(&self, url: &str, redirects_max: usize) -> Result<Response<Bytes>, FetchError> {
        let (mut endpoint, mut target) = Endpoint::split(url)?;
        let mut redirects = 0;
        loop {
            if !endpoint.is_https() {
                return Err(format!("{endpoint} is not HTTPS").into());
            }
            let mut request = Request::new(Method::GET, target).reply_limit(DOCUMENT_BYTES_MAX);
            if let Some((_, bearer)) = self.bearer.as_ref().filter(|(server, _)| *server == endpoint) {
                request = request.header("authorization", bearer);
            }
            let client = self.client(endpoint.clone());
            let reply = client.with_policy(Policy::once(FETCH_TIMEOUT)).exchange(request).await?;
            let follows = reply.status().is_redirection() && redirects < redirects_max;
            let location = reply.headers().get(header::LOCATION).and_then(|location| location.to_str().ok());
            (endpoint, target) = match location.filter(|_| follows) {
                Some(path) if path.starts_with('/') => (endpoint, path.to_owned()),
                Some(url) => Endpoint::split(url)?,
                None if reply.status() == StatusCode::OK => return Ok(reply),
                None => return Err(format!("it answers {}", reply.status()).into()),
            };
            redirects += 1;
        }
    }
}

/// What is left of a reply's lifetime by `Cache-Control` and `Age` (RFC 9111, section 4.2).
fn lifetime(headers: &HeaderMap) -> Option<Duration> {
    let values = |name| headers.get_all(name).into_iter().filter_map(|value| value.to_str().ok());
    let limits = values(header::CACHE_CONTROL).flat_map(|value| value.split(',')).filter_map(|directive| {
        match directive.trim().to_ascii_lowercase().as_str() {
            "no-cache" | "no-store" => Some(0),
            directive => directive.strip_prefix("max-age=")?.trim_matches('"').parse::<u64>().ok(),
        }
    });
    let age = values(header::AGE).find_map(|age| age.parse().ok()).unwrap_or(0);
    Some(Duration::from_secs(limits.min()?.saturating_sub(age)))
}

#[cfg(test)]
mod tests {
    use super::*;
    use esker_env::{Permissions, SystemClock, write_atomically};
    use esker_tls::{CertificateFiles, ServerTls};
    use std::collections::HashMap;
    use std::path::{Path, PathBuf};
    use std::sync::{Arc, Mutex};
    use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
    use tokio::net::TcpListener;

    const DISCOVERY: &str = "/.well-known/openid-configuration";
    const KEYS: &str = r#"{"keys":[{"kid":"a"}]}"#;

    fn data(name: &str) -> PathBuf {
        Path::new(concat!(env!("CARGO_MANIFEST_DIR"), "/../tls/testdata")).join(name)
    }

    /// An HTTPS server on loopback, whose certificate a private CA has signed.
    #[derive(Default)]
    struct Site {
        url: String,
        /// By path: a document, or the URL that it redirects to.
        pages: Mutex<HashMap<&'static str, String>>,
        /// The bearer token of each request.
        tokens: Mutex<Vec<Option<String>>>,
    }

    impl Site {
        async fn start() -> Arc<Site> {
            let files = CertificateFiles { chain: data("server.pem"), key: data("server.key") };
            let tls = ServerTls::open(files, Arc::new(OsDisk), Arc::new(SystemClock::new())).unwrap();
            let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
            let site = Arc::new(Site {
                url: format!("https://{}", listener.local_addr().unwrap()),
                ..Site::default()
            });
            let served = Arc::clone(&site);
            tokio::spawn(async move {
                while let Ok((stream, _)) = listener.accept().await {
                    let Ok(mut stream) = tls.accept(stream).await else { continue };
                    let mut head = String::new();
                    while !head.ends_with("\r\n\r\n") {
                        head.push(stream.read_u8().await.unwrap().into());
                    }
                    stream.write_all(served.reply(&head).as_bytes()).await.unwrap();
                    stream.flush().await.unwrap();
                }
            });
            site
        }

        fn reply(&self, head: &str) -> String {
            let token = head.lines().find_map(|line| Some(line.split_once(": Bearer ")?.1.to_owned()));
            self.tokens.lock().unwrap().push(token);
            let page = self.pages.lock().unwrap()[head.split(' ').nth(1).unwrap()].clone();
            match page.starts_with('{') {
                true => format!("HTTP/1.1 200 OK\r\ncontent-length: {}\r\n\r\n{page}", page.len()),
                false => format!("HTTP/1.1 302 Found\r\nlocation: {page}\r\ncontent-length: 0\r\n\r\n"),
            }
        }

        fn put(&self, path: &'static str, page: &str) {
            self.pages.lock().unwrap().insert(path, page.to_owned());
        }

        fn names_keys_at(&self, url: &str) {
            self.put(DISCOVERY, &serde_json::json!({ "issuer": self.url, "jwks_uri": url }).to_string());
        }

        fn take_tokens(&self) -> Vec<Option<String>> {
            std::mem::take(&mut self.tokens.lock().unwrap())
        }
    }

    // access 65
    #[tokio::test]
    async fn only_the_private_issuer_gets_its_token() {
        let (own, other, dir) = (Site::start().await, Site::start().await, tempfile::tempdir().unwrap());
        let file = dir.path().join("token");
        let (ca_file, token_file) = (Some(data("authority.pem")), Some(file.clone()));
        let private = PrivateIssuer { url: own.url.clone(), ca_file, token_file };
        let fetch = async |url: &str| {
            keys(&Issuer { url: url.to_owned(), thumbprints: Vec::new() }, Some(&private)).await
        };
        own.put(KUBERNETES_KEYS, KEYS);
        own.put("/moved", &format!("{}/keys", other.url));
        other.put("/keys", KEYS);
        for (token, site, path, to_own, to_other) in
            [("a", &other, KUBERNETES_KEYS, 2, 0), ("b", &other, "/keys", 1, 1), ("c", &own, "/moved", 2, 1)]
        {
            write_atomically(&OsDisk, &file, format!("{token}\n").as_bytes(), Permissions::OwnerOnly)
                .unwrap();
            own.names_keys_at(&format!("{}{path}", site.url));
            assert!(fetch(&own.url).await.unwrap().0.has(Some("a")), "{path}");
            assert_eq!(own.take_tokens(), vec![Some(token.to_owned()); to_own], "{path}");
            assert_eq!(other.take_tokens(), vec![None; to_other], "{path}");
        }
        // Other issuers get neither CA nor token, even on the same server.
        for url in [&other.url, &format!("{}/api", own.url)] {
            assert!(fetch(url).await.is_err(), "{url}");
        }
        assert!(own.take_tokens().is_empty() && other.take_tokens().is_empty());
    }

    // access 56
    #[tokio::test]
    async fn keys_may_redirect_a_few_times_and_only_to_https() {
        let site = Site::start().await;
        let private =
            PrivateIssuer { url: site.url.clone(), ca_file: Some(data("authority.pem")), token_file: None };
        let issuer = Issuer { url: site.url.clone(), thumbprints: Vec::new() };
        site.names_keys_at(&format!("{}/moved", site.url));
        site.put("/keys", KEYS);
        for (location, expected) in
            [("/keys", "fetched"), ("/moved", "302"), (&*site.url.replace("https", "http"), "is not HTTPS")]
        {
            site.put("/moved", location);
            let outcome = keys(&issuer, Some(&private))
                .await
                .map_or_else(|error| error.to_string(), |_| "fetched".into());
            assert!(outcome.contains(expected), "{location}: {outcome}");
        }
    }

    #[test]
    fn the_strictest_directive_counts_less_the_age() {
        for (control, age, seconds) in [
            ("public, Max-Age=900, must-revalidate", "100", Some(800)),
            ("max-age=900, no-cache", "", Some(0)),
            ("max-age=9", "100", Some(0)),
            ("private, s-maxage=9", "", None),
        ] {
            let headers = [(header::CACHE_CONTROL, control), (header::AGE, age)];
            let headers = headers.into_iter().map(|(name, value)| (name, value.parse().unwrap())).collect();
            assert_eq!(lifetime(&headers), seconds.map(Duration::from_secs), "{control}");
        }
    }
}
