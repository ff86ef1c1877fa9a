//! Managed policies: those that users, groups and roles can share.

use super::describe::{names, tags};
use super::{documents, entities};
use crate::context::Request;
use crate::directory::{Directory, Managed, Uses, version_name};
use crate::error::{ApiError, ErrorCode, refuse};
use crate::reply::{Element, Page, Reply, list as list_of, parent, text, time};
use crate::rows::{Details, Entity, ManagedPolicy, RowName, Seconds};
use esker_access::{EntityKind, Policy, PolicyKind};
use std::sync::Arc;

pub(crate) fn create(request: &Request<'_>) -> Result<Reply, ApiError> {
    let text = document(request, None)?;
    let updated = Seconds::from(request.now());
    let policy = ManagedPolicy { description: request.inputs.description()?, current: 1, latest: 1, updated };
    let entity = entities::new(request, Details::Policy(policy))?;
    let row = documents::new_document(request, &version_name(1), text);
    let id = entity.id.clone();
    let entity = Arc::new(entity);
    let shown = request.directory().own_policy(&entity).map(|policy| describe(&policy, Uses::default()));
    let result = vec![parent("Policy", shown.unwrap_or_default())];
    Ok(Reply::new(result).put_entity(Arc::unwrap_or_clone(entity)).put_document(&id, row))
}

/// The document that a call brings for a managed policy.
pub(super) fn document<'a>(request: &Request<'a>, replaced: Option<&Policy>) -> Result<&'a str, ApiError> {
    request.inputs.policy("PolicyDocument", PolicyKind::Managed, replaced)
}

/// The account's own policy that the call is about. Nobody can change the others.
pub(super) fn own<'a>(request: &Request<'a>) -> Result<(&'a Arc<Entity>, &'a ManagedPolicy), ApiError> {
    match request.policy()? {
        Managed::Own(_, entity, policy) => Ok((*entity, *policy)),
        Managed::Canned(_, policy) => refuse(
            ErrorCode::AccessDenied,
            format!("{} is the same for everybody, and can't be changed.", policy.name),
        ),
    }
}

/// Everybody in the caller's account who can have policies.
fn holders<'a>(request: &Request<'a>) -> impl Iterator<Item = &'a Arc<Entity>> {
    let (directory, account) = (request.directory(), request.account.id);
    let kinds = [EntityKind::User, EntityKind::Group, EntityKind::Role];
    kinds.into_iter().flat_map(move |kind| directory.entities(account, kind))
}

pub(super) fn describe(policy: &Managed<'_>, uses: Uses) -> Vec<Element> {
    let mut elements = vec![
        text("PolicyName", policy.name()),
        text("PolicyId", policy.id()),
        text("Arn", policy.arn()),
        text("Path", policy.path()),
        text("AttachmentCount", uses.attachments),
        text("PermissionsBoundaryUsageCount", uses.boundaries),
        text("IsAttachable", true),
    ];
    match policy {
        Managed::Canned(..) => {
            let never = Seconds(0);
            elements.extend([
                text("DefaultVersionId", "v1"),
                time("CreateDate", never),
                time("UpdateDate", never),
            ]);
        }
        Managed::Own(_, entity, own) => {
            elements.push(text("DefaultVersionId", version_name(own.current)));
            elements.extend([time("CreateDate", entity.created), time("UpdateDate", own.updated)]);
        }
    }
    elements
}

pub(crate) fn get(request: &Request<'_>) -> Result<Reply, ApiError> {
    let policy = request.policy()?;
    let uses = request.directory().uses(request.account.id, policy.id());
    let mut elements = describe(policy, uses);
    if let Managed::Own(_, entity, own) = policy {
        elements.extend(own.description.as_ref().map(|description| text("Description", description)));
        elements.extend((!entity.tags.is_empty()).then(|| tags(&entity.tags)));
    }
    Ok(Reply::new(vec![parent("Policy", elements)]))
}

