//! Accounts: only they own buckets, users, groups, roles and policies.

use esker_types::ClusterId;
use sha2::{Digest as _, Sha256};
use std::borrow::Cow;
use std::fmt;

/// An account's id of 12 digits, as AWS has them.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct AccountId(u64);

/// The lowest id of a cluster's first account.
const FIRST: u64 = 100_000_000_000;
/// How many ids a first account may have.
const COUNT: u64 = 900_000_000_000;

impl AccountId {
    /// Parses an id; `None` if it is not 12 digits.
    pub fn parse(text: &str) -> Option<AccountId> {
        let valid = text.len() == 12 && text.bytes().all(|b| b.is_ascii_digit());
        valid.then(|| text.parse().ok().map(AccountId))?
    }

    /// The id of a cluster's first account, unless an import gave it another: the SHA-256 of the cluster's id, as a number,
    /// modulo the number of ids. So every node knows it without asking, and two clusters differ.
    pub fn first_of(cluster: ClusterId) -> AccountId {
        let digest = Sha256::digest(cluster.to_string());
        let rest = digest.iter().fold(0, |rest, byte| (rest * 256 + u64::from(*byte)) % COUNT);
        AccountId(FIRST + rest)
    }

    /// The canonical id that follows from this id, unless an import gave the account another.
    pub fn canonical(self) -> CanonicalId {
        let digest = Sha256::digest(format!("esker/canonical/{self}"));
        CanonicalId(Cow::Owned(hex::encode(digest)))
    }
}

impl fmt::Display for AccountId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:012}", self.0)
    }
}

impl fmt::Debug for AccountId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

/// An account's other id, 64 hex digits: ACLs and the owners in lists name accounts by it.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct CanonicalId(Cow<'static, str>);

impl CanonicalId {
    /// Owns the objects that anonymous requests wrote. It is nobody's account.
    pub const ANONYMOUS: CanonicalId = CanonicalId(Cow::Borrowed("65a011a29cdf8ec533ec3d1ccaae921c"));

    /// Parses an id; `None` if it is neither 64 lower-case hex digits nor that of anonymous requests.
    pub fn parse(text: &str) -> Option<CanonicalId> {
        let is_hex = |b: u8| b.is_ascii_digit() || (b'a'..=b'f').contains(&b);
        let valid = text.len() == 64 && text.bytes().all(is_hex) || text == CanonicalId::ANONYMOUS.as_str();
        valid.then(|| CanonicalId(Cow::Owned(text.to_owned())))
    }

    /// The id as text.
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl fmt::Display for CanonicalId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

impl fmt::Debug for CanonicalId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

/// An account.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Account {
    /// By which ARNs name it.
    pub id: AccountId,
    /// By which ACLs name it.
    pub canonical: CanonicalId,
    /// What people see.
    pub display_name: String,
    /// By which old clients name it in ACLs.
    pub email: Option<String>,
}

impl Account {
    /// An account whose canonical id follows from its id.
    pub fn new(id: AccountId, display_name: impl Into<String>) -> Account {
        Account { id, canonical: id.canonical(), display_name: display_name.into(), email: None }
    }

    /// A cluster's first account, as long as no row says otherwise.
    pub fn first_of(cluster: ClusterId) -> Account {
        Account::new(AccountId::first_of(cluster), "root")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    // access 2
    #[test]
    fn the_first_account_s_ids_follow_from_the_cluster_s() {
        let account = |byte: u8| Account::first_of(ClusterId::from_bytes([byte; 16]));
        // python3 -c 'print(10**11 + int(hashlib.sha256(str(uuid.UUID(bytes=b"\x07" * 16)).encode()).hexdigest(), 16) % (9 * 10**11))'
        assert_eq!(account(7).id.to_string(), "988929096489");
        assert_eq!(account(7).display_name, "root");
        // printf esker/canonical/988929096489 | sha256sum
        assert_eq!(
            account(7).canonical.as_str(),
            "7cd43b8fd8dfee9d79dc2c2026c0b14bf2819fdd1ab1520cc5c8be9f3613e1b5"
        );
        assert_ne!(account(7).id, account(8).id);
    }

    #[test]
    fn ids_have_one_form() {
        let id = AccountId::parse("012345678901").expect("zeros may lead");
        assert_eq!(id.to_string(), "012345678901");
        for text in ["", "root", "12345678901", "1234567890123", "12345678901x", "+12345678901"] {
            assert_eq!(AccountId::parse(text), None, "{text}");
        }
        assert_eq!(CanonicalId::parse(id.canonical().as_str()), Some(id.canonical()));
        assert_eq!(CanonicalId::parse(CanonicalId::ANONYMOUS.as_str()), Some(CanonicalId::ANONYMOUS));
        for text in ["", "root", &"A".repeat(64), &"a".repeat(63)] {
            assert_eq!(CanonicalId::parse(text), None, "{text}");
        }
    }
}
