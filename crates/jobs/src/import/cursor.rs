//! The stages of an import job, and the decision to open the bucket (import 4, 7).

use esker_client::api::import::{STILL_CHANGING, is_note};
use esker_s3::{ErrorCode, S3Error};
use serde::{Deserialize, Serialize};

/// Room for the longest key that Esker accepts, with every byte escaped.
const TEXT_BYTES_MAX: usize = 6 * 1024 + 256;

/// What a job is for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Goal {
    Copy,
    Verify,
    Finish,
}

/// What a pass does.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Mode {
    /// Makes the bucket equal to the source.
    Copy,
    /// Compares everything, and changes nothing.
    Verify,
    /// Does both. It follows a copy, so whatever it can change shows that the source still changes, and the rest is lost.
    Confirm,
}

/// The part of a pass that the next step does.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum Stage {
    #[default]
    Settings,
    /// The keys after this one, or from the first.
    Keys(Option<String>),
    Uploads,
}

/// All state of a job.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Cursor {
    pub(super) stage: Stage,
    /// How many more versions the job may remove without `--yes` (import 5).
    pub(super) removable: u64,
    /// How many versions the job had changed when its first pass ended.
    pub(super) changed_by_first_pass: u64,
    /// How many versions its passes have compared.
    #[serde(default)]
    pub(super) compared: u64,
    /// Whether a step has found that the source draws ETags at random. A later one may have only multipart objects to judge by.
    #[serde(default)]
    pub(super) has_random_etags: bool,
    is_second_pass: bool,
    has_losses: bool,
    pub(super) is_changing: bool,
}

/// The progress of the job with this cursor; none unless it is an import that has taken a step.
pub(crate) fn compared(cursor: &str) -> Option<u64> {
    serde_json::from_str::<Cursor>(cursor).ok().map(|cursor| cursor.compared)
}

/// What follows a step.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Next {
    Step(Cursor),
    /// The job ends, and the bucket stays as it is.
    End,
    /// The job ends, and opens the bucket.
    Open,
}

impl Cursor {
    pub(super) fn parse(text: &str) -> Result<Cursor, S3Error> {
        if text.is_empty() {
            return Ok(Cursor::default());
        }
        let message = "This release can't read the job's cursor. Repeat the command.";
        serde_json::from_str(text).map_err(|_| S3Error::message(ErrorCode::InternalError, message))
    }

    pub(super) fn to_text(&self) -> Result<String, S3Error> {
        let text = serde_json::json!(self).to_string();
        let message = "The source has a key of over 6 KiB, after which the job can't resume. Remove or rename it there.";
        if text.len() > TEXT_BYTES_MAX {
            return Err(S3Error::message(ErrorCode::InvalidRequest, message));
        }
        Ok(text)
    }

    pub(super) fn mode(&self, goal: Goal) -> Mode {
        match goal {
            Goal::Verify => Mode::Verify,
            Goal::Finish if self.is_second_pass => Mode::Confirm,
            Goal::Copy | Goal::Finish => Mode::Copy,
        }
    }

    /// Whether the job reports what this pass finds. The second pass meets all of it again, and each loss counts once.
    pub(super) fn reports(&self, goal: Goal) -> bool {
        goal != Goal::Finish || self.is_second_pass
    }

    /// Remembers the reason of a reported failure.
    pub(super) fn record(&mut self, reason: &str) {
        self.is_changing |= reason == STILL_CHANGING;
        self.has_losses |= !is_note(reason);
    }

    /// `stage` is none at the end of a pass.
    pub(super) fn advance(self, stage: Option<Stage>, goal: Goal, accept_losses: bool) -> Next {
        match stage {
            Some(stage) => Next::Step(Cursor { stage, ..self }),
            None if goal != Goal::Finish => Next::End,
            None if !self.is_second_pass => {
                Next::Step(Cursor { stage: Stage::Settings, is_second_pass: true, ..self })
            }
            None if self.is_changing || (self.has_losses && !accept_losses) => Next::End,
            None => Next::Open,
        }
    }

    /// Whether the job is in its first step.
    pub(super) fn is_at_start(&self) -> bool {
        self.stage == Stage::Settings && !self.is_second_pass
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use esker_client::api::import::{
        ADAPTED, DATE_SHIFTED, DIFFERS, INCOMPLETE, NOT_COPIED, SETTING_LOST, STORAGE_CLASS,
    };

    /// Runs a job whose passes all find these reasons. Returns the passes' modes, and whether the bucket opens.
    fn run(goal: Goal, reasons: &[&str], accept_losses: bool) -> (Vec<Mode>, bool) {
        let (mut cursor, mut modes) = (Cursor::default(), Vec::new());
        loop {
            modes.push(cursor.mode(goal));
            if cursor.reports(goal) {
                reasons.iter().for_each(|reason| cursor.record(reason));
            }
            cursor = Cursor::parse(&cursor.to_text().unwrap()).unwrap();
            match cursor.advance(None, goal, accept_losses) {
                Next::Step(next) => cursor = next,
                end => return (modes, end == Next::Open),
            }
        }
    }

    // import 7
    #[test]
    fn only_a_finish_opens_the_bucket_and_never_while_the_source_changes() {
        assert_eq!(run(Goal::Copy, &[], true), (vec![Mode::Copy], false));
        assert_eq!(run(Goal::Verify, &[], true), (vec![Mode::Verify], false));
        let notes = [DATE_SHIFTED, ADAPTED, STORAGE_CLASS];
        assert_eq!(run(Goal::Finish, &notes, false), (vec![Mode::Copy, Mode::Confirm], true));
        for loss in [NOT_COPIED, INCOMPLETE, SETTING_LOST, DIFFERS] {
            assert!(!run(Goal::Finish, &[loss], false).1, "{loss}");
            assert!(run(Goal::Finish, &[loss], true).1, "{loss}");
            assert!(!run(Goal::Finish, &[STILL_CHANGING, loss], true).1, "{loss}");
        }
    }

    #[test]
    fn a_cursor_holds_every_valid_key_but_is_bounded() {
        let after =
            |key: String| Cursor { stage: Stage::Keys(Some(key)), removable: u64::MAX, ..Cursor::default() };
        assert!(after("\u{1}".repeat(1024)).to_text().is_ok());
        assert!(after("a".repeat(7 * 1024)).to_text().is_err());
    }
}
