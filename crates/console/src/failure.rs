//! Why a page can't be shown, or a change was not made.

use esker_client::{Error, Refusal};
use esker_s3::S3Error;
use hyper::StatusCode;

pub(crate) type Result<T> = std::result::Result<T, Failure>;

/// An error for the person at the browser.
#[derive(Clone, Debug)]
pub(crate) struct Failure {
    pub(crate) status: StatusCode,
    /// The error code of S3 or IAM; empty for the console's own.
    pub(crate) code: String,
    pub(crate) message: String,
}

impl Failure {
    pub(crate) fn new(status: StatusCode, message: impl Into<String>) -> Failure {
        Failure { status, code: String::new(), message: message.into() }
    }

    pub(crate) fn invalid(message: impl Into<String>) -> Failure {
        Failure::new(StatusCode::BAD_REQUEST, message)
    }

    pub(crate) fn unknown_action() -> Failure {
        Failure::invalid("This page has no such action.")
    }

    pub(crate) fn internal(error: impl std::fmt::Display) -> Failure {
        Failure::new(
            StatusCode::INTERNAL_SERVER_ERROR,
            format!("The store's reply could not be read: {error}"),
        )
    }

    /// Says first what was done before the failure.
    pub(crate) fn after(self, done: &str) -> Failure {
        Failure { message: format!("{done} {}", self.message), ..self }
    }

    pub(crate) fn is_denied(&self) -> bool {
        self.status == StatusCode::FORBIDDEN
    }

    pub(crate) fn title(&self) -> &'static str {
        match self.status {
            StatusCode::FORBIDDEN => "You don’t have access to this",
            StatusCode::NOT_FOUND => "Not found",
            StatusCode::SERVICE_UNAVAILABLE => "The store can’t answer right now",
            _ => "That didn’t work",
        }
    }
}

impl From<S3Error> for Failure {
    fn from(error: S3Error) -> Failure {
        Failure {
            status: error.status(),
            code: error.code.text().to_owned(),
            message: error.message.into_owned(),
        }
    }
}

impl From<Error> for Failure {
    fn from(error: Error) -> Failure {
        match error {
            Error::Refused(Refusal { status, code, message }) => Failure { status, code, message },
            Error::Config(why) => Failure::invalid(format!("That can’t be done: {why}.")),
            Error::Unreachable { reason: why, .. } | Error::Unreadable(why) => Failure::internal(why),
        }
    }
}
