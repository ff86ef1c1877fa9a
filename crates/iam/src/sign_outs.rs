//! Sessions of the web console that were signed out of. A cookie is valid by its seal, so only a row can end it early.
//!
//! One row has all of a holder's sign-outs, so that nobody can fill the directory by signing in and out.

use crate::directory::Directory;
use crate::rows::{Format, Row, RowName, Seconds};
use bytes::Bytes;
use esker_types::Timestamp;
use ring::digest::{SHA256, digest};
use serde::{Deserialize, Serialize};

/// Most sessions that a row names. A further one ends all that began before the oldest.
const SESSIONS_MAX: usize = 32;
/// Most outdated rows that one sign-out removes.
const REMOVALS_MAX: usize = 100;
/// A row outlasts its sessions by this much, for gateways whose clocks are behind.
const SKEW_SECONDS: u64 = 3600;

/// A session of the web console.
#[derive(Clone, Copy, Debug)]
pub struct ConsoleSession<'a> {
    /// What all sessions of one key or person have in common.
    pub holder: &'a str,
    /// Tells it from the holder's others.
    pub id: u128,
    /// When the holder signed in.
    pub began: Timestamp,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct SignOuts {
    version: Format,
    /// All sessions that began up to this second have ended.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    all_until: Option<Seconds>,
    /// When each began, and the digest of its id; oldest first.
    sessions: Vec<(Seconds, String)>,
}

impl ConsoleSession<'_> {
    /// No session lasts longer.
    pub const AGE_SECONDS_MAX: u64 = 12 * 3600;

    /// The id is a secret while the session lasts, and the holder may be an address.
    fn digests(&self) -> (String, String) {
        let short = |bytes: &[u8]| {
            digest(&SHA256, bytes).as_ref()[..16].iter().map(|byte| format!("{byte:02x}")).collect()
        };
        (short(self.holder.as_bytes()), short(&self.id.to_be_bytes()))
    }
}

impl SignOuts {
    fn is_outdated(&self, now: Timestamp) -> bool {
        let last = self.sessions.last().map(|(began, _)| *began).max(self.all_until);
        last.is_none_or(|last| {
            last.0.saturating_add(ConsoleSession::AGE_SECONDS_MAX + SKEW_SECONDS) < now.seconds()
        })
    }
}

impl Directory {
    /// Whether the session was ended by signing out.
    pub fn is_signed_out(&self, session: &ConsoleSession<'_>) -> bool {
        let (holder, id) = session.digests();
        self.sign_outs_of(&holder).is_some_and(|row| {
            row.all_until >= Some(session.began.into()) || row.sessions.iter().any(|(_, ended)| *ended == id)
        })
    }

    /// The rows that end a session. They need format level 5.
    pub fn sign_out(&self, session: &ConsoleSession<'_>, now: Timestamp) -> Vec<(String, Option<Bytes>)> {
        if self.is_signed_out(session) {
            return Vec::new();
        }
        let (holder, id) = session.digests();
        let mut row = self.sign_outs_of(&holder).cloned().unwrap_or_default();
        row.sessions.push((session.began.into(), id));
        row.sessions.sort();
        if row.sessions.len() > SESSIONS_MAX {
            row.all_until = Some(row.sessions.remove(0).0).max(row.all_until);
        }
        let outdated = self.sign_outs().filter(|(other, row)| *other != holder && row.is_outdated(now));
        let removals = outdated
            .take(REMOVALS_MAX)
            .map(|(other, _)| (RowName::SignOuts(other.clone()).to_string(), None));
        let mut changes: Vec<_> = removals.collect();
        changes.push((RowName::SignOuts(holder).to_string(), Some(Row::SignOuts(row).encode())));
        changes
    }
}
