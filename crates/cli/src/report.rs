//! A command's result. Every command returns it in both formats, so none can lack `--json`.

use crate::{Error, terminal};
use clap::Args;
use serde::Serialize;

/// How a result is printed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Format {
    /// For people.
    Text,
    /// One document, for scripts.
    Json,
}

/// The flag that chooses the format.
#[derive(Args, Clone, Copy)]
pub struct FormatArgs {
    /// Prints the result as JSON
    #[arg(long, global = true)]
    json: bool,
}

impl FormatArgs {
    /// The format that was asked for.
    pub fn format(self) -> Format {
        if self.json { Format::Json } else { Format::Text }
    }
}

/// What a command prints on standard output.
#[derive(Default)]
pub struct Report {
    text: String,
    json: String,
    failure: Option<Error>,
}

impl Report {
    /// Text for people, and a document on one line for scripts. Members of the document are only ever added.
    pub fn new(text: impl Into<String>, document: &impl Serialize) -> Report {
        Report::of(text.into(), serde_json::to_string(document))
    }

    /// The same with an indented document, as `esker admin` prints them.
    pub fn indented(text: impl Into<String>, document: &impl Serialize) -> Report {
        Report::of(text.into(), serde_json::to_string_pretty(document))
    }

    fn of(text: String, json: serde_json::Result<String>) -> Report {
        Report { text, json: json.expect("documents have only strings as keys") + "\n", failure: None }
    }

    /// The result of a command that did only a part of its work: it is printed, and then the command fails.
    pub(crate) fn failing(self, error: Error) -> Report {
        Report { failure: Some(error), ..self }
    }

    /// The text or the document.
    pub fn output(self, format: Format) -> String {
        if format == Format::Json { self.json } else { self.text }
    }

    /// The text and the document, for a command that includes them in its own result.
    pub(crate) fn into_parts(self) -> (String, serde_json::Value) {
        (self.text, serde_json::from_str(&self.json).unwrap_or_default())
    }

    /// What is left to print. A report with a failure is printed here.
    pub(crate) fn render(mut self, format: Format) -> Result<String, Error> {
        let (failure, output) = (self.failure.take(), self.output(format));
        match failure {
            Some(error) => terminal::print(&output).and(Err(error)),
            None => Ok(output),
        }
    }
}
