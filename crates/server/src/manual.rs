//! What packages install beside the binary: completions for shells, and man pages.

use clap::Args;
use clap_complete::Shell;
use esker_cli::terminal;
use std::path::PathBuf;
use std::process::ExitCode;

/// What `esker completions` is given.
#[derive(Args)]
pub(crate) struct Completions {
    /// The shell
    shell: Shell,
}

/// What `esker man` is given.
#[derive(Args)]
pub(crate) struct Man {
    /// An existing folder
    folder: PathBuf,
}

/// Prints completions for a shell.
pub(crate) fn completions(given: &Completions, mut command: clap::Command) -> ExitCode {
    let mut script = Vec::new();
    clap_complete::generate(given.shell, &mut command, "esker", &mut script);
    terminal::answer(&String::from_utf8_lossy(&script))
}

/// Writes a man page for each command.
pub(crate) fn man(given: &Man, command: clap::Command) -> ExitCode {
    match clap_mangen::generate_to(command, &given.folder) {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            terminal::failure(&error);
            ExitCode::FAILURE
        }
    }
}
