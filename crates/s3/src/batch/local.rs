//! Turns a manifest as people and spreadsheets save it into the strict form that jobs read.
//!
//! Jobs can't be this lenient themselves: tasks are numbered by row, and nodes of all releases must count the same rows.

use super::manifest::{LINE_BYTES_MAX, Row, at_line, split};
use std::fmt::Write as _;

/// A manifest that is ready to be uploaded.
#[derive(Debug, PartialEq, Eq)]
pub struct LocalManifest {
    /// Its rows in the strict form.
    pub text: String,
    /// What the user should know about how the file was read.
    pub warnings: Vec<String>,
}

const SEPARATORS: [char; 3] = [',', ';', '\t'];

/// How the lines of a file are written.
struct Layout {
    separator: char,
    /// Whether spaces after a separator are only for looks. If some lines have none, they belong to the key.
    is_padded: bool,
    /// The number of fields in the first line.
    count: usize,
    /// The columns of bucket, key and version id. The last may lie beyond the end of a line.
    columns: [usize; 3],
}

impl LocalManifest {
    /// Reads a file's text. It may have a header, blank rows, and commas, semicolons or tabs between its fields.
    ///
    /// # Errors
    /// Which line is wrong, and why.
    pub fn parse(text: &str) -> Result<LocalManifest, String> {
        let mut manifest = LocalManifest { text: String::new(), warnings: Vec::new() };
        let Some((first_number, first)) = lines(text).next() else { return Ok(manifest) };
        let mut layout = Layout::of(first, text);
        let names = layout.fields(first).map_err(|why| at_line(first_number, &why))?;
        layout.count = names.len();
        // A bucket may be called `bucket`, and then other rows are likely to name it, too.
        let names_bucket = |line: &str| layout.fields(line).is_ok_and(|fields| fields[0] == "bucket");
        let is_row = names_bucket(first) && lines(text).any(|(_, line)| line != first && names_bucket(line));
        let header = header(&names).filter(|_| !is_row);
        let has_header = header.is_some();
        if let Some(columns) = header {
            layout.columns = columns.map_err(|why| at_line(first_number, &why))?;
        }

        // Files that were joined repeat their header.
        let rows = lines(text).filter(|(_, line)| !(has_header && *line == first));
        let rows = rows.map(|(number, line)| {
            layout.row(line).map(|row| (number, row)).map_err(|why| at_line(number, &why))
        });
        let has_versions = rows.clone().flatten().any(|(_, row)| !row.has_empty_version());
        for row in rows {
            let (number, mut row) = row?;
            row.version = row.version.filter(|_| has_versions);
            if manifest.warnings.is_empty() && row.key.trim() != row.key {
                manifest
                    .warnings
                    .push(at_line(number, "has white space around its key, which counts as part of the key"));
            }
            let start = manifest.text.len();
            let _ = writeln!(manifest.text, "{row}");
            if manifest.text.len() - start > LINE_BYTES_MAX {
                return Err(at_line(
                    number,
                    &format!("is longer than {LINE_BYTES_MAX} bytes once it is encoded"),
                ));
            }
        }
        if manifest.text.is_empty() {
            return Err(at_line(first_number, "is a header, and no objects follow it"));
        }
        if has_header && layout.columns[2] < layout.count && !has_versions {
            let problem = "names a column of version ids, but it is empty in every row. Fill it in, or remove the column \
                to act on current versions";
            return Err(at_line(first_number, problem));
        }
        let has_plus = |line: &str| {
            line.contains('+')
                && layout
                    .fields(line)
                    .is_ok_and(|fields| fields.get(layout.columns[1]).is_some_and(|key| key.contains('+')))
        };
        if let Some((number, _)) = lines(text).find(|(_, line)| has_plus(line)) {
            let warning =
                "has a + in its key, which stands for a space. Write %2B for a plus sign, or %20 for a space";
            manifest.warnings.push(at_line(number, warning));
        }
        if layout.is_padded {
            let warning = "Spaces after the manifest's separators were dropped. If a key begins with a space, write it as %20.";
            manifest.warnings.push(warning.to_owned());
        }
        Ok(manifest)
    }
}

/// The lines that have content, with their numbers. `sep=;` is how a file tells Excel its separator.
fn lines(text: &str) -> impl Iterator<Item = (u64, &str)> + Clone {
    let is_filler = |c: char| c.is_whitespace() || c == '"' || SEPARATORS.contains(&c);
    let lines = text.lines().map(|line| line.trim_start_matches('\u{feff}').trim_end_matches('\r'));
    (1..).zip(lines).filter(move |(_, line)| !matches!(line.trim_matches(is_filler), "" | "sep="))
}

/// The columns that a header names; none if these fields are no header.
fn header(fields: &[String]) -> Option<Result<[usize; 3], String>> {
    let plain = |field: &String| field.replace([' ', '_', '-'], "").to_lowercase();
    let find = |names: [&str; 2]| fields.iter().position(|field| names.contains(&plain(field).as_str()));
    let version = find(["versionid", "version"]).unwrap_or(fields.len());
    let columns = [find(["bucket", "bucketname"])?, find(["key", "objectkey"])?, version];
    // It might hold version ids under another name, and without them the job would change current versions.
    Some(match other_field(fields, columns) {
        Some(name) => Err(format!("has the column {name:?}, but only Bucket, Key and VersionId are known")),
        None => Ok(columns),
    })
}

/// The first field outside these columns that is not empty.
fn other_field(fields: &[String], columns: [usize; 3]) -> Option<&str> {
    let others = fields.iter().enumerate().filter(|(at, _)| !columns.contains(at));
    others.map(|(_, field)| field.trim()).find(|field| !field.is_empty())
}

impl Layout {
    /// The first separator of a line is unambiguous, since neither a bucket's name nor a column's can contain one.
    fn of(first: &str, text: &str) -> Layout {
        let separator = first.trim_start().chars().find(|c| SEPARATORS.contains(c)).unwrap_or(',');
        let is_padded = lines(text)
            .all(|(_, line)| line.split_once(separator).is_none_or(|(_, rest)| rest.starts_with(' ')));
        Layout { separator, is_padded, count: 0, columns: [0, 1, 2] }
    }

    fn fields(&self, line: &str) -> Result<Vec<String>, String> {
        split(line, self.separator, if self.is_padded { &[' '] } else { &[] })
    }

    fn row(&self, line: &str) -> Result<Row, String> {
        let (fields, [bucket, key, version]) = (self.fields(line)?, self.columns);
        let count = self.count.max(2);
        if fields.len() != count {
            return Err(format!("should have {count} fields, but has {}", fields.len()));
        }
        if let Some(field) = other_field(&fields, self.columns) {
            return Err(format!("has {field:?} besides bucket, key and version id"));
        }
        Row::parse(fields[bucket].trim(), &fields[key], Some(fields.get(version).map_or("", |id| id.trim())))
    }
}
