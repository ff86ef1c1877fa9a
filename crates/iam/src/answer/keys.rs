//! Lists, disables and deletes users' access keys.

use crate::context::Request;
use crate::directory::AccessKey;
use crate::error::{ApiError, ErrorCode, refuse};
use crate::reply::{Element, Page, Reply, list as list_of, parent, text, time};
use crate::rows::{KeyRow, KeyStatus, Row, RowName};

pub(super) fn describe(user: &str, id: &str, row: &KeyRow) -> Vec<Element> {
    let status = match row.status {
        KeyStatus::Active => "Active",
        KeyStatus::Inactive => "Inactive",
    };
    let mut elements = vec![
        text("UserName", user),
        text("AccessKeyId", id),
        text("Status", status),
        time("CreateDate", row.created),
    ];
    // Ours; clients of AWS skip them.
    elements.extend(row.policy.as_ref().map(|policy| super::describe::document("Policy", policy)));
    elements.extend(row.expires.map(|at| time("ExpirationDate", at)));
    elements.extend(row.is_service_key().then(|| text("Service", true)));
    elements.extend(row.name.as_ref().map(|name| text("Name", name)));
    elements.extend(row.description.as_ref().map(|description| text("Description", description)));
    elements
}

pub(super) fn parse_status(status: &str) -> Result<KeyStatus, ApiError> {
    match status {
        "Active" => Ok(KeyStatus::Active),
        "Inactive" => Ok(KeyStatus::Inactive),
        _ => refuse(ErrorCode::ValidationError, "Status must be Active or Inactive."),
    }
}

pub(crate) fn list(request: &Request<'_>) -> Result<Reply, ApiError> {
    let user = request.entity()?;
    let keys = request.directory().keys_of(&user.id);
    let (keys, end) = Page::of(request.inputs)?.cut(keys, |key| key.id().to_owned());
    let shown = keys.into_iter().map(|key| describe(&user.arn.name, key.id(), &key.row));
    let mut result = vec![list_of("AccessKeyMetadata", shown)];
    result.extend(end);
    Ok(Reply::new(result))
}

pub(crate) fn update(request: &Request<'_>) -> Result<Reply, ApiError> {
    let key = own_key(request)?;
    let status = parse_status(request.inputs.required("Status")?)?;
    let row = KeyRow { status, ..KeyRow::clone(&key.row) };
    Ok(Reply::default().put(RowName::Key(key.id().to_owned()), Row::Key(row)))
}

pub(crate) fn delete(request: &Request<'_>) -> Result<Reply, ApiError> {
    Ok(Reply::default().remove(RowName::Key(own_key(request)?.id().to_owned())))
}

/// The key that the call names, if it is its user's.
fn own_key<'a>(request: &Request<'a>) -> Result<&'a AccessKey, ApiError> {
    let (user, id) = (request.entity()?, request.inputs.required("AccessKeyId")?);
    let key = request.directory().access_key(id).filter(|key| *key.user() == user.id);
    key.ok_or_else(no_such_key)
}

/// Logs record the message, so it doesn't repeat the id, which may be a secret given by mistake.
fn no_such_key() -> ApiError {
    ApiError::new(ErrorCode::NoSuchEntity, "The Access Key with that id cannot be found.")
}

pub(crate) fn last_used(request: &Request<'_>) -> Result<Reply, ApiError> {
    let user = request.entity().map_err(|_| no_such_key())?;
    let used = match &own_key(request)?.row.used {
        Some(used) => vec![
            time("LastUsedDate", used.at),
            text("ServiceName", &used.service),
            text("Region", request.context.request.region),
        ],
        None => vec![text("ServiceName", "N/A"), text("Region", "N/A")],
    };
    Ok(Reply::new(vec![text("UserName", &user.arn.name), parent("AccessKeyLastUsed", used)]))
}
