//! `ReplicationConfiguration`.

use super::lifecycle::write_filter;
use crate::replication::{BUCKET_ARN, ReplicationConfiguration, ReplicationRule};
use crate::xml::NAMESPACE;
use crate::xml::writer::Writer;

impl ReplicationConfiguration {
    /// The reply to GetBucketReplication.
    pub fn to_xml(&self) -> String {
        Writer::document("ReplicationConfiguration", Some(NAMESPACE), |w| {
            w.text("Role", &self.role);
            self.rules.iter().for_each(|rule| w.element("Rule", |w| write_rule(w, rule)));
        })
    }
}

fn write_rule(w: &mut Writer, rule: &ReplicationRule) {
    let status =
        |w: &mut Writer, is_enabled| w.plain("Status", if is_enabled { "Enabled" } else { "Disabled" });
    w.text("ID", &rule.id);
    if let Some(priority) = rule.priority {
        w.plain("Priority", priority);
    }
    write_filter(w, &rule.filter);
    status(w, rule.is_enabled);
    w.element("Destination", |w| {
        w.text("Bucket", format!("{BUCKET_ARN}{}", rule.destination));
        if let Some(class) = &rule.storage_class {
            w.text("StorageClass", class);
        }
    });
    for (name, switch) in
        [("DeleteMarkerReplication", rule.markers), ("ExistingObjectReplication", rule.existing)]
    {
        if let Some(is_enabled) = switch {
            w.element(name, |w| status(w, is_enabled));
        }
    }
}
