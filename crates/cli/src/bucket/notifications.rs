//! `esker bucket notification`: adds and removes single rules. S3 can only replace all of them, so the others are written back
//! element for element.

use crate::Error;
use crate::format::table;
use crate::location::{LocationArgs, whole_bucket};
use crate::report::Report;
use crate::terminal::note;
use clap::builder::NonEmptyStringValueParser;
use clap::{Args, Subcommand};
use esker_client::api::targets::MISSING;
use esker_client::{Client, Fields as _, Method, Request};
use esker_s3::encoding::{Plus, decode};
use esker_s3::notification::{TargetArn, is_target_name};
use esker_s3::printable::printable;
use esker_s3::xml::{Element, Writer};
use serde::Serialize;
use serde_json::json;
use std::collections::BTreeSet;

const ROOT: &str = "NotificationConfiguration";
/// The families of events that the server accepts for the sake of `mc`, but never sends.
const SILENT: [&str; 3] = ["s3:ObjectAccessed:", "s3:BucketCreated:", "s3:BucketRemoved:"];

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

/// A rule, spelled as in its document.
#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Rule {
    id: String,
    arn: String,
    events: BTreeSet<String>,
    prefix: String,
    suffix: String,
    /// None if it is unknown.
    #[serde(skip_serializing_if = "Option::is_none")]
    target_missing: Option<bool>,
}

fn name_or_arn(text: &str) -> Result<String, &'static str> {
    let is_valid = text.starts_with("arn:") || is_target_name(text);
    is_valid.then(|| text.to_owned()).ok_or("expected a name or an ARN; esker target add gives a URL a name")
}

/// The short names are those of `mc event add`.
fn event_name(given: &str) -> String {
    match given {
        "put" => "s3:ObjectCreated:*".to_owned(),
        "get" => "s3:ObjectAccessed:*".to_owned(),
        "delete" => "s3:ObjectRemoved:*".to_owned(),
        _ => format!("s3:{}", given.strip_prefix("s3:").unwrap_or(given)),
    }
}

impl Rule {
    fn read(rule: &Element) -> Rule {
        let filter = |name: &str| {
            let mut filters = rule.find("Filter/S3Key").into_iter().flat_map(|key| &key.children);
            filters
                .find(|it| it.field("Name").eq_ignore_ascii_case(name))
                .and_then(|it| it.optional("Value"))
                .unwrap_or_default()
        };
        Rule {
            id: rule.field("Id").to_owned(),
            arn: ["Queue", "Topic", "CloudFunction"]
                .into_iter()
                .find_map(|name| rule.optional(name))
                .unwrap_or_default(),
            events: rule.all("Event").map(|event| event.text.clone()).collect(),
            prefix: filter("prefix"),
            suffix: filter("suffix"),
            target_missing: None,
        }
    }

    fn write(&self, w: &mut Writer) {
        w.text("Id", &self.id);
        w.text("Queue", &self.arn);
        self.events.iter().for_each(|event| w.text("Event", event));
        let filters = [("prefix", &self.prefix), ("suffix", &self.suffix)];
        let write_filters = |w: &mut Writer| {
            for (name, value) in filters.into_iter().filter(|(_, value)| !value.is_empty()) {
                w.element("FilterRule", |w| {
                    w.text("Name", name);
                    w.text("Value", value);
                });
            }
        };
        w.element("Filter", |w| w.element("S3Key", write_filters));
    }

    fn silent_event(&self) -> Option<&String> {
        self.events.iter().find(|event| SILENT.iter().any(|family| event.starts_with(family)))
    }

    /// Says where the rule selects less than it seems to.
    fn warn(&self) {
        let warn = |text: String| note(&format!("esker: warning: the rule {:?} {text}", self.id));
        for (name, value) in [("prefix", &self.prefix), ("suffix", &self.suffix)] {
            if value.contains(['*', '?'])
                && let Ok(decoded) = decode(value, Plus::Space)
                && decoded != *value
            {
                warn(format!(
                    "has both escapes and wildcards in its {name} {value:?}. Beside wildcards, % and + match only themselves; \
                     if you mean {decoded:?}, write that instead"
                ));
            }
        }
        if let Some(event) = self.silent_event() {
            warn(format!("names {}, which Esker never sends", printable(event)));
        }
    }

    /// Whether it is the wanted rule, which may leave its id to the server.
    fn satisfies(&self, wanted: &Rule) -> bool {
        let Rule { id, arn, events, prefix, suffix, .. } = wanted;
        // MinIO's form of an ARN names no account.
        let is_same_target =
            TargetArn::parse(arn).ok().zip(TargetArn::parse(&self.arn).ok()).is_some_and(|(one, other)| {
                one == other || (one.name == other.name && (one.account.is_none() || other.account.is_none()))
            });
        is_same_target
            && (id.is_empty() || *id == self.id)
            && (events, prefix, suffix) == (&self.events, &self.prefix, &self.suffix)
    }
}

