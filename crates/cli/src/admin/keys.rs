//! `esker admin key`: the keys that encrypt stored data.

use super::key_lines::{self, LineCommand};
use super::s3_port::{self, S3Port};
use super::{ClusterAccess, read, with_admin_code};
use crate::format::table;
use crate::location::whole_bucket;
use crate::report::Report;
use crate::{Error, Host, job, terminal};
use clap::Subcommand;
use esker_client::Request;
use esker_client::api::jobs::Job;
use esker_client::api::{Call, KeyList, KeyStatus, KeyStep};
use esker_s3::printable::printable;
use serde::Serialize;
use std::time::Duration;

/// How long a step may take that changes only envelopes.
const REWRAP_LIMIT: Duration = Duration::from_secs(30);
/// How long a step may take that encrypts objects, which can have terabytes.
const ENCRYPT_LIMIT: Duration = Duration::from_secs(24 * 3600);
/// Most failures that are named.
const FAILURES_SHOWN: usize = 20;

#[derive(Subcommand)]
pub(super) enum KeyCommand {
    #[command(flatten)]
    Local(Box<LineCommand>),
    /// Lists the keys: which is active, how many versions need each, and where it is missing or locked
    List,
    /// Encrypts new objects with this key; every gateway must have it unlocked
    Activate {
        /// The key's name
        name: String,
    },
    /// Moves all SSE-S3 objects to the active key, without touching their data
    Rewrap {
        /// Move everything that needs this key instead, including SSE-KMS objects
        #[arg(long, value_name = "NAME")]
        from: Option<String>,
        /// Starts the job, prints its id, and does not wait
        #[arg(long)]
        detach: bool,
    },
    /// Encrypts every unencrypted version in a bucket; ids, dates, ETags and locks stay as they are
    Encrypt {
        /// The bucket's name
        #[arg(value_parser = whole_bucket)]
        bucket: String,
        /// Starts the job, prints its id, and does not wait
        #[arg(long)]
        detach: bool,
    },
}

/// What a command prints.
#[derive(Serialize)]
struct Ring {
    /// Versions and uploads that were rewrapped or encrypted.
    #[serde(skip_serializing_if = "Option::is_none")]
    changed: Option<u64>,
    #[serde(flatten)]
    list: KeyList,
}

pub(super) async fn run(reach: ClusterAccess, command: KeyCommand, host: &Host) -> Result<Report, Error> {
    if let KeyCommand::Local(command) = command {
        return key_lines::run(*command, host, reach.secrets.config.as_deref()).await;
    }
    let port = reach.gateway()?;
    carry_out(&port, command).await.map_err(|error| with_admin_code(&port.0.endpoint(), error))
}

async fn carry_out(port: &S3Port, command: KeyCommand) -> Result<Report, Error> {
    let changed = match command {
        KeyCommand::Local(_) | KeyCommand::List => None,
        KeyCommand::Activate { name } => {
            let answer = port.send(s3_port::command(Call::ActivateEncryptionKey).query("key", name)).await;
            read::<KeyList>(&port.0.endpoint(), answer).map(|_| None)?
        }
        KeyCommand::Rewrap { from, detach } => {
            let given: Vec<_> = from.iter().map(|key| ("from", key.as_str())).collect();
            let step = || {
                s3_port::command(Call::RewrapEnvelopes)
                    .query_some("from", from.as_ref())
                    .timeout(REWRAP_LIMIT)
            };
            match job::start(&port.0, "rewrap", &given, detach).await? {
                Some(job) if detach => return Ok(job::detached(&job)),
                Some(job) => Some(as_job(port, job).await?),
                None => Some(all_steps(port, step).await?),
            }
        }
        KeyCommand::Encrypt { bucket, detach } => {
            let step =
                || s3_port::command(Call::EncryptBucket).query("bucket", &bucket).timeout(ENCRYPT_LIMIT);
            // New versions are encrypted anyway, so a second job would only repeat the first one.
            let job = match job::join(&port.0, "encrypt", &bucket).await? {
                None => job::start(&port.0, "encrypt", &[("bucket", &bucket)], detach).await?,
                running => running,
            };
            match job {
                Some(job) if detach => return Ok(job::detached(&job)),
                Some(job) => Some(as_job(port, job).await?),
                None => Some(all_steps(port, step).await?),
            }
        }
    };
    let ring = Ring {
        changed,
        list: read(&port.0.endpoint(), port.send(Call::ListEncryptionKeys.request()).await)?,
    };
    Ok(Report::indented(ring.text(), &ring))
}

