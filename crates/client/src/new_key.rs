//! An access key that was just made, as it is handed to a person.

use crate::{Client, Fields as _};
use esker_s3::xml::Element;
use serde::Serialize;
use std::fmt;

/// A new key, and where it is valid. It is displayed with lines to paste into a shell.
#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
pub struct NewKey {
    access_key: String,
    secret_key: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    session_token: Option<String>,
    /// When it stops working, if it does.
    pub expires: Option<String>,
    /// The region that requests name.
    pub region: String,
    /// The URL of S3.
    pub endpoint: String,
}

impl NewKey {
    /// The key in this child of a reply.
    pub fn read(client: &Client, reply: &Element, name: &str) -> NewKey {
        let key = reply.find(name).unwrap_or(reply);
        NewKey {
            access_key: key.field("AccessKeyId").to_owned(),
            secret_key: key.field("SecretAccessKey").to_owned(),
            session_token: key.optional("SessionToken"),
            expires: key.optional("ExpirationDate").or_else(|| key.optional("Expiration")),
            region: client.region().to_owned(),
            endpoint: client.endpoint(),
        }
    }

    /// The commands that set a shell up to use it.
    pub fn exports(&self) -> Vec<String> {
        let variables = [
            ("ACCESS_KEY_ID", Some(&self.access_key)),
            ("SECRET_ACCESS_KEY", Some(&self.secret_key)),
            ("DEFAULT_REGION", Some(&self.region)),
            ("ENDPOINT_URL", Some(&self.endpoint)),
            ("SESSION_TOKEN", self.session_token.as_ref()),
        ];
        variables
            .into_iter()
            .filter_map(|(name, value)| Some(format!("export AWS_{name}={}", value?)))
            .collect()
    }
}

impl fmt::Display for NewKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "The secret key is shown only now:\n")?;
        self.exports().iter().try_for_each(|line| writeln!(f, "  {line}"))
    }
}
