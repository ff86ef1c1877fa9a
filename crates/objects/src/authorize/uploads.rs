//! Uploads in parts. Whoever began one may list and abort it without a permission, unless a policy denies it (access 19).

use super::{Allowed, BucketAccess, Sender};
use esker_access::{Action, Policies, Principal, Request as Question, decide};
use esker_index::query::ListUploadParts;
use esker_index::records::Attachments;
use esker_s3::request::Operation;
use esker_s3::{ErrorCode, S3Error};

impl Sender<'_> {
    /// Whether the sender began the upload that a request lists or aborts. Root needs no permission anyway.
    ///
    /// # Errors
    /// What the metadata layer's failures mean.
    pub(super) async fn has_begun(
        &self,
        operation: &Operation,
        bucket: Option<&BucketAccess>,
    ) -> Result<bool, S3Error> {
        let (key, upload) = match operation {
            Operation::AbortMultipartUpload(of) => (&of.key, of.upload),
            Operation::ListParts(of) => (&of.key, of.upload),
            _ => return Ok(false),
        };
        let is_person = matches!(
            self.caller.principal,
            Principal::User(_) | Principal::Session(_) | Principal::Federated(_)
        );
        let Some(sender) = self.author().filter(|_| is_person) else { return Ok(false) };
        let route = bucket.ok_or(ErrorCode::InternalError)?.route();
        let query = ListUploadParts { bucket: route.bucket, key: key.clone(), upload, after: 0, limit: 0 };
        let page = self.objects.metadata.ask(route.group, query).await?;
        Ok(page.is_some_and(|page| page.upload.attachments.author == Some(sender)))
    }

    /// Whether something that no policy allows or denies may be done with the sender's own upload. The policy of a service key
    /// limits that, too.
    pub(super) fn may_with_own_upload(&self, question: &Question<'_>) -> bool {
        let is_about_upload =
            matches!(question.action, Action::AbortMultipartUpload | Action::ListMultipartUploadParts);
        let is_within_key = || match &self.caller.service_key {
            None => true,
            Some(key) => {
                let only_key = Policies { identity: std::slice::from_ref(key), ..Policies::default() };
                decide(question, &only_key).is_allowed()
            }
        };
        self.has_begun_upload && is_about_upload && is_within_key()
    }

    /// The id that is kept of who makes something; none if nobody signed.
    pub(super) fn author(&self) -> Option<String> {
        let principal = &self.caller.principal;
        let id = (!matches!(principal, Principal::Anonymous)).then(|| principal.author_id());
        id.filter(|id| id.len() <= Attachments::AUTHOR_BYTES_MAX)
    }
}

impl Allowed<'_> {
    /// The id that is kept of who makes something; none if nobody signed.
    pub fn author(&self) -> Option<String> {
        self.sender.author()
    }
}
