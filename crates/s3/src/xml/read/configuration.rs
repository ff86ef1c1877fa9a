//! `CreateBucketConfiguration` and `VersioningConfiguration`.

use crate::auth::Regions;
use crate::error::{ErrorCode, S3Error};
use crate::tags::TagSet;
use crate::xml::read::tagging::bucket_tags;
use crate::xml::tree::Element;
use esker_types::{MfaDelete, VersioningState};

/// Reads the body of CreateBucket, which may be empty, and checks its location against the server's regions
/// (s3-rules 30). What it says of the new bucket are its tags.
///
/// # Errors
/// `MalformedXML`, `IllegalLocationConstraintException`, `NotImplemented` for directory buckets; those of tags.
pub fn create_bucket_configuration<'r>(
    body: &[u8],
    regions: impl Into<Regions<'r>>,
) -> Result<TagSet, S3Error> {
    if body.trim_ascii().is_empty() {
        return Ok(TagSet::default());
    }
    let root = Element::parse(body, "CreateBucketConfiguration")?;
    for name in ["Location", "Bucket"] {
        let Some(child) = root.child(name)? else { continue };
        if !child.children.is_empty() {
            return Err(S3Error::not_implemented(&format!("CreateBucketConfiguration/{name}")));
        }
        child.only(&[])?;
    }
    root.only(&["LocationConstraint", "Location", "Bucket", "Tags"])?;
    let location = root.child_text("LocationConstraint")?.unwrap_or_default().trim();
    // S3's old name of the region.
    let location = if location == "EU" { "eu-west-1" } else { location };
    if location.is_empty() || Regions::accepts(regions.into(), location) {
        return root.child("Tags")?.map_or_else(|| Ok(TagSet::default()), bucket_tags);
    }
    let message = format!(
        "The {location} location constraint is incompatible for the region specific endpoint this request was \
         sent to. Leave LocationConstraint out, or start the server with --any-region true."
    );
    Err(S3Error::message(ErrorCode::IllegalLocationConstraint, message)
        .with_extra("LocationConstraint", location))
}

/// The region that the body of CreateBucket asks for, whether or not the rest is in order.
pub fn location_constraint(body: &[u8]) -> Option<String> {
    let root = Element::parse(body, "CreateBucketConfiguration").ok()?;
    Some(root.child_text("LocationConstraint").ok()??.trim().to_owned())
}

/// Reads the body of PutBucketVersioning: never `Unversioned` (s3-rules 22), and MFA delete if it says something about that
/// (object-api 16).
///
/// # Errors
/// `MalformedXML` for a bad `Status` or `MfaDelete`, `IllegalVersioningConfigurationException` for no `Status`,
/// `MissingRequestBodyError`.
pub fn versioning_configuration(body: &[u8]) -> Result<(VersioningState, Option<MfaDelete>), S3Error> {
    if body.trim_ascii().is_empty() {
        return Err(ErrorCode::MissingRequestBody.into());
    }
    let root = Element::parse(body, "VersioningConfiguration")?;
    root.only(&["Status", "MfaDelete"])?;
    let mfa_states = [("Enabled", MfaDelete::Enabled), ("Disabled", MfaDelete::Disabled)];
    let mfa_delete = root.child("MfaDelete")?.map(|state| state.choice(&mfa_states)).transpose()?;
    let states = [("Enabled", VersioningState::Enabled), ("Suspended", VersioningState::Suspended)];
    match root.child("Status")? {
        Some(status) => Ok((status.choice(&states)?, mfa_delete)),
        None => Err(S3Error::message(
            ErrorCode::IllegalVersioningConfiguration,
            "The Versioning element must be specified",
        )),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn create(body: &str) -> Result<(), ErrorCode> {
        create_bucket_configuration(body.as_bytes(), "eu-west-1").map(drop).map_err(|error| error.code)
    }

    // s3-rules 30
    #[test]
    fn only_the_servers_own_location_is_accepted() {
        let location = |text: &str| {
            create(&format!(
                "<CreateBucketConfiguration xmlns=\"http://s3.amazonaws.com/doc/2006-03-01/\">\
                 <LocationConstraint>{text}</LocationConstraint></CreateBucketConfiguration>"
            ))
        };
        assert_eq!(create(""), Ok(()));
        assert_eq!(create("<CreateBucketConfiguration/>"), Ok(()));
        assert_eq!(location(""), Ok(()));
        assert_eq!(location("eu-west-1"), Ok(()));
        assert_eq!(location("EU"), Ok(()));
        assert_eq!(location("us-east-1"), Err(ErrorCode::IllegalLocationConstraint));
        assert_eq!(
            create("<CreateBucketConfiguration><X/></CreateBucketConfiguration>"),
            Err(ErrorCode::MalformedXml)
        );
        assert_eq!(create("<LocationConstraint/>"), Err(ErrorCode::MalformedXml));
        let tags = |tag: &str| {
            let body = format!("<CreateBucketConfiguration><Tags>{tag}</Tags></CreateBucketConfiguration>");
            let tags = create_bucket_configuration(body.as_bytes(), "eu-west-1");
            tags.map(|tags| tags.to_string()).map_err(|error| error.code)
        };
        // object-api 11
        assert_eq!(tags("<Tag><Key>a</Key><Value>b</Value></Tag>").as_deref(), Ok("a=b"));
        assert_eq!(tags("<Tag/>"), Err(ErrorCode::MalformedXml));
    }

    // s3-rules 22; object-api 16
    #[test]
    fn versioning_is_enabled_or_suspended() {
        let read = |content: &str| {
            let body = format!("<VersioningConfiguration>{content}</VersioningConfiguration>");
            versioning_configuration(body.as_bytes()).map_err(|error| error.code)
        };
        assert_eq!(read("<Status>Enabled</Status>"), Ok((VersioningState::Enabled, None)));
        assert_eq!(
            read("<Status>Suspended</Status><MfaDelete>Disabled</MfaDelete>"),
            Ok((VersioningState::Suspended, Some(MfaDelete::Disabled)))
        );
        assert_eq!(read("<Status>enabled</Status>"), Err(ErrorCode::MalformedXml));
        assert_eq!(read("<Status/>"), Err(ErrorCode::MalformedXml));
        assert_eq!(read("<Status>Enabled</Status><Status>Enabled</Status>"), Err(ErrorCode::MalformedXml));
        assert_eq!(read(""), Err(ErrorCode::IllegalVersioningConfiguration));
        assert_eq!(
            read("<Status>Enabled</Status><MfaDelete>Enabled</MfaDelete>"),
            Ok((VersioningState::Enabled, Some(MfaDelete::Enabled)))
        );
        assert_eq!(read("<Status>Enabled</Status><MfaDelete>On</MfaDelete>"), Err(ErrorCode::MalformedXml));
        assert_eq!(read("<Other/>"), Err(ErrorCode::MalformedXml));
        assert_eq!(versioning_configuration(b"").map_err(|e| e.code), Err(ErrorCode::MissingRequestBody));
    }
}
