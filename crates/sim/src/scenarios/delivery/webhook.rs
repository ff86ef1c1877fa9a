//! An external target that is slow, refuses messages, loses confirmations and is down for a while, until clients stop.

use super::Deliveries;
use super::format::MESSAGE_ID;
use super::store::LATE_MAX;
use crate::oracle::Oracle;
use crate::scenarios::mirror::link::{self, Link};
use crate::world::clock::SimTime;
use crate::world::gateway::Gateway;
use async_trait::async_trait;
use esker_client::Client;
use esker_env::Random as _;
use esker_jobs::{Message, Sink, SinkError, Sinks, Target};
use esker_objects::Objects;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;
use tokio::time::sleep;

pub(super) const URL: &str = "https://webhook.invalid/events";
pub(super) const SECRET: &str = "bearer:token";
/// One message in so many meets each fault. Each failure stops a delivery for seconds, so more would leave the events to the
/// time after the trouble.
const FAULT_ODDS: u64 = 32;
const OUTAGE: Duration = Duration::from_secs(2);
const LATENCY_MILLIS_MAX: u64 = 40;
const STALL_MILLIS_MAX: u64 = 1_500;

/// A gateway's way to the target, to the store of replication, and to the sources of mirrors.
#[derive(Clone)]
pub struct Webhook {
    pub(super) deliveries: Arc<Deliveries>,
    pub(super) time: SimTime,
    pub(in crate::scenarios) oracle: Oracle,
    objects: Arc<Objects>,
    go_on: watch::Receiver<bool>,
}

impl Webhook {
    /// The target as this gateway reaches it.
    pub fn new(gateway: &Gateway, objects: Arc<Objects>) -> Webhook {
        Webhook {
            deliveries: gateway.plan.deliveries.clone(),
            time: gateway.time.clone(),
            oracle: gateway.oracle.clone(),
            objects,
            go_on: gateway.go_on.clone(),
        }
    }

    pub(in crate::scenarios) fn meets_fault(&self) -> bool {
        *self.go_on.borrow() && self.deliveries.random.chance(1, FAULT_ODDS)
    }

    /// Messages overtake each other on the way there, and confirmations on the way back.
    pub(in crate::scenarios) async fn travel(&self) {
        let millis_max = if self.meets_fault() { STALL_MILLIS_MAX } else { LATENCY_MILLIS_MAX };
        sleep(Duration::from_millis(self.deliveries.random.below(millis_max))).await;
    }

    fn fail(&self, why: &'static str) -> Result<(), SinkError> {
        self.oracle.saw(why);
        Err(SinkError(why.to_owned()))
    }
}

impl Sinks for Webhook {
    fn open(&self, target: &Target) -> Result<Arc<dyn Sink>, SinkError> {
        if target.url != URL || target.secret.as_deref() != Some(SECRET) {
            self.oracle.wrong(format!("{} was opened with another address or secret", target.url));
        }
        Ok(Arc::new(self.clone()))
    }

    fn open_store(&self, target: &Target) -> Result<Client, SinkError> {
        if target.url == link::URL {
            return Ok(Client::over(Arc::new(Link { network: self.clone(), objects: self.objects.clone() })));
        }
        Ok(Client::over(Arc::new(self.clone())))
    }

    fn late_max(&self) -> Duration {
        LATE_MAX
    }
}

#[async_trait]
impl Sink for Webhook {
    async fn send(&self, message: &Message) -> Result<(), SinkError> {
        self.travel().await;
        let now = self.time.elapsed();
        if now < self.deliveries.state().down_until {
            return self.fail("target down");
        }
        if self.meets_fault() {
            if self.deliveries.random.chance(1, 2) {
                self.deliveries.state().down_until = now + OUTAGE;
            }
            return self.fail("event refused");
        }
        let mut body: serde_json::Value = serde_json::from_slice(&message.body).expect("a message is JSON");
        body[MESSAGE_ID] = message.id.as_str().into();
        {
            let inbox = &mut self.deliveries.state().webhook.0;
            inbox.insert(inbox.len() as u64, body);
        }
        self.travel().await;
        if self.meets_fault() { self.fail("confirmation lost") } else { Ok(()) }
    }
}
