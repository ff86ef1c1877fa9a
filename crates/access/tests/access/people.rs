//! Who asks in the tests.

use esker_access::{
    Account, AccountId, Attached, EntityArn, Policy, PolicyKind, Principal, Session, UniqueId, User,
};
use std::sync::Arc;

/// The account that owns the bucket.
pub(crate) const OWN: &str = "111111111111";

/// An account by its id.
pub(crate) fn account(id: &str) -> Arc<Account> {
    Arc::new(Account::new(AccountId::parse(id).expect("12 digits"), id))
}

/// A user, whose id follows from its name.
pub(crate) fn user(account_id: &str, name: &str) -> Principal {
    let arn = EntityArn::parse(&format!("arn:aws:iam::{account_id}:user/{name}")).expect("a user's name");
    Principal::User(User { account: account(account_id), arn, id: id("AIDA", name), tags: Vec::new() })
}

/// A session of a role, which may have a path.
pub(crate) fn session(account_id: &str, role: &str, name: &str) -> Principal {
    let role = EntityArn::parse(&format!("arn:aws:iam::{account_id}:role/{role}")).expect("a role's name");
    let role_id = id("AROA", &role.name);
    let (name, account) = (name.to_owned(), account(account_id));
    let (tags, provider, source_identity) = (Vec::new(), None, None);
    Principal::Session(Session {
        account,
        role,
        role_id,
        name,
        tags,
        provider,
        claims: Vec::new(),
        source_identity,
    })
}

fn id(kind: &str, name: &str) -> UniqueId {
    UniqueId::parse(&format!("{kind}{:0>16}", name.to_uppercase())).expect("letters and digits")
}

/// A policy of these statements with a name.
pub(crate) fn attached(name: &str, statements: &str) -> Attached {
    let text = format!(r#"{{"Version":"2012-10-17","Statement":{statements}}}"#);
    let policy = Policy::parse(&text, PolicyKind::Managed).unwrap_or_else(|error| panic!("{text}: {error}"));
    Attached { name: name.into(), policy: Arc::new(policy) }
}
