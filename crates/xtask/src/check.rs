//! `cargo xtask check`: the inner loop. Checks and unit tests of the packages that changed, and of those that depend on them.

use crate::build::Build;
use crate::process::{TaskError, output, run};
use crate::test_programs::TestProgram;
use crate::workspace::Workspace;
use crate::{test_programs, tidy};
use clap::Args;
use serde_json::Value;
use std::collections::BTreeSet;
use std::process::Command;
use std::time::Instant;

/// What to check.
#[derive(Args)]
pub(crate) struct CheckArgs {
    /// Compare with this commit [default: where this branch left main, or its last commit on main itself]
    #[arg(long, value_name = "COMMIT")]
    since: Option<String>,
}

/// Checks what changed.
pub(crate) fn check(workspace: &Workspace, args: &CheckArgs) -> Result<(), TaskError> {
    let start = Instant::now();
    let base = match &args.since {
        Some(commit) => commit.clone(),
        None => branch_point(workspace),
    };
    let files = changed_files(workspace, &base)?;
    let packages = affected(workspace.metadata(), workspace.root().to_string_lossy().as_ref(), &files);
    run(&mut workspace.cargo(&["fmt", "--all", "--check"]))?;
    tidy::check(workspace)?;
    if packages.is_empty() {
        println!("nothing to compile has changed since {base}");
        return Ok(());
    }
    println!("changed since {base}, or depends on what did: {}", join(&packages));
    let named: Vec<&str> = packages.iter().flat_map(|package| ["--package", package.as_str()]).collect();
    let library = if has_library(workspace.metadata(), &packages) { &["--lib"][..] } else { &[] };
    let build = Build::of(workspace, &[library, &["--bins", "--tests", "--examples"], &named[..]].concat())?;
    build.without_warnings()?;
    let is_unit = |program: &TestProgram| program.package != "e2e" && !program.target.starts_with("test ");
    test_programs::run_all(
        build.tests.into_iter().filter(is_unit).collect(),
        crate::runner::Length::Short,
        test_programs::Priority::Normal,
    )?;
    println!("checked in {:.0} s; `cargo xtask verify` checks everything", start.elapsed().as_secs_f64());
    Ok(())
}

/// Where the branch left main. On main itself its last commit, so that what is not committed yet is checked.
fn branch_point(workspace: &Workspace) -> String {
    let mains = ["origin/main", "main"];
    let base = |main: &&str| {
        output(Command::new("git").current_dir(workspace.root()).args(["merge-base", "HEAD", main])).ok()
    };
    let found = mains.iter().find_map(base);
    found.map_or_else(|| "HEAD".to_owned(), |commit| commit.trim().chars().take(12).collect())
}

/// Files that differ from a commit, the new ones included.
fn changed_files(workspace: &Workspace, base: &str) -> Result<Vec<String>, TaskError> {
    let git = |args: &[&str]| output(Command::new("git").current_dir(workspace.root()).args(args));
    let changed = git(&["diff", "--name-only", base])?;
    let new = git(&["ls-files", "--others", "--exclude-standard"])?;
    Ok(changed.lines().chain(new.lines()).map(str::to_owned).collect())
}

/// The packages that hold one of the files, and all that depend on them.
fn affected(metadata: &Value, root: &str, files: &[String]) -> BTreeSet<String> {
    let packages: Vec<Package<'_>> = metadata["packages"]
        .as_array()
        .into_iter()
        .flatten()
        .filter_map(|value| Package::of(value, root))
        .collect();
    // What every package is built from.
    let all = files.iter().any(|file| ["Cargo.toml", "Cargo.lock", "clippy.toml"].contains(&file.as_str()));
    let changed = |package: &&Package<'_>| all || files.iter().any(|file| package.holds(file));
    let mut affected: BTreeSet<String> =
        packages.iter().filter(changed).map(|package| package.name.to_owned()).collect();
    loop {
        let before = affected.len();
        for package in &packages {
            if package.dependencies.iter().any(|name| affected.contains(*name)) {
                affected.insert(package.name.to_owned());
            }
        }
        if affected.len() == before {
            return affected;
        }
    }
}

/// Whether one of the packages has a library: cargo fails if it is asked for those of packages that have none.
fn has_library(metadata: &Value, names: &BTreeSet<String>) -> bool {
    let packages = metadata["packages"].as_array().into_iter().flatten();
    let named = packages.filter(|package| package["name"].as_str().is_some_and(|name| names.contains(name)));
    let mut targets = named.flat_map(|package| package["targets"].as_array().into_iter().flatten());
    targets.any(|target| target["kind"][0] == "lib")
}

struct Package<'a> {
    name: &'a str,
    /// From the repository's root, with a slash at its end.
    folder: String,
    dependencies: Vec<&'a str>,
}

impl<'a> Package<'a> {
    fn of(value: &'a Value, root: &str) -> Option<Package<'a>> {
        let manifest = value["manifest_path"].as_str()?;
        let folder = manifest.strip_prefix(root)?.trim_start_matches('/').strip_suffix("Cargo.toml")?;
        let dependencies =
            value["dependencies"].as_array()?.iter().filter_map(|entry| entry["name"].as_str());
        Some(Package {
            name: value["name"].as_str()?,
            folder: folder.to_owned(),
            dependencies: dependencies.collect(),
        })
    }

    fn holds(&self, file: &str) -> bool {
        file.starts_with(&self.folder)
    }
}

fn join(names: &BTreeSet<String>) -> String {
    names.iter().map(String::as_str).collect::<Vec<_>>().join(", ")
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn metadata() -> Value {
        let package = |name: &str, folder: &str, dependencies: &[&str]| {
            let dependencies: Vec<Value> = dependencies.iter().map(|name| json!({ "name": name })).collect();
            json!({ "name": name, "manifest_path": format!("/r/{folder}/Cargo.toml"), "dependencies": dependencies })
        };
        json!({ "packages": [
            package("types", "crates/types", &["bytes"]),
            package("s3", "crates/s3", &["types"]),
            package("wal", "crates/wal", &[]),
            package("server", "crates/server", &["s3", "wal"]),
        ] })
    }

    fn affected_by(files: &[&str]) -> String {
        let files: Vec<String> = files.iter().map(|file| (*file).to_owned()).collect();
        join(&affected(&metadata(), "/r", &files))
    }

    #[test]
    fn a_change_reaches_all_that_is_built_on_it_and_nothing_else() {
        assert_eq!(affected_by(&["crates/types/src/lib.rs"]), "s3, server, types");
        assert_eq!(affected_by(&["crates/wal/src/x.rs", "README.md"]), "server, wal");
        assert_eq!(affected_by(&["README.md", "docs/a.md"]), "");
        assert_eq!(affected_by(&["Cargo.lock"]), "s3, server, types, wal");
    }

    #[test]
    fn libraries_are_asked_for_only_where_there_are_some() {
        let target = |kind: &str| json!([{ "kind": [kind] }]);
        let metadata = json!({ "packages": [
            { "name": "server", "targets": target("bin") },
            { "name": "wal", "targets": target("lib") },
        ] });
        let has_library = |names: &[&str]| {
            has_library(&metadata, &names.iter().map(|name| (*name).to_owned()).collect::<BTreeSet<_>>())
        };
        assert!(!has_library(&["server"]) && has_library(&["server", "wal"]));
    }
}
