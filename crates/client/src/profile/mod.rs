//! Finds a store and its credentials where the `aws` command finds them. `docs/users.md` gives the order.

mod config_file;
mod source;
#[cfg(test)]
mod tests;

use crate::{Client, Credentials, Endpoint, Error, Keys, Policy};
use config_file::{Section, read_text, section};
use esker_env::Backoff;
use source::{Role, Source, program};
use std::path::PathBuf;
use std::time::Duration;

/// Where a store on this machine listens.
const LOCAL: &str = "http://127.0.0.1:9000";
/// The keys by which a profile names its store, the more specific first.
const STORE_KEYS: [&str; 2] = ["services.s3.endpoint_url", "endpoint_url"];
const SECRETS: [&str; 2] = ["aws_secret_access_key", "aws_session_token"];
/// The longest chain of `source_profile`.
const CHAIN_MAX: usize = 8;
const STS_POLICY: Policy = Policy {
    idle: Duration::from_secs(15),
    total: Duration::from_secs(60),
    backoff: Backoff::millis(&[100, 1_000, 5_000]),
};

const NO_KEYS: &str = "there are no keys: set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or write them to the profile \
                       \"default\" in ~/.aws/credentials";

/// What a command's flags say. Whatever is missing comes from the environment and from `~/.aws`.
#[derive(Clone, Default)]
pub struct Overrides {
    /// The store's URL.
    pub endpoint_url: Option<String>,
    /// A profile whose settings rank above the environment.
    pub profile: Option<String>,
    /// The store's region.
    pub region: Option<String>,
    /// The CAs to trust.
    pub ca_file: Option<PathBuf>,
    /// An access key id.
    pub access_key: Option<String>,
    /// Its secret.
    pub secret_key: Option<String>,
    /// Its token.
    pub session_token: Option<String>,
    /// The node's own `ESKER_ROOT_ACCESS_KEY`, for commands in its container. It ranks last.
    pub root_access_key: Option<String>,
    /// Its secret.
    pub root_secret_key: Option<String>,
    /// In place of `AWS_SHARED_CREDENTIALS_FILE`.
    pub credentials_file: Option<PathBuf>,
    /// In place of `AWS_CONFIG_FILE`.
    pub config_file: Option<PathBuf>,
    /// In place of `HOME`.
    pub home: Option<PathBuf>,
}

const CA_SETTING: &str = "AWS_CA_BUNDLE or the profile's ca_bundle";

/// A store, and the credentials for it.
#[derive(Clone, Debug)]
pub struct Target {
    /// Its address.
    pub endpoint: Endpoint,
    /// Its region.
    pub region: String,
    /// The CAs to trust in place of the system's.
    pub ca_file: Option<PathBuf>,
    /// Where users name that file, for messages.
    pub ca_setting: &'static str,
    /// What signs.
    pub credentials: Credentials,
}

impl Target {
    /// A signing client of the store.
    pub fn client(self) -> Result<Client, Error> {
        Ok(Client::connect(self.endpoint, self.ca_file.as_deref(), self.ca_setting)?
            .signed(self.credentials, &self.region))
    }
}

/// Looks up an environment variable.
type Environment<'a> = &'a dyn Fn(&str) -> Option<String>;

impl Overrides {
    /// The store that commands mean by default: without an endpoint, the one on this machine.
    ///
    /// # Errors
    /// There are no keys, a profile is unknown or incomplete, or a file can't be read. No program is run and no role is
    /// assumed until the first request.
    pub fn resolve(self) -> Result<Target, Error> {
        let (files, environment) = (self.files()?, &|name: &str| std::env::var(name).ok());
        Resolver { flags: &self, profile_flag: "--profile", files, environment }.target(Some(LOCAL))
    }

    /// A second store, such as a backup's. The environment describes the first, so only flags and the profile count.
    /// `profile_flag` is the flag that names the profile, for messages.
    pub fn resolve_other(self, profile_flag: &str) -> Result<Target, Error> {
        let files = if self.profile.is_some() { self.files()? } else { Default::default() };
        Resolver { flags: &self, profile_flag, files, environment: &|_| None }.target(None)
    }

