//! The licence texts of the crates in the binary, most of which require that they accompany it.

use super::{at, parse_json};
use crate::process::{TaskError, output};
use crate::workspace::Workspace;
use std::collections::BTreeMap;
use std::fs;
use std::path::Path;

/// A list of the crates that are linked for this target, and then each distinct text once.
pub(super) fn collect(workspace: &Workspace, triple: &str) -> Result<String, TaskError> {
    // Unlike `cargo metadata`, this leaves out the features that only tests turn on.
    let mut tree = workspace.cargo(&["tree", "--locked", "--package=esker", "--target", triple]);
    let linked = output(tree.args(["--edges=normal,no-proc-macro", "--prefix=none"]))?;
    let metadata = output(&mut workspace.cargo(&["metadata", "--locked", "--format-version=1"]))?;
    let metadata = parse_json(&metadata, "cargo metadata")?;
    let mut notices = "Esker contains Rust's standard library (MIT OR Apache-2.0) and these crates. \
        The licence files of their packages follow.\n\n"
        .to_owned();
    let mut crates_by_text = BTreeMap::<String, Vec<String>>::new();
    for package in metadata["packages"].as_array().into_iter().flatten() {
        let field = |name: &str| package[name].as_str().unwrap_or_default();
        let name = format!("{} v{}", field("name"), field("version"));
        // The lines of our own crates end in a path, and so don't match.
        if linked.lines().any(|line| line == name) {
            notices += &format!("{name} ({}) {}\n", field("license"), field("repository"));
            for text in texts(&Path::new(field("manifest_path")).with_file_name(""))? {
                crates_by_text.entry(text).or_default().push(name.clone());
            }
        }
    }
    for (text, crates) in crates_by_text {
        notices += &format!("\n======== {}\n\n{text}\n", crates.join(", "));
    }
    Ok(notices)
}

/// The licence files at any depth, since vendored code has its own.
fn texts(folder: &Path) -> Result<Vec<String>, TaskError> {
    let mut found = Vec::new();
    for entry in fs::read_dir(folder).map_err(at(folder))? {
        let entry = entry.map_err(at(folder))?;
        let (path, name) = (entry.path(), entry.file_name().to_string_lossy().to_uppercase());
        if path.is_dir() {
            found.extend(texts(&path)?);
        } else if ["LICEN", "COPYING", "COPYRIGHT", "NOTICE"].iter().any(|start| name.starts_with(start)) {
            found.push(String::from_utf8_lossy(&fs::read(&path).map_err(at(&path))?).into_owned());
        }
    }
    Ok(found)
}
