//! `esker bucket versioning`.

use crate::Error;
use crate::location::whole_bucket;
use crate::report::Report;
use clap::{Args, ValueEnum};
use esker_client::{Client, Method, Request, Versioning};
use esker_s3::xml::Writer;
use serde_json::json;

#[derive(Args)]
pub(crate) struct VersioningArgs {
    /// The bucket
    #[arg(value_parser = whole_bucket)]
    bucket: String,
    /// Turning it off suspends it, and keeps the existing versions; without a state it is shown
    #[arg(ignore_case = true)]
    state: Option<Switch>,
    /// Under MFA delete: the device's serial number, a space, and its code
    #[arg(long, value_name = "SERIAL CODE", requires = "state")]
    mfa: Option<String>,
}

#[derive(Clone, Copy, ValueEnum)]
enum Switch {
    #[value(aliases = ["enable", "enabled"])]
    On,
    #[value(aliases = ["suspend", "suspended"])]
    Off,
}

pub(super) fn name(state: Versioning) -> &'static str {
    match state {
        Versioning::Enabled => "on",
        Versioning::Suspended => "suspended",
        Versioning::Off => "off",
    }
}

pub(super) async fn run(client: &Client, given: &VersioningArgs) -> Result<Report, Error> {
    let bucket = &given.bucket;
    let state = match given.state {
        None => client.versioning(bucket).await?,
        Some(Switch::On) => put(client, given, "Enabled").await.map(|()| Versioning::Enabled)?,
        // Suspending would make deletions leave markers, and there is no way back.
        Some(Switch::Off) if client.versioning(bucket).await? == Versioning::Off => Versioning::Off,
        Some(Switch::Off) => put(client, given, "Suspended").await.map(|()| Versioning::Suspended)?,
    };
    let effect = match state {
        Versioning::Enabled => "what is overwritten or deleted stays as an older version",
        Versioning::Suspended => {
            "versions with ids stay, but other objects are gone once overwritten or deleted"
        }
        Versioning::Off => "what is overwritten or deleted is gone",
    };
    let text = format!("versioning of {bucket} is {}: {effect}\n", name(state));
    Ok(Report::new(text, &json!({ "bucket": bucket, "versioning": name(state) })))
}

async fn put(client: &Client, given: &VersioningArgs, status: &str) -> Result<(), Error> {
    let request = Request::bucket(Method::PUT, &given.bucket)
        .flag("versioning")
        .header("x-amz-mfa", given.mfa.as_deref().unwrap_or_default())
        .checked_body(Writer::document("VersioningConfiguration", None, |w| w.text("Status", status)));
    client.send(request).await?;
    Ok(())
}
