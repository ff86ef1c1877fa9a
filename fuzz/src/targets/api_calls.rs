//! The calls below `/_esker/`: a method and a target, a line break, and the JSON body.

use esker_client::api::import::ImportRequest;
use esker_client::api::targets::NewTarget;
use esker_client::api::{Area, Call, Input, Row};
use esker_env::ManualClock;
use esker_gateway::NodeCall;
use esker_index::records::{ExternalTarget, Origin};
use esker_jobs::{JobInput, NetworkSinks, Sinks as _, Target};
use esker_rpc::{BackupRequest, LossStep};
use esker_s3::printable::is_hidden;
use esker_s3::request::query::Query;
use esker_types::{CHUNK_BYTES, GroupId, ObjectKey, Timestamp};
use serde_json::{Value, json};
use std::sync::Arc;

/// Added to every secret of a body, to find it in an error.
const CANARY: &str = "c4n4ry";

/// Imports, a target of each kind, and calls without a body.
pub fn seeds() -> Vec<Vec<u8>> {
    let import = |kind: &str, members: &str| {
        format!(
            "POST /_esker/Jobs?action=start&kind=import-{kind}&bucket=photos\n\
             {{\"accessKey\":\"id\",\"secretKey\":\"key\",{members}}}"
        )
    };
    let target = |url: &str, secret: &str| {
        format!("POST /_esker/Targets?action=add&name=hook\n{}", json!({ "url": url, "secret": secret }))
    };
    [
        import("copy", r#""source":"https://Old.test:443/","ca":"pem","rate":1000,"keys":["b","a/ü","b"]"#),
        import(
            "finish",
            r#""source":"http://[::1]:9000","region":"eu","sessionToken":"t","skipReadBack":true"#,
        ),
        target("http://hook.test:8080/events?a=b", "bearer:token"),
        target("nats://nats.test/s3.events", "token"),
        target("amqp://[2001:db8::1]:5672/%2F?exchange=e&key=k", "user:password"),
        target("kafka://a.test,b.test:9093/events?sasl=scram-sha-256", "user:password"),
        target("s3+http://store.test:9000?region=eu-1", "id:key"),
        "GET /_esker/Jobs?action=list&bucket=photos&ended=true\n".to_owned(),
        "POST /_esker/ReplaceNode?node=1&with=2\n".to_owned(),
        "POST /_esker/Erasure?action=set&mode=4%2B2&after_millis=1000&voters=3\n".to_owned(),
        "POST /_esker/HoldBackup?step=take&holder=7&skip=1_2\n".to_owned(),
        "GET /_esker/ReadBackup?data=9&chunk=0&length=4096\n".to_owned(),
        "POST /_esker/AcceptDataLoss?step=find&blobs=9.0.4096_9.1.1\n".to_owned(),
    ]
    .map(String::into_bytes)
    .to_vec()
}

/// Reads `data` as a call.
pub fn run(data: &[u8]) {
    is_accepted(data);
}

fn is_accepted(data: &[u8]) -> bool {
    let (line, body) = data.split_at(data.iter().position(|byte| *byte == b'\n').unwrap_or(data.len()));
    let Some(call) = select(&String::from_utf8_lossy(line)) else { return false };
    if let Some(Err(message)) = with_canaries(body).map(|marked| check(call, marked.as_bytes())) {
        assert!(!message.contains(CANARY), "an error quotes a secret: {message}");
    }
    check(call, body).is_ok()
}

fn select(line: &str) -> Option<Call> {
    let (method, target) = line.split_once(' ')?;
    let (path, query) = target.split_once('?').unwrap_or((target, ""));
    let query = Query::parse(query).ok()?;
    let row = Row::route(method, path)?.select(method, &query).ok()?;
    row.check_parameters(&query).ok()?;
    assert!(row.method == method || row.area == Area::MirrorSource, "{line}");
    for name in ["action", "kind"].into_iter().filter(|name| row.selector(name).is_some()) {
        assert_eq!(query.get(name), row.selector(name));
    }
    for name in row.parameters.split([' ', '[', ']']).filter(|name| !name.is_empty()) {
        let count = query.names().filter(|given| *given == name).count();
        assert!(count <= 1 || row.input == Input::Lenient, "{name} has two values: {line}");
    }
    assert!(row.describe(&query).chars().count() < 1000, "the audit log's line is bounded");
    if let Ok(NodeCall::Backup(request)) = NodeCall::parse(row.call, query) {
        backup(&request);
    }
    Some(row.call)
}

fn backup(request: &BackupRequest) {
    match request {
        BackupRequest::Hold(_, skipped)
        | BackupRequest::Renew(_, skipped)
        | BackupRequest::Release(_, skipped)
        | BackupRequest::Rows(skipped) => assert!(!skipped.contains(&GroupId::DIRECTORY)),
        BackupRequest::Lost(_, blobs) => {
            assert!(blobs.len() <= LossStep::BLOBS_MAX);
            assert!(blobs.iter().all(|blob| (1..=CHUNK_BYTES).contains(&blob.length)));
        }
        _ => {}
    }
}

/// None unless the body is a JSON object without the canary.
fn with_canaries(body: &[u8]) -> Option<String> {
    let mut json: Value = serde_json::from_slice(body).ok()?;
    if json.to_string().contains(CANARY) {
        return None;
    }
    for name in ["secret", "secretKey", "sessionToken"] {
        if let Some(Value::String(secret)) = json.as_object_mut()?.get_mut(name) {
            secret.push_str(CANARY);
        }
    }
    Some(json.to_string())
}

/// Returns the message of a refusal.
fn check(call: Call, body: &[u8]) -> Result<(), String> {
    match JobInput::parse(call, body).transpose().map_err(|error| error.message)? {
        Some(JobInput::Import(request)) => import(call, &request),
        Some(JobInput::Target(new)) => return target(new),
        None => {}
    }
    Ok(())
}

fn import(call: Call, request: &ImportRequest) {
    assert!(request.source.len() <= Origin::SOURCE_BYTES_MAX && !request.source.contains('@'));
    assert!(json!(request.keys).to_string().len() <= ImportRequest::KEYS_BYTES_MAX);
    assert!(request.keys.is_sorted_by(|a, b| a < b), "no key has two tasks");
    assert!(request.keys.iter().all(|key| ObjectKey::parse(key.as_str()).is_ok()));
    let stored = json!(request);
    let Some(Ok(JobInput::Import(again))) = JobInput::parse(call, stored.to_string().as_bytes()) else {
        panic!("the normalized request is refused: {stored}");
    };
    assert_eq!(json!(again), stored);
}

/// Opening a target only checks it. Nothing is sent.
fn target(NewTarget { url, secret, ca, .. }: NewTarget) -> Result<(), String> {
    assert!(url.len() <= ExternalTarget::URL_BYTES_MAX);
    let (sinks, target) =
        (NetworkSinks(Arc::new(ManualClock::new(Timestamp(0)))), Target { url, secret, ca });
    let opened = match target.url.starts_with("s3") {
        true => sinks.open_store(&target).map(drop),
        false => sinks.open(&target).map(drop),
    };
    opened.map_err(|error| error.0)?;
    // Lists of targets and the audit log show this part.
    let hosts = target.url.split(['/', '?', '#']).nth(2).expect("a scheme and a host");
    assert!(!hosts.contains('@') && !hosts.contains(is_hidden), "{:?}", target.url);
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_seeds_are_calls() {
        seeds().iter().for_each(|seed| assert!(is_accepted(seed), "{}", seed.escape_ascii()));
    }
}
