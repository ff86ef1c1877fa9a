//! What the Helm chart is rendered to, and what it refuses.

use e2e::kubernetes::{Chart, Manifests, lint, render_all};
use e2e::server::scratch_dir;
use serde_json::{Value, json};
use std::path::{Path, PathBuf};

fn deploy(path: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../deploy").join(path)
}

fn files(folder: &str, end: &str) -> Vec<PathBuf> {
    let entries = std::fs::read_dir(deploy(folder)).expect("the folder is in the repository");
    let paths = entries.map(|entry| entry.expect("an entry").path());
    let mut files: Vec<PathBuf> = paths.filter(|path| path.to_string_lossy().ends_with(end)).collect();
    files.sort();
    files
}

#[test]
fn kubernetes_accepts_what_all_kinds_of_values_are_rendered_to() {
    lint().success();
    let values = files("helm/esker/ci", "-values.yaml");
    let charts = values.iter().map(|file| Chart::new("photos").values(file));
    let charts: Vec<Chart> = charts.chain([Chart::new("photos")]).collect();
    assert!(charts.len() > 12, "{values:?}");
    for manifests in render_all(&charts) {
        assert_eq!(manifests.of_kind("Secret").count(), 0, "a template would make another one each time");
        services_reach_nodes_alone(&manifests);
        for pod in other_pods(&manifests) {
            let requests = &pod["spec"]["containers"][0]["resources"]["requests"];
            assert!(requests["cpu"].is_string() && requests["memory"].is_string(), "a quota refuses {pod:#}");
        }
    }
}

/// The pods of jobs, backups, tests and the recorder.
fn other_pods(manifests: &Manifests) -> impl Iterator<Item = &Value> {
    let jobs =
        manifests.of_kind("Job").chain(manifests.of_kind("CronJob").map(|cron| &cron["spec"]["jobTemplate"]));
    let owners = jobs.chain(manifests.of_kind("Deployment"));
    owners.map(|owner| &owner["spec"]["template"]).chain(manifests.of_kind("Pod"))
}

/// The names in a list of variables, volumes or mounts.
fn names(list: &Value) -> Vec<&str> {
    list.as_array().into_iter().flatten().filter_map(|entry| entry["name"].as_str()).collect()
}

#[test]
fn behind_an_ingress_the_console_knows_its_proxy_and_the_address_of_s3() {
    let rendered = render_all(&[Chart::new("esker").values(&deploy("helm/esker/ci/ingress-values.yaml"))]);
    let env = &rendered[0].get("StatefulSet", "esker")["spec"]["template"]["spec"]["containers"][0]["env"];
    for (name, value) in
        [("ESKER_PUBLIC_URL", "https://s3.example.com"), ("ESKER_TRUSTED_PROXIES", "10.244.0.0/16")]
    {
        assert!(
            env.as_array().is_some_and(|env| env.contains(&json!({ "name": name, "value": value }))),
            "{env:#}"
        );
    }
}

// enterprise 2
#[test]
fn pods_log_in_to_the_key_service_with_their_own_account_or_with_a_secret() {
    let chart = || Chart::new("esker").values(&deploy("helm/esker/ci/key-service-values.yaml"));
    let rendered =
        render_all(&[chart(), chart().set(&["keyService.login=approle:a", "keyService.secret=id"])]);
    let [own, given] = [0, 1].map(|at| &rendered[at].get("StatefulSet", "esker")["spec"]["template"]["spec"]);
    assert_eq!(own["serviceAccountName"], rendered[0].get("ServiceAccount", "esker")["metadata"]["name"]);
    assert!(given["serviceAccountName"].is_null());
    let secret_of = |pod: &Value| pod["volumes"][0]["projected"]["sources"][0].clone();
    assert_eq!(secret_of(own), json!({ "serviceAccountToken": { "path": "secret", "audience": "vault" } }));
    assert_eq!(secret_of(given)["secret"]["name"], "id");
    let env = own["containers"][0]["env"].as_array().expect("variables");
    for (name, value) in [
        ("ESKER_KEY_SERVICE", "https://vault.example:8200"),
        ("ESKER_KEY_SERVICE_LOGIN", "kubernetes:esker"),
        ("ESKER_KEY_SERVICE_SECRET_FILE", "/etc/esker/key-service/secret"),
        ("ESKER_KEY_SERVICE_CA_FILE", "/etc/esker/key-service/ca.crt"),
    ] {
        assert!(env.contains(&json!({ "name": name, "value": value })), "{env:#?}");
    }
}

