//! Why a command failed, and the exit code that says so to scripts.

use esker_client::Refusal;
use std::process::ExitCode;

pub(crate) const NOT_S3: &str =
    "check that --endpoint-url or AWS_ENDPOINT_URL names the S3 port (usually 9000), not the console's";

/// Whether a reply is a web server's: S3 and IAM give these statuses only with an error code.
pub(crate) fn is_not_s3(refusal: &Refusal) -> bool {
    refusal.code.is_empty() && matches!(refusal.status.as_u16(), 300..=399 | 404 | 405)
}

/// Why a command failed.
#[derive(Debug, thiserror::Error)]
#[expect(missing_docs, reason = "the messages describe the variants")]
pub enum Error {
    #[error("{0}")]
    Failed(String),
    #[error("{0}")]
    Refused(Refusal),
    #[error("{0}")]
    Usage(String),
    #[error("{endpoint} does not answer: {why}")]
    Unreachable { endpoint: String, why: String },
    #[error(
        "{0} is not the port for nodes and operators, but one for clients or probes: name the --cluster-address of a node \
         (mostly port 9100), or give the S3 address as a URL, with http:// or https://"
    )]
    WrongPort(String),
    #[error("{endpoint} does not let this command in: {why}")]
    Denied { endpoint: String, why: String },
    #[error("there is no node {0:?}; esker admin node list shows all")]
    NoSuchNode(String),
    #[error("the store needs attention")]
    Unhealthy,
    #[error("the store is healthy, but has warnings")]
    Warnings,
    #[error("{error}\n{hint}")]
    WithHint { error: Box<Error>, hint: String },
}

impl Error {
    /// The exit code of the process. Only `esker admin` has codes above 3.
    pub fn exit_code(&self) -> ExitCode {
        ExitCode::from(match self {
            Error::Failed(_) | Error::Refused(_) => 1,
            Error::Usage(_) => 2,
            Error::Unreachable { .. } | Error::WrongPort(_) => 3,
            Error::Denied { .. } => 4,
            Error::NoSuchNode(_) => 5,
            Error::Unhealthy => 6,
            Error::Warnings => 7,
            Error::WithHint { error, .. } => return error.exit_code(),
        })
    }

    /// Whether the store replied with this error code.
    pub(crate) fn is(&self, code: &str) -> bool {
        matches!(self, Error::Refused(refusal) if refusal.code == code)
    }

    /// The same, followed by a line of advice.
    pub(crate) fn with_hint(self, hint: String) -> Error {
        Error::WithHint { error: Box::new(self), hint }
    }

    /// The error for a reply that can't be parsed.
    pub(crate) fn unreadable(reply: &str) -> Error {
        esker_client::Error::unreadable(reply).into()
    }
}

impl From<esker_client::Error> for Error {
    fn from(error: esker_client::Error) -> Error {
        match error {
            esker_client::Error::Config(why) => Error::Usage(why),
            esker_client::Error::Unreachable { endpoint, reason } => {
                Error::Unreachable { endpoint, why: reason }
            }
            esker_client::Error::Refused(refusal) => Error::Refused(refusal),
            esker_client::Error::Unreadable(reply) if reply.starts_with("<!DOCTYPE html") => {
                Error::Failed(format!("the endpoint answers with a web page\n{NOT_S3}"))
            }
            esker_client::Error::Unreadable(_) => Error::Failed(error.to_string()),
        }
    }
}
