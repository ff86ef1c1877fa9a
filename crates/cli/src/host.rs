//! What the commands need of the binary that they are part of.

use clap::Args;
use esker_client::api::cluster::root_keys::MadeKeys;
use esker_client::key_service::KeyService;
use esker_env::Clock;
use esker_rpc::transport::ClusterSecret;
use esker_s3::lifecycle::Calendar;
use esker_seal::KeyRing;
use esker_tls::PkiFiles;
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// Supplied by the server, which alone knows a node's settings and files.
#[derive(Clone)]
pub struct Host {
    /// The product's version.
    pub version: &'static str,
    /// The process's clock.
    pub clock: Arc<dyn Clock>,
    /// The days that lifecycle rules count.
    pub calendar: Calendar,
    /// Completes the flags from the node's configuration file, and reads the secrets.
    pub cluster_credentials: fn(SecretArgs) -> Result<ClusterCredentials, String>,
    /// Makes new root keys in the data directory of a stopped node. Returns them, and their file.
    pub reset_root_keys: ResetRootKeys,
    /// The key service that the flags name, or else the node's configuration file.
    pub key_service: FromSettings<KeyServiceArgs, KeyService>,
    /// Reads the key ring that is given, or else that of the node's configuration file.
    pub key_ring: FromSettings<Option<String>, Arc<KeyRing>>,
}

type FromSettings<Given, T> = fn(Given, Option<&Path>) -> Result<Option<T>, String>;

type ResetRootKeys = fn(&Path) -> Result<(MadeKeys, PathBuf), String>;

/// The settings of a node that `esker admin` takes, too.
#[derive(Args, Clone)]
pub struct SecretArgs {
    /// The cluster's secret; rather set it by environment or file
    #[arg(long, global = true, env = "ESKER_CLUSTER_SECRET", value_name = "SECRET", hide_env_values = true)]
    pub cluster_secret: Option<String>,

    /// A file with the cluster's secret
    #[arg(long, global = true, env = "ESKER_CLUSTER_SECRET_FILE", value_name = "FILE")]
    pub cluster_secret_file: Option<PathBuf>,

    /// A file with the secret that some nodes have while it is changed
    #[arg(long, global = true, env = "ESKER_OLD_CLUSTER_SECRET_FILE", value_name = "FILE")]
    pub old_cluster_secret_file: Option<PathBuf>,

    /// A file with your certificate (PEM), if the nodes use certificates among themselves
    #[arg(long, global = true, env = "ESKER_CLUSTER_TLS_CERT", value_name = "FILE")]
    pub cluster_tls_cert: Option<PathBuf>,

    /// A file with its private key (PEM)
    #[arg(long, global = true, env = "ESKER_CLUSTER_TLS_KEY", value_name = "FILE")]
    pub cluster_tls_key: Option<PathBuf>,

    /// A file with the authorities (PEM) that sign the nodes' certificates
    #[arg(long, global = true, env = "ESKER_CLUSTER_TLS_CA", value_name = "FILE")]
    pub cluster_tls_ca: Option<PathBuf>,

    /// The nodes' mode while they move to certificates: accept, use, require [default: require]
    #[arg(long, global = true, env = "ESKER_CLUSTER_TLS_MODE", value_name = "MODE")]
    pub cluster_tls_mode: Option<String>,

    /// The node's configuration file, which may name both
    #[arg(long, global = true, env = "ESKER_CONFIG", value_name = "FILE")]
    pub config: Option<PathBuf>,
}

/// What those settings, and the files that they name, say about the cluster.
pub struct ClusterCredentials {
    /// The address of this machine's node.
    pub address: Option<String>,
    /// The cluster's secret.
    pub secret: Option<ClusterSecret>,
    /// The certificates, if the nodes use any among themselves.
    pub pki: Option<PkiFiles>,
    /// Warnings about the secrets.
    pub warnings: Vec<String>,
}

/// The settings of a gateway that name its key service.
#[derive(Args, Clone)]
pub struct KeyServiceArgs {
    /// The Vault server: https://HOST:8200
    #[arg(long, env = "ESKER_KEY_SERVICE", value_name = "URL")]
    pub key_service: Option<String>,

    /// How to log in: token, approle:ROLE_ID or kubernetes:ROLE
    #[arg(long, env = "ESKER_KEY_SERVICE_LOGIN", value_name = "METHOD")]
    pub key_service_login: Option<String>,

    /// A file with the token, the secret ID or the service account's token
    #[arg(long, env = "ESKER_KEY_SERVICE_SECRET_FILE", value_name = "FILE")]
    pub key_service_secret_file: Option<PathBuf>,

    /// Where the login method is mounted, below auth/
    #[arg(long, env = "ESKER_KEY_SERVICE_LOGIN_PATH", value_name = "PATH")]
    pub key_service_login_path: Option<String>,

    /// A file with the CAs (PEM) that sign its certificate
    #[arg(long, env = "ESKER_KEY_SERVICE_CA_FILE", value_name = "FILE")]
    pub key_service_ca_file: Option<PathBuf>,

    /// The namespace
    #[arg(long, env = "ESKER_KEY_SERVICE_NAMESPACE", value_name = "NAME")]
    pub key_service_namespace: Option<String>,
}
