//! MFA delete: codes that requests bring, each of which the whole cluster accepts for one thing only (object-api 13-18).

use super::OpContext;
use esker_index::command::{CommandBody, Guard};
use esker_objects::refusal::needs_mfa_code;
use esker_s3::S3Error;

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
    let proof = proof.ok_or_else(needs_mfa_code)?;
    cx.allowed.may_give_mfa_code()?;
    cx.core.throttle.mfa_code(&cx.allowed.principal().user_id())?;
    cx.allowed.use_mfa_code(Some(proof), purpose).await.map(|()| MfaCode::Accepted)
}
