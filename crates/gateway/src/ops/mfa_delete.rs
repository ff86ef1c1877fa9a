//! MFA delete: codes that requests bring, each of which the whole cluster accepts for one thing only (object-api 13-18).

use super::OpContext;
use esker_access::Principal;
use esker_index::command::{CommandBody, Guard};
use esker_objects::refusal::needs_mfa_code;
use esker_s3::{ErrorCode, S3Error};

/// Whether a request's code was accepted, and is used up.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum MfaCode {
    /// There was none, or nothing needs one.
    Unused,
    /// It was.
    Accepted,
}

impl MfaCode {
    /// A command with what this says. It is refused without a code if it needs one.
    pub(super) fn attach(self, command: impl Into<CommandBody>) -> CommandBody {
        match self {
            MfaCode::Unused => command.into(),
            MfaCode::Accepted => command.into().with(Guard::MfaVerified),
        }
    }
}

/// Uses up the code of a request that needs one. `proof` is what the request brings, and `purpose` tells what it does from
/// all else, since the same code is accepted again for the same thing.
///
/// # Errors
/// `AccessDenied` if there is no code, or one that is wrong, used, or not the owner's; `SlowDown` for too many.
pub(super) async fn accept(
    cx: OpContext<'_>,
    proof: Option<&str>,
    purpose: &[u8],
) -> Result<MfaCode, S3Error> {
    let (core, principal) = (cx.core, cx.allowed.principal());
    let proof = proof.ok_or_else(needs_mfa_code)?;
    let is_owner = match principal {
        Principal::Root(account) => cx.allowed.owner().is_some_and(|owner| owner.id == account.id),
        _ => false,
    };
    if !is_owner {
        let message = "Only the root of the bucket's account can use MFA delete.";
        return Err(S3Error::message(ErrorCode::AccessDenied, message));
    }
    core.throttle.mfa_code(&principal.user_id())?;
    let key = core.identities.key()?;
    let used = core.identities.update(|directory| {
        match directory.use_mfa_code(&key, principal, proof, purpose, core.now()) {
            Some(changes) => (Ok(MfaCode::Accepted), changes),
            None => (Err(needs_mfa_code()), Vec::new()),
        }
    });
    used.await?
}
