//! What a new bucket begins with: what its creation asks for, and what the node's settings add.

use super::OpContext;
use super::acls::{GivenAcl, check_public};
use crate::settings::Acls;
use esker_access::{Acl, ObjectOwnership, PublicAccessBlock};
use esker_index::command::InitialSettings;
use esker_objects::bucket_settings::{BucketSetting, Revocable};
use esker_objects::new_bucket::Beginnings;
use esker_s3::bucket_encryption::{BucketEncryption, CustomerKeys};
use esker_s3::request::operation::CreateBucket;
use esker_s3::tags::TagSet;
use esker_s3::{ErrorCode, S3Error};
use esker_types::{FormatLevel, GroupId};

/// A bucket to be.
pub(super) struct NewBucket {
    pub(super) beginnings: Beginnings,
    /// Whether the client asked for anything that not every new bucket has.
    pub(super) is_special: bool,
}

impl NewBucket {
    /// Checks that a bucket can have what a client asks for.
    ///
    /// # Errors
    /// `InvalidArgument`; `InvalidBucketAclWithObjectOwnership` for a list where none counts; `AccessDenied` for a public one
    /// that would be blocked; `NotImplemented` until an upgrade is finished.
    pub(super) fn new(cx: OpContext<'_>, input: &CreateBucket, tags: &TagSet) -> Result<NewBucket, S3Error> {
        // access 43. Groups of lower levels make no buckets with configurations.
        let has_old_defaults = cx.core.settings.acls == Acls::Counted
            && cx.core.metadata.level(GroupId::DIRECTORY) >= FormatLevel::Three;
        let (usual, block) = match has_old_defaults {
            true => (ObjectOwnership::ObjectWriter, PublicAccessBlock::default()),
            false => (ObjectOwnership::BucketOwnerEnforced, PublicAccessBlock::ALL),
        };
        let ownership = match &input.ownership {
            None => usual,
            Some(name) => ObjectOwnership::parse(name).ok_or_else(|| {
                S3Error::invalid_argument("x-amz-object-ownership", name, "Invalid object ownership")
            })?,
        };
        let acl = acl(cx, input, ownership, block)?;
        let is_special = input.lock.is_some() || !tags.is_empty() || ownership != usual || acl.is_some();
        let mut settings = InitialSettings::new();
        if !tags.is_empty() {
            add(cx, &mut settings, tags)?;
        }
        if ownership != ObjectOwnership::BucketOwnerEnforced {
            add(cx, &mut settings, &Revocable::Set(ownership))?;
        }
        if has_old_defaults {
            add(cx, &mut settings, &Revocable::<PublicAccessBlock>::Deleted)?;
        }
        if let Some(acl) = acl {
            add(cx, &mut settings, &acl)?;
        }
        // Groups of lower levels have no encryption at all.
        let customer_keys = cx.core.settings.customer_keys;
        if customer_keys == CustomerKeys::Allowed
            && cx.core.metadata.level(GroupId::DIRECTORY) >= BucketEncryption::LEVEL
        {
            add(cx, &mut settings, &BucketEncryption { customer_keys, ..BucketEncryption::default() })?;
        }
        Ok(NewBucket { beginnings: Beginnings { lock: input.lock, settings, origin: None }, is_special })
    }
}

fn add<S: BucketSetting>(
    cx: OpContext<'_>,
    settings: &mut InitialSettings,
    setting: &S,
) -> Result<(), S3Error> {
    cx.core.metadata.needs_level(GroupId::DIRECTORY, S::LEVEL)?;
    settings.push((S::KIND, setting.encode()));
    Ok(())
}

/// The list that is kept; none if the bucket is its owner's alone.
fn acl(
    cx: OpContext<'_>,
    input: &CreateBucket,
    ownership: ObjectOwnership,
    block: PublicAccessBlock,
) -> Result<Option<Acl>, S3Error> {
    let Some(headers) = &input.acl else { return Ok(None) };
    let account = cx.allowed.account().ok_or(ErrorCode::AccessDenied)?;
    let owner = &account.canonical;
    let given = GivenAcl::of_headers(cx, headers)?;
    if ownership == ObjectOwnership::BucketOwnerEnforced {
        let is_harmless = given.is_harmless(cx, owner);
        return if is_harmless {
            Ok(None)
        } else {
            let code = ErrorCode::InvalidBucketAclWithObjectOwnership;
            let remedy = "Create it with x-amz-object-ownership: ObjectWriter, which the server setting --acls s3 makes the default.";
            Err(S3Error::message(code, format!("{}. {remedy}", code.default_message())))
        };
    }
    let acl = given.for_bucket(owner);
    if acl.is_public() {
        check_public(cx, block, account)?;
    }
    Ok(Some(acl).filter(|acl| !acl.is_private_to(owner)))
}
