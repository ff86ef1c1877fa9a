//! The public access block of a whole account, by the S3 Control API. Each of its buckets obeys it and its own (access 44).

use super::super::OpContext;
use super::access::{block_of, shown_block};
use crate::reply::{Reply, empty};
use esker_objects::refusal::account_removed;
use esker_s3::request::operation::{AccountBlock, BlockAction};
use esker_s3::{ErrorCode, S3Error};
use hyper::http::StatusCode;

pub(in crate::ops) async fn run(
    cx: OpContext<'_>,
    input: &AccountBlock,
    document: &[u8],
) -> Result<Reply, S3Error> {
    let account = cx.allowed.account().ok_or(ErrorCode::AccessDenied)?.id;
    if account.to_string() != input.account {
        return Err(S3Error::message(ErrorCode::AccessDenied, "The account is not the sender's own"));
    }
    let block = match input.action {
        BlockAction::Get => {
            // Another gateway may have changed it a moment ago.
            let block = cx.core.identities.newest().await?.public_access(account);
            return block.map(shown_block).ok_or(ErrorCode::NoSuchPublicAccessBlock.into());
        }
        BlockAction::Put => Some(block_of(document)?),
        BlockAction::Delete => None,
    };
    let updated = cx.core.identities.update(|directory| {
        if directory.account(account).is_none() {
            return (Err(account_removed()), Vec::new());
        }
        let differs = directory.public_access(account) != block;
        (Ok(()), Vec::from_iter(differs.then(|| directory.public_access_row(account, block))))
    });
    updated.await??;
    Ok(empty(if block.is_some() { StatusCode::OK } else { StatusCode::NO_CONTENT }))
}
