//! `esker kubernetes`: what the Helm chart runs beside the nodes. The image has no shell, so each pod runs one command.

mod api;
mod record;
mod secret;
mod shrink;
mod trial;

use api::Pod;
use clap::{Args, Subcommand};
use esker_cli::admin::ClusterAccess;
use esker_types::units::parse_duration;
use std::path::PathBuf;
use std::process::ExitCode;
use std::time::Duration;

pub(crate) const HELP: &str = "\
The Helm chart runs these commands in pods.

Exit codes: 0 done, 1 refused or failed, 2 wrong usage, 3 no answer, 4 wrong secret or cluster.";

/// What `esker kubernetes` is given.
#[derive(Subcommand)]
pub(crate) enum Kubernetes {
    /// Creates a Secret with new random keys for a cluster; one that exists stays as it is
    CreateSecret {
        /// The Secret's name
        name: String,
        #[command(flatten)]
        pod: Pod,
    },
    /// Creates the ConfigMap SET-store whenever it is missing and a StatefulSet has a ready pod; runs until stopped
    RecordStore {
        /// The StatefulSet's name
        set: String,
        #[command(flatten)]
        pod: Pod,
    },
    /// Drains and removes the nodes of the highest pods of a StatefulSet, and deletes their claims
    Shrink(Box<Shrink>),
    /// Stores, overwrites and restores an object, and removes it again
    Test(Box<Test>),
}

/// What `esker kubernetes shrink` is given.
#[derive(Args)]
pub(crate) struct Shrink {
    /// The StatefulSet's name
    set: String,
    /// How many pods remain
    #[arg(long, value_name = "NUMBER")]
    nodes: u32,
    /// Fails if nodes would have to go, instead of removing them
    // The chart sets the variable: its job may run an older image, which would refuse an unknown flag.
    #[arg(long, env = "ESKER_KEEP_NODES")]
    keep_nodes: bool,
    /// Also records the store as record-store does, if a pod is ready
    // A variable for the same reason: a job of its own would fail on an older image.
    #[arg(long, env = "ESKER_RECORD_STORE")]
    record_store: bool,
    /// How long proxies and load balancers need to notice that a pod is not ready
    #[arg(long, env = "ESKER_STOP_NOTICE", value_name = "TIME", default_value = "5s", value_parser = parse_duration)]
    stop_notice: Duration,
    /// The service that gives the pods their names
    #[arg(long, value_name = "NAME")]
    service: String,
    /// The port at which nodes reach one another
    #[arg(long, value_name = "PORT", default_value_t = 9100)]
    port: u16,
    /// A template of volume claims
    #[arg(long, value_name = "NAME")]
    claim: Vec<String>,
    #[command(flatten)]
    pod: Pod,
    #[command(flatten)]
    reach: ClusterAccess,
}

/// What `esker kubernetes test` is given.
#[derive(Args)]
pub(crate) struct Test {
    /// The store's URL
    #[arg(long, env = "AWS_ENDPOINT_URL", value_name = "URL")]
    endpoint_url: String,
    /// Certificates (PEM) to trust at an https URL [default: those that the system trusts]
    #[arg(long, env = "AWS_CA_BUNDLE", value_name = "FILE")]
    ca_file: Option<PathBuf>,
    #[arg(long, env = "ESKER_REGION", value_name = "NAME", default_value = "us-east-1")]
    region: String,
    #[arg(long, env = "ESKER_ROOT_ACCESS_KEY", value_name = "KEY", hide_env_values = true)]
    access_key: String,
    /// Rather set it by environment
    #[arg(long, env = "ESKER_ROOT_SECRET_KEY", value_name = "SECRET", hide_env_values = true)]
    secret_key: String,
}

/// Why a command failed.
#[derive(Debug, thiserror::Error)]
pub(crate) enum KubernetesError {
    #[error("{0}")]
    Usage(String),
    #[error("{0}")]
    Failed(String),
    #[error("{who} does not answer: {why}")]
    Unreachable { who: String, why: String },
    #[error(transparent)]
    Admin(#[from] esker_cli::Error),
}

impl From<esker_client::Error> for KubernetesError {
    fn from(error: esker_client::Error) -> KubernetesError {
        match error {
            esker_client::Error::Config(why) => KubernetesError::Usage(why),
            esker_client::Error::Unreachable { endpoint, reason } => {
                KubernetesError::Unreachable { who: endpoint, why: reason }
            }
            error => KubernetesError::Failed(error.to_string()),
        }
    }
}

impl KubernetesError {
    pub(crate) fn exit_code(&self) -> ExitCode {
        match self {
            KubernetesError::Failed(_) => ExitCode::FAILURE,
            KubernetesError::Usage(_) => ExitCode::from(2),
            KubernetesError::Unreachable { .. } => ExitCode::from(3),
            KubernetesError::Admin(error) => error.exit_code(),
        }
    }
}

/// Carries out a command and returns what to print.
pub(crate) async fn run(command: Kubernetes) -> Result<String, KubernetesError> {
    match command {
        Kubernetes::CreateSecret { name, pod } => secret::create(&pod.api()?, &name).await,
        Kubernetes::RecordStore { set, pod } => Err(record::keep_recorded(&pod, &set).await),
        Kubernetes::Shrink(given) => shrink::shrink(*given).await,
        Kubernetes::Test(given) => trial::run(&given).await,
    }
}
