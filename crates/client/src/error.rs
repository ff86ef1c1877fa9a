//! The one error of all calls, and the one parser of error replies.

use crate::Fields as _;
use esker_s3::ErrorCode;
use esker_s3::printable::printable;
use esker_s3::xml::Element;
use http::{HeaderMap, StatusCode};
use std::fmt;

/// Codes that mean "try again", whatever the status: S3 sends `RequestTimeout` with 400, and errors of copies with 200.
const TRANSIENT_CODES: [&str; 7] = [
    "RequestTimeout",
    "RequestTimeoutException",
    "InternalError",
    "ServiceUnavailable",
    "SlowDown",
    "Throttling",
    "ThrottlingException",
];

/// Why a call failed.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Error {
    /// The endpoint, the credentials or the request can't be used. Nothing was sent.
    #[error("{0}")]
    Config(String),
    /// There was no complete reply in time. The request may have taken effect.
    #[error("{endpoint} does not answer: {reason}")]
    Unreachable {
        /// The server's URL.
        endpoint: String,
        /// What happened to the last attempt.
        reason: String,
    },
    /// The server replied with an error.
    #[error("{0}")]
    Refused(Refusal),
    /// The reply is not the expected document. This is how it begins.
    #[error("unexpected reply; check that the endpoint is the right server and release: {}", printable(.0))]
    Unreadable(String),
}

impl Error {
    /// The error for a reply that can't be parsed.
    pub fn unreadable(reply: impl AsRef<[u8]>) -> Error {
        Error::Unreadable(String::from_utf8_lossy(reply.as_ref()).chars().take(200).collect())
    }

    /// Whether the server replied with this error code.
    pub fn is(&self, code: &str) -> bool {
        matches!(self, Error::Refused(refusal) if refusal.code == code)
    }

    /// The status of the error reply, if there was one.
    pub fn status(&self) -> Option<StatusCode> {
        if let Error::Refused(refusal) = self { Some(refusal.status) } else { None }
    }

    /// Whether the same call may succeed later.
    pub fn is_transient(&self) -> bool {
        match self {
            Error::Unreachable { .. } => true,
            Error::Refused(refusal) => refusal.is_transient(),
            Error::Config(_) | Error::Unreadable(_) => false,
        }
    }
}

/// An error reply of S3, IAM, STS or a JSON API.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Refusal {
    /// 200 if the error came after a successful head.
    pub status: StatusCode,
    /// Empty if the reply has no error document, as for HEAD or from a load balancer.
    pub code: String,
    /// As the server sent it. `Display` makes it safe to print.
    pub message: String,
}

impl Refusal {
    /// Reads an error reply.
    pub fn parse(status: StatusCode, headers: &HeaderMap, body: &[u8]) -> Refusal {
        let root =
            Element::parse_reply(body, "Error").or_else(|_| Element::parse_reply(body, "ErrorResponse"));
        let root = root.unwrap_or_default();
        let error = root.find("Error").unwrap_or(&root);
        let json: serde_json::Value = serde_json::from_slice(body).unwrap_or_default();
        let text = |element: &str, members: [&str; 3]| {
            let member = || members.iter().find_map(|name| json[name].as_str()).map(str::to_owned);
            error.optional(element).or_else(member)
        };
        let code = text("Code", ["code", "reason", "error"]);
        let code = code
            .or_else(|| Some(json["__type"].as_str()?.rsplit('#').next()?.to_owned()))
            .unwrap_or_default();
        let message = text("Message", ["message", "Message", "error_description"]);
        let mut message = message.unwrap_or_else(|| format!("The server answered {status}."));
        if code == "RequestTimeTooSkewed"
            && let Some(time) = error.optional("ServerTime")
        {
            message += &format!(
                " The server's clock shows {time}. Compare that with `date -u` here, and correct the wrong clock."
            );
        }
        if message == ErrorCode::NoSuchBucket.default_message()
            && let Some(bucket) = error.optional("BucketName")
        {
            message += &format!(": {bucket}");
        }
        if status.is_redirection() {
            let header = |name: &str| Some(headers.get(name)?.to_str().ok()?.to_owned());
            if let Some(endpoint) = error.optional("Endpoint").or_else(|| header("location")) {
                message += &format!(" It redirects to {endpoint}.");
            }
            if let Some(region) = header("x-amz-bucket-region") {
                message +=
                    &format!(" The bucket is in the region {region}; use that region and its endpoint.");
            }
        }
        Refusal { status, code, message }
    }

    pub(crate) fn is_transient(&self) -> bool {
        matches!(self.status.as_u16(), 408 | 429 | 500 | 502..=504) || TRANSIENT_CODES.contains(&&*self.code)
    }

    pub(crate) fn is_expired_token(&self) -> bool {
        matches!(&*self.code, "ExpiredToken" | "ExpiredTokenException" | "TokenRefreshRequired")
    }
}

impl fmt::Display for Refusal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&printable(&self.message))?;
        if self.code.is_empty() { Ok(()) } else { write!(f, " ({})", printable(&self.code)) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn all_forms_of_errors_are_read_unescaped_and_shown_safely() {
        for (body, shown) in [
            ("<Error><Code>A</Code><Message>&lt;a&amp;b&gt;</Message></Error>", "<a&b> (A)"),
            ("<ErrorResponse><Error><Code>B</Code><Message>b</Message></Error></ErrorResponse>", "b (B)"),
            (r#"{"code":403,"reason":"Forbidden","message":"c\u001b"}"#, r#""c\u001b" (Forbidden)"#),
            (r#"{"__type":"com.amazonaws.sqs#OverLimit","message":"d"}"#, "d (OverLimit)"),
            ("<html>no</html>", "The server answered 403 Forbidden."),
            ("", "The server answered 403 Forbidden."),
        ] {
            assert_eq!(
                Refusal::parse(StatusCode::FORBIDDEN, &HeaderMap::new(), body.as_bytes()).to_string(),
                shown
            );
        }
    }
}
