//! Before a StatefulSet loses its highest pods, their nodes hand over what they have and leave the cluster. Their claims go with
//! them: a node that was removed can't come back with its old data, so a pod that is added later needs an empty volume.

use super::api::{Api, refused};
use super::record::{Orphan, record_if_ready};
use super::{KubernetesError, Shrink};
use crate::host::host;
use esker_cli::admin::{members_at, retire};
use hyper::{Method, StatusCode};
use std::time::Duration;

/// Until a draining pod counts as not ready: a second to read the topology, two failed probes in four, and a margin.
const UNREADY_AFTER: Duration = Duration::from_secs(7);

pub(super) async fn shrink(given: Shrink) -> Result<String, KubernetesError> {
    let Shrink { set, nodes, keep_nodes, record_store, stop_notice, service, port, claim, pod, reach } =
        given;
    let api = pod.api()?;
    if record_store {
        record_if_ready(&api, &set, Orphan::Leave).await?;
    }
    let pods = pods(&api, &set).await?;
    if pods <= nodes {
        return Ok(format!("{set} has {pods} pods, and none is to go\n"));
    }
    let going: Vec<(String, String)> = (nodes..pods)
        .map(|ordinal| format!("{set}-{ordinal}"))
        .map(|pod| (format!("{pod}.{service}:{port}"), pod))
        .collect();
    let addresses: Vec<String> = going.iter().map(|(address, _)| address.clone()).collect();
    if keep_nodes {
        // Pods that never joined may go, so that a failed attempt to grow can be rolled back.
        let members = members_at(reach, &host(), &addresses).await?;
        if members.is_empty() {
            return Ok(format!("{set} loses only pods that are not members of the cluster\n"));
        }
        return Err(KubernetesError::Failed(format!(
            "{set} would shrink from {pods} pods to {nodes} and lose the nodes {}; nothing was changed. To keep them, \
             upgrade with nodes={pods}. To drain them and delete their volumes, upgrade with nodes={nodes} and \
             shrinkTo={nodes}; a rollback works after that. If Helm reports another operation in progress, first \
             roll back to the revision that `helm history` shows as deployed",
            members.join(", ")
        )));
    }
    let removed = retire(reach, &host(), &addresses, UNREADY_AFTER.saturating_add(stop_notice)).await?;
    // A volume of which the cluster knows nothing is none of its nodes'.
    for (_, pod) in going.iter().filter(|(address, _)| removed.contains(address)) {
        for claim in &claim {
            delete_claim(&api, &format!("{claim}-{pod}")).await?;
        }
    }
    Ok(format!(
        "nodes that were removed: {}\n",
        if removed.is_empty() { "none".into() } else { removed.join(", ") }
    ))
}

/// How many pods a StatefulSet is to have; none if there is no such set yet.
async fn pods(api: &Api, set: &str) -> Result<u32, KubernetesError> {
    let path = format!("statefulsets/{set}");
    let (status, answer) = api.ask(Method::GET, ("apis/apps/v1", &path), None).await?;
    match status {
        StatusCode::OK => {
            let replicas = answer["spec"]["replicas"].as_u64().and_then(|count| u32::try_from(count).ok());
            replicas.ok_or_else(|| KubernetesError::Failed(format!("the StatefulSet {set} has no replicas")))
        }
        StatusCode::NOT_FOUND => Ok(0),
        _ => Err(refused(&format!("the StatefulSet {set} can't be read"), status, &answer)),
    }
}

/// Kubernetes keeps the volume until its pod is gone.
async fn delete_claim(api: &Api, name: &str) -> Result<(), KubernetesError> {
    let path = format!("persistentvolumeclaims/{name}");
    let (status, answer) = api.ask(Method::DELETE, ("api/v1", &path), None).await?;
    match status {
        StatusCode::OK | StatusCode::ACCEPTED | StatusCode::NOT_FOUND => Ok(()),
        _ => Err(refused(&format!("the claim {name} can't be deleted"), status, &answer)),
    }
}
