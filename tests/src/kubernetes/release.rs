//! A release of the chart, and what Helm and Kubernetes do with it: hooks, the StatefulSet's pods in their order, the service.

use super::api::Api;
use super::chart::{Chart, Manifests};
use super::pod::{Machine, Pod, Texts, list, text};
use crate::balancer::Balancer;
use crate::compose::{Container, PATIENCE, Published, docker, docker_ok, esker_image};
use crate::http::try_exchange;
use crate::server::{ACCESS_KEY, SECRET_KEY, scratch_dir};
use crate::serves::Serves;
use crate::wait::eventually;
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;
use tempfile::TempDir;

const NAME: &str = "esker";
const CLAIMS: &str = "/api/v1/namespaces/default/persistentvolumeclaims";
const CONFIG_MAPS: &str = "/api/v1/namespaces/default/configmaps";
const SETS: &str = "/apis/apps/v1/namespaces/default/statefulsets";
const SECRETS: &str = "/api/v1/namespaces/default/secrets";
/// How long a probe may take.
const PROBE: Duration = Duration::from_secs(5);

/// Whether there is a Secret before the release.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Keys {
    /// One with the tests' root keys.
    Given,
    /// None: the release makes one.
    Missing,
}

/// An installed release. Dropping it removes its containers, its network and its volumes.
pub struct Release {
    manifests: Manifests,
    machine: Machine,
    api: Api,
    pods: Vec<Container>,
    service: Balancer,
    _folder: TempDir,
}

impl Release {
    /// Installs the chart with these values, and awaits that all nodes are ready.
    pub async fn install(keys: Keys, values: &[&str]) -> Release {
        static NEXT: AtomicU32 = AtomicU32::new(0);
        let network = format!("eskerpods{}n{}", std::process::id(), NEXT.fetch_add(1, Ordering::Relaxed));
        docker_ok(&["network", "create", &network]);
        let gateway = "{{(index .IPAM.Config 0).Gateway}}";
        let gateway = docker_ok(&["network", "inspect", "--format", gateway, &network]);
        let api = Api::start(&gateway);
        let folder = scratch_dir();
        let manifests = chart(values).render();
        let mut release = Release {
            machine: Machine {
                network,
                gateway,
                api_port: api.port,
                folder: folder.path().to_owned(),
                secrets: Texts::new(),
                config_maps: config_maps(&manifests),
            },
            manifests,
            api,
            pods: Vec::new(),
            service: Balancer::start(&[] as &[Published]).await,
            _folder: folder,
        };
        if keys == Keys::Given {
            let secret = [
                ("cluster-secret", "0123456789abcdef0123456789abcdef"),
                ("root-access-key", ACCESS_KEY),
                ("root-secret-key", SECRET_KEY),
            ];
            let secret = secret.map(|(key, value)| (key.to_owned(), value.to_owned()));
            release.machine.secrets.insert(NAME.to_owned(), BTreeMap::from(secret));
            release.api.store(&format!("{SECRETS}/{NAME}"), &Value::Null);
        }
        release.run_hooks("pre-install").unwrap_or_else(|why| panic!("{why}"));
        let recorder = release.start_recorder();
        release.apply();
        release.api.await_event("created", &format!("{CONFIG_MAPS}/{NAME}-store"));
        assert_eq!(recorder.inspect()["State"]["Running"], true, "{}", recorder.logs());
        // The API server applies one Role at a time, so the recorder can't run beside later hooks.
        docker_ok(&["rm", "--force", &recorder.id]);
        release.load_created();
        release
    }

    /// Starts the pod that records the store before its Role applies and before there is any node. It has to outlast both.
    fn start_recorder(&mut self) -> Container {
        let (name, set) = (format!("{NAME}-record-store"), format!("{SETS}/{NAME}"));
        let pod = &self.manifests.get("Deployment", &name)["spec"]["template"]["spec"];
        self.api.allow(&Value::Array(Vec::new()));
        let recorder = self.start_pod(&name, pod);
        self.api.await_event("forbidden", &set);
        self.api.allow(&self.manifests.get("Role", text(&pod["serviceAccountName"]))["rules"]);
        self.api.await_event("missing", &set);
        recorder
    }

    /// Takes the owner from the store's ConfigMap, as `--cascade=orphan` does. Returns what the recorder makes of it.
    pub fn orphan_record(&mut self) -> Value {
        let path = format!("{CONFIG_MAPS}/{NAME}-store");
        self.api.store(&path, &json!({ "metadata": {}, "data": { "exists": "true" } }));
        let recorder = self.start_recorder();
        self.api.await_event("updated", &path);
        docker_ok(&["rm", "--force", &recorder.id]);
        self.api.events("updated").remove(0).1
    }

    /// Upgrades the release to other values, as `helm upgrade` does.
    ///
    /// # Errors
    /// A hook failed, and nothing was changed.
    pub fn upgrade(&mut self, values: &[&str]) -> Result<(), String> {
        self.change("pre-upgrade", values)
    }

