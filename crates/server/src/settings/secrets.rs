//! Files with secrets that every user of the machine can read.

use super::{SettingsSource, key_ring};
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
            .chain(given.key_ring.as_deref().and_then(key_ring::file));
    let public = public.chain(config);
    let public = public.filter(|path| esker_env::is_public(path));
    let told = public.map(|path| {
        let path = path.display();
        format!("every user of this machine can read the secret in {path}: chmod 600 {path}")
    });
    told.collect()
}
