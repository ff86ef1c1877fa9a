//! Hints for people who look for a command under another name, or at another level. The parser suggests the nearest spelling,
//! which for `snapshot restore` is `erase`.

use clap::error::{ContextKind, ContextValue, Error, ErrorKind};

const UNDO_SYNONYMS: [&str; 6] = ["restore", "revert", "rollback", "recover", "undo", "undelete"];
const UNDO_HINT: &str = "to return a bucket to a snapshot or a time, run 'esker undo BUCKET --to NAME'";

/// Replaces the parser's suggestions where it is evident what the user wants. `command` is the first argument.
pub(crate) fn with_hint(mut error: Error, command: &str, esker: &clap::Command) -> Error {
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
    let parent = ["admin", "bucket"].into_iter().find(|parent| {
        let mut below = esker.find_subcommand(parent).into_iter().flat_map(clap::Command::get_subcommands);
        // `esker remove` could mean a user as well as a bucket.
        let is_ambiguous = *parent == "bucket" && esker_cli::grammar::VERBS.concat().contains(&command);
        esker.find_subcommand(command).is_none() && !is_ambiguous && below.any(|it| it.get_name() == command)
    });
    let hint = parent.map(|parent| format!("did you mean 'esker {parent} {command}'?"));
    if let Some(hint) = hint.or(means_undo.then(|| UNDO_HINT.to_owned())) {
        // The usage line repeats the suggested flag.
        for kind in [ContextKind::SuggestedSubcommand, ContextKind::SuggestedArg, ContextKind::Usage] {
            error.remove(kind);
        }
        error.insert(ContextKind::Suggested, ContextValue::StyledStrs(vec![hint.into()]));
    }
    error
}
