//! The key service that unwraps the ring's keys, for a server and for `esker admin key`.

use super::{SettingsError, SettingsSource, invalid, key_ring};
use esker_cli::KeyServiceArgs;
use esker_client::Endpoint;
use esker_client::key_service::{KeyService, Login};
use esker_env::OsDisk;
use esker_node::settings::Settings as NodeSettings;
use esker_seal::{KeyRing, is_vault_path};
use esker_tls::ClientTls;
use esker_types::NodeRole;
use std::ops::RangeInclusive;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

const POD_TOKEN: &str = "/var/run/secrets/kubernetes.io/serviceaccount/token";
const LEASE: Duration = Duration::from_secs(3600);
const LEASES: RangeInclusive<Duration> = Duration::from_secs(2)..=Duration::from_secs(365 * 86_400);

/// The secret's file is not read here: whoever writes it may start later.
pub(super) fn complete(given: &SettingsSource) -> Result<Option<KeyService>, SettingsError> {
    let Some(url) = &given.key_service else {
        let texts = [&given.key_service_login, &given.key_service_login_path, &given.key_service_namespace];
        let files = [&given.key_service_secret_file, &given.key_service_ca_file];
        if texts.iter().any(|it| it.is_some()) || files.iter().any(|it| it.is_some()) {
            return Err(invalid("key_service", "missing, but other settings of the key service are given"));
        }
        return Ok(None);
    };
    let endpoint = Endpoint::parse(url).map_err(|error| invalid("key_service", error))?;
    if !endpoint.is_https() {
        return Err(invalid("key_service", "must begin with https://, since keys travel to and from it"));
    }
    let ca_file = given.key_service_ca_file.clone();
    if let Some(file) = &ca_file {
        ClientTls::trusting(Some(file), &OsDisk).map_err(|error| invalid("key_service_ca_file", error))?;
    }
    let login = login(given)?;
    let secret_file = match (&given.key_service_secret_file, &login) {
        (Some(file), _) => file.clone(),
        (None, Login::Kubernetes { .. }) => POD_TOKEN.into(),
        (None, _) => {
            return Err(invalid(
                "key_service_secret_file",
                "missing: name the file with the token or secret ID",
            ));
        }
    };
    let namespace = path("key_service_namespace", given.key_service_namespace.as_deref())?;
    Ok(Some(KeyService { endpoint, ca_file, namespace, login, secret_file }))
}

/// Errors don't quote the setting, in case somebody has put a token there.
fn login(given: &SettingsSource) -> Result<Login, SettingsError> {
    let mount = path("key_service_login_path", given.key_service_login_path.as_deref())?;
    let text = given.key_service_login.as_deref().unwrap_or_default();
    match text.split_once(':').filter(|(_, role)| !role.is_empty()) {
        Some((method @ "approle", id)) => {
            Ok(Login::AppRole { mount: mount.unwrap_or_else(|| method.to_owned()), role_id: id.to_owned() })
        }
        Some((method @ "kubernetes", role)) => {
            Ok(Login::Kubernetes { mount: mount.unwrap_or_else(|| method.to_owned()), role: role.to_owned() })
        }
        None if text == "token" && mount.is_none() => Ok(Login::Token),
        None if text == "token" => Err(invalid("key_service_login_path", "a login by token has no path")),
        _ => Err(invalid("key_service_login", "must be token, approle:ROLE_ID or kubernetes:ROLE")),
    }
}

fn path(setting: &'static str, given: Option<&str>) -> Result<Option<String>, SettingsError> {
    match given.map(|text| text.trim_matches('/')) {
        Some(text) if !is_vault_path(text) => {
            Err(invalid(setting, "must consist of letters, digits, dashes, underscores, dots and slashes"))
        }
        text => Ok(text.map(str::to_owned)),
    }
}

pub(super) fn lease(given: &SettingsSource) -> Result<Duration, SettingsError> {
    let lease = given.key_lease.map_or(LEASE, |time| time.0);
    LEASES.contains(&lease).then_some(lease).ok_or_else(|| invalid("key_lease", "from 2s to 365d"))
}

