//! `esker bucket website`.

use super::public::has_public_policy;
use crate::Error;
use crate::format::counted;
use crate::location::whole_bucket;
use crate::report::Report;
use clap::{Args, Subcommand};
use esker_client::Client;
use esker_client::website::Website;
use esker_s3::printable::printable;
use esker_s3::website::{Site, WebsiteConfiguration};
use serde_json::{Value, json};

#[derive(Subcommand)]
pub(crate) enum WebsiteCommand {
    /// Serves a bucket's public objects as a website, and prints its URL; routing rules and what you leave out stay as they are
    Set(Documents),
    /// Shows a website's URL and documents
    Show {
        /// The bucket
        #[arg(value_parser = whole_bucket)]
        bucket: String,
    },
    /// Stops serving a website, and removes its routing rules; public objects stay public
    Remove {
        /// The bucket
        #[arg(value_parser = whole_bucket)]
        bucket: String,
    },
}

#[derive(Args)]
pub(crate) struct Documents {
    /// The bucket
    #[arg(value_parser = whole_bucket)]
    bucket: String,
    /// The object that is served for its folder [default for a new website: index.html]
    #[arg(long, value_name = "NAME")]
    index_document: Option<String>,
    /// The page that is sent with errors, or '' for none
    #[arg(long, value_name = "KEY")]
    error_document: Option<String>,
}

pub(super) async fn run(client: &Client, command: WebsiteCommand) -> Result<Report, Error> {
    let (bucket, website) = match &command {
        WebsiteCommand::Set(given) => {
            set(client, given).await?;
            (&given.bucket, client.website(&given.bucket).await?)
        }
        WebsiteCommand::Show { bucket } => (bucket, client.website(bucket).await?),
        WebsiteCommand::Remove { bucket } => {
            client.configure(bucket, "website", None).await?;
            (bucket, None)
        }
    };
    let (text, document) =
        website.as_ref().map_or_else(|| (format!("{bucket} has no website"), Value::Null), describe);
    let advice = match (website.map(|website| website.configuration), has_public_policy(client, bucket).await)
    {
        (Some(WebsiteConfiguration::Site(_)), Ok(false)) => {
            format!("Visitors see only public objects. To make all public: esker bucket publish {bucket}\n")
        }
        (None, Ok(true)) => {
            format!("It is public at the S3 address. To end that: esker bucket unpublish {bucket}\n")
        }
        _ => String::new(),
    };
    Ok(Report::new(format!("{text}\n{advice}"), &json!({ "bucket": bucket, "website": document })))
}

async fn set(
    client: &Client,
    Documents { bucket, index_document, error_document }: &Documents,
) -> Result<(), Error> {
    let mut site = match client.website(bucket).await?.map(|website| website.configuration) {
        Some(WebsiteConfiguration::Site(site)) => site,
        Some(WebsiteConfiguration::RedirectAll { host, .. }) => {
            return Err(Error::Failed(format!(
                "{bucket} redirects all requests to {host}; first run esker bucket website remove {bucket}"
            )));
        }
        None => Site { index: "index.html".to_owned(), ..Site::default() },
    };
    if let Some(name) = index_document {
        site.index.clone_from(name);
    }
    if let Some(path) = error_document {
        // People type a path, and S3 wants a key.
        site.error = (!path.is_empty()).then(|| path.trim_start_matches('/').to_owned());
    }
    Ok(client.configure(bucket, "website", Some(WebsiteConfiguration::Site(site).to_xml())).await?)
}

/// The site's URL, or why there is none.
pub(super) fn address(website: &Website) -> &str {
    match &website.url {
        Some(url) => url,
        None if website.lacks_address => {
            "not served: start the server with --website-domain or --website-address"
        }
        None => "address unknown: the server is too old to report it",
    }
}

pub(super) fn describe(website: &Website) -> (String, Value) {
    let (mut lines, url) = (vec![address(website).to_owned()], &website.url);
    let document = match &website.configuration {
        WebsiteConfiguration::RedirectAll { host, protocol } => {
            let target = protocol.map_or_else(|| host.clone(), |protocol| format!("{protocol}://{host}"));
            lines.push(format!("redirects to {}", printable(&target)));
            json!({ "url": url, "redirectTo": target })
        }
        WebsiteConfiguration::Site(Site { index, error, rules }) => {
            lines.push(format!("index document: {}", printable(index)));
            lines.extend(error.as_ref().map(|key| format!("error document: {}", printable(key))));
            lines.extend(
                (!rules.is_empty()).then(|| counted(rules.len() as u64, "routing rule", "routing rules")),
            );
            json!({ "url": url, "indexDocument": index, "errorDocument": error, "routingRules": rules.len() })
        }
    };
    (lines.join("\n"), document)
}
