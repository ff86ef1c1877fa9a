//! Sends spans to a collector, by OTLP over gRPC, in batches.
//!
//! Spans wait in a bounded queue for a thread that sends them. If the collector is down or slow they are lost, and
//! counted: neither a request nor the node's end waits for more than [`FLUSH_TIMEOUT`].

use crate::settings::{Collector, Settings};
use esker_metric::label_of;
use esker_node::proposals::host_of;
use opentelemetry::trace::TracerProvider as _;
use opentelemetry::{Context, KeyValue};
use opentelemetry_otlp::{ExporterBuildError, RetryPolicy, WithExportConfig as _, WithTonicConfig as _};
use opentelemetry_sdk::Resource;
use opentelemetry_sdk::error::OTelSdkResult;
use opentelemetry_sdk::trace::{
    BatchConfigBuilder, BatchSpanProcessor, Sampler, SdkTracer, SdkTracerProvider, Span, SpanData,
    SpanExporter, SpanProcessor,
};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::time::Duration;

/// Spans that wait to be sent. One has about a kilobyte.
const WAITING_MAX: usize = 8192;
/// Spans of one call.
const BATCH_MAX: usize = 512;
/// Spans are sent at least so often.
const INTERVAL: Duration = Duration::from_secs(1);
/// How long the collector may take for a batch.
const SEND_TIMEOUT: Duration = Duration::from_secs(5);
/// How long the last spans may hold up the end of the process.
const FLUSH_TIMEOUT: Duration = Duration::from_secs(1);

esker_metric::catalogue! {
    /// What a process tells of its spans.
    pub(super) const METRICS;

    SPANS_TOTAL = counter("esker_trace_spans_total",
        "Spans for the OpenTelemetry collector: sent, or lost because it was down or too slow")
        .by(&[label_of("result", &["sent", "lost"])]);
}

fn count(result: &'static str, spans: usize) {
    metrics::counter!(SPANS_TOTAL, "result" => result).increment(spans as u64);
}

/// The way of spans to their collector.
#[derive(Debug)]
pub(crate) struct Export {
    provider: SdkTracerProvider,
}

impl Export {
    /// Begins to send, on the current runtime. The collector need not be there yet.
    pub(super) fn start(settings: &Settings, collector: &Collector) -> Result<Export, ExporterBuildError> {
        let exporter = opentelemetry_otlp::SpanExporter::builder()
            .with_tonic()
            .with_endpoint(&collector.endpoint)
            .with_timeout(SEND_TIMEOUT)
            .with_retry_policy(RetryPolicy::disabled())
            .build()?;
        let waiting = Arc::new(AtomicUsize::new(0));
        let exporter = Counted { exporter, waiting: Arc::clone(&waiting), failing: AtomicBool::new(false) };
        let batches = BatchConfigBuilder::default()
            .with_max_queue_size(WAITING_MAX)
            .with_max_export_batch_size(BATCH_MAX)
            .with_scheduled_delay(INTERVAL)
            .build();
        let batches = BatchSpanProcessor::builder(exporter).with_batch_config(batches).build();
        let ratio = Sampler::TraceIdRatioBased(collector.ratio);
        let provider = SdkTracerProvider::builder()
            .with_resource(resource(settings))
            .with_sampler(Sampler::ParentBased(Box::new(ratio)))
            .with_span_processor(Bounded { batches, waiting })
            .build();
        Ok(Export { provider })
    }

    pub(super) fn tracer(&self) -> SdkTracer {
        self.provider.tracer("esker")
    }

    /// Sends what waits, within a bounded time. The runtime must still be there.
    pub(crate) fn end(self) {
        if let Err(error) = self.provider.shutdown_with_timeout(FLUSH_TIMEOUT) {
            tracing::info!(%error, "the last spans may be lost");
        }
    }
}

/// The node, as it tells collectors who it is.
fn resource(settings: &Settings) -> Resource {
    let host = host_of(&settings.node.cluster);
    let instance = match &settings.node.cluster.endpoint {
        Some(endpoint) => endpoint.address.clone(),
        None => format!("{host}/{}", settings.address),
    };
    let attributes = [
        KeyValue::new("service.version", env!("CARGO_PKG_VERSION")),
        KeyValue::new("service.instance.id", instance),
        KeyValue::new("host.name", host),
    ];
    Resource::builder().with_service_name("esker").with_attributes(attributes).build()
}

