//! Sets up the log, the spans and the metrics of the process.

mod catalogue;
mod disks;
mod export;
mod process;

pub(crate) use catalogue::Metrics;
#[cfg(test)]
pub(crate) use catalogue::PARTS;
pub(crate) use export::Export;

use crate::settings::{LogFormat, Settings};
use esker_gateway::{ACCESS_LOG, AccessLog};
use esker_node::start_error::StartError;
use esker_rpc::trace::TARGET;
use metrics_exporter_prometheus::BuildError;
use opentelemetry_otlp::ExporterBuildError;
use tracing_subscriber::filter::{LevelFilter, Targets};
use tracing_subscriber::layer::{Layer as _, SubscriberExt as _};
use tracing_subscriber::util::{SubscriberInitExt as _, TryInitError};
use tracing_subscriber::{EnvFilter, filter};

/// Why there is no telemetry.
#[derive(Debug, thiserror::Error)]
pub(crate) enum TelemetryError {
    #[error("log: {0}")]
    Filter(#[from] filter::ParseError),
    #[error("otlp_endpoint: {0}")]
    Export(#[from] ExporterBuildError),
    #[error(transparent)]
    Log(#[from] TryInitError),
    #[error(transparent)]
    Metrics(#[from] BuildError),
}

impl From<TelemetryError> for StartError {
    fn from(error: TelemetryError) -> StartError {
        StartError::Telemetry(Box::new(error))
    }
}

/// Starts logging to standard error, so that standard output is only what the user asked for; and sending spans, on the
/// current runtime, if there is a collector for them.
pub(crate) fn start_log(settings: &Settings) -> Result<Option<Export>, TelemetryError> {
    let export =
        settings.collector.as_ref().map(|collector| Export::start(settings, collector)).transpose()?;
    let log = tracing_subscriber::fmt::layer().with_writer(std::io::stderr).with_target(true);
    let log = match settings.log_format {
        LogFormat::Text => log.with_ansi(false).boxed(),
        LogFormat::Json => log.json().flatten_event(true).boxed(),
    };
    // Whatever else the log says, its lines name their request.
    let traces = if export.is_some() { LevelFilter::TRACE } else { LevelFilter::ERROR };
    let mut filter = EnvFilter::try_new(&settings.log)?.add_directive(format!("{TARGET}={traces}").parse()?);
    if settings.access_log == AccessLog::On {
        filter = filter.add_directive(format!("{ACCESS_LOG}=info").parse()?);
    }
    let spans = export.as_ref().map(|export| {
        let spans = tracing_opentelemetry::layer().with_tracer(export.tracer());
        let spans = spans.with_location(false).with_threads(false).with_target(false);
        // Otherwise what a task does would belong to whatever its thread did last.
        let spans = spans.with_tracked_inactivity(false).with_context_activation(false);
        spans.with_filter(Targets::new().with_target(TARGET, LevelFilter::TRACE))
    });
    tracing_subscriber::registry().with(filter).with(log).with(spans).try_init()?;
    settings.remarks.iter().for_each(|remark| tracing::warn!("{remark}"));
    Ok(export)
}

/// Starts to count.
pub(crate) fn start_metrics(settings: &Settings) -> Result<Metrics, TelemetryError> {
    Ok(Metrics::start(settings)?)
}
