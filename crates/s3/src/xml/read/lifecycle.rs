//! `LifecycleConfiguration` (lock-lifecycle 17, 18).

use crate::error::{ErrorCode, S3Error};
use crate::lifecycle::{
    Condition, Expiration, Filter, NoncurrentPeriod, Rule, RuleStatus, Transition, TransitionOf,
};
use crate::times::parse_iso8601;
use crate::xml::tree::Element;
use crate::xml::values::BOOLEAN;
use esker_types::Timestamp;
use std::collections::BTreeSet;

const RULES_MAX: usize = 1000;
const ID_CHARS_MAX: usize = 255;
const NEWER_VERSIONS_MAX: i64 = 100;
const DAY_MICROS: u64 = 24 * 3600 * 1_000_000;
const STORAGE_CLASSES: [&str; 6] =
    ["GLACIER", "STANDARD_IA", "ONEZONE_IA", "INTELLIGENT_TIERING", "DEEP_ARCHIVE", "GLACIER_IR"];

/// Reads the body of PutBucketLifecycleConfiguration. Rules without an ID get one.
///
/// # Errors
/// `MalformedXML`; `InvalidArgument` for values out of range and IDs; `InvalidRequest` for what does not go together.
pub fn lifecycle_rules(body: &[u8]) -> Result<Vec<Rule>, S3Error> {
    lifecycle_rules_in(&Element::parse(body, "LifecycleConfiguration")?)
}

/// As [`lifecycle_rules`], for a document that was translated from another syntax.
///
/// # Errors
/// As [`lifecycle_rules`].
pub fn lifecycle_rules_in(root: &Element) -> Result<Vec<Rule>, S3Error> {
    root.only(&["Rule"])?;
    let has = |name| root.children.iter().any(|rule| rule.children.iter().any(|child| child.name == name));
    if has("Prefix") && has("Filter") {
        return Err(invalid("A rule has either a Prefix or a Filter, and all rules have the same"));
    }
    let mut rules = root.rules("Rule", RULES_MAX, rule)?;
    name_all(&mut rules)?;
    Ok(rules)
}

/// Checks the IDs, and makes up those that are missing.
fn name_all(rules: &mut [Rule]) -> Result<(), S3Error> {
    let mut ids = BTreeSet::new();
    for rule in rules.iter().filter(|rule| !rule.id.is_empty()) {
        if rule.id.chars().count() > ID_CHARS_MAX {
            let message = format!("The ID of a rule has at most {ID_CHARS_MAX} characters");
            return Err(S3Error::invalid_argument("ID", &rule.id, message));
        }
        if !ids.insert(rule.id.clone()) {
            return Err(S3Error::invalid_argument("ID", &rule.id, "Two rules have the same ID"));
        }
    }
    let mut names = (1..).map(|number: usize| format!("rule-{number}")).filter(|name| !ids.contains(name));
    for rule in rules.iter_mut().filter(|rule| rule.id.is_empty()) {
        rule.id = names.next().unwrap_or_default();
    }
    Ok(())
}

fn rule(rule: &Element) -> Result<Rule, S3Error> {
    rule.only(&[
        "ID",
        "Prefix",
        "Filter",
        "Status",
        "Expiration",
        "NoncurrentVersionExpiration",
        "AbortIncompleteMultipartUpload",
        "Transition",
        "NoncurrentVersionTransition",
    ])?;
    let status = rule
        .required("Status")?
        .choice(&[("Enabled", RuleStatus::Enabled), ("Disabled", RuleStatus::Disabled)])?;
    let filter = match (rule.child_text("Prefix")?, rule.child("Filter")?) {
        (Some(prefix), None) => Filter::Prefix(prefix.to_owned()),
        (None, Some(filter)) => Filter::Conditions(conditions(filter)?),
        _ => return Err(rule.invalid("needs a <Filter>; an empty one matches all objects")),
    };
    let transitions = rule.children.iter().filter_map(|child| match child.name.as_str() {
        "Transition" => Some(transition(child)),
        "NoncurrentVersionTransition" => Some(noncurrent_transition(child)),
        _ => None,
    });
    let rule = Rule {
        id: rule.child_text("ID")?.unwrap_or_default().to_owned(),
        status,
        expiration: rule.child("Expiration")?.map_or(Ok(None), |action| expiration(action, &filter))?,
        noncurrent: rule.child("NoncurrentVersionExpiration")?.map(noncurrent_expiration).transpose()?,
        abort_days: rule.child("AbortIncompleteMultipartUpload")?.map(abort_days).transpose()?,
        transitions: transitions.collect::<Result<_, _>>()?,
        filter,
    };
    check(&rule)?;
    Ok(rule)
}