    /// The texts of the files of configurations and of credentials.
    fn files(&self) -> Result<[String; 2], Error> {
        let path =
            |given: &Option<PathBuf>, name| given.clone().or_else(|| Some(std::env::var_os(name)?.into()));
        let read = |given, variable, name| {
            let usual = || Some(path(&self.home, "HOME")?.join(".aws").join(name));
            let text = path(given, variable).or_else(usual).map(|path| read_text(&path)).transpose();
            text.map(|text| text.flatten().unwrap_or_default())
        };
        Ok([
            read(&self.config_file, "AWS_CONFIG_FILE", "config")?,
            read(&self.credentials_file, "AWS_SHARED_CREDENTIALS_FILE", "credentials")?,
        ])
    }
}

struct Resolver<'a> {
    flags: &'a Overrides,
    profile_flag: &'a str,
    files: [String; 2],
    environment: Environment<'a>,
}

/// Where roles are assumed. The region and the CAs are the store's.
struct Sts {
    url: String,
    region: String,
    ca_file: Option<PathBuf>,
}

impl Resolver<'_> {
    fn variable(&self, name: &str) -> Option<String> {
        (self.environment)(name).filter(|value| !value.is_empty())
    }

    /// A profile's settings from both files.
    fn profile(&self, name: &str, named_by: &str) -> Result<Section, Error> {
        let sections = self.files.iter().filter_map(|text| section(text, name));
        sections.reduce(|config, credentials| config.into_iter().chain(credentials).collect()).ok_or_else(|| {
            Error::Config(format!(
                "{named_by} names the profile {name:?}, which is in neither ~/.aws/config nor ~/.aws/credentials"
            ))
        })
    }

    fn target(&self, default_endpoint: Option<&str>) -> Result<Target, Error> {
        let (endpoint, Sts { region, ca_file, .. }, source) = self.find(default_endpoint)?;
        Ok(Target {
            endpoint,
            region,
            ca_file,
            ca_setting: CA_SETTING,
            credentials: Credentials::new(source),
        })
    }

    fn find(&self, default_endpoint: Option<&str>) -> Result<(Endpoint, Sts, Source), Error> {
        let flags = self.flags;
        let chosen = flags.profile.clone().or_else(|| self.variable("AWS_PROFILE"));
        let mut profile = match &chosen {
            Some(name) => {
                self.profile(name, if flags.profile.is_some() { self.profile_flag } else { "AWS_PROFILE" })?
            }
            None => self.profile("default", "").unwrap_or_default(),
        };
        let services =
            profile.get("services").and_then(|name| section(&self.files[0], &format!("services {name}")));
        profile.extend(services.into_iter().flatten().map(|(key, value)| (format!("services.{key}"), value)));
        refuse_joined_lines(chosen.as_deref().unwrap_or("default"), &profile)?;
        let setting = |variables: &[&str], keys: &[&str]| {
            let exported = variables.iter().find_map(|name| self.variable(name));
            let stored = keys.iter().find_map(|key| profile.get(*key)).cloned();
            if flags.profile.is_some() { stored.or(exported) } else { exported.or(stored) }
        };

        let url = setting(&["AWS_ENDPOINT_URL_S3", "AWS_ENDPOINT_URL"], &STORE_KEYS);
        let has_own_store =
            flags.profile.is_some() && STORE_KEYS.iter().any(|key| profile.contains_key(*key));
        let general = setting(if has_own_store { &[] } else { &["AWS_ENDPOINT_URL"] }, &["endpoint_url"]);
        // Commands call both S3 and IAM. A second store is only asked for S3, and its flag may be an exported variable.
        let rival = match (default_endpoint, &flags.endpoint_url) {
            (Some(_), None) => general.as_ref(),
            (None, flag) => flag.as_ref(),
            (Some(_), Some(_)) => None,
        };
        if let Some((url, rival)) = url.as_ref().zip(rival) {
            let (one, other) = (Endpoint::parse(url)?, Endpoint::parse(rival)?);
            if one != other {
                let remedy =
                    if default_endpoint.is_some() { "choose one with --endpoint-url" } else { "remove one" };
                return Err(Error::Config(format!(
                    "the settings name two endpoints, {one} and {other}; {remedy}"
                )));
            }
        }
        let url = flags.endpoint_url.clone().or(url).or(default_endpoint.map(str::to_owned));
        let endpoint =
            Endpoint::parse(&url.ok_or_else(|| Error::Config("the profile has no endpoint_url".into()))?)?;
        let region =
            flags.region.clone().or_else(|| setting(&["AWS_REGION", "AWS_DEFAULT_REGION"], &["region"]));
        let region =
            region.or_else(|| self.variable("ESKER_REGION")).unwrap_or_else(|| "us-east-1".to_owned());
        let ca_file =
            flags.ca_file.clone().or_else(|| setting(&["AWS_CA_BUNDLE"], &["ca_bundle"]).map(PathBuf::from));

        // A named profile's token must not go to an STS that was exported for another store.
        let variables: &[&str] = if has_own_store { &[] } else { &["AWS_ENDPOINT_URL_STS"] };
        let sts_url = setting(variables, &["services.sts.endpoint_url"]);
        let url = sts_url.unwrap_or_else(|| sts_of(&endpoint, &region));
        let sts = Sts { url, region, ca_file };
        let source = self.source(chosen.as_deref(), &profile, &sts)?;
        Ok((endpoint, sts, source))
    }

    /// A key, its secret and their token come from the same place. Naming a profile never means the node's root.
    fn source(&self, chosen: Option<&str>, profile: &Section, sts: &Sts) -> Result<Source, Error> {
        let flags = self.flags;
        let exported = |name: &str| self.variable(name).filter(|_| flags.profile.is_none());
        if let Some(keys) = self.given_keys(&exported)? {
            return Ok(Source::Fixed(keys));
        }
        let root = flags.root_access_key.clone().zip(flags.root_secret_key.clone());
        let name = chosen.unwrap_or("default");
        let source = self.profile_source(name, profile, sts, 0)?;
        // Clouds inject their own token into pods, so it is sent to the store only if there are no other credentials.
        let token = exported("AWS_WEB_IDENTITY_TOKEN_FILE").zip(exported("AWS_ROLE_ARN"));
        if let Some((file, arn)) = token.filter(|_| source.is_none() && root.is_none()) {
            let name = exported("AWS_ROLE_SESSION_NAME").map(|name| ("role_session_name".to_owned(), name));
            return sts.role(arn, &name.into_iter().collect(), Proof::Token(file.into()));
        }
        match (source, root) {
            (Some(source), _) => Ok(source),
            (None, _) if chosen.is_some() => Err(incomplete(name)),
            (None, Some((access_key, secret_key))) => {
                Ok(Source::Fixed(Keys { access_key, secret_key, session_token: None }))
            }
            (None, None) => Err(Error::Config(NO_KEYS.to_owned())),
        }
    }

    fn given_keys(&self, exported: Environment<'_>) -> Result<Option<Keys>, Error> {
        let given = |flag: &Option<String>, name| flag.clone().or_else(|| exported(name));
        let Some(access_key) = given(&self.flags.access_key, "AWS_ACCESS_KEY_ID") else { return Ok(None) };
        let secret_key = given(&self.flags.secret_key, "AWS_SECRET_ACCESS_KEY").ok_or_else(|| {
            Error::Config("AWS_ACCESS_KEY_ID is set, but AWS_SECRET_ACCESS_KEY is not".to_owned())
        })?;
        Ok(Some(Keys {
            access_key,
            secret_key,
            session_token: given(&self.flags.session_token, "AWS_SESSION_TOKEN"),
        }))
    }

    /// `None` if the profile says nothing about credentials. `depth` counts the roles that led here.
    fn profile_source(
        &self,
        name: &str,
        profile: &Section,
        sts: &Sts,
        depth: usize,
    ) -> Result<Option<Source>, Error> {
        let get = |key: &str| profile.get(key).cloned();
        let unusable = |why: &str| Error::Config(format!("the profile {name:?} {why}"));
        let unsupported = |setting: &str| {
            unusable(&format!(
                "uses {setting}, which is not supported; use another profile with `credential_process = aws configure \
                 export-credentials --profile {name}`"
            ))
        };
        let access_key = get("aws_access_key_id");
        // A source profile's own keys end the chain, so that a profile can be its own source.
        if let Some(arn) = get("role_arn").filter(|_| depth == 0 || access_key.is_none()) {
            let proof =
                match (get("web_identity_token_file"), get("source_profile"), get("credential_source")) {
                    (Some(file), ..) => Proof::Token(file.into()),
                    _ if profile.contains_key("mfa_serial") => return Err(unsupported("mfa_serial")),
                    (_, Some(_), _) if depth == CHAIN_MAX => {
                        return Err(unusable("is in a loop of source_profile"));
                    }
                    (_, Some(parent), _) => {
                        let settings = self.profile(&parent, "source_profile")?;
                        refuse_joined_lines(&parent, &settings)?;
                        let source = self.profile_source(&parent, &settings, sts, depth + 1)?;
                        Proof::Keys(Box::new(source.ok_or_else(|| incomplete(&parent))?))
                    }
                    (_, _, Some(source)) if source == "Environment" => {
                        let keys = self.given_keys(&|name| self.variable(name))?;
                        let keys = keys.ok_or_else(|| unusable("needs AWS_ACCESS_KEY_ID to be set"))?;
                        Proof::Keys(Box::new(Source::Fixed(keys)))
                    }
                    (_, _, Some(source)) => {
                        return Err(unsupported(&format!("credential_source = {source}")));
                    }
                    _ => {
                        return Err(unusable(
                            "has a role_arn, but no source_profile or web_identity_token_file",
                        ));
                    }
                };
            return sts.role(arn, profile, proof).map(Some);
        }
        if let Some(access_key) = access_key {
            let secret_key = get("aws_secret_access_key").ok_or_else(|| incomplete(name))?;
            return Ok(Some(Source::Fixed(Keys {
                access_key,
                secret_key,
                session_token: get("aws_session_token"),
            })));
        }
        match get("credential_process") {
            // The default profile gives way to the node's root keys.
            None if name != "default" && profile.contains_key("sso_account_id") => {
                Err(unsupported("IAM Identity Center"))
            }
            line => Ok(line.map(Source::Process)),
        }
    }
}

