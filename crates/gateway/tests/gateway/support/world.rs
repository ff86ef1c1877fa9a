//! A running gateway and everything around it.

use super::client::{ACCESS_KEY, Connection, RequestBuilder, SECRET_KEY};
use super::source::FakeSource;
use super::{FakeMetadata, FakeStorage};
use async_trait::async_trait;
use esker_env::{Clock, Load, ManualClock, OsRandom};
use esker_gateway::{
    AuditSink, Components, Gateway, GatewayFindings, Health, Listeners, LocalClient, Probe, RootCredentials,
    SecretKey, Settings,
};
use esker_iam::IdentityKey;
use esker_jobs::{Jobs, NetworkSinks, UserJobComponents};
use esker_objects::Objects;
use esker_objects::jobs::{JobRemoval, RemovalLog};
use esker_rpc::ControlError;
use esker_rpc::testing::ScriptedControl;
use esker_s3::checksum::{ChecksumState, to_text};
use esker_types::{ChecksumAlgorithm, FormatLevel, Timestamp};
use std::net::SocketAddr;
use std::sync::{Arc, Mutex};
use std::time::Duration;
use tokio::net::TcpListener;
use tokio::sync::watch;
use tokio::task::JoinHandle;
use tokio_util::sync::CancellationToken;

/// 2026-01-02T03:04:05.678Z
pub const NOW: Timestamp = Timestamp(1_767_323_045_678_000);

/// The answer to everything that the gateway passes on to its node.
const NO_NODE: &str = "this gateway has no node";

struct FixedProbe;

#[async_trait]
impl Probe for FixedProbe {
    async fn ready(&self) -> Health {
        Health::Ok
    }

    async fn cluster(&self) -> Health {
        Health::of(vec!["no leader".to_owned(), "data has no places yet".to_owned()])
    }

    async fn metrics(&self) -> String {
        "esker_up 1\n".to_owned()
    }
}

/// The audit log's lines about requests.
#[derive(Default)]
pub struct Audit(pub watch::Sender<Vec<String>>);

impl AuditSink for Audit {
    fn write(&self, line: String) {
        self.0.send_modify(|lines| lines.push(line));
    }
}

/// The audit log's lines about removals by jobs: the key, and whether the line names an error.
#[derive(Default)]
pub struct Removals(Mutex<Vec<(String, bool)>>);

impl Removals {
    /// The lines since the last call.
    pub fn take(&self) -> Vec<(String, bool)> {
        std::mem::take(&mut *self.0.lock().unwrap())
    }
}

impl RemovalLog for Removals {
    fn write_removal(&self, removal: &JobRemoval<'_>) {
        self.0.lock().unwrap().push((removal.key.to_string(), removal.error.is_some()));
    }
}

pub struct World {
    pub metadata: Arc<FakeMetadata>,
    pub storage: Arc<FakeStorage>,
    pub source: FakeSource,
    pub removals: Arc<Removals>,
    pub audit: Arc<Audit>,
    pub findings: Arc<GatewayFindings>,
    pub objects: Arc<Objects>,
    pub local: LocalClient,
    pub clock: Arc<ManualClock>,
    pub address: SocketAddr,
    pub console: SocketAddr,
    pub shutdown: CancellationToken,
    pub running: JoinHandle<()>,
}

impl World {
    pub async fn start() -> World {
        World::with(FakeStorage::new(), |_| {}).await
    }

    /// An empty store at the newest format level.
    pub async fn newest() -> World {
        let world = World::start().await;
        world.metadata.raise_level();
        world
    }

    /// A store at the first format level with a [bucket](World::bucket) named `bucket`.
    pub async fn with_bucket(versioning: Option<&str>) -> World {
        let world = World::start().await;
        world.bucket("bucket", versioning).await;
        world
    }

    /// The same at a later level.
    pub async fn with_bucket_at(level: FormatLevel, versioning: Option<&str>) -> World {
        let world = World::start().await;
        world.metadata.raise_level_to(level);
        world.bucket("bucket", versioning).await;
        world
    }

    pub async fn with(storage: Arc<FakeStorage>, change: impl FnOnce(&mut Settings)) -> World {
        let clock = Arc::new(ManualClock::new(NOW));
        let metadata = FakeMetadata::new(Arc::clone(&clock) as Arc<dyn Clock>);
        World::around(metadata, storage, clock, change).await
    }

    /// A store whose clock shows the real time, by which jobs sign their requests.
    pub async fn start_now() -> World {
        let clock = Arc::new(ManualClock::new(esker_env::SystemClock::new().now()));
        let metadata = FakeMetadata::new(Arc::clone(&clock) as Arc<dyn Clock>);
        World::around(metadata, FakeStorage::new(), clock, |_| {}).await
    }

