//! CSV manifests, parsed piece by piece (jobs-events 21). Keys are URL-encoded, so no field spans lines.

use super::bad_request;
use crate::encoding::{Plus, decode, encode, encode_path};
use crate::error::S3Error;
use crate::xml::Element;
use esker_types::BucketName;
use std::fmt;

/// Several times what a bucket, a fully encoded key and a version id take.
pub(super) const LINE_BYTES_MAX: usize = 16 << 10;

/// One object of a manifest.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Row {
    /// Its bucket.
    pub bucket: BucketName,
    /// Its key, decoded; not empty.
    pub key: String,
    /// Its version id, if the manifest has that column. A malformed one fails only its own task.
    pub version: Option<String>,
}

impl Row {
    /// A row from the fields of a line. The error continues "Line 3 of the manifest".
    pub(super) fn parse(bucket: &str, key: &str, version: Option<&str>) -> Result<Row, String> {
        let bucket = BucketName::parse(bucket)
            .map_err(|rule| format!("has the invalid bucket name {bucket:?}: {rule}"))?;
        let key = decode(key, Plus::Space).map_err(|_| "has a key that is not URL-encoded")?;
        if key.is_empty() {
            // Its request would be one about the bucket.
            return Err("has an empty key".to_owned());
        }
        Ok(Row { bucket, key, version: version.map(str::to_owned) })
    }

    /// Whether the manifest has a column for version ids, and this row leaves it empty.
    pub fn has_empty_version(&self) -> bool {
        self.version.as_deref() == Some("")
    }
}

/// The row as a line of a manifest. No field begins with a character that makes it a formula in a spreadsheet.
impl fmt::Display for Row {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.bucket.as_str())?;
        for field in [encode_path(&self.key)].into_iter().chain(self.version.as_deref().map(encode)) {
            match field.strip_prefix('-') {
                Some(rest) => write!(f, ",%2D{rest}")?,
                None => write!(f, ",{field}")?,
            }
        }
        Ok(())
    }
}

/// Which column holds what.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Columns {
    count: usize,
    bucket: usize,
    key: usize,
    version: Option<usize>,
}

impl Columns {
    pub(super) fn parse(fields: &Element) -> Result<Columns, S3Error> {
        let names: Vec<&str> = fields.children.iter().map(|field| field.text.trim()).collect();
        let place = |wanted| names.iter().position(|name| *name == wanted);
        let used = names.iter().filter(|name| **name != "Ignore").count();
        match (place("Bucket"), place("Key"), place("VersionId")) {
            (Some(bucket), Some(key), version) if used == 2 + usize::from(version.is_some()) => {
                Ok(Columns { count: names.len(), bucket, key, version })
            }
            _ => Err(bad_request(
                "Fields must name Bucket and Key once each, and besides only VersionId and Ignore.",
            )),
        }
    }

    /// Bucket, key and perhaps version id, for a first line with so many fields.
    fn usual(fields: usize) -> Columns {
        Columns { count: fields.clamp(2, 3), bucket: 0, key: 1, version: (fields > 2).then_some(2) }
    }
}

/// Turns a manifest's bytes into rows, wherever they are cut. Empty lines are skipped.
#[derive(Debug)]
pub struct ManifestParser {
    columns: Option<Columns>,
    line: Vec<u8>,
    line_number: u64,
}

impl ManifestParser {
    /// A parser at the start of a manifest.
    pub fn new(columns: Option<Columns>) -> ManifestParser {
        ManifestParser { columns, line: Vec::new(), line_number: 1 }
    }

    /// The rows that these bytes complete.
    ///
    /// # Errors
    /// Which line is wrong, and why.
    pub fn feed(&mut self, bytes: &[u8]) -> Result<Vec<Row>, String> {
        let mut rows = Vec::new();
        for piece in bytes.split_inclusive(|byte| *byte == b'\n') {
            self.line.extend_from_slice(piece);
            if piece.ends_with(b"\n") || self.line.len() > LINE_BYTES_MAX {
                rows.extend(self.finish()?);
            }
        }
        Ok(rows)
    }

    /// Ends the current line, since the last one may lack a line break.
    ///
    /// # Errors
    /// As [`ManifestParser::feed`].
    pub fn finish(&mut self) -> Result<Option<Row>, String> {
        let row = self.row().map_err(|why| at_line(self.line_number, &why))?;
        self.line.clear();
        self.line_number += 1;
        Ok(row)
    }

    fn row(&mut self) -> Result<Option<Row>, String> {
        if self.line.len() > LINE_BYTES_MAX {
            return Err(format!("is longer than {LINE_BYTES_MAX} bytes"));
        }
        let line = std::str::from_utf8(&self.line).map_err(|_| "is not UTF-8")?;
        let line = line.trim_start_matches('\u{feff}').trim_end_matches(['\r', '\n']);
        if line.is_empty() {
            return Ok(None);
        }
        let fields = split(line, ',', &[])?;
        let Columns { count, bucket, key, version } =
            *self.columns.get_or_insert(Columns::usual(fields.len()));
        if fields.len() != count {
            return Err(format!("should have {count} comma-separated fields, but has {}", fields.len()));
        }
        Row::parse(&fields[bucket], &fields[key], version.map(|at| fields[at].as_str())).map(Some)
    }
}

pub(super) fn at_line(number: u64, problem: &str) -> String {
    format!("Line {number} of the manifest {problem}.")
}

/// The fields of a line as RFC 4180 has them. `padding` is skipped after each separator.
pub(super) fn split(mut rest: &str, separator: char, padding: &[char]) -> Result<Vec<String>, String> {
    const UNBALANCED: &str = "has unbalanced quotes";
    let mut fields = Vec::new();
    loop {
        // A doubled quote reads as two quoted parts in a row.
        let mut parts = Vec::new();
        while let Some(quoted) = rest.strip_prefix('"') {
            let (part, after) = quoted.split_once('"').ok_or(UNBALANCED)?;
            parts.push(part);
            rest = after;
        }
        if parts.is_empty() {
            let (part, after) = rest.split_at(rest.find(separator).unwrap_or(rest.len()));
            parts.push(part);
            rest = after;
        }
        fields.push(parts.join("\""));
        if rest.is_empty() {
            return Ok(fields);
        }
        rest = rest.strip_prefix(separator).ok_or(UNBALANCED)?.trim_start_matches(padding);
    }
}
