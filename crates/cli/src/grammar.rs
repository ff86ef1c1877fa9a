//! The other spellings of verbs and flags. They are added to the whole command line at once, so no command can lack them.

use clap::{Arg, Command};

pub(crate) const LIST: &[&str] = &["list", "ls"];

/// Verbs that mean the same. A command whose name or alias is one of a row answers to the others.
pub const VERBS: [&[&str]; 4] =
    [&["add", "create"], LIST, &["show", "status", "info"], &["remove", "rm", "delete"]];

/// The same for flags, with the kind of value that they must take: `batch copy --to` names no moment.
const FLAGS: [(&str, &[&str]); 2] = [("MOMENT", &["at", "to"]), ("URL", &["endpoint", "endpoint-url"])];

/// Adds the aliases to all commands below this one. A spelling that already has a meaning keeps it.
pub fn with_aliases(command: Command) -> Command {
    below(command, Vec::new())
}

/// `flags` are those of the commands above, which may be global.
fn below(command: Command, mut flags: Vec<String>) -> Command {
    flags.extend(command.get_arguments().filter_map(Arg::get_long).map(str::to_owned));
    let verbs: Vec<String> = command.get_subcommands().flat_map(spellings).map(str::to_owned).collect();
    let command = command.mut_args(|arg| {
        let takes = |kind: &str| {
            arg.get_value_names().is_some_and(|names| names.iter().any(|name| name.as_str() == kind))
        };
        let row = FLAGS
            .into_iter()
            .find(|(kind, row)| takes(kind) && row.iter().any(|flag| arg.get_long() == Some(*flag)));
        arg.aliases(unused(row.map(|(_, row)| row), &flags))
    });
    command.mut_subcommands(|verb| {
        let rows = VERBS.into_iter().filter(|row| spellings(&verb).any(|name| row.contains(&name)));
        let aliases = unused(rows, &verbs);
        below(verb.aliases(aliases), flags.clone())
    })
}

fn spellings(command: &Command) -> impl Iterator<Item = &str> {
    command.get_all_aliases().chain([command.get_name()])
}

fn unused(rows: impl IntoIterator<Item = &'static [&'static str]>, taken: &[String]) -> Vec<&'static str> {
    rows.into_iter().flatten().copied().filter(|word| !taken.iter().any(|other| other == word)).collect()
}
