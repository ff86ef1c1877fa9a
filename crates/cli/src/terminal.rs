//! Standard output and standard error. Nothing that is printed here can control the terminal.
#![allow(clippy::print_stderr, reason = "this is the one place that talks to the terminal")]

use esker_s3::printable::printable_lines;
use indicatif::{ProgressBar, ProgressStyle};
use rustix::termios::{LocalModes, OptionalActions, tcgetattr, tcsetattr};
use std::error::Error;
use std::io::{BufRead as _, IsTerminal as _, Read as _, Write as _};
use std::process::ExitCode;

/// Tells the user something that is not part of the result.
pub fn note(text: &str) {
    let _ = writeln!(std::io::stderr(), "{}", printable_lines(text));
}

/// Says why a command takes so long.
pub fn waits(reasons: &str) {
    note(&format!("esker: waiting: {reasons}"));
}

/// Shows the progress of so many things on a terminal, until it is dropped.
pub(crate) fn progress(total: Option<u64>, things: &'static str) -> ProgressBar {
    let (bar, template) = match total {
        Some(total) => (ProgressBar::new(total), "{wide_bar} {human_pos} of {human_len} {msg}, {eta} left"),
        None => (ProgressBar::new_spinner(), "{spinner} {human_pos} {msg}"),
    };
    let style = ProgressStyle::with_template(template).unwrap_or_else(|_| ProgressStyle::default_bar());
    bar.with_style(style).with_message(things)
}

/// Shows a plan, which is empty or ends its last line, and asks a question about it. Returns whether the user agrees.
///
/// # Errors
/// Standard input is not a terminal. The error includes the plan.
pub fn confirm(plan: &str, question: &str) -> Result<bool, crate::Error> {
    if !std::io::stdin().is_terminal() {
        let refusal = format!("not a terminal; pass --yes to confirm\n{plan}");
        return Err(crate::Error::Usage(refusal.trim_end().to_owned()));
    }
    let _ = write!(std::io::stderr(), "{} [y/N] ", printable_lines(&format!("{plan}{question}")));
    let mut answer = String::new();
    let _ = std::io::stdin().read_line(&mut answer);
    Ok(matches!(answer.trim().to_lowercase().as_str(), "y" | "yes"))
}

/// Like [`confirm`], but a refusal is an error.
pub(crate) fn confirm_change(plan: &str, question: &str) -> Result<(), crate::Error> {
    confirm(plan, question)?
        .then_some(())
        .ok_or_else(|| crate::Error::Usage("nothing was changed".to_owned()))
}

/// Whether somebody can see and answer a question. Commands that were released without a prompt ask only then, since scripts rely on
/// that. One that redirects standard error would hide the question.
pub(crate) fn is_interactive() -> bool {
    std::io::stdin().is_terminal() && std::io::stderr().is_terminal()
}

/// Says what can't be reversed and asks, if the session [is interactive](is_interactive).
pub(crate) fn confirm_irreversible(consequence: &str) -> Result<(), crate::Error> {
    if is_interactive() {
        confirm_change(&format!("{consequence}\n"), "This can't be reversed. Continue?")?;
    }
    Ok(())
}

/// Reads a secret from standard input: one line, without its line end. A terminal gets a prompt, and does not echo.
pub(crate) fn read_secret(name: &str) -> Result<String, crate::Error> {
    const BYTES_MAX: u64 = 4_096;
    let (stdin, mut text) = (std::io::stdin(), String::new());
    let mut input = stdin.lock().take(BYTES_MAX);
    let read = if stdin.is_terminal() {
        without_echo(|| {
            let _ = writeln!(std::io::stderr(), "Enter the {name} (it is not shown):");
            input.read_line(&mut text)
        })
    } else {
        input.read_to_string(&mut text)
    };
    read.map_err(|error| crate::Error::Usage(format!("the {name} can't be read: {error}")))?;
    let mut lines = text.strip_prefix(esker_client::text_file::MARK).unwrap_or(&text).lines();
    match (lines.next(), lines.next()) {
        (Some(line), None) if !line.is_empty() && input.limit() > 0 => Ok(line.to_owned()),
        _ => Err(crate::Error::Usage(format!(
            "standard input must hold the {name}: one line, and nothing else"
        ))),
    }
}

fn without_echo<T>(read: impl FnOnce() -> std::io::Result<T>) -> std::io::Result<T> {
    let before = tcgetattr(std::io::stdin())?;
    let mut silent = before.clone();
    silent.local_modes.remove(LocalModes::ECHO);
    tcsetattr(std::io::stdin(), OptionalActions::Now, &silent)?;
    let result = read();
    tcsetattr(std::io::stdin(), OptionalActions::Now, &before)?;
    result
}

/// Prints a part of a result.
pub(crate) fn print(text: &str) -> Result<(), crate::Error> {
    let mut out = std::io::stdout().lock();
    let written = out.write_all(printable_lines(text).as_bytes()).and_then(|()| out.flush());
    written.map_err(|error| crate::Error::Usage(format!("the output can't be written: {error}")))
}

/// Prints a command's result.
pub fn answer(text: &str) -> ExitCode {
    if print(text).is_ok() { ExitCode::SUCCESS } else { ExitCode::FAILURE }
}

/// Why the server did not start, or stopped, or what became of a command.
pub fn failure(error: &dyn Error) {
    let mut told = error.to_string();
    eprintln!("esker: {}", printable_lines(&told));
    let mut cause = error.source();
    while let Some(error) = cause {
        let text = error.to_string();
        // Some errors repeat their cause in their own text.
        if !told.contains(&text) {
            eprintln!("  because: {}", printable_lines(&text));
            told = text;
        }
        cause = error.source();
    }
}

/// Runs a command that asks once, on this thread, and prints what it finds.
pub fn run_brief<E: std::error::Error>(
    command: impl Future<Output = Result<String, E>>,
    exit_code: fn(&E) -> ExitCode,
) -> ExitCode {
    let runtime = match tokio::runtime::Builder::new_current_thread().enable_all().build() {
        Ok(runtime) => runtime,
        Err(error) => {
            failure(&error);
            return ExitCode::FAILURE;
        }
    };
    match runtime.block_on(command) {
        Ok(text) => answer(&text),
        Err(error) => {
            failure(&error);
            exit_code(&error)
        }
    }
}
