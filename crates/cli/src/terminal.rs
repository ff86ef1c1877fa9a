//! Standard output and standard error. Nothing that is printed here can control the terminal.
#![allow(clippy::print_stderr, reason = "this is the one place that talks to the terminal")]

use esker_s3::printable::printable_lines;
use indicatif::{ProgressBar, ProgressStyle};
use std::error::Error;
use std::io::{IsTerminal as _, Write as _};
use std::process::ExitCode;

/// Tells the user something that is not part of the result.
pub(crate) fn note(text: &str) {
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
