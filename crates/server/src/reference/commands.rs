//! `docs/commands.md`: every command and its arguments.

use super::check;
use crate::settings::SettingsSource;
use clap::{Arg, ArgAction, Args as _, Command};
use std::fmt::Write as _;

const HEAD: &str = "\
# Commands

All commands of `esker`. `cargo xtask docs` writes this page from the program's help; `esker COMMAND --help` adds examples.

- **The store and your keys** are found [as the `aws` command finds them](users.md). `--endpoint-url URL` and `--profile NAME`
  override the environment.
- **Ports:** `--endpoint-url URL`, or `--endpoint URL`, names the S3 port, where all of `admin` works too. `health --address` names the
  console's, and `admin --endpoint HOST:PORT` the cluster's.
- **Verbs** have the same aliases everywhere: `add` and `create`; `list` and `ls`; `show`, `status` and `info`; `remove`, `rm` and
  `delete`. A moment is `--at` or `--to`.
- **A time** has the unit `s`, `m`, `h`, `d` or `w`, or its word: `90s`, `30days`, `'2 weeks'`.
- **A bucket** is `BUCKET` or `s3://BUCKET`, and a part of one is `[s3://]BUCKET/PREFIX`. A command that acts on a whole bucket
  refuses a prefix. End a prefix with `/` to select one folder.
- **`--json`** prints the result as one JSON document on standard output; `esker diff`, `esker changes` and `esker trace` print one on each line.
  Prompts, progress and errors go to standard error. A command that fails prints a document only if it has a result, such as
  the keys that an undo skipped. Later releases only add members. Every command takes it, except `server`,
  `completions` and `bench`, whose `--json` names a file.
- **JSON members** are in camelCase, with times in ISO 8601 and sizes in bytes. Some older documents, such as those of `admin` and
  `usage`, are in snake_case; they stay so, also in the members that they gain.
