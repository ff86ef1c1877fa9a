//! `esker bucket publish` lets everybody read a bucket, or a part of it, and `unpublish` ends that.

use crate::Error;
use crate::location::Location;
use crate::report::Report;
use esker_client::Client;
use serde_json::json;

pub(super) async fn publish(
    client: &Client,
    Location { bucket, prefix }: &Location,
) -> Result<Report, Error> {
    client.publish(bucket, prefix).await?;
    let caution = match prefix.is_empty() || prefix.ends_with('/') {
        true => String::new(),
        false => format!(
            "That includes names such as {prefix}-old/. For one folder only, publish {prefix}/ instead\n"
        ),
    };
    let url = format!("{}/{bucket}/{prefix}", client.endpoint());
    let text = format!(
        "Everybody can read what is at {url}…\n{caution}`esker bucket unpublish {bucket}` ends that\n"
    );
    Ok(Report::new(text, &json!({ "bucket": bucket, "prefix": prefix, "published": true, "url": url })))
}

pub(super) async fn unpublish(client: &Client, bucket: &str) -> Result<Report, Error> {
    let has_policy = client.unpublish(bucket).await?;
    let caveat = if has_policy { ", unless the rest of its policy says so" } else { "" };
    let document = json!({ "bucket": bucket, "published": false, "hasPolicy": has_policy });
    Ok(Report::new(format!("{bucket} is no longer public{caveat}\n"), &document))
}
