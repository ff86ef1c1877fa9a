//! Catches slips in a target's secret when it is added. Afterwards nobody can look at it to find out why it is rejected.
//!
//! Stored secrets are not checked, since their receivers may have the same slip.

use crate::{SinkError, Target, kind};

const QUOTES: [char; 8] = ['"', '\'', '`', '“', '”', '„', '‘', '’'];

/// Refuses a secret, also a store's, in which spaces, quotes or a comment would become part of a key or a password.
///
/// # Errors
/// What to remove.
pub fn check_new_secret(target: &Target) -> Result<(), SinkError> {
    let Some(secret) = target.secret.as_deref() else { return Ok(()) };
    let value = webhook_secret(target).strip_prefix("basic:").unwrap_or(secret);
    let parts = || value.splitn(2, ':').chain([value]);
    let is_blank =
        |it: char| it.is_whitespace() || matches!(it, '\u{200b}'..='\u{200f}' | '\u{2060}' | '\u{feff}');
    let problem = if parts().any(|part| part.trim_matches(is_blank) != part) {
        "has a space or an invisible character beside the colon or at an end; remove it"
    } else if parts().any(|part| part.strip_prefix(QUOTES).is_some_and(|rest| rest.ends_with(QUOTES))) {
        "is in quotation marks, which would become part of it; remove them"
    } else if value
        .split_whitespace()
        .skip(1)
        .any(|word| word.starts_with(['#', ';']) || word.starts_with("//"))
    {
        "is followed by a comment, which would become part of it; remove the comment"
    } else {
        return Ok(());
    };
    Err(SinkError(format!("the secret {problem}")))
}

/// Whether the secret has a form that releases before format level 6 can't send.
pub fn secret_needs_level_six(target: &Target) -> bool {
    matches!(webhook_secret(target).split_once(':'), Some(("basic" | "authorization", _)))
}

fn webhook_secret(target: &Target) -> &str {
    target.secret.as_deref().filter(|_| kind(&target.url) == Some("webhook")).unwrap_or_default()
}
