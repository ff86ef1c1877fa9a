//! The settings that are about other nodes, and which of them contradict each other.

use super::addresses::{listen, peers, reachable, seeds};
use super::tls::pki;
use super::{SettingsError, SettingsSource, invalid, secrets};
use esker_cli::SecretArgs;
use esker_client::text_file;
use esker_node::settings::{
    Beginning, ClusterSettings, Endpoint, NewClusterSettings, REPLICAS_MAX, VOTERS_MAX, check_agreed,
    check_parity, count,
};
use esker_tls::PkiFiles;
use esker_types::{ErasureMode, NodeRole, NodeRoles};
use std::collections::BTreeSet;
use std::num::NonZeroU32;
use std::path::Path;

/// A shorter secret could be guessed.
const SECRET_BYTES_MIN: usize = 16;
const SECRET_BYTES_MAX: u64 = 4096;
/// Names of zones and hosts are shown in tables.
const NAME_CHARS_MAX: usize = 64;

pub(super) fn complete(given: &SettingsSource) -> Result<ClusterSettings, SettingsError> {
    let defaults = ClusterSettings::default();
    let roles = roles(&given.roles)?;
    let endpoint = endpoint(given)?;
    let beginning = beginning(given, endpoint.as_ref())?;
    check_roles(roles, &beginning, endpoint.as_ref())?;
    let new_cluster = NewClusterSettings {
        replicas: count(
            "replicas",
            given.replicas.unwrap_or(defaults.new_cluster.replicas.get()),
            REPLICAS_MAX,
        )?,
        voters: given.voters.map(|voters| count("voters", voters, VOTERS_MAX)).transpose()?,
        erasure: erasure(given).map_err(|why| invalid("erasure", why))?,
    };
    check_agreed(new_cluster.agreed([]))?;
    let weight = match given.weight {
        None => None,
        Some(weight) => Some(NonZeroU32::new(weight).ok_or_else(|| invalid("weight", "at least 1"))?),
    };
    let rate = given.move_rate.map_or(defaults.move_bytes_per_second, |rate| rate.0);
    if rate == 0 {
        return Err(invalid("move_rate", "more than 0: without any, nothing could ever be repaired"));
    }
    let lost_after = given.lost_after.map(|time| time.0).or(defaults.lost_after);
    Ok(ClusterSettings {
        beginning,
        endpoint,
        disk_node: None,
        roles,
        zone: name("zone", given.zone.as_deref())?.unwrap_or_default(),
        host: name("host", given.host.as_deref())?.filter(|host| !host.is_empty()),
        weight,
        new_cluster,
        lost_after: lost_after.filter(|time| !time.is_zero()),
        move_bytes_per_second: rate,
    })
}

fn erasure(given: &SettingsSource) -> Result<Option<ErasureMode>, String> {
    // Compose passes a variable that is not set as an empty one.
    let Some(text) = given.erasure.as_deref().filter(|text| !text.is_empty()) else { return Ok(None) };
    let mode = text.parse::<ErasureMode>().map_err(|error| error.to_string())?;
    check_parity(mode, given.accept_single_parity.unwrap_or(false)).map(|()| Some(mode))
}

fn name(setting: &'static str, given: Option<&str>) -> Result<Option<String>, SettingsError> {
    let Some(name) = given else { return Ok(None) };
    if name.chars().count() > NAME_CHARS_MAX || name.chars().any(|c| c.is_control() || c.is_whitespace()) {
        return Err(invalid(setting, format!("at most {NAME_CHARS_MAX} characters without spaces")));
    }
    Ok(Some(name.to_owned()))
}

fn roles(given: &[String]) -> Result<NodeRoles, SettingsError> {
    if given.is_empty() {
        return Ok(NodeRoles::ALL);
    }
    let mut roles = BTreeSet::new();
    for name in given {
        roles.insert(match name.trim() {
            "gateway" => NodeRole::Gateway,
            "metadata" => NodeRole::Metadata,
            "storage" => NodeRole::Storage,
            other => {
                return Err(invalid("roles", format!("{other:?} is none of gateway, metadata, storage")));
            }
        });
    }
    NodeRoles::new(roles).ok_or_else(|| invalid("roles", "at least one"))
}

/// How an operator's command reaches a cluster, as far as the settings say.
pub(crate) struct Reached {
    pub(crate) address: Option<String>,
    pub(crate) secret: Option<String>,
    pub(crate) old_secret: Option<String>,
    pub(crate) pki: Option<PkiFiles>,
    pub(crate) warnings: Vec<String>,
}

