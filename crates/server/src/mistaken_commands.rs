//! Hints for people who look for `esker undo` under another name. The parser suggests the nearest spelling, which for
//! `snapshot restore` is `erase`.

use clap::error::{ContextKind, ContextValue, Error, ErrorKind};

const UNDO_SYNONYMS: [&str; 6] = ["restore", "revert", "rollback", "recover", "undo", "undelete"];
const UNDO_HINT: &str = "to return a bucket to a snapshot or a time, run 'esker undo BUCKET --to NAME'";

/// Replaces the parser's suggestions where the user evidently wants to undo. `command` is the first argument.
pub(crate) fn with_hint(mut error: Error, command: &str) -> Error {
    let is_among = |kind, words: &[&str]| matches!(error.get(kind), Some(ContextValue::String(word)) if words.contains(&word.as_str()));
    let means_undo = match error.kind() {
        ErrorKind::InvalidSubcommand => {
            (UNDO_SYNONYMS.contains(&command) || matches!(command, "snapshot" | "bucket"))
                && is_among(ContextKind::InvalidSubcommand, &UNDO_SYNONYMS)
        }
        ErrorKind::UnknownArgument => {
            matches!(command, "restore" | "recover")
                && is_among(ContextKind::InvalidArg, &["--to", "--at", "--snapshot"])
        }
        _ => false,
    };
    if means_undo {
        // The usage line repeats the suggested flag.
        for kind in [ContextKind::SuggestedSubcommand, ContextKind::SuggestedArg, ContextKind::Usage] {
            error.remove(kind);
        }
        error.insert(ContextKind::Suggested, ContextValue::StyledStrs(vec![UNDO_HINT.into()]));
    }
    error
}
