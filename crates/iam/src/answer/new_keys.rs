//! Creates access keys: generated ones, and pairs that exist elsewhere (access 5, 67).

use super::keys::{describe, parse_status};
use crate::context::Request;
use crate::directory::AccessKey;
use crate::error::{ApiError, ErrorCode, refuse};
use crate::reply::{Element, Reply, parent, text};
use crate::rows::{Entity, Format, KeyRow, KeyStatus, Row, RowName, Seconds};
use crate::seal::Purpose;
use esker_access::{Action, PolicyKind, Resource};
use esker_s3::times::parse_iso8601;
use esker_types::FormatLevel;
use ring::digest::{SHA256, digest};
use std::ops::RangeInclusive;

/// Most keys of a user. From format level 5 on, service keys don't count.
pub(super) const KEYS_MAX: usize = 2;
/// Most service keys of a user. One commit must be able to remove the user with all keys, policies and devices.
const SERVICE_KEYS_MAX: usize = 100;
/// How long a service key may last, in seconds: up to ten years.
const SERVICE_SECONDS: RangeInclusive<u32> = 900..=315_360_000;
const NAME_CHARS_MAX: usize = 64;
/// The lower bounds are MinIO's, so that its keys can be imported.
const ID_BYTES: RangeInclusive<usize> = 3..=128;
const SECRET_BYTES: RangeInclusive<usize> = 8..=1_024;

pub(crate) fn create(request: &Request<'_>) -> Result<Reply, ApiError> {
    let user = request.entity()?;
    let row = wanted(request, user)?;
    check_quota(request, &row)?;
    let ((name, row), shown) = generate(request, user, row)?;
    Ok(Reply::new(vec![parent("AccessKey", shown)]).put(name, row))
}

/// Stores a given pair. Neither the reply nor a refusal contains the secret. `DryRun` stores nothing, so that a plan
/// can compare a secret.
pub(crate) fn import(request: &Request<'_>) -> Result<Reply, ApiError> {
    let (user, directory) = (request.entity()?, request.directory());
    // All accounts share one space of ids, and a taken id blocks a new root key.
    if request.account.id != directory.first_account().id {
        let message = "Only the first account can import access keys. Use CreateAccessKey.";
        return refuse(ErrorCode::AccessDenied, message);
    }
    // A policy that forbids or limits new keys applies to these, too.
    request.authorize_for(Action::CreateAccessKey, Resource::Entity(&user.arn))?;
    request.needs_level(FormatLevel::Five, "ImportAccessKey")?;
    let (id, secret) = (request.inputs.required("AccessKeyId")?, request.inputs.required("SecretAccessKey")?);
    check_pair(id, secret)?;
    let row = wanted(request, user)?;
    let reply = |row: &KeyRow, is_new: bool| {
        Reply::new(vec![parent("AccessKey", describe(&user.arn.name, id, row)), text("Created", is_new)])
    };
    let taken = |why: &str| refuse(ErrorCode::EntityAlreadyExists, format!("The access key {id} {why}."));
    let is_of_root =
        directory.root_keys().is_some_and(|keys| keys.pairs().iter().any(|pair| pair.access_key == id));
    match directory.access_key(id) {
        Some(key) if *key.user() == user.id && has_secret(request, key, secret) => Ok(reply(&key.row, false)),
        Some(key) if *key.user() == user.id => {
            taken("exists with another secret; to replace it, delete it first")
        }
        None if !is_of_root => {
            check_quota(request, &row)?;
            if request.inputs.flag("DryRun")? {
                return Ok(reply(&row, true));
            }
            let incarnation = Some(request.context.entropy.id());
            let row = KeyRow { secret: seal(request, id, secret)?, incarnation, ..row };
            Ok(reply(&row, true).put(RowName::Key(id.to_owned()), Row::Key(row)))
        }
        _ => taken("belongs to somebody else; choose another id"),
    }
}

/// An active key that has no secret yet.
pub(super) fn plain(request: &Request<'_>, user: &Entity) -> KeyRow {
    KeyRow {
        version: Format,
        user: user.id.clone(),
        created: request.now().into(),
        status: KeyStatus::Active,
        secret: Vec::new(),
        expires: None,
        policy: None,
        used: None,
        service: false,
        name: None,
        description: None,
        incarnation: None,
    }
}

/// Gives a key a random id and secret. Returns its row, and what is shown of it, with the secret.
pub(super) fn generate(
    request: &Request<'_>,
    user: &Entity,
    row: KeyRow,
) -> Result<((RowName, Row), Vec<Element>), ApiError> {
    let entropy = request.context.entropy;
    let (id, secret) = (format!("AKIA{}", entropy.id()), entropy.secret());
    if request.directory().access_key(&id).is_some() {
        return refuse(ErrorCode::ServiceFailure, "The new id is taken. Please try again.");
    }
    let row = KeyRow { secret: seal(request, &id, &secret)?, ..row };
    let mut shown = describe(&user.arn.name, &id, &row);
    shown.push(text("SecretAccessKey", secret));
    Ok(((RowName::Key(id), Row::Key(row)), shown))
}

