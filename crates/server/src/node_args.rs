//! Gives the commands that work on a stopped node the same settings as `esker server`.

use crate::settings::{Settings, SettingsSource};
use clap::Args;
use esker_recovery::NodeSettings;
use std::path::PathBuf;

// A stopped node, described as for `esker server`.
#[derive(Args)]
pub(crate) struct NodeArgs {
    /// The node's configuration file
    #[arg(long, env = "ESKER_CONFIG", value_name = "FILE")]
    config: Option<PathBuf>,
    #[command(flatten)]
    given: SettingsSource,
}

impl NodeArgs {
    pub(crate) fn settings(self) -> NodeSettings {
        NodeSettings(Box::new(move || Ok(Settings::load(self.given, self.config.as_deref())?.node)))
    }
}

/// Hides the server's settings from a command's help, except those that it is about. All are still accepted.
pub(crate) fn with_short_help(command: clap::Command) -> clap::Command {
    let shown: &[&str] = match command.get_name() {
        "restore" => &["data_dir", "disk", "erasure", "accept_single_parity"],
        "split-disks" => &["data_dir", "disk", "move_rate"],
        _ => &["data_dir"],
    };
    let settings = SettingsSource::augment_args(clap::Command::new("settings"));
    command.mut_args(|arg| {
        let is_setting = settings.get_arguments().any(|setting| setting.get_id() == arg.get_id());
        if is_setting && !shown.contains(&arg.get_id().as_str()) { arg.hide(true) } else { arg }
    })
}
