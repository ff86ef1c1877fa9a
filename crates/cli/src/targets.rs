//! `esker target`: the webhooks, brokers and stores to which buckets send their events or objects (changes 10, 11, 28).

use crate::Error;
use crate::context::Context;
use crate::format::{align_right, counted, span, table};
use crate::location::whole_bucket;
use crate::report::Report;
use crate::terminal::confirm_change;
use clap::{Args, Subcommand};
use esker_client::api::targets::{
    EventFormat, MISSING, NewTarget, QUEUE, STORE, Target, TargetList, TargetName,
};
use esker_client::{Client, text_file};
use esker_s3::printable::printable;
use serde_json::json;
use std::fmt::Write as _;
use std::path::{Path, PathBuf};

/// Leaves room for UTF-16. The server has the exact limit.
const SECRET_FILE_BYTES_MAX: u64 = 128 << 10;

pub(crate) const HELP: &str = "\
A target is a webhook, a broker or a built-in queue. A bucket's notification rules name it by its ARN.
Queues are made with esker queue add. A target can also be another S3 store, which replication rules name as their Role.

URLs:
  https://HOST/PATH                     a webhook; also http://
  nats://HOST/SUBJECT                   NATS JetStream; with TLS nats+tls://
  amqp://HOST/VHOST?exchange=E&key=K    AMQP 0-9-1; with TLS amqps://
  kafka://HOST,HOST/TOPIC               Kafka; with TLS kafka+tls://
  s3+https://HOST?region=REGION         an S3 store; also s3+http://

Examples:
  esker target add thumbnails https://app.example/hook --secret-file token
  esker target test thumbnails
  esker target list
  esker target skip thumbnails photos";

#[derive(Subcommand)]
pub(crate) enum TargetCommand {
    /// Adds a webhook, a broker or a store, and prints its ARN
    Add {
        #[command(flatten)]
        target: TargetArgs,
        /// Its address: an http, https, nats, amqp, kafka or s3+https URL without credentials
        url: String,
        /// A file with bearer:TOKEN, basic:USER:PASSWORD or hmac:KEY for a webhook, USER:PASSWORD for a broker, or ACCESS_KEY:SECRET_KEY for a store
        #[arg(long, value_name = "FILE")]
        secret_file: Option<PathBuf>,
        /// A file with the CA certificates to trust for it, in PEM
        #[arg(long, value_name = "FILE")]
        target_ca: Option<PathBuf>,
        /// Whose event messages it gets [default: s3, or with --replace the present format]
        #[arg(long, value_parser = ["s3", "minio"])]
        format: Option<String>,
        /// Replaces the URL, secret and CA of an existing target; waiting events go to the new URL
        #[arg(long)]
        replace: bool,
    },
    /// Lists targets and queues, and the buckets that send to them, with lag and last error
    List {
        /// Only those of this account, by name or id
        #[arg(long)]
        account: Option<String>,
    },
    /// Shows one target or queue, and the buckets that send to it
    Show {
        #[command(flatten)]
        target: TargetArgs,
    },
    /// Sends a test event from the server, or tries a store's keys; fails unless the target confirms it
    Test {
        #[command(flatten)]
        target: TargetArgs,
    },
    /// Drops the event or the object at which a bucket's delivery fails
    Skip {
        #[command(flatten)]
        target: TargetArgs,
        /// The bucket
        #[arg(value_parser = whole_bucket)]
        bucket: String,
        /// Drops all waiting events of the bucket; the target gets an esker:Gap message instead, and a store the current objects
        #[arg(long)]
        all: bool,
        /// Does not ask for confirmation
        #[arg(long)]
        yes: bool,
    },
    /// Removes a target; the events of buckets that still name it wait
    Remove {
        #[command(flatten)]
        target: TargetArgs,
        /// Allows removing a queue, which deletes its messages
        #[arg(long)]
        with_messages: bool,
        /// Does not ask for confirmation
        #[arg(long)]
        yes: bool,
    },
}

#[derive(Args)]
pub(crate) struct TargetArgs {
    /// The target's name
    name: String,
    /// The target's account, by name or id [default: the first account]
    #[arg(long)]
    account: Option<String>,
}

impl TargetArgs {
    fn name(&self) -> TargetName<'_> {
        TargetName { name: &self.name, account: self.account.as_deref() }
    }
}

