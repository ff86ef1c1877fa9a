//! From a command line to a job.

use super::control::Control;
use super::show;
use crate::location::{LOCATION, Location};
use crate::report::Report;
use crate::{Error, terminal};
use clap::{Args, Subcommand};
use esker_client::{Fields as _, Method, text_file};
use esker_env::{OsRandom, Random as _};
use esker_s3::batch::{LocalManifest, NAMESPACE, ReportSpec};
use esker_s3::times::{format_iso8601, parse_iso8601};
use esker_s3::xml::Writer;
use esker_types::BucketName;
use serde_json::json;
use std::path::Path;

/// The largest local manifest; a larger one has to be in the store already.
const UPLOAD_BYTES_MAX: u64 = 256 << 20;

#[derive(Subcommand)]
pub(crate) enum NewJob {
    /// Makes the listed versions current again, or copies them elsewhere
    Copy {
        #[command(flatten)]
        job: Common,
        /// Where the copies go; without it each version is copied over its own key
        #[arg(long, value_name = LOCATION, value_parser = place)]
        to: Option<Location>,
    },
    /// Replaces all tags of the listed objects
    Tag {
        #[command(flatten)]
        job: Common,
        /// The new tags
        #[arg(value_name = "KEY=VALUE", value_parser = tag, required_unless_present = "clear")]
        tags: Vec<(String, String)>,
        /// Removes all tags instead
        #[arg(long, conflicts_with = "tags")]
        clear: bool,
    },
    /// Locks the listed versions until a date
    Retain {
        #[command(flatten)]
        job: Common,
        /// Nobody can shorten a lock in compliance mode, not even root
        #[arg(long, value_parser = ["governance", "compliance"])]
        mode: String,
        /// When the lock ends, such as 2040-01-01 (midnight UTC) or 2040-01-01T12:00:00Z
        #[arg(long, value_name = "DATE", value_parser = date)]
        until: String,
        /// Also shortens locks in governance mode
        #[arg(long)]
        bypass_governance: bool,
        /// Does not ask for confirmation
        #[arg(long)]
        yes: bool,
    },
    /// Puts the listed versions under legal hold
    Hold {
        #[command(flatten)]
        job: Common,
        /// Releases the hold instead
        #[arg(long)]
        release: bool,
    },
}

#[derive(Args)]
pub(crate) struct Common {
    /// The list of objects: s3://BUCKET/KEY, or a local file, which is uploaded next to the report
    manifest: String,
    /// Where the report goes; by default next to the manifest
    #[arg(long, value_name = LOCATION, value_parser = place)]
    report: Option<Location>,
    /// Jobs with higher numbers start first
    #[arg(long, value_name = "NUMBER", default_value_t = 10)]
    priority: u32,
    /// Prints the job's id instead of waiting for it to end
    #[arg(long, visible_alias = "no-wait")]
    detach: bool,
}

/// A location as S3 Control takes it: it adds the slash after a prefix itself.
fn place(text: &str) -> Result<Location, String> {
    let Location { bucket, prefix } = text.parse()?;
    BucketName::parse(&bucket).map_err(|rule| format!("{bucket:?} is not a bucket name: {rule}"))?;
    Ok(Location { bucket, prefix: prefix.trim_end_matches('/').to_owned() })
}

fn write_place(w: &mut Writer, place: &Location, bucket: &str, prefix: &str) {
    w.text(bucket, format!("arn:aws:s3:::{}", place.bucket));
    if !place.prefix.is_empty() {
        w.text(prefix, &place.prefix);
    }
}

fn tag(text: &str) -> Result<(String, String), &'static str> {
    text.split_once('=').map(|(key, value)| (key.to_owned(), value.to_owned())).ok_or("a tag is KEY=VALUE")
}

fn date(text: &str) -> Result<String, &'static str> {
    let date = parse_iso8601(text).or_else(|| parse_iso8601(&format!("{text}T00:00:00Z")));
    date.map(format_iso8601).ok_or("a date is like 2040-01-01 or 2040-01-01T12:00:00Z")
}

