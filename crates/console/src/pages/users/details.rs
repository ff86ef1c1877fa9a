//! The pages of one user, one group and one policy.

use super::{access, group_url, lockout, policy_field, policy_name, policy_url, user_url};
use crate::context::Context;
use crate::failure::{Failure, Result};
use crate::store::Fields as _;
use crate::url::Url;
use crate::view::format::{indented, time_text};
use crate::view::layout::Page;
use crate::view::{self, Tone, badge, card, hidden};
use esker_access::{Action, EntityKind};
use esker_client::grant_in;
use esker_s3::encoding::{Plus, decode};
use esker_s3::xml::Element;
use maud::{Html, html};

const MEMBERS_PER_PAGE: &str = "100";

pub(in crate::pages) async fn user(cx: &Context<'_>) -> Result<Page> {
    let name = cx.params.required("UserName")?;
    let (here, whose) = (user_url(name), [("UserName", name)]);
    let keys = cx.store.iam_list("ListAccessKeys", &whose, "AccessKeyMetadata").await?;
    let policies =
        policies(cx, &here, "User", &whose).await.unwrap_or_else(|failure| view::unavailable(&failure));
    let own = cx.store.iam_list("ListGroupsForUser", &whose, "Groups").await;
    let all = cx.store.iam_list("ListGroups", &[], "Groups").await.unwrap_or_default();
    let groups = own
        .as_deref()
        .map_or_else(view::unavailable, |own| memberships(cx, &here, "GroupName", group_url, own, &all));
    let grant = access::dialog(cx, Some(name), "").await;
    let (buttons, notice) = lockout::controls(cx, name).await;
    let described = cx.store.iam("GetUser", &whose).await.ok();
    let [dn, suspended] = ["User/LdapDn", "User/Suspended"].map(|path| described.as_ref()?.optional(path));
    let lead = dn.map(|dn| format!("Linked to {dn} in the directory."));
    let content = html! {
        (top(name, lead.as_deref().unwrap_or("A user needs a key to sign in, and a policy to do anything."), &buttons))
        (notice)
        @if let Some(why) = suspended { p.notice.warning { "This user is suspended, so no key works: " (why) "." } }
        (card("Access keys", form(cx, &here.action("CreateAccessKey"), &html! { button { "Create key" } }), &key_list(cx, &here, &keys)))
        div.grid { (card("Policies", grant, &policies)) (card("Groups", "", &groups)) }
    };
    Ok(Page::new(name, content))
}

pub(in crate::pages) async fn group(cx: &Context<'_>) -> Result<Page> {
    let name = cx.params.required("GroupName")?;
    let (here, whose) = (group_url(name), [("GroupName", name)]);
    let page = cx
        .store
        .iam("GetGroup", &[whose[0], ("MaxItems", MEMBERS_PER_PAGE), ("Marker", cx.params.text("after"))])
        .await?;
    let next = view::next_page(page.optional("Marker").map(|marker| here.with("after", marker)));
    let dn = page.optional("Group/LdapDn");
    let members = page.into_child("Users").children;
    let policies =
        policies(cx, &here, "Group", &whose).await.unwrap_or_else(|failure| view::unavailable(&failure));
    // Typed, since there may be too many users for a list.
    let addition =
        html! { div.card-foot.inline { div.grow { (view::field("User", "UserName")) } button { "Add" } } };
    let members = html! {
        @if let Some(dn) = dn {
            div.item.muted.text { "The directory decides who is in this group: " (dn) }
            @for name in members.iter().map(|user| user.field("UserName")) { div.item { a href=(user_url(name)) { (name) } } }
            (next)
        } @else {
            (memberships(cx, &here, "UserName", user_url, &members, &[])) (next) (form(cx, &here.action("AddUserToGroup"), &addition))
        }
    };
    let content = html! {
        (top(name, "Every member has this group’s policies.", &deletion(cx, &here.action("DeleteGroup"), "group")))
        div.grid {
            (card("Members", "", &members)) (card("Policies", "", &policies))
        }
    };
    Ok(Page::new(name, content))
}

