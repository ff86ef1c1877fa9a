//! `ReplicationConfiguration` (changes 28).

use super::lifecycle::conditions;
use crate::error::{ErrorCode, S3Error};
use crate::lifecycle::{Condition, Filter};
use crate::replication::{
    BUCKET_ARN, Criteria, DisabledTiming, ReplicationConfiguration, ReplicationRule, TIMINGS,
};
use crate::xml::tree::Element;
use esker_types::BucketName;
use std::collections::BTreeSet;

const RULES_MAX: usize = 1000;
const ID_CHARS_MAX: usize = 255;
const STATUS: [(&str, bool); 2] = [("Enabled", true), ("Disabled", false)];
const STORAGE_CLASSES: [&str; 8] = [
    "STANDARD",
    "REDUCED_REDUNDANCY",
    "STANDARD_IA",
    "ONEZONE_IA",
    "INTELLIGENT_TIERING",
    "GLACIER",
    "DEEP_ARCHIVE",
    "GLACIER_IR",
];

/// Reads the body of PutBucketReplication. Rules without an ID get one.
///
/// # Errors
/// `MalformedXML`; `InvalidArgument` for IDs and destinations; `InvalidRequest` for what does not go together;
/// `NotImplemented` for what only Amazon's accounts, keys and metrics can do.
pub fn replication_configuration(body: &[u8]) -> Result<ReplicationConfiguration, S3Error> {
    let root = Element::parse(body, "ReplicationConfiguration")?;
    root.only(&["Role", "Rule"])?;
    let role = root.required_text("Role")?.trim().to_owned();
    let mut rules = root.rules("Rule", RULES_MAX, rule)?;
    let (mut ids, mut priorities) = (BTreeSet::new(), BTreeSet::new());
    for rule in &rules {
        if !rule.id.is_empty() && !ids.insert(rule.id.clone()) {
            return Err(S3Error::invalid_argument("ID", &rule.id, "Two rules have the same ID"));
        }
        if let Some(priority) = rule.priority.filter(|it| !priorities.insert((*it, &rule.destination))) {
            return Err(invalid(format!("Two rules for {} have the priority {priority}", rule.destination)));
        }
    }
    let mut names = (1..).map(|number: usize| format!("rule-{number}")).filter(|name| !ids.contains(name));
    for rule in rules.iter_mut().filter(|rule| rule.id.is_empty()) {
        rule.id = names.next().unwrap_or_default();
    }
    Ok(ReplicationConfiguration { role, rules })
}

fn rule(rule: &Element) -> Result<ReplicationRule, S3Error> {
    rule.only(&[
        "ID",
        "Priority",
        "Prefix",
        "Filter",
        "Status",
        "Destination",
        "DeleteMarkerReplication",
        "ExistingObjectReplication",
        "SourceSelectionCriteria",
    ])?;
    let id = rule.child_text("ID")?.unwrap_or_default().to_owned();
    if id.chars().count() > ID_CHARS_MAX {
        return Err(S3Error::invalid_argument(
            "ID",
            id,
            format!("An ID has at most {ID_CHARS_MAX} characters"),
        ));
    }
    let filter = match (rule.child_text("Prefix")?, rule.child("Filter")?) {
        (Some(prefix), None) => Filter::Prefix(prefix.to_owned()),
        (None, Some(filter)) => {
            for parent in [filter].into_iter().chain(filter.child("And")?) {
                refuse_unimplemented(parent, &["Not"])?;
            }
            Filter::Conditions(conditions(filter)?)
        }
        _ => {
            return Err(
                rule.invalid("needs either a <Filter> or a <Prefix>; an empty one matches all objects")
            );
        }
    };
    if filter.has(|condition| matches!(condition, Condition::LargerThan(_) | Condition::SmallerThan(_))) {
        return Err(rule.invalid("can't filter by size"));
    }
    let to = rule.required("Destination")?;
    let (destination, storage_class) = destination(to)?;
    let priority = |it: &Element| it.value("a number from 0 on", |text| text.parse().ok());
    let rule = ReplicationRule {
        id,
        is_enabled: rule.required("Status")?.choice(&STATUS)?,
        filter,
        destination,
        storage_class,
        priority: rule.child("Priority")?.map(priority).transpose()?,
        markers: switch(rule, "DeleteMarkerReplication")?,
        existing: switch(rule, "ExistingObjectReplication")?,
        criteria: rule.child("SourceSelectionCriteria")?.map(criteria).transpose()?,
        timings: [timing(to, TIMINGS[0])?, timing(to, TIMINGS[1])?],
        declines_source_key: declines_source_key(to)?,
    };
    if rule.markers.is_none() && matches!(rule.filter, Filter::Conditions(_)) {
        return Err(invalid("A rule with a Filter needs DeleteMarkerReplication, Enabled or Disabled"));
    }
    if rule.sends_markers() && rule.asks_for_tags() {
        return Err(invalid("DeleteMarkerReplication can't go with a filter by tags: markers have none"));
    }
    Ok(rule)
}