    /// Another gateway of the same cluster.
    pub async fn second(&self) -> World {
        let (metadata, storage) = (Arc::clone(&self.metadata), Arc::clone(&self.storage));
        World::around(metadata, storage, Arc::clone(&self.clock), |_| {}).await
    }

    async fn around(
        metadata: Arc<FakeMetadata>,
        storage: Arc<FakeStorage>,
        clock: Arc<ManualClock>,
        change: impl FnOnce(&mut Settings),
    ) -> World {
        let mut settings = Settings::default();
        change(&mut settings);
        let s3 = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let console = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let (address, console_address) = (s3.local_addr().unwrap(), console.local_addr().unwrap());
        let (findings, audit) = (Arc::<GatewayFindings>::default(), Arc::<Audit>::default());
        let components = Components {
            metadata: Arc::clone(&metadata) as _,
            storage: Arc::clone(&storage) as _,
            credentials: Arc::new(RootCredentials::new(ACCESS_KEY, SecretKey::new(SECRET_KEY))),
            identity_keys: Arc::new(Arc::new(IdentityKey::new([7; 32]))),
            audit: Some(Arc::clone(&audit) as _),
            clock: Arc::clone(&clock) as _,
            random: Arc::new(OsRandom),
            probe: Arc::new(FixedProbe),
            control: Some(Arc::new(ScriptedControl::failing(&ControlError::Refused(NO_NODE.to_owned())))),
            client_requests: Arc::default(),
            live_trace: Arc::default(),
            findings: Arc::clone(&findings),
        };
        let shutdown = CancellationToken::new();
        let gateway = Gateway::new(components, settings);
        let (objects, local) = (gateway.objects(), gateway.local_client());
        let (source, removals) = (FakeSource::default(), Arc::new(Removals::default()));
        let components = UserJobComponents {
            objects: gateway.objects(),
            local: None,
            control: None,
            removal_log: Some(Arc::clone(&removals) as _),
            sources: Arc::new(source.clone()),
            sinks: Arc::new(NetworkSinks(Arc::clone(&objects.clock))),
            load: Load::default(),
            calendar: Default::default(),
        };
        gateway.serve_jobs(Arc::new(Jobs::new(&shutdown).start_for_users(components)));
        let listeners = Listeners { s3, console: Some(console), websites: None };
        let running = tokio::spawn(gateway.run(listeners, shutdown.clone()));
        World {
            metadata,
            storage,
            source,
            removals,
            audit,
            findings,
            objects,
            local,
            clock,
            address,
            console: console_address,
            shutdown,
            running,
        }
    }

    pub fn request(&self, method: &'static str, target: &str) -> RequestBuilder {
        RequestBuilder::new(self.address, self.clock.local_now(), method, target)
    }

    pub fn get(&self, target: &str) -> RequestBuilder {
        self.request("GET", target)
    }

    pub fn put(&self, target: &str, body: impl Into<Vec<u8>>) -> RequestBuilder {
        self.request("PUT", target).body(body)
    }

    /// A PUT of a configuration, with the digest that it needs.
    pub fn configure(&self, target: &str, body: impl Into<Vec<u8>>) -> RequestBuilder {
        self.checked("PUT", target, body)
    }

    /// A request with a digest of its body.
    pub fn checked(&self, method: &'static str, target: &str, body: impl Into<Vec<u8>>) -> RequestBuilder {
        let body = body.into();
        let checksum = to_text(&ChecksumState::of(ChecksumAlgorithm::Crc32, &body));
        self.request(method, target).body(body).header("x-amz-checksum-crc32", checksum)
    }

    pub async fn connect(&self) -> Connection {
        Connection::open(self.address).await
    }

    /// Creates a bucket, with versioning as named, if named.
    pub async fn bucket(&self, name: &str, versioning: Option<&str>) {
        self.put(&format!("/{name}"), "").send().await.expect(200);
        if let Some(status) = versioning {
            self.versioning(name, status).await;
        }
    }

    /// Begins a multipart upload in `bucket`, and returns its id.
    pub async fn begin_upload(&self, key: &str) -> String {
        let reply = self.request("POST", &format!("/bucket/{key}?uploads=")).send().await.expect(200);
        reply.element("UploadId").unwrap().to_owned()
    }

    pub async fn versioning(&self, bucket: &str, status: &str) {
        let body = format!("<VersioningConfiguration><Status>{status}</Status></VersioningConfiguration>");
        self.put(&format!("/{bucket}?versioning="), body).send().await.expect(200);
    }
}

/// Repeats a question about jobs until the answer is the wanted one, for at most a minute.
pub async fn ask_until<F: Future>(ask: impl Fn() -> F, is_wanted: impl Fn(&F::Output) -> bool) -> F::Output {
    let poll = async {
        loop {
            let answer = ask().await;
            if is_wanted(&answer) {
                return answer;
            }
            // sleep: clients learn of a job's end only by asking
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
    };
    tokio::time::timeout(Duration::from_secs(60), poll).await.unwrap()
}
