//! A bucket's replication rules.

use super::deliveries::Deliveries;
use super::{Editor, Settings};
use crate::context::Context;
use crate::failure::{Failure, Result};
use crate::pages::Outcome;
use crate::pages::connections::stores;
use crate::store::Versioning;
use crate::view::{self, card, fields};
use esker_access::{Action, EntityKind};
use esker_client::replication::{NewRule, target_of};
use esker_s3::notification::is_target_name;
use esker_s3::printable::printable;
use esker_s3::replication::ReplicationRule;
use maud::{Html, html};

/// Every change puts all rules again.
const TAKEOVER: &str =
    "All rules then read objects with your key, and the destinations are compared with this bucket again.";

impl Settings<'_> {
    pub(super) async fn replication(&self, deliveries: &Deliveries) -> Html {
        if !self.may.on_bucket(Action::GetReplicationConfiguration) {
            return Html::default();
        }
        let stored = match self.cx.store.client.replication(self.bucket).await {
            Ok(stored) => stored,
            Err(error) => return card("Replication", "", &view::unavailable(&Failure::from(error))),
        };
        let target = stored.as_ref().map(|stored| target_of(&stored.role));
        let rules = stored.as_ref().map(|stored| stored.rules.as_slice()).unwrap_or_default();
        let form = html! {
            @if let Some(target) = target {
                p { "This bucket replicates to the store " strong { (target) } ". " (TAKEOVER) } (view::hidden("to", target))
            } @else { (fields::choice("Target that leads to the other store", "to", &stores(&deliveries.targets))) }
            (view::field("Bucket there", "destination"))
            p.muted { "It must exist. Without versioning there, an overwrite or a deletion destroys the copy." }
            (fields::optional("Key prefix", "begins", "photos/"))
            label.check { input type="checkbox" name="existing" checked; "Also copy the objects that exist already" }
            (fields::checkbox("Also send deletions, as delete markers", "markers"))
            (fields::optional("Name of the rule", "rule", ""))
        };
        let needs = Action::PutReplicationConfiguration;
        let may_pass = self.cx.rights.on_entities(Action::PassRole, EntityKind::Role);
        // Removing the last rule passes no target.
        let may_remove = self.may.on_bucket(needs) && (may_pass || rules.len() == 1);
        let is_versioned = !matches!(self.versioning, Versioning::Off | Versioning::Suspended);
        let editor = Editor {
            verb: "add-replication",
            needs,
            button: "Replicate…",
            title: "Replicate to another store",
            submit: "Add rule",
        };
        let list = html! {
            @if rules.is_empty() {
                p.body.muted { "A rule copies objects to a bucket of another S3 store." @if !is_versioned { " It needs versioning." } }
            }
            @for rule in rules {
                div.item {
                    div.grow { (deliveries.describe(target.unwrap_or_default(), Some(rule.destination.as_str()))) (facts(rule)) }
                    @if may_remove {
                        a.button href=(self.url().with("unreplicate", &rule.id)) aria-label={ "Remove " (rule.id) "…" } { "Remove…" }
                    }
                }
            }
        };
        card("Replication", html! { @if may_pass && is_versioned { (self.editor(editor, &form)) } }, &list)
    }

    /// Asks before the rule that the address names is removed.
    pub(super) fn replication_question(&self) -> Html {
        let id = self.cx.params.get("unreplicate");
        let Some(id) = id.filter(|_| self.may.on_bucket(Action::PutReplicationConfiguration)) else {
            return Html::default();
        };
        let form = html! {
            p { "Copies stay where they are. If this is the last rule, objects that are still waiting will not be sent." }
            p { "Any other rules are saved again. " (TAKEOVER) }
            div { button.primary.danger { "Remove rule" } }
        };
        let action = self.action("remove-replication").with("target", id);
        self.cx.question(
            &format!("Remove the replication rule {}?", printable(id)),
            &self.url(),
            &action,
            &form,
        )
    }
}

fn facts(rule: &ReplicationRule) -> Html {
    html! {
        small.detail {
            @if !rule.is_enabled { strong { "Disabled" } " · " }
            @if rule.sends_existing() { "Existing and new objects" } @else { "New objects" }
            @if rule.asks_for_tags() { " with certain tags" }
            @if rule.sends_markers() { ", and deletions" }
            @if !rule.prefix().is_empty() { " · prefix " code { (printable(rule.prefix())) } }
            " · rule " (printable(&rule.id))
        }
    }
}

pub(super) async fn add(cx: &Context<'_>, bucket: &str) -> Result<Outcome> {
    let rule = NewRule {
        id: cx.params.text("rule"),
        target: cx.params.required("to")?.trim(),
        destination: cx.params.required("destination")?.trim(),
        prefix: cx.params.text("begins"),
        sends_markers: cx.params.has("markers"),
        sends_existing: cx.params.has("existing"),
    };
    if !is_target_name(rule.target) {
        return Err(Failure::invalid(
            "Give the name of a target. An operator gives a store a name under Connections.",
        ));
    }
    cx.store.client.add_replication_rule(bucket, rule).await?;
    Ok(Outcome::done("The rule is added."))
}

pub(super) async fn remove(cx: &Context<'_>, bucket: &str) -> Result<Outcome> {
    match cx.store.client.remove_replication_rule(bucket, cx.params.required("target")?).await? {
        true => Ok(Outcome::done("The rule is removed.")),
        false => Err(super::no_such_rule()),
    }
}
