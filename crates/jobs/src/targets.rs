//! `/_esker/Targets`: operators list, add, test and remove targets, and skip their events (changes 10, 11).

use crate::deliveries::Deliveries;
use crate::request::{bucket_name, flag, required};
use esker_access::AccountId;
use esker_client::api::Call;
use esker_client::api::targets::{
    Delivery, DeliveryState, EventFormat, MISSING, NewTarget, QUEUE, STORE, Skipped, Target, TargetCheck,
    TargetList,
};
use esker_index::command::TargetChange;
use esker_index::query::DeliveryStatus;
use esker_index::records::{DeliveryRecord, ExternalTarget, TargetKind, TargetOptions, TargetRecord};
use esker_objects::Objects;
use esker_objects::observer::audited;
use esker_objects::targets::target_id;
use esker_s3::notification::is_target_name;
use esker_s3::request::query::Query;
use esker_s3::{ErrorCode, S3Error};
use esker_types::{FormatLevel, GroupId, Timestamp};
use std::collections::BTreeMap;
use std::sync::Arc;

/// What a request acts on.
#[derive(Clone, Copy)]
pub(crate) struct Context<'a> {
    pub(crate) objects: &'a Objects,
    pub(crate) deliveries: &'a Deliveries,
}

/// Returns the JSON reply: a list, or the target as it is after the action.
pub(crate) async fn answer(
    cx: Context<'_>,
    call: Call,
    given: &Query,
    body: &[u8],
) -> Result<String, S3Error> {
    if call == Call::ListTargets {
        return call.reply(&TargetList { targets: list(cx, given).await? });
    }
    let id = named(cx.objects, given).await?;
    let action = required(given, "action")?;
    audited(|notes| notes.resource = Some(format!("{action} {id}")));
    let mut skipped = None;
    match call {
        Call::AddTarget => add(cx, call, &id, body).await.map(drop)?,
        Call::CheckTarget => return call.reply(&add(cx, call, &id, body).await?),
        Call::TestTarget if is_store(cx.objects.target(&id).await?.as_ref()) => {
            cx.deliveries.check_store(&id, None).await?;
        }
        Call::TestTarget => cx.deliveries.test(&id).await?,
        Call::SkipEvents => skipped = skip(cx, &id, given).await?,
        Call::RemoveTarget => remove(cx.objects, &id, flag(given, "with-messages")?).await?,
        _ => return Err(ErrorCode::InternalError.into()),
    }
    call.reply(&Target { skipped, ..show(cx, &id).await? })
}

/// The id of the target that a request names.
async fn named(objects: &Objects, given: &Query) -> Result<String, S3Error> {
    let name = required(given, "name")?;
    if !is_target_name(name) {
        return Err(invalid("A target's name has 1 to 80 letters, digits, hyphens and underscores."));
    }
    let account = match given.get("account") {
        Some(account) => account_id(objects, account).await?,
        None => objects.first_account().id,
    };
    Ok(target_id(account, name))
}

/// Any id is accepted, so that the targets of a removed account can be removed too.
async fn account_id(objects: &Objects, name_or_id: &str) -> Result<AccountId, S3Error> {
    if let Some(id) = AccountId::parse(name_or_id) {
        return Ok(id);
    }
    let directory = objects.identities.refreshed().await?;
    let found = directory.accounts().find(|account| account.display_name.eq_ignore_ascii_case(name_or_id));
    found.map(|account| account.id).ok_or_else(|| no_such_account(name_or_id))
}

fn is_store(record: Option<&TargetRecord>) -> bool {
    matches!(record, Some(TargetRecord { kind: TargetKind::External(target), .. }) if target.is_store())
}

/// The id of a delivery's target.
fn target_of(status: &DeliveryStatus) -> &str {
    DeliveryRecord::split_name(&status.target).0
}

