//! The state of the cluster, as `esker admin status` has it: first what can still fail, and what needs attention.

use super::Outcome;
use crate::context::Context;
use crate::failure::{Failure, Result};
use crate::url::Url;
use crate::view::format::{bytes, count};
use crate::view::layout::Page;
use crate::view::{self, Tone, badge, card, chart};
use esker_access::Action;
use esker_client::api::Call;
use esker_client::api::cluster::erasure::Erasure;
use esker_client::api::cluster::findings::{Section, Severity};
use esker_client::api::cluster::status::{Data, DataDir, Margin, Node, Redundancy, ServerDiskState, Status};
use maud::{Html, html};

/// A node on its own has no address.
fn name(node: &Node) -> &str {
    if node.address.is_empty() { "This node" } else { &node.address }
}

fn node_badge(node: &Node) -> Html {
    match node.state.as_str() {
        "lost" => badge(Tone::Bad, "Lost"),
        _ if node.is_silent() => badge(Tone::Bad, "Not answering"),
        "draining" => badge(Tone::Warning, "Draining"),
        _ => badge(Tone::Good, "Active"),
    }
}

async fn status(cx: &Context<'_>) -> Result<Status> {
    let mut status: Status = cx.store.json(Call::Status.request()).await?;
    status.complete_warnings();
    status.nodes.retain(|node| node.state != "removed");
    status.nodes.sort_by(|a, b| a.address.cmp(&b.address));
    Ok(status)
}

/// The ids and names of the nodes that take part.
pub(super) async fn node_names(cx: &Context<'_>) -> Result<Vec<(String, String)>> {
    let nodes = status(cx).await?.nodes.into_iter().filter(|node| node.state != "lost");
    Ok(nodes.map(|node| (node.id.clone(), name(&node).to_owned())).collect())
}

pub(super) async fn show(cx: &Context<'_>) -> Result<Page> {
    let status = status(cx).await?;
    let Data { placement_groups, moving, to_move, .. } = status.data;
    // Nodes that are starting, or of an earlier release, don't report it.
    let figure = |of: &dyn Fn(&Redundancy) -> String| {
        status.redundancy.as_ref().map_or_else(|| "Unknown".to_owned(), of)
    };
    let of_topology = |text: String| if status.lacks_topology() { "Unknown".to_owned() } else { text };
    let content = html! {
        (view::heading(
            "Cluster",
            format!("Esker {}", status.version),
            html! { a.button id="refresh" href="/ui/cluster" { "Refresh" } },
        ))
        (view::figures(&[
            ("Reachable copies", figure(&|found| count(found.copies.min(found.metadata_copies) as u64))),
            ("May fail without stopping service", figure(&|found| failures(found.without_outage, "Interrupted"))),
            ("May fail without losing data", figure(&|found| failures(found.without_data_loss, "Data is unreachable"))),
            ("Usable space", figure(&|found| bytes(found.usable_bytes))),
        ]))
        @for line in status.redundancy.iter().flat_map(Redundancy::details) { p { "May fail " (line) "." } }
        @if let Some(forecast) = &status.forecast { p { "Forecast: " (forecast.to_string()) "." } }
        (findings(&status))
        @for note in &status.notes { p.muted { "Note: " (note) } }
        @if !status.buckets_without_versioning.is_empty() {
            p.muted {
                "Buckets without versioning, where nothing can be undone: " (status.buckets_without_versioning.join(", "))
            }
        }
        (view::figures(&[
            ("Nodes", of_topology(status.nodes.len().to_string())),
            ("Nodes not answering", of_topology(status.nodes.iter().filter(|node| node.is_silent()).count().to_string())),
            ("Placement groups lacking replicas", figure(&|found| format!("{} of {placement_groups}", found.incomplete_groups))),
            ("Placement groups to move", of_topology(count(moving + to_move))),
        ]))
        @if let Some(erasure) = &status.erasure { (card("Erasure coding", "", &coding(erasure, status.redundancy.as_ref()))) }
        (card("Nodes", "", &nodes(cx, &status.nodes)))
        (card("Disks", "", &disks(&status)))
        (card("Metadata groups", "", &groups(&status)))
    };
    Ok(Page::new("Cluster", content))
}

/// An earlier release sends no findings, and its silence about jobs is no good news.
fn findings(status: &Status) -> Html {
    let (problems, warnings) = (status.sections(Severity::Problem), status.sections(Severity::Warning));
    html! {
        @if status.findings.as_ref().is_some_and(Vec::is_empty) { p.notice.good { "Healthy. Nothing needs attention." } }
        @if !problems.is_empty() { div.notice.bad { (sections("Needs attention", &problems)) } }
        @if !warnings.is_empty() { div.notice.warning { (sections("Warnings", &warnings)) } }
    }
}

