//! The parsers of forms and cookies, without a console around them, for the fuzzer.

use crate::context::Params;
use crate::pages::sign_in::local_page;
use crate::pages::{self, read_lifecycle_rule};
use crate::security::{Cookies, Flow, Purpose, Session};
use crate::settings::SingleSignOn;
use esker_gateway::{KeyHolder, Scheme};
use esker_s3::lifecycle::Rule;
use esker_types::{ClusterId, Timestamp};
use hyper::http::HeaderMap;

/// What pages read from a form.
#[derive(Debug, PartialEq, Eq)]
pub struct FormInput {
    /// The page to return to after signing in.
    pub next: String,
    /// The document for its tags.
    pub tagging: String,
    /// Its lifecycle rule, if it describes one.
    pub rule: Option<Rule>,
}

impl FormInput {
    /// None if the request would be refused.
    pub fn parse(query: &str, form: &[u8]) -> Option<FormInput> {
        let params = Params::parse(query, form).ok()?;
        Some(FormInput {
            next: local_page(params.text("next")).to_owned(),
            tagging: params.tagging(),
            rule: read_lifecycle_rule(&params, None).ok(),
        })
    }
}

/// What the pages of buckets, objects, snapshots and users read from a form. Each is none if its page would refuse the form.
#[derive(Debug)]
pub struct SettingsInput {
    /// The document for a bucket's Object Lock.
    pub lock: Option<String>,
    /// The document for its encryption.
    pub encryption: Option<String>,
    /// The document for its website.
    pub website: Option<String>,
    /// The document for its quota.
    pub quota: Option<String>,
    /// The prefix to publish.
    pub public_prefix: Option<String>,
    /// The document for a version's retention.
    pub retention: Option<String>,
    /// The document for its legal hold.
    pub legal_hold: Option<String>,
    /// How long a shared link lasts.
    pub link_seconds: Option<u64>,
    /// How long a snapshot is kept.
    pub keep_seconds: Option<String>,
    /// The selected keys.
    pub keys: Option<Vec<String>>,
    /// The action and the resource of a permission to check.
    pub permission: Option<(String, String)>,
    /// Where the list of users continues.
    pub marker: String,
}

impl SettingsInput {
    /// None if the request would be refused.
    pub fn parse(form: &str) -> Option<SettingsInput> {
        let params = &Params::parse("", form.as_bytes()).ok()?;
        Some(SettingsInput {
            lock: pages::lock_document(params).ok(),
            encryption: pages::encryption_document(params, None).ok(),
            website: pages::website_document(params, None).ok(),
            quota: pages::quota_document(params).ok().flatten(),
            public_prefix: pages::public_prefix(params).ok(),
            retention: pages::property_document(params, "retention").ok(),
            legal_hold: pages::property_document(params, "legal-hold").ok(),
            link_seconds: pages::link_seconds(params).ok(),
            keep_seconds: pages::read_days(params, "keep").ok().flatten(),
            keys: params.decoded("keys").ok(),
            permission: pages::action_and_resource(params).ok(),
            marker: pages::marker_before(params.text("from")),
        })
    }
}

/// The headers of a request to a cluster's console, over plain HTTP.
#[derive(Clone, Copy)]
pub struct CookieInput<'a>(pub ClusterId, pub &'a HeaderMap);

impl CookieInput<'_> {
    /// The access key of the session, if the holder's secret opens it.
    pub fn session(self, holder: KeyHolder, now: Timestamp) -> Option<String> {
        let cookie = Cookies::new(self.0, Scheme::Http).session(self.1)?;
        Some(Session::resume(cookie, holder, now)?.key.access_key)
    }

    /// The name of the bearer and the page to return to, if the provider's answer finishes the sign-in.
    pub fn sign_in(self, state: &str, token: &str, settings: &SingleSignOn) -> Option<(String, String)> {
        let flow = Flow::resume(Cookies::new(self.0, Scheme::Http).find(Purpose::Flow, self.1)?, state)?;
        let redeemed = esker_gateway::Redeemed { id_token: token.to_owned(), user_info: None };
        Some((flow.bearer(&redeemed, settings)?, local_page(&flow.next).to_owned()))
    }
}
