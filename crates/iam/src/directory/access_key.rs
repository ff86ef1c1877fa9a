//! Long-lived access keys.

use super::{Caller, Directory, Tables};
use crate::rows::{EntityId, KeyRow, KeyStatus, KeyUse, Row, RowName};
use crate::seal::{IdentityKey, Purpose};
use bytes::Bytes;
use esker_access::{MalformedPolicy, Policy, PolicyKind};
use esker_types::Timestamp;
use std::sync::{Arc, PoisonError, RwLock, Weak};

/// How long after a recorded use of a key the next one is recorded.
const USE_PERIOD_SECONDS: u64 = 3_600;

/// A user's access key.
#[derive(Debug)]
pub struct AccessKey {
    id: Arc<str>,
    pub(crate) row: Arc<KeyRow>,
    /// What a service key must not go beyond.
    pub(super) policy: Option<Arc<Policy>>,
    /// Every request needs it, so it is put together only once for each version of the directory. Versions share their
    /// keys, so it comes with the tables that it was derived from.
    caller: RwLock<(Weak<Tables>, Option<Arc<Caller>>)>,
}

impl AccessKey {
    pub(super) fn new(id: &str, row: KeyRow) -> Result<AccessKey, MalformedPolicy> {
        let policy = row.policy.as_ref().map(|text| Policy::parse(text, PolicyKind::Session)).transpose()?;
        Ok(AccessKey {
            id: id.into(),
            row: Arc::new(row),
            policy: policy.map(Arc::new),
            caller: RwLock::default(),
        })
    }

    /// Its id, `AKIA…`.
    pub fn id(&self) -> &str {
        &self.id
    }

    /// The id of its user.
    pub fn user(&self) -> &EntityId {
        &self.row.user
    }

    /// The secret key, to check signatures with. `None`: it was sealed with another key than this.
    pub fn secret(&self, key: &IdentityKey) -> Option<String> {
        String::from_utf8(key.open(Purpose::AccessKey, &self.id, &self.row.secret)?).ok()
    }

    /// Whether requests may be signed with it at this time: it is active, and if it is the key of a service, it hasn't expired.
    pub fn is_valid_at(&self, now: Timestamp) -> bool {
        self.row.status == KeyStatus::Active && self.row.expires.is_none_or(|at| now < Timestamp::from(at))
    }

    /// Whether a use at this time is worth a change of its row.
    pub fn is_use_news(&self, at: Timestamp) -> bool {
        self.row.used.as_ref().is_none_or(|last| at.seconds() >= last.at.0 + USE_PERIOD_SECONDS)
    }

    /// The change that records a use, if that is news. Like every change, it fits only this version of the directory.
    pub fn record(&self, used: &KeyUse) -> Option<(String, Option<Bytes>)> {
        self.is_use_news(used.at.into()).then(|| {
            let row = Row::Key(KeyRow { used: Some(used.clone()), ..KeyRow::clone(&self.row) });
            (RowName::Key(self.id.to_string()).to_string(), Some(row.encode()))
        })
    }

    /// Whether it is the key of a service, with a policy of its own.
    pub fn is_service_key(&self) -> bool {
        self.row.policy.is_some()
    }
}

impl Directory {
    /// Who signs with a key. `None`: its user, or a policy that would limit it, is gone.
    pub fn caller_of_key(&self, key: &AccessKey) -> Option<Arc<Caller>> {
        if let (tables, caller) = &*key.caller.read().unwrap_or_else(PoisonError::into_inner)
            && tables.as_ptr() == Arc::as_ptr(&self.tables)
        {
            return caller.clone();
        }
        let caller = self.collect_caller(key).map(Arc::new);
        *key.caller.write().unwrap_or_else(PoisonError::into_inner) =
            (Arc::downgrade(&self.tables), caller.clone());
        caller
    }
}