fn sections(title: &str, sections: &[Section<'_>]) -> Html {
    html! {
        div {
            h2 { (title) }
            ul {
                @for section in sections {
                    li {
                        @for text in &section.texts { div { strong { (text) } } }
                        @if let Some(finding) = section.explained_by {
                            div { code { (finding.kind) } ": " (finding.meaning) }
                            div { "What to do: " (with_code(&finding.remedy)) }
                        }
                    }
                }
            }
        }
    }
}

/// Remedies have their commands in backticks.
fn with_code(text: &str) -> Html {
    html! {
        @for (at, part) in text.split('`').enumerate() { @if at % 2 == 1 { code { (part) } } @else { (part) } }
    }
}

/// `exceeded` is shown where too much has failed already.
fn failures(margin: Option<Margin>, exceeded: &str) -> String {
    let counted =
        |number: usize, noun: &str| format!("{number} {noun}{}", if number == 1 { "" } else { "s" });
    match margin {
        None => exceeded.to_owned(),
        Some(Margin { disks: 0, .. }) => "Nothing".to_owned(),
        Some(Margin { disks, hosts }) => {
            format!("{} or {}", counted(disks, "disk"), counted(hosts, "machine"))
        }
    }
}

fn coding(erasure: &Erasure, redundancy: Option<&Redundancy>) -> Html {
    let mut code = erasure.code.clone().unwrap_or_else(|| "None".to_owned());
    if erasure.paused {
        code.push_str(" (paused)");
    }
    let unknown = || "Unknown".to_owned();
    let reads = redundancy.map_or_else(unknown, |found| failures(found.without_read_outage, "Interrupted"));
    let damaged = erasure
        .walk
        .as_ref()
        .filter(|walk| !walk.outdated || walk.damaged > 0)
        .map_or_else(unknown, |walk| count(walk.lacking_shards()));
    html! {
        (view::figures(&[
            ("Code for new data", code),
            ("Waiting to be coded", bytes(erasure.backlog.uncoded_bytes + erasure.backlog.to_recode_bytes)),
            ("Stripes lacking shards", damaged),
            ("May fail without stopping reads", reads),
        ]))
        @for caveat in &erasure.caveats { p.notice.warning { "Note: " (caveat) } }
        table {
            thead { tr { th { "Code" } th.number.wide { "Stripes" } th.number { "Data" } th.number { "Raw space" } } }
            tbody {
                @for usage in &erasure.codes {
                    tr {
                        td { (usage.code) } td.number.wide { (count(usage.stripes)) }
                        td.number { (bytes(usage.bytes)) } td.number { (bytes(usage.raw_bytes)) }
                    }
                }
            }
        }
    }
}

fn nodes(cx: &Context<'_>, nodes: &[Node]) -> Html {
    html! {
        table {
            thead {
                tr { th { "Node" } th { "State" } th.wide { "Roles" } th.wide { "Zone" } (view::untitled("Actions")) }
            }
            tbody {
                @for node in nodes {
                    @let here = Url::page("cluster").with("target", &node.id);
                    tr {
                        td.name { (name(node)) " " code.wide.muted { (node.id) } }
                        td { (node_badge(node)) } td.wide { (node.roles.join(", ")) } td.wide { (node.zone) }
                        td.row-actions {
                            @if node.state == "draining" && cx.rights.on_cluster(Action::UndrainNode) { (cx.button(&here.action("undrain"), "Undrain")) }
                            @if node.state == "active" && nodes.len() > 1 && cx.rights.on_cluster(Action::DrainNode) {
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
                &format!("Drain {}?", name(node)),
                &cx.form(&Url::page("cluster").action("drain").with("target", &node.id), &fields),
            ))
        }
    }
}

fn disks(status: &Status) -> Html {
    // What the node of such a disk last reported is out of date.
    let stopped = || status.disks.iter().filter(|disk| disk.state != ServerDiskState::Running);
    let nodes = status.nodes.iter().filter(|node| {
        let was_replaced =
            node.state == "lost" && status.disks.iter().any(|disk| disk.address == node.address);
        !was_replaced && stopped().all(|disk| disk.address != node.address)
    });
    let state = |disk: &DataDir| match disk.state.as_str() {
        "sound" => badge(Tone::Good, "Healthy"),
        "full" => badge(Tone::Warning, "Full"),
        _ => badge(Tone::Bad, "Failed"),
    };
    let kind = |address: &str| {
        html! {
            @if let Some(disk) = status.disks.iter().find(|disk| disk.address == address) {
                " " (badge(Tone::Plain, status.kind_of(disk)))
                @if let Some(index) = &disk.blob_index { span.muted { " blob index on " (index) } }
            }
        }
    };
    let indexes = nodes.clone().filter(|node| {
        node.index_space.is_some()
            || status.disks.iter().any(|disk| disk.is_index_disk && disk.address == node.address)
    });
    html! {
        table {
            thead {
                tr {
                    th { "Directory" } th { "State" } th.wide { "Used" } th.number { "Free" } th.number.wide { "Size" }
                }
            }
            tbody {
                @for disk in stopped() {
                    tr {
                        td.name { (disk.address) (kind(&disk.address)) " " span.muted { (disk.reason) } }
                        td { (stopped_badge(disk.state)) } td.wide {} td.number {} td.number.wide {}
                    }
                }
                @for node in indexes { tr { td.name { (node.address) (kind(&node.address)) } (index_cells(node)) } }
                @for node in nodes { @for disk in node.disk.iter().flat_map(|storage| &storage.data_dirs) {
                    tr {
                        td.name { (disk.path) (kind(&node.address)) " " span.muted { (node.address) " " (disk.reason) } }
                        @if node.is_silent() {
                            td { (badge(Tone::Plain, "Unknown")) } td.wide {} td.number {}
                        } @else {
                            td { (state(disk)) }
                            td.wide {
                                (chart::shares(&[disk.capacity_bytes.saturating_sub(disk.free_bytes)], disk.capacity_bytes))
                            }
                            td.number { (bytes(disk.free_bytes)) }
                        }
                        td.number.wide { (bytes(disk.capacity_bytes)) }
                    }
                } }
            }
        }
    }
}

fn index_cells(node: &Node) -> Html {
    html! {
        @if let Some(space) = node.index_space {
            td { @if space.full { (badge(Tone::Bad, "Full")) } @else { (badge(Tone::Good, "Healthy")) } }
            td.wide { (chart::shares(&[space.capacity_bytes.saturating_sub(space.free_bytes)], space.capacity_bytes)) }
            td.number { (bytes(space.free_bytes)) } td.number.wide { (bytes(space.capacity_bytes)) }
        } @else {
            td { (badge(Tone::Plain, "Unknown")) } td.wide {} td.number {} td.number.wide {}
        }
    }
}

fn stopped_badge(state: ServerDiskState) -> Html {
    match state {
        ServerDiskState::Failed => badge(Tone::Bad, "Failed"),
        ServerDiskState::Empty => badge(Tone::Bad, "Empty"),
        ServerDiskState::Removed => badge(Tone::Plain, "Removed"),
        ServerDiskState::Unknown => badge(Tone::Plain, "Unknown"),
        _ => badge(Tone::Warning, "Starting"),
    }
}

fn groups(status: &Status) -> Html {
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
                            ).map_or("None", name))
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
    let (call, done) = match action {
        "drain" => (Call::DrainNode, "The node is being drained."),
        "undrain" => (Call::UndrainNode, "The node takes data again."),
        _ => return Err(Failure::unknown_action()),
    };
    cx.store.send(call.request().query("node", cx.params.required("target")?)).await?;
    Ok(Outcome::done(done))
}

#[cfg(test)]
mod tests {
    use super::*;
    use esker_client::api::cluster::erasure::Walk;
    use esker_client::api::cluster::kinds::DELIVERY_FAILING;

    #[test]
    fn only_an_empty_list_is_healthy_and_findings_stay_text() {
        let mut status = Status { healthy: true, ..Status::default() };
        assert_eq!(findings(&status).into_string(), "");
        status.set_findings(Vec::new(), Vec::new());
        assert!(findings(&status).into_string().contains("Nothing needs attention"));
        status.set_findings(Vec::new(), vec![DELIVERY_FAILING.finding("<b>")]);
        let page = findings(&status).into_string();
        assert!(page.contains("&lt;b&gt;") && page.contains("<code>esker target list</code>"), "{page}");
        assert!(!page.contains("Nothing needs attention"), "{page}");
    }

    #[test]
    fn stripes_still_lack_shards_after_their_loss_was_accepted() {
        let walk = Some(Walk { damaged: 1, accepted_losses: 9, ..Walk::default() });
        let page = coding(&Erasure { walk, ..Erasure::default() }, None).into_string();
        assert!(page.contains("Stripes lacking shards</dt><dd>10<"), "{page}");
    }
}
