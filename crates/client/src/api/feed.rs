//! A bucket's change feed and its readers (changes 4). Positions are opaque to clients.

use super::Time;
use serde::{Deserialize, Serialize};

/// One line of `GET /B?esker-changes`. Members without a value are left out.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Change {
    /// The position after this change.
    pub position: String,
    /// Its place in the bucket's order.
    pub sequence: u64,
    /// Its date.
    pub time: Time,
    /// Its name, such as `ObjectCreated:Put`.
    pub event: String,
    /// The key; none for a change of the bucket.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub key: Option<String>,
    /// The version's id, which may be the text `null`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub version_id: Option<String>,
    /// The object's length in bytes; none for a delete marker.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub size: Option<u64>,
    /// The object's entity tag, without quotes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub etag: Option<String>,
    /// The unique id of the principal that asked for it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub author: Option<String>,
    /// The `x-amz-request-id` of that request.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub request_id: Option<String>,
}

/// The last line of `GET /B?esker-changes`. A reply without it was cut off.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PageEnd {
    /// The position to continue after.
    pub next: String,
    /// Whether further changes follow it already.
    pub more: bool,
}

/// The reply of `GET /B?esker-readers`, and of every action.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Feed {
    /// The position before the oldest change that is kept; none while the bucket records no changes.
    pub start: Option<String>,
    /// The position after the newest one.
    pub end: Option<String>,
    /// The readers that the caller may change, in the order of their names.
    pub readers: Vec<Reader>,
}

/// A named reader.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Reader {
    /// Its name.
    pub name: String,
    /// The unique id of the principal that added it.
    pub owner: String,
    /// It has handled all changes up to here.
    pub position: String,
    /// Whether it has missed changes.
    pub expired: bool,
    /// How many changes it has not read; none if it has expired.
    pub unread: Option<u64>,
    /// The age of the first of them; 0 without any.
    pub lag_seconds: u64,
    /// The lag at which it expires.
    pub max_lag_seconds: u32,
}
