//! `WebsiteConfiguration`.

use crate::website::{NewKey, RoutingRule, WebsiteConfiguration};
use crate::xml::NAMESPACE;
use crate::xml::writer::Writer;
use http::StatusCode;

impl WebsiteConfiguration {
    /// The document.
    pub fn to_xml(&self) -> String {
        Writer::document("WebsiteConfiguration", Some(NAMESPACE), |w| match self {
            WebsiteConfiguration::RedirectAll { host, protocol } => w.element("RedirectAllRequestsTo", |w| {
                w.text("HostName", host);
                optional(w, "Protocol", *protocol);
            }),
            WebsiteConfiguration::Site(site) => {
                w.element("IndexDocument", |w| w.text("Suffix", &site.index));
                if let Some(key) = &site.error {
                    w.element("ErrorDocument", |w| w.text("Key", key));
                }
                if !site.rules.is_empty() {
                    w.element("RoutingRules", |w| {
                        site.rules.iter().for_each(|rule| w.element("RoutingRule", |w| write_rule(w, rule)));
                    });
                }
            }
        })
    }
}

fn write_rule(w: &mut Writer, rule: &RoutingRule) {
    if rule.if_prefix.is_some() || rule.if_status.is_some() {
        w.element("Condition", |w| {
            optional(w, "HttpErrorCodeReturnedEquals", rule.if_status.as_ref().map(StatusCode::as_str));
            optional(w, "KeyPrefixEquals", rule.if_prefix.as_deref());
        });
    }
    w.element("Redirect", |w| {
        optional(w, "HostName", rule.host.as_deref());
        optional(w, "HttpRedirectCode", rule.status.as_ref().map(StatusCode::as_str));
        optional(w, "Protocol", rule.protocol);
        match &rule.key {
            Some(NewKey::Prefix(prefix)) => w.text("ReplaceKeyPrefixWith", prefix),
            Some(NewKey::Whole(key)) => w.text("ReplaceKeyWith", key),
            None => {}
        }
    });
}

fn optional(w: &mut Writer, name: &str, text: Option<&str>) {
    if let Some(text) = text {
        w.text(name, text);
    }
}
