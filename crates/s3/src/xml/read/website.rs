//! `WebsiteConfiguration` (websites 1).

use crate::error::{ErrorCode, S3Error};
use crate::website::{NewKey, RoutingRule, Site, WebsiteConfiguration};
use crate::xml::tree::Element;
use esker_types::limits::KEY_BYTES_MAX;
use http::StatusCode;
use http::uri::Authority;

const RULES_MAX: usize = 50;
const HOST_BYTES_MAX: usize = 260;

/// Reads the body of PutBucketWebsite.
///
/// # Errors
/// `MalformedXML`; `InvalidArgument` for an unusable document or combination; `InvalidRequest` for an unusable redirect.
pub fn website_configuration(body: &[u8]) -> Result<WebsiteConfiguration, S3Error> {
    let root = Element::parse(body, "WebsiteConfiguration")?;
    root.only(&["RedirectAllRequestsTo", "IndexDocument", "ErrorDocument", "RoutingRules"])?;
    if let Some(all) = root.child("RedirectAllRequestsTo")? {
        if root.children.len() > 1 {
            return Err(invalid("RedirectAllRequestsTo can't be combined with documents or routing rules."));
        }
        all.only(&["HostName", "Protocol"])?;
        return Ok(WebsiteConfiguration::RedirectAll {
            host: host(all.required("HostName")?)?,
            protocol: protocol(all)?,
        });
    }
    let index = document(&root, "IndexDocument", "Suffix")?;
    let index =
        index.ok_or_else(|| invalid("A website needs an IndexDocument, or RedirectAllRequestsTo."))?;
    if index.contains('/') {
        return Err(invalid(
            "The Suffix of the IndexDocument is a name such as index.html, without a slash.",
        ));
    }
    let rules = match root.child("RoutingRules")? {
        Some(rules) => {
            rules.only(&["RoutingRule"]).and_then(|()| rules.rules("RoutingRule", RULES_MAX, rule))?
        }
        None => Vec::new(),
    };
    Ok(WebsiteConfiguration::Site(Site { index, error: document(&root, "ErrorDocument", "Key")?, rules }))
}

fn document(root: &Element, name: &str, field: &str) -> Result<Option<String>, S3Error> {
    let Some(document) = root.child(name)? else { return Ok(None) };
    document.only(&[field])?;
    let key = key(document, field)?.filter(|key| !key.is_empty());
    key.map(Some).ok_or_else(|| invalid(format!("The {field} of the {name} must not be empty.")))
}

fn rule(rule: &Element) -> Result<RoutingRule, S3Error> {
    rule.only(&["Condition", "Redirect"])?;
    let redirect = rule.required("Redirect")?;
    redirect.only(&["HostName", "HttpRedirectCode", "Protocol", "ReplaceKeyPrefixWith", "ReplaceKeyWith"])?;
    let none = Element::default();
    let condition = rule.child("Condition")?;
    if let Some(empty) = condition.into_iter().chain([redirect]).find(|part| part.children.is_empty()) {
        return Err(empty.invalid("is empty"));
    }
    let condition = condition.unwrap_or(&none);
    condition.only(&["KeyPrefixEquals", "HttpErrorCodeReturnedEquals"])?;
    let new_key = match (key(redirect, "ReplaceKeyPrefixWith")?, key(redirect, "ReplaceKeyWith")?) {
        (Some(_), Some(_)) => {
            return Err(unusable("Give ReplaceKeyPrefixWith or ReplaceKeyWith, but not both.".into()));
        }
        (prefix, whole) => prefix.map(NewKey::Prefix).or(whole.map(NewKey::Whole)),
    };
    let is_failure = |code| (400..600).contains(&code);
    let is_redirect = |code| matches!(code, 301..=305 | 307 | 308);
    Ok(RoutingRule {
        if_prefix: key(condition, "KeyPrefixEquals")?,
        if_status: status(condition, "HttpErrorCodeReturnedEquals", is_failure, "from 400 to 599")?,
        host: redirect.child("HostName")?.map(host).transpose()?,
        protocol: protocol(redirect)?,
        status: status(redirect, "HttpRedirectCode", is_redirect, "of a redirect, such as 301 or 302")?,
        key: new_key,
    })
}

fn key(parent: &Element, name: &str) -> Result<Option<String>, S3Error> {
    match parent.child_text(name)? {
        Some(text) if text.len() > KEY_BYTES_MAX => {
            Err(invalid(format!("{name} is longer than {KEY_BYTES_MAX} bytes.")))
        }
        text => Ok(text.map(str::to_owned)),
    }
}

/// People also put a path behind the host, and S3 lets them.
fn host(element: &Element) -> Result<String, S3Error> {
    element.value("a host name such as example.com, without a protocol", |text| {
        let authority = text.split('/').next()?;
        let is_valid = authority.parse::<Authority>().is_ok()
            && !authority.ends_with(':')
            && text.len() <= HOST_BYTES_MAX
            && text.bytes().all(|byte| byte.is_ascii_graphic());
        is_valid.then(|| text.to_owned())
    })
}

fn protocol(parent: &Element) -> Result<Option<&'static str>, S3Error> {
    let protocol = parent.child("Protocol")?.map(|protocol| protocol.one_of(&["http", "https"]));
    protocol.transpose().map_err(|error| unusable(error.message.into_owned()))
}

fn status(
    parent: &Element,
    name: &str,
    fits: fn(u16) -> bool,
    which: &str,
) -> Result<Option<StatusCode>, S3Error> {
    let parse = |text: &str| text.parse::<StatusCode>().ok().filter(|status| fits(status.as_u16()));
    let status = parent.child(name)?.map(|child| child.value(&format!("a status {which}"), parse));
    status.transpose().map_err(|error| unusable(error.message.into_owned()))
}

fn invalid(message: impl Into<String>) -> S3Error {
    S3Error::message(ErrorCode::InvalidArgument, message.into())
}

fn unusable(message: String) -> S3Error {
    S3Error::message(ErrorCode::InvalidRequest, message)
}
