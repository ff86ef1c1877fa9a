//! Erasure coding as people read it.

use crate::admin::table::failures;
use crate::format::{align_right, bytes, counted, span, table};
use esker_client::api::cluster::erasure::{Backlog, Erasure, Plan, Walk};
use esker_client::api::jobs::Job;
use esker_s3::printable::printable;
use std::fmt::Write as _;

fn lines<'a>(lines: impl IntoIterator<Item = (&'a str, String)>) -> String {
    lines.into_iter().fold(String::new(), |mut text, (name, value)| {
        let _ = writeln!(text, "{name:<9} {value}");
        text
    })
}

fn code(erasure: &Erasure) -> String {
    match (&erasure.code, &erasure.misfit) {
        (Some(code), _) if *code == erasure.mode => code.clone(),
        (Some(code), _) => format!("{code} ({})", erasure.mode),
        (None, Some(misfit)) => format!("none: {misfit}"),
        (None, None) => "off".to_owned(),
    }
}

/// One line for `esker admin status`.
pub(in crate::admin) fn summary(erasure: &Erasure) -> String {
    let (data, raw) = erasure.codes.iter().fold((0, 0), |sum, it| (sum.0 + it.bytes, sum.1 + it.raw_bytes));
    let backlog = backlog(&erasure.backlog);
    format!("{}; {} coded, in {} of raw space; backlog: {backlog}", code(erasure), bytes(data), bytes(raw))
}

pub(super) fn settings(erasure: &Erasure) -> String {
    let (after, rate) = (span(erasure.after_seconds), bytes(erasure.bytes_per_second));
    let paused = if erasure.paused { "paused; " } else { "" };
    let coding = format!("{paused}of replicas older than {after}, at up to {rate}/s on each node");
    lines([("code", code(erasure))].into_iter().chain(erasure.code.as_ref().map(|_| ("coding", coding))))
}

pub(super) fn backlog(backlog: &Backlog) -> String {
    let parts = [
        (backlog.uncoded_bytes, "to code"),
        (backlog.surplus_bytes, "of replicas to delete"),
        (backlog.to_recode_bytes, "to recode"),
        (backlog.to_move_bytes, "to move"),
    ];
    let parts =
        parts.iter().filter(|(size, _)| *size > 0).map(|(size, what)| format!("{} {what}", bytes(*size)));
    let mut parts: Vec<String> = parts.collect();
    if backlog.disputed_blobs > 0 {
        parts.push(counted(
            backlog.disputed_blobs,
            "blob whose replicas differ or are corrupt",
            "blobs whose replicas differ or are corrupt",
        ));
    }
    if backlog.unknown_nodes > 0 {
        parts.push(format!("unknown for {}", counted(backlog.unknown_nodes, "node", "nodes")));
    }
    if parts.is_empty() { "none".to_owned() } else { parts.join(", ") }
}

/// `stripes_now` is exact, while the walk's counts are as old as the walk.
fn walk(walk: &Walk, stripes_now: u64) -> String {
    let Walk { stripes, without_spare, unavailable, unreadable, misplaced, .. } = walk;
    let when = match (walk.running, walk.age_seconds) {
        (true, _) => "a check is running".to_owned(),
        (false, age) => format!("checked {} ago", span(age.unwrap_or(0))),
    };
    let damaged = walk.lacking_shards();
    let lost = match walk.accepted_losses {
        0 => format!("{unreadable} lost"),
        accepted => format!("{} lost ({accepted} accepted)", unreadable + accepted),
    };
    let counts = format!(
        "{damaged} of {stripes} damaged, {without_spare} without a spare shard, {unavailable} unreachable, {lost}, {misplaced} misplaced"
    );
    match walk.outdated {
        true => format!("not known until they are checked again; the last check found {counts}"),
        false if walk.running || stripes_now <= *stripes => format!("{counts}; {when}"),
        false if *stripes == 0 => format!("{stripes_now} not checked yet; there were none when last {when}"),
        false => format!("{counts}; {when}; at least {} not checked yet", stripes_now - stripes),
    }
}

