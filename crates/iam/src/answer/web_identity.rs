//! AssumeRoleWithWebIdentity: temporary keys for whoever brings a token of a registered identity provider.

use super::sts;
use crate::call::Call;
use crate::context::Request;
use crate::directory::Directory;
use crate::error::{ApiError, ErrorCode, refuse};
use crate::inputs::Inputs;
use crate::oidc::{Issuer, WantedKey, WebIdentity, WebToken, invalid_token};
use crate::reply::{Reply, text};
use crate::rows::{Entity, Provider};
use crate::session::{RoleSession, Whose};
use esker_access::{
    Account, Action, Circumstances, Context, EntityArn, EntityKind, Key, KeyName, Principal, Resource,
    decide_web_trust,
};
use std::sync::Arc;

/// What a call names, before its token is verified.
pub(crate) struct Claimed<'a> {
    /// The role's account, which has registered the provider.
    pub(crate) account: &'a Arc<Account>,
    role: EntityArn,
    token: WebToken<'a>,
    provider_arn: &'a EntityArn,
    provider: &'a Provider,
}

impl<'a> Claimed<'a> {
    pub(crate) fn by(inputs: &'a Inputs, directory: &'a Directory) -> Result<Claimed<'a>, ApiError> {
        let role = sts::role_arn(inputs)?;
        let token = WebToken::parse(inputs.required("WebIdentityToken")?)?;
        let registered = token.issuer().strip_prefix("https://").and_then(|name| {
            let entity = directory.named(role.account, EntityKind::OidcProvider, name);
            let entity = entity.filter(|entity| entity.arn.name == name)?;
            Some((directory.account(role.account)?, &entity.arn, entity.provider()?))
        });
        let (account, provider_arn, provider) = registered.ok_or_else(|| {
            invalid_token("The role's account has no provider whose URL is the token's issuer (iss).")
        })?;
        Ok(Claimed { account, role, token, provider_arn, provider })
    }

    /// The claims under the names of their condition keys.
    fn keys<'c>(&self, claims: impl Iterator<Item = &'c (String, String)>) -> Vec<(String, String)> {
        claims.map(|(name, value)| (format!("{}:{name}", self.provider_arn.name), value.clone())).collect()
    }

    /// The claims that a session keeps, the unverified ones marked.
    fn session_claims(&self, identity: &WebIdentity) -> Vec<(String, String)> {
        let mut claims = self.keys(identity.kept_claims());
        for (key, value) in self.keys(identity.unverified.iter()) {
            claims.push((format!("{}{key}", esker_access::Session::UNVERIFIED), value.clone()));
            // Nodes up to 0.4.1 don't know the mark. They get what they would have kept, so that their denials still apply.
            if !identity.disowns_email {
                claims.push((key, value));
            }
        }
        claims
    }
}

impl Call {
    /// The key that an AssumeRoleWithWebIdentity needs before it can be answered: see [`Call::with_keys`].
    ///
    /// # Errors
    /// The token can't be read, or its issuer is not registered. So no token makes a node connect to a host of its choice.
    pub fn wanted_key(&self, directory: &Directory) -> Result<WantedKey, ApiError> {
        let Claimed { token, provider, .. } = Claimed::by(&self.inputs, directory)?;
        let issuer = Issuer { url: token.issuer().to_owned(), thumbprints: provider.thumbprints.clone() };
        Ok(WantedKey { issuer, id: token.key_id().map(str::to_owned) })
    }
}

pub(crate) fn assume_role(request: &Request<'_>) -> Result<Reply, ApiError> {
    let claimed = Claimed::by(request.inputs, request.directory())?;
    let name = sts::session_name(request)?;
    let identity = claimed.token.verify(
        request.provider_keys,
        request.user_info,
        &claimed.provider.clients,
        request.now(),
    )?;
    let Some(role) = request.directory().by_arn(&claimed.role) else {
        return denied(Action::AssumeRoleWithWebIdentity, &identity);
    };
    check_trust(request, &claimed, &identity, role)?;
    let whose = Whose::Role(RoleSession {
        id: role.id.clone(),
        session: name.to_owned(),
        claims: claimed.session_claims(&identity),
        tags: identity.tags,
        provider: Some(claimed.provider_arn.to_string()),
        source_identity: identity.source_identity.clone(),
    });
    let (seconds, limits) = (sts::duration(request, role)?, sts::limits(request, claimed.account)?);
    let (credentials, percent) = sts::credentials(request, whose, seconds, limits)?;
    let reason = format!("the role trusts {} of {}", identity.subject, claimed.token.issuer());
    let mut result = vec![
        credentials,
        sts::assumed_role_user(role, name),
        text("PackedPolicySize", percent),
        text("SubjectFromWebIdentityToken", identity.subject),
        text("Provider", claimed.token.issuer()),
        text("Audience", identity.audience),
    ];
    result.extend(identity.source_identity.map(|identity| text("SourceIdentity", identity)));
    Ok(Reply::new(result).because(reason))
}

fn check_trust(
    request: &Request<'_>,
    claimed: &Claimed<'_>,
    identity: &WebIdentity,
    role: &Entity,
) -> Result<(), ApiError> {
    let (trust, provider) = (sts::trust_policy(role)?, claimed.provider_arn.to_string());
    // An omitted claim is unknown, not absent: it may have the very value that a condition excludes.
    let key = |claim| Key::tag(KeyName::Foreign, format!("{}:{claim}", claimed.provider_arn.name));
    if identity.omitted.iter().any(|claim| trust.tests(&key(claim))) {
        return denied(Action::AssumeRoleWithWebIdentity, identity);
    }
    let known = Circumstances { resource_account: claimed.account.id, ..request.context.request.clone() };
    let context = Context::new(&known)
        .with(KeyName::FederatedProvider, &provider)
        .with_some(KeyName::RoleSessionName, request.inputs.get("RoleSessionName"))
        .with_some(KeyName::StsSourceIdentity, identity.source_identity.as_deref())
        .with_claims(&claimed.keys(identity.claims.iter()));
    let verified = sts::with_tags(context, &identity.tags, role);
    // An unverified address lets nobody in, but a condition that excludes it still applies.
    let as_claimed = verified.clone().with_claims(&claimed.keys(identity.unverified.iter()));
    let mut actions = vec![Action::AssumeRoleWithWebIdentity];
    actions.extend((!identity.tags.is_empty()).then_some(Action::TagSession));
    actions.extend(identity.source_identity.as_ref().map(|_| Action::SetSourceIdentity));
    for (action, context) in
        actions.into_iter().flat_map(|action| [(action, &verified), (action, &as_claimed)])
    {
        let asked = esker_access::Request {
            principal: &Principal::Anonymous,
            action,
            resource: Resource::Entity(&role.arn),
            owner: &claimed.account.canonical,
            context: &context,
            removes_version: None,
        };
        if !decide_web_trust(&asked, &provider, &trust).is_allowed() {
            return denied(action, identity);
        }
    }
    Ok(())
}

/// The bearer is a stranger to the account, and does not learn which roles it has.
fn denied<T>(action: Action, identity: &WebIdentity) -> Result<T, ApiError> {
    let why = "the role does not exist, or its trust policy does not allow it for this token";
    let hint = identity.omitted.first().map_or(String::new(), |claim| {
        format!(
            " The provider left the claim {claim:?} out of the token, so every role that tests it refuses the token. \
             Have the provider include it, if necessary with fewer values."
        )
    });
    refuse(ErrorCode::AccessDenied, format!("Not authorized to perform {}: {why}.{hint}", action.text()))
}