    /// Returns to a revision that had these values, as `helm rollback` does: it runs that revision's hooks.
    ///
    /// # Errors
    /// A hook failed, and nothing was changed.
    pub fn roll_back(&mut self, values: &[&str]) -> Result<(), String> {
        self.change("pre-rollback", values)
    }

    fn change(&mut self, hook: &str, values: &[&str]) -> Result<(), String> {
        let former = std::mem::replace(&mut self.manifests, chart(values).render());
        if let Err(why) = self.run_hooks(hook) {
            self.manifests = former;
            return Err(why);
        }
        self.machine.config_maps.extend(config_maps(&self.manifests));
        self.apply();
        let template = |manifests: &Manifests| manifests.set()["spec"]["template"].clone();
        if template(&former) != template(&self.manifests) {
            let old = self.pods.len().min(replicas(&former));
            (0..old).rev().for_each(|ordinal| self.replace(ordinal));
        }
        Ok(())
    }

    /// Runs the release's test, as `helm test` does.
    ///
    /// # Errors
    /// What it said, if it failed.
    pub fn test(&self) -> Result<String, String> {
        let pod = self.manifests.of_kind("Pod").next().expect("the chart has a test");
        self.run_to_its_end(text(&pod["metadata"]["name"]), &pod["spec"])
    }

    /// The Secret's texts by their keys.
    #[track_caller]
    pub fn secret(&self) -> &BTreeMap<String, String> {
        &self.machine.secrets[NAME]
    }

    /// The container of a pod.
    pub fn pod(&self, ordinal: usize) -> &Container {
        &self.pods[ordinal]
    }

    /// Kills the process of a pod, and starts it again, as a machine does with a process that ended.
    #[track_caller]
    pub fn crash(&mut self, ordinal: usize) {
        self.pods[ordinal].kill();
        self.pods[ordinal].start();
        self.publish(None);
    }

    /// Starts the only pod anew on empty volumes. Awaits nothing.
    #[track_caller]
    pub fn lose_volumes(&mut self) {
        docker_ok(&["rm", "--force", &self.pods[0].id]);
        std::fs::remove_dir_all(self.machine.folder.join("claims")).expect("they were the pod's");
        self.pods[0] = self.start(0);
    }

    /// Awaits that all nodes know of each other, and that nobody lacks anything.
    #[track_caller]
    pub fn await_whole(&self) {
        self.pods.iter().for_each(|pod| pod.await_whole(self.pods.len()));
    }

    /// Brings the pods to the number that the set has.
    #[track_caller]
    fn apply(&mut self) {
        let wanted = replicas(&self.manifests);
        while self.pods.len() > wanted {
            self.remove_last();
        }
        // All at once: none becomes ready without the others.
        for ordinal in self.pods.len()..wanted {
            let pod = self.start(ordinal);
            self.pods.push(pod);
        }
        (0..wanted).for_each(|ordinal| self.await_ready(ordinal));
        let mut set = self.manifests.set().clone();
        set["status"]["readyReplicas"] = wanted.into();
        self.api.store(&format!("{SETS}/{NAME}"), &set);
        self.publish(None);
    }

    /// Makes a pod anew, on the same volumes.
    #[track_caller]
    fn replace(&mut self, ordinal: usize) {
        self.stop(ordinal);
        self.pods[ordinal] = self.start(ordinal);
        self.await_ready(ordinal);
        self.publish(None);
    }

    #[track_caller]
    fn start(&mut self, ordinal: usize) -> Container {
        let set = self.manifests.set();
        let (name, service) = (format!("{NAME}-{ordinal}"), text(&set["spec"]["serviceName"]).to_owned());
        let claims: Vec<String> = list(&set["spec"]["volumeClaimTemplates"])
            .map(|claim| text(&claim["metadata"]["name"]).to_owned())
            .collect();
        for claim in &claims {
            self.api.store(&format!("{CLAIMS}/{claim}-{name}"), &Value::Null);
        }
        let s3 = format!("{NAME}.default.svc");
        self.machine.start(&Pod {
            aliases: vec![format!("{name}.{service}"), service, s3],
            name,
            spec: &set["spec"]["template"]["spec"],
            ordinal: u32::try_from(ordinal).expect("few pods"),
            claims,
        })
    }

    /// Ends a pod as Kubernetes does: no new clients, the command before the stop, the signal.
    #[track_caller]
    fn stop(&self, ordinal: usize) {
        self.publish(Some(ordinal));
        let spec = &self.manifests.set()["spec"]["template"]["spec"];
        let pod = &self.pods[ordinal];
        let command = list(&spec["containers"][0]["lifecycle"]["preStop"]["exec"]["command"]).map(text);
        pod.exec(&command.collect::<Vec<&str>>()).success();
        let grace =
            spec["terminationGracePeriodSeconds"].as_u64().and_then(|grace| u32::try_from(grace).ok());
        assert_eq!(pod.stop(grace.expect("a number")), 0, "{}", pod.logs());
        docker_ok(&["rm", &pod.id]);
    }

