//! A command's result. Every command returns it in both formats, so none can lack `--json`.

use crate::{Error, terminal};
use serde::Serialize;

/// How a result is printed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Format {
    Text,
    Json,
}

/// What a command prints on standard output.
#[derive(Default)]
pub(crate) struct Report {
    text: String,
    json: String,
    failure: Option<Error>,
}

impl Report {
    /// Text for people, and a document on one line for scripts. Members of the document are only ever added.
    pub(crate) fn new(text: impl Into<String>, document: &impl Serialize) -> Report {
        Report::of(text.into(), serde_json::to_string(document))
    }

    /// The same with an indented document, as `esker admin` prints them.
    pub(crate) fn indented(text: impl Into<String>, document: &impl Serialize) -> Report {
        Report::of(text.into(), serde_json::to_string_pretty(document))
    }

    fn of(text: String, json: serde_json::Result<String>) -> Report {
        Report { text, json: json.expect("documents have only strings as keys") + "\n", failure: None }
    }

    /// The result of a command that did only a part of its work: it is printed, and then the command fails.
    pub(crate) fn failing(self, error: Error) -> Report {
        Report { failure: Some(error), ..self }
    }

    /// What is left to print. A report with a failure is printed here.
    pub(crate) fn render(self, format: Format) -> Result<String, Error> {
        let output = if format == Format::Json { self.json } else { self.text };
        match self.failure {
            Some(error) => terminal::print(&output).and(Err(error)),
            None => Ok(output),
        }
    }
}
