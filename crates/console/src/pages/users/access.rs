//! “This program may use this bucket” in one step, as `esker user add` does it.

use super::user_url;
use crate::context::Context;
use crate::failure::{Failure, Result};
use crate::pages::Outcome;
use crate::store::Fields as _;
use crate::url::Url;
use crate::view::format::time_text;
use crate::view::{self, hidden};
use esker_access::{Action, BucketGrant, EntityKind, canned};
use esker_client::NewKey;
use esker_s3::xml::Element;
use maud::{Html, html};

/// The canned policies that are offered. The first is preselected.
const LEVELS: [(&str, &str); 3] = [
    ("read-only", "Read only"),
    ("append-only", "Read and write, but never destroy history"),
    ("read-write", "Read, write and delete for good"),
];
const LIFETIMES: [(u32, &str); 4] =
    [(1, "After a day"), (30, "After 30 days"), (90, "After 90 days"), (365, "After a year")];
/// Most bucket names that are suggested. Any other can be typed.
const SUGGESTIONS_MAX: usize = 100;

/// The button and its dialog: for a new user, or for one that exists.
pub(in crate::pages) async fn dialog(cx: &Context<'_>, user: Option<&str>, bucket: &str) -> Html {
    let needs: &[Action] = if user.is_some() {
        &[Action::PutUserPolicy]
    } else {
        &[Action::CreateUser, Action::PutUserPolicy, Action::CreateAccessKey]
    };
    if !needs.iter().all(|action| cx.rights.on_entities(*action, EntityKind::User)) {
        return Html::default();
    }
    let buckets = match bucket.is_empty() && cx.rights.to_list_buckets() {
        true => cx.store.client.bucket_page(SUGGESTIONS_MAX, None).await.unwrap_or_default().0,
        false => Vec::new(),
    };
    let fields = html! {
        @if let Some(user) = user { (hidden("UserName", user)) } @else { (view::field("Name of the program or person", "program")) }
        label { "Bucket" input name="granted" list="buckets" value=(bucket) required autocomplete="off" autocapitalize="off" spellcheck="false"; }
        datalist id="buckets" { @for bucket in &buckets { option value=(bucket.name) {} } }
        label { "Access" select name="level" { @for (name, label) in LEVELS { option value=(name) { (label) " (" (name) ")" } } } }
        @if user.is_none() {
            label {
                "The key expires" select name="seconds" {
                    option value="" { "Never" } @for (days, label) in LIFETIMES { option value=(days * 86_400) { (label) } }
                }
            }
        }
        (view::submit("grant", if user.is_some() { "Give access" } else { "Create key" }))
    };
    let (page, label, title) = match user {
        Some(user) => (user_url(user), "Give a bucket…", "Give this user a bucket"),
        None => (Url::page("users"), "Give access…", "Give a program access to a bucket"),
    };
    html! {
        button.primary[user.is_none() && bucket.is_empty()] popovertarget="grant" { (label) }
        (view::dialog("grant", title, &cx.form(&page.action("Grant"), &fields)))
    }
}

pub(super) async fn grant(cx: &Context<'_>) -> Result<Outcome> {
    let (params, client) = (&cx.params, &cx.store.client);
    let policy = LEVELS
        .iter()
        .find(|(name, _)| *name == params.text("level"))
        .and_then(|(name, _)| canned::named(name));
    let policy = policy.ok_or_else(|| Failure::invalid("Choose the kind of access."))?;
    // Unlike a script, a person who names a missing bucket has mistyped it. This also keeps wildcards out of the policy.
    let bucket = params.required("granted")?.trim();
    if cx.rights.in_bucket(bucket).await.is_missing() {
        return Err(Failure::invalid(format!("There is no bucket named “{bucket}”.")));
    }
    let grant = BucketGrant { policy, buckets: vec![bucket.to_owned()] };
    if let Some(user) = params.get("UserName") {
        // Grants add up, and so do their denials, so a second one would not mean what the form says.
        for other in LEVELS
            .iter()
            .filter_map(|(name, _)| canned::named(name))
            .filter(|other| other.name != policy.name)
        {
            if let Ok(Some(held)) = client.read_grant(user, other.name).await
                && held.buckets.contains(&grant.buckets[0])
            {
                return Err(Failure::invalid(format!("{user} has {held}. Revoke {bucket} there first.")));
            }
        }
        client.grant(user, &grant).await?;
        return Ok(Outcome::done(&format!("{user} now has {grant}.")));
    }
    let (user, seconds) =
        (params.required("program")?.trim(), params.number("seconds")?.map(|it| it.to_string()));
    client.iam("CreateUser", &[("UserName", user)]).await.map_err(|error| {
        match error.is("EntityAlreadyExists") {
            true => Failure::invalid(format!(
                "A user named {user} exists. Choose another name, or give the bucket on that user’s page."
            )),
            false => error.into(),
        }
    })?;
    let partly = |error: esker_client::Error| {
        Failure::from(error).after(&format!("The user {user} was added, but has no key; finish on its page."))
    };
    client.grant(user, &grant).await.map_err(partly)?;
    let mut parameters = vec![("UserName", user)];
    if let Some(seconds) = &seconds {
        // Only service keys expire.
        parameters.extend([("DurationSeconds", seconds.as_str()), ("Service", "true")]);
    }
    let reply = client.iam("CreateAccessKey", &parameters).await.map_err(partly)?;
    new_key(cx, &reply, &format!("{user} has {grant}. "))
}

/// Shows the key in a reply to CreateAccessKey, with all that a client needs beside it.
pub(super) fn new_key(cx: &Context<'_>, reply: &Element, lead: &str) -> Result<Outcome> {
    let mut key = NewKey::read(&cx.store.client, reply, "AccessKey");
    (key.region, key.endpoint) = (cx.console.settings.region.clone(), cx.s3_url()?.to_string());
    Ok(Outcome::Notice(html! {
        div.stack.grow {
            p {
                (lead) strong { "Copy the secret key now." } " It is shown only this once."
                @if let Some(expires) = &key.expires { " It expires on " (time_text(expires)) "." }
            }
            div.grid {
                (view::copyable("Access key", reply.field("AccessKey/AccessKeyId")))
                (view::copyable("Secret key", reply.field("AccessKey/SecretAccessKey")))
            }
            (view::copyable_lines("For a shell", &key.exports()))
        }
    }))
}