/// Waits for a job. Returns how many versions and uploads it changed.
async fn as_job(port: &S3Port, job: Job) -> Result<u64, Error> {
    let job = job::finish(&port.0, job).await?;
    let named = job.failures.iter().flat_map(|failure| {
        failure.items.iter().map(|item| printable(&format!("{item}: {}", failure.reason)).into_owned())
    });
    outcome(job.changed, job.failed, &named.take(FAILURES_SHOWN).collect::<Vec<_>>())
}

/// Takes the job's steps from here, until the last one. Returns how many versions and uploads they changed.
async fn all_steps(port: &S3Port, request: impl Fn() -> Request) -> Result<u64, Error> {
    let progress = terminal::progress(None, "changed");
    let (mut changed, mut failures, mut named, mut after) = (0, 0, Vec::new(), None);
    loop {
        let step: KeyStep = read(&port.0.endpoint(), port.send(request().query_some("after", after)).await)?;
        changed += step.changed;
        failures += step.failed.len() as u64;
        named.extend(step.failed.iter().map(|failure| printable(failure).into_owned()));
        named.truncate(FAILURES_SHOWN);
        progress.set_position(changed);
        let Some(next) = step.next else { break };
        after = Some(next);
    }
    outcome(changed, failures, &named)
}

fn outcome(changed: u64, failures: u64, named: &[String]) -> Result<u64, Error> {
    match failures {
        0 => Ok(changed),
        _ => Err(Error::Failed(format!("{changed} changed, {failures} failed:\n{}", named.join("\n")))),
    }
}

impl Ring {
    fn text(&self) -> String {
        if self.list.keys.is_empty() {
            return "no gateway has a key ring (--key-ring); esker admin key new NAME prints a line for one\n".to_owned();
        }
        let mut rows = table(&["NAME", "STATE", "VERSIONS", "MISSING ON"]);
        let mut remarks = String::new();
        for KeyStatus { name, envelopes, missing_on, default_of, locked_on, .. } in &self.list.keys {
            let state = match envelopes {
                _ if self.list.active.as_ref() == Some(name) => "active",
                0 if default_of.is_empty() => "unused",
                _ => "in use",
            };
            let missing = if missing_on.is_empty() { "-".to_owned() } else { missing_on.join(", ") };
            rows.add_row([name.clone(), state.to_owned(), envelopes.to_string(), missing]);
            if !locked_on.is_empty() {
                let gateways = locked_on.join(", ");
                remarks +=
                    &format!("\nThe key {name} is locked on {gateways}; esker admin status says why\n");
            }
            if !default_of.is_empty() {
                let names = default_of.join(", ");
                let more =
                    if default_of.len() < KeyStatus::DEFAULT_OF_MAX { "" } else { ", and perhaps more" };
                remarks += &format!("\nBuckets whose default encryption names {name}: {names}{more}\n");
            }
        }
        if !self.list.unanswered.is_empty() {
            let gateways = self.list.unanswered.join(", ");
            remarks +=
                &format!("\nNo answer from {gateways}, so it is not known whether keys are locked there\n");
        }
        let changed = self.changed.map(|changed| format!("{changed} changed\n\n")).unwrap_or_default();
        format!("{changed}{rows}\n{remarks}")
    }
}