impl Reached {
    /// From a secret that is given, or a file of it, and then from the node's configuration file.
    pub(crate) fn load(args: SecretArgs) -> Result<Reached, SettingsError> {
        let file = args.config.as_deref().map(SettingsSource::from_file).transpose()?.unwrap_or_default();
        let given = SettingsSource {
            cluster_secret: args.cluster_secret,
            cluster_secret_file: args.cluster_secret_file,
            old_cluster_secret_file: args.old_cluster_secret_file,
            cluster_tls_cert: args.cluster_tls_cert,
            cluster_tls_key: args.cluster_tls_key,
            cluster_tls_ca: args.cluster_tls_ca,
            cluster_tls_mode: args.cluster_tls_mode,
            ..SettingsSource::default()
        }
        .or(file);
        let (secret, old_secret) = (secret_of(&given)?, old_secret_of(&given)?);
        let warnings = secrets::marks(secret.as_deref(), old_secret.as_deref());
        Ok(Reached { pki: pki(&given)?, address: given.cluster_address, secret, old_secret, warnings })
    }
}

fn secret_of(given: &SettingsSource) -> Result<Option<String>, SettingsError> {
    match (&given.cluster_secret, &given.cluster_secret_file) {
        (Some(_), Some(_)) => {
            Err(invalid("cluster_secret_file", "cluster_secret is given, too: give one of them"))
        }
        (Some(secret), None) => checked_secret("cluster_secret", secret).map(Some),
        (None, Some(file)) => read_secret("cluster_secret_file", file).map(Some),
        (None, None) => Ok(None),
    }
}

fn old_secret_of(given: &SettingsSource) -> Result<Option<String>, SettingsError> {
    given
        .old_cluster_secret_file
        .as_ref()
        .map(|file| read_secret("old_cluster_secret_file", file))
        .transpose()
}

fn endpoint(given: &SettingsSource) -> Result<Option<Endpoint>, SettingsError> {
    let (secret, old_secret) = (secret_of(given)?, old_secret_of(given)?);
    let pki = pki(given)?;
    let Some(address) = &given.cluster_address else {
        if given.cluster_listen.is_some() {
            return Err(invalid("cluster_listen", "needs cluster_address, where other nodes reach this one"));
        }
        return Ok(None);
    };
    let address = reachable("cluster_address", address)?;
    let secret = secret.ok_or_else(|| {
        invalid("cluster_secret", "missing: a node with a cluster_address lets in only those that know it")
    })?;
    let listen = match &given.cluster_listen {
        Some(listens) => listen("cluster_listen", listens)?,
        None => address.clone(),
    };
    Ok(Some(Endpoint { address, listen, secret, old_secret, pki }))
}

/// The cluster's secret from a file; spaces and line ends around it don't count.
fn read_secret(setting: &'static str, file: &Path) -> Result<String, SettingsError> {
    let text = text_file::read_verbatim(file, SECRET_BYTES_MAX).map_err(|error| invalid(setting, error))?;
    checked_secret(setting, &text)
}

fn checked_secret(setting: &'static str, text: &str) -> Result<String, SettingsError> {
    let secret = text.trim();
    if secret.len() < SECRET_BYTES_MIN {
        let what = format!("at least {SECRET_BYTES_MIN} characters; `openssl rand -hex 32` makes a good one");
        return Err(invalid(setting, what));
    }
    Ok(secret.to_owned())
}

fn beginning(given: &SettingsSource, endpoint: Option<&Endpoint>) -> Result<Beginning, SettingsError> {
    let await_join = given.await_join.unwrap_or(false);
    let ways =
        [("peers", !given.peers.is_empty()), ("join", !given.join.is_empty()), ("await_join", await_join)];
    let chosen: Vec<&'static str> = ways.iter().filter(|(_, given)| *given).map(|(name, _)| *name).collect();
    let setting = match chosen[..] {
        [] => return Ok(Beginning::Alone),
        [one] => one,
        [one, other, ..] => {
            return Err(invalid(
                other,
                format_args!("contradicts {one}: a node gets its cluster in one way"),
            ));
        }
    };
    let Some(endpoint) = endpoint else {
        return Err(invalid("cluster_address", format_args!("missing, but {setting} is given")));
    };
    match setting {
        "peers" => peers(&given.peers, &endpoint.address).map(Beginning::Peers),
        "join" => seeds(&given.join, &endpoint.address).map(Beginning::Join),
        _ => Ok(Beginning::AwaitJoin),
    }
}