pub(in crate::pages) async fn policy(cx: &Context<'_>) -> Result<Page> {
    let arn = cx.params.required("PolicyArn")?;
    let (here, which) = (policy_url(arn), ("PolicyArn", arn));
    let policy = cx.store.iam("GetPolicy", &[which]).await?.into_child("Policy");
    let (name, current) = (policy_name(arn), policy.field("DefaultVersionId"));
    let version = cx.store.iam("GetPolicyVersion", &[which, ("VersionId", current)]).await?;
    let document = decoded(version.into_child("PolicyVersion").field("Document"));
    if arn.starts_with("arn:aws:iam::aws:") {
        let content = html! {
            (top(name, "This policy is built in, and can’t be changed.", &Html::default())) div.card {
                pre tabindex="0" { (document) }
            }
        };
        return Ok(Page::new(name, content));
    }
    let mut older = cx.store.iam_list("ListPolicyVersions", &[which], "Versions").await?;
    older.retain(|version| version.field("VersionId") != current);
    let fields = html! { (policy_field(&document)) (hidden("SetAsDefault", "true")) div { button.primary { "Save" } } };
    let versions = html! {
        @for version in &older {
            div.item {
                span.grow { (version.field("VersionId")) " " span.muted { (time_text(version.field("CreateDate"))) } }
                (row_button(
                    cx,
                    &here.action("DeletePolicyVersion"),
                    ("VersionId", version.field("VersionId")),
                    "Delete",
                ))
            }
        }
    };
    let content = html! {
        (top(
            name,
            "Changes apply at once to everybody who has this policy.",
            &deletion(cx, &here.action("DeletePolicy"), "policy"),
        ))
        @if is_offered(cx, &here.action("CreatePolicyVersion")) { div.card.body { (cx.form(&here.action("CreatePolicyVersion"), &fields)) } }
        @else { div.card { pre tabindex="0" { (document) } } }
        @if !older.is_empty() {
            (card("Earlier versions", html! { span.muted { "A policy can have five versions." } }, &versions))
        }
    };
    Ok(Page::new(name, content))
}

/// A form that is offered only to those who may make its call, which its address names.
fn form(cx: &Context<'_>, action: &Url, fields: &Html) -> Html {
    html! { @if is_offered(cx, action) { (cx.form(action, fields)) } }
}

fn is_offered(cx: &Context<'_>, action: &Url) -> bool {
    let verb =
        action.as_str().split(['?', '&']).find_map(|pair| pair.strip_prefix("do=")).unwrap_or_default();
    let verb = if verb == "RevokeBucket" { "PutUserPolicy" } else { verb };
    let kind = match verb {
        _ if verb.contains("Group") => EntityKind::Group,
        _ if verb.contains("Policy") && !verb.contains("User") => EntityKind::Policy,
        _ => EntityKind::User,
    };
    Action::parse(&format!("iam:{verb}")).is_none_or(|action| cx.rights.on_entities(action, kind))
}

fn top(name: &str, lead: &str, actions: &Html) -> Html {
    html! { nav.crumbs aria-label="Path" { a href="/ui/users" { "Users" } } (view::heading(name, lead, actions)) }
}

fn deletion(cx: &Context<'_>, action: &Url, noun: &str) -> Html {
    let fields = html! {
        p { "This can’t be undone. It works once nothing is attached to the " (noun) " any more." }
        div.actions { (view::cancel("delete")) button.primary.danger { "Delete " (noun) } }
    };
    html! {
        @if is_offered(cx, action) { button.danger popovertarget="delete" { "Delete…" } }
        (view::dialog("delete", &format!("Delete this {noun}?"), &form(cx, action, &fields)))
    }
}

fn row_button(cx: &Context<'_>, action: &Url, (name, value): (&str, &str), label: &str) -> Html {
    form(cx, action, &html! { button name=(name) value=(value) { (label) } })
}

fn key_list(cx: &Context<'_>, here: &Url, keys: &[Element]) -> Html {
    html! {
        @if keys.is_empty() { p.body.muted { "No keys yet." } }
        @for key in keys {
            @let id = key.field("AccessKeyId");
            @let is_active = key.field("Status") == "Active";
            @let (tone, state, toggled, label) = if is_active {
                (Tone::Good, "Active", "Inactive", "Disable")
            } else { (Tone::Plain, "Disabled", "Active", "Enable") };
            div.item {
                span.grow {
                    code { (id) } " " (badge(tone, state))
                    @if key.field("Service") == "true" { " " (badge(Tone::Plain, "Service")) }
                    @if let Some(end) = key.optional("ExpirationDate") { " " span.muted { "until " (time_text(&end)) } }
                    @if let Some(name) = key.optional("Name") { " " span.muted title=(key.field("Description")) { (name) } }
                }
                span.wide.muted { (time_text(key.field("CreateDate"))) }
                (form(cx, &here.action("UpdateAccessKey"),
                    &html! { (hidden("AccessKeyId", id)) button name="Status" value=(toggled) { (label) } },
                ))
                // Disabling comes first, because it can be taken back if something still needs the key.
                @if !is_active { (row_button(cx, &here.action("DeleteAccessKey"), ("AccessKeyId", id), "Delete key")) }
            }
        }
    }
}