/// Refuses a gateway whose keys could never be unlocked. Returns a warning if the service protects less than it seems to.
pub(super) fn check(
    node: &NodeSettings,
    service: Option<&KeyService>,
) -> Result<Option<String>, SettingsError> {
    if !node.cluster.roles.has(NodeRole::Gateway) {
        return Ok(None);
    }
    let ring = node.key_ring.as_deref();
    let (all, wrapped) = ring.map_or((0, 0), |ring| (ring.fingerprints().count(), ring.wrapped().count()));
    match service {
        None if wrapped > 0 => Err(invalid(
            "key_service",
            "missing, but the key ring has wrapped keys; give --key-service the address of Vault",
        )),
        Some(_) if all == 0 => Err(invalid(
            "key_ring",
            "missing, so key_service would encrypt nothing: esker admin key new NAME --wrap MOUNT/KEY prints a line for it",
        )),
        Some(_) if wrapped < all => Ok(Some(
            "the key ring has plain keys, which the key service does not protect: see esker admin key wrap"
                .to_owned(),
        )),
        _ => Ok(None),
    }
}

fn from_file(file: Option<&Path>) -> Result<SettingsSource, SettingsError> {
    Ok(file.map(SettingsSource::from_file).transpose()?.unwrap_or_default())
}

/// The key service of a command: by its flags, or else by a node's configuration file.
pub(crate) fn of_command(
    args: KeyServiceArgs,
    file: Option<&Path>,
) -> Result<Option<KeyService>, SettingsError> {
    let mut other = from_file(file)?;
    // An operator's own login takes nothing from the gateway's.
    if args.key_service_login.as_ref().is_some_and(|login| Some(login) != other.key_service_login.as_ref()) {
        (other.key_service_login_path, other.key_service_secret_file) = (None, None);
    }
    let given = SettingsSource {
        key_service: args.key_service,
        key_service_login: args.key_service_login,
        key_service_secret_file: args.key_service_secret_file,
        key_service_login_path: args.key_service_login_path,
        key_service_ca_file: args.key_service_ca_file,
        key_service_namespace: args.key_service_namespace,
        ..SettingsSource::default()
    };
    complete(&given.or(other))
}

/// The key ring of a command, likewise.
pub(crate) fn ring_of_command(
    given: Option<String>,
    file: Option<&Path>,
) -> Result<Option<Arc<KeyRing>>, SettingsError> {
    key_ring::key_ring(given.or(from_file(file)?.key_ring).as_deref())
}

#[cfg(test)]
mod tests {
    use crate::settings::Settings;
    use esker_seal::CipherKey;

    // enterprise 2
    #[test]
    fn settings_that_could_not_work_are_refused_with_the_reason() {
        let wrapped = format!("key_ring = 'a = vault transit/k {} vault:v1:AA=='", "0".repeat(32));
        let plain = format!("key_ring = 'a = {}'", CipherKey::new([1; 32]).to_base64());
        let (url, pod) = ("key_service = 'https://v:8200'", "key_service_login = 'kubernetes:esker'");
        for (lines, expected) in [
            (&[&*wrapped, url, pod][..], "accepted []"),
            (&[&*plain, url, pod], "has plain keys"),
            (&[url, pod], "key_ring: missing"),
            (&[&*wrapped], "key_service: missing, but the key ring"),
            (&[&*plain, pod], "key_service: missing, but other"),
            (&[&*wrapped, "key_service = 'http://v:8200'", pod], "must begin with https://"),
            (&[&*wrapped, url], "key_service_login: must be"),
            (&[&*wrapped, url, "key_service_login = 'token:hunter2'"], "key_service_login: must be"),
            (&[&*wrapped, url, "key_service_login = 'approle:x'"], "key_service_secret_file: missing"),
            (&[&*wrapped, url, pod, "key_service_login_path = '../sys'"], "key_service_login_path: must"),
            (&[&*wrapped, url, pod, "key_service_ca_file = '/nowhere'"], "key_service_ca_file: "),
            (&[&*wrapped, url, pod, "key_lease = '0s'"], "key_lease: from"),
        ] {
            let settings = Settings::load(toml::from_str(&lines.join("\n")).unwrap(), None);
            let outcome =
                settings.map_or_else(|error| error.to_string(), |it| format!("accepted {:?}", it.remarks));
            assert!(outcome.contains(expected) && !outcome.contains("hunter2"), "{lines:?}: {outcome}");
        }
    }
}