fn check_roles(
    roles: NodeRoles,
    beginning: &Beginning,
    endpoint: Option<&Endpoint>,
) -> Result<(), SettingsError> {
    let metadata = roles.has(NodeRole::Metadata);
    match beginning {
        Beginning::Alone if endpoint.is_none() && roles != NodeRoles::ALL => {
            Err(invalid("roles", "a node without a cluster_address has nobody to take over the other roles"))
        }
        Beginning::Alone if !metadata => Err(invalid(
            "roles",
            "the first node of a cluster needs the metadata role; give join to a node without it",
        )),
        Beginning::Peers(_) if !metadata => Err(invalid(
            "peers",
            "are the metadata nodes that form the cluster; give join to a node without the metadata role",
        )),
        _ => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::time::Duration;

    fn given(text: &str) -> SettingsSource {
        toml::from_str(text).expect("the text is a valid file")
    }

    fn complete(text: &str) -> Result<ClusterSettings, SettingsError> {
        super::complete(&given(text))
    }

    const MEMBER: &str = "cluster_address = 'a:9100'\ncluster_secret = '0123456789abcdef'\n";

    #[track_caller]
    fn refused(text: &str, because: &str) {
        let error = complete(text).err().unwrap_or_else(|| panic!("accepted: {text}"));
        assert!(error.to_string().contains(because), "{text}: {error}");
    }

    #[test]
    fn a_node_is_alone_unless_it_is_told_of_others() {
        let alone = complete("").expect("nothing is needed");
        assert_eq!((alone.beginning, alone.endpoint, alone.roles), (Beginning::Alone, None, NodeRoles::ALL));
        let agreed = alone.new_cluster.agreed([""]);
        let agreed = (agreed.replicas.get(), agreed.voters.get());
        assert_eq!((agreed, alone.lost_after), ((3, 3), Some(Duration::from_secs(3600))));
    }

    #[test]
    fn peers_are_sorted_and_seeds_are_the_others() {
        let node = complete(&format!("{MEMBER}peers = ['c:9100', 'A:9100', 'b:9100']")).expect("valid");
        let peers = ["a:9100", "b:9100", "c:9100"].map(str::to_owned).to_vec();
        assert_eq!(node.beginning, Beginning::Peers(peers));
        assert_eq!(node.seeds(), ["b:9100", "c:9100"]);
    }

    #[test]
    fn contradictions_are_told() {
        refused(&format!("{MEMBER}peers = ['a:9100']\njoin = ['b:9100']"), "join: contradicts peers");
        refused(&format!("{MEMBER}join = ['b:9100']\nawait_join = true"), "await_join: contradicts join");
        refused(
            &format!("{MEMBER}peers = ['b:9100', 'c:9100']"),
            "this node's cluster_address a:9100 is not",
        );
        refused(&format!("{MEMBER}peers = ['a:9100', 'a:9100']"), "twice");
        refused(&format!("{MEMBER}join = ['a:9100']"), "own cluster_address");
        refused("peers = ['a:9100']", "cluster_address: missing, but peers is given");
        refused("cluster_address = 'a:9100'", "cluster_secret: missing");
        refused("cluster_listen = '0.0.0.0:9100'", "cluster_listen: needs cluster_address");
        refused(&format!("{MEMBER}cluster_secret_file = 'x'"), "give one of them");
        refused(&format!("{MEMBER}peers = ['a:9100']\nroles = ['storage']"), "peers: are the metadata nodes");
        refused("roles = ['gateway']", "nobody to take over");
        refused(&format!("{MEMBER}roles = ['gateway']"), "needs the metadata role");
    }

    #[test]
    fn values_out_of_range_are_told() {
        refused("voters = 4", "voters: an odd number");
        refused("voters = 0", "voters: 1 to 9");
        refused("replicas = 17", "replicas: 1 to 16");
        refused("erasure = 'on'", "erasure: expected off, auto, or a code");
        refused("erasure = '2+1'", "--accept-single-parity");
        assert!(complete("erasure = '2+1'\naccept_single_parity = true").is_ok());
        refused("weight = 0", "weight: at least 1");
        refused("move_rate = 0", "move_rate: more than 0");
        refused("roles = ['tape']", "is none of gateway, metadata, storage");
        refused("zone = 'a b'", "zone: at most 64");
        refused("cluster_address = 'a:9100'\ncluster_secret = 'short'", "at least 16 characters");
        for address in ["a", "a:0", ":9100", "a:70000", "http://a:9100", "0.0.0.0:9100", "[::]:9100"] {
            refused(&format!("cluster_address = '{address}'\ncluster_secret = '0123456789abcdef'"), address);
        }
    }

    #[test]
    fn a_node_may_join_with_any_roles() {
        for roles in ["gateway", "metadata", "storage"] {
            let node = complete(&format!("{MEMBER}join = ['b:9100']\nroles = ['{roles}']"));
            assert_eq!(node.expect("valid").beginning, Beginning::Join(vec!["b:9100".to_owned()]));
        }
    }
}
