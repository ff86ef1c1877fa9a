//! Event notifications: which changes a subscriber wants, and the message that describes one (changes 8, 9).

use crate::error::{ErrorCode, S3Error};
use crate::times::format_iso8601;
use esker_types::{BucketName, ETag, ObjectKey, Timestamp, VersionId};
use std::collections::BTreeSet;
use std::fmt::{self, Write as _};

/// The events that fire. Here and below, names lack their `s3:`.
const EVENTS: [&str; 12] = [
    "ObjectCreated:Put",
    "ObjectCreated:Post",
    "ObjectCreated:Copy",
    "ObjectCreated:CompleteMultipartUpload",
    "ObjectRemoved:Delete",
    "ObjectRemoved:DeleteMarkerCreated",
    "LifecycleExpiration:Delete",
    "LifecycleExpiration:DeleteMarkerCreated",
    "ObjectTagging:Put",
    "ObjectTagging:Delete",
    "ObjectAcl:Put",
    "ObjectRetention:Put",
];
/// They never fire, but `mc watch` and `mc mirror --watch` ask for them by default.
const SILENT: [&str; 3] = ["ObjectAccessed:*", "BucketCreated:*", "BucketRemoved:*"];
/// The other families of events in S3 and MinIO.
const UNIMPLEMENTED: [&str; 8] = [
    "IntelligentTiering",
    "LifecycleTransition",
    "ObjectAccessed",
    "ObjectRestore",
    "ObjectTransition",
    "ReducedRedundancyLostObject",
    "Replication",
    "Scanner",
];
/// The ETag of a delete marker: the MD5 of no bytes.
const MARKER_ETAG: &str = "d41d8cd98f00b204e9800998ecf8427e";

/// Selects changes by their events and keys.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct EventFilter {
    events: BTreeSet<&'static str>,
    /// Keys start with this.
    pub prefix: String,
    suffix: String,
}

impl EventFilter {
    /// A filter for events such as `s3:ObjectCreated:Put` and `s3:ObjectRemoved:*`.
    ///
    /// # Errors
    /// `NotImplemented` for an event that Esker does not have, `InvalidArgument` for an unknown one.
    pub fn new<'a>(
        names: impl IntoIterator<Item = &'a str>,
        prefix: &str,
        suffix: &str,
    ) -> Result<EventFilter, S3Error> {
        let mut events = BTreeSet::new();
        for name in names {
            events.extend(events_named(name)?);
        }
        Ok(EventFilter { events, prefix: prefix.to_owned(), suffix: suffix.to_owned() })
    }

    /// Whether it selects this event, named without `s3:`, of this key.
    pub fn matches(&self, event: &str, key: &str) -> bool {
        self.events.contains(event) && key.starts_with(&self.prefix) && key.ends_with(&self.suffix)
    }
}

fn events_named(text: &str) -> Result<Vec<&'static str>, S3Error> {
    let name = text.strip_prefix("s3:").unwrap_or_default();
    let is_named = |event: &&str| *event == name || name.strip_suffix(":*") == Some(family(event));
    let events: Vec<&'static str> = EVENTS.into_iter().filter(is_named).collect();
    if !events.is_empty() || SILENT.contains(&name) {
        Ok(events)
    } else if UNIMPLEMENTED.contains(&family(name)) {
        let message = format!("Esker has no s3:{} events. Leave them out.", family(name));
        Err(S3Error::message(ErrorCode::NotImplemented, message))
    } else {
        let message =
            "The event is unknown. Events have names such as s3:ObjectCreated:Put and s3:ObjectRemoved:*";
        Err(S3Error::invalid_argument("Event", text, message))
    }
}

fn family(event: &str) -> &str {
    event.split_once(':').map_or(event, |(family, _)| family)
}

