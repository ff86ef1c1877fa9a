//! A bucket's static website.

use super::{Editor, Settings};
use crate::context::Params;
use crate::failure::{Failure, Result};
use crate::settings::PublicUrl;
use crate::view::format::plural;
use crate::view::{Tone, badge};
use esker_access::Action;
use esker_s3::website::{Site, WebsiteConfiguration};
use esker_s3::xml::read::website_configuration;
use maud::{Html, html};

impl Settings<'_> {
    pub(super) async fn website(&self) -> Html {
        let show = |document: Option<&str>| {
            let website = document.map(|xml| website_configuration(xml.as_bytes())).transpose()?;
            let site = if let Some(WebsiteConfiguration::Site(site)) = &website { Some(site) } else { None };
            let text = html! {
                @match (&website, self.website_url()) {
                    (None, _) => "A website serves this bucket’s public objects to browsers, with index and error pages.",
                    (Some(_), Some(url)) => { "Served at " a href=(url) target="_blank" rel="noreferrer" { (url) } "." }
                    (Some(_), None) => "It is served only if the server has --website-domain or --website-address.",
                }
                @if let Some(WebsiteConfiguration::RedirectAll { host, .. }) = &website { " It redirects everything to " (host) "." }
                @if let Some(site) = site {
                    @if !site.rules.is_empty() { " It has " (plural(site.rules.len() as u64, "routing rule")) "." }
                    @if !self.traits.is_public { " " strong { "Visitors see only what is readable without a key." } }
                }
            };
            let fields = html! {
                label { "Index document" input name="index" required value=(site.map_or("index.html", |site| &site.index)); }
                label { "Error document (optional)" input name="error" placeholder="404.html" value=[site.and_then(|site| site.error.as_ref())]; }
            };
            let (needs, button) = (
                Action::PutBucketWebsite,
                if website.is_some() { "Edit website…" } else { "Host a website…" },
            );
            let controls = html! {
                @if website.is_none() || site.is_some() {
                    (self.editor(Editor { verb: "website", needs, button, title: "Website", submit: "Save" }, &fields))
                }
                @if website.is_some() { (self.button(Action::DeleteBucketWebsite, "no-website", "Stop hosting")) }
            };
            Ok((
                if website.is_some() { badge(Tone::Good, "On") } else { badge(Tone::Plain, "Off") },
                text,
                controls,
            ))
        };
        self.card_of("Website", ("website", Action::GetBucketWebsite), show).await
    }

    fn website_url(&self) -> Option<PublicUrl> {
        let settings = &self.cx.console.settings;
        let (scheme, port) = settings.website_port.unzip();
        let host = esker_client::website::host(self.bucket, settings.website_domain.as_deref(), port)?;
        match scheme {
            Some(scheme) => Some(PublicUrl::new(scheme, &host, port)),
            None => Some(self.cx.s3_url().ok()?.at_host(&host)),
        }
    }
}

/// The form's documents, with the routing rules as they are.
pub(crate) fn document(params: &Params, stored: Option<&str>) -> Result<String> {
    let rules = match stored.map(|xml| website_configuration(xml.as_bytes())).transpose()? {
        Some(WebsiteConfiguration::Site(site)) => site.rules,
        Some(_) => return Err(Failure::invalid("This bucket redirects all requests. Stop hosting first.")),
        None => Vec::new(),
    };
    // People type a path, and S3 wants a key.
    let error = params.get("error").map(|path| path.trim_start_matches('/').to_owned());
    let index = params.required("index")?.to_owned();
    Ok(WebsiteConfiguration::Site(Site { index, error, rules }).to_xml())
}