/// What entitles us to a role.
enum Proof {
    Keys(Box<Source>),
    Token(PathBuf),
}

impl Sts {
    fn role(&self, arn: String, settings: &Section, proof: Proof) -> Result<Source, Error> {
        let name = settings.get("role_session_name").map_or("esker", String::as_str);
        let mut parameters = vec![("RoleSessionName", name.to_owned())];
        parameters
            .extend(settings.get("duration_seconds").map(|seconds| ("DurationSeconds", seconds.clone())));
        let sts = Client::connect(Endpoint::parse(&self.url)?, self.ca_file.as_deref(), CA_SETTING)?
            .with_policy(STS_POLICY);
        let (sts, token_file) = match proof {
            Proof::Token(file) => (sts, Some(file)),
            Proof::Keys(source) => {
                parameters.extend(settings.get("external_id").map(|id| ("ExternalId", id.clone())));
                (sts.signed(Credentials::new(*source), &self.region), None)
            }
        };
        Ok(Source::Role(Role { sts, arn, parameters, token_file }))
    }
}

/// Amazon's STS has its own address. Other stores answer at theirs, and their keys must never go to Amazon.
fn sts_of(store: &Endpoint, region: &str) -> String {
    match [".amazonaws.com", ".amazonaws.com.cn"].into_iter().find(|domain| store.host().ends_with(domain)) {
        Some(domain) => format!("https://sts.{region}{domain}"),
        None => store.to_string(),
    }
}

fn incomplete(name: &str) -> Error {
    Error::Config(format!("the profile {name:?} needs both aws_access_key_id and aws_secret_access_key"))
}

/// Refuses a setting whose line runs on into a secret's, as appending to a file without a final line break causes.
/// Its value would be quoted in errors or sent to servers.
fn refuse_joined_lines(name: &str, settings: &Section) -> Result<(), Error> {
    for (key, value) in settings {
        // A command's arguments may well mention these names, and errors quote only its program.
        let value = if key == "credential_process" { &program(value) } else { value };
        let value = value.to_lowercase();
        let sets =
            |secret: &&str| value.split(secret).skip(1).any(|rest| rest.trim_start().starts_with(['=', ':']));
        if let Some(secret) = SECRETS.into_iter().find(sets) {
            return Err(Error::Config(format!(
                "the profile {name:?} has {secret} on the line of {key:?}; give it a line of its own"
            )));
        }
    }
    Ok(())
}