/// Carries out `esker target`.
pub(crate) async fn run(cx: &Context, command: TargetCommand) -> Result<Report, Error> {
    let client = &cx.client;
    match command {
        TargetCommand::Add { target, url, secret_file, target_ca, format, replace } => {
            let format =
                format.map(|name| if name == "minio" { EventFormat::Minio } else { EventFormat::S3 });
            let secret = secret_file.as_deref().map(|path| read_secret(path, &url)).transpose()?;
            let ca =
                target_ca.as_deref().map(|path| crate::ca_file::read(path, "--target-ca")).transpose()?;
            let note = match (replace, &secret, &ca) {
                (false, ..) | (_, Some(_), Some(_)) => "",
                (_, None, None) => "It now has no secret and no CA of its own.\n",
                (_, None, _) => "It now has no secret.\n",
                (_, _, None) => "It now has no CA of its own.\n",
            };
            let added =
                client.add_target(target.name(), &NewTarget { url, secret, ca, replace, format }).await?;
            let mut text = next_steps(&target, &added) + note;
            if format.is_some() && !added.deliveries.is_empty() {
                text.push_str(
                    "If this format is new, put the notification rules of its buckets again, with new ids.\n",
                );
            }
            Ok(Report::new(text, &added))
        }
        TargetCommand::List { account } => {
            let list = client.targets(account.as_deref()).await?;
            Ok(Report::new(tables(&list), &list))
        }
        TargetCommand::Show { target } => {
            let found = client.target(target.name()).await?.ok_or_else(|| {
                Error::Failed(format!("there is no target {}; see esker target list", target.name))
            })?;
            Ok(Report::new(tables(&TargetList { targets: vec![found.clone()] }), &found))
        }
        TargetCommand::Test { target } => {
            let tested = client.test_target(target.name()).await?;
            let Target { name, arn, .. } = &tested;
            let text = format!("{name} {}\n", tested.tested_text());
            Ok(Report::new(text, &json!({ "name": name, "arn": arn, "confirmed": true })))
        }
        TargetCommand::Skip { target, bucket, all, yes } => {
            if !yes {
                confirm_skip(client, &target, &bucket, all).await?;
            }
            let after = client.skip_events(target.name(), &bucket, all).await?;
            let events = after.skipped_text(all);
            Ok(Report::new(format!("skipped {events} from {bucket} to {}\n", after.name), &after))
        }
        TargetCommand::Remove { target, with_messages, yes } => {
            // The server refuses to remove the other kinds, and says why.
            let is_removable =
                |found: &Target| found.kind != MISSING && (found.kind != QUEUE || with_messages);
            // Only the first account's targets lead to sources.
            let mirrors = if target.account.is_none() {
                client.stopping_mirrors(&target.name).await
            } else {
                String::new()
            };
            if !yes && let Some(found) = client.target(target.name()).await?.filter(is_removable) {
                let lost =
                    found.messages.map(|count| format!(" and its {}", counted(count, "message", "messages")));
                confirm_change(
                    &(found.waiting() + &mirrors),
                    &format!("Remove the target {}{}?", found.name, lost.unwrap_or_default()),
                )?;
            }
            let removed = client.remove_target(target.name(), with_messages).await?;
            let document = json!({ "name": removed.name, "removed": true, "deliveries": removed.deliveries });
            Ok(Report::new(format!("{} is removed\n{}{mirrors}", removed.name, removed.waiting()), &document))
        }
    }
}

fn read_secret(path: &Path, url: &str) -> Result<String, Error> {
    let text =
        text_file::read(path, SECRET_FILE_BYTES_MAX).map_err(|error| Error::Usage(error.to_string()))?;
    // A space that an editor left behind would silently become part of an HMAC key or a password.
    let secret = text.trim();
    if secret.is_empty() || secret.contains('\n') {
        let form = match url {
            _ if url.starts_with("s3") => "ACCESS_KEY:SECRET_KEY",
            _ if url.starts_with("http") => "bearer:TOKEN, basic:USER:PASSWORD or hmac:KEY",
            _ => "USER:PASSWORD",
        };
        return Err(Error::Usage(format!("{} must have exactly one line, with {form}", path.display())));
    }
    Ok(secret.to_owned())
}

