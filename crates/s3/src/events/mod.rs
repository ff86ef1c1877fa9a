//! Event notifications: which changes a subscriber wants, and the message that describes one (changes 8, 9).

mod keys;
mod minio;

pub use keys::{KeyFilter, Reading};

use crate::encoding::encode_for_list;
use crate::error::{ErrorCode, S3Error};
use crate::printable::printable;
use crate::times::format_iso8601;
use esker_types::{BucketName, ETag, ObjectKey, Timestamp, VersionId};
use std::collections::BTreeSet;
use std::fmt::{self, Write as _};
use std::net::IpAddr;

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
const UNIMPLEMENTED: [&str; 11] = [
    "IntelligentTiering",
    "LifecycleDelMarkerExpiration",
    "LifecycleTransition",
    "MultipartUpload",
    "ObjectAccessed",
    "ObjectAnnotation",
    "ObjectRestore",
    "ObjectTransition",
    "ReducedRedundancyLostObject",
    "Replication",
    "Scanner",
];
/// The ETag of a delete marker: the MD5 of no bytes.
const MARKER_ETAG: &str = "d41d8cd98f00b204e9800998ecf8427e";
/// What S3 gives as the address of a change that no request made. Consumers accept nothing else in place of an IP address.
const NO_ADDRESS: &str = "s3.amazonaws.com";

/// Selects changes by their events and keys.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct EventFilter {
    events: BTreeSet<&'static str>,
    /// The further events that MinIO selects by the same names.
    minio_events: BTreeSet<&'static str>,
    /// The keys.
    pub keys: KeyFilter,
}

impl EventFilter {
    /// A filter for events such as `s3:ObjectCreated:Put` and `s3:ObjectRemoved:*`. It takes prefix and suffix literally.
    ///
    /// # Errors
    /// `NotImplemented` for an event that Esker does not have, `InvalidArgument` for an unknown one.
    pub fn new<'a>(
        names: impl IntoIterator<Item = &'a str>,
        prefix: &str,
        suffix: &str,
    ) -> Result<EventFilter, S3Error> {
        let (mut events, mut minio_events) = (BTreeSet::new(), BTreeSet::new());
        for name in names {
            events.extend(events_named(name)?);
            minio_events.extend(minio_events_named(name));
        }
        Ok(EventFilter { events, minio_events, keys: KeyFilter::literal(prefix, suffix) })
    }

    /// Lets its names select what they do in MinIO, where an expiry is a removal and a change of tags a creation.
    pub fn include_minio_events(&mut self) {
        self.events.append(&mut self.minio_events);
    }

    /// Whether it selects this event, named without `s3:`, of this key.
    pub fn matches(&self, event: &str, key: &str) -> bool {
        self.events.contains(event) && self.keys.matches(key)
    }
}

fn selects(name: &str, event: &str) -> bool {
    name.strip_prefix("s3:")
        .is_some_and(|name| name == event || name.strip_suffix(":*") == Some(family(event)))
}

fn minio_events_named(name: &str) -> impl Iterator<Item = &'static str> {
    minio::NAMES.into_iter().filter(move |(_, theirs)| selects(name, theirs)).map(|(own, _)| own)
}

/// Whether only MinIO has this name for an event.
pub(crate) fn is_minio_name(name: &str) -> bool {
    minio_events_named(name).next().is_some() && !EVENTS.iter().any(|event| selects(name, event))
}

fn events_named(text: &str) -> Result<Vec<&'static str>, S3Error> {
    let name = text.strip_prefix("s3:").unwrap_or_default();
    let events: Vec<&'static str> = match is_minio_name(text) {
        true => minio_events_named(text).collect(),
        false => EVENTS.into_iter().filter(|event| selects(text, event)).collect(),
    };
    if !events.is_empty() || SILENT.contains(&name) {
        Ok(events)
    } else if UNIMPLEMENTED.contains(&family(name)) {
        let message = format!("Esker has no s3:{} events. Leave them out.", family(name));
        Err(S3Error::message(ErrorCode::NotImplemented, message))
    } else {
        let shown: String = text.chars().take(64).collect();
        let message = format!(
            "The event {} is unknown. Events have names such as s3:ObjectCreated:Put and s3:ObjectRemoved:*",
            printable(&shown)
        );
        Err(S3Error::invalid_argument("Event", text, message))
    }
}

fn family(event: &str) -> &str {
    event.split_once(':').map_or(event, |(family, _)| family)
}

/// Which of the two forms a message has.
#[derive(Clone, Copy, Debug)]
pub enum MessageStyle<'a> {
    /// For `mc watch`: the event's name has `s3:`, the key is not encoded, and there is no address (changes 14).
    Watch,
    /// For a target, as S3 sends it (changes 9).
    Notification {
        /// The id of the rule that selected the event.
        configuration_id: &'a str,
        /// Where the request came from; none if no request made the change.
        address: Option<IpAddr>,
    },
}

