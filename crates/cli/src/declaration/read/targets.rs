//! Reads queues and targets.

use crate::declaration::calls::{all, new_target};
use crate::declaration::parse::Declaration;
use crate::declaration::plan::{Mode, merged};
use crate::declaration::schema::{QUEUE, TARGET};
use crate::declaration::store::Store;
use crate::declaration::tree::{Mistake, entries, items, names, path, text};
use crate::declaration::warnings::Warning;
use crate::declaration::wire;
use esker_client::api::targets::{self, DeliveryState, NewTarget, TargetName};
use esker_client::{Client, Error};
use serde_json::{Value, json};

/// Reads the targets, and the names of the queues.
pub(super) async fn list(client: &Client, store: &mut Store) -> Result<(), Error> {
    let listed = client.targets(Some(&store.account.id.to_string())).await?.targets;
    for it in &listed {
        let url = if it.has_hidden_query { json!(true) } else { json!(it.url) };
        let values =
            json!({ "url": url, "secret": it.has_secret.then_some(true), "format": it.format, "ca": it.ca });
        match it.kind.as_str() {
            targets::MISSING => {}
            targets::QUEUE => store.tree["queues"][&it.name] = json!({}),
            _ => store.tree["targets"][&it.name] = wire::table(TARGET, |field| values[field.name].clone()),
        }
    }
    store.targets = Some(listed.into_iter().map(|target| (target.name.clone(), target)).collect());
    Ok(())
}

/// Notes what an export lacks of the targets.
pub(super) async fn omissions(client: &Client, store: &mut Store) -> Result<(), Error> {
    let (account, notes) = (store.account.id.to_string(), &mut store.notes);
    // A server that can't check a target does not show all of it either.
    let first = names(&store.tree["targets"]).next();
    if let Some(name) = first {
        let valid = NewTarget {
            url: "http://example.invalid".to_owned(),
            secret: None,
            ca: None,
            replace: true,
            format: None,
        };
        match client.check_target(TargetName { name, account: Some(&account) }, &valid).await {
            Ok(_) => {}
            Err(error) if error.is_transient() => return Err(error),
            Err(_) => notes.push("targets' CAs and queries are not exported; upgrade the server".to_owned()),
        }
    }
    for (name, target) in store.targets.iter().flatten() {
        for it in target.deliveries.iter().filter(|it| it.state == DeliveryState::Paused) {
            notes
                .push(format!("not exported for the bucket {}: that sending to {name} is paused", it.bucket));
        }
    }
    Ok(())
}

/// Has the server validate the file's targets, and compare their secrets.
pub(super) async fn compare(
    client: &Client,
    store: &mut Store,
    file: &Declaration,
    mode: Mode<'_>,
) -> Result<(), Error> {
    let (account, declared) = (store.account.id.to_string(), Vec::from_iter(entries(&file.tree["targets"])));
    for (name, stated) in declared {
        let at = path(&["targets", name]);
        let new = match new_target(file, &at, &merged(TARGET, store.at(&at), stated, mode)) {
            Ok(new) => new,
            Err(why) => {
                let text = format!("targets.{name}: the secret and a secret URL are not compared: {why}");
                store.uncompared.push(Warning::new("target not compared", text));
                continue;
            }
        };
        match client.check_target(TargetName { name, account: Some(&account) }, &new).await {
            Ok(check) => store.other_secrets.extend((!check.unchanged).then_some(at)),
            Err(error) if error.is_transient() => return Err(error),
            Err(error) => store.refusals.push(Mistake::new(&at, error.to_string())),
        }
    }
    Ok(())
}

/// Reads these queues, or all.
pub(super) async fn queues(
    client: &Client,
    store: &mut Store,
    names: Option<Vec<String>>,
) -> Result<(), Error> {
    let names = match names {
        Some(names) => names,
        None => {
            let list = client.sqs("ListQueues", &json!({})).await?;
            items(&list["QueueUrls"])
                .iter()
                .filter_map(|url| text(url).rsplit('/').next())
                .map(str::to_owned)
                .collect()
        }
    };
    let calls = names.iter().map(|name| queue(client, name)).collect();
    for (name, queue) in names.iter().zip(all(calls).await?) {
        if let Some(queue) = queue {
            store.tree["queues"][name] = queue;
        }
    }
    Ok(())
}

async fn queue(client: &Client, name: &str) -> Result<Option<Value>, Error> {
    let reply =
        match client.sqs("GetQueueAttributes", &json!({ "QueueUrl": name, "AttributeNames": ["All"] })).await
        {
            Err(error) if error.is("QueueDoesNotExist") => return Ok(None),
            reply => reply?,
        };
    let queue = wire::from_parameters(QUEUE, |name| reply["Attributes"][name].as_str().map(str::to_owned));
    queue.map(Some).ok_or_else(|| Error::unreadable(reply.to_string()))
}
