//! Refusals, as clients of IAM and STS read them.

use esker_s3::xml::Writer;
use std::fmt;

macro_rules! codes {
    ($($(#[$doc:meta])* $name:ident $status:literal)*) => {
        /// Why a call is refused. Clients decide by it whether to try again.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
        pub enum ErrorCode { $($(#[$doc])* $name,)* }

        impl ErrorCode {
            /// Its name in the reply.
            pub const fn text(self) -> &'static str {
                match self { $(ErrorCode::$name => stringify!($name),)* }
            }

            /// The reply's HTTP status.
            pub const fn status(self) -> u16 {
                match self { $(ErrorCode::$name => $status,)* }
            }
        }
    };
}

codes! {
    /// The caller's policies don't allow it.
    AccessDenied 403
    /// Something is attached to what should be deleted.
    DeleteConflict 409
    /// The name is taken.
    EntityAlreadyExists 409
    /// The temporary key has expired.
    ExpiredToken 403
    /// The token of an identity provider has expired.
    ExpiredTokenException 400
    /// The keys of an identity provider can't be fetched.
    IDPCommunicationError 400
    /// The signature lacks something.
    IncompleteSignature 400
    /// There is no such call.
    InvalidAction 400
    /// A code that an MFA device does not show now.
    InvalidAuthenticationCode 403
    /// Nobody has this access key, or it is inactive.
    InvalidClientTokenId 403
    /// A token that no registered identity provider has issued for us.
    InvalidIdentityToken 400
    /// A value that can't be meant.
    InvalidInput 400
    /// There are as many of them as there may be.
    LimitExceeded 409
    /// A policy that can't be read.
    MalformedPolicyDocument 400
    /// The body is no form.
    MalformedQueryString 400
    /// Nobody signed.
    MissingAuthenticationToken 403
    /// There is nothing of that name.
    NoSuchEntity 404
    /// AWS can do it, and we can't.
    NotImplemented 501
    /// A session with more policies and tags than its token can carry.
    PackedPolicyTooLarge 400
    /// The cluster can't answer now.
    ServiceFailure 500
    /// Too many calls at once.
    ServiceUnavailable 503
    /// Made with another secret key, or for another request.
    SignatureDoesNotMatch 403
    /// A value that is missing, too long or out of its range.
    ValidationError 400
}

/// A refusal.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{}: {message}", code.text())]
pub struct ApiError {
    /// Its kind.
    pub code: ErrorCode,
    /// What people read.
    pub message: String,
}

impl ApiError {
    /// A refusal with a reason.
    pub fn new(code: ErrorCode, message: impl fmt::Display) -> ApiError {
        ApiError { code, message: message.to_string() }
    }

    /// The reply's HTTP status.
    pub fn status(&self) -> u16 {
        self.code.status()
    }

    /// The reply's body.
    pub fn document(&self, request_id: &str) -> String {
        let fault = if self.status() < 500 { "Sender" } else { "Receiver" };
        Writer::document("ErrorResponse", None, |w| {
            w.element("Error", |w| {
                w.text("Type", fault);
                w.text("Code", self.code.text());
                w.readable("Message", &self.message);
            });
            w.text("RequestId", request_id);
        })
    }
}

/// Most things of one kind that a refusal names.
pub const NAMED_MAX: usize = 10;

/// A sentence such as `Users: anna, bob.` with the first few names; `None` if there are none.
pub fn name_some(label: &str, mut names: impl Iterator<Item = impl fmt::Display>) -> Option<String> {
    let first: Vec<String> = names.by_ref().take(NAMED_MAX).map(|name| name.to_string()).collect();
    let more = if names.next().is_some() { " and more" } else { "" };
    (!first.is_empty()).then(|| format!("{label}: {}{more}.", first.join(", ")))
}

/// For `ok_or_else` and `return`.
pub(crate) fn refuse<T>(code: ErrorCode, message: impl fmt::Display) -> Result<T, ApiError> {
    Err(ApiError::new(code, message))
}

#[cfg(test)]
mod tests {
    use super::*;

    // access 50
    #[test]
    fn a_refusal_has_the_form_that_clients_know() {
        let error = ApiError::new(ErrorCode::NoSuchEntity, "The user with name <anna> cannot be found.");
        assert_eq!(error.status(), 404);
        assert_eq!(
            error.document("r-1"),
            "<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n<ErrorResponse><Error><Type>Sender</Type>\
             <Code>NoSuchEntity</Code><Message>The user with name &lt;anna&gt; cannot be found.</Message></Error>\
             <RequestId>r-1</RequestId></ErrorResponse>"
        );
        assert!(ApiError::new(ErrorCode::ServiceFailure, "").document("").contains("<Type>Receiver</Type>"));
    }
}
