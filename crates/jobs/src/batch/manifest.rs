//! Reads a job's manifest in ranges, so that neither memory nor an open read grows with the job.

use super::Stop;
use super::client::JobClient;
use esker_s3::batch::{ManifestParser, Row};
use std::collections::VecDeque;

const RANGE_BYTES: u64 = 256 << 10;

/// A manifest, read from its start.
pub(super) struct Manifest {
    parser: ManifestParser,
    rows: VecDeque<Row>,
    /// Where the next range begins; none at the end.
    offset: Option<u64>,
    /// How many rows were returned.
    taken: u64,
    /// Whether the column of version ids counts as absent.
    ignores_versions: bool,
}

fn invalid(why: impl AsRef<str>) -> Stop {
    Stop::of(400, "InvalidManifestContent", why.as_ref())
}

impl Manifest {
    pub(super) fn new(client: &JobClient<'_>) -> Manifest {
        let parser = ManifestParser::new(client.spec.manifest.columns);
        Manifest { parser, rows: VecDeque::new(), offset: Some(0), taken: 0, ignores_versions: false }
    }

    /// A manifest as tasks and their report see it. A third column that is empty in every row, as in the report of a job
    /// without version ids, counts as absent, unless the job's `Fields` name it (jobs-events 21).
    pub(super) async fn for_tasks(client: &JobClient<'_>) -> Result<Manifest, Stop> {
        let (mut scan, mut ignores_versions) =
            (Manifest::new(client), client.spec.manifest.columns.is_none());
        while ignores_versions && let Some(rows) = scan.next(client, 1_000).await? {
            ignores_versions = rows.iter().all(|(_, row)| row.has_empty_version());
        }
        Ok(Manifest { ignores_versions, ..Manifest::new(client) })
    }

    /// Checks every line, and counts the rows.
    pub(super) async fn count(mut self, client: &JobClient<'_>) -> Result<u64, Stop> {
        while self.next(client, 1_000).await?.is_some() {}
        if self.taken == 0 { Err(invalid("The manifest is empty.")) } else { Ok(self.taken) }
    }

    /// Between one and `most` more rows, each with its task's number; none at the end.
    pub(super) async fn next(
        &mut self,
        client: &JobClient<'_>,
        most: u64,
    ) -> Result<Option<Vec<(u64, Row)>>, Stop> {
        while self.rows.is_empty() {
            let Some(offset) = self.offset else { return Ok(None) };
            self.read(client, offset).await?;
        }
        let numbers = self.taken..self.taken + most;
        let mut rows: Vec<_> = numbers.map_while(|number| Some((number, self.rows.pop_front()?))).collect();
        if self.ignores_versions {
            rows.iter_mut().for_each(|(_, row)| row.version = None);
        }
        self.taken += rows.len() as u64;
        Ok(Some(rows))
    }

    async fn read(&mut self, client: &JobClient<'_>, offset: u64) -> Result<(), Stop> {
        let request = client.spec.manifest.read(&(offset..=offset + RANGE_BYTES - 1))?;
        let bytes = match client.send(request).await {
            Ok(bytes) => bytes,
            // It is empty, or ended with the last range.
            Err(Stop::Failed(failure)) if failure.status == 416 => bytes::Bytes::new(),
            Err(Stop::Failed(failure)) if failure.status == 412 => {
                return Err(Stop::of(
                    412,
                    "ManifestETagMismatch",
                    "The manifest's ETag is not the one that the job names.",
                ));
            }
            Err(stop) => return Err(stop.context("The manifest could not be read")),
        };
        self.rows.extend(self.parser.feed(&bytes).map_err(invalid)?);
        self.offset = (bytes.len() as u64 == RANGE_BYTES).then_some(offset + RANGE_BYTES);
        if self.offset.is_none() {
            self.rows.extend(self.parser.finish().map_err(invalid)?);
        }
        Ok(())
    }
}
