//! The parsers of forms and cookies, without a console around them, for the fuzzer.

use crate::context::Params;
use crate::pages::read_lifecycle_rule;
use crate::pages::sign_in::local_page;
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
        Some((flow.bearer(token, settings)?, local_page(&flow.next).to_owned()))
    }
}
