//! Where static websites are served.

use super::addresses::listen;
use super::{SettingsError, SettingsSource, invalid};

/// Where static websites are served.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct WebsiteSettings {
    /// In lower case.
    pub(crate) domains: Vec<String>,
    /// None: they are only on the port of S3.
    pub(crate) address: Option<String>,
}

impl WebsiteSettings {
    pub(super) fn complete(given: &SettingsSource) -> Result<WebsiteSettings, SettingsError> {
        let domains = given.website_domain.iter().filter(|domain| !domain.is_empty());
        let domains: Vec<_> = domains.map(|domain| domain.to_ascii_lowercase()).collect();
        let is_label =
            |label: &str| !label.is_empty() && label.bytes().all(|b| b.is_ascii_alphanumeric() || b == b'-');
        for domain in &domains {
            if !domain.split('.').all(is_label) {
                let why = format_args!(
                    "{domain:?} is not a domain such as web.example.net, without a protocol or a port"
                );
                return Err(invalid("website_domain", why));
            }
            if given.domain.iter().any(|other| other.eq_ignore_ascii_case(domain)) {
                let why = format_args!("{domain} is also the domain of S3; give websites one of their own");
                return Err(invalid("website_domain", why));
            }
        }
        let address = given.website_address.as_deref().filter(|text| !text.is_empty());
        Ok(WebsiteSettings {
            domains,
            address: address.map(|text| listen("website_address", text)).transpose()?,
        })
    }
}
