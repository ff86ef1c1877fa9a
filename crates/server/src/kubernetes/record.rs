//! Records in a ConfigMap that a release has a store. Its pods read that as `--forbid-new-store`, so empty volumes don't become a
//! new one. A state directory would need a further claim, which can't be added to an existing StatefulSet.

use super::KubernetesError;
use super::api::{Api, refused};
use hyper::{Method, StatusCode};
use serde_json::json;
use std::time::Duration;
use tokio::time::sleep;

/// After this many failures in a row, the command exits with the error. Kubernetes restarts it, and it reads a fresh token.
const FAILURES_MAX: u32 = 60;
const PAUSE: Duration = Duration::from_secs(1);

/// Waits for the first ready pod, however long that takes. Succeeds only once the store is recorded.
pub(super) async fn await_store(api: &Api, set: &str) -> Result<String, KubernetesError> {
    let mut failures = 0;
    loop {
        match record_if_ready(api, set).await {
            Ok(true) => return Ok(format!("the ConfigMap {set}-store records the store\n")),
            Ok(false) => failures = 0,
            Err(error) => {
                failures += 1;
                if failures == FAILURES_MAX {
                    return Err(error);
                }
            }
        }
        sleep(PAUSE).await;
    }
}

/// Returns whether the store is recorded now. A ready pod proves that there is one.
pub(super) async fn record_if_ready(api: &Api, set: &str) -> Result<bool, KubernetesError> {
    let (status, found) =
        api.ask(Method::GET, ("apis/apps/v1", &format!("statefulsets/{set}")), None).await?;
    match status {
        StatusCode::OK if found["status"]["readyReplicas"].as_u64() > Some(0) => {}
        StatusCode::OK | StatusCode::NOT_FOUND => return Ok(false),
        _ => return Err(refused(&format!("the StatefulSet {set} can't be read"), status, &found)),
    }
    // Kubernetes deletes it with its owner, so a release that is installed again can start afresh.
    let owner = json!({ "apiVersion": "apps/v1", "kind": "StatefulSet", "name": set, "uid": found["metadata"]["uid"] });
    let record = json!({
        "apiVersion": "v1",
        "kind": "ConfigMap",
        "metadata": { "name": format!("{set}-store"), "ownerReferences": [owner] },
        "data": { "exists": "true" },
    });
    match api.ask(Method::POST, ("api/v1", "configmaps"), Some(&record)).await? {
        (StatusCode::CREATED | StatusCode::CONFLICT, _) => Ok(true),
        (status, answer) => {
            Err(refused(&format!("the ConfigMap {set}-store can't be created"), status, &answer))
        }
    }
}
