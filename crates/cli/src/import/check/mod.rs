//! `esker import check`: reads the source as an import would, and reports its size and what can't be kept (import 1).

mod settings;
mod versions;

use super::findings::Findings;
use super::hidden_keys;
use super::options::Options;
use super::source::Source;
use crate::context::Context;
use crate::format::{bytes, counted};
use crate::report::{Format, Report};
use crate::{Error, terminal};
use esker_client::api::import::NOT_COPIED;
use esker_client::api::{Call, KeyList};
use esker_client::source::{Product, S3Bucket, product};
use esker_s3::printable::printable;
use esker_types::BucketName;
use serde::Serialize;
use serde_json::json;

const NEEDS_ADMIN: &str =
    "importing needs root's keys for Esker, or those of a user of the first account with the policy admin";

#[derive(Clone, Copy, Default, Serialize)]
#[serde(rename_all = "camelCase")]
struct Size {
    /// Without delete markers.
    versions: u64,
    delete_markers: u64,
    bytes: u64,
}

impl Size {
    fn plus(self, other: Size) -> Size {
        Size {
            versions: self.versions.saturating_add(other.versions),
            delete_markers: self.delete_markers.saturating_add(other.delete_markers),
            bytes: self.bytes.saturating_add(other.bytes),
        }
    }

    fn text(self) -> String {
        let versions = counted(self.versions, "version", "versions");
        let markers = counted(self.delete_markers, "delete marker", "delete markers");
        format!("{versions}, {markers}, {}", bytes(self.bytes))
    }
}

/// One bucket's result. Members are only ever added.
#[derive(Default, Serialize)]
struct Survey {
    bucket: String,
    /// Whether it has ever kept versions.
    #[serde(rename = "versioned")]
    is_versioned: bool,
    #[serde(flatten)]
    size: Size,
    #[serde(flatten)]
    findings: Findings,
    /// Why the rest is incomplete.
    error: Option<String>,
    /// Behind a proxy, only a bucket's list may reveal it.
    #[serde(skip)]
    is_minio: bool,
}

impl Survey {
    fn text(&self) -> String {
        let error = self.error.as_ref().map(|error| format!("  not checked completely: {error}\n"));
        let (bucket, size) = (printable(&self.bucket), self.size.text());
        format!("{bucket}: {size}\n{}{}", self.findings.text(), error.unwrap_or_default())
    }
}

struct Checker<'a> {
    cx: &'a Context,
    source: &'a Source,
    options: &'a Options,
    /// The names of Esker's encryption keys; empty if it can't encrypt.
    ring: Vec<String>,
}

pub(super) async fn run(cx: &Context, source: &Source, options: &Options) -> Result<Report, Error> {
    let KeyList { active, keys, .. } = match cx.client.json(Call::ListEncryptionKeys.request()).await {
        Err(error) if error.is("AccessDenied") => {
            return Err(Error::Failed(format!("{NEEDS_ADMIN}\n{error}")));
        }
        list => list?,
    };
    let ring = keys.into_iter().filter(|_| active.is_some()).map(|key| key.name).collect();
    let checker = Checker { cx, source, options, ring };
    let product = product(&source.client).await.map_err(|error| source.error(error))?;
    let buckets = source.buckets().await?;
    if buckets.is_empty() {
        return Err(source.no_buckets());
    }
    options.warn_of_unused_keys(&buckets);
    let mut surveys = Vec::new();
    for bucket in buckets {
        let mut survey = Survey { bucket, ..Survey::default() };
        survey.error = checker.check(&mut survey).await.err().map(|error| error.to_string());
        if cx.format == Format::Text {
            terminal::print(&survey.text())?;
        }
        surveys.push(survey);
    }
    Ok(report(&source.url(), product, &surveys))
}

fn report(source: &str, product: Product, surveys: &[Survey]) -> Report {
    let total = surveys.iter().fold(Size::default(), |total, survey| total.plus(survey.size));
    let is_minio = product == Product::Minio || surveys.iter().any(|survey| survey.is_minio);
    let notes = Vec::from_iter(is_minio.then_some(hidden_keys::NOTE));
    let mut text = format!("\n{}: {}\n", counted(surveys.len() as u64, "bucket", "buckets"), total.text());
    text.extend(notes.iter().map(|note| format!("note: {note}\n")));
    let report =
        Report::new(text, &json!({ "source": source, "buckets": surveys, "total": total, "notes": notes }));
    let line = |problem: &str, has_it: fn(&Survey) -> bool| {
        let names: Vec<_> = surveys.iter().filter(|it| has_it(it)).map(|it| printable(&it.bucket)).collect();
        (!names.is_empty()).then(|| format!("{}: {problem}", names.join(", ")))
    };
    let lines = [
        line("not checked completely", |survey| survey.error.is_some()),
        line("not everything can be kept", |survey| survey.findings.has_losses()),
    ];
    let lines: Vec<String> = lines.into_iter().flatten().collect();
    if lines.is_empty() { report } else { report.failing(Error::Failed(lines.join("\n"))) }
}

impl Checker<'_> {
    async fn check(&self, survey: &mut Survey) -> Result<(), Error> {
        let name = survey.bucket.clone();
        self.check_name(&name, &mut survey.findings).await?;
        let connected = S3Bucket::connect(self.source.client.clone(), &name).await;
        let bucket = connected.map_err(|error| self.source.error(error))?;
        survey.is_minio = bucket.product() == Product::Minio;
        survey.is_versioned = self.check_settings(&bucket, &name, &mut survey.findings).await?;
        let quota = self.options.quota(&name, &mut survey.findings);
        self.check_versions(&bucket, survey).await.map_err(|error| self.source.error(error))?;
        if let Some(quota) = quota.filter(|quota| (1..survey.size.bytes).contains(quota)) {
            survey.findings.note(&format!(
                "it holds more than its quota of {}, so writes will be refused after finish",
                bytes(quota)
            ));
        }
        Ok(())
    }

    /// Whether the import can have this name here (import 2).
    async fn check_name(&self, name: &str, findings: &mut Findings) -> Result<(), Error> {
        if let Err(error) = BucketName::parse(name) {
            findings.add(NOT_COPIED, &error.to_string());
            return Ok(());
        }
        let status = match self.cx.client.import_status(name).await {
            Err(error) if error.is("NoSuchBucket") => return Ok(()),
            status => status?,
        };
        match status.source {
            Some(source) if !self.source.is_recorded_as(&source) => {
                findings.add(NOT_COPIED, &format!("a bucket of this name was imported from {source}"));
            }
            Some(_) if status.is_filling => findings.note("its import has begun"),
            Some(_) => findings.note("its import is finished"),
            None => findings.add(NOT_COPIED, "a bucket of this name already exists here"),
        }
        Ok(())
    }
}
