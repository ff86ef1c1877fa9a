//! Rendering the chart with Helm, and reading what came of it.

use crate::program::{Finished, run, venv_program};
use crate::server::scratch_dir;
use serde_json::Value;
use std::path::{Path, PathBuf};
use std::process::Command;

/// The oldest version that the chart allows, and the one that first has all that it uses.
const VERSIONS: &str = "1.27,1.35";

/// The chart with some values.
#[derive(Clone, Debug)]
pub struct Chart {
    release: String,
    args: Vec<String>,
}

/// What a chart was rendered to.
#[derive(Clone, Debug)]
pub struct Manifests(pub Vec<Value>);

impl Chart {
    /// A release of this name with the default values.
    pub fn new(release: &str) -> Chart {
        Chart { release: release.to_owned(), args: Vec::new() }
    }

    /// With `--set VALUE` for each.
    pub fn set(mut self, values: &[&str]) -> Chart {
        self.args.extend(values.iter().flat_map(|value| ["--set".to_owned(), (*value).to_owned()]));
        self
    }

    /// With a file of values.
    pub fn values(mut self, file: &Path) -> Chart {
        self.args.extend(["--values".to_owned(), file.display().to_string()]);
        self
    }

    /// Renders it with further arguments.
    pub fn template(&self, args: &[&str]) -> Finished {
        let mut command = helm();
        command.args(["template", &self.release]).arg(folder()).args(&self.args);
        run(command.args(args))
    }

    /// What it is rendered to, which Kubernetes accepts.
    #[track_caller]
    pub fn render(&self) -> Manifests {
        render_all(std::slice::from_ref(self)).remove(0)
    }
}

/// Where the chart is.
fn folder() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../deploy/helm/esker")
}

/// The Helm that `cargo xtask verify` fetched.
fn helm() -> Command {
    let path = std::env::var_os("ESKER_HELM");
    Command::new(path.expect("ESKER_HELM names no program: run `cargo xtask verify --only containers`"))
}

/// What Helm finds wrong with the chart itself.
pub fn lint() -> Finished {
    run(helm().args(["lint", "--strict"]).arg(folder()))
}

/// Renders charts, and checks all of them against Kubernetes' schemas.
#[track_caller]
pub fn render_all(charts: &[Chart]) -> Vec<Manifests> {
    let folder = scratch_dir();
    let mut command = Command::new(venv_program("python"));
    command.arg("-B").arg(Path::new(env!("CARGO_MANIFEST_DIR")).join("python/manifests.py")).arg(VERSIONS);
    for (number, chart) in charts.iter().enumerate() {
        let file = folder.path().join(format!("{number}.yaml"));
        std::fs::write(&file, chart.template(&[]).success()).expect("the folder is ours");
        command.arg(file);
    }
    let found = run(&mut command).success();
    let found: Vec<Vec<Value>> = serde_json::from_str(&found).expect("the script prints lists");
    found.into_iter().map(Manifests).collect()
}

impl Manifests {
    /// Those of a kind.
    pub fn of_kind<'a>(&'a self, kind: &str) -> impl Iterator<Item = &'a Value> {
        let is_wanted = move |manifest: &&Value| manifest["kind"].as_str() == Some(kind);
        self.0.iter().filter(is_wanted).collect::<Vec<&Value>>().into_iter()
    }

    /// One of a kind and a name.
    #[track_caller]
    pub fn get(&self, kind: &str, name: &str) -> &Value {
        let found = self.of_kind(kind).find(|manifest| manifest["metadata"]["name"].as_str() == Some(name));
        found.unwrap_or_else(|| panic!("there is no {kind} {name}"))
    }

    /// The StatefulSet.
    #[track_caller]
    pub fn set(&self) -> &Value {
        self.of_kind("StatefulSet").next().expect("there is one")
    }
}
