//! The figures of several clusters, side by side in Markdown.

use super::costs::Counts;
use super::healing::Healing;
use super::{Figures, Shape};

const COUNTS: [&str; 4] = ["messages", "bytes", "syncs", "rows"];

/// One table of costs and, if it was observed, one of healing, with a column for each cluster.
pub fn tables(all: &[Figures]) -> String {
    let row = |name: &str, cell: &dyn Fn(&Figures) -> String| {
        format!("| {name} | {} |\n", all.iter().map(cell).collect::<Vec<_>>().join(" | "))
    };
    let head = |name: &str| row(name, &|it| title(it.shape)) + &row("---", &|_| "---:".to_owned());
    let mut text = head(&COUNTS.join(" / "));
    for (at, cost) in all.first().into_iter().flat_map(|first| &first.costs.requests).enumerate() {
        text +=
            &row(cost.name, &|it| it.costs.requests.get(at).map(|cost| shown(cost.each)).unwrap_or_default());
    }
    text += &row("an idle second, mean node", &|it| shown(it.costs.idle));
    text += &row("an idle second, busiest node", &|it| shown(it.costs.idle_busiest));
    text +=
        &row("an idle second, keep-alive probes of the mean node", &|it| format!("{:.0}", it.costs.idle[4]));
    text += &row("inline PUTs: busiest node's messages over the mean", &|it| {
        format!("{:.1}", it.costs.requests[0].busiest)
    });
    if all.iter().any(|it| it.shape.groups.is_some()) {
        let cell = |it: &Figures| format!("{:.1}", it.costs.requests[0].busiest_other);
        text += &row("the same without the voters of group 0", &cell);
        return text;
    }
    let healing = |name, cell: fn(&Healing) -> String| {
        row(name, &|it| it.healing.as_ref().map(cell).unwrap_or_default())
    };
    [
        text + "\n",
        head("healing"),
        healing("placement groups", |it| it.placement_groups.to_string()),
        healing("largest deviation from an even share", |it| format!("{:.0} %", 100.0 * it.imbalance)),
        healing("garbage is freed with three nodes down", |it| {
            if it.frees_garbage { "yes" } else { "no" }.to_owned()
        }),
        healing("a lost node is rebuilt from / on so many nodes", |it| {
            format!("{} / {}", it.sources, it.targets)
        }),
        healing("seconds for that, without data", |it| it.rebuild.as_secs().to_string()),
        healing("a new node moves so many times its share", |it| format!("{:.2}", it.moved)),
    ]
    .concat()
}

fn title(shape: Shape) -> String {
    match shape.groups {
        Some(_) => format!("{} nodes, {} further groups", shape.nodes, shape.further_groups()),
        None => format!("{} nodes, {} with metadata", shape.nodes, shape.metadata_nodes),
    }
}

fn shown([messages, bytes, syncs, rows, _]: Counts) -> String {
    format!("{messages:.1} / {bytes:.0} / {syncs:.1} / {rows:.1}")
}
