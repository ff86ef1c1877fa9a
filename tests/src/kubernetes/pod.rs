//! What a machine of Kubernetes does with a pod: its container gets the pod's arguments, variables, volumes, user and limits.

use super::api::certificates;
use crate::compose::{Container, docker_ok};
use serde_json::Value;
use std::collections::BTreeMap;
use std::fs::{self, Permissions};
use std::os::unix::fs::{PermissionsExt as _, chown};
use std::path::{Path, PathBuf};

const ACCOUNT: &str = "/var/run/secrets/kubernetes.io/serviceaccount";
const ROOT: u32 = 0;

/// Objects that pods name: Secrets and ConfigMaps, with their texts.
pub(super) type Texts = BTreeMap<String, BTreeMap<String, String>>;

/// Where pods run.
pub(super) struct Machine {
    pub(super) network: String,
    /// The host's address in that network.
    pub(super) gateway: String,
    /// The port of the API server at that address.
    pub(super) api_port: u16,
    /// What is kept here outlives the pods: claims by their names, Secrets, service accounts.
    pub(super) folder: PathBuf,
    pub(super) secrets: Texts,
    pub(super) config_maps: Texts,
}

/// A pod that is to run.
pub(super) struct Pod<'a> {
    pub(super) name: String,
    pub(super) spec: &'a Value,
    /// Its number in its set.
    pub(super) ordinal: u32,
    /// The names under which others find it.
    pub(super) aliases: Vec<String>,
    /// The names of the set's templates for claims.
    pub(super) claims: Vec<String>,
}

impl Machine {
    /// Starts a pod with one container.
    #[track_caller]
    pub(super) fn start(&self, pod: &Pod<'_>) -> Container {
        let container = &pod.spec["containers"][0];
        let mut args = vec!["run".to_owned(), "--detach".to_owned()];
        let mut add = |option: &str, value: String| args.extend([option.to_owned(), value]);
        add("--network", self.network.clone());
        add("--hostname", pod.name.clone());
        pod.aliases.iter().for_each(|alias| add("--network-alias", alias.clone()));
        for (name, value) in self.variables(pod, container) {
            add("--env", format!("{name}={value}"));
        }
        for mount in list(&container["volumeMounts"]) {
            let source = self.volume(pod, text(&mount["name"]));
            let mode = if mount["readOnly"] == true { ":ro" } else { "" };
            add("--volume", format!("{}:{}{mode}", source.display(), text(&mount["mountPath"])));
        }
        if pod.spec["serviceAccountName"].is_string() {
            add("--env", "KUBERNETES_SERVICE_HOST=localhost".to_owned());
            add("--env", format!("KUBERNETES_SERVICE_PORT={}", self.api_port));
            add("--volume", format!("{}:{ACCOUNT}:ro", self.account().display()));
            // The API server's certificate is for this name.
            add("--volume", format!("{}:/etc/hosts:ro", self.hosts().display()));
        }
        args.extend(security(&pod.spec["securityContext"], &container["securityContext"]));
        args.push(text(&container["image"]).to_owned());
        args.extend(list(&container["args"]).map(|arg| text(arg).to_owned()));
        let args: Vec<&str> = args.iter().map(String::as_str).collect();
        Container { id: docker_ok(&args) }
    }

    fn variables(&self, pod: &Pod<'_>, container: &Value) -> Vec<(String, String)> {
        let mut variables: Vec<(String, String)> = Vec::new();
        for variable in list(&container["env"]) {
            let from = &variable["valueFrom"];
            let map = &from["configMapKeyRef"];
            if map["optional"] == true && !self.config_maps.contains_key(text(&map["name"])) {
                continue;
            }
            let of = |texts: &Texts, source: &Value| {
                let (name, key) = (text(&source["name"]), text(&source["key"]));
                let found = texts.get(name).and_then(|texts| texts.get(key));
                found.unwrap_or_else(|| panic!("there is no {key} in {name}")).clone()
            };
            let value = if let Some(value) = variable["value"].as_str() {
                let earlier = variables.iter();
                earlier.fold(value.to_owned(), |value, (name, known)| {
                    value.replace(&format!("$({name})"), known)
                })
            } else if from["secretKeyRef"].is_object() {
                of(&self.secrets, &from["secretKeyRef"])
            } else if from["configMapKeyRef"].is_object() {
                of(&self.config_maps, &from["configMapKeyRef"])
            } else {
                match text(&from["fieldRef"]["fieldPath"]) {
                    "metadata.name" => pod.name.clone(),
                    "spec.nodeName" => format!("machine-{}", pod.ordinal),
                    "metadata.labels['topology.kubernetes.io/zone']" => format!("zone-{}", pod.ordinal % 3),
                    other => panic!("pods have no field {other}"),
                }
            };
            variables.push((text(&variable["name"]).to_owned(), value));
        }
        variables
    }

