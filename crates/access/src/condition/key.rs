//! What conditions and variables can ask about a request.

use crate::action::Action;
use crate::principal::Session;
use std::fmt;

macro_rules! keys {
    ($($given:ident { $($name:ident $text:literal)* })*) => {
        /// The names of condition keys. Those that end in `/` go on with the key of a tag.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
        pub enum KeyName {
            $($(#[doc = concat!("`", $text, "`")] $name,)*)*
            /// A key of another service or of an identity provider, such as `HOST/PATH:sub`.
            Foreign,
        }

        impl KeyName {
            /// All but `Foreign`.
            pub const ALL: &[KeyName] = &[$($(KeyName::$name,)*)*];

            const fn text(self) -> &'static str {
                match self { $($(KeyName::$name => $text,)*)* KeyName::Foreign => "" }
            }

            const fn given(self) -> Option<Given> {
                match self { $($(KeyName::$name => Some(Given::$given),)*)* KeyName::Foreign => None }
            }
        }
    };
}

/// Which requests can have a value for a key.
#[derive(Clone, Copy)]
enum Given {
    /// All: it describes the request, or who sent it.
    Always,
    /// Those of S3, IAM and STS that bring tags.
    WithTags,
    /// Those of IAM and STS, which are about a user, role or policy.
    WithEntity,
    ByS3,
    ByIam,
    BySts,
    /// It is about something that only AWS has, such as VPCs. It is known so that policies made for AWS can be read.
    Never,
}

keys! {
    Always {
        CurrentTime "aws:CurrentTime"
        EpochTime "aws:EpochTime"
        FederatedProvider "aws:FederatedProvider"
        MultiFactorAuthAge "aws:MultiFactorAuthAge"
        MultiFactorAuthPresent "aws:MultiFactorAuthPresent"
        PrincipalAccount "aws:PrincipalAccount"
        PrincipalArn "aws:PrincipalArn"
        PrincipalIsAwsService "aws:PrincipalIsAWSService"
        PrincipalTag "aws:PrincipalTag/"
        PrincipalType "aws:PrincipalType"
        Referer "aws:Referer"
        RequestedRegion "aws:RequestedRegion"
        ResourceAccount "aws:ResourceAccount"
        SecureTransport "aws:SecureTransport"
        SourceIdentity "aws:SourceIdentity"
        SourceIp "aws:SourceIp"
        TokenIssueTime "aws:TokenIssueTime"
        UserAgent "aws:UserAgent"
        UserId "aws:userid"
        UserName "aws:username"
        ViaAwsService "aws:ViaAWSService"
        AuthType "s3:authType"
        ContentSha256 "s3:x-amz-content-sha256"
        S3ResourceAccount "s3:ResourceAccount"
        SignatureAge "s3:signatureAge"
        SignatureVersion "s3:signatureversion"
        TlsVersion "s3:TlsVersion"
    }
    WithTags {
        RequestTag "aws:RequestTag/"
        TagKeys "aws:TagKeys"
    }
    WithEntity {
        ResourceTag "aws:ResourceTag/"
    }
    ByS3 {
        Acl "s3:x-amz-acl"
        CopySource "s3:x-amz-copy-source"
        CustomerAlgorithm "s3:x-amz-server-side-encryption-customer-algorithm"
        Delimiter "s3:delimiter"
        Encryption "s3:x-amz-server-side-encryption"
        EncryptionKeyId "s3:x-amz-server-side-encryption-aws-kms-key-id"
        ExistingObjectTag "s3:ExistingObjectTag/"
        GrantFullControl "s3:x-amz-grant-full-control"
        GrantRead "s3:x-amz-grant-read"
        GrantReadAcp "s3:x-amz-grant-read-acp"
        GrantWrite "s3:x-amz-grant-write"
        GrantWriteAcp "s3:x-amz-grant-write-acp"
        IfMatch "s3:if-match"
        IfNoneMatch "s3:if-none-match"
        LocationConstraint "s3:locationconstraint"
        LockLegalHold "s3:object-lock-legal-hold"
        LockMode "s3:object-lock-mode"
        LockRemainingDays "s3:object-lock-remaining-retention-days"
        LockRetainUntil "s3:object-lock-retain-until-date"
        MaxKeys "s3:max-keys"
        MetadataDirective "s3:x-amz-metadata-directive"
        ObjectCreationOperation "s3:ObjectCreationOperation"
        ObjectOwnership "s3:x-amz-object-ownership"
        Prefix "s3:prefix"
        RemovesVersion "esker:RemovesVersion"
        RequestObjectTag "s3:RequestObjectTag/"
        RequestObjectTagKeys "s3:RequestObjectTagKeys"
        StorageClass "s3:x-amz-storage-class"
        VersionId "s3:versionid"
        WebsiteRedirect "s3:x-amz-website-redirect-location"
    }
    BySts {
        ExternalId "sts:ExternalId"
        RoleSessionName "sts:RoleSessionName"
        StsSourceIdentity "sts:SourceIdentity"
    }
    Never {
        AccessGrantScope "s3:AccessGrantScope"
        AccessGrantsInstanceArn "s3:AccessGrantsInstanceArn"
        AccessGrantsLocationScope "s3:AccessGrantsLocationScope"
        AccessPointNetworkOrigin "s3:AccessPointNetworkOrigin"
        AccessPointTag "s3:AccessPointTag/"
        AssumedRoot "aws:AssumedRoot"
        BucketNamespace "s3:x-amz-bucket-namespace"
        BucketTag "s3:BucketTag/"
        CalledVia "aws:CalledVia"
        CalledViaFirst "aws:CalledViaFirst"
        CalledViaLast "aws:CalledViaLast"
        ChatbotSourceArn "aws:ChatbotSourceArn"
        DataAccessPointAccount "s3:DataAccessPointAccount"
        DataAccessPointArn "s3:DataAccessPointArn"
        DestinationRegion "s3:destinationRegion"
        Ec2InstanceSourcePrivateIPv4 "aws:Ec2InstanceSourcePrivateIPv4"
        Ec2InstanceSourceVpc "aws:Ec2InstanceSourceVpc"
        ExistingJobOperation "s3:ExistingJobOperation"
        ExistingJobPriority "s3:ExistingJobPriority"
        InventoryAccessibleOptionalFields "s3:InventoryAccessibleOptionalFields"
        IsReplicationPauseRequest "s3:isReplicationPauseRequest"
        JobSuspendedCause "s3:JobSuspendedCause"
        PrincipalOrgId "aws:PrincipalOrgID"
        PrincipalOrgPaths "aws:PrincipalOrgPaths"
        PrincipalServiceName "aws:PrincipalServiceName"
        PrincipalServiceNamesList "aws:PrincipalServiceNamesList"
        RequestJobOperation "s3:RequestJobOperation"
        RequestJobPriority "s3:RequestJobPriority"
        ResourceOrgId "aws:ResourceOrgID"
        ResourceOrgPaths "aws:ResourceOrgPaths"
        SourceAccount "aws:SourceAccount"
        SourceArn "aws:SourceArn"
        SourceOrgId "aws:SourceOrgID"
        SourceOrgPaths "aws:SourceOrgPaths"
        SourceVpc "aws:SourceVpc"
        SourceVpcArn "aws:SourceVpcArn"
        SourceVpce "aws:SourceVpce"
        VpcSourceIp "aws:VpcSourceIp"
        VpceAccount "aws:VpceAccount"
        VpceOrgId "aws:VpceOrgID"
        VpceOrgPaths "aws:VpceOrgPaths"
    }
}

/// A condition key.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Key {
    name: KeyName,
    /// The tag's key, or all of a foreign key.
    part: String,
}