- **`--yes`** skips the confirmation, and is required without a terminal, except by [these commands](protection.md#commands-that-ask-first).
  **`--detach`** returns once a job has started.
- **Exit codes** are 0 done, 1 refused or failed, 2 wrong usage, 3 no answer. `esker admin` adds 4 for a wrong secret or
  cluster, and 5 for an unknown node. Commands that differ say so in their help.
";

/// The flags that the head of the page describes.
const SHARED: [&str; 3] = ["endpoint_url", "profile", "json"];

fn values(arg: &Arg) -> String {
    let names = arg.get_value_names().filter(|_| arg.get_action().takes_values()).into_iter().flatten();
    let repeats = if matches!(arg.get_action(), ArgAction::Append) { "…" } else { "" };
    names.map(|name| format!("{name}{repeats}")).collect()
}

/// An argument as it is typed.
fn spelling(arg: &Arg) -> String {
    let flag = arg.get_long().map(|long| format!("--{long} ")).unwrap_or_default();
    format!("{flag}{}", values(arg)).trim_end().to_owned()
}

fn meaning(arg: &Arg) -> String {
    let mut text = arg.get_help().map(ToString::to_string).unwrap_or_default();
    if arg.get_action().takes_values() {
        let choices: Vec<_> =
            arg.get_possible_values().iter().map(|value| value.get_name().to_owned()).collect();
        text.extend((!choices.is_empty()).then(|| format!(" [{}]", choices.join(", "))));
        text.extend(
            arg.get_default_values().iter().map(|value| format!(" [default: `{}`]", value.display())),
        );
    }
    text.extend(arg.get_env().map(|name| format!(" [env: `{}`]", name.display())));
    text.extend(arg.get_visible_aliases().into_iter().flatten().map(|alias| format!(" [also `--{alias}`]")));
    text
}

/// The ways to call a command, with its positional arguments and required flags.
fn synopsis(name: &str, command: &Command, args: &[&Arg]) -> String {
    if let Some(usage) = command.get_overridden_usage() {
        let usage = usage.to_string().replace("[OPTIONS] ", "").replace(['<', '>'], "");
        return usage.lines().map(|line| format!("**`{}`**", line.trim())).collect::<Vec<_>>().join(", ");
    }
    let words = args.iter().filter_map(|arg| match arg.is_required_set() {
        true => arg.get_env().is_none().then(|| format!(" {}", spelling(arg))),
        false => arg.is_positional().then(|| format!(" [{}]", spelling(arg))),
    });
    format!("**`{name}{}`**", words.collect::<String>())
}

/// Lists a command and those below it. A command that only groups others is left out, unless it has flags of its own.
fn describe(page: &mut String, name: &str, command: &Command, settings: &Command) {
    let is_setting = |arg: &Arg| settings.get_arguments().any(|setting| setting.get_id() == arg.get_id());
    let takes_settings =
        command.get_arguments().filter(|arg| is_setting(arg)).count() == settings.get_arguments().count();
    let is_elsewhere = |arg: &Arg| {
        (arg.is_global_set() && SHARED.contains(&arg.get_id().as_str()))
            || (takes_settings && is_setting(arg))
    };
    let args: Vec<&Arg> =
        command.get_arguments().filter(|arg| !arg.is_hide_set() && !is_elsewhere(arg)).collect();
    if !command.is_subcommand_required_set() || !args.is_empty() {
        let about = command.get_about().map(ToString::to_string).unwrap_or_default();
        let more = if takes_settings { " Takes all [settings](configuration.md)." } else { "" };
        let _ = writeln!(page, "- {}: {about}.{more}", synopsis(name, command, &args));
    }
    for arg in args {
        // "The bucket" adds nothing to `BUCKET`.
        let meaning = meaning(arg);
        if !arg.is_positional() || meaning.split(' ').count() > 3 {
            let _ = writeln!(page, "  - `{}`: {}", spelling(arg), meaning.trim());
        }
    }
    for below in command.get_subcommands().filter(|below| !below.is_hide_set()) {
        describe(page, &format!("{name} {}", below.get_name()), below, settings);
    }
}

#[test]
fn the_page_of_commands_is_what_the_program_takes() {
    let (mut page, settings) = (HEAD.to_owned(), SettingsSource::augment_args(Command::new("settings")));
    for command in crate::command().get_subcommands().filter(|command| !command.is_hide_set()) {
        let name = format!("esker {}", command.get_name());
        let _ = writeln!(page, "\n## {name}\n");
        describe(&mut page, &name, command, &settings);
    }
    check("commands.md", &page);
}

#[test]
fn the_command_line_is_consistent() {
    crate::command().debug_assert();
}

/// Checks the aliases at and below a command, and returns how many commands have some.
fn check_aliases(command: &Command) -> usize {
    for arg in command.get_arguments().filter(|arg| !arg.is_positional() && values(arg) == "MOMENT") {
        let mut flags = arg.get_all_aliases().unwrap_or_default();
        flags.extend(arg.get_long());
        assert!(flags.contains(&"at") && flags.contains(&"to"), "{command}: {flags:?}");
    }
    let mut count = 0;
    for verbs in esker_cli::grammar::VERBS {
        let meant: Vec<_> =
            verbs.iter().map(|verb| command.find_subcommand(verb).map(Command::get_name)).collect();
        assert!(meant.iter().all(|name| *name == meant[0]), "{command}: {verbs:?} mean {meant:?}");
        count += usize::from(meant[0].is_some());
    }
    count + command.get_subcommands().map(check_aliases).sum::<usize>()
}

#[test]
fn all_spellings_of_a_verb_mean_the_same_everywhere() {
    assert!(check_aliases(&crate::command()) > 50);
    assert!(esker_cli::grammar::VERBS.concat().iter().all(|verb| HEAD.contains(&format!("`{verb}`"))));
}

/// The arguments that have the id of a global one above them. Clap would give their value to both.
fn shadowing(command: &Command, globals: &[&Arg]) -> Vec<String> {
    let is_taken = |arg: &&Arg| globals.iter().any(|global| global.get_id() == arg.get_id());
    let own = command
        .get_arguments()
        .filter(is_taken)
        .map(|arg| format!("{} {}", command.get_name(), arg.get_id()));
    let globals: Vec<_> =
        globals.iter().copied().chain(command.get_arguments().filter(|arg| arg.is_global_set())).collect();
    own.chain(command.get_subcommands().flat_map(|below| shadowing(below, &globals))).collect()
}

#[test]
fn no_argument_shadows_a_global_one() {
    assert_eq!(shadowing(&crate::command(), &[]), [""; 0]);
}

/// Commands without a result to print. `bench` was released with `--json FILE`, and `bench report` reads such files.
const WITHOUT_JSON: [&str; 5] = ["server", "completions", "man", "kubernetes", "bench"];

fn lacks_json(command: &Command) -> bool {
    let is_flag = |arg: &Arg| arg.get_long() == Some("json") && !arg.get_action().takes_values();
    let mut below = command.get_subcommands().filter(|below| below.get_name() != "help");
    (!command.is_subcommand_required_set() && !command.get_arguments().any(is_flag)) || below.any(lacks_json)
}

#[test]
fn every_command_with_a_result_takes_json() {
    let mut all = crate::command();
    // Hands global flags down to subcommands.
    all.build();
    for command in all.get_subcommands().filter(|command| command.get_name() != "help") {
        assert_eq!(lacks_json(command), WITHOUT_JSON.contains(&command.get_name()), "{command}");
    }
}
