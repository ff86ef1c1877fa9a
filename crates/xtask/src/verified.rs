//! Records, in `~/.cache/esker`, the commits at which a whole run and each part of a long run last passed.

use crate::parts::Part;
use crate::process::{TaskError, output};
use crate::runner::Length;
use crate::workspace::Workspace;
use std::path::PathBuf;
use std::process::Command;
use std::time::Duration;

/// The checked-out commit, and whether the files differ from it.
pub(crate) fn revision(workspace: &Workspace) -> Result<String, TaskError> {
    let git = |args: &[&str]| output(Command::new("git").current_dir(workspace.root()).args(args));
    let changes = if git(&["status", "--porcelain"])?.is_empty() { "" } else { " with changes" };
    Ok(format!("{}{changes}", git(&["rev-parse", "--short", "HEAD"])?.trim()))
}

/// Records that a part, or else the whole run, has passed.
pub(crate) fn note(part: Option<&Part>, revision: &str, took: Duration) -> Result<(), TaskError> {
    let Some(file) = file(part) else { return Ok(()) };
    let date = output(Command::new("date").args(["-u", "+%Y-%m-%d %H:%M UTC"]))?;
    let text = format!("{revision}, {}, in {} s\n", date.trim(), took.as_secs());
    let written =
        file.parent().map_or(Ok(()), std::fs::create_dir_all).and_then(|()| std::fs::write(&file, text));
    written.map_err(|source| TaskError::File { path: file, source })
}

/// Prints the parts of a long run, and when each last passed.
pub(crate) fn list() {
    for part in Part::all(Length::Long) {
        let record = file(Some(&part)).and_then(|file| std::fs::read_to_string(file).ok());
        println!("{:<50} {}", part.name(), record.as_deref().map_or("has not passed here", str::trim));
    }
}

/// None for somebody without a home.
fn file(part: Option<&Part>) -> Option<PathBuf> {
    let cache = std::env::var_os("XDG_CACHE_HOME").filter(|path| !path.is_empty()).map(PathBuf::from);
    let home = || std::env::var_os("HOME").map(|home| PathBuf::from(home).join(".cache"));
    let name =
        part.map_or("verified".to_owned(), |part| format!("long/{}", part.name().replace('/', " of ")));
    Some(cache.or_else(home)?.join("esker").join(name))
}
