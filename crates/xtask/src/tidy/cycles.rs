//! The top-level modules of the crates in which features meet don't import one another in a circle.
//!
//! Without a cycle, a module can be read, tested and moved to another crate with only the modules below it.

use super::imports::Imports;
use super::{File, Finding, Repo};
use std::collections::{BTreeMap, VecDeque};

/// Folders in `crates/`.
const CRATES: [&str; 7] = ["cli", "client", "gateway", "jobs", "node", "objects", "server"];

/// In `index`, commands and their handlers import each other by design. Only these imports are forbidden.
const APART_IN_INDEX: [(&str, &str); 4] =
    [("query", "apply"), ("apply", "query"), ("store", "apply"), ("store", "query")];

/// For each module, the modules that it imports, and the first file and line where it does.
type Graph<'a> = BTreeMap<&'a str, BTreeMap<&'a str, (&'a File, usize)>>;

/// Findings: each cycle, and each glob import through the crate root, which would hide one; imports between modules that
/// stay apart.
pub(super) fn check(repo: &Repo) -> Vec<Finding> {
    let mut findings = Vec::new();
    for name in CRATES {
        let mut graph = graph(repo, &format!("crates/{name}/src/"), &mut findings);
        while let Some(cycle) =
            graph.keys().filter_map(|start| shortest_cycle(&graph, start)).min_by_key(Vec::len)
        {
            let places = cycle.windows(2).map(|pair| {
                let (file, line) = graph[pair[0]][pair[1]];
                format!("\n    {}:{line} imports {}", file.name, pair[1])
            });
            let (file, line) = graph[cycle[0]][cycle[1]];
            let what = format!(
                "import cycle: {}; move what they share into a module below them{}",
                cycle.join(" -> "),
                places.collect::<String>()
            );
            findings.push(file.finding(line, what));
            graph.entry(cycle[0]).or_default().remove(cycle[1]);
        }
    }
    let index = graph(repo, "crates/index/src/", &mut findings);
    for (from, to) in APART_IN_INDEX {
        if let Some((file, line)) = index.get(from).and_then(|imports| imports.get(to)) {
            findings.push(
                file.finding(*line, format!("{from} must not import {to}; move what they share into store")),
            );
        }
    }
    findings
}

fn graph<'a>(repo: &'a Repo, folder: &str, findings: &mut Vec<Finding>) -> Graph<'a> {
    let files = repo.with_suffix(".rs").filter_map(|file| {
        let module = module_path(file.name.strip_prefix(folder)?);
        Some((file, Imports::of(&file.text, module.len()), module))
    });
    let files: Vec<_> = files.collect();
    let test_modules: Vec<Vec<&str>> = files
        .iter()
        .flat_map(|(_, imports, module)| {
            imports.test_modules.iter().map(|name| [&module[..], &[*name]].concat())
        })
        .collect();
    let files =
        || files.iter().filter(|(.., module)| !test_modules.iter().any(|test| module.starts_with(test)));

    // Which module a name in the crate root stands for.
    let mut homes: BTreeMap<&str, &str> =
        files().filter_map(|(.., module)| module.first()).map(|name| (*name, *name)).collect();
    for (file, imports, _) in files().filter(|(.., module)| module.is_empty()) {
        for path in &imports.from_root {
            match homes.get(path.first).copied() {
                Some(_) if path.name == "*" => findings.push(file.finding(path.line, GLOB)),
                Some(home) => _ = homes.entry(path.name).or_insert(home),
                None => {}
            }
        }
    }

    let mut graph = Graph::new();
    for (file, imports, module) in files() {
        let Some(&from) = module.first() else { continue };
        for path in &imports.from_root {
            if path.first == "*" {
                findings.push(file.finding(path.line, GLOB));
            } else if let Some(&to) = homes.get(path.first).filter(|to| **to != from) {
                graph.entry(from).or_default().entry(to).or_insert((*file, path.line));
            }
        }
    }
    graph
}

const GLOB: &str = "a glob import through the crate root can hide an import cycle; name the items";

/// The module of a file below `src/`; empty for the crate root.
fn module_path(file: &str) -> Vec<&str> {
    match file.trim_end_matches(".rs").trim_end_matches("/mod") {
        "lib" | "main" => Vec::new(),
        path => path.split('/').collect(),
    }
}

/// The modules on the shortest way from `start` back to it, both ends included.
fn shortest_cycle<'a>(graph: &Graph<'a>, start: &'a str) -> Option<Vec<&'a str>> {
    let (mut paths, mut seen) = (VecDeque::from([vec![start]]), Vec::new());
    while let Some(path) = paths.pop_front() {
        for &next in graph.get(path.last()?).into_iter().flat_map(BTreeMap::keys) {
            let longer = [&path[..], &[next]].concat();
            if next == start {
                return Some(longer);
            }
            if !seen.contains(&next) {
                seen.push(next);
                paths.push_back(longer);
            }
        }
    }
    None
}

