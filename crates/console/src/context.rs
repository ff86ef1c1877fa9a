//! What a page knows of its request.

use crate::console::Console;
use crate::failure::{Failure, Result};
use crate::security::Session;
use crate::store::Store;
use crate::url::Url;
use esker_s3::request::query::Query;
use esker_types::{BucketName, Timestamp};
use http_body_util::{BodyExt as _, Limited};
use hyper::body::Incoming;
use hyper::http::request::Parts;
use maud::{Markup, html};
use std::time::Duration;

/// How long a form may take to arrive.
const FORM_TIMEOUT: Duration = Duration::from_secs(30);

/// A request of somebody who is signed in.
pub(crate) struct Context<'a> {
    pub(crate) console: &'a Console,
    pub(crate) head: &'a Parts,
    pub(crate) session: &'a Session,
    pub(crate) store: Store,
    pub(crate) params: Params,
    pub(crate) token: String,
    pub(crate) now: Timestamp,
}

impl Context<'_> {
    /// A form that posts a change.
    pub(crate) fn form(&self, action: &Url, content: &Markup) -> Markup {
        html! { form method="post" action=(action) { input type="hidden" name="token" value=(self.token); (content) } }
    }

    /// A form that is a single button.
    pub(crate) fn button(&self, action: &Url, label: &str) -> Markup {
        self.form(action, &html! { button { (label) } })
    }
}

/// The parameters of the query, followed by the fields of the form.
pub(crate) struct Params(Query);

impl Params {
    pub(crate) fn of_query(head: &Parts) -> Result<Params> {
        Ok(Params(Query::parse(head.uri.query().unwrap_or_default())?))
    }

    pub(crate) async fn read(head: &Parts, body: Incoming, bytes_max: usize) -> Result<Params> {
        let Ok(Ok(form)) = tokio::time::timeout(FORM_TIMEOUT, Limited::new(body, bytes_max).collect()).await
        else {
            return Err(Failure::invalid("The form is too large, or did not arrive in full."));
        };
        let query = head.uri.query().unwrap_or_default();
        Ok(Params(Query::parse(&format!("{query}&{}", String::from_utf8_lossy(&form.to_bytes())))?))
    }

    /// A value, unless it is missing or empty.
    pub(crate) fn get(&self, name: &str) -> Option<&str> {
        self.0.get(name).filter(|value| !value.is_empty())
    }

    pub(crate) fn text(&self, name: &str) -> &str {
        self.0.get(name).unwrap_or_default()
    }

    pub(crate) fn has(&self, name: &str) -> bool {
        self.0.has(name)
    }

    pub(crate) fn all(&self, name: &str) -> Vec<&str> {
        self.0.pairs().filter(|(own, _)| *own == name).map(|(_, value)| value).collect()
    }

    /// A value that must not be empty. An empty key, for one, would turn a request for an object into one for its bucket.
    pub(crate) fn required(&self, name: &str) -> Result<&str> {
        self.get(name).ok_or_else(|| Failure::invalid(format!("“{name}” is missing.")))
    }

    pub(crate) fn bucket(&self) -> Result<&str> {
        let name = self.required("bucket")?;
        BucketName::parse(name)
            .map_err(|rule| Failure::invalid(format!("“{name}” is not a valid name: {rule}.")))?;
        Ok(name)
    }

    /// Checks that the name of what is about to be destroyed was typed. Control characters can't be typed, and are left out.
    pub(crate) fn confirm(&self, name: &str) -> Result<()> {
        match self.0.get("confirm") == Some(name.replace(char::is_control, "").as_str()) {
            true => Ok(()),
            false => Err(Failure::invalid(format!("Nothing was deleted. Type “{name}” to confirm."))),
        }
    }
}
