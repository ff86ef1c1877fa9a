//! Inline policies of users, groups and roles.

use super::describe::{document, names};
use crate::context::Request;
use crate::directory::{Document, kind_of_policies};
use crate::error::{ApiError, ErrorCode, refuse};
use crate::reply::{Page, Reply, text, texts};
use crate::rows::{DocumentRow, EntityId, Format, Row, RowName};
use esker_access::length_without_white_space;
use std::sync::Arc;

/// Longest name of a policy.
const NAME_MAX: usize = 128;

pub(crate) fn put(request: &Request<'_>) -> Result<Reply, ApiError> {
    let (entity, inputs) = (request.entity()?, request.inputs);
    let name = inputs.name("PolicyName", NAME_MAX)?;
    let kind = kind_of_policies(entity.arn.kind);
    let replaced = request.directory().document(&entity.id, name).map(|old| &*old.policy);
    let text = inputs.policy("PolicyDocument", kind, replaced)?;
    let others = request.directory().documents(&entity.id);
    let others = others.filter(|other| other.row.name.to_lowercase() != name.to_lowercase());
    let length: usize = others.map(|other| length_without_white_space(&other.row.text)).sum();
    if length + length_without_white_space(text) > kind.length_max() {
        let message =
            format!("Maximum policy size of {} bytes exceeded for {}", kind.length_max(), entity.arn.name);
        return refuse(ErrorCode::LimitExceeded, message);
    }
    let row = new_document(request, name, text);
    Ok(Reply::default().put_document(&entity.id, row))
}

pub(super) fn new_document(request: &Request<'_>, name: &str, text: &str) -> DocumentRow {
    let (name, text) = (name.to_owned(), text.to_owned());
    DocumentRow { version: Format, name, created: request.now().into(), text }
}

impl Reply {
    pub(super) fn put_document(self, owner: &EntityId, row: DocumentRow) -> Reply {
        self.put(RowName::document(owner, &row.name), Row::Document(row))
    }
}

pub(crate) fn get(request: &Request<'_>) -> Result<Reply, ApiError> {
    let (entity, policy) = (request.entity()?, named(request)?);
    let [_, name, _] = names(entity.arn.kind);
    Ok(Reply::new(vec![
        text(name, &entity.arn.name),
        text("PolicyName", &policy.row.name),
        document("PolicyDocument", &policy.row.text),
    ]))
}

fn named<'a>(request: &Request<'a>) -> Result<&'a Arc<Document>, ApiError> {
    let name = request.inputs.required("PolicyName")?;
    let message = || format!("The policy with name {name} cannot be found.");
    let policy = request.directory().document(&request.entity()?.id, name);
    policy.ok_or_else(|| ApiError::new(ErrorCode::NoSuchEntity, message()))
}

pub(crate) fn list(request: &Request<'_>) -> Result<Reply, ApiError> {
    let policies = request.directory().documents(&request.entity()?.id);
    let (policies, end) = Page::of(request.inputs)?.cut(policies, |policy| policy.row.name.to_lowercase());
    let mut result = vec![texts("PolicyNames", policies.iter().map(|policy| &policy.row.name))];
    result.extend(end);
    Ok(Reply::new(result))
}

pub(crate) fn delete(request: &Request<'_>) -> Result<Reply, ApiError> {
    let name = RowName::document(&request.entity()?.id, &named(request)?.row.name);
    Ok(Reply::default().remove(name))
}
