//! Which managed policies users, groups and roles have.

use crate::context::{Request, no_such_policy};
use crate::directory::Managed;
use crate::error::{ApiError, ErrorCode, refuse};
use crate::reply::{Page, Reply, list as list_of, text};
use crate::rows::{Entity, EntityId};

/// Most managed policies of a user, group or role.
pub(super) const POLICIES_MAX: usize = 20;

pub(crate) fn attach(request: &Request<'_>) -> Result<Reply, ApiError> {
    let (entity, id) = (request.entity()?, wanted(request)?);
    let mut policies = entity.policies.clone();
    if !policies.contains(&id) {
        policies.push(id);
    }
    if policies.len() > POLICIES_MAX {
        let message = format!("{} may have at most {POLICIES_MAX} managed policies.", entity.arn.name);
        return refuse(ErrorCode::LimitExceeded, message);
    }
    Ok(Reply::default().put_entity(Entity { policies, ..Entity::clone(entity) }))
}

pub(crate) fn detach(request: &Request<'_>) -> Result<Reply, ApiError> {
    let (entity, id) = (request.entity()?, wanted(request)?);
    if !entity.policies.contains(&id) {
        let message = format!("Policy {} was not found.", request.inputs.required("PolicyArn")?);
        return refuse(ErrorCode::NoSuchEntity, message);
    }
    let policies = entity.policies.iter().filter(|policy| **policy != id).cloned().collect();
    Ok(Reply::default().put_entity(Entity { policies, ..Entity::clone(entity) }))
}

fn wanted(request: &Request<'_>) -> Result<EntityId, ApiError> {
    let arn = request.inputs.required("PolicyArn")?;
    let policy = request.managed(arn).ok_or_else(|| no_such_policy(arn))?;
    request.reference(&policy)
}

pub(crate) fn list(request: &Request<'_>) -> Result<Reply, ApiError> {
    let (entity, prefix) = (request.entity()?, request.inputs.path_prefix()?);
    let policies = entity.policies.iter().filter_map(|id| request.directory().managed(id));
    let policies = policies.filter(|policy| policy.path().starts_with(prefix));
    let (policies, end) = Page::of(request.inputs)?.cut(policies, Managed::arn);
    let show =
        |policy: &Managed<'_>| vec![text("PolicyName", policy.name()), text("PolicyArn", policy.arn())];
    let mut result = vec![list_of("AttachedPolicies", policies.iter().map(show))];
    result.extend(end);
    Ok(Reply::new(result))
}