pub(crate) fn list(request: &Request<'_>) -> Result<Reply, ApiError> {
    let (inputs, directory, account) = (request.inputs, request.directory(), request.account.id);
    let (prefix, only_attached) = (inputs.path_prefix()?, inputs.flag("OnlyAttached")?);
    let (with_canned, with_own) = match inputs.get("Scope") {
        None | Some("All") => (true, true),
        Some("AWS") => (true, false),
        Some("Local") => (false, true),
        Some(_) => return refuse(ErrorCode::ValidationError, "Scope must be All, AWS or Local."),
    };
    let usage = Usage::of(request)?;
    let canned = Directory::canned().filter(|_| with_canned);
    let own = directory.entities(account, EntityKind::Policy).filter(|_| with_own);
    let uses_of = |policy: &Managed<'_>| directory.uses(account, policy.id());
    let is_wanted = |policy: &Managed<'_>| {
        let uses = uses_of(policy);
        let is_used = uses.attachments > 0 && usage != Usage::Boundary;
        let is_boundary = uses.boundaries > 0 && usage != Usage::Permissions;
        policy.path().starts_with(prefix) && (is_used || is_boundary || !only_attached && usage == Usage::Any)
    };
    let all = canned.chain(own.filter_map(|entity| directory.own_policy(entity))).filter(is_wanted);
    // Canned and own policies may have the same name.
    let (policies, end) =
        Page::of(inputs)?.cut(all, |policy| format!("{} {}", policy.name().to_lowercase(), policy.id()));
    let mut result =
        vec![list_of("Policies", policies.iter().map(|policy| describe(policy, uses_of(policy))))];
    result.extend(end);
    Ok(Reply::new(result))
}

/// For what a policy is used.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Usage {
    Any,
    Permissions,
    Boundary,
}

impl Usage {
    fn of(request: &Request<'_>) -> Result<Usage, ApiError> {
        match request.inputs.get("PolicyUsageFilter") {
            None => Ok(Usage::Any),
            Some("PermissionsPolicy") => Ok(Usage::Permissions),
            Some("PermissionsBoundary") => Ok(Usage::Boundary),
            Some(_) => refuse(
                ErrorCode::ValidationError,
                "PolicyUsageFilter must be PermissionsPolicy or PermissionsBoundary.",
            ),
        }
    }
}

/// The users, groups and roles that have a policy.
pub(crate) fn list_entities(request: &Request<'_>) -> Result<Reply, ApiError> {
    let inputs = request.inputs;
    let (policy, prefix, usage) = (request.policy()?.id(), inputs.path_prefix()?, Usage::of(request)?);
    let only = match inputs.get("EntityFilter") {
        None => None,
        Some("User") => Some(EntityKind::User),
        Some("Group") => Some(EntityKind::Group),
        Some("Role") => Some(EntityKind::Role),
        Some("LocalManagedPolicy" | "AWSManagedPolicy") => Some(EntityKind::Policy),
        Some(_) => return refuse(ErrorCode::ValidationError, "EntityFilter must be User, Group or Role."),
    };
    let is_wanted = |entity: &&Arc<Entity>| {
        let is_attached = entity.policies.contains(policy) && usage != Usage::Boundary;
        let is_boundary = entity.boundary.as_ref() == Some(policy) && usage != Usage::Permissions;
        let is_kind = only.is_none_or(|kind| entity.arn.kind == kind);
        is_kind && entity.arn.path.starts_with(prefix) && (is_attached || is_boundary)
    };
    let all = holders(request).filter(is_wanted);
    let (entities, end) = Page::of(inputs)?.cut(all, |entity| entity.id.to_string());
    let of = |element, kind| {
        let own = entities.iter().filter(|entity| entity.arn.kind == kind);
        let [_, name, id] = names(kind);
        list_of(element, own.map(|entity| vec![text(name, &entity.arn.name), text(id, &entity.id)]))
    };
    let mut result = vec![
        of("PolicyGroups", EntityKind::Group),
        of("PolicyUsers", EntityKind::User),
        of("PolicyRoles", EntityKind::Role),
    ];
    result.extend(end);
    Ok(Reply::new(result))
}

pub(crate) fn delete(request: &Request<'_>) -> Result<Reply, ApiError> {
    let (entity, policy) = own(request)?;
    if request.directory().uses(request.account.id, &entity.id) != Uses::default() {
        return refuse(ErrorCode::DeleteConflict, "Cannot delete a policy attached to entities.");
    }
    if request.directory().documents(&entity.id).count() > 1 {
        let message = "This policy has more than one version. Before you delete a policy, you must delete the policy's \
                       versions. The default version is deleted with the policy.";
        return refuse(ErrorCode::DeleteConflict, message);
    }
    let version = RowName::document(&entity.id, &version_name(policy.current));
    Ok(Reply::default().remove(RowName::Entity(entity.id.clone())).remove(version))
}
