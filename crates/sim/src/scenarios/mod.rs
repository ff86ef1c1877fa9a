//! What the linearizability checker can't express, each with an oracle of its own.
//!
//! A scenario begins once the format level allows it. It runs on the gateway that never fails, so that it can follow a job to
//! its end. The jobs themselves run on the other processes, under the same faults as everything else. So do the readers of
//! [`feed`].

pub mod delivery;
pub mod emptying;
pub mod encryption;
pub mod erasure;
pub mod expiry;
pub mod feed;
pub mod groups;
pub mod import;
mod job_client;
pub mod mirror;
pub mod snapshots;
pub mod undo;

use crate::clients::Session;
use crate::world::gateway::{Gateway, Phase};
use esker_env::Random as _;
use std::time::Duration;
use tokio::time::timeout;

/// The client number of the scenarios' own writes.
const CLIENT: u32 = u32::MAX - 1;

/// Runs the scenarios that the seed chose, until clients are told to stop and the last job has ended.
pub async fn run(host: &Gateway, session: &Session) {
    match host.plan.scale.features.grouping {
        Some(grouping) => {
            if host.plan.scale.begins_with_groups() {
                groups::found(host, session, grouping).await;
            }
            tokio::join!(
                Box::pin(run_features(host, session)),
                Box::pin(groups::run(host, session, grouping))
            );
        }
        None => Box::pin(run_features(host, session)).await,
    }
    host.enter(Phase::Done);
}

async fn run_features(host: &Gateway, session: &Session) {
    let others = async {
        tokio::join!(
            emptying::run(host, session),
            encryption::run(host, session),
            erasure::run(host, session),
            expiry::run(host, session),
            undo::run(host, session)
        )
    };
    // `join!` rotates the order of its branches, so even an idle one would change the runs of all other seeds.
    if host.plan.scale.features.import {
        tokio::join!(others, Box::pin(import::run(host, session)));
    } else if host.plan.scale.features.delivery {
        tokio::join!(others, Box::pin(delivery::run(host, session)));
    } else if host.plan.scale.features.snapshots {
        tokio::join!(others, Box::pin(snapshots::run(host, session)));
    } else if host.plan.scale.features.mirror {
        tokio::join!(others, Box::pin(mirror::run(host, session)));
    } else {
        others.await;
    }
}

/// Waits for a random time. False if clients are told to stop.
async fn wait(host: &Gateway, millis_max: u64) -> bool {
    let (time, mut go_on) = (Duration::from_millis(host.random.below(millis_max)), host.go_on.clone());
    timeout(time, go_on.wait_for(|go_on| !go_on)).await.is_err()
}