fn next_steps(given: &TargetArgs, Target { name, account, arn, kind, deliveries, .. }: &Target) -> String {
    let flag = given.account.as_ref().map(|_| format!(" --account {account}")).unwrap_or_default();
    let mut text = format!("{arn}\n\nCheck that the server reaches it:\n  esker target test {name}{flag}\n");
    if deliveries.is_empty() && kind == STORE {
        let rule = json!({ "Status": "Enabled", "Prefix": "", "Destination": { "Bucket": "arn:aws:s3:::DESTINATION" } });
        let rules = json!({ "Role": arn, "Rules": [rule] });
        let _ = writeln!(
            text,
            "Then replicate a bucket's new objects to it. This replaces the bucket's replication rules:\n  \
             aws s3api put-bucket-replication --bucket BUCKET --replication-configuration \\\n    '{rules}'\n\
             Or, if it is an Esker, mirror one of its buckets here with esker mirror add TARGET/BUCKET"
        );
    } else if kind == STORE {
        text.push_str("If this is another store than before, put the replication rules of its buckets again to fill it.\n");
    } else if deliveries.is_empty() {
        let _ = writeln!(
            text,
            "Then send the events of a bucket to it:\n  esker bucket notification add BUCKET {name}"
        );
    }
    text
}

async fn confirm_skip(client: &Client, target: &TargetArgs, bucket: &str, all: bool) -> Result<(), Error> {
    let (name, found) = (&target.name, client.target(target.name()).await?.unwrap_or_default());
    let mut plan = String::new();
    for delivery in found.deliveries.iter().filter(|delivery| delivery.bucket == bucket) {
        let unread = counted(delivery.unread, "unread change", "unread changes");
        let error = delivery.error.as_ref().map(|error| format!(" Last error: {}", printable(error)));
        let _ =
            writeln!(plan, "The delivery from {bucket} to {name} has {unread}.{}", error.unwrap_or_default());
    }
    if plan.is_empty() {
        return Err(Error::Failed(format!("{bucket} does not send to {name}; see esker target list")));
    }
    if found.kind == STORE {
        return match all {
            true => confirm_change(
                &(plan + "The store will get the current objects, but not the versions between.\n"),
                "Skip the waiting versions?",
            ),
            false => confirm_change(&plan, "Leave out the object that fails?"),
        };
    }
    plan.push_str("The target will never get an event that is skipped.\n");
    confirm_change(&plan, if all { "Skip all waiting events?" } else { "Skip the event that fails?" })
}

fn tables(TargetList { targets }: &TargetList) -> String {
    if targets.is_empty() {
        return "no targets\n".to_owned();
    }
    let mut rows = table(&["TARGET", "KIND", "ARN", "SECRET", "MESSAGES", "URL"]);
    align_right(&mut rows, &[4]);
    let mut deliveries =
        table(&["BUCKET", "TARGET", "ACCOUNT", "STATE", "UNREAD", "LAG", "DELIVERED", "LAST ERROR"]);
    align_right(&mut deliveries, &[4, 5, 6]);
    let or_dash = |text: Option<&str>| printable(text.unwrap_or("-")).into_owned();
    for target in targets {
        rows.add_row([
            target.name.clone(),
            match target.format {
                Some(EventFormat::Minio) => format!("{}/minio", target.kind),
                _ => target.kind.clone(),
            },
            target.arn.clone(),
            or_dash(target.has_secret.then_some("yes")),
            or_dash(target.messages.map(|count| count.to_string()).as_deref()),
            or_dash(target.url.as_deref()),
        ]);
        for delivery in &target.deliveries {
            deliveries.add_row([
                delivery.bucket.clone(),
                delivery
                    .destination
                    .as_ref()
                    .map_or(target.name.clone(), |bucket| format!("{}/{bucket}", target.name)),
                target.account.clone(),
                match (delivery.ending, delivery.scanning) {
                    (true, _) => format!("{}, ending", delivery.state),
                    (_, true) => format!("{}, scanning", delivery.state),
                    _ => delivery.state.to_string(),
                },
                delivery.unread.to_string(),
                if delivery.lag_unknown { "unknown".to_owned() } else { span(delivery.lag_seconds) },
                delivery.delivered.to_string(),
                or_dash(delivery.error.as_deref()),
            ]);
        }
    }
    match deliveries.is_empty() {
        true => rows.trim_fmt() + "\n",
        false => format!("{}\n\n{}\n", rows.trim_fmt(), deliveries.trim_fmt()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use esker_client::api::targets::{Delivery, DeliveryState};

    #[test]
    fn a_targets_error_cannot_control_the_terminal_or_forge_a_row() {
        let error = Some("refused\x1b[2K\nforged".to_owned());
        let delivery = Delivery { state: DeliveryState::Failing, error, ..Delivery::default() };
        let text =
            tables(&TargetList { targets: vec![Target { deliveries: vec![delivery], ..Target::default() }] });
        assert!(text.contains("failing") && text.contains(r"refused\u001b[2K\nforged"), "{text}");
    }
}
