//! The table of users, with what each may do and when it last did.

use super::{policy_name, user_url};
use crate::context::Context;
use crate::failure::Result;
use crate::store::{Fields as _, for_each};
use crate::view::format::time_text;
use esker_access::canned;
use esker_client::users::DISABLED;
use esker_s3::xml::Element;
use maud::{Html, html};

/// Most keys of one user whose last use is looked up.
const KEYS_MAX: usize = 5;

pub(super) async fn table(cx: &Context<'_>, users: &[Element]) -> Html {
    let rows = for_each(users, |user| row(cx, user)).await;
    html! {
        table {
            thead { tr { th { "Name" } th { "Access" } th.wide { "Last used" } th.wide { "Created" } } }
            tbody { @for (user, cells) in users.iter().zip(rows) { tr { (cells) td.wide.muted { (time_text(user.field("CreateDate"))) } } } }
        }
    }
}

async fn row(cx: &Context<'_>, user: &Element) -> Html {
    let name = user.field("UserName");
    let (access, used) = (access(cx, name).await, last_use(cx, name).await);
    html! {
        td.text { a href=(user_url(name)) { (name) } }
        td.text {
            @match access {
                _ if user.optional("Suspended").is_some() => { "Suspended: " (user.field("Suspended")) },
                Ok(access) if access.is_empty() => span.muted { "None" },
                Ok(access) => (access.join("; ")),
                Err(_) => span.muted { "Unknown" },
            }
        }
        td.wide.muted { (used.unwrap_or_else(|_| html! { "Unknown" })) }
    }
}

async fn access(cx: &Context<'_>, user: &str) -> Result<Vec<String>> {
    let whose = [("UserName", user)];
    let attached = cx.store.iam_list("ListAttachedUserPolicies", &whose, "AttachedPolicies").await?;
    let mut access: Vec<_> =
        attached.iter().map(|it| policy_name(it.field("PolicyArn")).to_owned()).collect();
    for Element { text: name, .. } in cx.store.iam_list("ListUserPolicies", &whose, "PolicyNames").await? {
        if name == DISABLED {
            return Ok(vec!["Disabled".to_owned()]);
        }
        let grant = if canned::named(&name).is_some() {
            cx.store.client.read_grant(user, &name).await?
        } else {
            None
        };
        access.push(grant.map_or(name, |grant| grant.to_string()));
    }
    let groups = cx.store.iam_list("ListGroupsForUser", &whose, "Groups").await?;
    access.extend(groups.iter().map(|group| format!("group {}", group.field("GroupName"))));
    Ok(access)
}

async fn last_use(cx: &Context<'_>, user: &str) -> Result<Html> {
    let keys = cx.store.iam_list("ListAccessKeys", &[("UserName", user)], "AccessKeyMetadata").await?;
    if keys.is_empty() || keys.len() > KEYS_MAX {
        return Ok(html! { @if keys.is_empty() { "No key" } @else { (keys.len()) " keys" } });
    }
    let mut last = None;
    for key in &keys {
        let used = cx.store.iam("GetAccessKeyLastUsed", &[("AccessKeyId", key.field("AccessKeyId"))]).await?;
        // Times in this format sort as texts.
        last = last.max(used.optional("AccessKeyLastUsed/LastUsedDate"));
    }
    Ok(last.map_or_else(|| html! { "Never" }, |last| time_text(&last)))
}
