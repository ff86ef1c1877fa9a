//! Removing versions for good, which leaves traces in a bucket's past.
//!
//! The checker's histories never lose a version, so these versions have a key of their own.

use super::content::INLINE_BYTES_MAX;
use super::read::Unread;
use super::session::Session;
use esker_index::outcome::Written;
use esker_index::query::{GetPastVersion, PastError, PastVersion};
use esker_types::{FormatLevel, ObjectKey};

/// In a folder, so that usage has a second row to keep.
pub(super) const KEY: &str = "removed/key";

/// What the past says of a version that was just removed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Remembered {
    /// That it was current, and has been removed since.
    Exactly,
    /// Nothing: it predates the format level that keeps pasts, or a full disk made the bucket forget it.
    Not,
}

impl Session {
    /// Writes a version, removes it, and reads the key as of the write.
    ///
    /// # Errors
    /// A request failed, or the past is wrong.
    pub async fn write_and_remove(&self, client: u32) -> Result<Remembered, Unread> {
        let key = ObjectKey::parse(KEY).expect("a good key");
        let (value, options) = (self.new_value(INLINE_BYTES_MAX), self.options(client));
        let keeps_past = self.level() >= FormatLevel::Three;
        let written = self.put(&key, value, &options).await?;
        let (id, at) = (written.shown_id.clone(), written.sequence);
        self.delete(&key, id.clone(), &options).await?;
        if !keeps_past {
            return Ok(Remembered::Not);
        }
        let query = |bucket| GetPastVersion { bucket, key: key.clone(), version: None, at };
        let (_, answer) = self.objects.ask(&self.bucket, query).await?;
        remembered(&answer, &written, self.has_mirror)
            .ok_or_else(|| Unread::Wrong(format!("{id:?} was removed, and the past says {answer:?}")))
    }
}

/// None if the answer is wrong. A version that is kept for a mirror is shown whole.
fn remembered(
    answer: &Result<Box<PastVersion>, PastError>,
    written: &Written,
    may_be_kept: bool,
) -> Option<Remembered> {
    match answer {
        Ok(version) => {
            let found = version.found.as_ref()?;
            let record = &found.entry.record;
            let is_same =
                Some(&record.id) == written.shown_id.as_ref() && record.object()?.etag == written.etag;
            (is_same && (found.removed.is_some() || may_be_kept)).then_some(Remembered::Exactly)
        }
        Err(PastError::Forgotten(..)) => Some(Remembered::Not),
        Err(PastError::NoPast) => None,
    }
}
