//! Where the store is, and whose keys sign: found where the aws command finds them.
#![expect(missing_docs, reason = "public only until `esker-client` replaces it")]

use clap::Args;
use esker_env::{OsDisk, read_file};
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

/// Where a store on this machine listens.
const LOCAL: &str = "http://127.0.0.1:9000";

const NO_KEYS: &str = "there are no keys: set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or write them to the profile \
                       \"default\" in ~/.aws/credentials";

/// Longest file of the AWS clients that is read, in bytes.
const FILE_BYTES_MAX: u64 = 1 << 20;

/// What the AWS clients are told, too. Clap does not read the variables that a flag has: `--profile` ranks between the two.
#[derive(Args, Clone, Default)]
pub struct Reach {
    /// The store's URL [env: AWS_ENDPOINT_URL]
    #[arg(long, global = true, value_name = "URL")]
    endpoint_url: Option<String>,

    /// The profile in ~/.aws to use; it overrides exported keys and endpoint [env: AWS_PROFILE, which does not]
    #[arg(long, global = true, value_name = "NAME")]
    profile: Option<String>,

    #[arg(long, global = true, hide = true)]
    ca_file: Option<String>,

    #[arg(long, global = true, hide = true)]
    access_key: Option<String>,

    #[arg(long, global = true, hide = true)]
    secret_key: Option<String>,

    #[arg(long, global = true, hide = true)]
    session_token: Option<String>,

    /// What the node itself is given, for commands in its container
    #[arg(long, global = true, env = "ESKER_ROOT_ACCESS_KEY", hide = true)]
    root_access_key: Option<String>,

    #[arg(long, global = true, env = "ESKER_ROOT_SECRET_KEY", hide = true, hide_env_values = true)]
    root_secret_key: Option<String>,

    #[arg(long, global = true, hide = true)]
    region: Option<String>,

    #[arg(long, global = true, env = "AWS_SHARED_CREDENTIALS_FILE", hide = true)]
    credentials_file: Option<PathBuf>,

    #[arg(long, global = true, env = "AWS_CONFIG_FILE", hide = true)]
    config_file: Option<PathBuf>,

    #[arg(long, global = true, env = "HOME", hide = true)]
    home: Option<PathBuf>,
}

/// A store and the keys for it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Found {
    pub endpoint: String,
    pub region: String,
    pub ca_file: Option<PathBuf>,
    pub access_key: String,
    pub secret_key: String,
    pub session_token: Option<String>,
}

/// The settings of one profile.
type Section = BTreeMap<String, String>;

/// Looks up an environment variable.
type Environment<'a> = &'a dyn Fn(&str) -> Option<String>;

impl Reach {
    /// Whether a flag, and not only the environment, says which store is meant.
    pub fn names_store(&self) -> bool {
        self.profile.is_some() || self.endpoint_url.is_some()
    }

    /// A client of the store that is meant.
    pub fn client(self) -> Result<esker_client::Client, esker_client::Error> {
        let overrides = esker_client::Overrides {
            endpoint_url: self.endpoint_url,
            profile: self.profile,
            region: self.region,
            ca_file: self.ca_file.map(PathBuf::from),
            access_key: self.access_key,
            secret_key: self.secret_key,
            session_token: self.session_token,
            root_access_key: self.root_access_key,
            root_secret_key: self.root_secret_key,
            credentials_file: self.credentials_file,
            config_file: self.config_file,
            home: self.home,
        };
        overrides.resolve()?.client()
    }

    /// The store and the keys, from flags, `--profile`, variables and the default profile, in this order.
    ///
    /// # Errors
    /// There are no keys, a profile is unknown, or a file can't be read.
    pub fn find(self) -> Result<Found, String> {
        let file = |given: &Option<PathBuf>, name: &str| {
            let usual = || self.home.as_ref().map(|home| home.join(".aws").join(name));
            given.clone().or_else(usual).map_or_else(|| Ok(String::new()), |path| read(&path))
        };
        let (config, credentials) =
            (file(&self.config_file, "config")?, file(&self.credentials_file, "credentials")?);
        self.resolve([&config, &credentials], &|name| std::env::var(name).ok())
    }

