//! From access control lists as clients give them to those that are kept (access 35–43).

use super::OpContext;
use crate::settings::Acls;
use bytes::Bytes;
use esker_access::{
    Account, Acl, CannedAcl, CanonicalId, Grant, Grantee, ObjectOwnership, Permission, PublicAccessBlock,
    UnknownCannedAcl,
};
use esker_objects::bucket_access::BucketAccess;
use esker_objects::bucket_settings::encode_acl;
use esker_s3::request::{AclGrant, AclGrantee, AclHeaders};
use esker_s3::{ErrorCode, S3Error};

/// The remedy for what an account's public access block forbids.
pub(super) const LIFT_ACCOUNT_BLOCK: &str = "Change it with `aws s3control put-public-access-block`.";

/// A list that a client gave, understood.
pub(super) enum GivenAcl {
    /// Whom it names depends on who owns the thing.
    Canned(CannedAcl),
    /// Grants one by one.
    Listed(Acl),
}

impl GivenAcl {
    /// # Errors
    /// `InvalidArgument` for names that nobody has, `UnresolvableGrantByEmailAddress`, `NotImplemented`.
    pub(super) fn of_headers(cx: OpContext<'_>, headers: &AclHeaders) -> Result<GivenAcl, S3Error> {
        let name = match headers {
            AclHeaders::Canned(name) => name,
            AclHeaders::Grants(grants) => return GivenAcl::of_grants(cx, grants),
        };
        match CannedAcl::parse(&name.to_ascii_lowercase()) {
            Ok(acl) => Ok(GivenAcl::Canned(acl)),
            Err(UnknownCannedAcl::NotOffered) => Err(S3Error::not_implemented(&format!("x-amz-acl: {name}"))),
            Err(error @ UnknownCannedAcl::Unknown) => {
                Err(S3Error::invalid_argument("x-amz-acl", name, error.to_string()))
            }
        }
    }

    /// # Errors
    /// As those of [`GivenAcl::of_headers`], and `MalformedACLError` for too many grants.
    pub(super) fn of_grants(cx: OpContext<'_>, grants: &[AclGrant]) -> Result<GivenAcl, S3Error> {
        let grants = grants.iter().map(|AclGrant { grantee, permission }| {
            let permission = Permission::parse(permission).ok_or(ErrorCode::MalformedAcl)?;
            Ok(Grant { grantee: grantee_of(cx, grantee)?, permission })
        });
        let acl = Acl::new(grants.collect::<Result<_, S3Error>>()?);
        acl.map(GivenAcl::Listed)
            .map_err(|error| S3Error::message(ErrorCode::MalformedAcl, error.to_string()))
    }

    /// The list for a bucket of this owner.
    pub(super) fn for_bucket(&self, owner: &CanonicalId) -> Acl {
        match self {
            GivenAcl::Canned(acl) => acl.for_bucket(owner),
            GivenAcl::Listed(acl) => acl.clone(),
        }
    }

    /// The list for a version of this owner.
    pub(super) fn for_object(&self, owner: &CanonicalId, bucket_owner: &CanonicalId) -> Acl {
        match self {
            GivenAcl::Canned(acl) => acl.for_object(owner, bucket_owner),
            GivenAcl::Listed(acl) => acl.clone(),
        }
    }

    /// Whether a bucket where lists don't count takes it, since it says what is the case anyway or its clients are to be
    /// spared (access 35, 43).
    pub(super) fn is_harmless(&self, cx: OpContext<'_>, bucket_owner: &CanonicalId) -> bool {
        let enforced = ObjectOwnership::BucketOwnerEnforced;
        match self {
            GivenAcl::Canned(acl) => enforced.accepts_canned(*acl) || cx.core.settings.acls == Acls::Ignored,
            GivenAcl::Listed(acl) => enforced.accepts(acl, bucket_owner),
        }
    }
}

