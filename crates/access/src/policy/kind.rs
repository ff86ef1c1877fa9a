//! What policies are for, which decides what they may say and how long they may be.

use super::error::Problem;

/// What a policy is for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PolicyKind<'a> {
    /// A policy with a name of its own, for users, groups and roles.
    Managed,
    /// One that belongs to a user.
    OfUser,
    /// One that belongs to a group.
    OfGroup,
    /// One that belongs to a role.
    OfRole,
    /// One that limits a session, or a service key below format level 5.
    Session,
    /// One that limits a service key. It travels in no token, so it may be longer.
    ServiceKey,
    /// Who may take on a role.
    Trust,
    /// The policy of the bucket with this name.
    Bucket(&'a str),
    /// Which buckets may send to a queue.
    Queue,
}

/// Longest bucket policy, in bytes.
const BUCKET_BYTES_MAX: usize = 20 * 1024;

impl PolicyKind<'_> {
    /// Most characters without white space; of those that belong to one user, group or role, for all of them together.
    pub const fn length_max(self) -> usize {
        match self {
            PolicyKind::Managed | PolicyKind::ServiceKey => 6_144,
            PolicyKind::OfUser | PolicyKind::Session | PolicyKind::Trust => 2_048,
            PolicyKind::OfGroup => 5_120,
            PolicyKind::OfRole => 10_240,
            PolicyKind::Queue => 8_192,
            PolicyKind::Bucket(_) => BUCKET_BYTES_MAX,
        }
    }

    /// Whether the length of a document is within its limit.
    pub(super) fn check_length(self, text: &str) -> Result<(), Problem> {
        let length = match self {
            PolicyKind::Bucket(_) | PolicyKind::Queue => text.len(),
            _ => length_without_white_space(text),
        };
        if length <= self.length_max() { Ok(()) } else { Err(Problem::TooLong(self.length_max())) }
    }

    /// Whether statements say whom they are about. Others are about whoever has the policy.
    pub(super) fn has_principals(self) -> bool {
        matches!(self, PolicyKind::Trust | PolicyKind::Bucket(_) | PolicyKind::Queue)
    }
}

/// A document's length as its limit counts it.
pub fn length_without_white_space(text: &str) -> usize {
    text.chars().filter(|c| !c.is_whitespace()).count()
}
