//! Refuses a request whose bucket has another owner than the client expects (access 17).
//!
//! Only callers who are otherwise allowed are told so. Others could use the message to test guesses at the owner.

use super::operations::Removes;
use super::{Need, Owner, Sender};
use crate::bucket_access::BucketAccess;
use crate::observer;
use esker_access::{Action, Resource};
use esker_s3::request::{Operation, Request};
use esker_s3::{ErrorCode, S3Error};

/// A header that names another account than the bucket's.
#[derive(Clone, Copy)]
pub(super) struct WrongOwner<'b> {
    header: &'static str,
    bucket: &'b BucketAccess,
}

impl<'b> WrongOwner<'b> {
    /// # Errors
    /// `InvalidBucketOwnerAWSAccountID` for what is no account's id.
    pub(super) fn find(
        request: &Request,
        bucket: Option<&'b BucketAccess>,
        source: Option<&'b BucketAccess>,
    ) -> Result<Option<Self>, S3Error> {
        let check = |header, bucket: Option<&'b BucketAccess>, expected: Option<&str>| {
            let Some((bucket, expected)) = bucket.zip(expected) else { return Ok(None) };
            match bucket.is_owned_by(expected) {
                Ok(is_right) => Ok((!is_right).then_some(WrongOwner { header, bucket })),
                Err(error) => Err(error.naming(header)),
            }
        };
        let header = match request.operation {
            Operation::ResourceTags(_) => "x-amz-account-id",
            _ => "x-amz-expected-bucket-owner",
        };
        let of_bucket = check(header, bucket, request.expected_bucket_owner.as_deref())?;
        let of_source =
            check("x-amz-source-expected-bucket-owner", source, request.expected_source_owner.as_deref())?;
        Ok(of_bucket.or(of_source))
    }

    /// The refusal of a request that would otherwise be allowed.
    pub(super) fn named(self) -> S3Error {
        S3Error::message(ErrorCode::AccessDenied, format!("Access Denied: {}.", self.audit()))
    }

    /// Notes the reason for the audit log, and returns it.
    fn audit(self) -> String {
        let reason = format!("{} does not name the bucket's owner", self.header);
        observer::audited(|notes| notes.decision = Some(reason.clone()));
        reason
    }

    /// The refusal of a request that its head does not decide. A listing would tell the caller as much.
    pub(super) fn named_if_listable(self, sender: &Sender<'_>) -> S3Error {
        let resource = Resource::Bucket(self.bucket.name.as_str());
        let need = Need::new(Action::ListBucket, resource, Owner::Bucket(self.bucket));
        if sender.decide(&need, Removes::Never, &|context| context).is_ok() {
            return self.named();
        }
        self.audit();
        ErrorCode::AccessDenied.into()
    }
}
