//! Access control lists as clients give them: by a name, or line by line in headers. In bodies they are XML, see
//! `xml::read::access_control_policy`.

use crate::error::{ErrorCode, S3Error};
use crate::request::headers::{header_text, header_trimmed};
use http::HeaderMap;

/// The access control list that a request's headers give.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum AclHeaders {
    /// `x-amz-acl` names it.
    Canned(String),
    /// `x-amz-grant-…` list it.
    Grants(Vec<AclGrant>),
}

/// One line of an access control list.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AclGrant {
    /// Who gets it.
    pub grantee: AclGrantee,
    /// What it allows, such as `FULL_CONTROL`.
    pub permission: String,
}

/// Who gets a grant, as clients say it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum AclGrantee {
    /// The account with this canonical id.
    Id(String),
    /// The account with this address.
    Email(String),
    /// The group with this address.
    Uri(String),
}

const GRANTS: &str = "x-amz-grant-";
/// The headers and what they allow.
const PERMISSIONS: [(&str, &str); 5] = [
    ("x-amz-grant-full-control", "FULL_CONTROL"),
    ("x-amz-grant-read", "READ"),
    ("x-amz-grant-read-acp", "READ_ACP"),
    ("x-amz-grant-write", "WRITE"),
    ("x-amz-grant-write-acp", "WRITE_ACP"),
];

impl AclHeaders {
    /// Reads the headers; `None` if they give no list.
    ///
    /// # Errors
    /// `InvalidRequest` for both kinds of them (access 37), `InvalidArgument` for grants that can't be read.
    pub(super) fn parse(headers: &HeaderMap) -> Result<Option<AclHeaders>, S3Error> {
        let canned = header_trimmed(headers, "x-amz-acl").filter(|name| !name.is_empty());
        let mut grants = Vec::new();
        for name in headers.keys().map(http::HeaderName::as_str).filter(|name| name.starts_with(GRANTS)) {
            let known = PERMISSIONS.iter().find(|(known, _)| *known == name);
            let (header, permission) = known.ok_or_else(|| {
                S3Error::invalid_argument(GRANTS, name, format!("There is no such permission: {name}"))
            })?;
            let text = header_text(headers, header).unwrap_or_default();
            for grantee in grantees(header, &text)? {
                grants.push(AclGrant { grantee, permission: (*permission).to_owned() });
            }
        }
        match (canned, grants.is_empty()) {
            (Some(_), false) => Err(S3Error::message(
                ErrorCode::InvalidRequest,
                "Specifying both Canned ACLs and Header Grants is not allowed",
            )
            .naming("x-amz-acl")),
            (Some(name), true) => Ok(Some(AclHeaders::Canned(name))),
            (None, false) => Ok(Some(AclHeaders::Grants(grants))),
            (None, true) => Ok(None),
        }
    }
}

/// Reads `id="…", uri="…"`, also without quotes (access 41).
fn grantees(header: &'static str, text: &str) -> Result<Vec<AclGrantee>, S3Error> {
    let grantee = |entry: &str| {
        let (kind, name) = entry.split_once('=')?;
        let name = name.trim_ascii();
        let name = name.strip_prefix('"').and_then(|name| name.strip_suffix('"')).unwrap_or(name).to_owned();
        match kind.trim_ascii().to_ascii_lowercase().as_str() {
            _ if name.is_empty() => None,
            "id" => Some(AclGrantee::Id(name)),
            "emailaddress" => Some(AclGrantee::Email(name)),
            "uri" => Some(AclGrantee::Uri(name)),
            _ => None,
        }
    };
    let entries = text.split(',').filter(|entry| !entry.trim_ascii().is_empty());
    let read: Option<Vec<AclGrantee>> = entries.map(grantee).collect();
    read.ok_or_else(|| {
        S3Error::invalid_argument(header, text, "Grantees are given as id=, uri= or emailAddress=")
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use http::{HeaderName, HeaderValue};

    fn read(pairs: &[(&'static str, &'static str)]) -> Result<Option<AclHeaders>, ErrorCode> {
        let pair = |(name, value): &(&'static str, &'static str)| {
            (HeaderName::from_static(name), HeaderValue::from_static(value))
        };
        AclHeaders::parse(&pairs.iter().map(pair).collect()).map_err(|error| error.code)
    }

    // access 37, 41
    #[test]
    fn headers_name_grantees_in_three_ways() {
        let grants = read(&[
            ("x-amz-grant-read", "id=\"a\", uri=http://g,"),
            ("x-amz-grant-write-acp", "emailAddress=\"b@c\""),
        ]);
        let grant = |grantee, permission: &str| AclGrant { grantee, permission: permission.to_owned() };
        let Ok(Some(AclHeaders::Grants(mut grants))) = grants else { panic!("{grants:?}") };
        grants.sort_by(|a, b| a.permission.cmp(&b.permission));
        assert_eq!(
            grants,
            [
                grant(AclGrantee::Id("a".to_owned()), "READ"),
                grant(AclGrantee::Uri("http://g".to_owned()), "READ"),
                grant(AclGrantee::Email("b@c".to_owned()), "WRITE_ACP"),
            ]
        );
        assert_eq!(read(&[("x-amz-acl", "")]), Ok(None));
        assert_eq!(read(&[("x-amz-acl", "x")]), Ok(Some(AclHeaders::Canned("x".to_owned()))));
        let both = [("x-amz-acl", "private"), ("x-amz-grant-read", "id=a")];
        assert_eq!(read(&both), Err(ErrorCode::InvalidRequest));
        for wrong in ["a", "id=", "name=a", "id=a, b"] {
            assert_eq!(read(&[("x-amz-grant-read", wrong)]), Err(ErrorCode::InvalidArgument), "{wrong}");
        }
        assert_eq!(read(&[("x-amz-grant-delete", "id=a")]), Err(ErrorCode::InvalidArgument));
    }
}
