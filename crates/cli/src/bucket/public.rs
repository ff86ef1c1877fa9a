//! `esker bucket publish` lets everybody read a bucket, or a part of it, and `unpublish` ends that.

use crate::location::Location;
use crate::report::Report;
use crate::{Error, terminal};
use esker_client::{Client, Fields as _, Unpublished};
use esker_s3::printable::printable;
use serde_json::json;

pub(super) async fn publish(
    client: &Client,
    Location { bucket, prefix }: &Location,
) -> Result<Report, Error> {
    let replaced = client.published(bucket).await.filter(|old| !old.starts_with(prefix.as_str()));
    client.publish(bucket, prefix).await?;
    if let Some(old) = replaced {
        let old = printable(&old);
        terminal::note(&format!(
            "esker: warning: a bucket has one published prefix, so this replaces {bucket}/{old}"
        ));
    }
    let caution = match prefix.is_empty() || prefix.ends_with('/') {
        true => String::new(),
        false => format!(
            "That includes names such as {prefix}-old/. For one folder only, publish {prefix}/ instead\n"
        ),
    };
    let url = format!("{}/{bucket}/{prefix}", client.endpoint());
    // Publishing needs no permission to read this.
    let website = client.website(bucket).await.ok().flatten();
    let site = website
        .as_ref()
        .map(|site| format!("Website: {}\n", super::website::address(site)))
        .unwrap_or_default();
    let text = format!(
        "Everybody can read what is at {url}…\n{caution}{site}`esker bucket unpublish {bucket}` ends that\n"
    );
    let document = json!({
        "bucket": bucket, "prefix": prefix, "published": true, "url": url, "websiteUrl": website.and_then(|site| site.url),
    });
    Ok(Report::new(text, &document))
}

pub(super) async fn has_public_policy(client: &Client, bucket: &str) -> Result<bool, Error> {
    let status = client.xml_configuration(bucket, "policyStatus", "PolicyStatus").await?;
    Ok(status.field("IsPublic").eq_ignore_ascii_case("true"))
}

pub(super) async fn unpublish(client: &Client, bucket: &str) -> Result<Report, Error> {
    let Unpublished { has_policy, public_statements } = client.unpublish(bucket).await?;
    let is_public = !public_statements.is_empty();
    let document = json!({
        "bucket": bucket, "published": is_public, "hasPolicy": has_policy, "publicStatements": public_statements,
    });
    if !is_public {
        return Ok(Report::new(format!("{bucket} is no longer public\n"), &document));
    }
    Ok(Report::new("", &document).failing(Error::Failed(format!(
        "{bucket} is still public through these statements of its policy: {}\n\
         remove them with `aws s3api put-bucket-policy` or `delete-bucket-policy`, and repeat this command",
        printable(&public_statements.join(", "))
    ))))
}
