//! `esker health`: asks a node's console how it is, for containers and scripts that have no other HTTP client.

use crate::settings::ConsoleReached;
use clap::Args;
use esker_cli::{FormatArgs, Report, terminal};
use esker_client::{Client, Endpoint, Error, Method, Policy, Proxies, Request, StatusCode};
use esker_env::OsDisk;
use esker_gateway::{Check, HealthReport, HealthStatus};
use esker_tls::ClientTls;
use esker_types::units::parse_duration;
use serde_json::json;
use std::path::PathBuf;
use std::process::ExitCode;
use std::time::Duration;
use tokio::time::timeout;

/// An answer of more bytes is none of a console's.
const ANSWER_BYTES_MAX: usize = 64 << 10;

pub(crate) const HELP: &str = "\
Without --live or --cluster it asks whether the node can serve requests now.

Exit codes: 0 healthy, 1 not healthy (the reasons are told), 2 no console answers there in time, or wrong usage.

Examples:
  esker health
  esker health --cluster --address 10.0.0.1:9001
  esker health --address https://s3.example.net:9001 --ca-file authority.pem";

/// What `esker health` is given.
#[derive(Args)]
pub(crate) struct Ask {
    /// The node's console, with https:// before it to ask by HTTPS [default: the node's own setting, or 127.0.0.1:9001]
    #[arg(long, env = "ESKER_CONSOLE_ADDRESS", value_name = "HOST:PORT")]
    address: Option<String>,

    /// Certificates (PEM) to trust at an https address [default: those that the system trusts]
    #[arg(long, value_name = "FILE")]
    ca_file: Option<PathBuf>,

    /// The node's configuration file, which may name its console
    #[arg(long, env = "ESKER_CONFIG", value_name = "FILE")]
    config: Option<PathBuf>,

    #[command(flatten)]
    check: Flags,

    /// How long the answer may take, from 1s to 5m
    #[arg(long, value_name = "TIME", default_value = "5s", value_parser = patience)]
    timeout: Duration,

    #[command(flatten)]
    output: FormatArgs,
}

fn patience(text: &str) -> Result<Duration, String> {
    let patience = parse_duration(text).map_err(|error| error.to_string())?;
    let allowed = Duration::from_secs(1)..=Duration::from_secs(300);
    if allowed.contains(&patience) { Ok(patience) } else { Err("from 1s to 5m".to_owned()) }
}

/// What is asked; at most one of these.
#[derive(Args)]
#[group(multiple = false)]
struct Flags {
    /// Asks whether the node can serve requests now; it is what is asked without a flag
    #[arg(long)]
    ready: bool,

    /// Asks whether the process answers at all, even if it waits for others
    #[arg(long)]
    live: bool,

    /// Asks whether the cluster can take writes
    #[arg(long)]
    cluster: bool,
}

impl Flags {
    fn check(&self) -> Check {
        let given = [(self.ready, Check::Ready), (self.live, Check::Live), (self.cluster, Check::Cluster)];
        given.into_iter().find(|(given, _)| *given).map_or(Check::Ready, |(_, check)| check)
    }
}

/// Why a node is not known to be healthy.
#[derive(Debug, thiserror::Error)]
pub(crate) enum HealthError {
    #[error("{0}")]
    Usage(String),
    #[error("{address} is not healthy: {reasons}")]
    Failing { address: String, reasons: String },
    #[error("no console answers at {address}: {why}")]
    Unreachable { address: String, why: String },
}

impl HealthError {
    pub(crate) fn exit_code(&self) -> ExitCode {
        ExitCode::from(match self {
            HealthError::Failing { .. } => 1,
            HealthError::Usage(_) | HealthError::Unreachable { .. } => 2,
        })
    }
}

/// Asks, and returns what to print.
pub(crate) async fn run(ask: Ask) -> Result<String, HealthError> {
    let check = ask.check.check();
    let reached = ConsoleReached::load(probes_address(ask.address), ask.config.as_deref());
    let ConsoleReached { address, https } = reached.map_err(|error| HealthError::Usage(error.to_string()))?;
    let tls = https.then(|| ClientTls::trusting(ask.ca_file.as_deref(), &OsDisk)).transpose();
    let tls = tls.map_err(|error| HealthError::Usage(error.to_string()))?;
    let tls = tls.map(|tls| tls.configured_by("--ca-file"));
    let patience = ask.timeout;
    let unreachable = |why: String| HealthError::Unreachable { address: address.clone(), why };
    let endpoint = Endpoint::parse(&format!("{}://{address}", if https { "https" } else { "http" }));
    let endpoint = endpoint.map_err(|error| unreachable(error.to_string()))?;
    // A probe is about this node now, so it uses no proxy and is not retried.
    let client = Client::new(endpoint, tls, Proxies::default()).with_policy(Policy::once(patience * 2));
    let request = Request::new(Method::GET, check.path()).reply_limit(ANSWER_BYTES_MAX);
    let answer = timeout(patience, client.exchange(request)).await;
    let answer = answer.map_err(|_| unreachable(format!("not within {} s", patience.as_secs_f64())))?;
    let answer = answer.map_err(|error| match error {
        Error::Unreachable { reason, .. } => unreachable(reason),
        error => unreachable(error.to_string()),
    })?;
    let (status, body) = (answer.status(), answer.into_body());
    let report: HealthReport = serde_json::from_slice(&body)
        .map_err(|_| unreachable(format!("what answers there with {status} is something else")))?;
    let mut document = json!(report);
    document["address"] = address.as_str().into();
    let output = |text: String| Report::new(text, &document).output(ask.output.format());
    if (report.status, status) != (HealthStatus::Ok, StatusCode::OK) {
        let _ = terminal::answer(&output(String::new()));
        return Err(HealthError::Failing { address, reasons: report.reasons.join("; ") });
    }
    let remarks = report.remarks.into_iter();
    Ok(output(remarks.fold(format!("{address} is healthy\n"), |told, remark| told + &remark + "\n")))
}

/// In a node's own environment, the address of its console stands for that of its probes, which may be another.
fn probes_address(given: Option<String>) -> Option<String> {
    let is_own = given == std::env::var("ESKER_CONSOLE_ADDRESS").ok();
    std::env::var("ESKER_METRICS_ADDRESS").ok().filter(|_| is_own).or(given)
}
