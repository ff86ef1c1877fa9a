//! What a start establishes before the node is ready: the file of `--apply`, then the buckets of `--bucket`.
//!
//! Both are requests of root to the gateway of this process, so they need no keys, no certificate and no load balancer.

mod file;

use crate::settings::Settings;
use esker_cli::declaration::{ApplyError, Declaration};
use esker_client::{Body, Client, Method, Policy, Request, Transport, TransportError};
use esker_gateway::{Actor, Gateway, Identity, LocalClient, Scheme};
use esker_iam::{Caller, StartId};
use esker_node::start_error::StartError;
use esker_objects::identities::Identities;
use esker_storage::Origin;
use esker_types::{BucketName, NodeRole};
use file::StartFile;
use futures::future::BoxFuture;
use hyper::http;
use std::net::Ipv4Addr;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;
use tokio::time::sleep;

/// After the store could not answer. A start waits for its cluster however long that takes.
const RETRY_PAUSE: Duration = Duration::from_secs(1);
/// After a refusal, which waits for an operator.
const REFUSED_PAUSE: Duration = Duration::from_secs(10);
/// Stands for the access key in the audit log. No key's id may begin like this.
const LABEL: &str = "job/start";

/// What the settings declare.
pub(crate) struct Setup<'a> {
    settings: &'a Settings,
    declaration: Option<Declaration>,
}

impl Setup<'_> {
    /// Reads the file. None if this node has nothing to set up.
    pub(crate) fn load(settings: &Settings) -> Result<Option<Setup<'_>>, StartError> {
        if settings.apply.is_none() && settings.buckets.is_empty() {
            return Ok(None);
        }
        if !settings.node.cluster.roles.has(NodeRole::Gateway) {
            tracing::info!("--apply and --bucket are left to the nodes with the gateway role");
            return Ok(None);
        }
        // A secret may be missing as long as nothing needs it, like that of a revoked key.
        let declaration = settings.apply.as_deref().map(Declaration::open).transpose();
        let declaration = declaration.map_err(|error| StartError::Apply(error.to_string()))?;
        Ok(Some(Setup { settings, declaration }))
    }

    /// Ends when the node may be ready. A refusal ends only a new store's start: later, its remedy may need the running store.
    pub(crate) async fn run(
        self,
        root: RootAccess,
        origin: Origin,
        status: Status,
    ) -> Result<(), StartError> {
        // Until then, root's account and the format level are only guesses.
        while root.identities.refreshed().await.is_err() {
            sleep(RETRY_PAUSE).await;
        }
        let (client, node) = (root.client(None), &self.settings.node);
        let identities = root.identities.clone();
        // A replaced node, or a gateway without a volume, is new in an old store.
        let is_new_store = || {
            self.settings.is_temporary
                || (origin == Origin::Created && !identities.latest().applied_files().has_finished_any())
        };
        let mut file = self.declaration.map(|declaration| StartFile::new(declaration, root, node, origin));
        let obstacle = match &file {
            Some(file) => file.obstacle().await,
            None => None,
        };
        let postponed = file.take_if(|_| obstacle.is_some()).map(StartFile::postpone);
        let attempt = async || {
            let remark = match &file {
                Some(file) => file.apply().await?,
                None => obstacle.clone(),
            };
            create_missing(&client, &self.settings.buckets).await.map(|()| remark)
        };
        loop {
            match attempt().await {
                Ok(remark) => break report(&status, remark),
                Err(error) if is_new_store() && !error.is_transient() => {
                    return Err(StartError::Apply(error.to_string()));
                }
                Err(error) => pause_after(error, &status).await,
            }
        }
        if let Some(file) = postponed {
            tokio::spawn(apply_later(file, status));
        } else if let Some(file) = file {
            tokio::spawn(withdraw_remark(file, status));
        }
        Ok(())
    }
}

/// Why something is not set up, as health checks tell it.
type Status = watch::Sender<Option<String>>;

fn report(status: &Status, remark: Option<String>) {
    if let Some(remark) = &remark {
        tracing::warn!("{remark}");
    }
    status.send_replace(remark);
}

async fn pause_after(error: ApplyError, status: &Status) {
    tracing::warn!("{error}");
    // Health checks need no sign-in, so only the log names users and buckets.
    let remark = "setting up failed and is retried: mend what the log names (an edited file needs a restart), or \
                  start without --apply and --bucket";
    report(status, Some(remark.to_owned()));
    sleep(if error.is_transient() { RETRY_PAUSE } else { REFUSED_PAUSE }).await;
}

async fn apply_later(file: StartFile, status: Status) {
    while file.obstacle().await.is_some() {
        sleep(RETRY_PAUSE).await;
    }
    loop {
        match file.apply().await {
            Ok(remark) => break report(&status, remark),
            Err(error) => pause_after(error, &status).await,
        }
    }
    withdraw_remark(file, status).await;
}

/// Withdraws the remark about the file, if there is one, when it is no longer true.
async fn withdraw_remark(file: StartFile, status: Status) {
    let Some(remark) = status.borrow().clone() else { return };
    file.await_match(|matches| _ = status.send_replace((!matches).then(|| remark.clone()))).await;
}

async fn create_missing(client: &Client, buckets: &[BucketName]) -> Result<(), ApplyError> {
    if buckets.is_empty() {
        return Ok(());
    }
    // Unlike a request to a bucket, the list depends on neither its policy nor its Raft group.
    let listed = client.buckets().await;
    let listed = listed.map_err(|error| ApplyError::Call { doing: "--bucket".to_owned(), error })?;
    for bucket in buckets.iter().filter(|bucket| listed.iter().all(|it| it.name != bucket.as_str())) {
        if let Err(error) = client.send(Request::bucket(Method::PUT, bucket.as_str())).await
            && !error.is("BucketAlreadyOwnedByYou")
        {
            return Err(ApplyError::Call { doing: format!("--bucket {bucket}"), error });
        }
    }
    Ok(())
}

/// The gateway of this process, as root reaches it.
#[derive(Clone)]
pub(crate) struct RootAccess {
    gateway: LocalClient,
    pub(crate) identities: Arc<Identities>,
    claim: Option<StartId>,
}

impl RootAccess {
    pub(crate) fn to(gateway: &Gateway) -> RootAccess {
        let identities = gateway.objects().identities.clone();
        RootAccess { gateway: gateway.local_client(), identities, claim: None }
    }

    /// The gateway refuses its requests once `claim` is lost.
    fn client(&self, claim: Option<StartId>) -> Client {
        Client::over(Arc::new(RootAccess { claim, ..self.clone() })).with_policy(Policy::BULK)
    }
}

impl Transport for RootAccess {
    fn send(
        &self,
        mut request: http::Request<Body>,
    ) -> BoxFuture<'static, Result<http::Response<Body>, TransportError>> {
        let caller = Arc::new(Caller::root(self.identities.first_account()));
        let identity = Identity::Caller { caller, label: LABEL.to_owned() };
        // Nothing leaves the process, so a policy that demands TLS is satisfied.
        let actor = Actor { identity, address: Ipv4Addr::LOCALHOST.into(), scheme: Scheme::Https };
        request.extensions_mut().insert(actor);
        if let Some(claim) = self.claim {
            request.extensions_mut().insert(claim);
        }
        Transport::send(&self.gateway, request)
    }
}
