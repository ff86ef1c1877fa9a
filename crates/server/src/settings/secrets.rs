//! Warnings about secrets: files that every user of the machine can read, and characters that nobody can see.

use super::{SettingsSource, key_ring};
use esker_client::text_file::MARK;
use std::path::{Path, PathBuf};

/// What is to be said of the files that hold secrets of these settings.
pub(super) fn remarks(given: &SettingsSource, file: Option<(&Path, &SettingsSource)>) -> Vec<String> {
    let has_secret = |source: &SettingsSource| {
        source.cluster_secret.is_some()
            || source.root_secret_key.is_some()
            || source.key_ring.as_deref().is_some_and(|ring| key_ring::file(ring).is_none())
    };
    let config = file.filter(|(_, source)| has_secret(source)).map(|(path, _)| path);
    let public =
        [&given.cluster_secret_file, &given.old_cluster_secret_file, &given.tls_key, &given.cluster_tls_key]
            .into_iter()
            .flatten()
            .map(PathBuf::as_path)
            .chain(given.key_service_secret_file.as_deref())
            .chain(given.key_ring.as_deref().and_then(key_ring::file));
    let public = public.chain(config);
    let public = public.filter(|path| esker_env::is_public(path));
    let told = public.map(|path| {
        let path = path.display();
        format!("every user of this machine can read the secret in {path}: chmod 600 {path}")
    });
    told.collect()
}

/// Warns of a byte order mark in the cluster's secrets. Removing it would cut this node off from those that have it.
pub(super) fn marks(secret: Option<&str>, old_secret: Option<&str>) -> Vec<String> {
    let secrets = [("the cluster's secret", secret), ("the cluster's old secret", old_secret)];
    let marked = secrets.into_iter().filter(|(_, text)| text.is_some_and(|text| text.starts_with(MARK)));
    let warning = |(name, _)| {
        format!(
            "{name} begins with an invisible byte order mark, which counts as part of it. If the other nodes lack the \
             mark, save the file as UTF-8 without one; if they have it, remove it only by changing the secret"
        )
    };
    marked.map(warning).collect()
}

/// Warns of invisible characters around root's secret key. They stay, since clients may get the key from the same place.
pub(super) fn root_key_padding(secret_key: &str) -> Option<String> {
    padding(secret_key).map(|what| {
        format!(
            "root_secret_key {what}, which counts as part of the key, so clients without it get SignatureDoesNotMatch. \
             {PADDING_REMEDY}"
        )
    })
}

pub(super) const PADDING_REMEDY: &str =
    "Set the value without it: `printf %s KEY` adds no line break, unlike `echo`";

/// Describes an invisible character at either end of a key.
pub(super) fn padding(key: &str) -> Option<&'static str> {
    if key.ends_with(['\n', '\r']) {
        Some("ends with a line break")
    } else if key.starts_with(MARK) {
        Some("begins with a byte order mark")
    } else {
        (key.trim() != key).then_some("begins or ends with white space")
    }
}

#[cfg(test)]
mod tests {
    use crate::settings::Settings;
    use esker_env::{OsDisk, Permissions, write_atomically};

    fn load(text: &str) -> Result<Settings, String> {
        Settings::load(toml::from_str(text).unwrap(), None).map_err(|error| error.to_string())
    }

    #[test]
    fn a_mark_stays_part_of_the_secret_and_is_reported() {
        let dir = tempfile::tempdir().unwrap();
        let file = dir.path().join("secret");
        for (secret, is_marked) in [("\u{feff}0123456789\r\nabcdef", true), ("0123456789abcdef", false)] {
            write_atomically(&OsDisk, &file, format!("{secret}\r\n").as_bytes(), Permissions::OwnerOnly)
                .unwrap();
            let settings = load(&format!("cluster_address = 'a:1'\ncluster_secret_file = {file:?}")).unwrap();
            assert_eq!(settings.node.cluster.endpoint.unwrap().secret, secret);
            assert_eq!(settings.remarks.concat().contains("byte order mark"), is_marked);
        }
    }

    #[test]
    fn a_line_break_stays_part_of_roots_secret_key_and_is_reported() {
        let keys = |access: &str, secret: &str| {
            load(&format!("root_access_key = {access:?}\nroot_secret_key = {secret:?}"))
        };
        let settings = keys("root", "hunter2hunter2\n").unwrap();
        assert_eq!(settings.node.root_keys.unwrap().secret_key, "hunter2hunter2\n");
        let remarks = settings.remarks.concat();
        assert!(remarks.contains("root_secret_key ends with a line break") && !remarks.contains("hunter2"));
        assert!(!keys("root", "two words").unwrap().remarks.concat().contains("root_secret_key"));
        assert!(
            keys("root\n", "two words").err().unwrap().starts_with("root_access_key: ends with a line break")
        );
    }
}
