//! What rules would remove, shown before they are saved.

use super::sentences;
use crate::context::Context;
use crate::failure::Result;
use crate::url::Url;
use crate::view::format::{bytes, count, plural, time};
use crate::view::{self, card};
use esker_client::lifecycle::{Simulation, Total};
use esker_s3::lifecycle::{LifecycleConfiguration, Rule};
use esker_s3::printable::printable;
use maud::{Html, html};

/// Most versions that a preview looks at.
const VERSIONS_MAX: u64 = 10_000;

/// The preview keeps to the keys that the `changed` rules can touch, so that the rest of a large bucket does not use it up.
pub(super) async fn show(
    cx: &Context<'_>,
    bucket: &str,
    rules: &LifecycleConfiguration,
    changed: &[&Rule],
) -> Result<Html> {
    let common = |one: String, other: String| {
        one.chars().zip(other.chars()).take_while(|(a, b)| a == b).map(|(a, _)| a).collect()
    };
    let prefix =
        changed.iter().map(|rule| sentences::prefix(&rule.filter)).reduce(common).unwrap_or_default();
    let present = (cx.now, cx.console.settings.calendar);
    let mut found =
        Simulation::run(&cx.store.client, (bucket, &prefix), rules, present, VERSIONS_MAX).await?;
    found.effects.append(&mut found.consequences);
    let amount = |total: Total| html! { (count(total.versions)) @if total.bytes > 0 { " " span.whole { "(" (bytes(total.bytes)) ")" } } };
    let content = html! {
        @if found.effects.is_empty() {
            (view::empty(
                if found.is_complete { "No version that is there now" } else { "None of the first versions" },
                "The rules also apply to everything that is written later.",
            ))
        } @else {
            table {
                thead { tr { th { "Rule" } th.number { "At once" } th.number { "Later" } th.wide { "From" } } }
                tbody {
                    @for ((rule, what), effect) in &found.effects {
                        tr {
                            td.name { strong { (rule) } " " (what) }
                            td.number.text.danger[effect.now.versions > 0] { (amount(effect.now)) }
                            td.number.text { (amount(effect.later)) }
                            td.wide.muted { @if let Some(at) = effect.first_later { (time(at)) } }
                        }
                    }
                }
            }
        }
        @if !found.sample.is_empty() {
            p.card-foot {
                "Among those that go at once: "
                @for (number, entry) in found.sample.iter().enumerate() {
                    @if number > 0 { ", " }
                    a href=(Url::of_key("object", bucket, &entry.key).with("version", &entry.id)) { (printable(&entry.key)) }
                }
            }
        }
        @if changed.iter().any(|rule| rule.abort_days.is_some()) {
            p.card-foot.muted { "Unfinished uploads are not counted here. Those that are old enough are discarded at once." }
        }
        @if found.state.has_lock { p.card-foot.muted { "Locked versions are counted, but stay until their lock ends." } }
    };
    let looked_at = format!(
        "Of {}{}",
        if found.is_complete { "" } else { "the first " },
        plural(found.total.versions, "version")
    );
    Ok(html! {
        @if !found.is_complete {
            div.notice.warning { div.stack.grow {
                p { "There are too many versions to preview in full, so the rules may remove much more. To cover all, save them to a file and run esker lifecycle simulate " (bucket) " --rules FILE." }
                (view::copyable("The rules", &rules.to_xml()))
            } }
        }
        (card("What these rules would remove", html! { span.muted { (looked_at) @if !prefix.is_empty() { " under " (printable(&prefix)) } } }, &content))
    })
}
