//! Makes the libraries' documentation while cargo runs their examples.
//!
//! `cargo doc` would check every dependency anew. `cargo test --doc` uses what is compiled already, and runs the program that
//! `RUSTDOC` names for each library. If that is this program, it first writes the library's pages, where every warning is an
//! error, and then runs the examples.

use crate::process::{TaskError, niced, run};
use crate::workspace::Workspace;
use std::ffi::OsString;
use std::path::Path;
use std::process::{Command, ExitCode};

/// Where the pages go. Its presence says that cargo took this program for rustdoc.
const PAGES: &str = "ESKER_RUSTDOC_PAGES";

/// Examples and pages of all libraries. `own` is this program.
pub(crate) fn check(workspace: &Workspace, own: &Path, lints: (&str, &str)) -> Result<(), TaskError> {
    let mut command =
        workspace.cargo(&["test", "--locked", "--workspace", "--exclude", "e2e", "--doc", "--quiet"]);
    // The profile `test` would compile most of our crates again.
    command.args(["--profile", "dev"]);
    command.env("RUSTDOC", own).env(PAGES, workspace.target().join("doc")).env(lints.0, lints.1);
    run(&mut niced(&command))
}

/// Does rustdoc's work, if cargo asks this program for it.
pub(crate) fn stand_in() -> Option<ExitCode> {
    let pages = std::env::var_os(PAGES)?;
    let asked: Vec<OsString> = std::env::args_os().skip(1).collect();
    let written = !is_test(&asked) || succeeds(&page_args(&asked, &pages));
    let code = if written && succeeds(&asked) { ExitCode::SUCCESS } else { ExitCode::FAILURE };
    Some(code)
}

fn is_test(args: &[OsString]) -> bool {
    args.iter().any(|arg| arg == "--test")
}

/// The same call, but for the pages.
fn page_args(asked: &[OsString], pages: &OsString) -> Vec<OsString> {
    let mut args = Vec::new();
    let mut rest = asked.iter();
    while let Some(arg) = rest.next() {
        match arg.to_str() {
            Some("--test") => {}
            Some("--test-run-directory" | "--test-args") => drop(rest.next()),
            _ => args.push(arg.clone()),
        }
    }
    args.extend(["-D".into(), "warnings".into(), "--out-dir".into(), pages.clone()]);
    args
}

fn succeeds(args: &[OsString]) -> bool {
    Command::new("rustdoc").args(args).status().is_ok_and(|status| status.success())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_call_for_examples_becomes_one_for_pages() {
        let words = |text: &str| text.split(' ').map(OsString::from).collect::<Vec<_>>();
        let asked = words("--crate-name a --test a.rs --test-run-directory /r --extern b=b.rlib");
        assert!(is_test(&asked));
        let expected = words("--crate-name a a.rs --extern b=b.rlib -D warnings --out-dir /pages");
        assert_eq!(page_args(&asked, &"/pages".into()), expected);
    }
}