// enterprise 8
#[test]
fn pods_get_the_password_and_the_ca_of_the_directory_as_files() {
    let rendered = Chart::new("esker").values(&deploy("helm/esker/ci/ldap-values.yaml")).render();
    let pod = &rendered.get("StatefulSet", "esker")["spec"]["template"]["spec"];
    let entry = |secret, key| json!({ "secret": { "name": secret, "items": [{ "key": key, "path": key }] } });
    let sources = json!([entry("esker-ldap", "password"), entry("directory-ca", "ca.crt")]);
    assert_eq!(
        (&pod["volumes"][1]["name"], &pod["volumes"][1]["projected"]["sources"]),
        (&json!("ldap"), &sources)
    );
    let has = |list: &str, entry: Value| {
        assert!(pod["containers"][0][list].as_array().expect("a list").contains(&entry), "{entry}: {pod:#}");
    };
    has("volumeMounts", json!({ "name": "ldap", "mountPath": "/etc/esker/ldap", "readOnly": true }));
    for (name, value) in [
        ("ESKER_LDAP_URL", "ldaps://dc.example.com"),
        ("ESKER_LDAP_SCHEMA", "active-directory"),
        ("ESKER_LDAP_BIND_DN", "CN=Esker Search,OU=Services,DC=example,DC=com"),
        ("ESKER_LDAP_USER_BASE", "OU=People,DC=example,DC=com"),
        ("ESKER_LDAP_SECRET_FILE", "/etc/esker/ldap/password"),
        ("ESKER_LDAP_CA_FILE", "/etc/esker/ldap/ca.crt"),
    ] {
        has("env", json!({ "name": name, "value": value }));
    }
}

#[test]
fn scheduled_backups_have_their_destination_their_own_keys_and_the_cas_that_they_need() {
    let to_bucket = Chart::new("esker").values(&deploy("helm/esker/ci/backup-values.yaml"));
    let to_claim = ["backup.schedule=@daily", "backup.secret=esker-backup", "backup.claim=spare"];
    let to_claim =
        Chart::new("esker").set(&to_claim).set(&["tls.secret=acme", "tls.publicUrl=https://s3.example.com"]);
    let expected = [
        (
            json!(["backup", "s3://backups/esker", "--keep=14"]),
            "https://esker.default.svc:9000",
            &["tls", "private-ca"][..],
        ),
        (json!(["backup", "/backups/esker"]), "https://s3.example.com", &["backups"]),
    ];
    let rendered = render_all(&[to_bucket, to_claim]);
    for (manifests, (args, url, volumes)) in rendered.iter().zip(expected) {
        let job = &manifests.get("CronJob", "esker-backup")["spec"]["jobTemplate"]["spec"];
        assert_eq!(job["activeDeadlineSeconds"], 86400);
        let pod = &job["template"]["spec"];
        let backup = &pod["containers"][0];
        assert_eq!(backup["args"], args);
        assert_eq!(backup["envFrom"], json!([{ "secretRef": { "name": "esker-backup" } }]));
        assert_eq!([names(&pod["volumes"]), names(&backup["volumeMounts"])], [volumes, volumes]);
        let test = &manifests.get("Pod", "esker-test")["spec"];
        for pod in [pod, test] {
            let env = &pod["containers"][0]["env"];
            assert_eq!(env[0], json!({ "name": "AWS_ENDPOINT_URL", "value": url }));
            assert_eq!(names(env).contains(&"AWS_CA_BUNDLE"), volumes.contains(&"tls"));
            assert_eq!(names(&pod["volumes"]).contains(&"tls"), volumes.contains(&"tls"));
        }
    }
    let node = &rendered[0].set()["spec"]["template"]["spec"];
    assert_eq!(names(&node["volumes"]), ["tls", "private-ca"]);
    assert_eq!(names(&node["containers"][0]["volumeMounts"]), ["data", "tls", "private-ca"]);
}

