//! What reading and changing a store share.

use super::parse::Declaration;
use super::policy::Account;
use super::schema::KEY;
use super::tree::entries;
use super::wire;
use esker_client::api::targets::{EventFormat, NewTarget};
use esker_client::{Client, Method, Request};
use esker_s3::xml::Element;
use futures::{StreamExt as _, TryStreamExt as _, stream};
use serde_json::Value;

/// Enough to share the server's syncs, and few enough to leave room for its other clients.
pub(super) const CONCURRENCY: usize = 16;

/// Why a file could not be applied.
#[derive(Debug, thiserror::Error)]
pub enum ApplyError {
    /// The file does not fit the store. Nothing was changed.
    #[error("{0}")]
    Mistakes(String),
    /// A request failed.
    #[error("{doing}: {error}")]
    Call {
        /// What it was for.
        doing: String,
        /// The reply, or the lack of one.
        error: esker_client::Error,
    },
    /// Somebody else changed the store after it was read.
    #[error("{0}: the store has changed meanwhile")]
    Overtaken(String),
}

impl ApplyError {
    /// Whether applying the same file again may succeed.
    pub fn is_transient(&self) -> bool {
        match self {
            ApplyError::Mistakes(_) => false,
            ApplyError::Call { error, .. } => error.is_transient() || error.is("OperationAborted"),
            ApplyError::Overtaken(_) => true,
        }
    }
}

impl From<ApplyError> for crate::Error {
    fn from(error: ApplyError) -> crate::Error {
        match error {
            ApplyError::Mistakes(text) => crate::Error::Usage(format!("{text}\nnothing was changed")),
            ApplyError::Call { error: esker_client::Error::Refused(ref refusal), .. }
                if !refusal.code.is_empty() =>
            {
                crate::Error::Failed(error.to_string())
            }
            ApplyError::Call { error, doing } => match error {
                esker_client::Error::Refused(_) => error.into(),
                _ => crate::Error::from(error).with_hint(doing),
            },
            ApplyError::Overtaken(_) => crate::Error::Failed(error.to_string()),
        }
    }
}

/// Runs some at a time, and returns the results in order.
pub(super) async fn all<T, E>(calls: Vec<impl Future<Output = Result<T, E>>>) -> Result<Vec<T>, E> {
    stream::iter(calls).buffered(CONCURRENCY).try_collect().await
}

pub(super) fn account_block(method: Method, account: &Account) -> Request {
    Request::new(method, "/v20180820/configuration/publicAccessBlock")
        .header("x-amz-account-id", &account.id.to_string())
}

/// Calls IAM with the parameters that are not null.
pub(super) async fn iam(
    client: &Client,
    action: &str,
    parameters: &Value,
) -> Result<Element, esker_client::Error> {
    let parameters: Vec<_> =
        entries(parameters).filter_map(|(name, it)| Some((name, it.as_str()?))).collect();
    client.iam(action, &parameters).await
}

/// The parameters that import a key, or why its secret is unavailable.
pub(super) fn key_parameters(file: &Declaration, at: &[String], key: &Value) -> Result<Value, String> {
    let mut parameters: Value = wire::parameters(KEY, key).into_iter().collect();
    parameters["UserName"] = at[1].as_str().into();
    parameters["AccessKeyId"] = at[3].as_str().into();
    parameters["SecretAccessKey"] = file.secret(at, "secret")?.into();
    Ok(parameters)
}

/// A target with its secrets, or why one is unavailable.
pub(super) fn new_target(file: &Declaration, at: &[String], target: &Value) -> Result<NewTarget, String> {
    let url = target["url"].as_str().map_or_else(|| file.secret(at, "url"), Ok)?.to_owned();
    let secret = target.get("secret").map(|_| file.secret(at, "secret")).transpose()?.map(str::to_owned);
    let format = match target["format"] == "minio" {
        true => Some(EventFormat::Minio),
        false => (!url.starts_with("s3")).then_some(EventFormat::S3),
    };
    Ok(NewTarget { url, secret, ca: target["ca"].as_str().map(str::to_owned), replace: true, format })
}
