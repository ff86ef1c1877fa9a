//! Nodes start with ever newer files, as by `esker server --apply`, while an operator revokes the users and keys in them.
//!
//! The starts run on the gateways that fail, which are not done before each has ended. The claim, its fence and the record of
//! removals are the product's. The planner is a model.

use super::wait;
use crate::clients::Session;
use crate::clients::s3::S3Client;
use crate::mutants::Mutant;
use crate::world::gateway::Gateway;
use esker_access::EntityKind;
use esker_client::{Request, Transport};
use esker_env::Random as _;
use esker_gateway::{Actor, Identities, Identity, Scheme};
use esker_iam::{Caller, FileStart, StartId};
use esker_node::start_file::{self, Declared, Outcome};
use esker_types::FormatLevel;
use futures::future::join_all;
use http::Method;
use std::collections::BTreeSet;
use std::net::Ipv4Addr;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::{sleep, timeout};

/// Earlier seeds were picked for the events that they reach without this scenario.
pub const FIRST_SEED: u64 = 210;
const NODES_PER_GATEWAY: u32 = 2;
const SECONDS_PER_FILE: u64 = 4;
const USERS_PER_FILE: u64 = 4;

fn newest_file(host: &Gateway) -> u64 {
    host.time.elapsed().as_secs() / SECONDS_PER_FILE
}

/// Each has a key of the same name. A file shares all but one with its predecessor.
fn users_of(file: u64) -> impl Iterator<Item = String> {
    (file..file + USERS_PER_FILE).map(|number| format!("declared-{number}"))
}

struct File<'a> {
    number: u64,
    node: &'a str,
    s3: &'a S3Client,
    identities: &'a Identities,
}

impl File<'_> {
    async fn send(&self, claim: StartId, form: String) -> Result<(), String> {
        // Time for a kill or a revocation.
        sleep(Duration::from_millis(self.s3.host.random.below(400))).await;
        let request =
            Request::new(Method::POST, "/").header("content-type", "application/x-www-form-urlencoded");
        let mut request = request.body(form.clone()).into_http().expect("a good request");
        let caller = Arc::new(Caller::root(self.identities.first_account()));
        let identity = Identity::Caller { caller, label: "job/start".to_owned() };
        request.extensions_mut().insert(Actor {
            identity,
            address: Ipv4Addr::LOCALHOST.into(),
            scheme: Scheme::Https,
        });
        request.extensions_mut().insert(claim);
        let reply = Transport::send(&self.s3.service, request).await.map_err(|error| error.to_string())?;
        reply.status().is_success().then_some(()).ok_or_else(|| format!("{form}: {}", reply.status()))
    }
}

#[async_trait::async_trait]
impl Declared for File<'_> {
    type Error = String;

    fn names(&self) -> BTreeSet<String> {
        users_of(self.number).flat_map(|name| [format!("user/{name}"), format!("key/{name}")]).collect()
    }

    async fn check(&self, _: BTreeSet<String>) -> Result<(), String> {
        let directory = self.identities.current().map_err(|error| error.to_string())?;
        // Only a claim makes a new node with a new file wait.
        let probe = FileStart {
            id: StartId(0),
            node: String::new(),
            is_first: true,
            file: "new".to_owned(),
            postponed_at: None,
        };
        if let esker_iam::FileStep::Wait(claim) = directory.applied_files().clone().begin(&probe, None) {
            self.s3.host.oracle.saw(if claim.node == self.node {
                "own claim resumed"
            } else {
                "stalled claim waited out"
            });
        }
        Ok(())
    }

    async fn establish(&self, claim: StartId, not_to_create: BTreeSet<String>) -> Result<bool, String> {
        let (directory, mut is_partial) = (self.identities.latest(), false);
        for name in users_of(self.number) {
            if !not_to_create.contains(&format!("user/{name}")) {
                self.send(claim, format!("Action=CreateUser&UserName={name}")).await?;
            } else if directory.named(directory.first_account().id, EntityKind::User, &name).is_none() {
                self.s3.host.oracle.saw("revoked user left out");
                is_partial = true;
                continue;
            }
            if !not_to_create.contains(&format!("key/{name}")) {
                let pair = format!("AccessKeyId={name}&SecretAccessKey=simulated");
                self.send(claim, format!("Action=ImportAccessKey&UserName={name}&{pair}")).await?;
            } else if directory.access_key(&name).is_none() {
                self.s3.host.oracle.saw("revoked key left out");
            }
        }
        Ok(is_partial)
    }
}

/// Starts this gateway's nodes again and again, until clients are told to stop.
pub async fn run(s3: &S3Client, session: &Session) {
    if s3.host.plan.scale.features.starts {
        let nodes = (0..NODES_PER_GATEWAY).map(|node| format!("{}-{node}", s3.host.number));
        join_all(nodes.map(|node| restart(s3, session, node))).await;
    }
}

async fn restart(s3: &S3Client, session: &Session, node: String) {
    let (host, identities) = (&*s3.host, &*session.objects.identities);
    while wait(host, 2_000).await {
        if session.level() < FormatLevel::Six {
            continue;
        }
        let number = newest_file(host).saturating_sub(host.random.below(2));
        let (id, is_first) = (StartId(host.random.u64()), host.random.chance(1, 4));
        let start =
            FileStart { id, node: node.clone(), is_first, file: number.to_string(), postponed_at: None };
        let file = File { number, node: &node, s3, identities };
        let applying = host.retry(async || start_file::apply(identities, &start, &file).await);
        let outcome = match host.random.chance(1, 4) {
            true => timeout(Duration::from_millis(host.random.below(600)), applying).await.ok(),
            false => Some(applying.await),
        };
        host.note(format_args!("{start:?} ends: {outcome:?}"));
        match outcome {
            Some(Outcome::Applied | Outcome::Partial) => {
                host.oracle.saw("file applied");
                let known = identities.latest().ever_existing(file.names());
                let lacks_users = users_of(number).any(|name| !known.contains(&format!("user/{name}")));
                // The mutant's missing record would end the run here, before anything is revived.
                if lacks_users && host.plan.mutant != Some(Mutant::ReviveRevoked) {
                    host.oracle.wrong(format!("{start:?} has ended without all its users"));
                }
            }
            Some(Outcome::Outdated) => host.oracle.saw("file outdated"),
            // Often for longer than the others wait for its claim.
            None => _ = wait(host, 30_000).await,
        }
    }
}

/// Removes declared users and keys. Only starts create them, so no removal may succeed twice.
pub async fn revoke(s3: &S3Client, session: &Session) {
    let (host, mut revoked) = (&*s3.host, BTreeSet::new());
    let remove = async |(name, is_key): &(String, bool)| match is_key {
        true => s3.iam("DeleteAccessKey", &[("UserName", name), ("AccessKeyId", name)]).await,
        false => s3.iam("DeleteUser", &[("UserName", name), ("Cascade", "true")]).await,
    };
    while wait(host, 2_000).await {
        for name in users_of(newest_file(host)).filter(|_| session.level() >= FormatLevel::Six) {
            let target = (name, host.random.chance(1, 2));
            if host.random.chance(1, 4) && remove(&target).await.is_ok() {
                host.oracle.saw("declared user or key revoked");
                if let Some(target) = revoked.replace(target) {
                    host.oracle.wrong(format!("a start has brought back {target:?}"));
                }
            }
        }
    }
    for target in &revoked {
        if remove(target).await.is_ok() {
            host.oracle.wrong(format!("a start has brought back {target:?}"));
        }
    }
}
