//! When access keys were last used.
//!
//! A use is part of the key's row, so it goes with the key. Every change of identities is a commit that all gateways read. So a key
//! has at most one use recorded in an hour, and a gateway commits what it has seen once a minute.

use esker_access::Principal;
use esker_iam::KeyUse;
use esker_index::command::{ChangeIdentities, CommandBody};
use esker_objects::Objects;
use esker_objects::authorize::Authenticated;
use esker_objects::identities::Changed;
use esker_types::{FormatLevel, GroupId};
use std::collections::HashMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

const PERIOD: Duration = Duration::from_secs(60);

/// Uses that are not recorded yet: at most one for each key that exists.
pub(crate) struct KeyUses {
    objects: Arc<Objects>,
    pending: Mutex<HashMap<String, KeyUse>>,
}

impl KeyUses {
    pub(crate) fn new(objects: Arc<Objects>) -> KeyUses {
        KeyUses { objects, pending: Mutex::default() }
    }

    fn pending(&self) -> MutexGuard<'_, HashMap<String, KeyUse>> {
        self.pending.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Notes that a request for a service such as `s3` had a correct signature.
    pub(crate) fn note(&self, signed: &Authenticated, service: &str) {
        if !matches!(signed.caller.principal, Principal::User(_)) {
            return;
        }
        let (directory, now) = (self.objects.identities.latest(), self.objects.clock.local_now());
        if directory.access_key(&signed.access_key).is_some_and(|key| key.is_use_news(now)) {
            self.pending().insert(signed.access_key.clone(), KeyUse::new(now, service));
        }
    }

    /// Commits what was noted. What fails stays for the next time.
    pub(crate) async fn record(&self) {
        loop {
            let (directory, mut changes) = (self.objects.identities.latest(), Vec::new());
            self.pending().retain(|id, used| {
                if changes.len() < CommandBody::IDENTITY_CHANGES_MAX {
                    let Some(change) = directory.access_key(id).and_then(|key| key.record(used)) else {
                        return false;
                    };
                    changes.push(change);
                }
                true
            });
            if changes.is_empty() || self.objects.metadata.level(GroupId::DIRECTORY) < FormatLevel::Four {
                return;
            }
            let change = ChangeIdentities { known: directory.version(), changes };
            if !matches!(self.objects.identities.change(change).await, Ok(Changed::Yes)) {
                return;
            }
        }
    }

    /// Records uses until it is dropped.
    pub(crate) async fn keep_recording(&self) {
        loop {
            tokio::time::sleep(PERIOD).await;
            self.record().await;
        }
    }
}