/// One event. It is displayed as a line of JSON.
#[derive(Clone, Copy, Debug)]
pub struct EventMessage<'a> {
    /// Its form.
    pub style: MessageStyle<'a>,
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
        match self.style {
            MessageStyle::Watch => write!(f, r#"{{"key":{}"#, Quoted(self.key.as_str()))?,
            MessageStyle::Notification { .. } => {
                write!(f, r#"{{"key":"{}""#, encode_for_list(self.key.as_str()).replace("%20", "+"))?;
            }
        }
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
        let (service, rule, parameters) = match self.style {
            MessageStyle::Watch => ("s3:", Quoted("watch"), String::new()),
            MessageStyle::Notification { configuration_id, address } => {
                let address =
                    address.map_or_else(|| NO_ADDRESS.to_owned(), |it| it.to_canonical().to_string());
                ("", Quoted(configuration_id), format!(r#""sourceIPAddress":"{address}""#))
            }
        };
        write!(
            f,
            r#"{{"Records":[{{"eventVersion":"{version}","eventSource":"aws:s3","awsRegion":{region},"#
        )?;
        write!(
            f,
            r#""eventTime":"{time}","eventName":"{service}{event}","userIdentity":{{"principalId":{author}}},"#
        )?;
        write!(
            f,
            r#""requestParameters":{{{parameters}}},"responseElements":{{"x-amz-request-id":{id},"x-amz-id-2":{id}}},"#
        )?;
        write!(
            f,
            r#""s3":{{"s3SchemaVersion":"1.0","configurationId":{rule},"bucket":{{"name":"{bucket}","#
        )?;
        write!(f, r#""ownerIdentity":{{"principalId":{owner}}},"arn":"arn:aws:s3:::{bucket}"}},"object":"#)?;
        self.write_object(f)?;
        f.write_str("}}]}")
    }
}

/// A message that reports no change.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Notice {
    /// A bucket's rules were put (changes 7), or an operator tests the target.
    Test,
    /// The target has missed events of a bucket (changes 10).
    Gap,
}

impl Notice {
    fn event(self) -> &'static str {
        match self {
            Notice::Test => "s3:TestEvent",
            Notice::Gap => "esker:Gap",
        }
    }

    /// As S3 writes its test message. The ids come from the time, so that every attempt sends the same bytes.
    pub fn to_s3(self, bucket: &str, time: Timestamp) -> String {
        let (event, id, time, bucket) = (self.event(), time.0, format_iso8601(time), Quoted(bucket));
        format!(
            r#"{{"Service":"Amazon S3","Event":"{event}","Time":"{time}","Bucket":{bucket},"RequestId":"{id:016X}","HostId":"{id:016X}"}}"#
        )
    }

    /// With the members that consumers of MinIO's events read. MinIO has no such messages.
    pub fn to_minio(self, bucket: &str) -> String {
        format!(r#"{{"EventName":"{}","Key":{},"Records":[]}}"#, self.event(), Quoted(&format!("{bucket}/")))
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

    fn message(style: MessageStyle<'_>, event: &str, key: &str) -> String {
        let (bucket, key) =
            (BucketName::parse("bucket").expect("a name"), ObjectKey::parse(key).expect("a key"));
        let object = (5, ETag::parse("5d41402abc4b2a76b9719d911017c592").expect("a tag"));
        let message = EventMessage {
            style,
            event,
            time: TIME,
            region: "eu-west-1",
            author: "AIDA",
            request_id: "1F",
            bucket: &bucket,
            owner: "owner",
            key: &key,
            version: &VersionId::Null,
            object: Some(&object),
        };
        message.to_string()
    }

    const TIME: Timestamp = Timestamp(1_772_600_767_000_000);

    // changes 9
    #[test]
    fn a_notification_is_golden() {
        let style = |address| MessageStyle::Notification { configuration_id: "a\"b", address };
        assert_eq!(
            message(style("::ffff:192.0.2.1".parse().ok()), "ObjectCreated:Put", "a b/c+%20\"é"),
            concat!(
                r#"{"Records":[{"eventVersion":"2.1","eventSource":"aws:s3","awsRegion":"eu-west-1","#,
                r#""eventTime":"2026-03-04T05:06:07.000Z","eventName":"ObjectCreated:Put","#,
                r#""userIdentity":{"principalId":"AIDA"},"requestParameters":{"sourceIPAddress":"192.0.2.1"},"#,
                r#""responseElements":{"x-amz-request-id":"1F","x-amz-id-2":"1F"},"#,
                r#""s3":{"s3SchemaVersion":"1.0","configurationId":"a\"b","bucket":{"name":"bucket","#,
                r#""ownerIdentity":{"principalId":"owner"},"arn":"arn:aws:s3:::bucket"},"#,
                r#""object":{"key":"a+b/c%2B%2520%22%C3%A9","size":5,"#,
                r#""eTag":"5d41402abc4b2a76b9719d911017c592","sequencer":"00064C2BC70BADC0"}}}]}"#,
            )
        );
        let expired = message(style(None), "LifecycleExpiration:Delete", "k");
        assert!(expired.contains(r#"{"sourceIPAddress":"s3.amazonaws.com"}"#), "{expired}");
    }

    // changes 7, 10
    #[test]
    fn notices_are_golden() {
        assert_eq!(
            Notice::Test.to_s3("bucket", TIME),
            r#"{"Service":"Amazon S3","Event":"s3:TestEvent","Time":"2026-03-04T05:06:07.000Z","Bucket":"bucket","RequestId":"00064C2BC70BADC0","HostId":"00064C2BC70BADC0"}"#
        );
        assert_eq!(
            Notice::Gap.to_s3("bucket", TIME),
            Notice::Test.to_s3("bucket", TIME).replace("s3:TestEvent", "esker:Gap")
        );
    }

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
            ("s3:ObjectCreated:PutTagging", Ok(1)),
            ("s3:MultipartUpload:*", Err(ErrorCode::NotImplemented)),
            ("s3:ObjectAnnotation:Put", Err(ErrorCode::NotImplemented)),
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
