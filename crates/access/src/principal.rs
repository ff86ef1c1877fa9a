//! Who asks.

use crate::account::Account;
use crate::arn::EntityArn;
use crate::resource::Resource;
use std::fmt;
use std::sync::Arc;

/// A user's or role's id (`AIDA…`, `AROA…`), which no later one of the same name gets.
#[derive(Clone, PartialEq, Eq, Hash)]
pub struct UniqueId(String);

impl UniqueId {
    /// Parses an id: `AIDA` for a user or `AROA` for a role, and then 12 to 124 capital letters and digits.
    pub fn parse(text: &str) -> Option<UniqueId> {
        let is_known = text.starts_with("AIDA") || text.starts_with("AROA");
        let is_valid = (16..=128).contains(&text.len())
            && text.bytes().all(|b| b.is_ascii_uppercase() || b.is_ascii_digit());
        (is_known && is_valid).then(|| UniqueId(text.to_owned()))
    }

    /// The id as text.
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl fmt::Display for UniqueId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

impl fmt::Debug for UniqueId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

/// Who signed a request, or that nobody did.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Principal {
    /// The account itself.
    Root(Arc<Account>),
    /// A user, also with keys of GetSessionToken or a service key.
    User(User),
    /// Somebody who took on a role.
    Session(Session),
    /// Somebody who got keys of GetFederationToken from a user or from root.
    Federated(FederatedUser),
    /// Nobody signed.
    Anonymous,
}

/// A user.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct User {
    /// The account that the user belongs to.
    pub account: Arc<Account>,
    /// The user's name.
    pub arn: EntityArn,
    /// The user's id.
    pub id: UniqueId,
    /// The user's tags.
    pub tags: Vec<(String, String)>,
}

/// Somebody who got keys of GetFederationToken.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FederatedUser {
    /// The account of the issuer.
    pub account: Arc<Account>,
    /// The user who asked for the keys; `None` for root.
    pub issuer: Option<User>,
    /// The name that the issuer chose.
    pub name: String,
    /// The issuer's tags, and those of the session instead of them where the keys are the same.
    pub tags: Vec<(String, String)>,
}

/// Somebody who took on a role.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Session {
    /// The account that the role belongs to.
    pub account: Arc<Account>,
    /// The role.
    pub role: EntityArn,
    /// The role's id.
    pub role_id: UniqueId,
    /// What the session was called when it began.
    pub name: String,
    /// The role's tags, and those of the session instead of them where the keys are the same.
    pub tags: Vec<(String, String)>,
    /// The ARN of the identity provider whose token began the session.
    pub provider: Option<String>,
    /// What that provider says of the person, by condition key, such as `HOST/PATH:sub`. See also [`Session::UNVERIFIED`].
    pub claims: Vec<(String, String)>,
    /// Who is behind the session, as whoever began it said.
    pub source_identity: Option<String>,
}

impl Session {
    /// The claims that a session keeps. Its token has no room for all, least of all for groups.
    pub const CLAIMS: [&'static str; 5] = ["amr", "aud", "email", "preferred_username", "sub"];

    /// Precedes the key of a claim that the provider does not vouch for. Such a claim never grants, but can deny. An entry
    /// under the plain key beside it is for earlier releases, and is ignored.
    pub const UNVERIFIED: &'static str = "unverified ";

    /// The keys and values of the claims that the provider does not vouch for.
    pub(crate) fn unverified_claims(&self) -> impl Iterator<Item = (&str, &str)> {
        self.claims
            .iter()
            .filter_map(|(key, value)| Some((key.strip_prefix(Session::UNVERIFIED)?, value.as_str())))
    }
}

impl Principal {
    /// The account that the principal belongs to; anonymous requests have none.
    pub fn account(&self) -> Option<&Account> {
        match self {
            Principal::Root(account) => Some(account),
            Principal::User(user) => Some(&user.account),
            Principal::Session(session) => Some(&session.account),
            Principal::Federated(user) => Some(&user.account),
            Principal::Anonymous => None,
        }
    }

    /// The principal's own ARN.
    pub fn arn(&self) -> Option<String> {
        match self {
            Principal::Session(session) => {
                let (account, role) = (session.account.id, &session.role.name);
                Some(format!("arn:aws:sts::{account}:assumed-role/{role}/{}", session.name))
            }
            _ => self.lasting_arn(),
        }
    }

    /// The ARN of who is behind the principal for good, which is what `aws:PrincipalArn` says: for a session, its role.
    pub fn lasting_arn(&self) -> Option<String> {
        match self {
            Principal::Root(account) => Some(format!("arn:aws:iam::{}:root", account.id)),
            Principal::User(user) => Some(user.arn.to_string()),
            Principal::Session(session) => Some(session.role.to_string()),
            Principal::Federated(user) => {
                Some(Resource::FederatedUser { account: user.account.id, name: &user.name }.to_string())
            }
            Principal::Anonymous => None,
        }
    }

    /// What `aws:userid` says.
    pub fn user_id(&self) -> String {
        match self {
            Principal::Root(account) => account.id.to_string(),
            Principal::User(user) => user.id.to_string(),
            Principal::Session(session) => format!("{}:{}", session.role_id, session.name),
            Principal::Federated(user) => format!("{}:{}", user.account.id, user.name),
            Principal::Anonymous => "anonymous".to_owned(),
        }
    }

    /// The id under which versions, uploads and jobs record their author. It differs from [`Principal::user_id`] only for a
    /// federated user, whose name any issuer could choose.
    pub fn author_id(&self) -> String {
        match self {
            Principal::Federated(FederatedUser { issuer: Some(user), name, .. }) => {
                format!("{}:{name}", user.id)
            }
            _ => self.user_id(),
        }
    }

    /// The tags that `aws:PrincipalTag` says.
    pub(crate) fn tags(&self) -> &[(String, String)] {
        match self {
            Principal::User(user) => &user.tags,
            Principal::Session(session) => &session.tags,
            Principal::Federated(user) => &user.tags,
            Principal::Root(_) | Principal::Anonymous => &[],
        }
    }
}
