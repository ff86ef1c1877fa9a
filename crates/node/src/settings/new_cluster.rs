//! The settings that count only while a cluster is formed, and their defaults, which depend on its founders (erasure 2).

use esker_rpc::transport::NodeAddress;
use esker_types::{ClusterSettings, ErasureMode};
use std::collections::BTreeMap;
use std::num::NonZeroU8;

/// From here on a code survives two failures with nodes to spare, and so should the index.
const FIVE_VOTERS_FROM: usize = 6;
const FIVE: NonZeroU8 = NonZeroU8::new(5).unwrap();

/// What was given for a cluster that is formed now. None stands for the default.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct NewClusterSettings {
    /// `--replicas`.
    pub replicas: NonZeroU8,
    /// `--voters`.
    pub voters: Option<NonZeroU8>,
    /// `--erasure`.
    pub erasure: Option<ErasureMode>,
}

impl NewClusterSettings {
    /// What the founders at these addresses agree on.
    pub fn agreed<'a>(self, founders: impl IntoIterator<Item = &'a str>) -> ClusterSettings {
        let voters = self.voters.unwrap_or_else(|| default_voters(founders));
        ClusterSettings { replicas: self.replicas, voters }
    }

    /// Whoever asks for more or fewer replicas has chosen a redundancy, which `auto` would override.
    pub(crate) fn mode(self) -> ErasureMode {
        let has_default_replicas = self.replicas == ClusterSettings::default().replicas;
        self.erasure.unwrap_or(if has_default_replicas { ErasureMode::Auto } else { ErasureMode::Off })
    }
}

/// Five, unless one machine would need three of the votes where three voters could be on three machines. Founders have not
/// told their `--host` yet, so their addresses stand in for it.
fn default_voters<'a>(founders: impl IntoIterator<Item = &'a str>) -> NonZeroU8 {
    let mut machines = BTreeMap::<&str, usize>::new();
    for address in founders {
        let process = NodeAddress::parse(address).process().unwrap_or_default();
        *machines.entry(process.rsplit_once(':').map_or(process, |(host, _)| host)).or_default() += 1;
    }
    let spread_votes: usize = machines.values().map(|nodes| (*nodes).min(2)).sum();
    let is_lopsided = machines.len() >= 3 && spread_votes < FIVE.get().into();
    match machines.values().sum::<usize>() >= FIVE_VOTERS_FROM && !is_lopsided {
        true => FIVE,
        false => ClusterSettings::default().voters,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn given(replicas: u8, voters: u8, erasure: &str) -> NewClusterSettings {
        let (replicas, voters) = (NonZeroU8::new(replicas).unwrap(), NonZeroU8::new(voters));
        NewClusterSettings { replicas, voters, erasure: erasure.parse().ok() }
    }

    // erasure 2
    #[test]
    fn six_founders_get_five_voters_unless_one_machine_would_have_most_of_them() {
        let voters = |voters, founders: &str| given(3, voters, "").agreed(founders.split(' ')).voters.get();
        assert_eq!(voters(0, ""), 3);
        assert_eq!(voters(0, "a:1 b:1 c:1 d:1 e:1"), 3);
        assert_eq!(voters(0, "a:1 b:1 c:1 d:1 e:1 f:1"), 5);
        assert_eq!(voters(0, "/1 /2 /3 /4 /5 /6"), 5);
        assert_eq!(voters(0, "a:1/1 a:1/2 b:1/1 b:1/2 c:1/1 c:1/2"), 5);
        assert_eq!(voters(0, "a:1/1 a:1/2 a:2 a:3 b:1 c:1"), 3);
        assert_eq!((voters(3, "/1 /2 /3 /4 /5 /6"), voters(5, "")), (3, 5));
    }

    // erasure 2
    #[test]
    fn coding_is_automatic_unless_replicas_or_a_code_are_chosen() {
        let mode = |replicas, erasure| given(replicas, 0, erasure).mode().to_string();
        assert_eq!([mode(3, ""), mode(2, ""), mode(5, "")], ["auto", "off", "off"]);
        assert_eq!([mode(3, "off"), mode(3, "2+2"), mode(5, "auto")], ["off", "2+2", "auto"]);
    }
}
