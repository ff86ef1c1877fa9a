//! The cluster's root keys, as a row that nodes and operators change.

use super::local::random_keys;
use crate::identity_key::InForce;
use crate::proposals::Proposals;
use crate::settings::RootKeys as Keys;
use esker_client::api::cluster::root_keys::{MadeKeys, Shown, ShownPair};
use esker_env::{Clock, Random};
use esker_gateway::IdentityKeys as _;
use esker_iam::{AccessKey, IdentityKey, RootKey, RootKeys};
use esker_index::command::ChangeIdentities;
use esker_index::outcome::Refusal;
use esker_index::query::ListIdentities;
use esker_rpc::{ControlError, Metadata, MetadataError, MetadataExt as _, RootKeysRequest};
use esker_types::{FormatLevel, GroupId, Timestamp};
use std::sync::Arc;

/// How long a pair works on after another one has taken its place, so that nodes and clients can change one after the other.
const GRACE_MILLIS: u64 = 3_600_000;
/// How often a change is decided anew because others changed identities meanwhile.
const TRIES_MAX: usize = 20;
/// How a node that is not in a cluster gets other keys.
const ADVICE_ALONE: &str = "this node is on its own: stop it and run esker admin root-key reset --data-dir DIR, or give it \
                            other keys in its settings";

/// Why the row was not read or changed.
#[derive(Debug, thiserror::Error)]
pub(super) enum RowError {
    #[error(transparent)]
    Metadata(#[from] MetadataError),
    #[error("somebody else is changing identities")]
    Busy,
    #[error("the cluster's root keys can't be changed: {0}")]
    Refused(Refusal),
    #[error("a pair of root keys can't be sealed")]
    Sealing,
}

/// The version of all identities, and the cluster's root keys; none if it has not agreed on any.
///
/// # Errors
/// Nobody answers, or a later release wrote the row.
pub(crate) async fn read_row(metadata: &dyn Metadata) -> Result<(u64, Option<RootKeys>), MetadataError> {
    if metadata.level(GroupId::DIRECTORY) < FormatLevel::Three {
        return Ok((0, None));
    }
    let query = ListIdentities { after: Some(RootKeys::BEFORE.to_owned()) };
    let page = metadata.ask(GroupId::DIRECTORY, query).await?;
    let row = page.entries.iter().find(|(name, _)| name == RootKeys::ROW);
    let unreadable = || MetadataError::Failed("the row of the root keys can't be read".to_owned());
    let keys = row.map(|(_, value)| RootKeys::read(value).ok_or_else(unreadable)).transpose()?;
    Ok((page.version, keys))
}

/// Whether a user has this access key. Only from format level 5 on can an id be chosen.
///
/// # Errors
/// Nobody answers.
pub(super) async fn is_key_of_user(metadata: &dyn Metadata, access_key: &str) -> Result<bool, MetadataError> {
    if metadata.level(GroupId::DIRECTORY) < FormatLevel::Five {
        return Ok(false);
    }
    let wanted = AccessKey::row_name(access_key);
    let mut after = wanted.clone();
    after.pop();
    loop {
        let page = metadata.ask(GroupId::DIRECTORY, ListIdentities { after: Some(after) }).await?;
        match page.entries.last() {
            Some((last, _)) if page.more && *last < wanted => after = last.clone(),
            _ => return Ok(page.entries.iter().any(|(name, _)| *name == wanted)),
        }
    }
}

/// The row, as a node reaches it.
#[derive(Clone)]
pub struct RootRow {
    pub(crate) metadata: Arc<dyn Metadata>,
    pub(crate) proposals: Proposals,
    pub(crate) identity_key: InForce,
    /// The cluster's time, as near as it is known.
    pub clock: Arc<dyn Clock>,
    pub(crate) random: Arc<dyn Random>,
    /// How people know this node.
    pub node: String,
    /// Whether the cluster is this node alone.
    pub(crate) is_alone: bool,
}

impl RootRow {
    pub(super) fn now(&self) -> Timestamp {
        self.clock.local_now()
    }

    /// When pairs end that are replaced now: at once where there is nobody else to change.
    pub(super) fn end_of_former(&self) -> Timestamp {
        if self.is_alone { self.now() } else { self.now().plus_millis(GRACE_MILLIS) }
    }

    pub(super) fn seal(&self, keys: &Keys, origin: &str, key: &IdentityKey) -> Result<RootKey, RowError> {
        let mut salt = [0; 16];
        self.random.fill(&mut salt);
        let sealed = RootKey::seal(&keys.access_key, &keys.secret_key, origin, key, salt);
        sealed.ok_or(RowError::Sealing)
    }

    /// Commits these pairs in place of those `before`, if no identity has changed since `known`.
    pub(super) async fn write(
        &self,
        known: u64,
        before: &RootKeys,
        pairs: Vec<RootKey>,
    ) -> Result<(), RowError> {
        let after = before.followed_by(pairs, self.now());
        let after = after.at_level(self.metadata.level(GroupId::DIRECTORY));
        let change = ChangeIdentities { known, changes: vec![after.row()] };
        match self.proposals.propose(change.into()).await? {
            Ok(()) => Ok(()),
            Err(Refusal::IdentitiesMoved { .. }) => Err(RowError::Busy),
            Err(refusal) => Err(RowError::Refused(refusal)),
        }
    }

