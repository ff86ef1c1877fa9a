//! What one source of settings says: flags and environment, or the configuration file.

use super::signatures::{AclSetting, Switch};
use super::values::{Rate, Size, Time, directories, list, number};
use super::{LifecycleTransitions, LogFormat, NewBuckets, SseC};
use clap::Args;
use serde::Deserialize;
use std::path::PathBuf;

/// The heading of the settings that are about other nodes.
pub(crate) const CLUSTER: &str = "Cluster";

/// What one source says of the settings. Everything is optional: another source or the default fills the gaps.
#[derive(Args, Clone, Debug, Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(crate) struct SettingsSource {
    /// Data directory, created if it does not exist. Repeat it to use more disks: the first directory also has the log
    /// and the index, the others have data only and may fail on their own [default: ./esker-data]
    #[arg(long, env = "ESKER_DATA_DIR", value_name = "DIR", value_delimiter = ',')]
    #[serde(deserialize_with = "directories")]
    pub(super) data_dir: Vec<PathBuf>,

    /// Directory on a disk of its own, instead of --data-dir; repeat it, or give a range such as '/mnt/d{1...4}'. Each disk
    /// is a node, so with three or more, any one of them may fail
    #[arg(long, env = "ESKER_DISK", value_name = "DIR", value_delimiter = ',')]
    #[serde(deserialize_with = "directories")]
    pub(super) disk: Vec<PathBuf>,

    /// Directory on an SSD for the log and the index, so that each --disk keeps only data; one to three, or a range. With
    /// three, losing one loses no data [default: none, so a few of the --disk directories hold the index]
    #[arg(long, env = "ESKER_INDEX_DISK", value_name = "DIR", value_delimiter = ',')]
    #[serde(deserialize_with = "directories")]
    pub(super) index_disk: Vec<PathBuf>,

    /// Don't probe idle disks that hold no index, so that they can spin down; a failure is then noticed at their next use
    /// [default: false]
    #[arg(long, env = "ESKER_SPIN_DOWN", value_name = "true|false", num_args = 0..=1, default_missing_value = "true")]
    pub(super) spin_down: Option<bool>,

    /// Accept several --disk directories on one device, although they fail together; for trying Esker out [default: false]
    #[arg(long, env = "ESKER_ALLOW_SHARED_DEVICE", value_name = "true|false", num_args = 0..=1, default_missing_value = "true")]
    pub(super) allow_shared_device: Option<bool>,

    /// Refuse to start without the data of an earlier start, so that a disk that is not mounted does not become a new,
    /// empty store. Set this after the first start [default: false]
    #[arg(long, env = "ESKER_REQUIRE_DATA", value_name = "true|false", num_args = 0..=1, default_missing_value = "true")]
    pub(super) require_data: Option<bool>,

    /// Directory on another file system than the data, where the server records that it has a store. From then on, empty
    /// data directories don't become a new store [default: none, so they do]
    #[arg(long, env = "ESKER_STATE_DIR", value_name = "DIR")]
    pub(super) state_dir: Option<PathBuf>,

    /// Never found a new store. Unlike with --require-data, an empty node may still join its cluster [default: false]
    #[arg(long, env = "ESKER_FORBID_NEW_STORE", value_name = "true|false", num_args = 0..=1, default_missing_value = "true")]
    pub(super) forbid_new_store: Option<bool>,

    /// Address that serves S3; without a host (:9000) it is every address of the machine, and port 0 picks a free port
    /// [default: 127.0.0.1:9000]
    #[arg(long, env = "ESKER_ADDRESS", value_name = "HOST:PORT")]
    pub(super) address: Option<String>,

    /// Address that serves the web console, health checks and metrics [default: 127.0.0.1:9001]
    #[arg(long, env = "ESKER_CONSOLE_ADDRESS", value_name = "HOST:PORT")]
    pub(super) console_address: Option<String>,

    /// Whether a node with the gateway role serves the web console [default: on]
    #[arg(long, env = "ESKER_CONSOLE_PAGES", value_name = "on|off", hide_possible_values = true)]
    pub(super) console_pages: Option<Switch>,

    /// Let browsers on other machines sign in to the web console without TLS. They send the secret key in the clear, so
    /// the network must be private [default: false]
    #[arg(long, env = "ESKER_CONSOLE_PLAIN", value_name = "true|false", num_args = 0..=1, default_missing_value = "true")]
    pub(super) console_plain: Option<bool>,

    /// URL of the OpenID Connect provider through which people can sign in to the web console, exactly as its tokens have it
    /// in iss. It must be registered in IAM [default: none, so people sign in with keys]
    #[arg(long, env = "ESKER_SSO_ISSUER", value_name = "URL")]
    pub(super) sso_issuer: Option<String>,

    /// Client ID of the web console at --sso-issuer, which requires it
    #[arg(long, env = "ESKER_SSO_CLIENT_ID", value_name = "ID")]
    pub(super) sso_client_id: Option<String>,

    /// File with the client secret of --sso-client-id [default: none, so it is a public client]
    #[arg(long, env = "ESKER_SSO_SECRET_FILE", value_name = "FILE")]
    pub(super) sso_secret_file: Option<PathBuf>,

    /// Role for people who sign in through --sso-issuer; may be repeated, and they get the first that trusts them
    #[arg(long = "sso-role", env = "ESKER_SSO_ROLE", value_name = "NAME", value_delimiter = ',')]
    #[serde(deserialize_with = "list")]
    pub(super) sso_role: Vec<String>,

    /// Scope that the web console requests from --sso-issuer beside openid, email and profile, such as groups; may be repeated
    #[arg(long = "sso-scope", env = "ESKER_SSO_SCOPE", value_name = "SCOPE", value_delimiter = ',')]
    #[serde(deserialize_with = "list")]
    pub(super) sso_scope: Vec<String>,

    /// Take claims that the ID token lacks, such as groups, from the UserInfo endpoint of --sso-issuer, whose tokens then work
    /// only in the web console [default: false]
    #[arg(long, env = "ESKER_SSO_USERINFO", value_name = "true|false", num_args = 0..=1, default_missing_value = "true")]
    pub(super) sso_userinfo: Option<bool>,

    /// ldaps://HOST of the directory that people sign in with, or ldap://HOST, which then must offer StartTLS [default: no directory]
    #[arg(long, env = "ESKER_LDAP_URL", value_name = "URL")]
    pub(super) ldap_url: Option<String>,

    /// The kind of --ldap-url, which requires it
    #[arg(long, env = "ESKER_LDAP_SCHEMA", value_name = "openldap|active-directory")]
    pub(super) ldap_schema: Option<String>,

    /// The account with which gateways search --ldap-url, which requires it
    #[arg(long, env = "ESKER_LDAP_BIND_DN", value_name = "DN")]
    pub(super) ldap_bind_dn: Option<String>,

    /// File with the password of --ldap-bind-dn, which requires it. It is read again for each refresh
    #[arg(long, env = "ESKER_LDAP_SECRET_FILE", value_name = "FILE")]
    pub(super) ldap_secret_file: Option<PathBuf>,

    /// The entry below which people are searched in --ldap-url, which requires it
    #[arg(long, env = "ESKER_LDAP_USER_BASE", value_name = "DN")]
    pub(super) ldap_user_base: Option<String>,

    /// An LDAP filter that people must also match, such as (!(employeeType=former)) [default: no filter]
    #[arg(long, env = "ESKER_LDAP_USER_FILTER", value_name = "FILTER")]
    pub(super) ldap_user_filter: Option<String>,

    /// The CAs (PEM) to trust for --ldap-url [default: the system's]
    #[arg(long, env = "ESKER_LDAP_CA_FILE", value_name = "FILE")]
    pub(super) ldap_ca_file: Option<PathBuf>,

    /// How often the users that are linked to --ldap-url are checked against it [default: 5m]
    #[arg(long, env = "ESKER_LDAP_REFRESH_INTERVAL", value_name = "TIME")]
    pub(super) ldap_refresh_interval: Option<Time>,

    /// How long their keys keep working while --ldap-url fails [default: 24h]
    #[arg(long, env = "ESKER_LDAP_MAX_AGE", value_name = "TIME")]
    pub(super) ldap_max_age: Option<Time>,

    /// Separate address for health checks and metrics, which need no sign-in [default: none, so they are on the console's]
    #[arg(long, env = "ESKER_METRICS_ADDRESS", value_name = "HOST:PORT")]
    pub(super) metrics_address: Option<String>,

    /// URL at which clients reach S3, for the web console's share links and new keys [default: none, so they name the console's host
    /// with the S3 port]
    #[arg(long, env = "ESKER_PUBLIC_URL", value_name = "URL")]
    pub(super) public_url: Option<String>,

    /// File with the certificate chain (PEM) with which S3 and the console speak HTTPS; it is read again when it changes [default:
    /// none, so they speak HTTP]
    #[arg(long, env = "ESKER_TLS_CERT", value_name = "FILE")]
    pub(super) tls_cert: Option<PathBuf>,

    /// File with the private key (PEM) of --tls-cert
    #[arg(long, env = "ESKER_TLS_KEY", value_name = "FILE")]
    pub(super) tls_key: Option<PathBuf>,

    /// Region that requests must be signed for [default: us-east-1]
    #[arg(long, env = "ESKER_REGION", value_name = "NAME")]
    pub(super) region: Option<String>,

    /// Accept any region in signatures and as the location of new buckets, as MinIO does without a region. Replies still
    /// report --region [default: false]
    #[arg(long, env = "ESKER_ANY_REGION", value_name = "true|false", num_args = 0..=1, default_missing_value = "true")]
    pub(super) any_region: Option<bool>,

    /// Domain under which buckets are hosts (BUCKET.DOMAIN); may be repeated
    #[arg(long = "domain", env = "ESKER_DOMAIN", value_name = "DOMAIN", value_delimiter = ',')]
    #[serde(deserialize_with = "list")]
    pub(super) domain: Vec<String>,

    /// Domain under which buckets are static websites (BUCKET.DOMAIN); may be repeated
    #[arg(
        long = "website-domain",
        env = "ESKER_WEBSITE_DOMAIN",
        value_name = "DOMAIN",
        value_delimiter = ','
    )]
    #[serde(deserialize_with = "list")]
    pub(super) website_domain: Vec<String>,

    /// Separate address that serves only websites, also those of buckets that are named like their host [default: no such port]
    #[arg(long, env = "ESKER_WEBSITE_ADDRESS", value_name = "HOST:PORT")]
    pub(super) website_address: Option<String>,

    /// Whether Signature Version 2 is accepted, in headers, presigned URLs and forms; boto3 presigns with it by default
    /// [default: on]
    #[arg(long, env = "ESKER_SIGNATURE_V2", value_name = "on|off", hide_possible_values = true)]
    pub(super) signature_v2: Option<Switch>,

    /// Whether new buckets keep versions from the start. S3's default is unversioned: there, what is overwritten or
    /// deleted is gone until somebody turns versioning on [default: unversioned]
    #[arg(
        long,
        env = "ESKER_NEW_BUCKETS",
        value_name = "unversioned|versioned",
        hide_possible_values = true
    )]
    pub(super) new_buckets: Option<NewBuckets>,

    /// File that declares buckets, users and more, as for `esker apply`. If it has changed, it is applied before the node is
    /// ready, without reviving revoked users or keys [default: no file]
    #[arg(long, env = "ESKER_APPLY", value_name = "FILE")]
    pub(super) apply: Option<String>,

    /// Bucket that each start creates if it is missing, before the node is ready; may be repeated
    #[arg(long, env = "ESKER_BUCKET", value_name = "NAME", value_delimiter = ',')]
    #[serde(deserialize_with = "list")]
    pub(super) bucket: Vec<String>,

    /// Whether lifecycle rules may change the storage class. Such a rule does nothing; it is kept for
    /// clients that insist on it [default: refuse]
    #[arg(
        long,
        env = "ESKER_LIFECYCLE_TRANSITIONS",
        value_name = "refuse|keep",
        hide_possible_values = true
    )]
    pub(super) lifecycle_transitions: Option<LifecycleTransitions>,

    /// What becomes of access control lists (ACLs) that would let others in: they are refused, as S3 does with its new buckets;
    /// canned ones are accepted and let nobody in; or new buckets obey them, as in S3 before April 2023 [default: refuse]
    #[arg(long, env = "ESKER_ACLS", value_name = "refuse|ignore|s3", hide_possible_values = true)]
    pub(super) acls: Option<AclSetting>,

    /// Whether new buckets allow encryption with keys that clients provide (SSE-C). S3 blocks it, because ransomware uses it
    /// to lock owners out of their data [default: block]
    #[arg(long, env = "ESKER_SSE_C", value_name = "block|allow", hide_possible_values = true)]
    pub(super) sse_c: Option<SseC>,

    /// Proxies whose X-Forwarded-Proto and X-Forwarded-For headers are trusted, as addresses or ranges such as 10.0.0.0/8;
    /// may be repeated
    #[arg(
        long,
        visible_alias = "trusted-proxy",
        env = "ESKER_TRUSTED_PROXIES",
        value_name = "CIDR,…",
        value_delimiter = ','
    )]
    #[serde(alias = "trusted_proxy", deserialize_with = "list")]
    pub(super) trusted_proxies: Vec<String>,

    /// URL of an OpenID Connect provider that needs --oidc-ca-file or --oidc-token-file, exactly as its tokens have it in iss,
    /// such as https://kubernetes.default.svc.cluster.local. It must still be registered in IAM [default: no such provider]
    #[allow(rustdoc::bare_urls, reason = "this is the text of --help")]
    #[arg(long, env = "ESKER_OIDC_ISSUER", value_name = "URL")]
    pub(super) oidc_issuer: Option<String>,

    /// File with the CAs (PEM) that are trusted for --oidc-issuer [default: none, so the system's are]
    #[arg(long, env = "ESKER_OIDC_CA_FILE", value_name = "FILE")]
    pub(super) oidc_ca_file: Option<PathBuf>,

    /// File with a bearer token for fetching the keys of --oidc-issuer; it is read for each fetch, and sent to no other server
    /// [default: no token]
    #[arg(long, env = "ESKER_OIDC_TOKEN_FILE", value_name = "FILE")]
    pub(super) oidc_token_file: Option<PathBuf>,

    /// Access key of the root account [default: generated at the first start; in a cluster, derived from its secret]
    #[arg(long, env = "ESKER_ROOT_ACCESS_KEY", value_name = "KEY", hide_env_values = true)]
    pub(super) root_access_key: Option<String>,

    /// Secret key of the root account; prefer the environment variable, since other users can see flags
    #[arg(long, env = "ESKER_ROOT_SECRET_KEY", value_name = "SECRET", hide_env_values = true)]
    pub(super) root_secret_key: Option<String>,

    /// File with the keys that objects are encrypted with, one NAME = KEY a line; the variable may have the lines themselves. Back
    /// it up: without its keys the data is lost. esker admin key new makes a line [default: none, so data is not encrypted]
    #[arg(long, env = "ESKER_KEY_RING", value_name = "FILE", hide_env_values = true)]
    pub(super) key_ring: Option<String>,

    /// Start although the key ring lacks keys that objects need; those objects can't be read [default: false]
    #[arg(long, env = "ESKER_ALLOW_MISSING_KEYS", value_name = "true|false", num_args = 0..=1, default_missing_value = "true")]
    pub(super) allow_missing_keys: Option<bool>,

    /// Vault server whose transit engine unwraps the wrapped keys of --key-ring: https://HOST:8200 [default: no service]
    #[arg(long, env = "ESKER_KEY_SERVICE", value_name = "URL")]
    pub(super) key_service: Option<String>,

    /// How to log in to the key service: token, approle:ROLE_ID or kubernetes:ROLE
    #[arg(long, env = "ESKER_KEY_SERVICE_LOGIN", value_name = "METHOD")]
    pub(super) key_service_login: Option<String>,

    /// File with the token, the secret ID or the service account's token; it is read for each login [default: for kubernetes,
    /// the pod's token]
    #[arg(long, env = "ESKER_KEY_SERVICE_SECRET_FILE", value_name = "FILE")]
    pub(super) key_service_secret_file: Option<PathBuf>,

    /// Where the login method is mounted, below auth/ [default: approle or kubernetes]
    #[arg(long, env = "ESKER_KEY_SERVICE_LOGIN_PATH", value_name = "PATH")]
    pub(super) key_service_login_path: Option<String>,

    /// File with the CAs (PEM) that sign the key service's certificate [default: the system's]
    #[arg(long, env = "ESKER_KEY_SERVICE_CA_FILE", value_name = "FILE")]
    pub(super) key_service_ca_file: Option<PathBuf>,

    /// Namespace in the key service [default: the root namespace]
    #[arg(long, env = "ESKER_KEY_SERVICE_NAMESPACE", value_name = "NAME")]
    pub(super) key_service_namespace: Option<String>,

    /// How long a key works after the key service last unwrapped it: the longest outage that is survived. A revocation
    /// can take up to a third longer [default: 1h]
    #[arg(long, env = "ESKER_KEY_LEASE", value_name = "TIME")]
    pub(super) key_lease: Option<Time>,

    /// Storage engine of the index. sled is for comparison only: a power cut may damage even its synced rows [default: fjall]
    #[arg(long, env = "ESKER_ENGINE", value_name = "fjall|sled")]
    pub(super) engine: Option<String>,

    /// Largest object that is stored in the index itself [default: 16KiB]
    #[arg(long, alias = "inline-bytes", env = "ESKER_INLINE_SIZE", value_name = "SIZE")]
    #[serde(alias = "inline_bytes")]
    pub(super) inline_size: Option<Size>,

    /// Free space below which a disk takes no new data [default: 512 MiB; less on small disks, more on index disks]
    #[arg(long, alias = "disk-reserve-bytes", env = "ESKER_DISK_RESERVE", value_name = "SIZE")]
    #[serde(alias = "disk_reserve_bytes")]
    pub(super) disk_reserve: Option<Size>,

    /// Which nodes divide their free space with this one: those on its file system (auto), none, or
    /// also those that name the same pool [default: auto]
    #[arg(long, env = "ESKER_SPACE_SHARING", value_name = "auto|none|pool:NAME")]
    pub(super) space_sharing: Option<String>,

    /// Memory in which this process erasure-codes uploads; those that find no room are replicated, and coded later
    /// [default: 96MiB]
    #[arg(long, env = "ESKER_ERASURE_MEMORY", value_name = "SIZE")]
    pub(super) erasure_memory: Option<Size>,

    /// How long deleted data is kept for requests that still read it; less than two minutes is only for tests [default: 1h]
    #[arg(long, alias = "garbage-grace-seconds", env = "ESKER_GARBAGE_GRACE", value_name = "TIME")]
    #[serde(alias = "garbage_grace_seconds")]
    pub(super) garbage_grace: Option<Time>,

    /// Age at which data of abandoned uploads is collected [default: 1d]
    #[arg(long, alias = "orphan-age-seconds", env = "ESKER_ORPHAN_AGE", value_name = "TIME")]
    #[serde(alias = "orphan_age_seconds")]
    pub(super) orphan_age: Option<Time>,

    /// How often the node looks for garbage, abandoned uploads, unfinished bucket operations and, at least every 10 s, old changes [default: 1m]
    #[arg(long, alias = "upkeep-interval-seconds", env = "ESKER_UPKEEP_INTERVAL", value_name = "TIME")]
    #[serde(alias = "upkeep_interval_seconds")]
    pub(super) upkeep_interval: Option<Time>,

    /// How long a server that was told to stop reports that it is not ready but still takes requests; set it to the time
    /// that your load balancer needs to notice [default: 0s]
    #[arg(long, alias = "stop-notice-seconds", env = "ESKER_STOP_NOTICE", value_name = "TIME")]
    #[serde(alias = "stop_notice_seconds")]
    pub(super) stop_notice: Option<Time>,

    /// How long open requests may take to finish once a stopping server takes no new ones [default: 30s]
    #[arg(long, alias = "drain-seconds", env = "ESKER_DRAIN_TIMEOUT", value_name = "TIME")]
    #[serde(alias = "drain_seconds")]
    pub(super) drain_timeout: Option<Time>,

    /// Address at which other nodes reach this one, and at which it listens; without it, the node stays alone
    #[arg(long, env = "ESKER_CLUSTER_ADDRESS", value_name = "HOST:PORT", help_heading = CLUSTER)]
    pub(super) cluster_address: Option<String>,

    /// Address at which the node listens for other nodes, if it differs from --cluster-address
    #[arg(long, env = "ESKER_CLUSTER_LISTEN", value_name = "HOST:PORT", help_heading = CLUSTER)]
    pub(super) cluster_listen: Option<String>,

    /// Forms a new cluster of these nodes, including this one, once all of them are there; only used at the first start
    #[arg(long, env = "ESKER_PEERS", value_name = "HOST:PORT,…", value_delimiter = ',', help_heading = CLUSTER)]
    #[serde(deserialize_with = "list")]
    pub(super) peers: Vec<String>,

    /// Joins the cluster of these nodes; any of its members will do
    #[arg(long, env = "ESKER_JOIN", value_name = "HOST:PORT,…", value_delimiter = ',', help_heading = CLUSTER)]
    #[serde(deserialize_with = "list")]
    pub(super) join: Vec<String>,

    /// Waits until an operator adds this node to a cluster (esker admin node add)
    #[arg(long, env = "ESKER_AWAIT_JOIN", value_name = "true|false", num_args = 0..=1, default_missing_value = "true", help_heading = CLUSTER)]
    pub(super) await_join: Option<bool>,

    /// Shared secret of the cluster's nodes, at least 16 characters; prefer the environment variable or a file
    #[arg(long, env = "ESKER_CLUSTER_SECRET", value_name = "SECRET", hide_env_values = true, help_heading = CLUSTER)]
    pub(super) cluster_secret: Option<String>,

    /// File with the cluster's secret
    #[arg(long, env = "ESKER_CLUSTER_SECRET_FILE", value_name = "FILE", help_heading = CLUSTER)]
    pub(super) cluster_secret_file: Option<PathBuf>,

    /// File with a second secret, which is accepted but not used while the cluster's secret is changed node by node
    #[arg(long, env = "ESKER_OLD_CLUSTER_SECRET_FILE", value_name = "FILE", help_heading = CLUSTER)]
    pub(super) old_cluster_secret_file: Option<PathBuf>,

    /// File with a certificate chain (PEM) that this node shows to other nodes; it is read again when it changes [default: none, so keys follow from the secret]
    #[arg(long, env = "ESKER_CLUSTER_TLS_CERT", value_name = "FILE", help_heading = CLUSTER)]
    pub(super) cluster_tls_cert: Option<PathBuf>,

    /// File with the private key (PEM) of --cluster-tls-cert
    #[arg(long, env = "ESKER_CLUSTER_TLS_KEY", value_name = "FILE", help_heading = CLUSTER)]
    pub(super) cluster_tls_key: Option<PathBuf>,

    /// File with the authorities (PEM) that sign the certificates of nodes and operators
    #[arg(long, env = "ESKER_CLUSTER_TLS_CA", value_name = "FILE", help_heading = CLUSTER)]
    pub(super) cluster_tls_ca: Option<PathBuf>,

    /// The steps by which a running cluster moves to certificates: accept, use, require [default: require, if there is a certificate]
    #[arg(long, env = "ESKER_CLUSTER_TLS_MODE", value_name = "MODE", help_heading = CLUSTER)]
    pub(super) cluster_tls_mode: Option<String>,

    /// What this node does [default: gateway,metadata,storage]
    #[arg(long, env = "ESKER_ROLES", value_name = "ROLE,…", value_delimiter = ',', help_heading = CLUSTER)]
    #[serde(deserialize_with = "list")]
    pub(super) roles: Vec<String>,

    /// Data centre, room or rack of the node; replicas are spread over different zones
    #[arg(long, env = "ESKER_ZONE", value_name = "NAME", help_heading = CLUSTER)]
    pub(super) zone: Option<String>,

    /// Machine of the node; nodes on the same machine fail together, so replicas are spread over machines [default: the
    /// host name]
    #[arg(long, env = "ESKER_HOST", value_name = "NAME", help_heading = CLUSTER)]
    pub(super) host: Option<String>,

    /// Share of the data that this node stores, relative to other nodes [default: the size of its disks in GiB]
    #[arg(long, env = "ESKER_WEIGHT", value_name = "NUMBER", help_heading = CLUSTER)]
    #[serde(deserialize_with = "number")]
    pub(super) weight: Option<u32>,

    /// Replicas of each object; only used when the cluster is formed, `admin cluster set` changes it later [default: 3]
    #[arg(long, env = "ESKER_REPLICAS", value_name = "NUMBER", help_heading = CLUSTER)]
    #[serde(deserialize_with = "number")]
    pub(super) replicas: Option<u8>,

    /// Metadata nodes that vote, an odd number; only used when the cluster is formed, `admin cluster set` changes it
    /// later [default: 3, or 5 if six or more nodes or disks form it]
    #[arg(long, env = "ESKER_VOTERS", value_name = "NUMBER", help_heading = CLUSTER)]
    #[serde(deserialize_with = "number")]
    pub(super) voters: Option<u8>,

    /// Erasure code for large objects: off, auto, or one such as 4+2; only used when the cluster is formed, `admin cluster set`
    /// changes it later [default: auto, or off if --replicas is not 3, and in a restore]
    #[arg(long, env = "ESKER_ERASURE", value_name = "off|auto|K+M", help_heading = CLUSTER)]
    pub(super) erasure: Option<String>,

    /// Allows an --erasure code with one parity shard, which loses data if a sector fails during a rebuild
    #[arg(long, env = "ESKER_ACCEPT_SINGLE_PARITY", value_name = "true|false", num_args = 0..=1, default_missing_value = "true", help_heading = CLUSTER)]
    pub(super) accept_single_parity: Option<bool>,

    /// Silence after which a node is given up and its data is rebuilt on other nodes; 0 turns this off [default: 1h]
    #[arg(long, alias = "lost-after-seconds", env = "ESKER_LOST_AFTER", value_name = "TIME", help_heading = CLUSTER)]
    #[serde(alias = "lost_after_seconds")]
    pub(super) lost_after: Option<Time>,

    /// Limit for fetching data from other nodes, to repair and to move it [default: 100MiB/s]
    #[arg(long, env = "ESKER_MOVE_RATE", value_name = "RATE", help_heading = CLUSTER)]
    pub(super) move_rate: Option<Rate>,

    /// Limit for what scrubbing and compaction read and write on each disk [default: 16MiB/s]
    #[arg(long, env = "ESKER_MAINTENANCE_RATE", value_name = "RATE")]
    pub(super) maintenance_rate: Option<Rate>,

    /// Keep the data readable for the previous release, so that you can go back to it; new features stay off. Without this,
    /// a node alone finishes an upgrade when it starts [default: false]
    #[arg(long, env = "ESKER_HOLD_UPGRADE", value_name = "true|false", num_args = 0..=1, default_missing_value = "true")]
    pub(super) hold_upgrade: Option<bool>,

    /// Confirm that the clock is right, after it jumped or was wrong: give the current time, such as 2027-01-31T09:30:00Z.
    /// Locks then end and data expires by the clock. It has no effect unless the clock is within an hour of this time
    #[arg(long, env = "ESKER_CONFIRM_TIME", value_name = "DATE")]
    pub(super) confirm_time: Option<String>,

    /// For a store that is regularly off for over 20 hours: downtime up to this length needs no --confirm-time. A clock that
    /// is wrong by as much then ends locks early [default: 0s]
    #[arg(long, env = "ESKER_EXPECTED_DOWNTIME", value_name = "TIME")]
    pub(super) expected_downtime: Option<Time>,

    /// What Esker logs: error, warn, info, debug, trace or off. To choose by part, give a filter in the syntax of
    /// tracing-subscriber: warn,esker_storage=debug [default: info]
    #[arg(long, env = "ESKER_LOG", value_name = "LEVEL")]
    pub(super) log: Option<String>,

    /// Format of the log [default: text]
    #[arg(long, env = "ESKER_LOG_FORMAT", value_name = "FORMAT")]
    pub(super) log_format: Option<LogFormat>,

    /// Log every S3 request when it has ended, whatever --log says: who asked for what, and how it was answered
    /// [default: off]
    #[arg(long, env = "ESKER_ACCESS_LOG", value_name = "on|off", num_args = 0..=1, default_missing_value = "on", hide_possible_values = true)]
    pub(super) access_log: Option<Switch>,

    /// File for the audit log, or - for standard output: a line of JSON for each request that changes something or is
    /// refused. Ten files of 100 MiB are kept [default: no audit log]
    #[arg(long, env = "ESKER_AUDIT_LOG", value_name = "FILE|-")]
    pub(super) audit_log: Option<PathBuf>,

    /// Also audit successful reads and lists. They go to FILE.reads, so that they can't push out the changes [default: off]
    #[arg(long, env = "ESKER_AUDIT_READS", value_name = "on|off", num_args = 0..=1, default_missing_value = "on", hide_possible_values = true)]
    pub(super) audit_reads: Option<Switch>,

    /// How long the lines of a bucket's access log wait in memory before they are written to its target [default: 5m]
    #[arg(long, env = "ESKER_BUCKET_LOG_INTERVAL", value_name = "TIME")]
    pub(super) bucket_log_interval: Option<Time>,

    /// Requests a second that each access key may send to this node; 0 is no limit [default: 0]
    #[arg(long, env = "ESKER_KEY_RATE_LIMIT", value_name = "NUMBER")]
    #[serde(deserialize_with = "number")]
    pub(super) key_rate_limit: Option<u32>,

    /// Requests that each access key may have in progress on this node; 0 is no limit
    /// [default: 0]
    #[arg(long, env = "ESKER_KEY_CONCURRENCY_LIMIT", value_name = "NUMBER")]
    #[serde(deserialize_with = "number")]
    pub(super) key_concurrency_limit: Option<u32>,

    /// Requests a second that each client address may send to this node; 0 is no limit [default: 0]
    #[arg(long, env = "ESKER_ADDRESS_RATE_LIMIT", value_name = "NUMBER")]
    #[serde(deserialize_with = "number")]
    pub(super) address_rate_limit: Option<u32>,

    /// Requests that each client address may have in progress on this node; 0 is no limit
    /// [default: 0]
    #[arg(long, env = "ESKER_ADDRESS_CONCURRENCY_LIMIT", value_name = "NUMBER")]
    #[serde(deserialize_with = "number")]
    pub(super) address_concurrency_limit: Option<u32>,

    /// Log requests that keep the server itself busy for longer than this, with the time of each stage; 0 turns this off
    /// [default: 3s]
    #[arg(long, alias = "slow-request-seconds", env = "ESKER_SLOW_REQUEST", value_name = "TIME")]
    #[serde(alias = "slow_request_seconds")]
    pub(super) slow_request: Option<Time>,

    /// OpenTelemetry collector that receives the spans of requests, by OTLP over gRPC: http://HOST:4317
    #[arg(long, env = "ESKER_OTLP_ENDPOINT", value_name = "URL")]
    pub(super) otlp_endpoint: Option<String>,

    /// Share of requests whose spans are sent, from 0 to 1, unless the client decides [default: 1]
    #[arg(long, env = "ESKER_OTLP_SAMPLE_RATIO", value_name = "RATIO")]
    #[serde(deserialize_with = "number")]
    pub(super) otlp_sample_ratio: Option<f64>,
}

