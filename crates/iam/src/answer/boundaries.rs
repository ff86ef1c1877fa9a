//! Permissions boundaries: what a user or role can do at most.

use crate::context::{Request, no_such_policy};
use crate::error::{ApiError, ErrorCode, refuse};
use crate::reply::Reply;
use crate::rows::{Entity, EntityId};

pub(crate) fn put(request: &Request<'_>) -> Result<Reply, ApiError> {
    let entity = request.entity()?;
    request.inputs.required("PermissionsBoundary")?;
    Ok(Reply::default().put_entity(Entity { boundary: wanted(request)?, ..Entity::clone(entity) }))
}

pub(crate) fn delete(request: &Request<'_>) -> Result<Reply, ApiError> {
    let entity = request.entity()?;
    if entity.boundary.is_none() {
        let message = format!("{} has no permissions boundary.", entity.arn);
        return refuse(ErrorCode::NoSuchEntity, message);
    }
    Ok(Reply::default().put_entity(Entity { boundary: None, ..Entity::clone(entity) }))
}

/// The boundary that a call wants, if any.
pub(super) fn wanted(request: &Request<'_>) -> Result<Option<EntityId>, ApiError> {
    let Some(arn) = request.inputs.get("PermissionsBoundary") else { return Ok(None) };
    let policy = request.managed(arn).ok_or_else(|| no_such_policy(arn))?;
    request.reference(&policy).map(Some)
}
