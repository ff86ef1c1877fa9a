//! Users' access keys, and the keys of services.

use crate::context::Request;
use crate::directory::AccessKey;
use crate::error::{ApiError, ErrorCode, refuse};
use crate::reply::{Element, Page, Reply, list as list_of, parent, text, time};
use crate::rows::{Entity, Format, KeyRow, KeyStatus, Row, RowName, Seconds};
use crate::seal::Purpose;
use esker_access::PolicyKind;

/// Most keys of a user.
pub(super) const KEYS_MAX: usize = 2;

/// How long the key of a service may last, in seconds: up to ten years.
const SERVICE_SECONDS: std::ops::RangeInclusive<u32> = 900..=315_360_000;

pub(crate) fn create(request: &Request<'_>) -> Result<Reply, ApiError> {
    let (user, inputs) = (request.entity()?, request.inputs);
    if request.directory().keys_of(&user.id).len() >= KEYS_MAX {
        return refuse(
            ErrorCode::LimitExceeded,
            format!("Cannot exceed quota for AccessKeysPerUser: {KEYS_MAX}"),
        );
    }
    let policy = inputs.get("Policy").filter(|text| !text.is_empty());
    if policy.is_some() {
        inputs.policy("Policy", PolicyKind::Session, None)?;
    }
    let seconds = inputs.number("DurationSeconds", SERVICE_SECONDS)?;
    if seconds.is_some() && policy.is_none() {
        let message = "Only the key of a service expires, which has a Policy of its own.";
        return refuse(ErrorCode::ValidationError, message);
    }
    let ((name, row), shown) = new(request, user, seconds, policy)?;
    Ok(Reply::new(vec![parent("AccessKey", shown)]).put(name, row))
}

/// A new key of a user: its row, and what is shown of it, with the secret.
pub(super) fn new(
    request: &Request<'_>,
    user: &Entity,
    seconds: Option<u32>,
    policy: Option<&str>,
) -> Result<((RowName, Row), Vec<Element>), ApiError> {
    let entropy = request.context.entropy;
    let id = format!("AKIA{}", entropy.id());
    let secret = entropy.secret();
    let sealed = request.context.key.seal(Purpose::AccessKey, &id, entropy.salt(), secret.as_bytes());
    let Some(sealed) = sealed.filter(|_| request.directory().access_key(&id).is_none()) else {
        return refuse(ErrorCode::ServiceFailure, "The new key can't be stored. Please try again.");
    };
    let created = Seconds::from(request.now());
    let row = KeyRow {
        version: Format,
        user: user.id.clone(),
        created,
        status: KeyStatus::Active,
        secret: sealed,
        expires: seconds.map(|seconds| Seconds(created.0 + u64::from(seconds))),
        policy: policy.map(str::to_owned),
        used: None,
    };
    let mut shown = describe(&user.arn.name, &id, &row);
    shown.push(text("SecretAccessKey", secret));
    Ok(((RowName::Key(id), Row::Key(row)), shown))
}

fn describe(user: &str, id: &str, row: &KeyRow) -> Vec<Element> {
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
    elements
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
    let status = match request.inputs.required("Status")? {
        "Active" => KeyStatus::Active,
        "Inactive" => KeyStatus::Inactive,
        _ => return refuse(ErrorCode::ValidationError, "Status must be Active or Inactive."),
    };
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
    key.ok_or_else(|| no_such_key(id))
}

fn no_such_key(id: &str) -> ApiError {
    ApiError::new(ErrorCode::NoSuchEntity, format!("The Access Key with id {id} cannot be found."))
}

pub(crate) fn last_used(request: &Request<'_>) -> Result<Reply, ApiError> {
    let user =
        request.entity().map_err(|_| no_such_key(request.inputs.get("AccessKeyId").unwrap_or_default()))?;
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
