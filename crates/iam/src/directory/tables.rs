//! The rows of a directory, by everything that they are looked up by.

use super::AccessKey;
use crate::ring_mark::RingMark;
use crate::root_keys::RootKeys;
use crate::rows::{DocumentRow, Entity, EntityId, InvalidRow, Row, RowName};
use esker_access::{Account, AccountId, EntityKind, Policy, PolicyKind, PublicAccessBlock};
use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;

/// Looks entities up by account, kind and lower-case name.
type Names = BTreeMap<(AccountId, EntityKind, String), EntityId>;

#[derive(Clone, Debug)]
pub(super) struct Tables {
    /// What the first account is as long as no row says otherwise.
    derived: Arc<Account>,
    pub(super) first: Arc<Account>,
    /// The others.
    pub(super) accounts: BTreeMap<AccountId, Arc<Account>>,
    pub(super) entities: BTreeMap<EntityId, Arc<Entity>>,
    pub(super) names: Names,
    pub(super) documents: BTreeMap<(EntityId, String), Arc<Document>>,
    pub(super) keys: HashMap<String, AccessKey>,
    pub(super) root_keys: Option<Arc<RootKeys>>,
    /// Of accounts that have one; the first account is named by none.
    pub(super) public_access: BTreeMap<Option<AccountId>, PublicAccessBlock>,
    pub(super) ring: Option<Arc<RingMark>>,
}

/// A policy's text, and what it says.
#[derive(Debug)]
pub(crate) struct Document {
    pub(crate) row: DocumentRow,
    pub(crate) policy: Arc<Policy>,
}

impl Tables {
    pub(super) fn new(first: Arc<Account>) -> Tables {
        Tables {
            derived: first.clone(),
            first,
            accounts: BTreeMap::new(),
            entities: BTreeMap::new(),
            names: BTreeMap::new(),
            documents: BTreeMap::new(),
            keys: HashMap::new(),
            root_keys: None,
            public_access: BTreeMap::new(),
            ring: None,
        }
    }

    /// The tables after these changes.
    pub(super) fn with(&self, changes: Vec<(RowName, Option<Row>)>) -> Result<Tables, InvalidRow> {
        let mut tables = self.clone();
        // Any key may belong to somebody whose policies changed.
        tables.keys.values_mut().for_each(AccessKey::forget_caller);
        // First all that goes, since a name may have moved from one entity to another.
        changes.iter().for_each(|(name, _)| tables.remove(name));
        for (name, row) in changes {
            if let Some(row) = row {
                tables.insert(&name, row)?;
            }
        }
        Ok(tables)
    }

    fn remove(&mut self, name: &RowName) {
        match name {
            RowName::Account(None) => self.first = self.derived.clone(),
            RowName::Account(Some(id)) => drop(self.accounts.remove(id)),
            RowName::Entity(id) => {
                if let Some(entity) = self.entities.remove(id) {
                    self.names.remove(&name_of(&entity));
                }
            }
            RowName::Document(owner, name) => drop(self.documents.remove(&(owner.clone(), name.clone()))),
            RowName::Key(id) => drop(self.keys.remove(id)),
            RowName::KeyMark => {}
            RowName::RootKeys => self.root_keys = None,
            RowName::PublicAccess(id) => drop(self.public_access.remove(id)),
            RowName::RingMark => self.ring = None,
        }
    }

    fn insert(&mut self, name: &RowName, row: Row) -> Result<(), InvalidRow> {
        let contradicts = || InvalidRow::new(name, "belongs to another name");
        match (name, row) {
            (RowName::Account(None), Row::Account(row)) => self.first = Arc::new(row.into()),
            (RowName::Account(Some(id)), Row::Account(row)) if row.id == *id => {
                self.accounts.insert(*id, Arc::new(row.into()));
            }
            (RowName::Entity(id), Row::Entity(entity)) => {
                if entity.id != *id || entity.arn.kind != id.kind() {
                    return Err(contradicts());
                }
                if let Some(other) = self.names.insert(name_of(&entity), id.clone()) {
                    return Err(InvalidRow::new(name, format!("has the same name as {other}")));
                }
                self.entities.insert(id.clone(), Arc::new(entity));
            }
            (RowName::Document(owner, lower), Row::Document(row)) if row.name.to_lowercase() == *lower => {
                let policy = Policy::parse(&row.text, kind_of_policies(owner.kind()));
                let policy = policy.map_err(|error| InvalidRow::new(name, error))?;
                let document = Document { row, policy: Arc::new(policy) };
                self.documents.insert((owner.clone(), lower.clone()), Arc::new(document));
            }
            // Of use to who keeps the key alone.
            (RowName::KeyMark, Row::KeyMark(_)) => {}
            (RowName::RootKeys, Row::RootKeys(row)) => self.root_keys = Some(Arc::new(row)),
            (RowName::PublicAccess(id), Row::PublicAccess(row)) => {
                self.public_access.insert(*id, row.into());
            }
            (RowName::RingMark, Row::RingMark(mark)) => self.ring = Some(Arc::new(mark)),
            (RowName::Key(id), Row::Key(row)) => {
                let key = AccessKey::new(id, row).map_err(|error| InvalidRow::new(name, error))?;
                self.keys.insert(id.clone(), key);
            }
            _ => return Err(contradicts()),
        }
        Ok(())
    }
}

/// What kind the documents of an entity are.
pub(crate) const fn kind_of_policies(owner: EntityKind) -> PolicyKind<'static> {
    match owner {
        EntityKind::User => PolicyKind::OfUser,
        EntityKind::Group => PolicyKind::OfGroup,
        EntityKind::Role => PolicyKind::OfRole,
        _ => PolicyKind::Managed,
    }
}

fn name_of(entity: &Entity) -> (AccountId, EntityKind, String) {
    (entity.arn.account, entity.arn.kind, entity.arn.name.to_lowercase())
}