/// Lets no more spans wait than there is room for. The queue behind would drop them, too, but tell nobody how many.
#[derive(Debug)]
struct Bounded {
    batches: BatchSpanProcessor,
    waiting: Arc<AtomicUsize>,
}

impl SpanProcessor for Bounded {
    fn on_start(&self, _: &mut Span, _: &Context) {}

    fn on_end(&self, span: SpanData) {
        if self.waiting.fetch_add(1, Ordering::Relaxed) < WAITING_MAX {
            self.batches.on_end(span);
        } else {
            self.waiting.fetch_sub(1, Ordering::Relaxed);
            count("lost", 1);
        }
    }

    fn force_flush(&self) -> OTelSdkResult {
        self.batches.force_flush()
    }

    fn shutdown_with_timeout(&self, timeout: Duration) -> OTelSdkResult {
        self.batches.shutdown_with_timeout(timeout)
    }

    fn set_resource(&mut self, resource: &Resource) {
        self.batches.set_resource(resource);
    }
}

/// Counts what became of the spans that it sends.
#[derive(Debug)]
struct Counted<E> {
    exporter: E,
    waiting: Arc<AtomicUsize>,
    /// Whether the last batch was lost, so that only the first one is told.
    failing: AtomicBool,
}

impl<E: SpanExporter> SpanExporter for Counted<E> {
    async fn export(&self, batch: Vec<SpanData>) -> OTelSdkResult {
        let spans = batch.len();
        self.waiting.fetch_sub(spans, Ordering::Relaxed);
        let sent = self.exporter.export(batch).await;
        count(if sent.is_ok() { "sent" } else { "lost" }, spans);
        match (&sent, self.failing.swap(sent.is_err(), Ordering::Relaxed)) {
            (Err(error), false) => tracing::warn!(%error, "the collector takes no spans: they are lost"),
            (Ok(()), true) => tracing::info!("the collector takes spans again"),
            _ => {}
        }
        sent
    }

    fn shutdown_with_timeout(&self, timeout: Duration) -> OTelSdkResult {
        self.exporter.shutdown_with_timeout(timeout)
    }

    fn force_flush(&self) -> OTelSdkResult {
        self.exporter.force_flush()
    }

    fn set_resource(&mut self, resource: &Resource) {
        self.exporter.set_resource(resource);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::settings::SettingsSource;
    use opentelemetry::trace::{Span as _, Tracer as _};
    use tokio::net::TcpListener;
    use tokio::sync::oneshot;

    /// Sends spans to an address that says nothing, more than may wait; returns what was counted of them.
    async fn lost_to(collector: Collector) -> String {
        let settings = Settings::complete_from(SettingsSource::default()).expect("nothing is needed");
        let recorder = metrics_exporter_prometheus::PrometheusBuilder::new().build_recorder();
        let handle = recorder.handle();
        let (done, ended) = oneshot::channel();
        let runtime = tokio::runtime::Handle::current();
        // As the process does it: a thread of its own makes the spans, and awaits the end.
        std::thread::spawn(move || {
            let _on_runtime = runtime.enter();
            let export = Export::start(&settings, &collector).expect("a good endpoint");
            metrics::with_local_recorder(&recorder, || {
                let tracer = export.tracer();
                (0..3 * WAITING_MAX).for_each(|_| tracer.start("span").end());
            });
            export.end();
            done.send(())
        });
        ended.await.expect("it ends");
        handle.render()
    }

    #[tokio::test]
    async fn a_collector_that_hangs_holds_up_nobody_and_what_it_misses_is_counted() {
        // Connections are made, and nobody takes them.
        let silent = TcpListener::bind("127.0.0.1:0").await.expect("there is a port");
        let endpoint = format!("http://{}", silent.local_addr().expect("it is bound"));
        let counted = lost_to(Collector { endpoint: endpoint.clone(), ratio: 1.0 }).await;
        let lost =
            counted.lines().find_map(|line| line.strip_prefix("esker_trace_spans_total{result=\"lost\"} "));
        let lost = lost.and_then(|lost| lost.parse::<usize>().ok()).unwrap_or_default();
        // The thread that sends has taken some batches out of the queue.
        assert!((WAITING_MAX..=2 * WAITING_MAX).contains(&lost), "{counted}");
        let unwanted = lost_to(Collector { endpoint, ratio: 0.0 }).await;
        assert!(!unwanted.contains("lost"), "{unwanted}");
    }
}
