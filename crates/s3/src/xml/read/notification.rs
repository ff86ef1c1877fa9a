//! `NotificationConfiguration` (changes 7).

use crate::error::{ErrorCode, S3Error};
use crate::events::EventFilter;
use crate::notification::{NotificationConfiguration, NotificationRule, RuleForm, TargetArn};
use crate::sha256::Sha256;
use crate::xml::tree::Element;
use esker_types::limits::KEY_BYTES_MAX;

const RULES_MAX: usize = 100;
const EVENTS_MAX: usize = 100;
const ID_CHARS_MAX: usize = 255;
/// `mc event add --ignore-existing` looks for MinIO's words.
const REPEATED: &str = "The same rule is there twice; remove one. (MinIO calls it: An object key name filtering rule defined with overlapping prefixes, \
                        overlapping suffixes, or overlapping combinations of prefixes and suffixes for the same event types.)";

/// Reads the body of PutBucketNotificationConfiguration. A rule without an id gets one that depends only on its content.
///
/// # Errors
/// `MalformedXML`; `InvalidArgument` for an ARN, event, filter or id that is wrong, and for too many rules; `NotImplemented`
/// for EventBridge and events that Esker does not have.
pub fn notification_configuration(body: &[u8]) -> Result<NotificationConfiguration, S3Error> {
    if body.trim_ascii().is_empty() {
        return Err(ErrorCode::MissingRequestBody.into());
    }
    let root = Element::parse(body, "NotificationConfiguration")?;
    if root.child("EventBridgeConfiguration")?.is_some() {
        return Err(S3Error::not_implemented("NotificationConfiguration/EventBridgeConfiguration"));
    }
    let form = |name: &str| RuleForm::ALL.into_iter().find(|form| form.rule == name);
    root.only_where(|name| form(name).is_some())?;
    if root.children.len() > RULES_MAX {
        let message = format!("A bucket can have at most {RULES_MAX} notification rules.");
        return Err(S3Error::message(ErrorCode::InvalidArgument, message));
    }
    let mut rules: Vec<NotificationRule> = Vec::new();
    for (element, form) in root.children.iter().filter_map(|child| Some((child, form(&child.name)?))) {
        let rule = rule(element, form)?;
        if let Some(other) = rules.iter().find(|other| other.id == rule.id) {
            let message =
                if *other == rule { REPEATED } else { "Two rules have the same Id. Give each its own." };
            return Err(S3Error::invalid_argument("Id", rule.id, message));
        }
        rules.push(rule);
    }
    Ok(NotificationConfiguration { rules })
}

fn rule(rule: &Element, form: RuleForm) -> Result<NotificationRule, S3Error> {
    rule.only(&["Id", form.arn, "Event", "Filter"])?;
    let target = TargetArn::parse(rule.required_text(form.arn)?.trim())?;
    let events =
        rule.list("Event", EVENTS_MAX)?.into_iter().map(|event| Ok(event.leaf_text()?.trim().to_owned()));
    let events = events.collect::<Result<Vec<String>, S3Error>>()?;
    let mut filter_rules = rule.child("Filter")?.map(filter_rules).transpose()?.unwrap_or_default();
    // S3 returns `Prefix`, and MinIO `prefix`. The ARN shows which of them the rule was written for.
    for (name, _) in filter_rules.iter_mut().filter(|_| target.account.is_some()) {
        name[..1].make_ascii_uppercase();
    }
    let [prefix, suffix] = ["prefix", "suffix"].map(|wanted| {
        let named = filter_rules.iter().find(|(name, _)| name.eq_ignore_ascii_case(wanted));
        named.map_or("", |(_, value)| value)
    });
    let filter = EventFilter::new(events.iter().map(String::as_str), prefix, suffix)?;
    let id = match rule.child_text("Id")?.unwrap_or_default() {
        "" => {
            let content = [form.rule, &target.text, &events.join(","), prefix, suffix].join("\0");
            hex::encode(&Sha256::digest(content)[..16])
        }
        id if id.chars().count() > ID_CHARS_MAX => {
            return Err(S3Error::invalid_argument(
                "Id",
                id,
                format!("An Id has at most {ID_CHARS_MAX} characters."),
            ));
        }
        id => id.to_owned(),
    };
    Ok(NotificationRule { id, filter, target, form, events, filter_rules })
}

/// The names and values in a `Filter`, which `mc` sends even if it has none.
fn filter_rules(filter: &Element) -> Result<Vec<(String, String)>, S3Error> {
    filter.only(&["S3Key"])?;
    let Some(key) = filter.child("S3Key")? else { return Ok(Vec::new()) };
    key.only(&["FilterRule"])?;
    let mut rules: Vec<(String, String)> = Vec::new();
    for rule in &key.children {
        rule.only(&["Name", "Value"])?;
        let (name, value) = (rule.required_text("Name")?.trim(), rule.required_text("Value")?);
        let is_name = |other: &str| other.eq_ignore_ascii_case(name);
        if !["prefix", "suffix"].into_iter().any(is_name) || rules.iter().any(|(other, _)| is_name(other)) {
            let message = "A filter has at most one rule named prefix and one named suffix, and no others.";
            return Err(S3Error::invalid_argument("FilterRule.Name", name, message));
        }
        if value.len() > KEY_BYTES_MAX {
            let message = format!("A prefix or suffix has at most {KEY_BYTES_MAX} bytes, like a key.");
            return Err(S3Error::invalid_argument("FilterRule.Value", value, message));
        }
        rules.push((name.to_ascii_lowercase(), value.to_owned()));
    }
    Ok(rules)
}
