//! The defaults of `esker server --temporary`.

use super::values::Size;
use super::{Settings, SettingsError, SettingsSource};
use esker_env::OsRandom;
use esker_kv::EngineKind;
use std::path::Path;

const FREE_PORT: &str = "127.0.0.1:0";
/// Keeps objects' data out of an index in memory, except what is no larger than its rows.
const INLINE_SIZE: Size = Size(512);

impl Settings {
    /// A store in `directory`, with free ports and random root keys unless others are given.
    pub(crate) fn temporary(mut given: SettingsSource, directory: &Path) -> Result<Settings, SettingsError> {
        given.data_dir = vec![directory.to_owned()];
        given.address.get_or_insert_with(|| FREE_PORT.to_owned());
        given.console_address.get_or_insert_with(|| FREE_PORT.to_owned());
        // Creating the index's files takes some 200 syncs, most of a start, and no later start would read them.
        let is_in_memory = given.engine.is_none();
        if is_in_memory {
            given.inline_size.get_or_insert(INLINE_SIZE);
        }
        let mut settings = Settings::load(given, None)?;
        if is_in_memory {
            settings.node.engine = EngineKind::Memory;
        }
        settings.node.root_keys.get_or_insert_with(|| esker_node::root::random_keys(&OsRandom));
        Ok(Settings { is_temporary: true, ..settings })
    }
}