impl SettingsSource {
    /// What this source leaves open, as the other one says.
    pub(super) fn or(self, mut other: SettingsSource) -> SettingsSource {
        // One secret in two places: a source that names one of them means it.
        if self.cluster_secret.is_some() || self.cluster_secret_file.is_some() {
            (other.cluster_secret, other.cluster_secret_file) = (None, None);
        }
        SettingsSource {
            data_dir: filled(self.data_dir, other.data_dir),
            disk: filled(self.disk, other.disk),
            index_disk: filled(self.index_disk, other.index_disk),
            spin_down: self.spin_down.or(other.spin_down),
            allow_shared_device: self.allow_shared_device.or(other.allow_shared_device),
            require_data: self.require_data.or(other.require_data),
            state_dir: self.state_dir.or(other.state_dir),
            forbid_new_store: self.forbid_new_store.or(other.forbid_new_store),
            address: self.address.or(other.address),
            console_address: self.console_address.or(other.console_address),
            console_pages: self.console_pages.or(other.console_pages),
            console_plain: self.console_plain.or(other.console_plain),
            metrics_address: self.metrics_address.or(other.metrics_address),
            public_url: self.public_url.or(other.public_url),
            tls_cert: self.tls_cert.or(other.tls_cert),
            tls_key: self.tls_key.or(other.tls_key),
            region: self.region.or(other.region),
            any_region: self.any_region.or(other.any_region),
            domain: filled(self.domain, other.domain),
            website_domain: filled(self.website_domain, other.website_domain),
            website_address: self.website_address.or(other.website_address),
            sso_issuer: self.sso_issuer.or(other.sso_issuer),
            sso_client_id: self.sso_client_id.or(other.sso_client_id),
            sso_secret_file: self.sso_secret_file.or(other.sso_secret_file),
            sso_role: filled(self.sso_role, other.sso_role),
            sso_scope: filled(self.sso_scope, other.sso_scope),
            sso_userinfo: self.sso_userinfo.or(other.sso_userinfo),
            ldap_url: self.ldap_url.or(other.ldap_url),
            ldap_schema: self.ldap_schema.or(other.ldap_schema),
            ldap_bind_dn: self.ldap_bind_dn.or(other.ldap_bind_dn),
            ldap_secret_file: self.ldap_secret_file.or(other.ldap_secret_file),
            ldap_user_base: self.ldap_user_base.or(other.ldap_user_base),
            ldap_user_filter: self.ldap_user_filter.or(other.ldap_user_filter),
            ldap_ca_file: self.ldap_ca_file.or(other.ldap_ca_file),
            ldap_refresh_interval: self.ldap_refresh_interval.or(other.ldap_refresh_interval),
            ldap_max_age: self.ldap_max_age.or(other.ldap_max_age),
            signature_v2: self.signature_v2.or(other.signature_v2),
            new_buckets: self.new_buckets.or(other.new_buckets),
            apply: self.apply.or(other.apply),
            bucket: filled(self.bucket, other.bucket),
            lifecycle_transitions: self.lifecycle_transitions.or(other.lifecycle_transitions),
            acls: self.acls.or(other.acls),
            sse_c: self.sse_c.or(other.sse_c),
            trusted_proxies: filled(self.trusted_proxies, other.trusted_proxies),
            oidc_issuer: self.oidc_issuer.or(other.oidc_issuer),
            oidc_ca_file: self.oidc_ca_file.or(other.oidc_ca_file),
            oidc_token_file: self.oidc_token_file.or(other.oidc_token_file),
            root_access_key: self.root_access_key.or(other.root_access_key),
            root_secret_key: self.root_secret_key.or(other.root_secret_key),
            key_ring: self.key_ring.or(other.key_ring),
            allow_missing_keys: self.allow_missing_keys.or(other.allow_missing_keys),
            key_service: self.key_service.or(other.key_service),
            key_service_login: self.key_service_login.or(other.key_service_login),
            key_service_secret_file: self.key_service_secret_file.or(other.key_service_secret_file),
            key_service_login_path: self.key_service_login_path.or(other.key_service_login_path),
            key_service_ca_file: self.key_service_ca_file.or(other.key_service_ca_file),
            key_service_namespace: self.key_service_namespace.or(other.key_service_namespace),
            key_lease: self.key_lease.or(other.key_lease),
            engine: self.engine.or(other.engine),
            inline_size: self.inline_size.or(other.inline_size),
            disk_reserve: self.disk_reserve.or(other.disk_reserve),
            space_sharing: self.space_sharing.or(other.space_sharing),
            erasure_memory: self.erasure_memory.or(other.erasure_memory),
            garbage_grace: self.garbage_grace.or(other.garbage_grace),
            orphan_age: self.orphan_age.or(other.orphan_age),
            upkeep_interval: self.upkeep_interval.or(other.upkeep_interval),
            stop_notice: self.stop_notice.or(other.stop_notice),
            drain_timeout: self.drain_timeout.or(other.drain_timeout),
            cluster_address: self.cluster_address.or(other.cluster_address),
            cluster_listen: self.cluster_listen.or(other.cluster_listen),
            peers: filled(self.peers, other.peers),
            join: filled(self.join, other.join),
            await_join: self.await_join.or(other.await_join),
            cluster_secret: self.cluster_secret.or(other.cluster_secret),
            cluster_secret_file: self.cluster_secret_file.or(other.cluster_secret_file),
            old_cluster_secret_file: self.old_cluster_secret_file.or(other.old_cluster_secret_file),
            cluster_tls_cert: self.cluster_tls_cert.or(other.cluster_tls_cert),
            cluster_tls_key: self.cluster_tls_key.or(other.cluster_tls_key),
            cluster_tls_ca: self.cluster_tls_ca.or(other.cluster_tls_ca),
            cluster_tls_mode: self.cluster_tls_mode.or(other.cluster_tls_mode),
            roles: filled(self.roles, other.roles),
            zone: self.zone.or(other.zone),
            host: self.host.or(other.host),
            weight: self.weight.or(other.weight),
            replicas: self.replicas.or(other.replicas),
            voters: self.voters.or(other.voters),
            erasure: self.erasure.or(other.erasure),
            accept_single_parity: self.accept_single_parity.or(other.accept_single_parity),
            lost_after: self.lost_after.or(other.lost_after),
            move_rate: self.move_rate.or(other.move_rate),
            maintenance_rate: self.maintenance_rate.or(other.maintenance_rate),
            hold_upgrade: self.hold_upgrade.or(other.hold_upgrade),
            confirm_time: self.confirm_time.or(other.confirm_time),
            expected_downtime: self.expected_downtime.or(other.expected_downtime),
            log: self.log.or(other.log),
            log_format: self.log_format.or(other.log_format),
            access_log: self.access_log.or(other.access_log),
            audit_log: self.audit_log.or(other.audit_log),
            audit_reads: self.audit_reads.or(other.audit_reads),
            bucket_log_interval: self.bucket_log_interval.or(other.bucket_log_interval),
            key_rate_limit: self.key_rate_limit.or(other.key_rate_limit),
            key_concurrency_limit: self.key_concurrency_limit.or(other.key_concurrency_limit),
            address_rate_limit: self.address_rate_limit.or(other.address_rate_limit),
            address_concurrency_limit: self.address_concurrency_limit.or(other.address_concurrency_limit),
            slow_request: self.slow_request.or(other.slow_request),
            otlp_endpoint: self.otlp_endpoint.or(other.otlp_endpoint),
            otlp_sample_ratio: self.otlp_sample_ratio.or(other.otlp_sample_ratio),
        }
    }
}

fn filled<T>(first: Vec<T>, second: Vec<T>) -> Vec<T> {
    if first.is_empty() { second } else { first }
}