pub(super) fn status(erasure: &Erasure) -> String {
    let caveat =
        if erasure.code.is_some() { " (as last reported; may leave out recent uploads)" } else { "" };
    let mut facts = vec![("backlog", backlog(&erasure.backlog) + caveat)];
    let left = erasure.backlog.seconds_left.filter(|left| *left > 0);
    facts.extend(left.map(|left| ("time left", format!("{} at the rate limit", span(left)))));
    let stripes: u64 = erasure.codes.iter().map(|code| code.stripes).sum();
    facts.extend(erasure.walk.iter().map(|found| ("stripes", walk(found, stripes))));
    facts.extend(erasure.run.iter().map(|run| {
        let state = match &run.blocked {
            _ if run.finished => "finished".to_owned(),
            Some(why) => format!("stopped: {why}"),
            None => format!("waiting for {}", run.waiting_for.join("; ")),
        };
        ("run", format!("started {}, {state}", run.started))
    }));
    facts.extend(erasure.caveats.iter().map(|caveat| ("note", caveat.clone())));
    let mut text = settings(erasure) + &lines(facts);
    if !erasure.codes.is_empty() {
        let mut codes = table(&["CODE", "STRIPES", "DATA", "RAW"]);
        for it in &erasure.codes {
            codes.add_row([it.code.clone(), it.stripes.to_string(), bytes(it.bytes), bytes(it.raw_bytes)]);
        }
        align_right(&mut codes, &[1, 2, 3]);
        let _ = writeln!(text, "\n{}", codes.trim_fmt());
    }
    let mut nodes =
        table(&["NODE", "ADDRESS", "STATE", "SHARDS", "SIZE", "TO CODE", "TO DELETE", "REPORTED"]);
    for node in &erasure.nodes {
        let reported = |size| node.report_age_seconds.map_or_else(|| "-".to_owned(), |_| bytes(size));
        let is_given_up = matches!(node.state.as_str(), "lost" | "removed");
        nodes.add_row([
            node.id.clone(),
            node.address.clone(),
            if node.silent && !is_given_up { "silent".to_owned() } else { node.state.clone() },
            node.shards.to_string(),
            bytes(node.shard_bytes),
            reported(node.uncoded_bytes),
            reported(node.surplus_bytes),
            node.report_age_seconds.map_or_else(|| "never".to_owned(), |age| format!("{} ago", span(age))),
        ]);
    }
    align_right(&mut nodes, &[3, 4, 5, 6]);
    let _ = writeln!(text, "\n{}", nodes.trim_fmt());
    text
}

pub(super) fn verified(job: &Job) -> String {
    let intact = if job.failed == 0 { "; no damage was found" } else { "" };
    let mut text = format!("verified {}{intact}\n", counted(job.changed, "stripe", "stripes"));
    for failure in &job.failures {
        let _ = writeln!(
            text,
            "{}, {}",
            counted(failure.count, "version", "versions"),
            printable(&failure.reason)
        );
        for item in &failure.items {
            let _ = writeln!(text, "  {}", printable(item));
        }
        if failure.count > failure.items.len() as u64 {
            text.push_str("  the gateways' logs name the others\n");
        }
    }
    text
}

pub(super) fn plan(plan: &Plan) -> String {
    let against =
        plan.code.as_ref().map(|_| format!(", against {} with replicas", bytes(plan.replicated_bytes)));
    let mut facts = vec![
        ("code", plan.code.clone().unwrap_or_else(|| "none: replicas".to_owned())),
        ("raw", bytes(plan.raw_bytes)),
    ];
    if plan.misfit.is_none() {
        facts.push(("usable", bytes(plan.usable_bytes) + &against.unwrap_or_default()));
    }
    // Rounding leaves a little on any cluster.
    if plan.unusable_bytes > plan.raw_bytes / 1000 {
        facts.push((
            "unusable",
            format!("{} of raw space, because sizes or weights are uneven", bytes(plan.unusable_bytes)),
        ));
    }
    facts.extend(plan.survives.map(|margin| ("survives", format!("the loss of {}", failures(margin)))));
    if plan.to_convert_bytes > 0 {
        let (size, time) = (bytes(plan.to_convert_bytes), span(plan.convert_seconds));
        facts.push(("convert", format!("up to {size}, which takes {time} at the rate limit")));
    }
    lines(facts.into_iter().chain(plan.notes.iter().map(|note| ("note", note.clone()))))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn stripes_stay_lost_after_that_was_accepted() {
        let text = walk(&Walk { stripes: 10, accepted_losses: 10, ..Walk::default() }, 10);
        assert!(text.starts_with("10 of 10 damaged") && text.contains("10 lost (10 accepted)"), "{text}");
    }

    #[test]
    fn stripes_that_are_newer_than_the_last_check_are_not_counted_as_intact() {
        let shown = |stripes, now| walk(&Walk { stripes, age_seconds: Some(5), ..Walk::default() }, now);
        assert!(shown(0, 7).starts_with("7 not checked yet") && !shown(0, 7).contains("damaged"));
        assert!(
            shown(4, 7).starts_with("0 of 4 damaged") && shown(4, 7).ends_with("at least 3 not checked yet")
        );
        assert!(shown(7, 4).ends_with(" ago"), "deleted stripes leave none unchecked");
    }
}
