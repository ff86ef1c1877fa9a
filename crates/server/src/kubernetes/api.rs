//! Kubernetes' API server, as a pod with a service account reaches it.

use super::KubernetesError;
use clap::Args;
use esker_client::{Client, Endpoint, Method, Policy, Proxies, Request, StatusCode};
use esker_env::{OsDisk, read_file};
use esker_tls::ClientTls;
use serde_json::Value;
use std::path::{Path, PathBuf};
use std::time::Duration;

const ANSWER_TIMEOUT: Duration = Duration::from_secs(30);
/// One object is far smaller.
const ANSWER_BYTES_MAX: usize = 4 << 20;
const FILE_BYTES_MAX: u64 = 1 << 20;

/// What Kubernetes tells each pod.
#[derive(Args)]
pub(crate) struct Pod {
    #[arg(long, env = "KUBERNETES_SERVICE_HOST", hide = true)]
    api_host: String,
    #[arg(long, env = "KUBERNETES_SERVICE_PORT", hide = true, default_value_t = 443)]
    api_port: u16,
    /// The folder with the service account's token
    #[arg(long, hide = true, default_value = "/var/run/secrets/kubernetes.io/serviceaccount")]
    account: PathBuf,
}

impl Pod {
    pub(super) fn api(&self) -> Result<Api, KubernetesError> {
        let host = match self.api_host.contains(':') {
            true => format!("[{}]", self.api_host),
            false => self.api_host.clone(),
        };
        let tls = ClientTls::trusting(Some(&self.account.join("ca.crt")), &OsDisk);
        let tls = tls.map_err(|error| KubernetesError::Usage(error.to_string()))?;
        let endpoint = Endpoint::parse(&format!("https://{host}:{}", self.api_port))?;
        Ok(Api {
            client: Client::new(endpoint, Some(tls), Proxies::default())
                .with_policy(Policy::once(ANSWER_TIMEOUT)),
            token: text(&self.account.join("token"))?,
            namespace: text(&self.account.join("namespace"))?,
        })
    }
}

fn text(path: &Path) -> Result<String, KubernetesError> {
    let unusable =
        |why: &str| KubernetesError::Usage(format!("this is no pod with a service account: {why}"));
    let bytes = read_file(&OsDisk, path, FILE_BYTES_MAX).map_err(|error| unusable(&error.to_string()))?;
    let bytes = bytes.ok_or_else(|| unusable(&format!("there is no {}", path.display())))?;
    let text = String::from_utf8(bytes).map_err(|_| unusable(&format!("{} is not text", path.display())))?;
    Ok(text.trim().to_owned())
}

/// A client of the API server that sees the pod's own namespace.
pub(super) struct Api {
    client: Client,
    token: String,
    namespace: String,
}

impl Api {
    /// Asks for something about a kind of objects in the namespace; `path` is such as `api/v1` and `secrets/NAME`.
    pub(super) async fn ask(
        &self,
        method: Method,
        (version, path): (&str, &str),
        body: Option<&Value>,
    ) -> Result<(StatusCode, Value), KubernetesError> {
        let path = format!("/{version}/namespaces/{}/{path}", self.namespace);
        let request = Request::new(method, path)
            .header("content-type", "application/json")
            .header("authorization", &format!("Bearer {}", self.token))
            .body(body.map(Value::to_string).unwrap_or_default());
        let reply = self.client.exchange(request.reply_limit(ANSWER_BYTES_MAX)).await?;
        let answer = serde_json::from_slice(reply.body()).map_err(|error| KubernetesError::Unreachable {
            who: format!("Kubernetes' API server at {}", self.client.endpoint()),
            why: error.to_string(),
        })?;
        Ok((reply.status(), answer))
    }
}

/// What the API server says against a request.
pub(super) fn refused(what: &str, status: StatusCode, answer: &Value) -> KubernetesError {
    let message = answer["message"].as_str().unwrap_or("it does not say why");
    KubernetesError::Failed(format!("{what}: Kubernetes answers {status}: {message}"))
}
