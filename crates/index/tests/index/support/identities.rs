//! The contract of identities, written as naively as possible: all that there ever was, version by version.

use super::commands::Dice;
use super::engines::Host;
use bytes::Bytes;
use esker_index::command::{ChangeIdentities, IdentityCommand};
use esker_index::outcome::{Done, Outcome, Refusal};
use esker_index::query::{GetIdentityChanges, ListIdentities};
use std::collections::BTreeMap;

/// All identities at one version.
type Names = BTreeMap<String, Bytes>;

#[derive(Clone, Debug)]
pub(crate) struct Identities {
    /// By version.
    history: Vec<Names>,
}

impl Default for Identities {
    fn default() -> Identities {
        Identities { history: vec![Names::new()] }
    }
}

pub(crate) fn change_names(names: &mut Names, changes: &[(String, Option<Bytes>)]) {
    for (name, value) in changes {
        match value {
            Some(value) => names.insert(name.clone(), value.clone()),
            None => names.remove(name),
        };
    }
}

impl Identities {
    pub(crate) fn version(&self) -> u64 {
        self.history.len() as u64 - 1
    }

    pub(crate) fn execute(&mut self, command: &IdentityCommand) -> Outcome {
        let IdentityCommand::ChangeIdentities(ChangeIdentities { known, changes }) = command;
        if changes.iter().any(|(name, _)| name.is_empty()) {
            return Err(Refusal::Malformed);
        }
        if *known != self.version() {
            return Err(Refusal::IdentitiesMoved { version: self.version() });
        }
        let mut next = self.history.last().cloned().unwrap_or_default();
        change_names(&mut next, changes);
        self.history.push(next);
        Ok(Done::IdentitiesChanged { version: self.version() })
    }
}

/// Up to three changes of four names, now and then decided on another version.
pub(crate) fn change(identities: &Identities, dice: Dice) -> ChangeIdentities {
    let names = ["user/anna", "user/anna\0", "user/bob", "policy/a"];
    let change = |i: u8| {
        let name = if dice.condition == 0 { "" } else { names[usize::from((dice.key ^ i) % 4)] };
        let value = (!(dice.other ^ i).is_multiple_of(3)).then(|| Bytes::from(vec![dice.millis, i]));
        (name.to_owned(), value)
    };
    let known = identities.version().saturating_sub(u64::from(dice.late < 60));
    let count = [0, 1, 2, 3][usize::from(dice.pick % 4)];
    ChangeIdentities { known, changes: (0..count).map(change).collect() }
}

/// Who knew any earlier version learns all that changed, and a list of all says the same.
pub(crate) fn identities_agree(host: &Host, model: &Identities) {
    let newest = model.history.last().expect("there is one");
    for (since, known) in model.history.iter().enumerate().rev().take(4) {
        let since = since as u64;
        let answer = host.answer(&GetIdentityChanges { since }).expect("it exists");
        let mut names = known.clone();
        change_names(&mut names, &answer.changes);
        assert_eq!((answer.version, &names), (model.version(), newest), "since {since}");
    }
    let ahead = GetIdentityChanges { since: model.version() + 1 };
    assert_eq!(host.answer(&ahead), None);
    let page = host.answer(&ListIdentities { after: None });
    assert_eq!((page.version, page.more), (model.version(), false));
    assert!(page.entries.iter().map(|(name, value)| (name, value)).eq(newest), "{page:?}");
}
