//! Who may use a bucket: `AccessControlPolicy`, `OwnershipControls`, `PublicAccessBlockConfiguration`.

use crate::error::{ErrorCode, S3Error};
use crate::request::{AclGrant, AclGrantee};
use crate::xml::results::PublicAccessBlockConfiguration;
use crate::xml::tree::Element;

const PERMISSIONS: [&str; 5] = ["FULL_CONTROL", "READ", "READ_ACP", "WRITE", "WRITE_ACP"];

/// Reads the body of PutBucketAcl and PutObjectAcl.
///
/// # Errors
/// `MalformedACLError`
pub fn access_control_policy(body: &[u8]) -> Result<Vec<AclGrant>, S3Error> {
    let read = || -> Result<Vec<AclGrant>, S3Error> {
        let root = Element::parse(body, "AccessControlPolicy")?;
        root.only(&["Owner", "AccessControlList"])?;
        if let Some(owner) = root.child("Owner")? {
            owner.only(&["ID", "DisplayName"])?;
            owner.child_text("ID")?;
            owner.child_text("DisplayName")?;
        }
        let list = root.required("AccessControlList")?;
        list.only(&["Grant"])?;
        list.children.iter().map(grant).collect()
    };
    read().map_err(|error| S3Error { code: ErrorCode::MalformedAcl, ..error })
}

fn grant(grant: &Element) -> Result<AclGrant, S3Error> {
    grant.only(&["Grantee", "Permission"])?;
    let grantee = grant.required("Grantee")?;
    grantee.only(&["ID", "DisplayName", "EmailAddress", "URI"])?;
    grantee.child_text("DisplayName")?;
    let named = |name| Ok::<_, S3Error>(grantee.child_text(name)?.map(|text| text.trim().to_owned()));
    let grantee = match (named("ID")?, named("URI")?, named("EmailAddress")?) {
        (Some(id), None, None) => AclGrantee::Id(id),
        (None, Some(uri), None) => AclGrantee::Uri(uri),
        (None, None, Some(address)) => AclGrantee::Email(address),
        _ => return Err(grantee.invalid("needs exactly one of <ID>, <URI> and <EmailAddress>")),
    };
    let permission = grant.required("Permission")?.one_of(&PERMISSIONS)?;
    Ok(AclGrant { grantee, permission: permission.to_owned() })
}

/// Reads the body of PutBucketOwnershipControls: the name of the one that is to be in force.
///
/// # Errors
/// `MalformedXML`
pub fn ownership_controls(body: &[u8]) -> Result<String, S3Error> {
    let root = Element::parse(body, "OwnershipControls")?;
    root.only(&["Rule"])?;
    let rule = root.required("Rule")?;
    rule.only(&["ObjectOwnership"])?;
    Ok(rule.required_text("ObjectOwnership")?.trim().to_owned())
}

/// Reads the body of PutPublicAccessBlock. What it leaves out is off.
///
/// # Errors
/// `MalformedXML`
pub fn public_access_block(body: &[u8]) -> Result<PublicAccessBlockConfiguration, S3Error> {
    let root = Element::parse(body, "PublicAccessBlockConfiguration")?;
    root.only(&["BlockPublicAcls", "IgnorePublicAcls", "BlockPublicPolicy", "RestrictPublicBuckets"])?;
    let states = [("true", true), ("false", false), ("TRUE", true), ("FALSE", false)];
    let is_on = |name| root.child(name)?.map_or(Ok(false), |state| state.choice(&states));
    Ok(PublicAccessBlockConfiguration {
        block_public_acls: is_on("BlockPublicAcls")?,
        ignore_public_acls: is_on("IgnorePublicAcls")?,
        block_public_policy: is_on("BlockPublicPolicy")?,
        restrict_public_buckets: is_on("RestrictPublicBuckets")?,
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::xml::results::Owner;
    use crate::xml::write::{self, ShownGrantee};

    // access 40
    #[test]
    fn a_list_names_accounts_and_others() {
        let grant = |grantee: &str, permission: &str| {
            format!("<Grant><Grantee>{grantee}</Grantee><Permission>{permission}</Permission></Grant>")
        };
        let read = |grants: &str| {
            let body = format!(
                "<AccessControlPolicy><AccessControlList>{grants}</AccessControlList></AccessControlPolicy>"
            );
            access_control_policy(body.as_bytes()).map_err(|error| error.code)
        };
        let grants = grant("<ID>a</ID><DisplayName>b</DisplayName>", "READ")
            + &grant("<URI>http://g</URI>", "WRITE")
            + &grant("<EmailAddress>a@b</EmailAddress>", "READ_ACP");
        let line = |grantee, permission: &str| AclGrant { grantee, permission: permission.to_owned() };
        let lines = vec![
            line(AclGrantee::Id("a".to_owned()), "READ"),
            line(AclGrantee::Uri("http://g".to_owned()), "WRITE"),
            line(AclGrantee::Email("a@b".to_owned()), "READ_ACP"),
        ];
        assert_eq!(read(&grants), Ok(lines));
        for (grantee, permission) in
            [("<ID>a</ID>", "read"), ("", "READ"), ("<ID>a</ID><URI>b</URI>", "READ")]
        {
            assert_eq!(read(&grant(grantee, permission)), Err(ErrorCode::MalformedAcl), "{grantee}");
        }
        assert_eq!(
            access_control_policy(b"<AccessControlPolicy/>").map_err(|e| e.code),
            Err(ErrorCode::MalformedAcl)
        );
        // What is shown can be put again.
        let owner = Owner { id: "a".to_owned(), display_name: "root".to_owned() };
        let shown = [
            (ShownGrantee::Account(owner.clone()), "FULL_CONTROL"),
            (ShownGrantee::Group("http://g"), "WRITE"),
        ];
        let again = access_control_policy(write::access_control_list(&owner, &shown).as_bytes());
        let full = line(AclGrantee::Id("a".to_owned()), "FULL_CONTROL");
        assert_eq!(again, Ok(vec![full, line(AclGrantee::Uri("http://g".to_owned()), "WRITE")]));
    }

    // access 44, object-api 3
    #[test]
    fn what_a_block_leaves_out_is_off() {
        let read = |content: &str| {
            let body = format!("<PublicAccessBlockConfiguration>{content}</PublicAccessBlockConfiguration>");
            public_access_block(body.as_bytes()).map_err(|error| error.code)
        };
        let block = read("<BlockPublicPolicy>true</BlockPublicPolicy>").expect("valid");
        assert!(block.block_public_policy && !block.block_public_acls);
        assert_eq!(public_access_block(block.to_xml().as_bytes()), Ok(block));
        for malformed in ["<BlockPublicPolicy>yes</BlockPublicPolicy>", "<Other/>"] {
            assert_eq!(read(malformed), Err(ErrorCode::MalformedXml), "{malformed}");
        }
    }

    #[test]
    fn ownership_is_one_rule() {
        let xml = write::ownership_controls("ObjectWriter");
        assert_eq!(ownership_controls(xml.as_bytes()).as_deref(), Ok("ObjectWriter"));
        for malformed in ["", "<Rule/>", "<Rule><ObjectOwnership/></Rule><Rule><ObjectOwnership/></Rule>"] {
            let body = format!("<OwnershipControls>{malformed}</OwnershipControls>");
            let code = ownership_controls(body.as_bytes()).map_err(|error| error.code);
            assert_eq!(code, Err(ErrorCode::MalformedXml), "{malformed}");
        }
    }
}
