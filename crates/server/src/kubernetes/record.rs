//! Records in a ConfigMap that a release has a store. Its pods read that as `--forbid-new-store`, so empty volumes don't become a
//! new one. A state directory would need a further claim, which can't be added to an existing StatefulSet.

use super::KubernetesError;
use super::api::{Api, refused};
use hyper::{Method, StatusCode};
use serde_json::json;
use std::time::Duration;
use tokio::time::{Instant, sleep};

/// Well within the five minutes that Helm gives a hook.
const PATIENCE: Duration = Duration::from_secs(180);
const PAUSE: Duration = Duration::from_secs(1);

/// Waits for the first ready pod. A slow start does not fail the installation, since every upgrade tries again.
pub(super) async fn await_store(api: &Api, set: &str) -> Result<String, KubernetesError> {
    let deadline = Instant::now() + PATIENCE;
    while !record_if_ready(api, set).await? {
        if Instant::now() >= deadline {
            return Ok(format!("no pod of {set} is ready yet: the next upgrade records its store\n"));
        }
        sleep(PAUSE).await;
    }
    Ok(format!("the ConfigMap {set}-store records the store\n"))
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
