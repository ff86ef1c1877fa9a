//! Codes for MFA delete, each of which the whole cluster accepts for one thing only (object-api 13-18).

use super::{Allowed, Sender};
use crate::refusal::needs_mfa_code;
use esker_access::Principal;
use esker_s3::{ErrorCode, S3Error};

impl Sender<'_> {
    /// The serial number and the code that the request brings.
    pub fn mfa_proof(&self) -> Option<&str> {
        self.head.headers.get("x-amz-mfa")?.to_str().ok()
    }
}

impl Allowed<'_> {
    /// Refuses a sender whose codes don't count for the request's bucket.
    ///
    /// # Errors
    /// `AccessDenied`.
    pub fn may_give_mfa_code(&self) -> Result<(), S3Error> {
        match self.principal() {
            Principal::Root(account) if self.owner().is_some_and(|owner| owner.id == account.id) => Ok(()),
            _ => {
                let message = "Only the root of the bucket's account can use MFA delete.";
                Err(S3Error::message(ErrorCode::AccessDenied, message))
            }
        }
    }

    /// Uses up a code. `purpose` tells what the request does from all else, since the same code is accepted again for the same
    /// thing. The gateway limits how many codes a sender may try.
    ///
    /// # Errors
    /// `AccessDenied` if there is no code, or one that is wrong, used, or not the owner's.
    pub async fn use_mfa_code(&self, proof: Option<&str>, purpose: &[u8]) -> Result<(), S3Error> {
        let (objects, proof) = (self.sender.objects, proof.ok_or_else(needs_mfa_code)?);
        self.may_give_mfa_code()?;
        let key = objects.identities.key()?;
        let used = objects.identities.update(|directory| {
            match directory.use_mfa_code(&key, self.principal(), proof, purpose, objects.now()) {
                Some(changes) => (Ok(()), changes),
                None => (Err(needs_mfa_code()), Vec::new()),
            }
        });
        used.await?
    }
}