    /// Whether the cluster has agreed on root keys.
    pub async fn exists(&self) -> Result<bool, MetadataError> {
        read_row(&*self.metadata).await.map(|(_, keys)| keys.is_some())
    }

    /// The pairs that are in force and have not been replaced.
    pub async fn lasting(&self) -> Result<Vec<Keys>, MetadataError> {
        let key = self.identity_key.held().await;
        let (_, row) = read_row(&*self.metadata).await?;
        let open = |pair: &RootKey| {
            Some(Keys { access_key: pair.access_key.clone(), secret_key: pair.secret(&key)?.to_owned() })
        };
        Ok(row
            .iter()
            .flat_map(RootKeys::pairs)
            .filter(|pair| pair.until().is_none())
            .filter_map(open)
            .collect())
    }

    /// Does what an operator asks, and tells which pairs there are then.
    ///
    /// # Errors
    /// `Refused` if it would leave the cluster without root keys, or there is no such pair.
    pub async fn answer(&self, request: &RootKeysRequest) -> Result<Shown, ControlError> {
        for _ in 0..TRIES_MAX {
            let unavailable = |error: &dyn std::fmt::Display| ControlError::Unavailable(error.to_string());
            let read = read_row(&*self.metadata).await.map_err(|error| unavailable(&error))?;
            let (version, Some(keys)) = read else {
                return Err(ControlError::Refused(
                    "the nodes have not agreed on root keys: each uses those of its own settings until the upgrade is finished \
                     and a node with the gateway role has the identity key"
                        .to_owned(),
                ));
            };
            let now = self.now();
            let mut pairs = keys.pairs().to_vec();
            pairs.retain(|pair| pair.is_valid_at(now));
            let made = match request {
                RootKeysRequest::Show => return Ok(shown(&pairs, now, None)),
                RootKeysRequest::Retire(id) => {
                    retire(&mut pairs, id, self.is_alone)?;
                    None
                }
                RootKeysRequest::Reset => Some(self.reset(&mut pairs)?),
            };
            match self.write(version, &keys, pairs.clone()).await {
                Ok(()) => return Ok(shown(&pairs, now, made)),
                Err(RowError::Busy) => {}
                Err(error @ RowError::Metadata(_)) => return Err(unavailable(&error)),
                Err(error) => return Err(ControlError::Refused(error.to_string())),
            }
        }
        Err(ControlError::Unavailable(RowError::Busy.to_string()))
    }

    fn reset(&self, pairs: &mut Vec<RootKey>) -> Result<MadeKeys, ControlError> {
        if self.is_alone {
            return Err(ControlError::Refused(ADVICE_ALONE.to_owned()));
        }
        let missing = || ControlError::Unavailable("this node does not have the identity key".to_owned());
        let key = self.identity_key.key().ok_or_else(missing)?;
        let keys = random_keys(&*self.random);
        let sealed = self.seal(&keys, "esker admin root-key reset", &key);
        let end = self.end_of_former();
        pairs.iter_mut().for_each(|pair| pair.end(end));
        pairs.insert(0, sealed.map_err(|error| ControlError::Refused(error.to_string()))?);
        Ok(MadeKeys { access_key: keys.access_key, secret_key: keys.secret_key })
    }
}

/// Ends a pair, which is named by its id, or by its access key if no other has that.
fn retire(pairs: &mut Vec<RootKey>, name: &str, is_alone: bool) -> Result<(), ControlError> {
    let named = |pair: &RootKey| pair.id == name || pair.access_key == name;
    let refused = |why: String| Err(ControlError::Refused(why));
    match pairs.iter().filter(|pair| named(pair)).count() {
        // The name may be a secret key, and messages are logged.
        0 => return refused("no pair of root keys has that name: esker admin root-key shows all".to_owned()),
        1 => {}
        _ => return refused(format!("several pairs have the access key {name:?}: name one by its id")),
    }
    if !pairs.iter().any(|pair| !named(pair) && pair.until().is_none()) {
        let advice = if is_alone { ADVICE_ALONE } else { "esker admin root-key reset makes one first" };
        return refused(format!("no other pair would last; {advice}"));
    }
    pairs.retain(|pair| !named(pair));
    Ok(())
}

fn shown(pairs: &[RootKey], now: Timestamp, made: Option<MadeKeys>) -> Shown {
    let pair = |pair: &RootKey| ShownPair {
        id: pair.id.clone(),
        access_key: pair.access_key.clone(),
        origin: pair.origin.clone(),
        ends_in_seconds: pair.until().map(|until| until.seconds().saturating_sub(now.seconds())),
    };
    Shown { pairs: pairs.iter().map(pair).collect(), made }
}