/// What goes together.
fn check(rule: &Rule) -> Result<(), S3Error> {
    let Rule { expiration, noncurrent, abort_days, transitions, filter, .. } = rule;
    if expiration.is_none() && noncurrent.is_none() && abort_days.is_none() && transitions.is_empty() {
        return Err(invalid("At least one action needs to be specified in a rule"));
    }
    let has_tags = has_tags(filter);
    let has_sizes =
        filter.has(|condition| matches!(condition, Condition::LargerThan(_) | Condition::SmallerThan(_)));
    if matches!(expiration, Some(Expiration::ExpiredMarker(_))) && has_tags {
        return Err(invalid("ExpiredObjectDeleteMarker can't go with a filter by tags: markers have none"));
    }
    if abort_days.is_some() && (has_tags || has_sizes) {
        return Err(invalid("AbortIncompleteMultipartUpload can't go with a filter by tags or sizes"));
    }
    let keeps_some = noncurrent.is_some_and(|noncurrent| noncurrent.newer.is_some());
    if keeps_some && matches!(filter, Filter::Prefix(_)) {
        return Err(invalid("NewerNoncurrentVersions needs a Filter"));
    }
    Ok(())
}

fn has_tags(filter: &Filter) -> bool {
    filter.has(|condition| matches!(condition, Condition::Tag(..)))
}

pub(super) fn conditions(filter: &Element) -> Result<Vec<Condition>, S3Error> {
    filter.only(&["And", "Prefix", "Tag", "ObjectSizeGreaterThan", "ObjectSizeLessThan"])?;
    let conditions = match filter.children.as_slice() {
        [and] if and.name == "And" => {
            and.only(&["Prefix", "Tag", "ObjectSizeGreaterThan", "ObjectSizeLessThan"])?;
            if and.children.len() < 2 {
                return Err(
                    and.invalid("needs at least two conditions; put a single one directly into <Filter>")
                );
            }
            for name in ["Prefix", "ObjectSizeGreaterThan", "ObjectSizeLessThan"] {
                and.child(name)?;
            }
            &and.children
        }
        [] | [_] => &filter.children,
        _ => return Err(filter.invalid("takes one condition; put several into <And>")),
    };
    let conditions = conditions.iter().map(condition).collect::<Result<Vec<_>, _>>()?;
    let mut tags = BTreeSet::new();
    let (mut larger, mut smaller) = (None, None);
    for condition in &conditions {
        match condition {
            Condition::Prefix(_) => {}
            Condition::Tag(key, _) if !tags.insert(key) => {
                return Err(invalid("A filter can't ask twice for a tag of the same key"));
            }
            Condition::Tag(..) => {}
            Condition::LargerThan(bound) => larger = Some(*bound),
            Condition::SmallerThan(bound) => smaller = Some(*bound),
        }
    }
    match larger.zip(smaller) {
        Some((larger, smaller)) if larger >= smaller => {
            Err(invalid("ObjectSizeLessThan has to be larger than ObjectSizeGreaterThan"))
        }
        _ => Ok(conditions),
    }
}

fn condition(condition: &Element) -> Result<Condition, S3Error> {
    let size = || condition.value("a number of bytes", |text| text.parse().ok());
    match condition.name.as_str() {
        "Prefix" => Ok(Condition::Prefix(condition.leaf_text()?.to_owned())),
        "ObjectSizeGreaterThan" => size().map(Condition::LargerThan),
        "ObjectSizeLessThan" => size().map(Condition::SmallerThan),
        _ => tag(condition),
    }
}

fn tag(tag: &Element) -> Result<Condition, S3Error> {
    tag.only(&["Key", "Value"])?;
    match (tag.required_text("Key")?, tag.child_text("Value")?.unwrap_or_default()) {
        ("", _) => Err(tag.invalid("has an empty <Key>")),
        (key, value) => Ok(Condition::Tag(key.to_owned(), value.to_owned())),
    }
}

