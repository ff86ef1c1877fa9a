//! Calls of IAM.

use super::{Call, Fields as _, Store};
use crate::failure::Result;
use crate::url::{Url, form_body};
use esker_s3::xml::Element;

impl Store {
    /// Makes a call, and returns its result element.
    pub(crate) async fn iam(&self, action: &str, parameters: &[(&str, &str)]) -> Result<Element> {
        let body = format!("Action={action}&Version=2010-05-08&{}", form_body(parameters)).into();
        let call = Call { body, ..Call::post(&Url::s3("")) }
            .header("content-type", "application/x-www-form-urlencoded");
        Ok(self.xml(call, &format!("{action}Response")).await?.into_child(&format!("{action}Result")))
    }

    /// All members of a list, whose length IAM's quotas bound.
    pub(crate) async fn iam_list(
        &self,
        action: &str,
        parameters: &[(&str, &str)],
        list: &str,
    ) -> Result<Vec<Element>> {
        let (mut members, mut marker) = (Vec::new(), None::<String>);
        loop {
            let mut parameters = parameters.to_vec();
            parameters.extend(marker.as_deref().map(|marker| ("Marker", marker)));
            let page = self.iam(action, &parameters).await?;
            marker = page.optional("Marker");
            members.extend(page.into_child(list).children);
            if marker.is_none() {
                return Ok(members);
            }
        }
    }
}
