//! What operators must be told about a bucket's part in mirroring, until it is resolved or they dismiss it (changes 24, 25).

use super::MirrorSource;
use super::undo::{write_number, write_text};
use crate::codec::{Malformed, Reader, Writer};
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

impl MirrorWarnings {
    /// Whether there are none.
    pub fn is_empty(&self) -> bool {
        *self == MirrorWarnings::default()
    }

    /// Whether a bucket of another cluster may be a second primary.
    pub fn is_split(&self) -> bool {
        self.former_source.is_some() || self.promoted_mirror.is_some()
    }

    pub(super) fn write(&self, w: &mut Writer) {
        w.option(self.former_source.as_ref(), |w, former| {
            former.check.write(former.source.write(w).u64(former.sequence.0).u64(former.heartbeat));
        });
        w.option(self.promoted_mirror.as_ref(), |w, (reader, sequence)| _ = w.text(reader).u64(sequence.0));
        w.flag(self.has_new_denies);
    }

    pub(super) fn read(r: &mut Reader) -> Result<MirrorWarnings, Malformed> {
        let former_source = r.option(|r| {
            Ok(FormerSource {
                source: MirrorSource::read(r)?,
                sequence: Sequence(r.u64()?),
                heartbeat: r.u64()?,
                check: SourceCheck::read(r)?,
            })
        })?;
        let promoted_mirror = r.option(|r| Ok((r.text()?, Sequence(r.u64()?))))?;
        Ok(MirrorWarnings { former_source, promoted_mirror, has_new_denies: r.flag()? })
    }
}

impl SourceCheck {
    pub(crate) fn write(&self, w: &mut Writer) {
        write_text(write_number(w.flag(self.must_notify), self.later_changes), self.error.as_deref());
    }

    pub(crate) fn read(r: &mut Reader) -> Result<SourceCheck, Malformed> {
        Ok(SourceCheck {
            must_notify: r.flag()?,
            later_changes: r.option(Reader::u64)?,
            error: r.option(Reader::text)?,
        })
    }
}