#[test]
fn volumes_are_data_directories_of_one_node_unless_each_is_to_be_a_node() {
    let charts = ["disks", "node-per-disk"]
        .map(|name| Chart::new("esker").values(&deploy(&format!("helm/esker/ci/{name}-values.yaml"))));
    let expected = [("ESKER_DATA_DIR", "ESKER_DISK"), ("ESKER_DISK", "ESKER_DATA_DIR")];
    for (manifests, (set, unset)) in render_all(&charts).iter().zip(expected) {
        let node = &manifests.set()["spec"]["template"]["spec"]["containers"][0];
        let env = node["env"].as_array().expect("a list");
        assert!(env.contains(&json!({ "name": set, "value": "/data,/data-2,/data-3,/data-4" })), "{env:?}");
        assert!(!names(&node["env"]).contains(&unset));
        assert_eq!(env.contains(&json!({ "name": "ESKER_ERASURE", "value": "4+2" })), set == "ESKER_DISK");
        assert_eq!(names(&node["volumeMounts"]), ["data", "data-2", "data-3", "data-4"]);
    }
}

#[test]
fn index_volumes_have_their_own_class_and_size_and_go_with_a_pod_that_is_removed() {
    let (_, section) = include_str!("../../../docs/kubernetes.md").split_once("### Index disks").unwrap();
    let values = section.split("```").nth(1).and_then(|block| block.strip_prefix("yaml\n"));
    let folder = scratch_dir();
    let file = folder.path().join("values.yaml");
    std::fs::write(&file, values.expect("the section's first block has values")).unwrap();
    let manifests = Chart::new("esker").values(&file).set(&["shrinkTo=3"]).render();
    let set = &manifests.set()["spec"];
    let node = &set["template"]["spec"]["containers"][0];
    let env = node["env"].as_array().expect("a list");
    let disks =
        "/data,/data-2,/data-3,/data-4,/data-5,/data-6,/data-7,/data-8,/data-9,/data-10,/data-11,/data-12";
    for (name, value) in [("ESKER_DISK", disks), ("ESKER_INDEX_DISK", "/index,/index-2")] {
        assert!(env.contains(&json!({ "name": name, "value": value })), "{env:?}");
    }
    assert_eq!(set["replicas"], 3);
    assert_eq!(names(&node["volumeMounts"])[11..], ["data-12", "index", "index-2"]);
    for (at, name, class, size) in [(1, "data-2", "local-hdd", "18Ti"), (13, "index-2", "local-ssd", "800Gi")]
    {
        let claim = &set["volumeClaimTemplates"][at];
        assert_eq!(claim["metadata"]["name"], name);
        assert_eq!(claim["spec"]["storageClassName"], class);
        assert_eq!(claim["spec"]["resources"]["requests"]["storage"], size);
    }
    assert!(manifests.get("Job", "esker-shrink").to_string().contains("--claim=index-2"));
    assert!(manifests.get("Role", "esker-shrink").to_string().contains("\"index-2-esker-3\""));
}

#[test]
fn the_values_of_a_chart_without_index_volumes_or_a_declaration_still_render() {
    let rendered = |values: &[&str]| Chart::new("esker").set(values).template(&[]).success();
    assert_eq!(rendered(&["storage.index=null", "apply=null"]), rendered(&[]));
}

#[test]
fn ports_probes_and_scrapes_follow_the_addresses_in_the_settings() {
    let values = [
        "settings.address=0.0.0.0:8000",
        "settings.metrics_address=[::]:9002",
        "monitoring.serviceMonitor.enabled=true",
    ];
    let manifests = Chart::new("esker").set(&values).render();
    let node = &manifests.set()["spec"]["template"]["spec"]["containers"][0];
    assert_eq!(node["ports"][0], json!({ "name": "s3", "containerPort": 8000 }));
    assert_eq!(node["ports"][2], json!({ "name": "metrics", "containerPort": 9002 }));
    for probe in ["startupProbe", "livenessProbe", "readinessProbe"] {
        assert_eq!(node[probe]["httpGet"]["port"], "metrics");
    }
    assert_eq!(manifests.get("ServiceMonitor", "esker")["spec"]["endpoints"][0]["port"], "metrics");
    assert!(names(&manifests.get("Service", "esker-nodes")["spec"]["ports"]).contains(&"metrics"));
}

