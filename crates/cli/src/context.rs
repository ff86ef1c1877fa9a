//! What all commands share: the flags that name a store and the output format, and the [`Context`] made from them.

use crate::error::{NOT_S3, is_not_s3};
use crate::report::{Format, FormatArgs, Report};
use crate::{Error, Host};
use clap::{Args, Subcommand};
use esker_client::{Client, Overrides};
use std::path::PathBuf;

/// What a command works with.
pub(crate) struct Context {
    /// Signs with the user's keys.
    pub(crate) client: Client,
    /// For commands that print before they end. The others only return a [`Report`].
    pub(crate) format: Format,
    pub(crate) host: Host,
}

/// A command's own arguments, with the shared flags.
#[derive(Args)]
pub(crate) struct Invocation<A: Args> {
    #[command(flatten)]
    args: A,
    #[command(flatten)]
    common: CommonArgs,
}

/// The arguments of a command that has only subcommands.
#[derive(Args)]
pub(crate) struct Subcommands<C: Subcommand> {
    #[command(subcommand)]
    command: C,
}

/// A command such as `esker user`, whose subcommands take the shared flags.
pub(crate) type Group<C> = Invocation<Subcommands<C>>;

impl<A: Args> Invocation<A> {
    /// Runs a command, and prints its report.
    pub(crate) async fn run(
        self,
        host: &Host,
        command: impl AsyncFnOnce(&Context, A) -> Result<Report, Error>,
    ) -> Result<String, Error> {
        let format = self.common.format();
        let context = Context { client: self.common.connection.client()?, format, host: host.clone() };
        let report = command(&context, self.args).await.map_err(|error| match &error {
            Error::Refused(refusal) if is_not_s3(refusal) => {
                Error::WithHint { error: Box::new(error), hint: NOT_S3.to_owned() }
            }
            _ => error,
        });
        report?.render(format)
    }
}

impl<C: Subcommand> Group<C> {
    /// Runs the subcommand that was given, and prints its report.
    pub(crate) async fn dispatch(
        self,
        host: &Host,
        command: impl AsyncFnOnce(&Context, C) -> Result<Report, Error>,
    ) -> Result<String, Error> {
        self.run(host, async |context, given| command(context, given.command).await).await
    }
}

/// The flags of every command that asks a store.
#[derive(Args, Clone)]
pub(crate) struct CommonArgs {
    #[command(flatten)]
    pub(crate) connection: ConnectionArgs,

    #[command(flatten)]
    output: FormatArgs,
}

impl CommonArgs {
    pub(crate) fn format(&self) -> Format {
        self.output.format()
    }
}

/// What the AWS clients are told, too. Clap does not read the variables that a flag has: `--profile` ranks between the two.
#[derive(Args, Clone)]
pub struct ConnectionArgs {
    /// URL of the store's S3 port, usually 9000 [env: AWS_ENDPOINT_URL]
    #[arg(long, global = true, value_name = "URL")]
    pub(crate) endpoint_url: Option<String>,

    /// The profile in ~/.aws to use; it overrides exported keys and endpoint [env: AWS_PROFILE, which does not]
    #[arg(long, global = true, value_name = "NAME")]
    profile: Option<String>,

    #[arg(long, global = true, hide = true)]
    ca_file: Option<PathBuf>,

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

impl ConnectionArgs {
    /// Whether a flag, and not only the environment, says which store is meant.
    pub(crate) fn names_store(&self) -> bool {
        self.profile.is_some() || self.endpoint_url.is_some()
    }

    /// The flags, as the client takes them.
    pub fn overrides(self) -> Overrides {
        Overrides {
            endpoint_url: self.endpoint_url,
            profile: self.profile,
            region: self.region,
            ca_file: self.ca_file,
            access_key: self.access_key,
            secret_key: self.secret_key,
            session_token: self.session_token,
            root_access_key: self.root_access_key,
            root_secret_key: self.root_secret_key,
            credentials_file: self.credentials_file,
            config_file: self.config_file,
            home: self.home,
        }
    }

    /// A client of the store that the flags, the environment and `~/.aws` name.
    pub fn client(self) -> Result<Client, esker_client::Error> {
        self.overrides().resolve()?.client()
    }
}
