//! `esker bench report`: reports side by side.

use super::BenchError;
use clap::Args;
use esker_client::text_file;
use esker_env::{OsDisk, Permissions, write_atomically};
use esker_load::report::{Past, page, table};
use std::path::{Path, PathBuf};

/// A report of a day, a line for each second, is less.
const REPORT_BYTES_MAX: u64 = 256 << 20;

/// What to compare.
#[derive(Args)]
pub(super) struct Compare {
    /// Reports that loads have written with --json
    #[arg(required = true, value_name = "FILE")]
    reports: Vec<PathBuf>,

    /// Where to write the page
    #[arg(long, value_name = "FILE", default_value = "bench.html")]
    html: PathBuf,

    /// Where to write the table too, in Markdown
    #[arg(long, value_name = "FILE")]
    markdown: Option<PathBuf>,
}

impl Compare {
    /// Writes the page, and returns the table.
    pub(super) fn run(&self) -> Result<String, BenchError> {
        let runs = self.reports.iter().map(|path| read(path)).collect::<Result<Vec<Past>, BenchError>>()?;
        let text = table(&runs);
        write(&self.html, &page(&runs))?;
        if let Some(path) = &self.markdown {
            write(path, &text)?;
        }
        Ok(format!("{text}\nThe page is {}\n", self.html.display()))
    }
}

fn read(path: &Path) -> Result<Past, BenchError> {
    let text = text_file::read(path, REPORT_BYTES_MAX)?;
    let name = path.file_stem().unwrap_or_default().to_string_lossy();
    Past::parse(&name, &text).map_err(|error| BenchError::Report { path: path.to_owned(), error })
}

fn write(path: &Path, text: &str) -> Result<(), BenchError> {
    Ok(write_atomically(&OsDisk, path, text.as_bytes(), Permissions::Default)?)
}
