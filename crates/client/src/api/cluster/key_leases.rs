//! How the gateways fare with the key service (enterprise 3, 5).

use serde::{Deserialize, Serialize};

/// The wrapped keys of all gateways.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct KeyLeases {
    /// Only those that have wrapped keys.
    pub gateways: Vec<GatewayLeases>,
    /// The addresses of the gateways that did not answer.
    pub unanswered: Vec<String>,
}

/// The wrapped keys of one gateway.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct GatewayLeases {
    /// Its cluster address, or `this server` if it has none.
    pub gateway: String,
    /// The URL of its key service.
    pub service: String,
    pub keys: Vec<KeyLease>,
}

/// One wrapped key on one gateway.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct KeyLease {
    pub name: String,
    /// For how long it stays usable if it is not unwrapped again. None if it is locked.
    pub seconds_left: Option<u64>,
    /// Why the last attempt to unwrap it failed.
    pub error: Option<String>,
}

impl KeyLeases {
    /// The gateways on which a key is locked.
    pub fn locked_on(&self, name: &str) -> Vec<String> {
        let is_locked = |key: &KeyLease| key.name == name && key.seconds_left.is_none();
        self.gateways.iter().filter(|it| it.keys.iter().any(is_locked)).map(|it| it.gateway.clone()).collect()
    }
}