/// Pods of jobs and tests must not get requests.
fn services_reach_nodes_alone(manifests: &Manifests) {
    let labels = |pod: &Value| pod["metadata"]["labels"].as_object().cloned().unwrap_or_default();
    let node = labels(&manifests.set()["spec"]["template"]);
    let others: Vec<_> = other_pods(manifests).map(labels).collect();
    for service in manifests.of_kind("Service") {
        let selector = service["spec"]["selector"].as_object().expect("each selects pods");
        let selects = |labels: &serde_json::Map<String, Value>| {
            selector.iter().all(|(name, value)| labels.get(name) == Some(value))
        };
        assert!(selects(&node) && !others.iter().any(selects), "{service:#}");
    }
}

#[test]
fn pods_avoid_one_another_by_host_name_beside_any_affinity_that_is_given() {
    let own = "affinity.podAntiAffinity.preferredDuringSchedulingIgnoredDuringExecution[0]";
    let own = [format!("{own}.weight=1"), format!("{own}.podAffinityTerm.topologyKey=rack")];
    let charts = [
        Chart::new("esker"),
        Chart::new("esker")
            .values(&deploy("helm/esker/ci/scheduling-values.yaml"))
            .set(&own.each_ref().map(String::as_str)),
    ];
    for (given, manifests) in render_all(&charts).iter().enumerate() {
        let set = &manifests.set()["spec"];
        let rules = &set["template"]["spec"]["affinity"]["podAntiAffinity"];
        let term = json!({ "topologyKey": "kubernetes.io/hostname", "labelSelector": set["selector"] });
        let preferred = &rules["preferredDuringSchedulingIgnoredDuringExecution"];
        assert_eq!(preferred[given], json!({ "weight": 100, "podAffinityTerm": term }));
        let required = rules["requiredDuringSchedulingIgnoredDuringExecution"].as_array();
        assert_eq!(required.map_or(0, Vec::len), given);
    }
}

#[test]
fn the_job_that_shrinks_allows_the_configured_notice() {
    let manifests = Chart::new("esker").set(&["settings.stop_notice=30s"]).render();
    let job = &manifests.get("Job", "esker-shrink")["spec"]["template"]["spec"]["containers"][0];
    let notice = json!({ "name": "ESKER_STOP_NOTICE", "value": "30s" });
    assert!(job["env"].as_array().expect("a list").contains(&notice), "{job}");
}

#[test]
fn upgrades_remove_nodes_only_if_shrink_to_says_so_and_rollbacks_never() {
    let cases = [
        (&["image.tag=next"][..], false),
        (&["nodes=3", "shrinkTo=4"], false),
        (&["nodes=3", "shrinkTo=3"], true),
    ];
    let rendered = render_all(&cases.map(|(values, _)| Chart::new("esker").set(values)));
    for ((values, may_shrink), manifests) in cases.into_iter().zip(rendered) {
        for (name, hook, may_shrink) in
            [("esker-shrink", "pre-upgrade", may_shrink), ("esker-keep", "pre-rollback", false)]
        {
            for kind in ["Job", "ServiceAccount", "Role", "RoleBinding"] {
                let hooks = &manifests.get(kind, name)["metadata"]["annotations"]["helm.sh/hook"];
                assert_eq!(hooks, hook, "{kind}");
            }
            let job = &manifests.get("Job", name)["spec"]["template"]["spec"]["containers"][0];
            let keep = json!({ "name": "ESKER_KEEP_NODES", "value": "true" });
            assert_eq!(
                job["env"].as_array().expect("a list").contains(&keep),
                !may_shrink,
                "{name}: {values:?}"
            );
            let rules = manifests.get("Role", name)["rules"].to_string();
            assert_eq!(rules.contains("delete"), may_shrink, "{name}: {values:?}");
        }
    }
}