/// One event. It is displayed as a line of JSON for `mc watch`: the name has `s3:`, the key is not encoded, and there is no
/// address (changes 14).
#[derive(Clone, Copy, Debug)]
pub struct EventMessage<'a> {
    /// Its name, without `s3:`.
    pub event: &'a str,
    /// The date of the change.
    pub time: Timestamp,
    /// The server's region.
    pub region: &'a str,
    /// The unique id of the principal that asked for the change; empty if it is not shown.
    pub author: &'a str,
    /// The id of that request; likewise.
    pub request_id: &'a str,
    /// The bucket.
    pub bucket: &'a BucketName,
    /// The canonical id of the bucket's owner.
    pub owner: &'a str,
    /// The key.
    pub key: &'a ObjectKey,
    /// The version.
    pub version: &'a VersionId,
    /// Its size and entity tag; none for a delete marker.
    pub object: Option<&'a (u64, ETag)>,
}

impl EventMessage<'_> {
    fn write_object(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, r#"{{"key":{}"#, Quoted(self.key.as_str()))?;
        match (family(self.event), self.object) {
            ("ObjectRemoved" | "LifecycleExpiration", _) if self.event.ends_with(":Delete") => {}
            ("ObjectCreated", Some((size, etag))) => {
                write!(f, r#","size":{size},"eTag":{}"#, Quoted(&etag.to_string()))?;
            }
            (_, Some((_, etag))) => write!(f, r#","eTag":{}"#, Quoted(&etag.to_string()))?,
            (_, None) => write!(f, r#","eTag":"{MARKER_ETAG}""#)?,
        }
        if *self.version != VersionId::Null {
            write!(f, r#","versionId":{}"#, Quoted(&self.version.to_string()))?;
        }
        write!(f, r#","sequencer":"{:016X}"}}"#, self.time.0)
    }
}

impl fmt::Display for EventMessage<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let EventMessage { event, bucket, .. } = self;
        let [region, author, id, owner] = [self.region, self.author, self.request_id, self.owner].map(Quoted);
        let is_newer = matches!(family(event), "ObjectTagging" | "ObjectAcl" | "LifecycleExpiration");
        let (version, time) = (if is_newer { "2.3" } else { "2.1" }, format_iso8601(self.time));
        write!(
            f,
            r#"{{"Records":[{{"eventVersion":"{version}","eventSource":"aws:s3","awsRegion":{region},"#
        )?;
        write!(
            f,
            r#""eventTime":"{time}","eventName":"s3:{event}","userIdentity":{{"principalId":{author}}},"#
        )?;
        write!(
            f,
            r#""requestParameters":{{}},"responseElements":{{"x-amz-request-id":{id},"x-amz-id-2":{id}}},"#
        )?;
        write!(
            f,
            r#""s3":{{"s3SchemaVersion":"1.0","configurationId":"watch","bucket":{{"name":"{bucket}","#
        )?;
        write!(f, r#""ownerIdentity":{{"principalId":{owner}}},"arn":"arn:aws:s3:::{bucket}"}},"object":"#)?;
        self.write_object(f)?;
        f.write_str("}}]}")
    }
}

/// A string of JSON.
struct Quoted<'a>(&'a str);

impl fmt::Display for Quoted<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_char('"')?;
        for character in self.0.chars() {
            match character {
                '"' | '\\' => write!(f, "\\{character}")?,
                _ if character.is_control() => write!(f, "\\u{:04x}", u32::from(character))?,
                _ => f.write_char(character)?,
            }
        }
        f.write_char('"')
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    // changes 8
    #[test]
    fn a_name_selects_one_event_or_a_family() {
        let count = |name: &str| events_named(name).map(|events| events.len()).map_err(|error| error.code);
        for (name, expected) in [
            ("s3:ObjectCreated:*", Ok(4)),
            ("s3:ObjectRemoved:Delete", Ok(1)),
            ("s3:ObjectAccessed:*", Ok(0)),
            ("s3:BucketCreated:*", Ok(0)),
            ("s3:Replication:*", Err(ErrorCode::NotImplemented)),
            ("s3:LifecycleTransition", Err(ErrorCode::NotImplemented)),
            ("ObjectCreated:Put", Err(ErrorCode::InvalidArgument)),
            ("s3:ObjectCreated:P*", Err(ErrorCode::InvalidArgument)),
            ("s3:*", Err(ErrorCode::InvalidArgument)),
            ("", Err(ErrorCode::InvalidArgument)),
        ] {
            assert_eq!(count(name), expected, "{name}");
        }
    }
}