/// For `CheckTarget` it stops short of the commit.
async fn add(cx: Context<'_>, call: Call, id: &str, body: &[u8]) -> Result<TargetCheck, S3Error> {
    let Context { objects, deliveries } = cx;
    let (account, name) = id.split_once(':').unwrap_or_default();
    if objects.identities.refreshed().await?.account_by_owner(account).is_none() {
        return Err(no_such_account(account));
    }
    let NewTarget { url, secret, ca, replace, format } = parse_body(body)?;
    let target = esker_sinks::Target { url, secret, ca };
    let checked = match target.url.starts_with("s3") {
        true if format.is_some() => Err("a store takes no events; leave out --format".to_owned()),
        true => deliveries.open_store(&target).map(drop),
        false => esker_sinks::open(&target, Arc::clone(&objects.clock)).map(drop).map_err(|error| error.0),
    };
    let existing = objects.target(id).await?;
    let mut unchanged = false;
    let checked = match existing.as_ref().map(|record| &record.kind) {
        Some(TargetKind::External(old))
            if objects.target_secret(old).is_ok_and(|old| old == target.secret) =>
        {
            unchanged = old.url == target.url && old.ca == target.ca;
            checked
        }
        _ => esker_sinks::check_new_secret(&target).map_err(|error| error.0).and(checked),
    };
    checked.map_err(|error| invalid(format!("The target is invalid: {}.", error.trim_end_matches('.'))))?;
    if esker_sinks::secret_needs_level_six(&target) {
        objects.metadata.needs_level(GroupId::DIRECTORY, FormatLevel::Six)?;
    }
    // Rotating a secret must not change what consumers get.
    let had_minio_format = existing.as_ref().is_some_and(TargetRecord::has_minio_format);
    let has_minio_format = format.map_or(had_minio_format, |format| format == EventFormat::Minio);
    // Some webhooks have a token in their path, so the audit log gets only the hosts.
    let hosts = target.url.split(['/', '?', '#']).take(3).collect::<Vec<_>>().join("/");
    let sealed = objects.seal_target(target.url, target.secret.as_deref(), target.ca)?;
    let (verb, change) = match existing.map(|record| record.kind) {
        None => ("add", TargetChange::Add(sealed)),
        Some(TargetKind::External(_)) if replace => ("replace", TargetChange::Replace(sealed)),
        Some(TargetKind::External(_)) => {
            return Err(conflict(format!(
                "The target {name} already exists. Pass --replace to change it, with the secret and the CA that it needs."
            )));
        }
        Some(TargetKind::Queue(_)) => {
            return Err(conflict(format!("The account has a queue called {name}. Choose another name.")));
        }
    };
    if call == Call::AddTarget {
        audited(|notes| notes.resource = Some(format!("{verb} {id} {hosts}")));
        objects
            .change_target_with(id, change, TargetOptions { has_minio_format, ..TargetOptions::default() })
            .await?;
    }
    Ok(TargetCheck { unchanged: unchanged && has_minio_format == had_minio_format })
}

pub(crate) fn parse_body(body: &[u8]) -> Result<NewTarget, S3Error> {
    // The parser's own message may quote the secret.
    let new: NewTarget = serde_json::from_slice(body).map_err(|error| {
        let (line, column) = (error.line(), error.column());
        invalid(format!(
            "The body must be JSON with url, and optionally secret, ca, replace and format (s3 or minio): line {line}, column {column}."
        ))
    })?;
    for (field, text, max) in [
        ("URL", Some(&new.url), ExternalTarget::URL_BYTES_MAX),
        ("secret", new.secret.as_ref(), ExternalTarget::SECRET_BYTES_MAX),
        ("CA file", new.ca.as_ref(), ExternalTarget::CA_BYTES_MAX),
    ] {
        if text.is_some_and(|text| text.len() > max) {
            return Err(invalid(format!("The {field} can have at most {max} bytes.")));
        }
    }
    Ok(new)
}

async fn skip(cx: Context<'_>, id: &str, given: &Query) -> Result<Option<Skipped>, S3Error> {
    let bucket = bucket_name(required(given, "bucket")?)?;
    let all = flag(given, "all")?;
    audited(|notes| {
        notes.resource = Some(format!("{} {id} {bucket}", if all { "skip all" } else { "skip" }));
    });
    let mut deliveries = cx.deliveries.statuses().await?;
    deliveries.retain(|status| target_of(status) == id && status.name == bucket);
    if all && deliveries.iter().any(|status| status.replication.is_some()) {
        // One for each destination.
        for status in &deliveries {
            cx.deliveries.skip(status, all).await?;
        }
        return Ok(None);
    }
    // A deleted bucket of the same name may still have a delivery. The oldest that is stuck comes first.
    let first = match all {
        true => deliveries.iter().max_by_key(|status| status.bucket),
        false => {
            deliveries.iter().min_by_key(|status| (status.error.is_none(), status.unread == 0, status.bucket))
        }
    };
    let status = first.ok_or_else(|| {
        not_found(format!("The bucket {bucket} does not send to this target. See esker target list."))
    })?;
    cx.deliveries.skip(status, all).await
}

async fn remove(objects: &Objects, id: &str, with_messages: bool) -> Result<(), S3Error> {
    let (account, name) = id.split_once(':').unwrap_or_default();
    match objects.target(id).await?.map(|record| record.kind) {
        Some(TargetKind::External(_)) => objects.change_target(id, TargetChange::Remove).await,
        Some(TargetKind::Queue(_)) if with_messages => {
            objects.change_target(id, TargetChange::DeleteQueue).await
        }
        Some(TargetKind::Queue(_)) => Err(conflict(format!(
            "The target {name} is a queue. Pass --with-messages to delete it and its messages."
        ))),
        None => Err(not_found(format!("The account {account} has no target {name}. See esker target list."))),
    }
}

