//! Why a text is not a policy.

use crate::arn_pattern::InvalidArn;
use crate::condition::{InvalidValue, UnknownKey};
use std::fmt;

/// A policy that is refused, and because of which element.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MalformedPolicy {
    /// The element, such as `Statement[1].Condition.Bool`; empty if it is the whole document.
    pub element: String,
    /// What is wrong with it.
    pub problem: Problem,
}

/// What is wrong with an element of a policy.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Problem {
    /// Also an object that has a member twice.
    #[error("can't be read as JSON: {0}")]
    Syntax(String),
    /// Policies of this kind are shorter.
    #[error("is longer than {0} characters")]
    TooLong(usize),
    /// JSON of another type.
    #[error("must be {0}")]
    Type(&'static str),
    /// A list, text or object without content.
    #[error("is empty")]
    Empty,
    /// Nothing is skipped, or a statement could mean more than its author meant.
    #[error("is not an element of policies")]
    Unknown,
    /// Every statement needs it.
    #[error("is missing")]
    Missing,
    /// Two elements contradict each other.
    #[error("can't be there together with {0}")]
    Together(&'static str),
    /// Policies of another kind have it.
    #[error("is not an element of this kind of policy")]
    WrongKind,
    /// Letters' case matters.
    #[error("must be `Allow` or `Deny`")]
    Effect,
    /// There are two.
    #[error("must be `2012-10-17` or `2008-10-17`")]
    Version,
    /// Two statements, operators or keys have the same name.
    #[error("is there twice")]
    Repeated,
    /// No name of an action.
    #[error("`{0}` is not an action, as `s3:GetObject` is")]
    Action(String),
    /// A bucket policy is about its bucket.
    #[error("`{0}` is not an action on buckets or objects")]
    ForeignAction(String),
    /// No name of a resource.
    #[error(transparent)]
    Arn(#[from] InvalidArn),
    /// A bucket policy is about its bucket.
    #[error("`{0}` is neither the bucket nor one of its objects")]
    ForeignResource(String),
    /// A new bucket policy names an action that S3 does not have. The message begins with S3's.
    #[error("Policy has invalid action: S3 has no action `{0}`")]
    UnknownAction(String),
    /// A new bucket policy has an action that can never match: the action, and the remedy. The message begins with S3's.
    #[error("Action does not apply to any resource(s) in statement: `{0}` {1}")]
    Inapplicable(String, String),
    /// A new trust policy asks for a claim under another name than its provider's.
    #[error("`{key}` never has a value: the claims of this provider are named `{provider}:CLAIM`")]
    ForeignClaim {
        /// The condition key.
        key: String,
        /// The provider's URL without `https://`.
        provider: String,
    },
    /// A new policy asks for a key that no request of its statement can have.
    #[error("`{0}` never has a value here for the actions of this statement; remove it, or use another key")]
    Valueless(String),
    /// A new trust policy would let in all customers of a public provider.
    #[error(
        "anybody can get a token of {provider}, so a condition must limit `{provider}:sub`, as `{example}` does"
    )]
    TrustsEverybody {
        /// The provider's URL without `https://`.
        provider: &'static str,
        /// A pattern for the subjects of one customer.
        example: &'static str,
    },
    /// A queue's policy is about something else than buckets' events: what that is.
    #[error(
        "{0}, but a queue's policy decides only which buckets may send to it. Name `sqs:SendMessage` and the service \
         `s3.amazonaws.com` here, and control consumers with IAM policies"
    )]
    BeyondSending(String),
    /// Nobody has this name, or nobody could: the name, and what is wrong with it.
    #[error("{0}")]
    Principal(String),
    /// It would let in everybody whom the author forgot.
    #[error("can't be there together with `Allow`: name those who are allowed in `Principal`")]
    AllowNotPrincipal,
    /// Nothing is skipped.
    #[error("is not a condition operator")]
    Operator,
    /// Nothing is skipped.
    #[error(transparent)]
    Key(#[from] UnknownKey),
    /// The operator can't compare with it.
    #[error(transparent)]
    Value(#[from] InvalidValue),
}

impl MalformedPolicy {
    /// The same, as seen from the element around it.
    pub(super) fn within(mut self, element: impl fmt::Display) -> MalformedPolicy {
        let separator = if self.element.is_empty() || self.element.starts_with('[') { "" } else { "." };
        self.element = format!("{element}{separator}{}", self.element);
        self
    }
}

impl<P: Into<Problem>> From<P> for MalformedPolicy {
    fn from(problem: P) -> MalformedPolicy {
        MalformedPolicy { element: String::new(), problem: problem.into() }
    }
}

impl std::error::Error for MalformedPolicy {}

impl fmt::Display for MalformedPolicy {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match (&self.problem, &*self.element) {
            // Terraform looks for this text, and tries again: the principal may just have been made.
            (Problem::Principal(why), element) => write!(f, "Invalid principal in policy: {element}: {why}"),
            (_, "") => write!(f, "The policy {}", self.problem),
            (_, element) => write!(f, "{element}: {}", self.problem),
        }
    }
}
