//! The requests of `esker batch`.

use crate::Error;
use esker_client::{Client, Fields as _, Method, Policy, Request};
use esker_s3::batch::JOBS;
use esker_s3::encoding::encode;
use esker_s3::xml::Element;
use std::time::Duration;

/// Long enough to upload a manifest.
const TIMEOUT: Duration = Duration::from_secs(60);

/// The jobs of the account whose keys sign.
pub(super) struct Control {
    pub(super) client: Client,
    pub(super) account: String,
}

impl Control {
    pub(super) async fn connect(client: &Client) -> Result<Control, Error> {
        let client =
            client.clone().with_policy(Policy { idle: TIMEOUT, total: TIMEOUT, ..Policy::INTERACTIVE });
        let account = client.sts("GetCallerIdentity", &[]).await?.field("Account").to_owned();
        Ok(Control { client, account })
    }

    /// A request of S3 Control, for a path below that of the jobs.
    pub(super) fn request(&self, method: Method, path: &str) -> Request {
        Request::new(method, format!("{JOBS}{path}")).header("x-amz-account-id", &self.account)
    }

    pub(super) async fn describe(&self, job: &str) -> Result<Element, Error> {
        let request = self.request(Method::GET, &format!("/{}", encode(job)));
        self.client
            .xml(request, "DescribeJobResult")
            .await?
            .children
            .pop()
            .ok_or_else(|| Error::unreadable("no job"))
    }

    pub(super) async fn etag(&self, bucket: &str, key: &str) -> Result<String, Error> {
        let request = Request::object(Method::GET, bucket, key)
            .flag("attributes")
            .header("x-amz-object-attributes", "ETag");
        Ok(self.client.xml(request, "GetObjectAttributesResponse").await?.field("ETag").to_owned())
    }
}
