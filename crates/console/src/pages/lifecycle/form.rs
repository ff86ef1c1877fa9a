//! One rule as a form.

use super::sentences::{conditions, prefix};
use crate::context::Params;
use crate::failure::{Failure, Result};
use esker_s3::lifecycle::{Condition, Expiration, Filter, NoncurrentPeriod, Rule, RuleStatus};
use esker_s3::printable::is_hidden;
use maud::{Html, html};

/// A rule that does nothing yet.
pub(super) fn blank() -> Rule {
    let (id, status, filter) = (String::new(), RuleStatus::Enabled, Filter::Conditions(Vec::new()));
    Rule { id, status, filter, expiration: None, noncurrent: None, abort_days: None, transitions: Vec::new() }
}

/// Whether the form has a field for all that a rule says. Saving any other would silently drop a part of it.
pub(super) fn fits(rule: &Rule) -> bool {
    let is_typable = |text: &str| !text.contains(is_hidden);
    conditions(&rule.filter)
        .iter()
        .all(|condition| matches!(condition, Condition::Prefix(prefix) if is_typable(prefix)))
        && is_typable(&rule.id)
        && !matches!(rule.expiration, Some(Expiration::Date(_)))
        && rule.transitions.is_empty()
}

pub(super) fn fields(rule: &Rule) -> Html {
    let days = if let Some(Expiration::Days(days)) = rule.expiration { Some(days) } else { None };
    let number = |label: &str, name: &str, value: Option<u32>| {
        html! { label { (label) input type="number" name=(name) min="1" value=[value]; } }
    };
    html! {
        div.grid {
            label { "Name (optional)" input name="id" value=(rule.id) autocomplete="off"; }
            label {
                "Only keys that begin with (optional)"
                input name="keys" value=(prefix(&rule.filter)) placeholder="logs/" autocomplete="off" autocapitalize="off" spellcheck="false";
            }
            (number("Remove older versions after this many days", "older-days", rule.noncurrent.and_then(|it| it.days)))
            (number("…but keep this many of each object", "keep", rule.noncurrent.and_then(|it| it.newer).map(u32::from)))
            (number("Delete current objects after this many days", "days", days))
            (number("Discard unfinished uploads after this many days", "upload-days", rule.abort_days))
        }
        label.check {
            input type="checkbox" name="markers" checked[rule.expiration == Some(Expiration::ExpiredMarker(true))];
            "Remove delete markers that hide nothing"
        }
        label.check { input type="checkbox" name="enabled" checked[rule.status == RuleStatus::Enabled]; "Enabled" }
    }
}

/// The rule that the form describes. S3 wants all rules' filters in one form, which `other` shows.
pub(crate) fn read(params: &Params, other: Option<&Rule>) -> Result<Rule> {
    let prefix = params.text("keys").to_owned();
    let filter = match other.map(|rule| &rule.filter) {
        Some(Filter::Prefix(_)) => Filter::Prefix(prefix),
        _ => Filter::Conditions(Vec::from_iter((!prefix.is_empty()).then_some(Condition::Prefix(prefix)))),
    };
    let newer = params.number("keep")?.map(u8::try_from).transpose();
    let (days, newer) = (
        params.number("older-days")?,
        newer.map_err(|_| Failure::invalid("A rule can keep up to 100 versions."))?,
    );
    let rule = Rule {
        id: params.text("id").to_owned(),
        status: if params.has("enabled") { RuleStatus::Enabled } else { RuleStatus::Disabled },
        filter,
        // A rule that deletes objects removes their markers, too.
        expiration: params
            .number("days")?
            .map(Expiration::Days)
            .or(params.has("markers").then_some(Expiration::ExpiredMarker(true))),
        noncurrent: (days.is_some() || newer.is_some()).then_some(NoncurrentPeriod { days, newer }),
        abort_days: params.number("upload-days")?,
        transitions: Vec::new(),
    };
    if rule.expiration.is_none() && rule.noncurrent.is_none() && rule.abort_days.is_none() {
        return Err(Failure::invalid("The rule does nothing. Say what it should remove."));
    }
    Ok(rule)
}
