//! What operators must be told about a bucket's part in mirroring, until it is resolved or they dismiss it (changes 24, 25).

use super::MirrorSource;
use crate::codec::wire;
use esker_types::Sequence;

/// The standing warnings of a bucket. There are none below level 6.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct MirrorWarnings {
    /// The bucket was promoted by force, and its source may still take writes.
    pub former_source: Option<FormerSource>,
    /// One of its mirrors was promoted by force: that mirror's reader, and the last change that it had.
    pub promoted_mirror: Option<(String, Sequence)>,
    /// Its source's policy has Deny statements that no operator has acknowledged.
    pub has_new_denies: bool,
}
wire! { MirrorWarnings { former_source, promoted_mirror, has_new_denies } }

/// The source that a forced promotion left behind.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FormerSource {
    /// Where it is.
    pub source: MirrorSource,
    /// The last change that both sides have.
    pub sequence: Sequence,
    /// Rises with every check.
    pub heartbeat: u64,
    /// What the checks have found.
    pub check: SourceCheck,
}
wire! { FormerSource { source, sequence, heartbeat, check } }

/// What is known of a former source.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct SourceCheck {
    /// Whether it has yet to be told of the promotion.
    pub must_notify: bool,
    /// How many later changes it had when it last answered.
    pub later_changes: Option<u64>,
    /// Why the last check failed.
    pub error: Option<String>,
}
wire! { SourceCheck { must_notify, later_changes, error } }

impl MirrorWarnings {
    /// Whether there are none.
    pub fn is_empty(&self) -> bool {
        *self == MirrorWarnings::default()
    }

    /// Whether a bucket of another cluster may be a second primary.
    pub fn is_split(&self) -> bool {
        self.former_source.is_some() || self.promoted_mirror.is_some()
    }
}
