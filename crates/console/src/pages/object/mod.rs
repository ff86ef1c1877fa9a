//! An object: its versions, and the content and properties of one of them.

pub(super) mod content;
pub(super) mod properties;
pub(super) mod share;
mod versions;

use super::frame::Frame;
use super::{Outcome, deletion};
use crate::context::Context;
use crate::failure::Result;
use crate::security::header_text;
use crate::store::{Entry, Kind, Versioning, call};
use crate::url::{Url, split_key};
use crate::view::layout::Page;
use crate::view::{self, card, hidden};
use esker_access::Action;
use esker_gateway::BucketRights;
use esker_s3::encoding::encode_path;
use esker_s3::printable::printable;
use hyper::StatusCode;
use maud::{Html, html};

/// A version of an object.
#[derive(Clone, Copy)]
pub(super) struct Object<'a> {
    pub(super) bucket: &'a str,
    pub(super) key: &'a str,
    /// None: the current one, which takes no permission for versions.
    pub(super) version: Option<&'a str>,
}

impl<'a> Object<'a> {
    /// The request's object, in the version that a parameter names.
    pub(super) fn of(cx: &'a Context<'_>, parameter: &str) -> Result<Object<'a>> {
        Ok(Object {
            bucket: cx.params.bucket()?,
            key: cx.params.required("key")?,
            version: cx.params.get(parameter),
        })
    }

    fn s3(self) -> Url {
        Url::s3_object(self.bucket, self.key).with_some("versionId", self.version)
    }

    pub(super) fn url(self, page: &str) -> Url {
        Url::of_key(page, self.bucket, self.key).with_some("version", self.version)
    }

    /// The page of the key, whichever version is current.
    pub(super) fn home(self) -> Url {
        Url::of_key("object", self.bucket, self.key)
    }

    pub(super) fn name(self) -> &'a str {
        Some(split_key(self.key).1).filter(|name| !name.is_empty()).unwrap_or(self.key)
    }
}

pub(super) async fn show(cx: &Context<'_>) -> Result<Page> {
    let (asked, at) = (Object::of(cx, "version")?, cx.params.get("at"));
    let folder = split_key(asked.key).0;
    let frame = Frame::of(cx, asked.bucket, folder).await;
    let may = &frame.may;
    let versioning = cx.store.versioning(asked.bucket).await;
    let versions = cx.store.versions(asked.bucket, asked.key, cx.params.get("next")).await;
    let head = cx.store.head(&asked.s3(), at).await;
    let entries = versions.as_ref().map_or(&[][..], |listing| &listing.entries);
    let current = entries.first().filter(|entry| entry.is_current);
    // The id of what is shown. Without headers it is a delete marker, or can't be read.
    let id = match &head {
        Ok(headers) => Some(header_text(headers, "x-amz-version-id")).filter(|id| !id.is_empty()),
        Err(failure) if entries.is_empty() => {
            return Err(failure.clone().after(&format!("“{}” can’t be opened.", asked.key)));
        }
        Err(_) => asked.version.or(current.filter(|_| at.is_none()).map(|entry| entry.id.as_str())),
    };
    let is_current = (asked.version.is_none() && at.is_none())
        || current.is_some_and(|entry| Some(entry.id.as_str()) == id);
    let object = Object { version: id.filter(|_| !is_current), ..asked };
    let is_shown = |entry: &Entry| Some(entry.id.as_str()) == id;
    let is_marker = entries.iter().any(|entry| entry.kind == Kind::DeleteMarker && is_shown(entry));
    let (actions, preview, properties) = match &head {
        Ok(headers) => (
            actions(cx, may, object, versioning),
            content::preview(cx, object, headers).await,
            properties::show(cx, may, object, headers).await,
        ),
        Err(_) if is_marker => {
            let undelete =
                html! { (hidden("object", &encode_path(object.key))) button.primary { "Undelete" } };
            let actions = html! { @if is_current && deletion::may_undelete(may, object.key) { (cx.form(&object.home().action("undelete"), &undelete)) } };
            (
                actions,
                view::empty("Deleted", "A delete marker hides this object. Its older versions are kept."),
                Html::default(),
            )
        }
        // HEAD gives no reason, but for a version that is listed this status has only one.
        Err(failure) if failure.status == StatusCode::BAD_REQUEST && entries.iter().any(is_shown) => {
            let advice = "Only an S3 client that has its key (SSE-C) can read it.";
            (Html::default(), view::empty("Encrypted with a client’s key", advice), Html::default())
        }
        Err(failure) => (Html::default(), view::unavailable(failure), Html::default()),
    };
    // Removing the marker on top of an object would bring it back, which is not what "Delete for good" promises.
    let hides_object = is_marker && is_current && entries.iter().any(|entry| entry.kind == Kind::Object);
    let removable = id.filter(|_| !hides_object && may.under(Action::DeleteObjectVersion, object.key));
    let history = match &versions {
        Ok(listing) if versioning != Versioning::Off => versions::show(cx, may, object, id, listing),
        Err(failure) if !failure.is_denied() => card("Versions", "", &view::unavailable(failure)),
        _ => Html::default(),
    };
    let content = html! {
        (frame.crumbs(folder, at))
        (view::heading(printable(object.name()), "", html! { (super::erase::link(cx, object.bucket, object.key)) (actions) }))
        @if !is_current {
            div.notice.warning {
                p { "This is an older version." } a.button href=(object.home()) { "Show the current one" }
            }
        }
        div.columns {
            div.stack {
                (history) (card("Preview", "", &preview))
            }
            div.stack { (properties) @if let Some(id) = removable { (removal(cx, object, id)) } }
        }
    };
    Ok(Page::new(object.name(), content))
}

