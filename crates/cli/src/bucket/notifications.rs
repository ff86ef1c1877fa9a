//! `esker bucket notification`: adds, lists and removes single rules.

use crate::Error;
use crate::format::table;
use crate::location::{LocationArgs, whole_bucket};
use crate::report::Report;
use crate::terminal::note;
use clap::builder::NonEmptyStringValueParser;
use clap::{Args, Subcommand};
use esker_client::Client;
use esker_client::api::targets::MISSING;
use esker_client::notifications::{AddRuleError, Rule, event_name};
use esker_s3::notification::is_target_name;
use esker_s3::printable::printable;
use serde_json::json;

#[derive(Subcommand)]
pub(crate) enum NotificationCommand {
    /// Sends a bucket's events to a queue or target; its other rules stay
    Add(NewRule),
    /// Lists a bucket's notification rules
    List {
        /// The bucket
        #[arg(value_parser = whole_bucket)]
        bucket: String,
    },
    /// Removes one rule; events that already wait are still delivered
    Remove {
        /// The bucket
        #[arg(value_parser = whole_bucket)]
        bucket: String,
        /// The rule's id
        id: String,
    },
}

#[derive(Args)]
pub(crate) struct NewRule {
    #[command(flatten)]
    location: LocationArgs,
    /// The name or ARN of a queue, a webhook or a broker
    #[arg(value_parser = name_or_arn)]
    target: String,
    /// put, delete, or names such as s3:ObjectTagging:Put, separated by commas
    #[arg(long, value_delimiter = ',', default_value = "put,delete")]
    event: Vec<String>,
    /// Only keys that end with this. From format level 6, it and the prefix also match with * and ? as wildcards, or URL-decoded, but not both at once
    #[arg(long)]
    suffix: Option<String>,
    /// The rule's id, which its messages carry [default: generated]
    #[arg(long, value_parser = NonEmptyStringValueParser::new())]
    id: Option<String>,
}

fn name_or_arn(text: &str) -> Result<String, &'static str> {
    let is_valid = text.starts_with("arn:") || is_target_name(text);
    is_valid.then(|| text.to_owned()).ok_or("expected a name or an ARN; esker target add gives a URL a name")
}

fn warn(rule: &Rule) {
    for text in rule.warnings() {
        note(&format!("esker: warning: the rule {:?} {text}", rule.id));
    }
}

pub(super) async fn run(client: &Client, command: NotificationCommand) -> Result<Report, Error> {
    match command {
        NotificationCommand::Add(given) => add(client, given).await,
        NotificationCommand::List { bucket } => {
            let rules = rules(client, &bucket).await?;
            rules.iter().for_each(warn);
            Ok(Report::new(describe(&rules) + "\n", &json!({ "bucket": bucket, "rules": rules })))
        }
        NotificationCommand::Remove { bucket, id } => {
            if !client.remove_notification_rule(&bucket, &id).await? {
                return Err(Error::Failed(format!(
                    "{bucket} has no rule {id:?}; see esker bucket notification list {bucket}"
                )));
            }
            let text = format!("the rule {} is removed\n", printable(&id));
            Ok(Report::new(text, &json!({ "bucket": bucket, "id": id, "removed": true })))
        }
    }
}

async fn add(client: &Client, given: NewRule) -> Result<Report, Error> {
    let location = given.location.resolve()?;
    let bucket = &location.bucket;
    let wanted = Rule {
        id: given.id.unwrap_or_default(),
        arn: given.target,
        events: given.event.iter().map(String::as_str).map(event_name).collect(),
        prefix: location.prefix.clone(),
        suffix: given.suffix.unwrap_or_default(),
        target_missing: None,
    };
    let added = client.add_notification_rule(bucket, wanted).await;
    let (rule, is_new) = added.map_err(|error| not_added(bucket, error))?;
    warn(&rule);
    let document = json!({ "bucket": bucket, "rule": rule, "added": is_new });
    let text = format!(
        "{bucket} {} has this rule:\n{}\n",
        if is_new { "now" } else { "already" },
        describe(&[rule])
    );
    Ok(Report::new(text, &document))
}

fn not_added(bucket: &str, error: AddRuleError) -> Error {
    match error {
        AddRuleError::Request(error) => error.into(),
        AddRuleError::NeverSent(event) => Error::Usage(format!(
            "Esker sends no events for reads (get) or for buckets; leave {} out of --event",
            printable(&event)
        )),
        AddRuleError::OtherRule(id, error) => Error::from(error).with_hint(format!(
            "that is the target of the existing rule {id:?}; repair it, or use esker bucket notification remove"
        )),
        AddRuleError::Replaced => Error::Failed(format!(
            "another client replaced the rules of {bucket} at the same time; repeat this command"
        )),
    }
}

/// The rules, each with whether its target is missing. Only those who may list targets learn that.
pub(super) async fn rules(client: &Client, bucket: &str) -> Result<Vec<Rule>, Error> {
    let mut rules = client.notification_rules(bucket).await?;
    if rules.is_empty() {
        return Ok(rules);
    }
    match client.targets(None).await {
        Ok(mut list) => {
            // An ARN need not name its account, so the delivery tells namesakes apart.
            list.targets.retain(|target| {
                target.kind == MISSING && target.deliveries.iter().any(|it| it.bucket == bucket && !it.ending)
            });
            for rule in &mut rules {
                rule.target_missing =
                    rule.target().map(|name| list.targets.iter().any(|target| target.name == name));
            }
        }
        Err(error) if error.is("AccessDenied") => {}
        Err(error) => note(&format!("esker: warning: missing targets are not marked: {error}")),
    }
    Ok(rules)
}

pub(super) fn describe(rules: &[Rule]) -> String {
    let mut rows = table(&["ID", "TARGET", "PREFIX", "SUFFIX", "EVENTS"]);
    for Rule { id, arn, events, prefix, suffix, target_missing } in rules {
        let target = format!("{arn}{}", if *target_missing == Some(true) { " (missing)" } else { "" });
        let events = Vec::from_iter(events.iter().map(String::as_str)).join(",");
        rows.add_row([id, &target, prefix, suffix, &events].map(|cell| printable(cell).into_owned()));
    }
    if rules.is_empty() { "no rules".to_owned() } else { rows.trim_fmt() }
}
