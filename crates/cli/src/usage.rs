//! `esker usage`, `esker bucket quota` and `esker account quota`: what takes the space, and how much of it they may take.

use crate::format::{align_right, bytes, table};
use crate::iam::{Iam, IamError, child, text_of};
use crate::profile::Reach;
use clap::Args;
use esker_client::api::{BucketUsage, Held, HeldByKind};
use esker_s3::encoding::encode;
use esker_s3::printable::printable;
use esker_s3::xml::Element;
use hyper::Method;
use serde_json::json;

/// What `esker usage` is given.
#[derive(Args)]
pub struct Usage {
    #[command(flatten)]
    reach: Reach,
    /// Shows the folders of this bucket instead of all buckets
    bucket: Option<String>,
}

/// Carries out `esker usage`, and returns what to print.
pub(crate) async fn run(given: Usage) -> Result<String, IamError> {
    show(&Iam::new(given.reach)?, given.bucket.as_deref()).await
}

fn unreadable(text: &str) -> IamError {
    IamError::Unreadable(text.chars().take(200).collect())
}

/// What a bucket holds.
pub(crate) async fn of(iam: &Iam, bucket: &str) -> Result<BucketUsage, IamError> {
    let text = iam.request(Method::GET, &format!("/{}?esker-usage", encode(bucket)), None).await?;
    serde_json::from_str(&text).map_err(|_| unreadable(&text))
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

/// Shows all buckets, or the folders of one.
pub(crate) async fn show(iam: &Iam, bucket: Option<&str>) -> Result<String, IamError> {
    match bucket {
        Some(bucket) => Ok(folders(bucket, &of(iam, bucket).await?)),
        None => all(iam).await,
    }
}

async fn all(iam: &Iam) -> Result<String, IamError> {
    let text = iam.request(Method::GET, "/", None).await?;
    let list =
        Element::parse_reply(text.as_bytes(), "ListAllMyBucketsResult").map_err(|_| unreadable(&text))?;
    let buckets = child(&list, "Buckets").map(|buckets| buckets.children.as_slice()).unwrap_or_default();
    let mut shown = table(&[&["BUCKET"][..], &HEADER, &["QUOTA"]].concat());
    for bucket in buckets {
        let name = text_of(bucket, "Name");
        let usage = match of(iam, &name).await {
            Ok(usage) => usage,
            // It was removed just now.
            Err(error) if error.is("NoSuchBucket") => continue,
            Err(error) => return Err(error),
        };
        let mut row = vec![name];
        row.extend(cells(&usage.total));
        row.push(quota(&usage));
        shown.add_row(row);
    }
    align_right(&mut shown, &[1, 2, 3, 4, 5, 6]);
    Ok(format!("{shown}\n"))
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
pub(crate) async fn limit(iam: &Iam, bucket: &str, wanted: Wanted) -> Result<String, IamError> {
    let document = match wanted {
        Wanted::Shown => {
            let usage = of(iam, bucket).await?;
            return Ok(format!(
                "{bucket} holds {}, its quota: {}\n",
                bytes(usage.total.bytes),
                quota(&usage)
            ));
        }
        Wanted::Bytes(limit) => Some(json!({ "bytes": limit }).to_string()),
        Wanted::None => None,
    };
    iam.configure(bucket, "esker-quota", document).await?;
    Ok(match wanted {
        Wanted::Bytes(limit) => format!("{bucket} can hold {}, older versions included\n", bytes(limit)),
        _ => format!("{bucket} has no quota\n"),
    })
}

/// Limits an account, ends its limit, or shows it.
pub(crate) async fn limit_account(iam: &Iam, account: &str, wanted: Wanted) -> Result<String, IamError> {
    let (method, action) = match wanted {
        Wanted::Shown => (Method::GET, "GetAccountQuota?".to_owned()),
        Wanted::Bytes(limit) => (Method::POST, format!("PutAccountQuota?bytes={limit}&")),
        Wanted::None => (Method::POST, "PutAccountQuota?bytes=none&".to_owned()),
    };
    let text = iam.request(method, &format!("/_esker/{action}account={}", encode(account)), None).await?;
    let usage: serde_json::Value = serde_json::from_str(&text).map_err(|_| unreadable(&text))?;
    let held = bytes(usage["bytes"].as_u64().ok_or_else(|| unreadable(&text))?);
    let quota = usage["quota"].as_u64().map_or("none".to_owned(), bytes);
    Ok(format!("{account} holds {held}, its quota: {quota}\n"))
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