/// There is no such condition key.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("there is no condition key `{0}`")]
pub struct UnknownKey(String);

impl Key {
    /// A tag, such as `aws:RequestTag/team`.
    pub fn tag(name: KeyName, tag: impl Into<String>) -> Key {
        Key { name, part: tag.into() }
    }

    /// Parses a key, whose letters' case does not matter. Keys of other services are foreign.
    pub fn parse(text: &str) -> Result<Key, UnknownKey> {
        for name in KeyName::ALL {
            let known = name.text();
            let Some(start) = text.get(..known.len()).filter(|start| start.eq_ignore_ascii_case(known))
            else {
                continue;
            };
            let part = &text[start.len()..];
            if known.ends_with('/') != part.is_empty() {
                return Ok(Key::tag(*name, part));
            }
        }
        let is_ours =
            |service: &str| ["aws", "s3", "esker"].iter().any(|ours| ours.eq_ignore_ascii_case(service));
        match text.split_once(':') {
            Some((service, name)) if !service.is_empty() && !name.is_empty() && !is_ours(service) => {
                Ok(Key::tag(KeyName::Foreign, text))
            }
            _ => Err(UnknownKey(text.to_owned())),
        }
    }

    /// Which key it is, tags apart.
    pub fn name(&self) -> KeyName {
        self.name
    }