/// The attached and inline policies of a `User` or a `Group`.
async fn policies(cx: &Context<'_>, here: &Url, kind: &str, whose: &[(&str, &str); 1]) -> Result<Html> {
    let attached =
        cx.store.iam_list(&format!("ListAttached{kind}Policies"), whose, "AttachedPolicies").await?;
    let mut inline = Vec::new();
    for name in cx.store.iam_list(&format!("List{kind}Policies"), whose, "PolicyNames").await? {
        inline
            .push(cx.store.iam(&format!("Get{kind}Policy"), &[whose[0], ("PolicyName", &name.text)]).await?);
    }
    let mut others = cx.store.iam_list("ListPolicies", &[], "Policies").await.unwrap_or_default();
    others.retain(|other| attached.iter().all(|policy| policy.field("PolicyArn") != other.field("Arn")));
    let choices: Vec<_> =
        others.iter().map(|policy| (policy.field("Arn"), policy_name(policy.field("Arn")))).collect();
    let action = |verb: &str| here.action(&format!("{verb}{kind}Policy"));
    Ok(html! {
        @if attached.is_empty() && inline.is_empty() { p.body.muted { "None yet." } }
        @for policy in &attached {
            @let arn = policy.field("PolicyArn");
            div.item {
                a.grow href=(policy_url(arn)) { (policy_name(arn)) }
                (row_button(cx, &action("Detach"), ("PolicyArn", arn), "Detach"))
            }
        }
        @for policy in &inline {
            @let grant = grant_in(policy).filter(|_| kind == "User");
            details {
                summary {
                    @if let Some(grant) = &grant { (grant.to_string()) } @else { (policy.field("PolicyName")) " (inline)" }
                }
                @for bucket in grant.iter().flat_map(|grant| &grant.buckets) {
                    div.item {
                        span.grow { (bucket) }
                        (row_button(
                            cx,
                            &here.action("RevokeBucket").with("PolicyName", policy.field("PolicyName")),
                            ("BucketName", bucket),
                            "Revoke",
                        ))
                    }
                }
                pre tabindex="0" { (decoded(policy.field("PolicyDocument"))) }
                div.item {
                    (row_button(
                        cx,
                        &action("Delete"),
                        ("PolicyName", policy.field("PolicyName")),
                        "Delete this policy",
                    ))
                }
            }
        }
        (chooser(cx, &action("Attach"), "PolicyArn", &choices, "Attach"))
    })
}

/// Removes one bucket from a user's grant.
pub(super) async fn revoke_bucket(cx: &Context<'_>) -> Result<()> {
    let [user, name] = ["UserName", "PolicyName"].map(|field| (field, cx.params.text(field)));
    let buckets = [cx.params.required("BucketName")?.to_owned()];
    let grant = cx
        .store
        .client
        .read_grant(user.1, name.1)
        .await?
        .filter(|grant| grant.buckets.contains(&buckets[0]))
        .ok_or_else(|| Failure::invalid("Nothing was revoked: this policy has changed in the meantime."))?;
    match grant.without(&buckets) {
        Some(rest) => Ok(cx.store.client.store_grant(user.1, &rest).await?),
        None => cx.store.iam("DeleteUserPolicy", &[user, name]).await.map(drop),
    }
}

/// A user's groups, or a group's users: `field` names the other side.
fn memberships(
    cx: &Context<'_>,
    here: &Url,
    field: &'static str,
    url: fn(&str) -> Url,
    own: &[Element],
    all: &[Element],
) -> Html {
    let own: Vec<_> = own.iter().map(|entity| entity.field(field)).collect();
    let others = all.iter().map(|entity| entity.field(field)).filter(|name| !own.contains(name));
    html! {
        @if own.is_empty() { p.body.muted { "None yet." } }
        @for name in &own {
            div.item {
                a.grow href=(url(name)) { (name) }
                (row_button(cx, &here.action("RemoveUserFromGroup"), (field, name), "Remove"))
            }
        }
        (chooser(
            cx,
            &here.action("AddUserToGroup"),
            field,
            &others.map(|name| (name, name)).collect::<Vec<_>>(),
            "Add",
        ))
    }
}

/// Nothing is preselected: the first policy would make an administrator.
fn chooser(cx: &Context<'_>, action: &Url, field: &str, choices: &[(&str, &str)], label: &str) -> Html {
    let fields = html! {
        div.card-foot.inline {
            select.grow name=(field) required aria-label=(label) {
                option value="" { "Choose…" } @for (value, text) in choices { option value=(value) { (text) } }
            }
            button { (label) }
        }
    };
    html! { @if !choices.is_empty() { (form(cx, action, &fields)) } }
}

/// IAM returns policies percent-encoded.
fn decoded(document: &str) -> String {
    decode(document, Plus::Literal).map_or_else(|_| document.to_owned(), |text| indented(&text))
}
