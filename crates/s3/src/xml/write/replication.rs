//! `ReplicationConfiguration`.

use super::lifecycle::write_filter;
use crate::replication::{BUCKET_ARN, ReplicationConfiguration, ReplicationRule, TIMINGS};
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
        if rule.declines_source_key {
            w.element("EncryptionConfiguration", |w| switch(w, "UseSourceMultiRegionKey", Some(false)));
        }
        for ((name, time), timing) in TIMINGS.into_iter().zip(rule.timings) {
            let Some(timing) = timing else { continue };
            w.element(name, |w| {
                status(w, false);
                if let Some(minutes) = timing.minutes {
                    w.element(time, |w| w.plain("Minutes", minutes));
                }
            });
        }
    });
    if let Some(criteria) = rule.criteria {
        w.element("SourceSelectionCriteria", |w| {
            switch(w, "SseKmsEncryptedObjects", criteria.kms_objects);
            switch(w, "ReplicaModifications", criteria.replica_modifications);
        });
    }
    switch(w, "DeleteMarkerReplication", rule.markers);
    switch(w, "ExistingObjectReplication", rule.existing);
}

fn status(w: &mut Writer, is_enabled: bool) {
    w.plain("Status", if is_enabled { "Enabled" } else { "Disabled" });
}

fn switch(w: &mut Writer, name: &'static str, switch: Option<bool>) {
    if let Some(is_enabled) = switch {
        w.element(name, |w| status(w, is_enabled));
    }
}
