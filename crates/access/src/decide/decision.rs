//! What was decided, and why.

use super::Request;
use crate::acl::Grant;
use crate::policy::Statement;
use crate::surface::Surface;
use std::fmt;

/// What was decided, and why.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Decision<'a> {
    /// Yes or no.
    pub verdict: Verdict,
    /// What decided.
    pub reason: Reason<'a>,
}

/// Yes or no.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Verdict {
    /// Yes.
    Allow,
    /// No, since nothing allows it.
    ImplicitDeny,
    /// No, since a statement denies it. Not even those may do it who need no permission.
    ExplicitDeny,
    /// No: only the bucket's own account reads and changes its policy, whatever others are allowed. S3 answers 405.
    OwnAccountOnly,
}

/// What decided.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Reason<'a> {
    /// The account itself may do everything with what it owns.
    Owner,
    /// A statement of a policy.
    Statement {
        /// What kind of policy it is in.
        source: Source,
        /// The policy's name; a bucket's policy has none.
        policy: &'a str,
        /// The statement's place in the policy, from 0.
        number: usize,
        /// The statement.
        statement: &'a Statement,
    },
    /// A line of an ACL.
    Acl(&'a Grant),
    /// No policy of this kind allows it, and one should.
    Nothing(Source),
}

/// Kinds of policies, by what they hang on.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Source {
    /// Users, groups and roles.
    Identity,
    /// A permissions boundary.
    Boundary,
    /// A session.
    Session,
    /// A service key.
    ServiceKey,
    /// The bucket.
    Bucket,
    /// The role that somebody wants to take on.
    Trust,
}

impl Source {
    /// Its name in messages, with what an explicit denial puts before it.
    const fn names(self) -> (&'static str, &'static str) {
        match self {
            Source::Identity => ("an ", "identity-based policy"),
            Source::Boundary => ("a ", "permissions boundary"),
            Source::Session => ("a ", "session policy"),
            Source::ServiceKey => ("a ", "service key policy"),
            Source::Bucket => ("a ", "resource-based policy"),
            Source::Trust => ("the ", "role trust policy"),
        }
    }
}

impl Decision<'_> {
    /// Whether the answer is yes.
    pub fn is_allowed(&self) -> bool {
        self.verdict == Verdict::Allow
    }

    /// What a denial tells the client. The reason is for the resource's own account; others could find out what its policies
    /// say.
    pub fn message(&self, request: &Request<'_>) -> String {
        let principal = request.principal.arn().unwrap_or_else(|| "anonymous".to_owned());
        let (action, resource) = (request.action.text(), request.resource);
        let is_own = request.principal.account().is_some_and(|account| account.canonical == *request.owner);
        let reason = match self.reason {
            Reason::Statement { source, statement, .. }
                if is_own && self.verdict == Verdict::ExplicitDeny =>
            {
                let (article, name) = source.names();
                let plain = statement.denied_plain_actions(request.action, Surface::Tool).next();
                let plain = plain.filter(|_| !statement.covers(request.action));
                let of = plain.map(|(plain, _)| format!(" of {}", plain.text())).unwrap_or_default();
                format!(" with an explicit deny{of} in {article}{name}")
            }
            Reason::Nothing(Source::Identity) if is_own && request.action.must_be_named() => {
                format!(
                    " because no identity-based policy allows the {action} action by name; wildcards don't include it"
                )
            }
            Reason::Nothing(source) if is_own => {
                format!(" because no {} allows the {action} action", source.names().1)
            }
            _ => String::new(),
        };
        format!("User: {principal} is not authorized to perform: {action} on resource: {resource}{reason}")
    }
}

/// For logs and for people who ask why.
impl fmt::Display for Reason<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Reason::Owner => f.write_str("the account owns it"),
            Reason::Statement { source, policy, number, statement } => {
                write!(f, "statement {}", number + 1)?;
                if let Some(sid) = statement.sid() {
                    write!(f, " ({sid})")?;
                }
                match source {
                    Source::Bucket => f.write_str(" of the bucket policy"),
                    Source::Trust => f.write_str(" of the role trust policy"),
                    _ => write!(f, " of the {} {policy}", source.names().1),
                }
            }
            Reason::Acl(grant) => write!(f, "the ACL grants {}", grant.permission.text()),
            Reason::Nothing(source) => write!(f, "no {} allows it", source.names().1),
        }
    }
}
