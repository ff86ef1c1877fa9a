//! Adds and removes single notification rules. S3 can only replace all of them, so the others are written back element for
//! element.

use crate::{Client, Error, Fields as _, Method, Request};
use esker_s3::encoding::{Plus, decode};
use esker_s3::notification::TargetArn;
use esker_s3::printable::printable;
use esker_s3::xml::{Element, Writer};
use serde::Serialize;
use std::collections::BTreeSet;

const ROOT: &str = "NotificationConfiguration";
/// The families of events that the server accepts for the sake of `mc`, but never sends.
const SILENT: [&str; 3] = ["s3:ObjectAccessed:", "s3:BucketCreated:", "s3:BucketRemoved:"];

/// A rule, spelled as in its document.
#[derive(Clone, Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Rule {
    /// Its id. A new rule can leave it empty, for the server to choose.
    pub id: String,
    /// Its target. A new rule can give the name of one in the caller's account.
    pub arn: String,
    /// Such as `s3:ObjectCreated:*`.
    pub events: BTreeSet<String>,
    /// What the keys begin with.
    pub prefix: String,
    /// What they end with.
    pub suffix: String,
    /// Whether its target is gone; none unless the caller has looked that up.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub target_missing: Option<bool>,
}

/// Why a rule was not added.
#[derive(Debug)]
pub enum AddRuleError {
    /// A request failed.
    Request(Error),
    /// The rule names this event, which Esker never sends.
    NeverSent(String),
    /// The server checks all rules again, and has refused the target of the existing one with this id.
    OtherRule(String, Error),
    /// Another client replaced the rules at the same time.
    Replaced,
}

impl From<Error> for AddRuleError {
    fn from(error: Error) -> AddRuleError {
        AddRuleError::Request(error)
    }
}

/// An event's full name. The short names are those of `mc event add`.
pub fn event_name(given: &str) -> String {
    match given.trim() {
        "put" => "s3:ObjectCreated:*".to_owned(),
        "get" => "s3:ObjectAccessed:*".to_owned(),
        "delete" => "s3:ObjectRemoved:*".to_owned(),
        name => format!("s3:{}", name.strip_prefix("s3:").unwrap_or(name)),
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

    /// The name of its target, unless the ARN is malformed.
    pub fn target(&self) -> Option<String> {
        TargetArn::parse(&self.arn).ok().map(|arn| arn.name)
    }

    fn silent_event(&self) -> Option<&String> {
        self.events.iter().find(|event| SILENT.iter().any(|family| event.starts_with(family)))
    }

    /// Where it selects less than it seems to. Each text continues a sentence that begins with the rule.
    pub fn warnings(&self) -> Vec<String> {
        let mut warnings = Vec::new();
        for (name, value) in [("prefix", &self.prefix), ("suffix", &self.suffix)] {
            if value.contains(['*', '?'])
                && let Ok(decoded) = decode(value, Plus::Space)
                && decoded != *value
            {
                warnings.push(format!(
                    "has both escapes and wildcards in its {name} {value:?}. Beside wildcards, % and + match only themselves; \
                     if you mean {decoded:?}, write that instead"
                ));
            }
        }
        if let Some(event) = self.silent_event() {
            warnings.push(format!("names {}, which Esker never sends", printable(event)));
        }
        warnings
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

impl Client {
    /// A bucket's notification rules.
    pub async fn notification_rules(&self, bucket: &str) -> Result<Vec<Rule>, Error> {
        Ok(self.stored_notifications(bucket).await?.iter().map(Rule::read).collect())
    }

    /// The ARN by which rules name a target that is given by name or ARN. Only operators may list targets, but a rule can only
    /// name those of its author's account.
    pub async fn event_target_arn(&self, target: &str, region: &str) -> Result<String, Error> {
        if target.starts_with("arn:") {
            return Ok(target.to_owned());
        }
        let account = self.own_account().await?;
        Ok(format!("arn:aws:sqs:{region}:{account}:{target}"))
    }

    /// Adds a rule unless the bucket has it. Returns it as it is stored, and whether it is new.
    pub async fn add_notification_rule(
        &self,
        bucket: &str,
        mut wanted: Rule,
    ) -> Result<(Rule, bool), AddRuleError> {
        // First, because it corrects the client's region.
        let stored = self.stored_notifications(bucket).await?;
        wanted.arn = self.event_target_arn(&wanted.arn, self.region()).await?;
        if let Some(event) = wanted.silent_event() {
            return Err(AddRuleError::NeverSent(event.clone()));
        }
        let is_new = !stored.iter().any(|rule| Rule::read(rule).satisfies(&wanted));
        if is_new && let Err(error) = self.send(put(bucket, &stored, Some(&wanted))).await {
            // The server names only the ARN.
            let message = error.to_string();
            let is_named = |arn: &str| message.split([' ', '.']).any(|word| word == arn);
            let other =
                stored.iter().map(Rule::read).find(|rule| rule.arn != wanted.arn && is_named(&rule.arn));
            return Err(match other {
                Some(rule) => AddRuleError::OtherRule(rule.id, error),
                None => error.into(),
            });
        }
        let rules = self.notification_rules(bucket).await?;
        let rule = rules.into_iter().find(|rule| rule.satisfies(&wanted)).ok_or(AddRuleError::Replaced)?;
        Ok((rule, is_new))
    }

    /// Removes a rule. False if the bucket has none with this id.
    pub async fn remove_notification_rule(&self, bucket: &str, id: &str) -> Result<bool, Error> {
        let mut stored = self.stored_notifications(bucket).await?;
        let Some(position) = stored.iter().position(|rule| rule.field("Id") == id) else { return Ok(false) };
        stored.remove(position);
        // The other rules may name targets that are gone, and need no test message.
        self.send(put(bucket, &stored, None).header("x-amz-skip-destination-validation", "true")).await?;
        Ok(true)
    }

    async fn stored_notifications(&self, bucket: &str) -> Result<Vec<Element>, Error> {
        Ok(self.xml(Request::bucket(Method::GET, bucket).flag("notification"), ROOT).await?.children)
    }
}

fn put(bucket: &str, kept: &[Element], added: Option<&Rule>) -> Request {
    let document = Writer::document(ROOT, None, |w| {
        kept.iter().for_each(|rule| w.tree(rule));
        if let Some(rule) = added {
            w.element("QueueConfiguration", |w| rule.write(w));
        }
    });
    Request::bucket(Method::PUT, bucket).flag("notification").checked_body(document)
}
