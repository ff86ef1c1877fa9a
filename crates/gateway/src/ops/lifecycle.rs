//! What replies announce of a bucket's lifecycle rules: when an object expires, and when an upload is aborted
//! (lock-lifecycle 28, 29).
//!
//! The rules came with what the bucket says of permissions, so a bucket without any costs nothing here.

use super::OpContext;
use crate::reply::{Reply, ReplyExt as _};
use esker_index::outcome::Written;
use esker_objects::headers::{ascii, http_date};
use esker_s3::encoding::encode;
use esker_s3::lifecycle::{Action, Below, Content, Place, VersionFacts};
use esker_types::{ObjectKey, Timestamp, VersionLock};
use hyper::http::{HeaderName, HeaderValue};

const EXPIRATION: HeaderName = HeaderName::from_static("x-amz-expiration");
const ABORT_DATE: HeaderName = HeaderName::from_static("x-amz-abort-date");
const ABORT_RULE_ID: HeaderName = HeaderName::from_static("x-amz-abort-rule-id");

/// A key whose current object may expire.
pub(super) struct Expiring {
    key: ObjectKey,
}

impl OpContext<'_> {
    /// The key, if its bucket has rules.
    pub(super) fn expiring(&self, key: &ObjectKey) -> Option<Expiring> {
        self.allowed.lifecycle().map(|_| Expiring { key: key.clone() })
    }

    /// Says of a version that was just written when it expires.
    pub(super) async fn announce_written(
        &self,
        reply: Reply,
        expiring: Option<Expiring>,
        written: &Written,
    ) -> Reply {
        match expiring {
            None => reply,
            Some(of) => Box::pin(self.announce(reply, of, written.last_modified, written.size)).await,
        }
    }

    /// Says of a current object when it expires.
    pub(super) async fn announce(
        &self,
        reply: Reply,
        Expiring { key }: Expiring,
        last_modified: Timestamp,
        size: u64,
    ) -> Reply {
        let (Some(rules), Ok(bucket)) = (self.allowed.lifecycle(), self.bucket()) else { return reply };
        let found = match rules.asks_for_tags(key.as_str()) {
            true => self.core.attached(bucket, &key, None).await,
            false => Ok(None),
        };
        // What was asked for is done, and the reply good without the header.
        let Ok(found) = found else { return reply };
        let tags = found.map_or_else(Vec::new, |(_, answer)| answer.tags);
        let content = Content::Object { size, tags: &tags, lock: VersionLock::default() };
        let place = Place::Current(Below::Nothing);
        let version = VersionFacts { key: key.as_str(), last_modified, content, place };
        match rules.due(&version, self.core.settings.calendar) {
            Some(due) if due.action == Action::ExpireCurrent => {
                reply.with(EXPIRATION, due.expiration_header())
            }
            _ => reply,
        }
    }

    /// Says when an upload that was begun then is aborted.
    pub(super) fn announce_abort(&self, mut reply: Reply, key: &ObjectKey, initiated: Timestamp) -> Reply {
        let rules = self.allowed.lifecycle();
        let due =
            rules.and_then(|rules| rules.upload_due(key.as_str(), initiated, self.core.settings.calendar));
        if let Some(due) = due {
            let id = HeaderValue::from_str(&due.rule.id).unwrap_or_else(|_| ascii(&encode(&due.rule.id)));
            reply.headers_mut().insert(ABORT_DATE, http_date(due.at));
            reply.headers_mut().insert(ABORT_RULE_ID, id);
        }
        reply
    }
}
