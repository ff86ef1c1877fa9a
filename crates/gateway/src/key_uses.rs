//! When access keys were last used.
//!
//! A use is part of the key's row, so it goes with the key. Every change of identities makes all gateways copy their tables. So a key
//! has at most one use recorded in an hour, and a gateway commits what it has seen once a minute.

use crate::auth::Authenticated;
use crate::core::Core;
use crate::identities::Changed;
use esker_access::Principal;
use esker_iam::KeyUse;
use esker_index::command::{ChangeIdentities, CommandBody};
use esker_types::{FormatLevel, GroupId};
use std::collections::HashMap;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

const PERIOD: Duration = Duration::from_secs(60);

/// Uses that are not recorded yet: at most one for each key that exists.
#[derive(Default)]
pub(crate) struct KeyUses(Mutex<HashMap<String, KeyUse>>);

impl KeyUses {
    fn pending(&self) -> MutexGuard<'_, HashMap<String, KeyUse>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Core {
    /// Notes that a request for a service such as `s3` had a correct signature.
    pub(crate) fn note_key_use(&self, signed: &Authenticated, service: &str) {
        if !matches!(signed.caller.principal, Principal::User(_)) {
            return;
        }
        let (directory, now) = (self.identities.latest(), self.now());
        if directory.access_key(&signed.access_key).is_some_and(|key| key.is_use_news(now)) {
            self.key_uses.pending().insert(signed.access_key.clone(), KeyUse::new(now, service));
        }
    }

    /// Commits what was noted. What fails stays for the next time.
    pub(crate) async fn record_key_uses(&self) {
        loop {
            let (directory, mut changes) = (self.identities.latest(), Vec::new());
            self.key_uses.pending().retain(|id, used| {
                if changes.len() < CommandBody::IDENTITY_CHANGES_MAX {
                    let Some(change) = directory.access_key(id).and_then(|key| key.record(used)) else {
                        return false;
                    };
                    changes.push(change);
                }
                true
            });
            if changes.is_empty() || self.metadata.level(GroupId::DIRECTORY) < FormatLevel::Four {
                return;
            }
            let change = ChangeIdentities { known: directory.version(), changes };
            if !matches!(self.identities.change(change).await, Ok(Changed::Yes)) {
                return;
            }
        }
    }

    /// Records uses until it is dropped.
    pub(crate) async fn keep_recording_key_uses(&self) {
        loop {
            tokio::time::sleep(PERIOD).await;
            self.record_key_uses().await;
        }
    }
}
