//! The section about everything that leads out of the cluster or into it: targets, queues, mirrors and imports.

pub(super) mod imports;
pub(super) mod mirror;
pub(super) mod mirror_list;
pub(super) mod queues;
pub(super) mod target;
pub(super) mod target_list;

use crate::context::Context;
use crate::url::Url;
use crate::view::{self, layout};
use esker_access::Action;
use esker_client::api::targets::{STORE, Target};
use maud::{Html, ToHtml, html};

/// The top of one of the section's lists, whose tab has the same title.
fn heading(cx: &Context<'_>, title: &str, lead: &str, actions: impl ToHtml) -> Html {
    let tabs: Vec<_> =
        layout::connections(cx).into_iter().map(|(label, page)| (label, Url::page(page))).collect();
    html! { (view::heading(title, lead, actions)) @if tabs.len() > 1 { (view::tabs(&tabs, title)) } }
}

/// The way back from one entry to its list.
fn crumbs(list: &str, page: &str) -> Html {
    html! { nav.crumbs aria-label="Path" { a href=(Url::page(page)) { (list) } } }
}

/// A page that is told which target is meant.
pub(super) fn target_url(page: &str, target: &Target) -> Url {
    Url::page(page).with("name", &target.name).with("account", &target.account)
}

/// The targets of the session's account; none if it may not list them.
pub(super) async fn own_targets(cx: &Context<'_>) -> Vec<Target> {
    if !cx.rights.on_cluster(Action::ManageTargets) {
        return Vec::new();
    }
    let Ok(account) = cx.store.client.own_account().await else { return Vec::new() };
    cx.store.client.targets(Some(&account)).await.unwrap_or_default().targets
}

/// The names of those that are other S3 stores.
pub(super) fn stores(targets: &[Target]) -> Vec<&str> {
    targets.iter().filter(|target| target.kind == STORE).map(|target| target.name.as_str()).collect()
}
