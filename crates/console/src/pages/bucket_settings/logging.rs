//! A bucket's access logs.

use super::{Editor, Settings, setting};
use crate::context::Context;
use crate::failure::{Failure, Result};
use crate::pages::Outcome;
use crate::view::{self, Tone, badge, card};
use esker_access::Action;
use esker_client::logging::{Logging, PARTITIONS, default_prefix, partition};
use esker_s3::logging::LoggingConfiguration;
use esker_s3::printable::printable;
use esker_types::BucketName;
use maud::{Html, html};

const TITLE: &str = "Access logging";

impl Settings<'_> {
    pub(super) async fn logging(&self) -> Html {
        if !self.may.on_bucket(Action::GetBucketLogging) {
            return Html::default();
        }
        let logging = match self.cx.store.client.logging(self.bucket).await {
            Ok(logging) => logging,
            Err(error) => return card(TITLE, "", &view::unavailable(&error.into())),
        };
        let needs = Action::PutBucketLogging;
        let button = if logging.is_some() { "Edit logging…" } else { "Log requests…" };
        let editor = Editor { verb: "logging", needs, button, title: TITLE, submit: "Save logging" };
        let editor = self.editor(editor, &fields(self.bucket, logging.as_ref()));
        let Some(logging) = logging else {
            let text = "Access logs record every request to this bucket, as objects in another one.";
            return setting(TITLE, badge(Tone::Plain, "Off"), text, editor);
        };
        let LoggingConfiguration { target, prefix, .. } = &logging.configuration;
        let text = html! {
            "Requests are logged to the bucket " code { (target.as_str()) }
            @if !prefix.is_empty() { ", under " code { (printable(prefix)) } }
            @if let Some(date) = logging.partition() { ", partitioned by " (date.replace('-', " ")) }
            "."
            @if let Some(problem) = &logging.problem { " " strong { (printable(problem)) } }
        };
        let state =
            if logging.problem.is_some() { badge(Tone::Bad, "Failing") } else { badge(Tone::Good, "On") };
        let controls = html! {
            (editor) (self.button(needs, "test-logging", "Write a test log")) (self.button(needs, "no-logging", "Stop logging"))
        };
        setting(TITLE, state, text, controls)
    }
}

fn fields(bucket: &str, logging: Option<&Logging>) -> Html {
    let (stored, chosen) = (logging.map(|it| &it.configuration), logging.and_then(Logging::partition));
    html! {
        p { "The target is another bucket of this account. Its policy gets a statement that admits the logs, if it needs one." }
        label {
            "Target bucket"
            input name="log-target" required value=[stored.map(|it| it.target.as_str())]
                autocomplete="off" autocapitalize="off" spellcheck="false";
        }
        label {
            "Prefix (optional)"
            input name="log-prefix" placeholder=(default_prefix(bucket)) value=[stored.map(|it| &it.prefix)]
                autocomplete="off" autocapitalize="off" spellcheck="false";
        }
        label {
            "Folders by day"
            select name="partition" {
                option value="" { "None" }
                @for (name, _) in PARTITIONS {
                    option value=(name) selected[chosen == Some(name)] { "By " (name.replace('-', " ")) }
                }
            }
        }
    }
}

pub(super) async fn set(cx: &Context<'_>, bucket: &str) -> Result<Outcome> {
    let target = cx.params.required("log-target")?.trim();
    let unknown = || Failure::invalid("Partition by event time or by delivery time.");
    let configuration = LoggingConfiguration {
        target: BucketName::parse(target)
            .map_err(|rule| Failure::invalid(format!("“{target}” is not a valid name: {rule}.")))?,
        prefix: cx.params.get("log-prefix").map_or_else(|| default_prefix(bucket), str::to_owned),
        format: cx.params.get("partition").map(|name| partition(name).ok_or_else(unknown)).transpose()?,
    };
    Ok(match cx.store.client.set_logging(bucket, &configuration).await? {
        Some(sid) => {
            Outcome::done(&format!("Logging is on. The policy of {target} now has the statement {sid}."))
        }
        None => Outcome::done("Logging is on."),
    })
}

pub(super) async fn test(cx: &Context<'_>, bucket: &str) -> Result<Outcome> {
    let written = cx.store.client.test_logging(bucket).await?;
    Ok(Outcome::done(&format!("Wrote {} to {}.", printable(&written.key), written.target)))
}

pub(super) async fn stop(cx: &Context<'_>, bucket: &str) -> Result<Outcome> {
    cx.store.client.stop_logging(bucket).await?;
    Ok(Outcome::done(
        "Logging is off. The target’s policy stays as it is, since lines that wait for delivery still need it.",
    ))
}