fn actions(cx: &Context<'_>, may: &BucketRights<'_>, object: Object<'_>, versioning: Versioning) -> Html {
    html! {
        @if let Some(version) = object.version {
            @if may.under(Action::PutObject, object.key) {
                (cx.button(&object.home().action("restore").with("target", version), "Restore this version"))
            }
        } @else if may.under(Action::DeleteObject, object.key) {
            @let after = if versioning == Versioning::Enabled { object.home() } else {
                Url::folder(object.bucket, split_key(object.key).0)
            };
            (cx.form(
                &after.action("delete"),
                &html! { (hidden("object", &encode_path(object.key))) (deletion::button(versioning)) },
            ))
        }
        (share::button(cx, object))
        a.button.primary href=(object.url("download")) download { "Download" }
    }
}

fn removal(cx: &Context<'_>, object: Object<'_>, version: &str) -> Html {
    let fields = html! {
        p { "Nobody will be able to bring this version back, unless a snapshot keeps it. Other versions stay." }
        (hidden("target", version))
        (view::confirmation("remove", object.key, "Delete for good"))
    };
    html! {
        button.danger popovertarget="remove" { "Delete this version for good…" }
        (view::dialog("remove", "Delete this version for good?", &cx.form(&object.home().action("remove"), &fields)))
    }
}

pub(super) async fn change(cx: &Context<'_>, action: &str) -> Result<Outcome> {
    let object = Object::of(cx, "version")?;
    let Object { bucket, key, .. } = object;
    match action {
        "delete" => deletion::delete(cx, &object.home()).await,
        "undelete" => deletion::undelete(cx).await,
        "share" => share::create(cx, object).await,
        "restore" => {
            cx.store.restore(bucket, key, cx.params.required("target")?).await?;
            Ok(Outcome::done("Restored. A copy of that version is now the current one."))
        }
        "remove" => {
            cx.params.confirm(key)?;
            cx.store
                .send(call::delete(&Object { version: Some(cx.params.required("target")?), ..object }.s3()))
                .await?;
            Ok(match cx.store.versions(bucket, key, None).await {
                Ok(left) if left.entries.is_empty() => Outcome::Go(Url::folder(bucket, split_key(key).0)),
                _ => Outcome::done("The version was deleted for good."),
            })
        }
        _ => properties::change(cx, object, action).await,
    }
}
