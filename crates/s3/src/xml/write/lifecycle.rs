//! `LifecycleConfiguration`.

use crate::lifecycle::{
    Condition, Expiration, Filter, LifecycleConfiguration, NoncurrentPeriod, Rule, RuleStatus, TransitionOf,
};
use crate::times::format_iso8601;
use crate::xml::NAMESPACE;
use crate::xml::writer::Writer;

impl LifecycleConfiguration {
    /// The document, with the rules as they were put.
    pub fn to_xml(&self) -> String {
        Writer::document("LifecycleConfiguration", Some(NAMESPACE), |w| {
            self.rules.iter().for_each(|rule| w.element("Rule", |w| write_rule(w, rule)));
        })
    }
}

fn write_rule(w: &mut Writer, rule: &Rule) {
    w.text("ID", &rule.id);
    write_filter(w, &rule.filter);
    let status = match rule.status {
        RuleStatus::Enabled => "Enabled",
        RuleStatus::Disabled => "Disabled",
    };
    w.plain("Status", status);
    for transition in &rule.transitions {
        let name = match transition.of {
            TransitionOf::Days(_) | TransitionOf::Date(_) => "Transition",
            TransitionOf::Noncurrent(_) => "NoncurrentVersionTransition",
        };
        w.element(name, |w| {
            match transition.of {
                TransitionOf::Days(days) => w.plain("Days", days),
                TransitionOf::Date(date) => w.plain("Date", format_iso8601(date)),
                TransitionOf::Noncurrent(period) => write_period(w, period),
            }
            w.plain("StorageClass", &transition.storage_class);
        });
    }
    if let Some(expiration) = rule.expiration {
        w.element("Expiration", |w| match expiration {
            Expiration::Days(days) => w.plain("Days", days),
            Expiration::Date(date) => w.plain("Date", format_iso8601(date)),
            Expiration::ExpiredMarker(is_wanted) => w.plain("ExpiredObjectDeleteMarker", is_wanted),
        });
    }
    if let Some(period) = rule.noncurrent {
        w.element("NoncurrentVersionExpiration", |w| write_period(w, period));
    }
    if let Some(days) = rule.abort_days {
        w.element("AbortIncompleteMultipartUpload", |w| w.plain("DaysAfterInitiation", days));
    }
}

pub(super) fn write_filter(w: &mut Writer, filter: &Filter) {
    match filter {
        Filter::Prefix(prefix) => w.text("Prefix", prefix),
        Filter::Conditions(conditions) => w.element("Filter", |w| match conditions.as_slice() {
            several @ [_, _, ..] => {
                w.element("And", |w| several.iter().for_each(|one| write_condition(w, one)));
            }
            one => one.iter().for_each(|one| write_condition(w, one)),
        }),
    }
}

fn write_condition(w: &mut Writer, condition: &Condition) {
    match condition {
        Condition::Prefix(prefix) => w.text("Prefix", prefix),
        Condition::Tag(key, value) => w.element("Tag", |w| {
            w.text("Key", key);
            w.text("Value", value);
        }),
        Condition::LargerThan(bound) => w.plain("ObjectSizeGreaterThan", bound),
        Condition::SmallerThan(bound) => w.plain("ObjectSizeLessThan", bound),
    }
}

fn write_period(w: &mut Writer, period: NoncurrentPeriod) {
    if let Some(days) = period.days {
        w.plain("NoncurrentDays", days);
    }
    if let Some(newer) = period.newer {
        w.plain("NewerNoncurrentVersions", newer);
    }
}
