//! `esker usage`, `esker bucket quota` and `esker account quota`: what takes the space, and how much of it they may take.

use crate::Error;
use crate::context::Context;
use crate::format::{align_right, bytes, table};
use crate::location::{LOCATION, Location};
use crate::report::Report;
use clap::Args;
use esker_client::api::{AccountUsage, BucketQuota, BucketUsage, Held, HeldByKind};
use esker_client::{Client, Method, Request};
use esker_s3::printable::printable;
use futures::{StreamExt as _, stream};
use serde_json::{Value, json};

/// How many buckets are asked about at once.
const REQUESTS_MAX: usize = 16;

#[derive(Args)]
pub(crate) struct Usage {
    /// Shows the top-level folders of this bucket, or those that begin with a prefix, instead of all buckets
    #[arg(value_name = LOCATION)]
    location: Option<Location>,
}

/// Carries out `esker usage`.
pub(crate) async fn run(cx: &Context, given: Usage) -> Result<Report, Error> {
    let Some(Location { bucket, prefix }) = given.location else { return all(&cx.client).await };
    if prefix.strip_suffix('/').unwrap_or(&prefix).contains('/') {
        return Err(Error::Usage(
            "usage is counted only for top-level folders; shorten the prefix".to_owned(),
        ));
    }
    let mut usage = of(&cx.client, &bucket).await?;
    usage.prefixes.retain(|folder| folder.prefix.starts_with(&prefix));
    Ok(Report::new(folders(&bucket, &usage), &document(&bucket, &usage)))
}

/// What a bucket holds.
pub(crate) async fn of(client: &Client, bucket: &str) -> Result<BucketUsage, Error> {
    Ok(client.json(Request::bucket(Method::GET, bucket).flag("esker-usage")).await?)
}

/// The store's reply, with the bucket's name.
fn document(bucket: &str, usage: &BucketUsage) -> Value {
    let mut document = json!(usage);
    document["bucket"] = bucket.into();
    document
}

const HEADER: [&str; 5] = ["CURRENT", "OLDER VERSIONS", "DELETE MARKERS", "UNFINISHED UPLOADS", "TOTAL"];

fn cells(held: &HeldByKind) -> Vec<String> {
    let amount = |held: Held| format!("{} ({})", bytes(held.bytes), held.count);
    vec![
        amount(held.current),
        amount(held.noncurrent),
        held.delete_markers.to_string(),
        amount(held.uploads),
        bytes(held.bytes),
    ]
}

async fn all(client: &Client) -> Result<Report, Error> {
    let (names, _) = client.bucket_names(None, None).await?;
    let mut replies =
        stream::iter(&names).map(async |name| (name, of(client, name).await)).buffered(REQUESTS_MAX);
    let (mut shown, mut buckets) = (table(&[&["BUCKET"][..], &HEADER, &["QUOTA"]].concat()), Vec::new());
    while let Some((name, usage)) = replies.next().await {
        let usage = match usage {
            // It was removed just now.
            Err(error) if error.is("NoSuchBucket") => continue,
            usage => usage?,
        };
        shown.add_row([vec![name.clone()], cells(&usage.total), vec![quota(&usage)]].concat());
        let mut totals = json!(usage.total);
        totals["bucket"] = name.as_str().into();
        totals["quota"] = usage.quota.into();
        totals["counting"] = usage.counting.into();
        buckets.push(totals);
    }
    align_right(&mut shown, &[1, 2, 3, 4, 5, 6]);
    Ok(Report::new(format!("{shown}\n"), &json!({ "buckets": buckets })))
}

fn quota(usage: &BucketUsage) -> String {
    match (usage.counting, usage.quota) {
        (true, _) => "still counting".to_owned(),
        (false, Some(quota)) => bytes(quota),
        (false, None) => "none".to_owned(),
    }
}

fn folders(bucket: &str, usage: &BucketUsage) -> String {
    let mut shown = table(&[&["FOLDER"][..], &HEADER].concat());
    let mut prefixes: Vec<_> = usage.prefixes.iter().collect();
    prefixes.sort_by_key(|prefix| std::cmp::Reverse(prefix.held.bytes));
    let mut row = |name: &str, held: &HeldByKind| {
        let mut row = vec![printable(name).into_owned()];
        row.extend(cells(held));
        shown.add_row(row);
    };
    for prefix in prefixes {
        let name = if prefix.prefix.is_empty() { "(none)" } else { &prefix.prefix };
        row(name, &prefix.held);
    }
    if usage.other_prefixes != HeldByKind::default() {
        row("(all others)", &usage.other_prefixes);
    }
    row("(everything)", &usage.total);
    align_right(&mut shown, &[1, 2, 3, 4, 5]);
    let quota = quota(usage);
    format!("{shown}\nquota of {bucket}: {quota}\n")
}

/// Limits a bucket, ends its limit, or shows it.
pub(crate) async fn limit(client: &Client, bucket: &str, wanted: Wanted) -> Result<Report, Error> {
    let (limit, text) = match wanted {
        Wanted::Shown => {
            let usage = of(client, bucket).await?;
            let text = format!("{bucket} holds {}, its quota: {}\n", bytes(usage.total.bytes), quota(&usage));
            return Ok(Report::new(
                text,
                &json!({ "bucket": bucket, "bytes": usage.total.bytes, "quota": usage.quota }),
            ));
        }
        Wanted::Bytes(limit) => {
            (Some(limit), format!("{bucket} can hold {}, older versions included\n", bytes(limit)))
        }
        Wanted::None => (None, format!("{bucket} has no quota\n")),
    };
    client
        .configure(bucket, "esker-quota", limit.map(|bytes| json!(BucketQuota { bytes }).to_string()))
        .await?;
    Ok(Report::new(text, &json!({ "bucket": bucket, "quota": limit })))
}

/// Limits an account, ends its limit, or shows it.
pub(crate) async fn limit_account(client: &Client, account: &str, wanted: Wanted) -> Result<Report, Error> {
    let request = match wanted {
        Wanted::Shown => Request::operator(Method::GET, "GetAccountQuota"),
        Wanted::Bytes(limit) => Request::operator(Method::POST, "PutAccountQuota").query("bytes", limit),
        Wanted::None => Request::operator(Method::POST, "PutAccountQuota").query("bytes", "none"),
    };
    let usage: AccountUsage = client.json(request.query("account", account)).await?;
    let (held, quota) = (bytes(usage.bytes), usage.quota.map_or("none".to_owned(), bytes));
    let text = format!("{account} holds {held}, its quota: {quota}\n");
    Ok(Report::new(text, &json!({ "account": account, "bytes": usage.bytes, "quota": usage.quota })))
}

/// What is to become of a quota.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Wanted {
    /// It stays, and is shown.
    Shown,
    /// So many bytes.
    Bytes(u64),
    /// It ends.
    None,
}

impl Wanted {
    /// Reads `none` or a size.
    pub(crate) fn parse(text: &str) -> Result<Wanted, String> {
        if text == "none" {
            return Ok(Wanted::None);
        }
        esker_types::units::parse_bytes(text).map(Wanted::Bytes).map_err(|error| error.to_string())
    }
}