    fn resolve(self, files: [&str; 2], environment: Environment<'_>) -> Result<Found, String> {
        let variable = |name: &str| environment(name).filter(|value| !value.is_empty());
        let is_flag = self.profile.is_some();
        let chosen = self.profile.or_else(|| variable("AWS_PROFILE"));
        let name = chosen.as_deref().unwrap_or("default");
        let sections: Vec<Section> = files.iter().filter_map(|text| section(text, name)).collect();
        if sections.is_empty() && chosen.is_some() {
            let source = if is_flag { "--profile" } else { "AWS_PROFILE" };
            return Err(format!(
                "{source} names the profile {name:?}, which is in neither ~/.aws/config nor ~/.aws/credentials"
            ));
        }
        let profile: Section = sections.into_iter().flatten().collect();
        let of_profile = |key: &str| profile.get(key).filter(|value| !value.is_empty()).cloned();
        let setting = |flag: Option<String>, exported: &str, key: &str| match is_flag {
            true => flag.or_else(|| of_profile(key)).or_else(|| variable(exported)),
            false => flag.or_else(|| variable(exported)).or_else(|| of_profile(key)),
        };

        // A key, its secret and their token come from the same place. Whoever names a profile never means the node's root.
        let exported =
            |flag: Option<String>, name: &str| flag.or_else(|| variable(name).filter(|_| !is_flag));
        let given = (
            exported(self.access_key, "AWS_ACCESS_KEY_ID"),
            exported(self.secret_key, "AWS_SECRET_ACCESS_KEY"),
            exported(self.session_token, "AWS_SESSION_TOKEN"),
        );
        let stored = (
            of_profile("aws_access_key_id"),
            of_profile("aws_secret_access_key"),
            of_profile("aws_session_token"),
        );
        let (access_key, secret_key, session_token) = match (given, stored) {
            ((Some(key), Some(secret), token), _) | ((None, ..), (Some(key), Some(secret), token)) => {
                (key, secret, token)
            }
            ((Some(_), None, _), _) => {
                return Err("AWS_ACCESS_KEY_ID is set, but AWS_SECRET_ACCESS_KEY is not".to_owned());
            }
            (_, (key, ..)) if key.is_some() || chosen.is_some() => {
                return Err(format!(
                    "the profile {name:?} needs both aws_access_key_id and aws_secret_access_key"
                ));
            }
            _ => self
                .root_access_key
                .zip(self.root_secret_key)
                .map(|(key, secret)| (key, secret, None))
                .ok_or(NO_KEYS)?,
        };
        Ok(Found {
            endpoint: setting(self.endpoint_url, "AWS_ENDPOINT_URL", "endpoint_url")
                .unwrap_or_else(|| LOCAL.to_owned()),
            region: setting(self.region, "AWS_DEFAULT_REGION", "region")
                .unwrap_or_else(|| "us-east-1".to_owned()),
            ca_file: setting(self.ca_file, "AWS_CA_BUNDLE", "ca_bundle").map(PathBuf::from),
            access_key,
            secret_key,
            session_token,
        })
    }
}

/// A file's text; one that is not there has none.
fn read(path: &Path) -> Result<String, String> {
    let bytes = read_file(&OsDisk, path, FILE_BYTES_MAX).map_err(|error| error.to_string())?;
    String::from_utf8(bytes.unwrap_or_default()).map_err(|_| format!("{} is not text", path.display()))
}

/// The settings of a profile, which the file of configurations calls `[profile NAME]`; none if the file lacks it.
fn section(text: &str, name: &str) -> Option<Section> {
    let (mut settings, mut is_wanted, mut last_indent) = (None::<Section>, false, usize::MAX);
    for line in text.lines() {
        let (trimmed, indent) = (line.trim(), line.len() - line.trim_start().len());
        // A line that is indented further than the setting before it belongs to that setting.
        if trimmed.is_empty() || trimmed.starts_with(['#', ';']) || indent > last_indent {
            continue;
        }
        if let Some(header) = trimmed.strip_prefix('[').and_then(|rest| rest.split(']').next()) {
            let header = header.trim();
            is_wanted =
                header.strip_prefix("profile ").map_or(header, |own| own.trim().trim_matches('"')) == name;
            last_indent = usize::MAX;
            if is_wanted {
                settings.get_or_insert_default();
            }
        } else if let Some((key, value)) = trimmed.split_once(['=', ':']) {
            last_indent = indent;
            if is_wanted {
                settings.get_or_insert_default().insert(key.trim().to_lowercase(), value.trim().to_owned());
            }
        }
    }
    settings
}

#[cfg(test)]
mod tests {
    use super::*;
    use clap::Parser;

    const CONFIG: &str = "\
[profile staging]
endpoint_url = https://staging
region = eu
s3 =
  region = nowhere
[profile keyless]
endpoint_url = https://keyless
";