    /// The folder behind a volume, which belongs to the pod's group as Kubernetes leaves it.
    fn volume(&self, pod: &Pod<'_>, name: &str) -> PathBuf {
        let group = pod.spec["securityContext"]["fsGroup"].as_u64().and_then(|id| u32::try_from(id).ok());
        let group = group.expect("the pod has a group for its files");
        if pod.claims.iter().any(|claim| claim == name) {
            let folder = self.folder.join("claims").join(format!("{name}-{}", pod.name));
            if !folder.exists() {
                make(&folder, group, 0o2775);
            }
            return folder;
        }
        let volume = list(&pod.spec["volumes"]).find(|volume| text(&volume["name"]) == name);
        let secret = &volume.unwrap_or_else(|| panic!("there is no volume {name}"))["secret"];
        let folder = self.folder.join("secrets").join(text(&secret["secretName"]));
        make(&folder, group, 0o2775);
        let mode = secret["defaultMode"].as_u64().and_then(|mode| u32::try_from(mode).ok()).unwrap_or(0o644);
        for (key, value) in &self.secrets[text(&secret["secretName"])] {
            write(&folder.join(key), value, group, mode);
        }
        folder
    }

    fn account(&self) -> PathBuf {
        let folder = self.folder.join("account");
        make(&folder, ROOT, 0o755);
        let authority = fs::read_to_string(certificates().join("authority.pem")).expect("it is there");
        for (name, value) in [("token", "token-of-the-job"), ("namespace", "default"), ("ca.crt", &authority)]
        {
            write(&folder.join(name), value, ROOT, 0o644);
        }
        folder
    }

    fn hosts(&self) -> PathBuf {
        let file = self.folder.join("hosts");
        write(&file, &format!("{} localhost\n", self.gateway), ROOT, 0o644);
        file
    }
}

/// Docker's options for what a pod and its container are allowed.
fn security(pod: &Value, container: &Value) -> Vec<String> {
    let number = |name: &str| pod[name].as_u64().unwrap_or_else(|| panic!("no {name} in {pod}"));
    let mut options = vec![
        "--user".to_owned(),
        format!("{}:{}", number("runAsUser"), number("runAsGroup")),
        "--group-add".to_owned(),
        number("fsGroup").to_string(),
    ];
    if container["readOnlyRootFilesystem"] == true {
        options.push("--read-only".to_owned());
    }
    if container["allowPrivilegeEscalation"] == false {
        options.extend(["--security-opt".to_owned(), "no-new-privileges".to_owned()]);
    }
    for capability in list(&container["capabilities"]["drop"]) {
        options.extend(["--cap-drop".to_owned(), text(capability).to_owned()]);
    }
    options
}

pub(super) fn list(value: &Value) -> impl Iterator<Item = &Value> {
    value.as_array().into_iter().flatten()
}

#[track_caller]
pub(super) fn text(value: &Value) -> &str {
    value.as_str().unwrap_or_else(|| panic!("{value} is no text"))
}

fn make(folder: &Path, group: u32, mode: u32) {
    fs::create_dir_all(folder).expect("the folder is ours");
    own(folder, group, mode);
}

fn write(file: &Path, text: &str, group: u32, mode: u32) {
    fs::write(file, text).expect("the folder is ours");
    own(file, group, mode);
}

fn own(path: &Path, group: u32, mode: u32) {
    chown(path, Some(ROOT), Some(group)).expect("these tests are root's, as Docker is");
    fs::set_permissions(path, Permissions::from_mode(mode)).expect("it is ours");
}
