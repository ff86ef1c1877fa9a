//! Where keys come from: settings, a program, or a role that STS lets us assume.

use super::config_file::read_text;
use crate::credentials::{Issued, KeySource};
use crate::{Client, Error, Fields as _, Keys};
use esker_s3::times::parse_iso8601;
use futures::future::BoxFuture;
use serde::Deserialize;
use std::path::PathBuf;
use std::process::Stdio;
use std::time::Duration;
use tokio::io::AsyncReadExt as _;
use tokio::process::Command;
use tokio::time::timeout;

/// The program may ask for a password.
const PROCESS_TIMEOUT: Duration = Duration::from_secs(120);
const PROCESS_OUTPUT_BYTES_MAX: u64 = 1 << 20;

#[derive(Debug)]
pub(super) enum Source {
    Fixed(Keys),
    /// The command line of a `credential_process`.
    Process(String),
    Role(Role),
}

#[derive(Debug)]
pub(super) struct Role {
    /// Signs with the source profile's keys, unless there is a token.
    pub(super) sts: Client,
    pub(super) arn: String,
    /// The other parameters of the call.
    pub(super) parameters: Vec<(&'static str, String)>,
    /// A web identity token. It is read for each call, because its issuer replaces it.
    pub(super) token_file: Option<PathBuf>,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct ProcessOutput {
    version: u32,
    access_key_id: String,
    secret_access_key: String,
    session_token: Option<String>,
    expiration: Option<String>,
}

impl KeySource for Source {
    fn fetch(&self) -> BoxFuture<'_, Result<Issued, Error>> {
        Box::pin(self.issue())
    }

    fn can_renew(&self) -> bool {
        !matches!(self, Source::Fixed(_))
    }
}

impl Source {
    async fn issue(&self) -> Result<Issued, Error> {
        match self {
            Source::Fixed(keys) => Ok((keys.clone(), None)),
            Source::Process(line) => {
                let keys =
                    timeout(PROCESS_TIMEOUT, run(line)).await.unwrap_or_else(|_| Err("timed out".into()));
                keys.map_err(|reason| {
                    Error::Config(format!("credential_process {:?} failed: {reason}", program(line)))
                })
            }
            // Not `Refused`: a caller would take it for the reply to its own request.
            Source::Role(role) => role.assume().await.map_err(|error| {
                let reason = format!("can't assume the role {}: {error}", role.arn);
                match error.is_transient() {
                    true => Error::Unreachable { endpoint: role.sts.endpoint(), reason },
                    false => Error::Config(reason),
                }
            }),
        }
    }
}

impl Role {
    async fn assume(&self) -> Result<Issued, Error> {
        let token = self.token_file.as_deref().map(|file| {
            read_text(file)?.ok_or_else(|| Error::Config(format!("{} does not exist", file.display())))
        });
        let token = token.transpose()?;
        let mut parameters = vec![("RoleArn", self.arn.as_str())];
        parameters.extend(self.parameters.iter().map(|(name, value)| (*name, value.as_str())));
        parameters.extend(token.as_deref().map(|token| ("WebIdentityToken", token.trim())));
        let action = if token.is_some() { "AssumeRoleWithWebIdentity" } else { "AssumeRole" };
        let issued = self.sts.sts(action, &parameters).await?.into_child("Credentials");
        let keys = issued.optional("AccessKeyId").zip(issued.optional("SecretAccessKey"));
        let (access_key, secret_key) = keys.ok_or_else(|| Error::unreadable("a reply without keys"))?;
        let keys = Keys { access_key, secret_key, session_token: issued.optional("SessionToken") };
        Ok((keys, parse_iso8601(issued.field("Expiration"))))
    }
}

/// Runs a `credential_process`. It shares the terminal, and its output never appears in an error.
async fn run(line: &str) -> Result<Issued, Box<dyn std::error::Error + Send + Sync>> {
    let words = words(line);
    let (program, arguments) = words.split_first().ok_or("it names no program")?;
    let mut child =
        Command::new(program).args(arguments).stdout(Stdio::piped()).kill_on_drop(true).spawn()?;
    let mut output = Vec::new();
    if let Some(stdout) = child.stdout.take() {
        stdout.take(PROCESS_OUTPUT_BYTES_MAX).read_to_end(&mut output).await?;
    }
    let status = child.wait().await?;
    if !status.success() {
        return Err(status.to_string().into());
    }
    let output = serde_json::from_slice::<ProcessOutput>(&output).ok().filter(|output| output.version == 1);
    let output = output.ok_or("it must print JSON with Version 1, AccessKeyId and SecretAccessKey")?;
    let expires =
        output.expiration.map(|time| parse_iso8601(&time).ok_or("Expiration is not an ISO 8601 time"));
    let session_token = output.session_token.filter(|token| !token.is_empty());
    let keys = Keys { access_key: output.access_key_id, secret_key: output.secret_access_key, session_token };
    Ok((keys, expires.transpose()?))
}

/// Splits a command line at spaces, honouring quotes and backslashes. As with `aws`, no shell expands it.
fn words(line: &str) -> Vec<String> {
    let (mut words, mut word, mut quote, mut characters) = (Vec::new(), None::<String>, None, line.chars());
    while let Some(character) = characters.next() {
        match (character, quote) {
            (_, None) if character.is_whitespace() => words.extend(word.take()),
            ('"' | '\'', None) => (quote, word) = (Some(character), Some(word.unwrap_or_default())),
            (_, Some(open)) if character == open => quote = None,
            ('\\', None) => word.get_or_insert_default().extend(characters.next()),
            ('\\', Some('"')) if characters.as_str().starts_with(['"', '\\']) => {
                word.get_or_insert_default().extend(characters.next());
            }
            _ => word.get_or_insert_default().push(character),
        }
    }
    words.extend(word);
    words
}

/// The part of a command that errors may quote. Its arguments may be secret.
pub(super) fn program(line: &str) -> String {
    words(line).into_iter().next().unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Credentials;
    use esker_s3::times::format_iso8601;
    use esker_types::Timestamp;

    fn minute(number: u64) -> Timestamp {
        Timestamp::from_millis(1_800_000_000_000 + number * 60_000)
    }

    #[tokio::test]
    async fn keys_are_renewed_before_they_expire_and_outlast_a_failed_renewal() {
        let dir = tempfile::tempdir().unwrap();
        let file = dir.path().join("the keys");
        let write = |text: &str| {
            let mode = esker_env::Permissions::OwnerOnly;
            esker_env::write_atomically(&esker_env::OsDisk, &file, text.as_bytes(), mode).unwrap();
        };
        let issue = |key: &str, until| {
            let until = format_iso8601(minute(until));
            write(&format!(
                r#"{{"Version":1,"AccessKeyId":"{key}","SecretAccessKey":"s","Expiration":"{until}"}}"#
            ));
        };
        let credentials = Credentials::new(Source::Process(format!("cat '{}'", file.display())));
        let key_at = async |now| credentials.keys_at(minute(now)).await.map(|keys| keys.access_key).ok();

        issue("first", 60);
        assert_eq!(key_at(0).await.as_deref(), Some("first"));
        issue("second", 120);
        assert_eq!(key_at(54).await.as_deref(), Some("first"));
        assert_eq!(key_at(56).await.as_deref(), Some("second"));
        write("out of order");
        assert_eq!(key_at(119).await.as_deref(), Some("second"));
        assert_eq!(key_at(120).await, None);
    }

    #[test]
    fn a_command_line_is_split_without_expansion() {
        assert_eq!(words(r#" "/a b/c"  d\ e '' '$f\' "\"\g" "#), ["/a b/c", "d e", "", r"$f\", r#""\g"#]);
    }
}
