//! `esker admin key`: the keys that encrypt stored data.

use super::s3_port::S3Port;
use super::{AdminError, ClusterAccess, Output, pretty};
use crate::format::table;
use clap::Subcommand;
use esker_client::api::{KeyList, KeyStatus, KeyStep};
use esker_env::{OsRandom, Random as _};
use esker_gateway::{KeyAction, OperatorAction};
use esker_rpc::ControlError;
use esker_s3::printable::printable;
use esker_seal::{CipherKey, KeyRing};
use indicatif::ProgressBar;
use serde::Serialize;
use serde::de::DeserializeOwned;
use std::time::Duration;

/// How long a step may take that changes only envelopes.
const REWRAP_LIMIT: Duration = Duration::from_secs(30);
/// How long a step may take that encrypts objects, which can have terabytes.
const ENCRYPT_LIMIT: Duration = Duration::from_secs(24 * 3600);
/// Most failures that are named.
const FAILURES_SHOWN: usize = 20;

#[derive(Subcommand)]
pub(super) enum KeyCommand {
    /// Prints a line with a new key for the file of --key-ring; asks no node
    New {
        /// The key's name: letters, digits, dashes and underscores
        name: String,
    },
    /// Lists the keys: which is active, how many versions need each, and which gateways lack it
    List,
    /// Encrypts new objects with this key; every gateway must have it
    Activate {
        /// The key's name
        name: String,
    },
    /// Moves all SSE-S3 objects to the active key, without touching their data
    Rewrap {
        /// Move everything that needs this key instead, including SSE-KMS objects
        #[arg(long, value_name = "NAME")]
        from: Option<String>,
    },
    /// Encrypts every unencrypted version in a bucket; ids, dates, ETags and locks stay as they are
    Encrypt {
        /// The bucket's name
        bucket: String,
    },
}

/// What a command prints.
#[derive(Serialize)]
struct Report {
    /// Versions and uploads that were rewrapped or encrypted.
    #[serde(skip_serializing_if = "Option::is_none")]
    changed: Option<u64>,
    #[serde(flatten)]
    list: KeyList,
}

pub(super) async fn run(reach: ClusterAccess, command: KeyCommand) -> Result<String, AdminError> {
    if let KeyCommand::New { name } = &command {
        return new_line(name);
    }
    let (port, output) = reach.gateway()?;
    let changed = match command {
        KeyCommand::New { .. } | KeyCommand::List => None,
        KeyCommand::Activate { name } => {
            let answer = port.command(OperatorAction::Key(KeyAction::Activate), &[("key", name)]).await;
            read::<KeyList>(&port, answer).map(|_| None)?
        }
        KeyCommand::Rewrap { from } => {
            Some(all_steps(&port, KeyAction::Rewrap, from.map(|name| ("from", name)), REWRAP_LIMIT).await?)
        }
        KeyCommand::Encrypt { bucket } => {
            Some(all_steps(&port, KeyAction::EncryptBucket, Some(("bucket", bucket)), ENCRYPT_LIMIT).await?)
        }
    };
    let report = Report { changed, list: read(&port, port.ask(OperatorAction::Key(KeyAction::List)).await)? };
    match output {
        Output::Table => Ok(report.text()),
        Output::Json => pretty(&report),
    }
}

fn new_line(name: &str) -> Result<String, AdminError> {
    let mut key = [0; CipherKey::BYTES];
    OsRandom.fill(&mut key);
    let usage = || AdminError::Usage("a name has 1 to 64 letters, digits, dashes and underscores".to_owned());
    KeyRing::line(name, &CipherKey::new(key)).map(|line| line + "\n").ok_or_else(usage)
}

/// Takes steps until the last one. Returns how many versions and uploads they changed.
async fn all_steps(
    port: &S3Port,
    action: KeyAction,
    parameter: Option<(&str, String)>,
    limit: Duration,
) -> Result<u64, AdminError> {
    let progress = ProgressBar::new_spinner();
    let (mut changed, mut failures, mut named, mut after) = (0, 0, Vec::new(), None);
    loop {
        let parameters: Vec<_> = parameter.clone().into_iter().chain(after).collect();
        let step: KeyStep =
            read(port, port.command_within(limit, OperatorAction::Key(action), &parameters).await)?;
        changed += step.changed;
        failures += step.failed.len();
        named.extend(step.failed.iter().map(|failure| printable(failure).into_owned()));
        named.truncate(FAILURES_SHOWN);
        progress.set_message(format!("{changed} changed"));
        let Some(next) = step.next else { break };
        after = Some(("after", next));
    }
    match failures {
        0 => Ok(changed),
        _ => Err(AdminError::Refused(format!("{changed} changed, {failures} failed:\n{}", named.join("\n")))),
    }
}

fn read<T: DeserializeOwned>(port: &S3Port, answer: Result<String, ControlError>) -> Result<T, AdminError> {
    let endpoint = port.endpoint();
    let json = answer.map_err(|error| AdminError::of(&endpoint, error))?;
    serde_json::from_str(&json)
        .map_err(|error| AdminError::Refused(format!("{endpoint} answers nonsense: {error}")))
}

impl Report {
    fn text(&self) -> String {
        if self.list.keys.is_empty() {
            return "no gateway has a key ring (--key-ring); esker admin key new NAME prints a line for one\n".to_owned();
        }
        let mut rows = table(&["NAME", "STATE", "VERSIONS", "MISSING ON"]);
        for KeyStatus { name, envelopes, missing_on, .. } in &self.list.keys {
            let state = match envelopes {
                _ if self.list.active.as_ref() == Some(name) => "active",
                0 => "unused",
                _ => "in use",
            };
            let missing = if missing_on.is_empty() { "-".to_owned() } else { missing_on.join(", ") };
            rows.add_row([name.clone(), state.to_owned(), envelopes.to_string(), missing]);
        }
        let changed = self.changed.map(|changed| format!("{changed} changed\n\n")).unwrap_or_default();
        format!("{changed}{rows}\n")
    }
}
