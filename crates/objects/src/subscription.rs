//! The rules that a delivery follows, each with what its author was allowed to see (changes 7).
//!
//! A rule from before format level 6 was authorized for its literal prefix alone, so it has no scope and selects nothing more.

use crate::bucket_settings::BucketSetting as _;
use crate::handle::Objects;
use bytes::Bytes;
use esker_index::query::ReadDelivery;
use esker_s3::S3Error;
use esker_s3::events::Reading;
use esker_s3::notification::{NotificationConfiguration, NotificationRule};
use esker_types::{BucketId, BucketName, GroupId, Sequence};

/// Begins the stored form with scopes: their number, a byte for each, and then the form without them, which begins with 1.
const WITH_SCOPES: u8 = 2;
const READINGS: [(Reading, u8); 3] = [(Reading::Literal, 1), (Reading::Decoded, 2), (Reading::Wildcards, 4)];
const METADATA: u8 = 8;
const MINIO_EVENTS: u8 = 16;

/// What was decided about a rule when it was put.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct RuleScope {
    /// The readings of its prefix whose keys the author may list.
    pub readings: Vec<Reading>,
    /// Whether the author may read objects, so that events may show their metadata.
    pub shows_metadata: bool,
    /// Whether its events' names mean what they do in MinIO, because its target has that format.
    pub has_minio_events: bool,
}

impl RuleScope {
    fn byte(&self) -> u8 {
        let readings = READINGS.map(|(reading, bit)| (self.readings.contains(&reading), bit));
        let others = [(self.shows_metadata, METADATA), (self.has_minio_events, MINIO_EVENTS)];
        readings.into_iter().chain(others).filter_map(|(is_set, bit)| is_set.then_some(bit)).sum()
    }

    fn from_byte(byte: u8) -> Option<RuleScope> {
        let scope = RuleScope {
            readings: READINGS
                .into_iter()
                .filter_map(|(reading, bit)| (byte & bit != 0).then_some(reading))
                .collect(),
            shows_metadata: byte & METADATA != 0,
            has_minio_events: byte & MINIO_EVENTS != 0,
        };
        (scope.byte() == byte).then_some(scope)
    }
}

/// A bucket's rules for one target.
#[derive(Clone, Debug, Default)]
pub struct Subscription {
    configuration: NotificationConfiguration,
    /// One for each rule, or none at all.
    scopes: Vec<RuleScope>,
}

impl Subscription {
    /// Adds a rule. It has a scope from format level 6 on.
    pub fn push(&mut self, rule: NotificationRule, scope: Option<RuleScope>) {
        self.configuration.rules.push(rule);
        self.scopes.extend(scope);
    }

    /// Gives each rule that `stored` has too the scope that it has there.
    pub fn keep_scopes_of(&mut self, stored: &Subscription) {
        for (rule, scope) in self.configuration.rules.iter().zip(&mut self.scopes) {
            let Some(number) = stored.configuration.rules.iter().position(|it| it.id == rule.id) else {
                continue;
            };
            let (old, mut rule) = (stored.scopes.get(number), rule.clone());
            // Decoding has done the same to the stored rule.
            if old.is_some_and(|old| old.has_minio_events) {
                rule.filter.include_minio_events();
            }
            if is_same_rule(&rule, &stored.configuration.rules[number]) {
                scope.readings = old.map_or_else(|| vec![Reading::Literal], |old| old.readings.clone());
                scope.shows_metadata = old.is_some_and(|old| old.shows_metadata);
            }
        }
    }

    /// Notes that the target has MinIO's format.
    pub fn use_minio_events(&mut self) {
        self.scopes.iter_mut().for_each(|scope| scope.has_minio_events = true);
    }

    /// The rules, each with whether its events may show objects' metadata.
    pub fn rules(&self) -> impl Iterator<Item = (&NotificationRule, bool)> {
        let shows_metadata = self.scopes.iter().map(|scope| scope.shows_metadata);
        self.configuration.rules.iter().zip(shows_metadata.chain(std::iter::repeat(false)))
    }

