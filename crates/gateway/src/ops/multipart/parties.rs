//! Who began an upload and who will own its object, as lists show them.

use super::super::OpContext;
use esker_access::{AccountId, CanonicalId};
use esker_index::records::Attachments;
use esker_s3::S3Error;
use esker_s3::xml::results::Owner;

pub(super) fn owner(cx: OpContext<'_>, upload: &Attachments) -> Result<Owner, S3Error> {
    match upload.owner.as_deref().and_then(CanonicalId::parse) {
        Some(id) if cx.allowed.bucket()?.has_acls() => Ok(cx.account_shown(&id)),
        _ => cx.owner(),
    }
}

/// As in S3, a root is shown as its account, and a user or session by its ARN.
pub(super) fn initiator(cx: OpContext<'_>, upload: &Attachments) -> Result<Owner, S3Error> {
    let Some(author) = &upload.author else { return owner(cx, upload) };
    let directory = cx.core.identities.latest();
    if let Some(account) = AccountId::parse(author).and_then(|id| directory.account(id)) {
        return Ok(cx.account_shown(&account.canonical));
    }
    let id = directory.name_of(author);
    Ok(Owner { display_name: id.rsplit('/').next().unwrap_or_default().to_owned(), id })
}
