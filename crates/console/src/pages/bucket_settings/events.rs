//! A bucket's notification rules.

use super::deliveries::Deliveries;
use super::{Editor, Settings};
use crate::context::Context;
use crate::failure::{Failure, Result};
use crate::pages::Outcome;
use crate::view::{self, card, fields};
use esker_access::Action;
use esker_client::api::targets::{MISSING, STORE};
use esker_client::notifications::{AddRuleError, Rule, event_name};
use esker_s3::notification::is_target_name;
use esker_s3::printable::printable;
use hyper::StatusCode;
use maud::{Html, html};

impl Settings<'_> {
    pub(super) async fn events(&self, deliveries: &Deliveries) -> Html {
        if !self.may.on_bucket(Action::GetBucketNotification) {
            return Html::default();
        }
        let rules = match self.cx.store.client.notification_rules(self.bucket).await {
            Ok(rules) => rules,
            Err(error) => return card("Events", "", &view::unavailable(&Failure::from(error))),
        };
        let usable =
            deliveries.targets.iter().filter(|target| target.kind != STORE && target.kind != MISSING);
        let names: Vec<&str> = usable.map(|target| target.name.as_str()).collect();
        let form = html! {
            (fields::choice("Queue or target", "to", &names))
            label.check { input type="checkbox" name="event" value="put" checked; "When an object is written" }
            label.check { input type="checkbox" name="event" value="delete" checked; "When an object is deleted" }
            (fields::optional("Other events, separated by commas", "event", "s3:ObjectTagging:Put"))
            div.pair { (fields::optional("Key prefix", "begins", "photos/")) (fields::optional("Key suffix", "ends", ".jpg")) }
            (fields::optional("Name of the rule", "rule", ""))
        };
        let needs = Action::PutBucketNotification;
        let editor = Editor {
            verb: "add-event",
            needs,
            button: "Send events…",
            title: "Send events",
            submit: "Add rule",
        };
        let list = html! {
            @if rules.is_empty() { p.body.muted { "A rule sends an event to a queue, a webhook or a broker when objects change." } }
            @for rule in &rules {
                div.item {
                    div.grow { (deliveries.describe(&rule.target().unwrap_or_else(|| rule.arn.clone()), None)) (facts(rule)) }
                    @if self.may.on_bucket(needs) {
                        a.button href=(self.url().with("unnotify", &rule.id)) aria-label={ "Remove " (rule.id) "…" } { "Remove…" }
                    }
                }
            }
        };
        card("Events", self.editor(editor, &form), &list)
    }

    /// Asks before the rule that the address names is removed.
    pub(super) fn event_question(&self) -> Html {
        let id = self.cx.params.get("unnotify").filter(|_| self.may.on_bucket(Action::PutBucketNotification));
        let Some(id) = id else { return Html::default() };
        let form = html! {
            p { "Events that already wait are still delivered. Later ones are never sent, even if you add the rule again." }
            div { button.primary.danger { "Remove rule" } }
        };
        let (title, action) =
            (format!("Remove the rule {}?", printable(id)), self.action("remove-event").with("target", id));
        self.cx.question(&title, &self.url(), &action, &form)
    }
}

fn facts(rule: &Rule) -> Html {
    let events: Vec<&str> = rule.events.iter().map(String::as_str).collect();
    html! {
        small.detail {
            (events.join(", "))
            @if !rule.prefix.is_empty() { " · prefix " code { (printable(&rule.prefix)) } }
            @if !rule.suffix.is_empty() { " · suffix " code { (printable(&rule.suffix)) } }
            " · rule " (printable(&rule.id))
        }
        @for warning in rule.warnings() { small.detail { strong { "This rule " (warning) "." } } }
    }
}

pub(super) async fn add(cx: &Context<'_>, bucket: &str) -> Result<Outcome> {
    let (client, target) = (&cx.store.client, cx.params.required("to")?.trim());
    if !target.starts_with("arn:") && !is_target_name(target) {
        return Err(Failure::invalid(
            "Give the name of a queue or target. An operator gives a URL a name under Connections.",
        ));
    }
    let given = cx.params.all("event").join(",");
    let mut wanted = Rule {
        id: cx.params.text("rule").to_owned(),
        arn: String::new(),
        events: given.split(',').filter(|name| !name.trim().is_empty()).map(event_name).collect(),
        prefix: cx.params.text("begins").to_owned(),
        suffix: cx.params.text("ends").to_owned(),
        target_missing: None,
    };
    if wanted.events.is_empty() {
        return Err(Failure::invalid("Choose at least one event."));
    }
    // A client within the process signs nothing, and so knows no region.
    wanted.arn = client.event_target_arn(target, &cx.console.settings.region).await?;
    let (_, is_new) = client.add_notification_rule(bucket, wanted).await.map_err(not_added)?;
    Ok(Outcome::done(if is_new { "The rule is added." } else { "The bucket already has this rule." }))
}

fn not_added(error: AddRuleError) -> Failure {
    match error {
        AddRuleError::Request(error) => error.into(),
        AddRuleError::NeverSent(event) => Failure::invalid(format!(
            "Esker sends no events for reads or for buckets. Leave {} out.",
            printable(&event)
        )),
        AddRuleError::OtherRule(id, error) => Failure::from(error)
            .after(&format!("Repair or remove the existing rule “{}” first.", printable(&id))),
        AddRuleError::Replaced => Failure::new(
            StatusCode::CONFLICT,
            "Somebody else replaced the rules at the same time. Try again.",
        ),
    }
}

pub(super) async fn remove(cx: &Context<'_>, bucket: &str) -> Result<Outcome> {
    match cx.store.client.remove_notification_rule(bucket, cx.params.required("target")?).await? {
        true => Ok(Outcome::done("The rule is removed. Events that already wait are still delivered.")),
        false => Err(super::no_such_rule()),
    }
}
