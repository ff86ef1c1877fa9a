//! Where keys come from: settings, a program, or a role that STS lets us assume.

use super::Keys;
use super::config_file::read_text;
use crate::{Client, Error, Fields as _};
use esker_s3::times::parse_iso8601;
use esker_types::Timestamp;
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

impl Source {
    /// Keys, and when they expire.
    pub(super) async fn fetch(&self) -> Result<(Keys, Option<Timestamp>), Error> {
        match self {
            Source::Fixed(keys) => Ok((keys.clone(), None)),
            Source::Process(line) => {
                let keys =
                    timeout(PROCESS_TIMEOUT, run(line)).await.unwrap_or_else(|_| Err("timed out".into()));
                // Its arguments may be secret.
                let program = words(line).into_iter().next().unwrap_or_default();
                keys.map_err(|reason| {
                    Error::Config(format!("credential_process {program:?} failed: {reason}"))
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
    async fn assume(&self) -> Result<(Keys, Option<Timestamp>), Error> {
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
async fn run(line: &str) -> Result<(Keys, Option<Timestamp>), Box<dyn std::error::Error + Send + Sync>> {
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

#[cfg(test)]
mod tests {
    #[test]
    fn a_command_line_is_split_without_expansion() {
        assert_eq!(
            super::words(r#" "/a b/c"  d\ e '' '$f\' "\"\g" "#),
            ["/a b/c", "d e", "", r"$f\", r#""\g"#]
        );
    }
}