pub(super) async fn run(control: &Control, new: &NewJob) -> Result<Report, Error> {
    let (NewJob::Copy { job, .. }
    | NewJob::Tag { job, .. }
    | NewJob::Retain { job, .. }
    | NewJob::Hold { job, .. }) = new;
    if let NewJob::Retain { mode, until, yes: false, .. } = new
        && mode == "compliance"
    {
        terminal::confirm_irreversible(&format!(
            "Until {until} nobody can delete the listed versions or shorten their locks, not even root."
        ))?;
    }
    let token = format!("{:016x}{:016x}", OsRandom.u64(), OsRandom.u64());
    let manifest = stored_manifest(control, job, &token).await?;
    let etag = control.etag(&manifest.bucket, &manifest.prefix).await?;
    let folder = manifest.prefix.rsplit_once('/').map_or("", |(folder, _)| folder).to_owned();
    let report = job.report.clone().unwrap_or(Location { bucket: manifest.bucket.clone(), prefix: folder });
    let document = Writer::document("CreateJobRequest", Some(NAMESPACE), |w| {
        w.text("ClientRequestToken", &token);
        w.plain("ConfirmationRequired", false);
        w.plain("Priority", job.priority);
        w.text("RoleArn", format!("arn:aws:iam::{}:role/unused", control.account));
        w.element("Operation", |w| write_operation(w, new));
        w.element("Manifest", |w| {
            w.element("Spec", |w| w.text("Format", "S3BatchOperations_CSV_20180820"));
            w.element("Location", |w| {
                w.text("ObjectArn", format!("arn:aws:s3:::{}/{}", manifest.bucket, manifest.prefix));
                w.text("ETag", &etag);
            });
        });
        w.element("Report", |w| {
            w.plain("Enabled", true);
            w.text("Format", ReportSpec::FORMAT);
            w.text("ReportScope", "AllTasks");
            write_place(w, &report, "Bucket", "Prefix");
        });
    });
    // The token makes a repeated request create no second job.
    let request = control.request(Method::POST, "").body(document).repeatable();
    let created = control.client.xml(request, "CreateJobResult").await?;
    let id = created.field("JobId");
    if job.detach {
        Ok(Report::new(format!("{id}\n"), &json!({ "id": id })))
    } else {
        show::follow(control, id).await
    }
}

/// Where the manifest is in the store. A local file is checked and tidied, then uploaded under a name of its own.
async fn stored_manifest(control: &Control, job: &Common, token: &str) -> Result<Location, Error> {
    let wrong = |why: &str| Error::Usage(format!("{}: {why}", job.manifest));
    if job.manifest.starts_with("s3://") {
        let stored = place(&job.manifest).map_err(|why| wrong(&why))?;
        return if stored.prefix.is_empty() {
            Err(wrong("the manifest's key is missing"))
        } else {
            Ok(stored)
        };
    }
    let text = text_file::read(Path::new(&job.manifest), UPLOAD_BYTES_MAX)
        .map_err(|error| Error::Usage(error.to_string()))?;
    let manifest = LocalManifest::parse(&text).map_err(|why| wrong(&why))?;
    manifest.warnings.iter().for_each(|warning| terminal::note(&format!("esker: warning: {warning}")));
    let Some(Location { bucket, prefix: path }) = job.report.clone() else {
        return Err(wrong("a local manifest needs --report s3://BUCKET/PREFIX, where it is uploaded"));
    };
    let path = format!("{path}/manifest-{token}.csv").trim_start_matches('/').to_owned();
    control.client.put_object(&bucket, &path, manifest.text.into()).await?;
    Ok(Location { bucket, prefix: path })
}

fn write_operation(w: &mut Writer, new: &NewJob) {
    match new {
        NewJob::Copy { to, .. } => w.element("S3PutObjectCopy", |w| {
            if let Some(to) = to {
                write_place(w, to, "TargetResource", "TargetKeyPrefix");
            }
        }),
        NewJob::Tag { clear: true, .. } => w.element("S3DeleteObjectTagging", |_| {}),
        NewJob::Tag { tags, .. } => w.element("S3PutObjectTagging", |w| {
            w.element("TagSet", |w| {
                for (key, value) in tags {
                    w.element("member", |w| {
                        w.text("Key", key);
                        w.text("Value", value);
                    });
                }
            });
        }),
        NewJob::Retain { mode, until, bypass_governance, .. } => w.element("S3PutObjectRetention", |w| {
            w.plain("BypassGovernanceRetention", bypass_governance);
            w.element("Retention", |w| {
                w.text("Mode", mode.to_uppercase());
                w.text("RetainUntilDate", until);
            });
        }),
        NewJob::Hold { release, .. } => w.element("S3PutObjectLegalHold", |w| {
            w.element("LegalHold", |w| w.text("Status", if *release { "OFF" } else { "ON" }));
        }),
    }
}
