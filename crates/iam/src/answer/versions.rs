//! Versions of managed policies.

use super::describe::document;
use super::documents::new_document;
use super::policies;
use crate::context::Request;
use crate::directory::{Managed, version_name, version_number};
use crate::error::{ApiError, ErrorCode, refuse};
use crate::reply::{Element, Page, Reply, list as list_of, parent, text, time};
use crate::rows::{Details, Entity, ManagedPolicy, RowName, Seconds};

/// Most versions of a policy.
pub(super) const VERSIONS_MAX: usize = 5;

/// A version as replies show it.
struct Version<'a> {
    number: u32,
    text: &'a str,
    created: Seconds,
    is_default: bool,
}

impl Version<'_> {
    fn describe(&self) -> Vec<Element> {
        vec![
            text("VersionId", version_name(self.number)),
            text("IsDefaultVersion", self.is_default),
            time("CreateDate", self.created),
        ]
    }

    fn describe_with_document(&self) -> Vec<Element> {
        let mut elements = self.describe();
        elements.push(document("Document", self.text));
        elements
    }
}

fn versions<'a>(policy: &Managed<'a>) -> Vec<Version<'a>> {
    match policy {
        Managed::Canned(_, policy) => {
            vec![Version { number: 1, text: &policy.document, created: Seconds(0), is_default: true }]
        }
        Managed::Own(directory, entity, own) => {
            let versions = directory.documents(&entity.id).filter_map(|version| {
                let number = version_number(&version.row.name)?;
                let (text, created) = (version.row.text.as_str(), version.row.created);
                Some(Version { number, text, created, is_default: number == own.current })
            });
            versions.collect()
        }
    }
}

/// All versions with their documents, for the details of an account.
pub(super) fn describe_all(policy: &Managed<'_>) -> Element {
    list_of("PolicyVersionList", versions(policy).iter().map(Version::describe_with_document))
}

fn named<'a>(request: &Request<'a>) -> Result<Version<'a>, ApiError> {
    let (name, policy) = (request.inputs.required("VersionId")?, request.policy()?);
    let found = versions(policy).into_iter().find(|version| version_number(name) == Some(version.number));
    let message = || format!("Policy {} version {name} does not exist or is not attachable.", policy.arn());
    found.ok_or_else(|| ApiError::new(ErrorCode::NoSuchEntity, message()))
}

pub(crate) fn create(request: &Request<'_>) -> Result<Reply, ApiError> {
    let (entity, policy) = policies::own(request)?;
    let text = policies::document(request, request.policy()?.current().as_deref())?;
    let is_default = request.inputs.flag("SetAsDefault")?;
    if request.directory().documents(&entity.id).count() >= VERSIONS_MAX {
        let message = format!(
            "A managed policy can have up to {VERSIONS_MAX} versions. Before you create a new version, you must delete an \
             existing version."
        );
        return refuse(ErrorCode::LimitExceeded, message);
    }
    let number = policy.latest + 1;
    let created = Seconds::from(request.now());
    let current = if is_default { number } else { policy.current };
    let changed =
        change(entity, ManagedPolicy { latest: number, current, updated: created, ..policy.clone() });
    let shown = Version { number, text, created, is_default }.describe();
    let row = new_document(request, &version_name(number), text);
    Ok(Reply::new(vec![parent("PolicyVersion", shown)]).put_entity(changed).put_document(&entity.id, row))
}

fn change(entity: &Entity, policy: ManagedPolicy) -> Entity {
    Entity { details: Details::Policy(policy), ..entity.clone() }
}

pub(crate) fn get(request: &Request<'_>) -> Result<Reply, ApiError> {
    Ok(Reply::new(vec![parent("PolicyVersion", named(request)?.describe_with_document())]))
}

pub(crate) fn list(request: &Request<'_>) -> Result<Reply, ApiError> {
    let all = versions(request.policy()?);
    let (versions, end) = Page::of(request.inputs)?.cut(all, |version| format!("{:010}", version.number));
    let mut result = vec![list_of("Versions", versions.iter().map(Version::describe))];
    result.extend(end);
    Ok(Reply::new(result))
}

pub(crate) fn set_default(request: &Request<'_>) -> Result<Reply, ApiError> {
    let ((entity, policy), version) = (policies::own(request)?, named(request)?);
    let policy = ManagedPolicy { current: version.number, updated: request.now().into(), ..policy.clone() };
    Ok(Reply::default().put_entity(change(entity, policy)))
}

pub(crate) fn delete(request: &Request<'_>) -> Result<Reply, ApiError> {
    let ((entity, _), version) = (policies::own(request)?, named(request)?);
    if version.is_default {
        return refuse(ErrorCode::DeleteConflict, "Cannot delete the default version of a policy.");
    }
    Ok(Reply::default().remove(RowName::document(&entity.id, &version_name(version.number))))
}
