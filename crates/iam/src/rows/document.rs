//! What is no entity itself: accounts, access keys and the texts of policies.

use super::{EntityId, Format, Seconds, text};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use esker_access::{Account, AccountId, CanonicalId};
use esker_types::Timestamp;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct AccountRow {
    pub(crate) version: Format,
    #[serde(with = "text")]
    pub(crate) id: AccountId,
    #[serde(with = "text")]
    pub(crate) canonical: CanonicalId,
    pub(crate) display_name: String,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) email: Option<String>,
}

impl From<AccountRow> for Account {
    fn from(row: AccountRow) -> Account {
        let AccountRow { version: Format, id, canonical, display_name, email } = row;
        Account { id, canonical, display_name, email }
    }
}

impl From<&Account> for AccountRow {
    fn from(account: &Account) -> AccountRow {
        let Account { id, canonical, display_name, email } = account.clone();
        AccountRow { version: Format, id, canonical, display_name, email }
    }
}

/// Marks an account's id as used. Policies, ACLs and objects may still name it.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct RemovedAccountRow {
    pub(crate) version: Format,
}

/// An inline policy, or a version of a managed one.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct DocumentRow {
    pub(crate) version: Format,
    /// As it was written; the row's name has it in lower case.
    pub(crate) name: String,
    pub(crate) created: Seconds,
    pub(crate) text: String,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum KeyStatus {
    Active,
    Inactive,
}

/// A user's access key.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct KeyRow {
    pub(crate) version: Format,
    pub(crate) user: EntityId,
    pub(crate) created: Seconds,
    pub(crate) status: KeyStatus,
    /// The secret key, sealed.
    #[serde(serialize_with = "write_base64", deserialize_with = "read_base64")]
    pub(crate) secret: Vec<u8>,
    /// From when on the key of a service does not count any more.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) expires: Option<Seconds>,
    /// The ceiling of a service key. A key that has one is a service key.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) policy: Option<String>,
    /// From format level 4 on.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) used: Option<KeyUse>,
    /// Makes it a service key even without a policy. This and the following need format level 5.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) service: bool,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) name: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) description: Option<String>,
    /// Random. It distinguishes an imported key from earlier and later ones with the same id.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) incarnation: Option<String>,
}

impl KeyRow {
    pub(crate) fn is_service_key(&self) -> bool {
        self.service || self.policy.is_some()
    }
}

/// When an access key signed a request, and for which service.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct KeyUse {
    pub(crate) at: Seconds,
    pub(crate) service: String,
}

impl KeyUse {
    /// A use for a service such as `s3`.
    pub fn new(at: Timestamp, service: &str) -> KeyUse {
        KeyUse { at: at.into(), service: service.to_owned() }
    }
}

pub(crate) fn write_base64<S: Serializer>(bytes: &[u8], serializer: S) -> Result<S::Ok, S::Error> {
    serializer.serialize_str(&STANDARD.encode(bytes))
}

pub(crate) fn read_base64<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Vec<u8>, D::Error> {
    STANDARD.decode(String::deserialize(deserializer)?).map_err(serde::de::Error::custom)
}