    const CREDENTIALS: &str = "\
[staging]
# aws_access_key_id = X
AWS_ACCESS_KEY_ID=S
aws_secret_access_key=s=/+
[indented]
  aws_access_key_id = I
  aws_secret_access_key: i
  aws_session_token = it
[half]
aws_access_key_id = H
";

    const DEFAULT: &str = "[default]\naws_access_key_id = D\naws_secret_access_key = d\n";
    const EXPORTED: &str = "AWS_ACCESS_KEY_ID=E AWS_SECRET_ACCESS_KEY=e AWS_SESSION_TOKEN=et \
                            AWS_ENDPOINT_URL=https://exported AWS_DEFAULT_REGION=ap";

    #[derive(Parser)]
    struct Line {
        #[command(flatten)]
        reach: Reach,
    }

    /// What a command line finds where the node's root keys are set. Words with `=` are variables.
    fn found(line: &str, default: &str) -> String {
        let line = line.replace("EXPORTED", EXPORTED);
        let flags = line.split_whitespace().filter(|word| !word.contains('='));
        let start = ["esker", "--root-access-key", "ROOT", "--root-secret-key", "root"];
        let reach = Line::parse_from(start.into_iter().chain(flags)).reach;
        let variable = |name: &str| {
            line.split_whitespace()
                .find_map(|word| Some(word.strip_prefix(name)?.strip_prefix('=')?.to_owned()))
        };
        match reach.resolve([CONFIG, &format!("{CREDENTIALS}{default}")], &variable) {
            Ok(Found { endpoint, region, access_key, secret_key, session_token, .. }) => {
                format!(
                    "{access_key} {secret_key} {} {endpoint} {region}",
                    session_token.as_deref().unwrap_or("-")
                )
            }
            Err(why) => why,
        }
    }

    #[test]
    fn flags_rank_above_the_named_profile_then_variables_then_the_default_profile_then_root() {
        for (line, default, expected) in [
            ("", "", "ROOT root - http://127.0.0.1:9000 us-east-1"),
            ("", DEFAULT, "D d - http://127.0.0.1:9000 us-east-1"),
            ("AWS_PROFILE= AWS_ACCESS_KEY_ID=", DEFAULT, "D d - http://127.0.0.1:9000 us-east-1"),
            ("EXPORTED", DEFAULT, "E e et https://exported ap"),
            ("AWS_PROFILE=staging", DEFAULT, "S s=/+ - https://staging eu"),
            ("AWS_PROFILE=staging EXPORTED", "", "E e et https://exported ap"),
            ("AWS_PROFILE=keyless EXPORTED", "", "E e et https://exported ap"),
            ("--profile staging EXPORTED", "", "S s=/+ - https://staging eu"),
            ("--profile staging AWS_PROFILE=nosuch AWS_ACCESS_KEY_ID=E", "", "S s=/+ - https://staging eu"),
            ("--profile indented EXPORTED", "", "I i it https://exported ap"),
            ("--profile default EXPORTED", DEFAULT, "D d - https://exported ap"),
            (
                "--profile staging --endpoint-url https://flag --region us EXPORTED",
                "",
                "S s=/+ - https://flag us",
            ),
            ("--profile staging --access-key F --secret-key f EXPORTED", "", "F f - https://staging eu"),
            ("--profile nosuch", DEFAULT, "--profile names the profile \"nosuch\", which is in neither"),
            ("--profile nosuch EXPORTED", "", "--profile names the profile \"nosuch\""),
            ("AWS_PROFILE=nosuch EXPORTED", "", "AWS_PROFILE names the profile \"nosuch\""),
            ("--profile keyless EXPORTED", DEFAULT, "the profile \"keyless\" needs both"),
            ("AWS_PROFILE=keyless", DEFAULT, "the profile \"keyless\" needs both"),
            ("--profile half", "", "the profile \"half\" needs both"),
            ("", "[default]\naws_access_key_id = D", "the profile \"default\" needs both"),
            ("AWS_ACCESS_KEY_ID=E", DEFAULT, "AWS_ACCESS_KEY_ID is set, but AWS_SECRET_ACCESS_KEY is not"),
        ] {
            let found = found(line, default);
            assert!(found.starts_with(expected), "{line}: {found}");
        }
        assert_eq!(Reach::default().resolve(["", ""], &|_| None), Err(NO_KEYS.to_owned()));
    }
}
