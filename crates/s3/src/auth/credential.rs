//! `Credential`: who signed, and the scope that the signing key is good for.

use super::Regions;
use crate::error::{ErrorCode, S3Error};
use crate::times::amz_date;
use http::{HeaderName, HeaderValue};
use std::fmt;

/// The header that names the region of a bucket.
const BUCKET_REGION: HeaderName = HeaderName::from_static("x-amz-bucket-region");

/// A service whose requests are signed for it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub enum Service {
    /// Buckets and objects.
    #[default]
    S3,
    /// Users, groups, roles, policies and access keys.
    Iam,
    /// Temporary access keys.
    Sts,
    /// Built-in queues.
    Sqs,
}

impl Service {
    /// All of them.
    pub const ALL: [Service; 4] = [Service::S3, Service::Iam, Service::Sts, Service::Sqs];

    /// The name in credentials.
    pub const fn name(self) -> &'static str {
        match self {
            Service::S3 => "s3",
            Service::Iam => "iam",
            Service::Sts => "sts",
            Service::Sqs => "sqs",
        }
    }
}

/// What a signing key is good for: one day, one region, one service.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct CredentialScope {
    /// The day, `YYYYMMDD`.
    pub date: String,
    /// The region.
    pub region: String,
    /// The service.
    pub service: Service,
}

impl CredentialScope {
    /// The scope of requests to S3.
    pub fn new(date: impl Into<String>, region: impl Into<String>) -> CredentialScope {
        CredentialScope { date: date.into(), region: region.into(), service: Service::S3 }
    }

    /// Its text, in pieces.
    pub(super) fn parts(&self) -> [&str; 6] {
        [self.date.as_str(), "/", &self.region, "/", self.service.name(), "/aws4_request"]
    }
}

impl fmt::Display for CredentialScope {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.parts().iter().try_for_each(|part| f.write_str(part))
    }
}

/// Where a credential stands, which decides how its errors read.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Place {
    /// In the `Authorization` header.
    Header,
    /// In the query.
    Query,
}

impl Place {
    /// The error for signature data that is wrong in this place.
    pub(super) fn malformed(self, what: &str) -> S3Error {
        match self {
            Place::Header => S3Error::message(
                ErrorCode::AuthorizationHeaderMalformed,
                format!("The authorization header is malformed; {what}"),
            ),
            Place::Query => S3Error::message(
                ErrorCode::AuthorizationQueryParametersError,
                format!("Error parsing the X-Amz-Credential parameter; {what}"),
            ),
        }
    }

    /// Parses `ACCESS_KEY/DATE/REGION/SERVICE/aws4_request`, for one of these services. An access key may contain slashes.
    pub(super) fn parse_credential(
        self,
        text: &str,
        services: &[Service],
    ) -> Result<(String, CredentialScope), S3Error> {
        let malformed = || {
            self.malformed(
                "the Credential is mal-formed; expecting \"<YOUR-AKID>/YYYYMMDD/REGION/SERVICE/aws4_request\".",
            )
        };
        let mut fields = text.rsplitn(5, '/');
        let [Some(terminal), Some(service), Some(region), Some(date), Some(access_key)] =
            [(); 5].map(|()| fields.next())
        else {
            return Err(malformed());
        };
        if terminal != "aws4_request" {
            let what = format!("incorrect terminal \"{terminal}\". This endpoint uses \"aws4_request\".");
            return Err(self.malformed(&what));
        }
        let Some(service) = services.iter().copied().find(|known| known.name() == service) else {
            let expected = services.first().copied().unwrap_or_default().name();
            let what = format!("incorrect service \"{service}\". This endpoint belongs to \"{expected}\".");
            return Err(self.malformed(&what));
        };
        let is_date = date.len() == 8 && date.bytes().all(|b| b.is_ascii_digit());
        if !is_date || access_key.is_empty() {
            return Err(malformed());
        }
        let scope = CredentialScope { date: date.to_owned(), region: region.to_owned(), service };
        Ok((access_key.to_owned(), scope))
    }

    /// Checks a scope against the request's time and the regions that are accepted.
    pub(super) fn check_scope(
        self,
        scope: &CredentialScope,
        time: u64,
        regions: Regions<'_>,
    ) -> Result<(), S3Error> {
        // DuckDB and libcloud sign for an empty region unless they are given one.
        if !scope.region.is_empty() && !regions.accepts(&scope.region) {
            // s3-rules 35: clients retry with the region that the error names.
            let expected = regions.own();
            let what = format!(
                "the region '{}' is wrong; expecting '{expected}'. Set that in the client, or start the server with --any-region true.",
                scope.region
            );
            let error = self.malformed(&what).with_extra("Region", expected);
            // The reply to a HEAD has no body that could say it.
            return Err(match HeaderValue::try_from(expected) {
                Ok(region) => error.with_header(BUCKET_REGION, region),
                Err(_) => error,
            });
        }
        let sent = amz_date(time);
        let sent = sent.as_str();
        if !sent.starts_with(&scope.date) {
            let what = format!(
                "Invalid credential date \"{}\". This date is not the same as X-Amz-Date: \"{}\".",
                scope.date,
                &sent[..8]
            );
            return Err(self.malformed(&what));
        }
        Ok(())
    }
}
