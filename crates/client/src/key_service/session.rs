//! Calls to the key service under one token.

use super::{KeyService, KeyServiceError, Login};
use crate::{Client, Error, Method, Policy, Request, text_file};
use KeyServiceError::{Refused, Unavailable, Unreachable};
use esker_seal::{CipherKey, TransitKey, WrappedKey};
use serde_json::{Value, json};
use std::time::Duration;
use tokio::sync::Semaphore;
use tokio::time::timeout;

/// For one call, and for reading the files. Whoever calls retries.
const DEADLINE: Duration = Duration::from_secs(5);
const REPLY_BYTES_MAX: usize = 256 << 10;
const SECRET_BYTES_MAX: u64 = 64 << 10;

/// Held by the thread that reads the files. One that hangs can't be cancelled, so no other is started until it returns.
static READING: Semaphore = Semaphore::const_new(1);

/// A token, and the connection that it is used on. It has no `Debug`, so that the token can't be logged.
pub struct Session {
    caller: Caller,
    token: String,
}

struct Caller {
    client: Client,
    namespace: String,
}

impl KeyService {
    /// Reads the CA and the secret anew, and obtains a token. A token from a file is checked only by its first use.
    ///
    /// # Errors
    /// A file can't be used, or the service does not answer or refuses.
    pub async fn log_in(&self) -> Result<Session, KeyServiceError> {
        let (caller, secret) = timeout(DEADLINE, self.read_files_in_turn()).await.map_err(|_| {
            Unavailable(format!(
                "--key-service-secret-file {} or the CA's file can't be read within {} s: check their file systems",
                self.secret_file.display(),
                DEADLINE.as_secs()
            ))
        })??;
        let (mount, body) = match &self.login {
            Login::Token => return Ok(Session { caller, token: secret }),
            Login::AppRole { mount, role_id } => (mount, json!({ "role_id": role_id, "secret_id": secret })),
            Login::Kubernetes { mount, role } => (mount, json!({ "role": role, "jwt": secret })),
        };
        let path = format!("auth/{mount}/login");
        let reply = caller.post(&path, "", &body, &secret).await?;
        let token = reply["auth"]["client_token"].as_str().filter(|token| is_token(token));
        Ok(Session { token: token.ok_or_else(|| unexpected(&path))?.to_owned(), caller })
    }

    async fn read_files_in_turn(&self) -> Result<(Caller, String), KeyServiceError> {
        let turn = READING.acquire().await.map_err(|error| Unavailable(error.to_string()))?;
        let service = self.clone();
        let read = esker_env::spawn_blocking(move || {
            let _turn = turn;
            service.read_files()
        });
        read.await.map_err(|error| Unavailable(error.to_string()))?
    }

    fn read_files(&self) -> Result<(Caller, String), KeyServiceError> {
        let client = Client::connect(self.endpoint.clone(), self.ca_file.as_deref(), "--key-service-ca-file");
        let client = client.map_err(|error| Refused(error.to_string()))?.with_policy(Policy::once(DEADLINE));
        // An agent that writes the file may start later than the gateway.
        let unusable = |why| Unavailable(format!("--key-service-secret-file {why}"));
        let secret = text_file::read(&self.secret_file, SECRET_BYTES_MAX)
            .map_err(|error| unusable(error.to_string()))?;
        if !is_token(secret.trim()) {
            return Err(unusable(format!(
                "{} must hold one secret and nothing else",
                self.secret_file.display()
            )));
        }
        Ok((
            Caller { client, namespace: self.namespace.clone().unwrap_or_default() },
            secret.trim().to_owned(),
        ))
    }
}

impl Session {
    /// Encrypts a key, and proves that the result decrypts to it (enterprise 1).
    ///
    /// # Errors
    /// The service does not answer or refuses, or it has no such transit key.
    pub async fn wrap(&self, by: &TransitKey, key: &CipherKey) -> Result<WrappedKey, KeyServiceError> {
        // Encrypting would create a misspelt transit key, if the token may. Decrypting reports it before it reads the input.
        match self.post(&by.path("decrypt"), &json!({ "ciphertext": "vault:v1:AAAA" })).await {
            Err(Refused(why)) if !why.contains("key not found") => {}
            other => drop(other?),
        }
        let path = by.path("encrypt");
        let reply = self.post(&path, &json!({ "plaintext": key.to_base64() })).await?;
        let ciphertext = reply["data"]["ciphertext"].as_str().unwrap_or_default();
        let wrapped = WrappedKey::new(by.clone(), ciphertext).map_err(|_| unexpected(&path))?;
        if self.unwrap(&wrapped).await? != *key {
            return Err(unexpected(&by.path("decrypt")));
        }
        Ok(wrapped)
    }

    /// Decrypts a key. The caller compares it with its fingerprint.
    ///
    /// # Errors
    /// The service does not answer or refuses.
    pub async fn unwrap(&self, wrapped: &WrappedKey) -> Result<CipherKey, KeyServiceError> {
        let path = wrapped.by().path("decrypt");
        let reply = self.post(&path, &json!({ "ciphertext": wrapped.ciphertext() })).await?;
        reply["data"]["plaintext"].as_str().and_then(CipherKey::from_base64).ok_or_else(|| unexpected(&path))
    }

    async fn post(&self, path: &str, body: &Value) -> Result<Value, KeyServiceError> {
        self.caller.post(path, &self.token, body, &self.token).await
    }
}

impl Caller {
    /// `token` is empty for a login. Errors leave `secret` out.
    async fn post(
        &self,
        path: &str,
        token: &str,
        body: &Value,
        secret: &str,
    ) -> Result<Value, KeyServiceError> {
        let request = Request::new(Method::POST, format!("/v1/{path}"))
            .header("content-type", "application/json")
            .header("x-vault-request", "true")
            .header("x-vault-namespace", &self.namespace)
            .header("x-vault-token", token)
            .body(body.to_string())
            .reply_limit(REPLY_BYTES_MAX);
        let reply = self.client.exchange(request).await.map_err(|error| match error {
            Error::Unreachable { endpoint, reason } => {
                Unreachable(format!("the key service at {endpoint} can't be reached: {reason}"))
            }
            error => Refused(error.to_string()),
        })?;
        let json = serde_json::from_slice(reply.body()).unwrap_or_default();
        match reply.status() {
            status if status.is_success() => Ok(json),
            status => Err(KeyServiceError::of_reply(path, status, &json, secret)),
        }
    }
}

fn is_token(text: &str) -> bool {
    !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_graphic())
}

/// Does not quote the reply, which may have a key or a token.
fn unexpected(path: &str) -> KeyServiceError {
    Refused(format!("unexpected reply to {path}: check that --key-service names a Vault"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Endpoint;

    // enterprise 2
    #[tokio::test(start_paused = true)]
    async fn a_login_gives_up_while_an_earlier_read_hangs() {
        let service = KeyService {
            endpoint: Endpoint::parse("https://127.0.0.1:1").unwrap(),
            ca_file: None,
            namespace: None,
            login: Login::Token,
            secret_file: "secret".into(),
        };
        let _hanging = READING.acquire().await.unwrap();
        let error = service.log_in().await.err().unwrap();
        assert!(matches!(&error, Unavailable(why) if why.contains("can't be read within 5 s")), "{error}");
    }
}