fn expiration(action: &Element, filter: &Filter) -> Result<Option<Expiration>, S3Error> {
    action.only(&["Days", "Date", "ExpiredObjectDeleteMarker"])?;
    let marker =
        action.child("ExpiredObjectDeleteMarker")?.map(|marker| marker.choice(&BOOLEAN)).transpose()?;
    match (days(action, "Days", 1)?, date(action)?, marker) {
        (Some(days), None, None) => Ok(Some(Expiration::Days(days))),
        (None, Some(date), None) => Ok(Some(Expiration::Date(date))),
        (None, None, Some(is_wanted)) => Ok(Some(Expiration::ExpiredMarker(is_wanted))),
        // Terraform's `expiration {}` does nothing. Earlier releases must be able to read the stored rule: they refuse an
        // empty element, and a marker's expiration beside tags.
        (None, None, None) => Ok((!has_tags(filter)).then_some(Expiration::ExpiredMarker(false))),
        _ => Err(action.invalid("takes only one of <Days>, <Date> and <ExpiredObjectDeleteMarker>")),
    }
}

fn noncurrent_expiration(action: &Element) -> Result<NoncurrentPeriod, S3Error> {
    action.only(&["NoncurrentDays", "NewerNoncurrentVersions"])?;
    noncurrent_period(action, 1)
}

fn noncurrent_period(action: &Element, days_min: i64) -> Result<NoncurrentPeriod, S3Error> {
    let newer = match action.number("NewerNoncurrentVersions")? {
        None => None,
        Some(count) => match u8::try_from(count) {
            Ok(kept) if (1..=NEWER_VERSIONS_MAX).contains(&count) => Some(kept),
            _ => {
                let message = format!("'NewerNoncurrentVersions' has to be 1 to {NEWER_VERSIONS_MAX}");
                return Err(out_of_range("NewerNoncurrentVersions", count, message));
            }
        },
    };
    let days = days(action, "NoncurrentDays", days_min)?;
    if days.is_none() && newer.is_none() {
        return Err(action.invalid("needs <NoncurrentDays> or <NewerNoncurrentVersions>"));
    }
    Ok(NoncurrentPeriod { days, newer })
}

fn abort_days(action: &Element) -> Result<u32, S3Error> {
    action.only(&["DaysAfterInitiation"])?;
    days(action, "DaysAfterInitiation", 1)?.ok_or_else(|| action.invalid("needs <DaysAfterInitiation>"))
}

fn transition(action: &Element) -> Result<Transition, S3Error> {
    action.only(&["Days", "Date", "StorageClass"])?;
    let of = match (days(action, "Days", 0)?, date(action)?) {
        (Some(days), None) => TransitionOf::Days(days),
        (None, Some(date)) => TransitionOf::Date(date),
        _ => return Err(action.invalid("needs either <Days> or <Date>")),
    };
    Ok(Transition { of, storage_class: storage_class(action)? })
}

fn noncurrent_transition(action: &Element) -> Result<Transition, S3Error> {
    action.only(&["NoncurrentDays", "NewerNoncurrentVersions", "StorageClass"])?;
    let of = TransitionOf::Noncurrent(noncurrent_period(action, 0)?);
    Ok(Transition { of, storage_class: storage_class(action)? })
}

fn storage_class(action: &Element) -> Result<String, S3Error> {
    action.required("StorageClass")?.one_of(&STORAGE_CLASSES).map(str::to_owned)
}

/// A midnight. Some clients send the day alone.
fn date(action: &Element) -> Result<Option<Timestamp>, S3Error> {
    let Some(date) = action.child("Date")? else { return Ok(None) };
    let parse = |text: &str| parse_iso8601(text).or_else(|| parse_iso8601(&format!("{text}T00:00:00Z")));
    match date.value("a date such as 2040-01-01", parse)? {
        time if time.0 % DAY_MICROS == 0 => Ok(Some(time)),
        _ => Err(S3Error::invalid_argument("Date", date.text.trim(), "'Date' must be at midnight GMT")),
    }
}

fn days(action: &Element, name: &'static str, min: i64) -> Result<Option<u32>, S3Error> {
    let Some(days) = action.number(name)? else { return Ok(None) };
    match u32::try_from(days) {
        Ok(in_range) if days >= min && i32::try_from(days).is_ok() => Ok(Some(in_range)),
        _ => Err(out_of_range(name, days, format!("'{name}' has to be {min} or more days"))),
    }
}

fn out_of_range(name: &'static str, value: i64, message: String) -> S3Error {
    S3Error::invalid_argument(name, value.to_string(), message)
}

fn invalid(message: &'static str) -> S3Error {
    S3Error::message(ErrorCode::InvalidRequest, message)
}

#[cfg(test)]
#[path = "lifecycle_tests.rs"]
mod tests;
