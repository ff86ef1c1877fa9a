//! A bucket's change feed and its readers (changes 4). Positions are opaque to clients.

use super::Time;
use crate::{Client, Error, Method, Request};
use serde::{Deserialize, Serialize};
use std::time::Duration;

/// How long a page of changes may take beyond its wait.
const REPLY_TIMEOUT: Duration = Duration::from_secs(15);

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
    /// Whether that change is dated in the future, so that its age is unknown and shows as 0.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub lag_unknown: bool,
    /// The lag at which it expires.
    pub max_lag_seconds: u32,
}

impl Client {
    /// A page of the changes that follow a position, `start` or `end`. If there is none yet, the server waits for up to
    /// `wait_seconds`. Don't wait after `end`: a retry would begin at a later end, and miss changes.
    pub async fn changes(
        &self,
        bucket: &str,
        prefix: &str,
        after: &str,
        wait_seconds: u32,
    ) -> Result<(Vec<Change>, PageEnd), Error> {
        let request = Request::bucket(Method::GET, bucket)
            .flag("esker-changes")
            .query("after", after)
            .query_some("prefix", (!prefix.is_empty()).then_some(prefix))
            .query("wait", wait_seconds)
            .timeout(Duration::from_secs(wait_seconds.into()) + REPLY_TIMEOUT);
        let text = self.text(request).await?;
        parse_page(&text).ok_or_else(|| Error::unreadable(&text))
    }

    /// A bucket's feed, with the readers that the caller may change.
    pub async fn feed(&self, bucket: &str) -> Result<Feed, Error> {
        self.json(Request::bucket(Method::GET, bucket).flag("esker-readers")).await
    }

    /// Opens a feed without a reader, or keeps it open, for at least half an hour.
    pub async fn lease_feed(&self, bucket: &str) -> Result<Feed, Error> {
        self.json(action(bucket, "lease")).await
    }

    /// Adds a reader at the feed's end. An existing one keeps its position.
    pub async fn add_reader(
        &self,
        bucket: &str,
        name: &str,
        max_lag_seconds: Option<u32>,
    ) -> Result<Feed, Error> {
        self.json(action(bucket, "add").query("name", name).query_some("max-lag", max_lag_seconds)).await
    }

    /// Records that a reader has handled all changes up to a position.
    pub async fn advance_reader(&self, bucket: &str, name: &str, position: &str) -> Result<Feed, Error> {
        self.json(action(bucket, "advance").query("name", name).query("position", position)).await
    }

    /// Moves a reader to the feed's end, even if it has expired.
    pub async fn skip_reader(&self, bucket: &str, name: &str) -> Result<Feed, Error> {
        self.json(action(bucket, "skip").query("name", name)).await
    }

    /// Removes a reader.
    pub async fn remove_reader(&self, bucket: &str, name: &str) -> Result<(), Error> {
        let request = action(bucket, "remove").query("name", name).done_if_retry_gets("NoSuchReader");
        self.send(request).await.map(drop)
    }
}

fn action(bucket: &str, name: &str) -> Request {
    Request::bucket(Method::POST, bucket).flag("esker-readers").query("action", name).repeatable()
}

fn parse_page(text: &str) -> Option<(Vec<Change>, PageEnd)> {
    let mut lines = text.lines();
    let end: PageEnd = serde_json::from_str(lines.next_back()?).ok()?;
    let changes: Option<Vec<Change>> = lines.map(|line| serde_json::from_str(line).ok()).collect();
    Some((changes?, end))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_page_needs_its_last_line_and_has_no_other_lines_than_changes() {
        let change =
            r#"{"position":"2-a","sequence":2,"time":"2026-01-02T03:04:05.000Z","event":"E","key":"k"}"#;
        let end = r#"{"next":"3-b","more":true}"#;
        let count = |text: &str| parse_page(text).map(|(changes, _)| changes.len());
        assert_eq!(count(&format!("{end}\n")), Some(0));
        assert_eq!(count(&format!("{change}\n{change}\n{end}\n")), Some(2));
        for broken in
            [String::new(), format!("{change}\n"), format!("{change}\n{{\"next\""), format!("{{}}\n{end}\n")]
        {
            assert_eq!(count(&broken), None, "{broken}");
        }
    }
}
