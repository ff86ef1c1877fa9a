//! `docs/configuration.md`: every setting, its flag, its variable, its key in the file, its default.

use super::{cell, check};
use crate::settings::{FORMER, Settings, SettingsSource, flag};
use clap::{Arg, Args as _};
use std::collections::BTreeSet;
use std::fmt::Write as _;

const HEAD: &str = "\
# Configuration

All settings of `esker server`. `cargo xtask docs` writes this page from the program's own settings.

A setting comes from a flag, an environment variable, or a key of a TOML file (`--config FILE`); the first of these that
is set wins. With an unknown key or an invalid value the server does not start, and says which one it is;
`esker server --check-config` only looks for such mistakes. A node reads its settings when it starts.

- **Lists** are separated by commas in flags and variables, and are arrays in the file, where a single data directory may
  be a plain string.
- **Sizes** are `64KiB`, `500MB` or `10GiB`: `kB`, `MB`, `GB` and `TB` count by 1000; `KiB` and `K`, `MiB` and `M` and so
  on by 1024. A plain number is in bytes.
- **Times** are `500ms`, `90s`, `5m`, `1.5h`, `2d` or `1w`, also as words: `30days`. A plain number is in seconds.
- **Rates** are sizes per second, such as `100MB/s`. A plain number is in MiB per second.

```toml
data_dir = \"/var/lib/esker\"
address = \"0.0.0.0:9000\"
cluster_address = \"10.0.0.1:9100\"
peers = [\"10.0.0.1:9100\", \"10.0.0.2:9100\", \"10.0.0.3:9100\"]
cluster_secret_file = \"/etc/esker/secret\"
garbage_grace = \"2h\"
```

Text files that settings and commands name are UTF-8, or UTF-16 with a byte order mark, with any kind of line ends.
Pipes, such as `<(…)`, are refused.
PEM files must be UTF-8.

Keep files with secrets to the process's user (`chmod 600`); a node warns about those that everybody can read.
";

/// What stands before a default at the end of a help text.
const DEFAULT: &str = "[default: ";

/// What an operator says of one start alone: neither by a variable nor by the file, where it would stay.
const SAID_ONCE: [&str; 5] =
    ["--temporary", "--check-config", "--rebuild-blob-index", "--replace-data-dir", "--rejoin-as-new"];

/// A setting as it is told.
#[derive(Debug)]
struct Setting {
    heading: String,
    flag: String,
    value: String,
    variable: Option<String>,
    /// None: it can't be in the file.
    key: Option<String>,
    default: Option<String>,
    meaning: String,
}

impl Setting {
    fn of(arg: &Arg, keys: &BTreeSet<String>) -> Setting {
        let help = arg.get_help().map(ToString::to_string).unwrap_or_default();
        let (meaning, default) = match help.split_once(DEFAULT) {
            Some((meaning, default)) => (meaning.trim(), Some(default.trim_end_matches(']').to_owned())),
            None => (help.as_str(), None),
        };
        let takes_value = arg.get_action().takes_values();
        let values = arg.get_value_names().filter(|_| takes_value).into_iter().flatten();
        Setting {
            heading: arg.get_help_heading().unwrap_or("Node").to_owned(),
            flag: format!("--{}", arg.get_long().expect("every setting has a long flag")),
            value: values.map(|name| format!(" {name}")).collect(),
            variable: arg.get_env().map(|name| name.to_string_lossy().into_owned()),
            key: Some(arg.get_id().to_string()).filter(|key| keys.contains(key)),
            default,
            meaning: meaning.to_owned(),
        }
    }

    fn row(&self) -> String {
        let code = |text: &Option<String>| text.as_ref().map(|text| format!("`{text}`")).unwrap_or_default();
        let Setting { flag, value, variable, key, default, meaning, .. } = self;
        let default = cell(default.as_deref().unwrap_or_default());
        format!(
            "| `{}` | {} | {} | {default} | {} |\n",
            cell(&format!("{flag}{value}")),
            code(variable),
            code(key),
            cell(meaning)
        )
    }
}

/// The settings in the order in which the help shows them.
fn settings() -> Vec<Setting> {
    let keys = SettingsSource::augment_args(clap::Command::new("file"));
    let keys: BTreeSet<String> = keys.get_arguments().map(|arg| arg.get_id().to_string()).collect();
    let command = crate::command();
    let server = command.find_subcommand("server").expect("there is such a command");
    server.get_arguments().map(|arg| Setting::of(arg, &keys)).collect()
}

fn page() -> String {
    let settings = settings();
    let headings: Vec<&String> = settings.iter().map(|setting| &setting.heading).collect();
    let mut page = HEAD.to_owned();
    let mut told = BTreeSet::new();
    for heading in headings.into_iter().filter(|heading| told.insert((*heading).clone())) {
        let _ = write!(
            page,
            "\n## {heading}\n\n| flag | variable | key | default | meaning |\n|---|---|---|---|---|\n"
        );
        settings
            .iter()
            .filter(|setting| setting.heading == *heading)
            .for_each(|setting| page += &setting.row());
    }
    page + &former_names()
}

fn former_names() -> String {
    let head = "\n## Former names\n\nNames of earlier releases still work, as flags, variables and keys.\n\n\
                | former | now |\n|---|---|\n";
    let row = |(variable, name): &(&str, &str)| {
        format!("| `{}`, `{variable}` | `{}` |\n", flag(variable), flag(name))
    };
    FORMER.iter().map(row).fold(head.to_owned(), |page, row| page + &row)
}

#[test]
fn the_page_of_settings_is_what_the_program_takes() {
    check("configuration.md", &page());
}

#[test]
fn every_key_is_one_of_the_file_and_every_setting_has_a_variable() {
    for setting in settings().iter().filter(|setting| !SAID_ONCE.contains(&setting.flag.as_str())) {
        assert!(setting.variable.as_deref().is_some_and(|name| name.starts_with("ESKER_")), "{setting:?}");
        let Some(key) = &setting.key else {
            assert_eq!(setting.flag, "--config", "the others may be in the file");
            continue;
        };
        // Wrong for every setting, so that the error is about the value if the key is known.
        let error =
            toml::from_str::<SettingsSource>(&format!("{key} = {{}}")).expect_err("no setting is a table");
        assert!(!error.to_string().contains("unknown field"), "{error}");
    }
}

/// The file that says what is the default anyway.
fn defaults() -> String {
    let mut file = String::new();
    for setting in settings() {
        let (Some(key), Some(default)) = (setting.key, setting.default) else { continue };
        // The others depend on the machine, or are told in words.
        let literal = match default.parse::<u64>() {
            Ok(number) => number.to_string(),
            Err(_) if default.contains(' ') => continue,
            Err(_) if default.parse::<bool>().is_ok() => default,
            Err(_) if key == "roles" => format!("{:?}", default.split(',').collect::<Vec<_>>()),
            Err(_) => format!("{default:?}"),
        };
        let _ = writeln!(file, "{key} = {literal}");
    }
    file
}

#[test]
fn what_is_told_to_be_the_default_is_the_default() {
    let file = defaults();
    assert!(file.lines().count() > 15, "{file}");
    let told = toml::from_str::<SettingsSource>(&file).unwrap_or_else(|error| panic!("{error}\n{file}"));
    for line in file.lines() {
        let one = toml::from_str::<SettingsSource>(line).expect("a line of the file");
        let same = Settings::complete_from(one).expect("a default is valid")
            == Settings::complete_from(SettingsSource::default()).expect("nothing is needed");
        assert!(same, "the default is not {line}");
    }
    assert!(Settings::complete_from(told).is_ok());
}