    /// Its stored bytes.
    pub fn encode(&self) -> Bytes {
        let rules = self.configuration.encode();
        if self.scopes.is_empty() {
            return rules;
        }
        let count = u8::try_from(self.scopes.len()).expect("a bucket has at most 100 rules");
        [WITH_SCOPES, count].into_iter().chain(self.scopes.iter().map(RuleScope::byte)).chain(rules).collect()
    }

    /// Reads stored bytes, and applies each scope to its rule's filter. None if a later release wrote them.
    pub fn decode(bucket: &BucketName, stored: &Bytes) -> Option<Subscription> {
        let (scopes, rules) = match &stored[..] {
            [WITH_SCOPES, count, rest @ ..] => rest.split_at_checked(usize::from(*count))?,
            all => all.split_at(0),
        };
        let scopes: Vec<RuleScope> =
            scopes.iter().copied().map(RuleScope::from_byte).collect::<Option<_>>()?;
        let mut configuration = NotificationConfiguration::decode(bucket, &stored.slice_ref(rules))?;
        for (rule, scope) in configuration.rules.iter_mut().zip(&scopes) {
            rule.filter.keys = rule.filter.keys.read_as(&scope.readings, &Reading::ALL).ok()?;
            if scope.has_minio_events {
                rule.filter.include_minio_events();
            }
        }
        Some(Subscription { configuration, scopes })
    }
}

/// Whether two rules of a bucket have the same id, target, events, prefix and suffix. Clients reorder and respell what they write back.
pub fn is_same_rule(one: &NotificationRule, other: &NotificationRule) -> bool {
    let without_readings = |rule: &NotificationRule| {
        let mut filter = rule.filter.clone();
        filter.keys = filter.keys.read_as(&[], &[]).unwrap_or(filter.keys);
        filter
    };
    // All targets of a bucket belong to its account, so the name identifies one.
    one.id == other.id
        && one.target.name == other.target.name
        && without_readings(one) == without_readings(other)
}

impl Objects {
    /// A bucket's present rules for a target, unless it has none or their delivery has expired.
    ///
    /// # Errors
    /// Those of the metadata layer.
    pub async fn subscription(
        &self,
        group: GroupId,
        bucket: BucketId,
        target: &str,
    ) -> Result<Option<Subscription>, S3Error> {
        let query = ReadDelivery { bucket, target: target.to_owned(), after: None, max: 0, waits: false };
        let page = self.metadata.ask(group, query).await?;
        Ok(page.and_then(|page| Subscription::decode(&page.name, page.rules.at(Sequence(u64::MAX))?)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    // changes 7
    #[test]
    fn the_stored_scopes_are_pinned() {
        let rules = "\x01<NotificationConfiguration><QueueConfiguration><Queue>arn:minio:sqs::a:b</Queue>\
            <Event>s3:ObjectRemoved:*</Event><Filter><S3Key><FilterRule><Name>prefix</Name><Value>+?</Value>\
            </FilterRule></S3Key></Filter></QueueConfiguration></NotificationConfiguration>";
        let read = |scopes: &str| {
            Subscription::decode(&BucketName::parse("bucket").unwrap(), &format!("{scopes}{rules}").into())
        };
        for (scopes, keys, metadata, expiries) in [
            ("", [true, false, false], false, false),
            ("\x02\x01\x09", [true, false, false], true, false),
            ("\x02\x01\x02", [false, true, false], false, false),
            ("\x02\x01\x14", [true, false, true], false, true),
        ] {
            let subscription = read(scopes).unwrap();
            let (rule, shows_metadata) = subscription.rules().next().unwrap();
            assert_eq!(["+?", " ?", "+a"].map(|key| rule.filter.matches("ObjectRemoved:Delete", key)), keys);
            assert_eq!(
                (shows_metadata, rule.filter.matches("LifecycleExpiration:Delete", "+?")),
                (metadata, expiries)
            );
            assert!(subscription.encode().starts_with(format!("{scopes}\x01").as_bytes()));
        }
        assert!(read("\x02\x01\x21").is_none());
    }
}
