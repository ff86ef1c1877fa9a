//! What a page knows of its request.

use crate::console::Console;
use crate::failure::{Failure, Result};
use crate::security::{self, Session};
use crate::settings::{PublicUrl, S3Address};
use crate::store::Store;
use crate::url::Url;
use crate::view;
use esker_gateway::Rights;
use esker_s3::encoding::{Plus, decode};
use esker_s3::printable::printable;
use esker_s3::request::query::Query;
use esker_s3::xml::Writer;
use esker_types::{BucketName, Timestamp};
use http_body_util::{BodyExt as _, Limited};
use hyper::body::Incoming;
use hyper::http::request::Parts;
use maud::{Html, html};
use std::time::Duration;

/// How long a form may take to arrive.
const FORM_TIMEOUT: Duration = Duration::from_secs(30);

/// A request of somebody who is signed in.
pub(crate) struct Context<'a> {
    pub(crate) console: &'a Console,
    pub(crate) head: &'a Parts,
    pub(crate) session: &'a Session,
    pub(crate) store: Store,
    pub(crate) rights: Rights,
    pub(crate) params: Params,
    pub(crate) token: String,
    pub(crate) now: Timestamp,
}

impl Context<'_> {
    /// A form that posts a change.
    pub(crate) fn form(&self, action: &Url, content: &Html) -> Html {
        html! { form method="post" action=(action) { input type="hidden" name="token" value=(self.token); (content) } }
    }

    /// Where clients reach S3.
    pub(crate) fn s3_url(&self) -> Result<PublicUrl> {
        match &self.console.settings.s3_address {
            S3Address::Public(url) => Ok(url.clone()),
            S3Address::SameHost(scheme, port) => {
                let own = security::host(self.head)
                    .ok_or_else(|| Failure::invalid("The request names no host."))?;
                Ok(PublicUrl::new(*scheme, own.host(), Some(*port)))
            }
        }
    }

    /// A form that is a single button.
    pub(crate) fn button(&self, action: &Url, label: &str) -> Html {
        self.form(action, &html! { button { (label) } })
    }

    /// A form about one entry of a list. It is a card and no dialog, since a list can have a thousand.
    pub(crate) fn question(&self, title: &str, back: &Url, action: &Url, fields: &Html) -> Html {
        let cancel = html! { a.button href=(back) { "Cancel" } };
        view::card(
            title,
            cancel,
            &html! { div.body { (self.form(action, &html! { div.stack { (fields) } })) } },
        )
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
        Params::parse(head.uri.query().unwrap_or_default(), &form.to_bytes())
    }

    pub(crate) fn parse(query: &str, form: &[u8]) -> Result<Params> {
        Ok(Params(Query::parse(&format!("{query}&{}", String::from_utf8_lossy(form)))?))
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

    /// Values that the form carries percent-encoded, because browsers rewrite the line breaks in a field.
    pub(crate) fn decoded(&self, name: &str) -> Result<Vec<String>> {
        let values = self
            .all(name)
            .into_iter()
            .map(|text| decode(text, Plus::Literal).ok().filter(|text| !text.is_empty()));
        values.collect::<Option<_>>().ok_or_else(|| Failure::invalid("A name in the form is not valid."))
    }

    /// A whole number of at least 1, unless the field is empty.
    pub(crate) fn number(&self, name: &str) -> Result<Option<u32>> {
        let parse = |text: &str| {
            let number = text.trim().parse().ok().filter(|number| *number > 0);
            number.ok_or_else(|| Failure::invalid(format!("“{text}” is not a whole number above 0.")))
        };
        self.get(name).map(parse).transpose()
    }

    /// The seconds of a number and its unit, unless the number is empty.
    pub(crate) fn period(&self, name: &str) -> Result<Option<u32>> {
        let unit = self.text(&format!("{name}-unit")).parse::<u32>().ok();
        let parse = |text: &str| {
            let seconds = text.trim().parse::<u32>().ok().and_then(|number| number.checked_mul(unit?));
            seconds.ok_or_else(|| {
                Failure::invalid(format!(
                    "“{text}” is not a period. Enter a whole number, of up to 100 years."
                ))
            })
        };
        self.get(name).map(parse).transpose()
    }

    /// The document for the form's tags.
    pub(crate) fn tagging(&self) -> String {
        let tags = self.all("tag").into_iter().zip(self.all("value")).filter(|(name, _)| !name.is_empty());
        Writer::document("Tagging", None, |w| {
            w.element("TagSet", |w| {
                for (name, value) in tags {
                    w.element("Tag", |w| {
                        w.text("Key", name);
                        w.text("Value", value);
                    });
                }
            });
        })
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

    /// Checks that the name of what is about to be destroyed was typed, as the page shows it.
    pub(crate) fn confirm(&self, name: &str) -> Result<()> {
        let name = printable(name);
        match self.0.get("confirm") == Some(&*name) {
            true => Ok(()),
            false => Err(Failure::invalid(format!("Nothing was changed. Type “{name}” to confirm."))),
        }
    }
}
