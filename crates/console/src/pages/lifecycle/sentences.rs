//! Lifecycle rules in words.

use crate::view::format::{bytes, moment, plural};
use esker_s3::lifecycle::{Condition, Expiration, Filter, NoncurrentPeriod, Rule};
use esker_s3::printable::printable;

/// Which objects a rule is about.
pub(super) fn scope(filter: &Filter) -> String {
    let phrase = |condition: &Condition| match condition {
        Condition::Prefix(prefix) if prefix.is_empty() => None,
        Condition::Prefix(prefix) if prefix.ends_with('/') => Some(format!("in {}", printable(prefix))),
        Condition::Prefix(prefix) => Some(format!("whose keys begin with “{}”", printable(prefix))),
        Condition::Tag(key, value) => Some(format!("tagged {key}={value}")),
        Condition::LargerThan(size) => Some(format!("larger than {}", bytes(*size))),
        Condition::SmallerThan(size) => Some(format!("smaller than {}", bytes(*size))),
    };
    let phrases: Vec<_> = conditions(filter).iter().filter_map(phrase).collect();
    if phrases.is_empty() { "All objects".to_owned() } else { format!("Objects {}", phrases.join(" and ")) }
}

/// A filter of either form as a list of conditions.
pub(super) fn conditions(filter: &Filter) -> Vec<Condition> {
    match filter {
        Filter::Prefix(prefix) => vec![Condition::Prefix(prefix.clone())],
        Filter::Conditions(conditions) => conditions.clone(),
    }
}

/// What all keys that match begin with.
pub(super) fn prefix(filter: &Filter) -> String {
    let prefix = |condition| if let Condition::Prefix(prefix) = condition { Some(prefix) } else { None };
    conditions(filter).into_iter().find_map(prefix).unwrap_or_default()
}

/// What a rule does, a sentence for each action.
pub(super) fn actions(rule: &Rule) -> Vec<String> {
    let days = |days: u32| plural(days.into(), "day");
    let expiration = rule.expiration.and_then(|expiration| match expiration {
        Expiration::Days(number) => Some(format!("Delete objects {} after they were written.", days(number))),
        Expiration::Date(date) => {
            Some(format!("Delete objects, also new ones, from {:.10} on.", moment(date)))
        }
        Expiration::ExpiredMarker(is_wanted) => {
            is_wanted.then(|| "Remove delete markers that hide nothing.".to_owned())
        }
    });
    let noncurrent = rule.noncurrent.map(|NoncurrentPeriod { days: period, newer }| {
        let when =
            period.map(|number| format!(" {} after they were replaced", days(number))).unwrap_or_default();
        let kept =
            newer.map(|number| format!(", but keep the newest {number} of each object")).unwrap_or_default();
        format!("Remove older versions for good{when}{kept}.")
    });
    let uploads = rule.abort_days.map(|number| format!("Discard unfinished uploads after {}.", days(number)));
    let transitions = (!rule.transitions.is_empty())
        .then(|| "Its transitions to other storage classes have no effect.".to_owned());
    [expiration, noncurrent, uploads, transitions].into_iter().flatten().collect()
}