#[test]
fn the_recorder_is_an_ordinary_deployment_that_selects_only_its_own_pod() {
    let manifests = Chart::new("esker").render();
    for kind in ["Deployment", "ServiceAccount", "Role", "RoleBinding"] {
        let found = manifests.get(kind, "esker-record-store");
        assert!(found["metadata"]["annotations"].is_null(), "{found:#}");
    }
    let spec = &manifests.get("Deployment", "esker-record-store")["spec"];
    let selector = &spec["selector"]["matchLabels"];
    assert_eq!(selector, &spec["template"]["metadata"]["labels"]);
    assert_eq!(selector["app.kubernetes.io/component"], "record-store");
    assert!(spec["template"]["spec"]["restartPolicy"].is_null(), "a Deployment allows only the default");
}

#[test]
fn the_recorder_is_left_out_if_it_is_disabled_or_the_image_is_too_old() {
    for (value, is_included) in [
        ("recordStore=false", false),
        ("recordStore=null", true),
        ("image.tag=0.5.0", false),
        ("image.tag=v0.4.1-arm64", false),
        ("image.tag=0.6.0", true),
        ("image.tag=0.50.0", true),
        ("image.tag=latest", true),
    ] {
        let rendered = Chart::new("esker").set(&[value]).template(&[]).success();
        assert_eq!(rendered.contains("esker-record-store"), is_included, "{value}");
    }
}

#[test]
fn values_that_can_not_work_are_refused_with_the_reason() {
    for (values, because) in [
        (&["nodes=2"][..], "one, or at least three"),
        (&["node=3"], "additional properties 'node' not allowed"),
        (&["settings.peers=a:1"], "invalid propertyName 'peers'"),
        (&["settings.disk=/data"], "invalid propertyName 'disk'"),
        (&["storage.disks=0"], "minimum"),
        (&["settings.index_disk=/index"], "invalid propertyName 'index_disk'"),
        (&["storage.index.disks=1"], "needs storage.nodePerDisk"),
        (&["storage.index.disks=4", "storage.nodePerDisk=true"], "maximum"),
        (&["settings.metrics_address=127.0.0.1:9002"], "can't probe a loopback address"),
        (&["apply.file=store.toml"], "use --set-file"),
        (&["apply.file=[buckets.logs]", "image.tag=0.5.0"], "0.6 or later"),
        (&["apply.secrets={keys}"], "needs apply.file"),
        (&["keyService.url=https://v"], "needs keyRing.secret"),
        (
            &["keyService.url=https://v", "keyRing.secret=r", "keyService.login=token"],
            "keyService.secret is needed",
        ),
        (&["ldap.url=ldaps://dc", "ldap.schema=openldap"], "needs ldap.bindDn"),
        (&["ldap.secret=esker-ldap"], "needs ldap.url"),
        (&["backup.keep=0"], "minimum"),
        (&["backup.bucket=/data"], "does not match pattern"),
        (&["backup.schedule=@daily", "backup.secret=keys"], "either backup.bucket or backup.claim"),
        (&["backup.schedule=@daily", "backup.claim=spare"], "backup.secret"),
    ] {
        let told = Chart::new("esker").set(values).template(&[]).failure();
        assert!(told.contains(because), "{values:?}: {told}");
    }
}

#[test]
fn the_plain_manifests_are_what_the_chart_says() {
    let pages = files("kubernetes", ".yaml");
    assert!(!pages.is_empty());
    for page in pages {
        let committed = std::fs::read_to_string(&page).expect("it is there");
        let (head, manifests) = committed.split_once("---\n").expect("a comment, and then the manifests");
        let command =
            head.lines().find_map(|line| line.strip_prefix("#   helm template esker deploy/helm/esker "));
        let args: Vec<&str> = command.expect("it says how it was made").split(' ').collect();
        let rendered = Chart::new("esker").template(&args).success();
        assert!(
            rendered.trim_end().strip_prefix("---\n") == Some(manifests.trim_end()),
            "{} is outdated: run the command that it names, and keep its first lines",
            page.display()
        );
    }
}