    /// Whether it is the same key. Case does not matter, not even that of a tag.
    pub(crate) fn is(&self, other: &Key) -> bool {
        let same_tag = || self.part.to_lowercase() == other.part.to_lowercase();
        self.name == other.name && (self.part == other.part || same_tag())
    }

    /// What precedes the first colon.
    pub(crate) fn service(&self) -> &str {
        let text = if self.name == KeyName::Foreign { &self.part } else { self.name.text() };
        text.split(':').next().unwrap_or_default()
    }

    /// Whether a request for this action can have a value for it. The claims of a token count as far as sessions keep them.
    pub(crate) fn is_given_for(&self, action: Action) -> bool {
        let service = action.service();
        match self.name.given().unwrap_or_else(|| self.foreign_given()) {
            Given::Always => true,
            Given::WithTags => matches!(service, "s3" | "iam" | "sts"),
            Given::WithEntity => matches!(service, "iam" | "sts"),
            Given::ByS3 => service == "s3",
            Given::ByIam => service == "iam",
            Given::BySts => service == "sts",
            Given::Never => false,
        }
    }

    fn foreign_given(&self) -> Given {
        let text = self.part.to_lowercase();
        let is_kept = text.rsplit_once(':').is_some_and(|(_, claim)| Session::CLAIMS.contains(&claim));
        match &*text {
            "iam:policyarn" | "iam:permissionsboundary" => Given::ByIam,
            _ if text.starts_with("iam:resourcetag/") => Given::WithEntity,
            _ if is_kept && self.may_be_claim() => Given::Always,
            _ => Given::Never,
        }
    }

    /// Whether it has the form `HOST/PATH:CLAIM`. A host need not have a dot, so most services' keys have it, too.
    pub(crate) fn may_be_claim(&self) -> bool {
        let is_no_host =
            ["http", "https", "iam", "sts"].iter().any(|it| it.eq_ignore_ascii_case(self.service()));
        self.name == KeyName::Foreign && !is_no_host
    }

    /// Whether requests can have several values of it, so that conditions need `ForAllValues` or `ForAnyValue`.
    pub(crate) fn is_list(&self) -> bool {
        let is_list_of_token =
            || [":groups", ":amr"].iter().any(|end| self.part.to_lowercase().ends_with(end));
        match self.name {
            KeyName::TagKeys | KeyName::RequestObjectTagKeys => true,
            KeyName::Foreign => is_list_of_token(),
            _ => false,
        }
    }
}

impl From<KeyName> for Key {
    fn from(name: KeyName) -> Key {
        Key::tag(name, "")
    }
}

impl fmt::Display for Key {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}{}", self.name.text(), self.part)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    // access 25, 33
    #[test]
    fn keys_are_known_whatever_their_case() {
        for (text, name) in [
            ("aws:sourceip", KeyName::SourceIp),
            ("S3:Prefix", KeyName::Prefix),
            ("aws:PrincipalTag/Team", KeyName::PrincipalTag),
            ("s3:x-amz-grant-read-acp", KeyName::GrantReadAcp),
            ("id.test/realms/r:sub", KeyName::Foreign),
            ("kms:ViaService", KeyName::Foreign),
        ] {
            assert_eq!(Key::parse(text).expect(text).name(), name, "{text}");
        }
        for text in
            ["", "prefix", ":a", "aws:", "aws:PrincipalTag/", "aws:PrincipalTags/a", "s3:prefixes", "esker:x"]
        {
            assert_eq!(Key::parse(text), Err(UnknownKey(text.to_owned())), "{text}");
        }
    }

    #[test]
    fn a_tag_s_case_does_not_matter_either() {
        let [a, b, c] = ["aws:PrincipalTag/Größe", "aws:principaltag/GRÖßE", "aws:PrincipalTag/team"]
            .map(|text| Key::parse(text).expect(text));
        assert!(a.is(&b));
        assert!(!a.is(&c));
        assert_eq!(a.to_string(), "aws:PrincipalTag/Größe");
    }
}