pub(super) async fn run(client: &Client, command: NotificationCommand) -> Result<Report, Error> {
    match command {
        NotificationCommand::Add(given) => add(client, given).await,
        NotificationCommand::List { bucket } => {
            let rules = rules(client, &bucket).await?;
            rules.iter().for_each(Rule::warn);
            Ok(Report::new(describe(&rules) + "\n", &json!({ "bucket": bucket, "rules": rules })))
        }
        NotificationCommand::Remove { bucket, id } => {
            let mut stored = stored(client, &bucket).await?;
            let Some(position) = stored.iter().position(|rule| rule.field("Id") == id) else {
                return Err(Error::Failed(format!(
                    "{bucket} has no rule {id:?}; see esker bucket notification list {bucket}"
                )));
            };
            stored.remove(position);
            // The other rules may name targets that are gone, and need no test message.
            client
                .send(put(&bucket, &stored, None).header("x-amz-skip-destination-validation", "true"))
                .await?;
            let text = format!("the rule {} is removed\n", printable(&id));
            Ok(Report::new(text, &json!({ "bucket": bucket, "id": id, "removed": true })))
        }
    }
}

async fn add(client: &Client, given: NewRule) -> Result<Report, Error> {
    let location = given.location.resolve()?;
    let bucket = &location.bucket;
    // First, because it corrects the client's region.
    let stored = stored(client, bucket).await?;
    let wanted = Rule {
        id: given.id.unwrap_or_default(),
        arn: arn(client, given.target).await?,
        events: given.event.iter().map(|name| event_name(name.trim())).collect(),
        prefix: location.prefix.clone(),
        suffix: given.suffix.unwrap_or_default(),
        target_missing: None,
    };
    if let Some(event) = wanted.silent_event() {
        return Err(Error::Usage(format!(
            "Esker sends no events for reads (get) or for buckets; leave {} out of --event",
            printable(event)
        )));
    }
    let is_new = !stored.iter().any(|rule| Rule::read(rule).satisfies(&wanted));
    if is_new && let Err(error) = client.send(put(bucket, &stored, Some(&wanted))).await {
        // The server checks all rules again, and names only the ARN.
        let message = error.to_string();
        let is_named = |arn: &str| message.split([' ', '.']).any(|word| word == arn);
        return Err(match stored.iter().map(Rule::read).find(|rule| rule.arn != wanted.arn && is_named(&rule.arn)) {
            Some(Rule { id, .. }) => Error::from(error).with_hint(format!(
                "that is the target of the existing rule {id:?}; repair it, or use esker bucket notification remove"
            )),
            None => error.into(),
        });
    }
    let rule = self::stored(client, bucket)
        .await?
        .iter()
        .map(Rule::read)
        .find(|rule| rule.satisfies(&wanted))
        .ok_or_else(|| {
            Error::Failed(format!(
                "another client replaced the rules of {bucket} at the same time; repeat this command"
            ))
        })?;
    rule.warn();
    let document = json!({ "bucket": bucket, "rule": rule, "added": is_new });
    let text = format!(
        "{bucket} {} has this rule:\n{}\n",
        if is_new { "now" } else { "already" },
        describe(&[rule])
    );
    Ok(Report::new(text, &document))
}

/// Only operators may list targets, but a rule can only name those of its author's account.
async fn arn(client: &Client, target: String) -> Result<String, Error> {
    if target.starts_with("arn:") {
        return Ok(target);
    }
    let caller = client.sts("GetCallerIdentity", &[]).await?;
    Ok(format!("arn:aws:sqs:{}:{}:{target}", client.region(), caller.field("Account")))
}

async fn stored(client: &Client, bucket: &str) -> Result<Vec<Element>, Error> {
    Ok(client.xml(Request::bucket(Method::GET, bucket).flag("notification"), ROOT).await?.children)
}

/// The rules, each with whether its target is missing. Only those who may list targets learn that.
pub(super) async fn rules(client: &Client, bucket: &str) -> Result<Vec<Rule>, Error> {
    let mut rules: Vec<_> = stored(client, bucket).await?.iter().map(Rule::read).collect();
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
                let arn = TargetArn::parse(&rule.arn).ok();
                rule.target_missing =
                    arn.map(|arn| list.targets.iter().any(|target| target.name == arn.name));
            }
        }
        Err(error) if error.is("AccessDenied") => {}
        Err(error) => note(&format!("esker: warning: missing targets are not marked: {error}")),
    }
    Ok(rules)
}

fn put(bucket: &str, kept: &[Element], added: Option<&Rule>) -> Request {
    let document = Writer::document(ROOT, None, |w| {
        copy(w, kept);
        if let Some(rule) = added {
            w.element("QueueConfiguration", |w| rule.write(w));
        }
    });
    Request::bucket(Method::PUT, bucket).flag("notification").checked_body(document)
}

fn copy(w: &mut Writer, elements: &[Element]) {
    for Element { name, text, children } in elements {
        match children.is_empty() {
            true => w.text(name, text),
            false => w.element(name, |w| copy(w, children)),
        }
    }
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
