//! A key ring whose key becomes active while clients write. From then on every new object must be encrypted.

use crate::clients::Session;
use crate::world::gateway::{Gateway, PAUSE, await_level};
use esker_index::command::ChangeIdentities;
use esker_objects::identities::Changed;
use esker_s3::S3Error;
use esker_seal::{CipherKey, KeyRing};
use esker_types::FormatLevel;
use std::sync::Arc;
use tokio::time::sleep;

/// The ring of every gateway.
pub fn key_ring() -> Arc<KeyRing> {
    let line = KeyRing::line("first", &CipherKey::new([0x6b; 32])).expect("a good name");
    Arc::new(KeyRing::parse(&line).expect("a good ring"))
}

/// Registers a gateway's ring, if it has one. The key becomes active with the last gateway.
pub async fn register(gateway: &Gateway, session: &Session) {
    let Some(ring) = &session.objects.settings.key_ring else { return };
    await_level(session, FormatLevel::Four).await;
    let identities = &session.objects.identities;
    let attempt = async || -> Result<Changed, S3Error> {
        let directory = identities.refreshed().await?;
        let mut mark = directory.key_ring().cloned().unwrap_or_default();
        mark.set_gateways((0..=gateway.plan.scale.gateways).map(|number| number.to_string()));
        let keys: Vec<(&str, &str)> = ring.fingerprints().collect();
        mark.register(&gateway.number.to_string(), &keys).expect("all have the same ring");
        identities.change(ChangeIdentities { known: directory.version(), changes: vec![mark.row()] }).await
    };
    while gateway.retry(attempt).await == Changed::NotYet {}
}

pub(super) async fn run(host: &Gateway, session: &Session) {
    let scale = &host.plan.scale;
    let Some(percent) = scale.features.key_percent else { return };
    sleep(scale.trouble * percent / 100).await;
    register(host, session).await;
    while session.objects.identities.latest().key_ring().is_none_or(|mark| mark.active().is_none()) {
        sleep(PAUSE).await;
    }
    host.note("the key is active");
    host.oracle.key_is_active();
}
