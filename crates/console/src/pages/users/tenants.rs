//! The cards about the directory and about limits. Each is left out if there is nothing to show, or the user may not see it.

use super::{group_url, user_url};
use crate::context::Context;
use crate::view::format::{bytes, count, plural, time};
use crate::view::{Tone, badge, card};
use esker_client::api::Second;
use maud::{Html, html};

/// Most suspended users that are named.
const SUSPENDED_MAX: usize = 25;

pub(super) async fn ldap(cx: &Context<'_>) -> Html {
    let status = cx.store.client.ldap_status().await.ok();
    let Some(status) = status.filter(|it| it.url.is_some() || !it.users.is_empty()) else { return html! {} };
    let suspended: Vec<_> =
        status.users.iter().filter_map(|it| Some((&it.user, it.suspended.as_ref()?))).collect();
    let content = html! {
        div.item {
            span.grow.text { (status.url.as_deref().unwrap_or("This gateway has no --ldap-url")) }
            span.muted { @if let Some(Second(at)) = status.refreshed { "Refreshed " (time(at)) } @else { "Never refreshed" } }
        }
        @for problem in &status.problems { div.item { (badge(Tone::Bad, "Failing")) span.grow.text { (problem) } } }
        @for link in &status.groups {
            div.item { a href=(group_url(&link.group)) { (link.group) } span.grow.text.muted { (link.dn) } }
        }
        @for (user, why) in suspended.iter().take(SUSPENDED_MAX) {
            div.item { a href=(user_url(user)) { (user) } span.grow.muted { "Suspended: " (why) } }
        }
        @if suspended.len() > SUSPENDED_MAX {
            div.item.muted { code { "esker ldap status" } " names " (plural((suspended.len() - SUSPENDED_MAX) as u64, "further user")) "." }
        }
    };
    let (linked, stopped) = (plural(status.users.len() as u64, "linked user"), count(suspended.len() as u64));
    card("Directory", html! { span.muted { (linked) ", " (stopped) " suspended" } }, &content)
}

pub(super) async fn limits(cx: &Context<'_>) -> Html {
    let list = cx.store.client.limits(None).await.ok();
    let Some(list) = list.filter(|list| !list.limits.is_empty()) else { return html! {} };
    let amount = |amount: Option<u64>, show: fn(u64) -> String| amount.map_or_else(|| "Any".to_owned(), show);
    let content = html! {
        table {
            thead { tr {
                th { "Holder" } th { "Requests a second" } th.wide { "At a time" } th.wide { "Bytes a second" } th { "Refused here" }
            } }
            tbody { @for limit in &list.limits { tr {
                td.text { (limit.holder) @if let Some(account) = &limit.account { span.muted { " of " (account) } } }
                td { (amount(limit.requests, count)) }
                td.wide { (amount(limit.concurrent, count)) }
                td.wide { (amount(limit.bandwidth, bytes)) }
                td { (count(limit.refused)) }
            } } }
        }
    };
    card("Limits of each gateway", "", &content)
}