/// The key that the parameters describe, without a secret.
fn wanted(request: &Request<'_>, user: &Entity) -> Result<KeyRow, ApiError> {
    let inputs = request.inputs;
    let given = |parameter: &str| inputs.get(parameter).filter(|value| !value.is_empty());
    let kind =
        if request.context.level >= FormatLevel::Five { PolicyKind::ServiceKey } else { PolicyKind::Session };
    let row = KeyRow {
        status: inputs.get("Status").map_or(Ok(KeyStatus::Active), parse_status)?,
        expires: expiry(request)?,
        policy: given("Policy").map(|_| inputs.policy("Policy", kind, None)).transpose()?.map(str::to_owned),
        service: inputs.flag("Service")?,
        name: given("Name").map(str::to_owned),
        description: inputs.description()?,
        ..plain(request, user)
    };
    if row.service || row.name.is_some() || row.description.is_some() {
        request.needs_level(FormatLevel::Five, "A key with Service, Name or Description")?;
    }
    let is_bad = |name: &str| name.chars().count() > NAME_CHARS_MAX || name.contains(char::is_control);
    if row.name.as_deref().is_some_and(is_bad) {
        let message =
            format!("Name must have at most {NAME_CHARS_MAX} characters, and no control characters.");
        return refuse(ErrorCode::ValidationError, message);
    }
    // The sessions of other keys would outlive them.
    if row.expires.is_some() && !row.is_service_key() {
        return refuse(
            ErrorCode::ValidationError,
            "Only a service key expires: add a Policy or Service=true.",
        );
    }
    Ok(row)
}

/// A date may have passed: an expired key is imported as one.
fn expiry(request: &Request<'_>) -> Result<Option<Seconds>, ApiError> {
    let seconds = request.inputs.number("DurationSeconds", SERVICE_SECONDS)?;
    match (seconds, request.inputs.get("ExpirationDate").map(parse_iso8601)) {
        (_, None) => Ok(seconds.map(|seconds| Seconds(request.now().seconds() + u64::from(seconds)))),
        (None, Some(Some(date))) => Ok(Some(date.into())),
        (None, Some(None)) => {
            refuse(ErrorCode::ValidationError, "ExpirationDate must be a time such as 2030-01-31T12:00:00Z.")
        }
        (Some(_), Some(_)) => {
            refuse(ErrorCode::ValidationError, "Give either DurationSeconds or ExpirationDate, not both.")
        }
    }
}

fn check_quota(request: &Request<'_>, new: &KeyRow) -> Result<(), ApiError> {
    let mut keys = request.directory().keys_of(&new.user);
    let (mut quota, mut most) = ("AccessKeysPerUser", KEYS_MAX);
    if request.context.level >= FormatLevel::Five {
        keys.retain(|key| key.is_service_key() == new.is_service_key());
        if new.is_service_key() {
            (quota, most) = ("ServiceKeysPerUser", SERVICE_KEYS_MAX);
        }
    }
    if keys.len() >= most {
        return refuse(ErrorCode::LimitExceeded, format!("Cannot exceed quota for {quota}: {most}"));
    }
    Ok(())
}

/// A refusal quotes neither value, since they may have been swapped.
fn check_pair(id: &str, secret: &str) -> Result<(), ApiError> {
    // A comma separates the fields of the Authorization header.
    let is_signable = id.trim() == id && id.bytes().all(|b| (b' '..=b'~').contains(&b) && b != b',');
    let is_temporary = id.len() == 20
        && id.starts_with("ASIA")
        && id.bytes().all(|b| b.is_ascii_uppercase() || b.is_ascii_digit());
    let message = if !ID_BYTES.contains(&id.len()) || !is_signable {
        format!(
            "AccessKeyId must have {} to {} printable ASCII characters, no comma, and no space at either end.",
            ID_BYTES.start(),
            ID_BYTES.end()
        )
    } else if is_temporary || id.starts_with("job/") {
        // Rate limits and the audit log know temporary keys and batch jobs by these names.
        "AccessKeyId is reserved: it has the form of a temporary key, or begins with job/.".to_owned()
    } else if !SECRET_BYTES.contains(&secret.len()) {
        format!("SecretAccessKey must have {} to {} bytes.", SECRET_BYTES.start(), SECRET_BYTES.end())
    } else {
        return Ok(());
    };
    refuse(ErrorCode::ValidationError, message)
}

/// Compares digests, so that the time taken reveals nothing of the secret.
fn has_secret(request: &Request<'_>, key: &AccessKey, secret: &str) -> bool {
    let hash = |secret: &str| digest(&SHA256, secret.as_bytes());
    key.secret(request.context.key).is_some_and(|own| hash(&own).as_ref() == hash(secret).as_ref())
}

fn seal(request: &Request<'_>, id: &str, secret: &str) -> Result<Vec<u8>, ApiError> {
    let context = request.context;
    let sealed = context.key.seal(Purpose::AccessKey, id, context.entropy.salt(), secret.as_bytes());
    sealed.ok_or_else(|| {
        ApiError::new(ErrorCode::ServiceFailure, "The new key can't be stored. Please try again.")
    })
}