    /// Takes the highest pod away, whose node left the cluster, and with it the volumes whose claims were deleted.
    #[track_caller]
    fn remove_last(&mut self) {
        let pod = self.pods.pop().expect("there are too many");
        self.publish(None);
        assert_eq!(pod.await_end(PATIENCE), 1, "a node that was removed ends: {}", pod.logs());
        docker_ok(&["rm", &pod.id]);
        let ordinal = self.pods.len();
        for (path, _) in self.api.events("deleted") {
            let claim = path.rsplit('/').next().unwrap_or_default();
            if claim.ends_with(&format!("-{NAME}-{ordinal}")) {
                let volume = self.machine.folder.join("claims").join(claim);
                std::fs::remove_dir_all(volume).expect("it was the pod's");
            }
        }
    }

    /// Tells the service which pods there are, but for one that is to stop.
    #[track_caller]
    fn publish(&self, without: Option<usize>) {
        let others = self.pods.iter().enumerate().filter(|(ordinal, _)| Some(*ordinal) != without);
        let pods: Vec<Published> = others.map(|(_, pod)| self.published(pod)).collect();
        self.service.change(&pods);
    }

    #[track_caller]
    fn published(&self, pod: &Container) -> Published {
        Published::at(pod.address(&self.machine.network))
    }

    /// Awaits what the readiness probe asks for.
    #[track_caller]
    fn await_ready(&self, ordinal: usize) {
        let container = &self.manifests.set()["spec"]["template"]["spec"]["containers"][0];
        let path = text(&container["readinessProbe"]["httpGet"]["path"]);
        let request = format!("GET {path} HTTP/1.1\r\nhost: pod\r\nconnection: close\r\n\r\n");
        let pod = &self.pods[ordinal];
        let ready = eventually(&format!("pod {ordinal} is ready"), PATIENCE, || {
            if pod.inspect()["State"]["Running"] != true {
                return Err("it does not run".to_owned());
            }
            let answer = try_exchange(self.published(pod).console(), request.as_bytes(), PROBE);
            match answer.map_err(|error| error.to_string())? {
                answer if answer.status == 200 => Ok(()),
                answer => Err(answer.text()),
            }
        });
        ready.unwrap_or_else(|why| panic!("{why}\n{}", pod.logs()));
    }

    fn run_hooks(&mut self, hook: &str) -> Result<(), String> {
        for job in self.manifests.jobs(hook) {
            let name = text(&job["metadata"]["name"]);
            let pod = &job["spec"]["template"]["spec"];
            let role = self.manifests.get("Role", text(&pod["serviceAccountName"]));
            self.api.allow(&role["rules"]);
            self.run_to_its_end(name, pod)?;
        }
        self.load_created();
        Ok(())
    }

    /// Makes the Secrets and ConfigMaps that jobs and the recorder created available to pods.
    fn load_created(&mut self) {
        for (path, object) in self.api.events("created") {
            let name = path.rsplit('/').next().unwrap_or_default().to_owned();
            let (kind, field) = match path.starts_with(SECRETS) {
                true => (&mut self.machine.secrets, "stringData"),
                false => (&mut self.machine.config_maps, "data"),
            };
            kind.insert(name, serde_json::from_value(object[field].clone()).expect("texts by their keys"));
        }
    }

    fn start_pod(&self, name: &str, spec: &Value) -> Container {
        let pod = Pod { name: name.to_owned(), spec, ordinal: 0, aliases: Vec::new(), claims: Vec::new() };
        self.machine.start(&pod)
    }

    fn run_to_its_end(&self, name: &str, spec: &Value) -> Result<String, String> {
        let container = self.start_pod(name, spec);
        let code = container.await_end(PATIENCE);
        let logs = container.logs();
        docker_ok(&["rm", &container.id]);
        if code == 0 { Ok(logs) } else { Err(format!("{name} ended with {code}: {logs}")) }
    }
}

impl Serves for Release {
    fn s3(&self) -> SocketAddr {
        self.service.s3()
    }

    fn console(&self) -> SocketAddr {
        self.published(&self.pods[0]).console()
    }
}

impl Drop for Release {
    fn drop(&mut self) {
        let attached = format!("network={}", self.machine.network);
        let found = docker(&["ps", "--all", "--quiet", "--filter", &attached]).stdout;
        for id in found.split_whitespace() {
            docker(&["rm", "--force", "--volumes", id]);
        }
        docker(&["network", "rm", &self.machine.network]);
    }
}

/// The chart with the image under test.
fn chart(values: &[&str]) -> Chart {
    let image = esker_image();
    let (repository, tag) = image.rsplit_once(':').expect("the image has a tag");
    let image = [format!("image.repository={repository}"), format!("image.tag={tag}")];
    Chart::new(NAME).set_text(&image.each_ref().map(String::as_str)).set(values)
}

fn replicas(manifests: &Manifests) -> usize {
    let replicas = manifests.set()["spec"]["replicas"].as_u64();
    replicas.and_then(|count| usize::try_from(count).ok()).expect("a number")
}

fn config_maps(manifests: &Manifests) -> Texts {
    let texts = |map: &Value| serde_json::from_value(map["data"].clone()).expect("texts by their keys");
    let name = |map: &Value| text(&map["metadata"]["name"]).to_owned();
    manifests.of_kind("ConfigMap").map(|map| (name(map), texts(map))).collect()
}
