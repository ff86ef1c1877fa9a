//! Standard output and standard error. Nothing that is printed here can control the terminal.
#![allow(clippy::print_stderr, reason = "this is the one place that talks to the terminal")]

use esker_s3::printable::printable_lines;
use std::error::Error;
use std::io::Write as _;
use std::process::ExitCode;

/// Says why a command takes so long.
pub(crate) fn waits(reasons: &str) {
    eprintln!("esker: waiting: {}", printable_lines(reasons));
}

/// Prints what a command found out. Nothing in it can control the terminal.
pub fn answer(text: &str) -> ExitCode {
    let mut out = std::io::stdout().lock();
    match out.write_all(printable_lines(text).as_bytes()).and_then(|()| out.flush()) {
        Ok(()) => ExitCode::SUCCESS,
        Err(_) => ExitCode::FAILURE,
    }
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
