//! The store, as these commands ask it.

use super::UndoError;
use crate::profile::{Found, Reach};
use crate::s3_client::{Keys, S3Client};
use esker_s3::encoding::encode;
use esker_s3::printable::printable;
use esker_s3::xml::Element;
use hyper::{Method, StatusCode};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

/// A part of a bucket.
pub(super) struct Store {
    client: S3Client,
    bucket: String,
    prefix: String,
}

/// What an undo does about a key.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize, Serialize)]
#[serde(rename_all = "kebab-case")]
pub(super) enum Change {
    Restored,
    Returned,
    Deleted,
    Gone,
}

#[derive(Debug, Deserialize, Serialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Version {
    pub(super) version_id: String,
    pub(super) sequence: u64,
    pub(super) last_modified: String,
    pub(super) size: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) etag: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) removed: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) written_by: Option<String>,
}

#[derive(Debug, Deserialize, Serialize)]
pub(super) struct Difference {
    pub(super) key: String,
    pub(super) before: Option<Version>,
    pub(super) after: Option<Version>,
    pub(super) undo: Change,
}

#[derive(Debug, Deserialize)]
pub(super) struct DiffPage {
    pub(super) from: u64,
    pub(super) to: u64,
    pub(super) differences: Vec<Difference>,
    #[serde(default)]
    pub(super) incomplete: bool,
    pub(super) next: Option<String>,
}

/// What was done to some keys.
#[derive(Debug, Default, Deserialize, Serialize)]
pub(super) struct UndoStep {
    pub(super) to: u64,
    pub(super) base: u64,
    pub(super) restored: u64,
    pub(super) returned: u64,
    pub(super) deleted: u64,
    pub(super) gone: Vec<String>,
    pub(super) changed: Vec<String>,
    pub(super) denied: Vec<String>,
    /// The job that did it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) job: Option<u64>,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(super) incomplete: bool,
    #[serde(skip_serializing)]
    pub(super) next: Option<String>,
}

impl UndoStep {
    pub(super) fn add(&mut self, step: UndoStep) {
        self.restored += step.restored;
        self.returned += step.returned;
        self.deleted += step.deleted;
        self.gone.extend(step.gone);
        self.changed.extend(step.changed);
        self.denied.extend(step.denied);
    }

    /// How many keys it has looked at.
    pub(super) fn keys(&self) -> u64 {
        let others = self.gone.len() + self.changed.len() + self.denied.len();
        self.restored + self.returned + self.deleted + others as u64
    }
}

impl Store {
    pub(super) fn new(reach: Reach, bucket: &str, prefix: &str) -> Result<Store, UndoError> {
        let Found { endpoint, region, ca_file, access_key, secret_key, session_token } =
            reach.find().map_err(UndoError::Usage)?;
        let keys = Keys { access_key, secret_key, session_token, region };
        let client = S3Client::new(&endpoint, ca_file.as_deref(), keys).map_err(UndoError::Usage)?;
        Ok(Store { client, bucket: bucket.to_owned(), prefix: prefix.to_owned() })
    }

    /// The bucket and the prefix, as commands take them.
    pub(super) fn place(&self) -> String {
        if self.prefix.is_empty() { self.bucket.clone() } else { format!("{}/{}", self.bucket, self.prefix) }
    }

    pub(super) async fn get<T: DeserializeOwned>(
        &self,
        operation: &str,
        parameters: &[(&str, Option<&str>)],
    ) -> Result<T, UndoError> {
        self.answer(self.client.get(&self.path(operation, parameters)).await)
    }

    pub(super) async fn post<T: DeserializeOwned>(
        &self,
        operation: &str,
        parameters: &[(&str, Option<&str>)],
    ) -> Result<T, UndoError> {
        self.answer(self.client.request(Method::POST, &self.path(operation, parameters), None).await)
    }

    fn path(&self, operation: &str, parameters: &[(&str, Option<&str>)]) -> String {
        let path = format!("/{}?{operation}=&prefix={}", encode(&self.bucket), encode(&self.prefix));
        let given = parameters.iter().filter_map(|(name, value)| Some((name, value.as_ref()?)));
        given.fold(path, |path, (name, value)| format!("{path}&{name}={}", encode(value)))
    }

    fn answer<T: DeserializeOwned>(
        &self,
        answer: Result<(StatusCode, String), String>,
    ) -> Result<T, UndoError> {
        let unreachable = |why| UndoError::Unreachable { endpoint: self.client.endpoint(), why };
        let (status, text) = answer.map_err(unreachable)?;
        let unreadable = || UndoError::Unreadable(text.chars().take(200).collect());
        if status.is_success() {
            return serde_json::from_str(&text).map_err(|_| unreadable());
        }
        let error =
            Element::parse_reply(text.as_bytes(), "Error").map_err(|_| match status.is_server_error() {
                // A load balancer that has no node to ask.
                true => unreachable(status.to_string()),
                false => unreadable(),
            })?;
        let text_of = |name: &str| {
            error
                .children
                .iter()
                .find(|child| child.name == name)
                .map(|child| printable(&child.text).into_owned())
        };
        let (code, message) = (text_of("Code"), text_of("Message"));
        Err(UndoError::Refused { code: code.unwrap_or_default(), message: message.unwrap_or_default() })
    }
}