/// The status in the child of this name, if there is one.
fn switch(parent: &Element, name: &str) -> Result<Option<bool>, S3Error> {
    let Some(child) = parent.child(name)? else { return Ok(None) };
    child.only(&["Status"])?;
    child.required("Status")?.choice(&STATUS).map(Some)
}

fn criteria(criteria: &Element) -> Result<Criteria, S3Error> {
    criteria.only(&["SseKmsEncryptedObjects", "ReplicaModifications"])?;
    Ok(Criteria {
        kms_objects: switch(criteria, "SseKmsEncryptedObjects")?,
        replica_modifications: disabled_switch(criteria, "ReplicaModifications")?,
    })
}

fn timing(destination: &Element, (name, time): (&str, &str)) -> Result<Option<DisabledTiming>, S3Error> {
    let Some(timing) = destination.child(name)? else { return Ok(None) };
    timing.only(&["Status", time])?;
    if timing.required("Status")?.choice(&STATUS)? {
        return Err(only_disabled(name));
    }
    let Some(time) = timing.child(time)? else { return Ok(Some(DisabledTiming { minutes: None })) };
    time.only(&["Minutes"])?;
    let minutes = |it: &Element| it.value("a number of minutes", |text| text.parse().ok());
    Ok(Some(DisabledTiming { minutes: time.child("Minutes")?.map(minutes).transpose()? }))
}

fn declines_source_key(destination: &Element) -> Result<bool, S3Error> {
    let Some(encryption) = destination.child("EncryptionConfiguration")? else { return Ok(false) };
    encryption.only(&["ReplicaKmsKeyID", "UseSourceMultiRegionKey"])?;
    if encryption.child_text("ReplicaKmsKeyID")?.is_some_and(|key| !key.trim().is_empty()) {
        let message = "Replication with <ReplicaKmsKeyID> in <EncryptionConfiguration> is not implemented. Leave it out, \
                       and make the key the default encryption of the destination bucket.";
        return Err(S3Error::message(ErrorCode::NotImplemented, message));
    }
    Ok(disabled_switch(encryption, "UseSourceMultiRegionKey")?.is_some())
}

fn disabled_switch(parent: &Element, name: &str) -> Result<Option<bool>, S3Error> {
    match switch(parent, name)? {
        Some(true) => Err(only_disabled(name)),
        status => Ok(status),
    }
}

fn only_disabled(name: &str) -> S3Error {
    let message =
        format!("Replication with <{name}> is not implemented. Make its Status Disabled, or leave it out.");
    S3Error::message(ErrorCode::NotImplemented, message)
}

fn destination(destination: &Element) -> Result<(BucketName, Option<String>), S3Error> {
    refuse_unimplemented(destination, &["Account", "AccessControlTranslation"])?;
    destination.only(&["Bucket", "StorageClass", "EncryptionConfiguration", "ReplicationTime", "Metrics"])?;
    let arn = destination.required_text("Bucket")?.trim();
    let Some(bucket) = arn.strip_prefix(BUCKET_ARN).and_then(|name| BucketName::parse(name).ok()) else {
        return Err(S3Error::invalid_argument(
            "Bucket",
            arn,
            format!("Invalid ARN. Write {BUCKET_ARN}BUCKET"),
        ));
    };
    let class = destination.child("StorageClass")?.map(|class| class.one_of(&STORAGE_CLASSES)).transpose()?;
    Ok((bucket, class.map(str::to_owned)))
}

fn refuse_unimplemented(parent: &Element, names: &[&str]) -> Result<(), S3Error> {
    match parent.children.iter().find(|child| names.contains(&child.name.as_str())) {
        Some(child) => {
            let message = format!("Replication with <{}> is not implemented. Leave it out.", child.name);
            Err(S3Error::message(ErrorCode::NotImplemented, message))
        }
        None => Ok(()),
    }
}

fn invalid(message: impl Into<String>) -> S3Error {
    S3Error::message(ErrorCode::InvalidRequest, message.into())
}

#[cfg(test)]
mod tests {
    use super::*;
    use ErrorCode::{InvalidArgument, InvalidRequest, MalformedXml, NotImplemented};

    const TO: &str = "<Status>Enabled</Status><Destination><Bucket>arn:aws:s3:::copy</Bucket></Destination>";
    const MARKERS: &str = "<DeleteMarkerReplication><Status>Enabled</Status></DeleteMarkerReplication>";
    const TAG: &str = "<Tag><Key>k</Key><Value>v</Value></Tag>";

