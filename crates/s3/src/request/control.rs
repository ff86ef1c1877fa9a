//! The S3 Control API, as far as it is about buckets: their tags, through which Terraform reads those of every bucket
//! (object-api 12), the public access block of a whole account (access 44), and batch jobs (jobs-events 17).

use crate::batch::JOBS;
use crate::encoding::{Plus, decode};
use crate::error::{ErrorCode, S3Error};
use crate::request::headers::header_text;
use crate::request::operation::{
    AccountBlock, BatchCall, BatchJobs, BlockAction, Operation, ResourceTags, TagsChange,
};
use crate::request::query::Query;
use crate::request::target::RequestHead;
use esker_types::BucketName;
use http::Method;

const TAGS: &str = "/v20180820/tags/";
const BLOCK: &str = "/v20180820/configuration/publicAccessBlock";
/// Says whose resource it is. Without it the path is that of an object.
pub(super) const ACCOUNT: &str = "x-amz-account-id";

/// Whether a request is one of the S3 Control API, whose clients expect errors in a form of their own.
pub fn is_control(head: &RequestHead<'_>) -> bool {
    (head.path.starts_with(TAGS) || head.path == BLOCK || below_jobs(head.path).is_some())
        && head.headers.contains_key(ACCOUNT)
}

fn below_jobs(path: &str) -> Option<&str> {
    path.strip_prefix(JOBS).filter(|rest| rest.is_empty() || rest.starts_with('/'))
}

/// The name of the operation by method and path alone, for a request that can't be parsed.
pub(super) fn intended(head: &RequestHead<'_>) -> Option<&'static str> {
    let segments: Vec<&str> = head.path.split_terminator('/').skip(2).collect();
    Some(match (head.method.as_str(), segments.as_slice()) {
        ("GET", ["configuration", _]) => "GetAccountPublicAccessBlock",
        ("PUT", ["configuration", _]) => "PutAccountPublicAccessBlock",
        ("DELETE", ["configuration", _]) => "DeleteAccountPublicAccessBlock",
        ("GET", ["tags", ..]) => "ListTagsForResource",
        ("POST", ["tags", ..]) => "TagResource",
        ("DELETE", ["tags", ..]) => "UntagResource",
        ("GET", ["jobs"]) => "ListJobs",
        ("POST", ["jobs"]) => "CreateJob",
        ("GET", ["jobs", _]) => "DescribeJob",
        ("POST", ["jobs", _, "priority"]) => "UpdateJobPriority",
        ("POST", ["jobs", _, "status"]) => "UpdateJobStatus",
        ("GET", ["jobs", _, "tagging"]) => "GetJobTagging",
        ("PUT", ["jobs", _, "tagging"]) => "PutJobTagging",
        ("DELETE", ["jobs", _, "tagging"]) => "DeleteJobTagging",
        _ => return None,
    })
}

/// What a request asks by this API; `None` if it is one of another.
///
/// # Errors
/// `NotImplemented` for resources that are no buckets, `MethodNotAllowed`.
pub(super) fn parse(head: &RequestHead<'_>, query: &Query) -> Result<Option<Operation>, S3Error> {
    if !is_control(head) {
        return Ok(None);
    }
    let account = header_text(head.headers, ACCOUNT).unwrap_or_default();
    if let Some(path) = below_jobs(head.path) {
        let call = BatchCall::parse(head.method, path, query)?;
        return Ok(Some(Operation::BatchJobs(BatchJobs { account, call })));
    }
    let Some(resource) = head.path.strip_prefix(TAGS) else {
        let action = match *head.method {
            Method::GET => BlockAction::Get,
            Method::PUT => BlockAction::Put,
            Method::DELETE => BlockAction::Delete,
            _ => return Err(ErrorCode::MethodNotAllowed.into()),
        };
        return Ok(Some(Operation::AccountBlock(AccountBlock { account, action })));
    };
    let arn = decode(resource, Plus::Literal).map_err(|_| ErrorCode::InvalidUri)?;
    let bucket = arn.strip_prefix("arn:aws:s3:::").filter(|name| !name.contains('/'));
    let bucket = bucket.ok_or_else(|| S3Error::not_implemented("Tagging anything but a bucket"))?;
    let change = match *head.method {
        Method::GET => TagsChange::None,
        Method::POST => TagsChange::Merge,
        Method::DELETE => {
            let keys = query.pairs().filter(|(name, _)| *name == "tagKeys");
            TagsChange::Remove(keys.map(|(_, key)| key.to_owned()).collect())
        }
        _ => return Err(ErrorCode::MethodNotAllowed.into()),
    };
    Ok(Some(Operation::ResourceTags(ResourceTags { bucket: BucketName::parse(bucket)?, change })))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::request::parse::tests::parse;

    // object-api 12
    #[test]
    fn a_bucket_is_named_by_its_arn() {
        let account = [(ACCOUNT, "100000000000")];
        let target = "/v20180820/tags/arn%3Aaws%3As3%3A%3A%3Abucket";
        let Ok(Operation::ResourceTags(tags)) =
            parse("DELETE", &format!("{target}?tagKeys=a&tagKeys=b%20c"), &account)
        else {
            panic!("tags")
        };
        assert_eq!(tags.bucket.as_str(), "bucket");
        assert_eq!(tags.change, TagsChange::Remove(vec!["a".to_owned(), "b c".to_owned()]));
        let name = |method, pairs: &[(&'static str, &str)]| parse(method, target, pairs).map(|op| op.name());
        assert_eq!(name("GET", &account), Ok("ListTagsForResource"));
        assert_eq!(name("POST", &account), Ok("TagResource"));
        assert_eq!(name("GET", &[]), Ok("GetObject"), "of a bucket with this name");
        let block = parse("PUT", BLOCK, &account).map(|op| op.name());
        assert_eq!(block, Ok("PutAccountPublicAccessBlock"));
    }
}
