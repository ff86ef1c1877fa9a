//! Records in a ConfigMap that a release has a store. Its pods read that as `--forbid-new-store`, so empty volumes don't become a
//! new one. A state directory would need a further claim, which can't be added to an existing StatefulSet.

use super::KubernetesError;
use super::api::{Api, Pod, refused};
use hyper::{Method, StatusCode};
use serde_json::json;
use std::time::Duration;
use tokio::time::sleep;

/// After this many failures in a row, the command exits, so that the pod's status shows the error.
const FAILURES_MAX: u32 = 60;
const POLL_INTERVAL: Duration = Duration::from_secs(1);
const RECHECK_INTERVAL: Duration = Duration::from_secs(60);

/// What to do with a record that has no owner, as after `kubectl delete statefulset --cascade=orphan`.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Orphan {
    Adopt,
    /// For hooks, which may not change it.
    Leave,
}

/// Records the store once a pod is ready, and again if the record is lost. Returns only on failure.
pub(super) async fn keep_recorded(pod: &Pod, set: &str) -> KubernetesError {
    let mut failures = 0;
    loop {
        // Kubernetes rotates the token, so each attempt reads it again.
        let outcome = match pod.api() {
            Ok(api) => record_if_ready(&api, set, Orphan::Adopt).await,
            Err(error) => return error,
        };
        failures = if outcome.is_ok() { 0 } else { failures + 1 };
        let interval = match outcome {
            Ok(true) => RECHECK_INTERVAL,
            Err(error) if failures == FAILURES_MAX => return error,
            Ok(false) | Err(_) => POLL_INTERVAL,
        };
        sleep(interval).await;
    }
}

/// Returns whether the store is recorded now. A ready pod proves that there is one.
pub(super) async fn record_if_ready(api: &Api, set: &str, orphan: Orphan) -> Result<bool, KubernetesError> {
    let (status, found) =
        api.ask(Method::GET, ("apis/apps/v1", &format!("statefulsets/{set}")), None).await?;
    match status {
        // An owner that is being deleted would take the record with it.
        StatusCode::OK if !found["metadata"]["deletionTimestamp"].is_null() => return Ok(false),
        StatusCode::OK if found["status"]["readyReplicas"].as_u64() > Some(0) => {}
        StatusCode::OK | StatusCode::NOT_FOUND => return Ok(false),
        _ => return Err(refused(&format!("the StatefulSet {set} can't be read"), status, &found)),
    }
    // Kubernetes deletes it with its owner, so a release that is installed again can start afresh.
    let owner = json!({ "apiVersion": "apps/v1", "kind": "StatefulSet", "name": set, "uid": found["metadata"]["uid"] });
    let name = format!("{set}-store");
    let path = format!("configmaps/{name}");
    // Even a creation that conflicts is charged to the namespace's quota.
    if let (StatusCode::OK, mut record) = api.ask(Method::GET, ("api/v1", &path), None).await? {
        if orphan == Orphan::Leave || !record["metadata"]["ownerReferences"][0].is_null() {
            return Ok(true);
        }
        record["metadata"]["ownerReferences"] = json!([owner]);
        return match api.ask(Method::PUT, ("api/v1", &path), Some(&record)).await? {
            (StatusCode::OK, _) => Ok(true),
            (status, answer) => {
                Err(refused(&format!("the ConfigMap {name} can't be updated"), status, &answer))
            }
        };
    }
    let record = json!({
        "apiVersion": "v1",
        "kind": "ConfigMap",
        "metadata": { "name": name, "ownerReferences": [owner] },
        "data": { "exists": "true" },
    });
    match api.ask(Method::POST, ("api/v1", "configmaps"), Some(&record)).await? {
        (StatusCode::CREATED | StatusCode::CONFLICT, _) => Ok(true),
        (status, answer) => Err(refused(&format!("the ConfigMap {name} can't be created"), status, &answer)),
    }
}