fn grantee_of(cx: OpContext<'_>, grantee: &AclGrantee) -> Result<Grantee, S3Error> {
    let directory = cx.core.identities.latest();
    match grantee {
        AclGrantee::Uri(uri) => Grantee::parse_uri(uri)
            .ok_or_else(|| S3Error::invalid_argument("uri", uri, "There is no group with this URI")),
        AclGrantee::Email(address) => match directory.account_by_email(address) {
            Some(account) => Ok(Grantee::Account(account.canonical.clone())),
            None => Err(ErrorCode::UnresolvableGrantByEmailAddress.into()),
        },
        AclGrantee::Id(id) => {
            let canonical = CanonicalId::parse(id)
                .filter(|id| *id == CanonicalId::ANONYMOUS || directory.account_by_canonical(id).is_some());
            // Released versions named the first account by what rows call it.
            let account = || directory.account_by_owner(id).map(|account| account.canonical.clone());
            let canonical = canonical.or_else(account);
            let canonical = canonical.ok_or_else(|| S3Error::invalid_argument("id", id, "Invalid id"))?;
            Ok(Grantee::Account(canonical))
        }
    }
}

/// What is kept of a list that was given for something in this bucket; `None` if lists don't count there.
///
/// # Errors
/// `AccessControlListNotSupported`; `AccessDenied` for a public list where a public access block forbids it (access 44).
pub(super) fn accepted(
    cx: OpContext<'_>,
    bucket: &BucketAccess,
    given: &GivenAcl,
    acl: Acl,
) -> Result<Option<Acl>, S3Error> {
    if !bucket.has_acls() {
        let is_harmless = given.is_harmless(cx, &bucket.account.canonical);
        let message = "The bucket does not allow ACLs. PutBucketOwnershipControls with ObjectWriter enables them; the server \
                       setting --acls s3 does so for new buckets, and --acls ignore accepts canned ACLs without effect.";
        return if is_harmless {
            Ok(None)
        } else {
            Err(S3Error::message(ErrorCode::AccessControlListNotSupported, message))
        };
    }
    if acl.is_public() {
        check_public(cx, bucket.public_access, &bucket.account)?;
    }
    Ok(Some(acl))
}

/// Checks that a public list is forbidden neither by a bucket's `own` block nor by its account's.
///
/// # Errors
/// `AccessDenied`, which says how to lift the block.
pub(super) fn check_public(
    cx: OpContext<'_>,
    own: PublicAccessBlock,
    account: &Account,
) -> Result<(), S3Error> {
    let (whose, remedy) = if own.block_public_acls {
        (
            "bucket",
            "Change it with `aws s3api put-public-access-block`; with the server setting --acls s3, new buckets have none.",
        )
    } else if cx.core.public_access_of(account).block_public_acls {
        ("account", LIFT_ACCOUNT_BLOCK)
    } else {
        return Ok(());
    };
    let message = format!(
        "The access control list lets the public in, which the {whose}'s public access block forbids (BlockPublicAcls). {remedy}"
    );
    Err(S3Error::message(ErrorCode::AccessDenied, message))
}

/// Whose a new version is, and who else may use it: what the index keeps of both, which is nothing for a version that is its
/// bucket's owner's alone.
///
/// # Errors
/// Those of [`GivenAcl::of_headers`] and [`accepted`].
pub(crate) fn of_upload(
    cx: OpContext<'_>,
    given: Option<&AclHeaders>,
) -> Result<(Option<String>, Option<Bytes>), S3Error> {
    let bucket = cx.allowed.bucket()?;
    if given.is_none() && !bucket.has_acls() {
        return Ok((None, None));
    }
    let given = given.map(|headers| GivenAcl::of_headers(cx, headers)).transpose()?;
    let given = given.unwrap_or(GivenAcl::Canned(CannedAcl::Private));
    let canned = match given {
        GivenAcl::Canned(acl) => Some(acl),
        GivenAcl::Listed(_) => None,
    };
    let bucket_owner = &bucket.account.canonical;
    let uploader = cx.allowed.account().map_or(&CanonicalId::ANONYMOUS, |account| &account.canonical);
    let owner = bucket.ownership.owner_of_upload(uploader, bucket_owner, canned);
    let acl = accepted(cx, bucket, &given, given.for_object(owner, bucket_owner))?;
    let acl = acl.filter(|acl| !acl.is_private_to(owner)).map(|acl| encode_acl(&acl));
    Ok(((owner != bucket_owner).then(|| owner.to_string()), acl))
}
