//! `NotificationConfiguration` (changes 7).

use crate::notification::{NotificationConfiguration, NotificationRule};
use crate::xml::NAMESPACE;
use crate::xml::writer::Writer;

impl NotificationConfiguration {
    /// The reply to GetBucketNotificationConfiguration.
    pub fn to_xml(&self) -> String {
        Writer::document("NotificationConfiguration", Some(NAMESPACE), |w| {
            for rule in &self.rules {
                w.element(rule.form.rule, |w| write_rule(w, rule));
            }
        })
    }
}

fn write_rule(w: &mut Writer, rule: &NotificationRule) {
    w.text("Id", &rule.id);
    w.text(rule.form.arn, &rule.target.text);
    for event in &rule.events {
        w.text("Event", event);
    }
    if !rule.filter_rules.is_empty() {
        w.element("Filter", |w| w.element("S3Key", |w| write_filter_rules(w, &rule.filter_rules)));
    }
}

fn write_filter_rules(w: &mut Writer, rules: &[(String, String)]) {
    for (name, value) in rules {
        w.element("FilterRule", |w| {
            w.text("Name", name);
            w.text("Value", value);
        });
    }
}