    fn read(rules: &[String]) -> Result<ReplicationConfiguration, S3Error> {
        let rules = rules.join("</Rule><Rule>");
        replication_configuration(
            format!(
                "<ReplicationConfiguration><Role>r</Role><Rule>{rules}</Rule></ReplicationConfiguration>"
            )
            .as_bytes(),
        )
    }

    // changes 28
    #[test]
    fn rules_come_back_as_they_were_put() {
        let existing = MARKERS.replace("DeleteMarker", "ExistingObject");
        let rules = [
            format!("<Prefix>old/</Prefix>{TO}"),
            format!("<ID>rule-1</ID><Priority>2</Priority><Filter/>{TO}{MARKERS}{existing}"),
            format!(
                "<Filter><And><Prefix>a&amp;</Prefix>{TAG}</And></Filter>{}{}",
                TO.replace("</Bucket>", "</Bucket><StorageClass>GLACIER</StorageClass>"),
                MARKERS.replace("Enabled", "Disabled")
            ),
        ];
        let configuration = read(&rules).unwrap();
        assert_eq!(replication_configuration(configuration.to_xml().as_bytes()).unwrap(), configuration);
        let facts = configuration.rules.iter().map(|rule| {
            (
                rule.id.as_str(),
                rule.prefix(),
                rule.sends_markers(),
                rule.sends_existing(),
                rule.asks_for_tags(),
            )
        });
        let expected = [
            ("rule-2", "old/", true, false, false),
            ("rule-1", "", true, true, false),
            ("rule-3", "a&", false, false, true),
        ];
        assert_eq!(facts.collect::<Vec<_>>(), expected);
        let accepts =
            |value: &str| configuration.rules[2].accepts_tags(&[("k".to_owned(), value.to_owned())]);
        assert_eq!((accepts("v"), accepts("w")), (true, false));
    }

    // changes 28
    #[test]
    fn a_feature_that_is_absent_can_be_disabled_but_not_enabled() {
        let off = "<Status>Disabled</Status>";
        for (parent, name, more) in [
            ("", "ReplicationTime", "<Time><Minutes>15</Minutes></Time>"),
            ("", "Metrics", "<EventThreshold><Minutes>15</Minutes></EventThreshold>"),
            ("", "Metrics", ""),
            ("EncryptionConfiguration", "UseSourceMultiRegionKey", ""),
            ("SourceSelectionCriteria", "ReplicaModifications", ""),
        ] {
            let element = format!("<{parent}><{name}>{off}{more}</{name}></{parent}>");
            let element = element.replace("<>", "").replace("</>", "");
            let after = if parent == "SourceSelectionCriteria" { "</Destination>" } else { "</Bucket>" };
            let rule = format!("<Prefix/>{TO}").replace(after, &format!("{after}{element}"));
            let error = read(&[rule.replace("Disabled", "Enabled")]).unwrap_err();
            assert!(error.code == NotImplemented && error.message.contains(name), "{error:?}");
            let configuration = read(&[rule]).unwrap();
            assert!(configuration.to_xml().contains(&element), "{element}");
            assert_eq!(replication_configuration(configuration.to_xml().as_bytes()).unwrap(), configuration);
            assert_eq!(configuration.level(), esker_types::FormatLevel::Six);
        }
    }

    // changes 28
    #[test]
    fn what_is_not_understood_is_refused() {
        let all = format!("<Prefix/>{TO}");
        for (rules, code) in [
            (vec![String::new()], MalformedXml),
            (vec![TO.to_owned()], MalformedXml),
            (vec![format!("{all}<Filter/>")], MalformedXml),
            (vec![format!("{all}<Priority>-1</Priority>")], MalformedXml),
            (vec![format!("{all}<DeleteReplication/>")], MalformedXml),
            (
                vec![format!("<Filter><ObjectSizeLessThan>1</ObjectSizeLessThan></Filter>{TO}{MARKERS}")],
                MalformedXml,
            ),
            (vec![format!("<Filter/>{TO}")], InvalidRequest),
            (vec![format!("<Filter>{TAG}</Filter>{TO}{MARKERS}")], InvalidRequest),
            (vec![format!("{all}<Priority>1</Priority>"); 2], InvalidRequest),
            (vec![format!("{all}<ID>a</ID>"); 2], InvalidArgument),
            (vec![all.replace("arn:aws:s3:::", "")], InvalidArgument),
            (vec![format!("<Filter><And><Not/></And></Filter>{TO}{MARKERS}")], NotImplemented),
            (vec![all.replace("</Bucket>", "</Bucket><Account>1</Account>")], NotImplemented),
        ] {
            assert_eq!(read(&rules).unwrap_err().code, code, "{rules:?}");
        }
    }
}
