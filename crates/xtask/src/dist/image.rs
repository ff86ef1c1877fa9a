//! The image of a release, as an OCI archive that every version of `docker load` reads, too.
//!
//! Docker builds it from the Dockerfile that users build. The archive is laid out here, because Docker before 25 saves only its
//! own format, and converters drop the health check.

use super::{Architecture, LICENCES, Release, at, parse_json, recreate, write};
use crate::containers;
use crate::process::{TaskError, output, run, works};
use serde_json::{Value, json};
use std::fs;
use std::path::Path;
use std::process::Command;

const MEDIA_TYPE: &str = "application/vnd.oci.image";

/// Wraps the staged binary.
pub(super) fn write_archive(release: &Release<'_>, architecture: Architecture) -> Result<(), TaskError> {
    let [base, image] = ["base", "esker"].map(|name| format!("esker-dist/{name}:{}", std::process::id()));
    let saved = build_and_save(release, architecture, &base, &image);
    works("docker", &["image", "rm", "--force", &image, &base]);
    saved?;
    let folder = release.staging.join("image");
    recreate(&folder)?;
    run(release.command("tar").args(["--extract", "--file=saved.tar", "--directory=image"]))?;
    lay_out(&folder, release.version, architecture)?;
    let mut tar = release.tar(&release.artifact(architecture, "oci.tar"));
    run(tar.args(["--directory=image/oci", "oci-layout", "index.json", "manifest.json", "blobs"]))
}

fn build_and_save(
    release: &Release<'_>,
    architecture: Architecture,
    base: &str,
    image: &str,
) -> Result<(), TaskError> {
    let mut script = Command::new(release.source(containers::BASE));
    script.current_dir(&release.staging).env_remove("DEBIAN_SUITE");
    run(script.args([base, architecture.debian_name()]).args(LICENCES))?;
    recreate(&release.staging.join("data"))?;
    containers::wrap_binary(release.workspace, base, image, &release.staging)?;
    run(release.command("docker").args(["save", "--output=saved.tar", image]))
}

/// Converts what `docker save` wrote into the subfolder `oci`.
fn lay_out(folder: &Path, version: &str, architecture: Architecture) -> Result<(), TaskError> {
    let read = |name: &str| {
        let path = folder.join(name);
        parse_json(&fs::read_to_string(&path).map_err(at(&path))?, name)
    };
    let (layout, pending) = (folder.join("oci"), folder.join("pending"));
    let add_json = |value: &Value, kind| {
        write(&pending, &value.to_string())?;
        add_blob(&layout, &pending, kind)
    };
    recreate(&layout.join("blobs/sha256"))?;
    let saved = &read("manifest.json")?[0];
    let mut config = read(saved["Config"].as_str().unwrap_or_default())?;
    // The build only copies files, so Docker was left to assume its own architecture.
    config["architecture"] = architecture.debian_name().into();
    config["config"]["Labels"]["org.opencontainers.image.version"] = version.into();
    let config = add_json(&config, "config.v1+json")?;
    let mut layers = Vec::new();
    for layer in saved["Layers"].as_array().into_iter().flatten().filter_map(Value::as_str) {
        // With containerd's image store, layers are compressed already.
        let compress = r#"gzip -cdf <"$0" | gzip -n >pending"#;
        run(Command::new("bash").current_dir(folder).args(["-o", "pipefail", "-c", compress, layer]))?;
        layers.push(add_blob(&layout, &pending, "layer.v1.tar+gzip")?);
    }
    let media_type = format!("{MEDIA_TYPE}.manifest.v1+json");
    let manifest = json!({ "schemaVersion": 2, "mediaType": media_type, "config": config, "layers": layers });
    let mut manifest = add_json(&manifest, "manifest.v1+json")?;
    manifest["annotations"] = json!({
        "io.containerd.image.name": format!("docker.io/library/esker:{version}"),
        "org.opencontainers.image.ref.name": version,
    });
    let layers: Vec<String> = layers.iter().map(path_of).collect();
    let docker =
        json!([{ "Config": path_of(&config), "RepoTags": [format!("esker:{version}")], "Layers": layers }]);
    write(&layout.join("manifest.json"), &docker.to_string())?;
    write(&layout.join("index.json"), &json!({ "schemaVersion": 2, "manifests": [manifest] }).to_string())?;
    write(&layout.join("oci-layout"), r#"{"imageLayoutVersion":"1.0.0"}"#)
}

/// Moves a file into the layout, and returns its descriptor.
fn add_blob(layout: &Path, file: &Path, kind: &str) -> Result<Value, TaskError> {
    let line = output(Command::new("sha256sum").arg("--zero").arg(file))?;
    let descriptor = json!({
        "mediaType": format!("{MEDIA_TYPE}.{kind}"),
        "digest": format!("sha256:{line:.64}"),
        "size": fs::metadata(file).map_err(at(file))?.len(),
    });
    fs::rename(file, layout.join(path_of(&descriptor))).map_err(at(file))?;
    Ok(descriptor)
}

fn path_of(descriptor: &Value) -> String {
    format!("blobs/{}", descriptor["digest"].as_str().unwrap_or_default().replace(':', "/"))
}
