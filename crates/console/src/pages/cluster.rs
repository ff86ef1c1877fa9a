//! The state of the cluster, as `esker admin status` has it: what needs attention first.

use super::Outcome;
use crate::context::Context;
use crate::failure::{Failure, Result};
use crate::store::Call;
use crate::url::Url;
use crate::view::format::{bytes, count};
use crate::view::layout::Page;
use crate::view::{self, Tone, badge, card, chart};
use maud::{Markup, html};
use serde::Deserialize;

/// A node that has been silent for longer is shown as not answering.
const SILENT_SECONDS_MAX: f64 = 5.0;

#[derive(Default, Deserialize)]
#[serde(default)]
struct Status {
    version: String,
    problems: Vec<String>,
    buckets_without_versioning: Vec<String>,
    nodes: Vec<Node>,
    groups: Vec<Group>,
    data: Data,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Node {
    id: String,
    address: String,
    state: String,
    roles: Vec<String>,
    zone: String,
    silent_seconds: Option<f64>,
    disk: Option<Storage>,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Storage {
    free_bytes: u64,
    data_dirs: Vec<Disk>,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Disk {
    path: String,
    state: String,
    reason: String,
    capacity_bytes: u64,
    free_bytes: u64,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Group {
    group: u16,
    quorum: bool,
    leader: Option<String>,
    voters: Vec<String>,
    applied_index: Option<u64>,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Data {
    placement_groups: u64,
    moving: u64,
    to_move: u64,
    under_replicated: u64,
}

impl Node {
    /// A node on its own has no address.
    fn name(&self) -> &str {
        if self.address.is_empty() { "This node" } else { &self.address }
    }

    fn badge(&self) -> Markup {
        match self.state.as_str() {
            "lost" => badge(Tone::Bad, "Lost"),
            _ if self.silent_seconds.is_some_and(|seconds| seconds > SILENT_SECONDS_MAX) => {
                badge(Tone::Bad, "Not answering")
            }
            "draining" => badge(Tone::Warning, "Draining"),
            _ => badge(Tone::Good, "Active"),
        }
    }
}

async fn status(cx: &Context<'_>) -> Result<Status> {
    let mut status: Status = cx.store.json(Call::get(&Url::s3("_esker/Status"))).await?;
    status.nodes.retain(|node| node.state != "removed");
    status.nodes.sort_by(|a, b| a.address.cmp(&b.address));
    Ok(status)
}

/// The ids and names of the nodes that take part.
pub(super) async fn node_names(cx: &Context<'_>) -> Result<Vec<(String, String)>> {
    let nodes = status(cx).await?.nodes.into_iter().filter(|node| node.state != "lost");
    Ok(nodes.map(|node| (node.id.clone(), node.name().to_owned())).collect())
}

pub(super) async fn show(cx: &Context<'_>) -> Result<Page> {
    let status = status(cx).await?;
    let Data { placement_groups, moving, to_move, under_replicated } = status.data;
    let content = html! {
        (view::heading(
            "Cluster",
            format!("Esker {}", status.version),
            html! { a.button id="refresh" href="/ui/cluster" { "Refresh" } },
        ))
        @if status.problems.is_empty() { p.notice.good { "Healthy. Nothing needs attention." } }
        @else {
            div.notice.bad {
                div { h2 { "Needs attention" } ul { @for problem in &status.problems { li { (problem) } } } }
            }
        }
        @if !status.buckets_without_versioning.is_empty() {
            p.notice.warning {
                "Buckets without versioning, where nothing can be undone: " (status.buckets_without_versioning.join(", "))
            }
        }
        (view::figures(&[
            ("Nodes", status.nodes.len().to_string()),
            ("Free on all disks", bytes(status.nodes.iter().flat_map(|node| &node.disk).map(|disk| disk.free_bytes).sum())),
            ("Placement groups lacking replicas", format!("{under_replicated} of {placement_groups}")),
            ("Placement groups to move", count(moving + to_move)),
        ]))
        (card("Nodes", "", &nodes(cx, &status.nodes)))
        (card("Disks", "", &disks(&status.nodes)))
        (card("Metadata groups", "", &groups(&status)))
    };
    Ok(Page::new("Cluster", content))
}

fn nodes(cx: &Context<'_>, nodes: &[Node]) -> Markup {
    html! {
        table {
            thead {
                tr { th { "Node" } th { "State" } th.wide { "Roles" } th.wide { "Zone" } (view::untitled("Actions")) }
            }
            tbody {
                @for node in nodes {
                    @let here = Url::page("cluster").with("target", &node.id);
                    tr {
                        td.name { (node.name()) " " code.wide.muted { (node.id) } }
                        td { (node.badge()) } td.wide { (node.roles.join(", ")) } td.wide { (node.zone) }
                        td.row-actions {
                            @if node.state == "draining" { (cx.button(&here.action("undrain"), "Undrain")) }
                            @if node.state == "active" && nodes.len() > 1 {
                                button popovertarget=(node.id) { "Drain…" }
                            }
                        }
                    }
                }
            }
        }
        @for node in nodes {
            @let fields = html! {
                p { "Its data and its votes move to the other nodes. You can take this back." }
                (view::submit(&node.id, "Drain"))
            };
            (view::dialog(
                &node.id,
                &format!("Drain {}?", node.name()),
                &cx.form(&Url::page("cluster").action("drain").with("target", &node.id), &fields),
            ))
        }
    }
}

fn disks(nodes: &[Node]) -> Markup {
    let state = |disk: &Disk| match disk.state.as_str() {
        "sound" => badge(Tone::Good, "Healthy"),
        "full" => badge(Tone::Warning, "Full"),
        _ => badge(Tone::Bad, "Failed"),
    };
    html! {
        table {
            thead {
                tr {
                    th { "Directory" } th { "State" } th.wide { "Used" } th.number { "Free" } th.number.wide { "Size" }
                }
            }
            tbody {
                @for node in nodes { @for disk in node.disk.iter().flat_map(|storage| &storage.data_dirs) {
                    tr {
                        td.name { (disk.path) " " span.muted { (node.address) " " (disk.reason) } }
                        td { (state(disk)) }
                        td.wide {
                            (chart::shares(&[disk.capacity_bytes.saturating_sub(disk.free_bytes)], disk.capacity_bytes))
                        }
                        td.number { (bytes(disk.free_bytes)) } td.number.wide { (bytes(disk.capacity_bytes)) }
                    }
                } }
            }
        }
    }
}

fn groups(status: &Status) -> Markup {
    html! {
        table {
            thead {
                tr {
                    th { "Group" }
                    th { "State" }
                    th { "Leader" }
                    th.number.wide { "Voters" }
                    th.number.wide { "Entries applied" }
                }
            }
            tbody {
                @for group in &status.groups {
                    tr {
                        td { (group.group) }
                        td {
                            @if group.quorum { (badge(Tone::Good, "Has a quorum")) }
                            @else { (badge(Tone::Bad, "No quorum")) }
                        }
                        td.name {
                            (status.nodes.iter().find(
                                |node| Some(&node.id) == group.leader.as_ref(),
                            ).map_or("None", Node::name))
                        }
                        td.number.wide { (group.voters.len()) }
                        td.number.wide { (group.applied_index.map(count).unwrap_or_default()) }
                    }
                }
            }
        }
    }
}

pub(super) async fn change(cx: &Context<'_>, action: &str) -> Result<Outcome> {
    let (path, done) = match action {
        "drain" => ("_esker/DrainNode", "The node is being drained."),
        "undrain" => ("_esker/UndrainNode", "The node takes data again."),
        _ => return Err(Failure::unknown_action()),
    };
    cx.store.send(Call::post(&Url::s3(path).with("node", cx.params.required("target")?))).await?;
    Ok(Outcome::done(done))
}
