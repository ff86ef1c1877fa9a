//! Calls of IAM and STS, which are forms posted to `/`.

use crate::{Client, Error, Fields as _, Method, Request};
use esker_s3::auth::Service;
use esker_s3::encoding::encode;
use esker_s3::xml::Element;

/// How the names of calls begin that change nothing, only issue temporary keys, or are idempotent.
const REPEATABLE: [&str; 5] = ["Get", "List", "Simulate", "AssumeRole", "ImportAccessKey"];

impl Client {
    /// Makes a call of IAM, and returns its result element; an empty one if the call has no output.
    pub async fn iam(&self, action: &str, parameters: &[(&str, &str)]) -> Result<Element, Error> {
        self.form(Service::Iam, "2010-05-08", action, parameters).await
    }

    /// Makes a call of STS, and returns its result element.
    pub async fn sts(&self, action: &str, parameters: &[(&str, &str)]) -> Result<Element, Error> {
        self.form(Service::Sts, "2011-06-15", action, parameters).await
    }

    /// The members of the element `list` on all pages of a call of IAM. IAM's quotas bound their number.
    pub async fn iam_list(
        &self,
        action: &str,
        parameters: &[(&str, &str)],
        list: &str,
    ) -> Result<Vec<Element>, Error> {
        let (mut members, mut marker) = (Vec::new(), None::<String>);
        loop {
            let mut parameters = parameters.to_vec();
            parameters.push(("MaxItems", "1000"));
            parameters.extend(marker.as_deref().map(|marker| ("Marker", marker)));
            let page = self.iam(action, &parameters).await?;
            marker = page.optional("Marker");
            members.extend(page.into_child(list).children);
            if marker.is_none() {
                return Ok(members);
            }
        }
    }

    async fn form(
        &self,
        service: Service,
        version: &str,
        action: &str,
        parameters: &[(&str, &str)],
    ) -> Result<Element, Error> {
        let mut form = format!("Action={action}&Version={version}");
        for (name, value) in parameters {
            form += &format!("&{}={}", encode(name), encode(value));
        }
        let mut request = Request::new(Method::POST, "/")
            .header("content-type", "application/x-www-form-urlencoded; charset=utf-8")
            .body(form);
        request.service = service;
        if REPEATABLE.iter().any(|verb| action.starts_with(verb)) {
            request = request.repeatable();
        }
        Ok(self.xml(request, &format!("{action}Response")).await?.into_child(&format!("{action}Result")))
    }
}