async fn list(cx: Context<'_>, given: &Query) -> Result<Vec<Target>, S3Error> {
    let objects = cx.objects;
    if given.get("name").is_some() {
        let target = show(cx, &named(objects, given).await?).await?;
        return Ok(Vec::from_iter(
            (target.kind != MISSING || !target.deliveries.is_empty()).then_some(target),
        ));
    }
    let prefix = match given.get("account") {
        Some(account) => target_id(account_id(objects, account).await?, ""),
        None => String::new(),
    };
    let mut targets = BTreeMap::new();
    for (id, record) in objects.targets(&prefix).await? {
        targets.insert(id.clone(), describe(objects, &id, Some(record)));
    }
    for status in cx.deliveries.statuses().await?.iter().filter(|status| status.target.starts_with(&prefix)) {
        let target =
            targets.entry(target_of(status).to_owned()).or_insert_with_key(|id| describe(objects, id, None));
        target.deliveries.push(delivery(status, objects.now()));
    }
    Ok(targets.into_values().collect())
}

async fn show(cx: Context<'_>, id: &str) -> Result<Target, S3Error> {
    let objects = cx.objects;
    let mut target = describe(objects, id, objects.target(id).await?);
    for status in cx.deliveries.statuses().await?.iter().filter(|status| target_of(status) == id) {
        target.deliveries.push(delivery(status, objects.now()));
    }
    Ok(target)
}

/// A target, still without its deliveries.
fn describe(objects: &Objects, id: &str, record: Option<TargetRecord>) -> Target {
    let (account, name) = id.split_once(':').unwrap_or_default();
    let missing = Target {
        name: name.to_owned(),
        account: account.to_owned(),
        arn: format!("arn:aws:sqs:{}:{id}", objects.settings.region),
        kind: MISSING.to_owned(),
        ..Target::default()
    };
    let format = record.as_ref().is_some_and(TargetRecord::has_minio_format).then_some(EventFormat::Minio);
    match record.map(|record| record.kind) {
        None => missing,
        Some(TargetKind::Queue(queue)) => {
            Target { kind: QUEUE.to_owned(), messages: Some(queue.messages), ..missing }
        }
        Some(TargetKind::External(store)) if store.is_store() => {
            let arn = format!("arn:aws:iam::{account}:role/{name}");
            Target {
                kind: STORE.to_owned(),
                arn,
                url: Some(store.url),
                ca: store.ca.map(without_keys),
                has_secret: true,
                ..missing
            }
        }
        Some(TargetKind::External(ExternalTarget { mut url, secret, ca })) => {
            let kind = esker_sinks::kind(&url).unwrap_or("unknown");
            // Only AMQP's query is known to hold no token.
            let query = url.find(['?', '#']).filter(|_| kind != "amqp");
            url.truncate(query.unwrap_or(url.len()));
            Target {
                kind: kind.to_owned(),
                url: Some(url),
                has_hidden_query: query.is_some(),
                ca: ca.map(without_keys),
                has_secret: secret.is_some(),
                format,
                ..missing
            }
        }
    }
}

/// A CA file that came through the API may be a combined one.
fn without_keys(pem: String) -> String {
    if !pem.contains("PRIVATE KEY") {
        return pem;
    }
    let bodies =
        pem.split("-----BEGIN CERTIFICATE-----").skip(1).filter_map(|rest| rest.split("-----").next());
    bodies.map(|body| format!("-----BEGIN CERTIFICATE-----{body}-----END CERTIFICATE-----\n")).collect()
}

fn delivery(status: &DeliveryStatus, now: Timestamp) -> Delivery {
    let lag_seconds = status.lag_seconds(now);
    Delivery {
        bucket: status.name.to_string(),
        destination: DeliveryRecord::split_name(&status.target).1.map(str::to_owned),
        state: match (status.is_paused, &status.error) {
            (true, _) => DeliveryState::Paused,
            (false, Some(_)) => DeliveryState::Failing,
            (false, None) => DeliveryState::Active,
        },
        ending: status.is_ending,
        scanning: status.replication.as_ref().is_some_and(|progress| progress.is_scan_owed),
        unread: status.unread,
        lag_seconds: lag_seconds.unwrap_or(0),
        lag_unknown: lag_seconds.is_none(),
        delivered: status.delivered,
        error: status.error.clone(),
    }
}

fn no_such_account(account: &str) -> S3Error {
    invalid(format!("There is no account {account}. See esker account list."))
}

fn invalid(message: impl Into<String>) -> S3Error {
    S3Error::message(ErrorCode::InvalidArgument, message.into())
}

fn conflict(message: String) -> S3Error {
    S3Error::message(ErrorCode::OperationAborted, message)
}

fn not_found(message: String) -> S3Error {
    S3Error::message(ErrorCode::NoSuchResource, message)
}