#[cfg(test)]
mod tests {
    use super::super::testing::repo_of_files;
    use super::*;

    /// The findings in a crate whose module `b` imports `a`.
    fn findings(name: &str, files: &[(&str, &str)]) -> Vec<String> {
        let all = [&[("b.rs", "use crate::a::A;")], files].concat();
        let paths: Vec<String> = all.iter().map(|(file, _)| format!("crates/{name}/src/{file}")).collect();
        let all: Vec<_> = paths.iter().zip(all).map(|(path, (_, text))| (path.as_str(), text)).collect();
        check(&repo_of_files(&all)).iter().map(ToString::to_string).collect()
    }

    fn has_cycle(files: &[(&str, &str)]) -> bool {
        findings("server", files).iter().any(|finding| finding.contains("a -> b -> a"))
    }

    #[test]
    fn the_message_shows_the_cycle_and_each_import() {
        let files = [("a/mod.rs", ""), ("a/x.rs", "\nuse crate::c;"), ("c.rs", "use crate::b::B;")];
        assert_eq!(
            findings("gateway", &files),
            ["crates/gateway/src/a/x.rs:2: import cycle: a -> c -> b -> a; move what they share into a module below them
    crates/gateway/src/a/x.rs:2 imports c
    crates/gateway/src/c.rs:1 imports b
    crates/gateway/src/b.rs:1 imports a"]
        );
        assert!(findings("index", &files).is_empty(), "the rule is for some crates only");
    }

    #[test]
    fn queries_and_handlers_of_the_index_stay_apart() {
        let check = |query, apply| {
            findings("index", &[("query/x.rs", query), ("apply/mod.rs", apply), ("store.rs", "")]).concat()
        };
        assert_eq!(check("use crate::store;", "use crate::store;"), "");
        assert!(check("use crate::apply::f;", "").contains("query/x.rs:1: query must not import apply"));
        assert!(check("", "use super::query;").contains("apply/mod.rs:1: apply must not import query"));
    }

    #[test]
    fn every_way_to_name_a_module_counts() {
        for code in [
            "use crate::b;",
            "pub(crate) use crate::{c::{self, D}, b::B as Other};",
            "use {crate::b::B, std::fmt};",
            "fn f() { let x = crate::b::make::<u8>(); }",
            "use super::b::B;",
            "mod inner { fn f() { super::super::b::f() } }",
            "mod inner {} use super::{b, c};",
            "fn f<'a>(x: &'a str) { g('\"', \"\\\"\", r#\"\"\"#); crate::b::f() }",
            "#[cfg(test)] use std::fmt; use crate::b;",
            "#[cfg(test)] mod tests { fn f() { '}'; } } use crate::b;",
            "struct S { #[cfg(test)] x: u8, y: crate::b::B }",
            "#[cfg(not(test))] use crate::b;",
        ] {
            assert!(has_cycle(&[("a.rs", code)]), "{code}");
        }
        assert!(has_cycle(&[("a/mod.rs", "use super::b;")]));
        assert!(has_cycle(&[("a/x.rs", "use super::super::b;")]));
    }

    #[test]
    fn re_exports_of_the_crate_root_lead_to_their_modules() {
        for root in ["pub use b::{B, C};", "use self::b::inner::C;", "pub use crate::b::B as C;"] {
            assert!(has_cycle(&[("lib.rs", root), ("a.rs", "use crate::C;")]), "{root}");
        }
        assert!(!has_cycle(&[("lib.rs", "pub use other::b::C;"), ("a.rs", "use crate::C;")]));
        for glob in [("lib.rs", "pub use b::*;"), ("a.rs", "use super::*;")] {
            assert!(findings("cli", &[glob]).concat().contains(GLOB), "{glob:?}");
        }
    }

    #[test]
    fn tests_comments_strings_and_inner_modules_do_not_count() {
        for code in [
            "// use crate::b;\n/// [`crate::b`]\n/* /* */ crate::b */ fn f() {}",
            "const S: &str = \"crate::b\"; const R: &str = r#\"\" crate::b \"#;",
            "#[cfg(test)] use crate::{c, b};",
            "#[cfg(test)] #[allow(x)] mod tests { use super::*; use crate::b; }",
            "#[cfg(test)] fn f<X, Y>(x: u8, y: [u8; 2]) -> Result<X, Y> { crate::b::f() }",
            "mod inner { use super::b; }",
            "use other::b; use self::b::B;",
        ] {
            assert_eq!(findings("server", &[("a.rs", code)]), Vec::<String>::new(), "{code}");
        }
        assert!(!has_cycle(&[("a/x.rs", "use super::b;")]));
        let model = ("a/model/world.rs", "use crate::b;");
        assert!(has_cycle(&[("a/mod.rs", "mod model;"), model]));
        assert!(!has_cycle(&[("a/mod.rs", "#[cfg(test)]\npub(crate) mod model;"), model]));
    }
}
