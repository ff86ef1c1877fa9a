//! What a version contains, as far as a page can safely show it: as an image, in the browser's player or PDF viewer, or as escaped text.

use super::Object;
use crate::context::Context;
use crate::failure::Result;
use crate::security::header_text;
use crate::transfer::{PDF, media_type};
use crate::view::{self, format::bytes};
use hyper::HeaderMap;
use maud::{Html, html};

const PREVIEW_BYTES_MAX: u64 = 256 << 10;
/// A larger image or PDF is not loaded unasked.
const IMAGE_BYTES_MAX: u64 = 32 << 20;

pub(in crate::pages) enum Content {
    Image,
    Audio,
    Video,
    Pdf,
    Text(String),
    /// The beginning of a text that is too long.
    LongText(String),
    Other,
}

impl Content {
    pub(in crate::pages) async fn read(
        cx: &Context<'_>,
        object: Object<'_>,
        text_bytes_max: u64,
    ) -> Result<Content> {
        let headers = cx.store.head(&object.s3(), None).await?;
        Content::with_headers(cx, object, &headers, text_bytes_max).await
    }

    async fn with_headers(
        cx: &Context<'_>,
        object: Object<'_>,
        headers: &HeaderMap,
        text_bytes_max: u64,
    ) -> Result<Content> {
        let size = size(headers);
        if let Some(kind) = media_type(object.key, header_text(headers, "content-type")) {
            return Ok(match kind {
                _ if kind.starts_with("audio/") => Content::Audio,
                _ if kind.starts_with("video/") => Content::Video,
                _ if size > IMAGE_BYTES_MAX => Content::Other,
                PDF => Content::Pdf,
                _ => Content::Image,
            });
        }
        let beginning = cx.store.beginning(&object.s3(), text_bytes_max).await?;
        Ok(match std::str::from_utf8(&beginning) {
            _ if beginning.contains(&0) => Content::Other,
            Ok(text) if size <= text_bytes_max => Content::Text(text.to_owned()),
            // The limit may cut a character in two, which does not make the object binary.
            Err(error) if error.error_len().is_some() || size <= text_bytes_max => Content::Other,
            _ => Content::LongText(String::from_utf8_lossy(&beginning).into_owned()),
        })
    }
}

pub(super) fn size(headers: &HeaderMap) -> u64 {
    header_text(headers, "content-length").parse().unwrap_or(0)
}

pub(super) async fn preview(cx: &Context<'_>, object: Object<'_>, headers: &HeaderMap) -> Html {
    // Within one document, browsers reuse an image by its address even if it must not be cached.
    let address = |page| object.url(page).with("etag", header_text(headers, "etag").trim_matches('"'));
    let source = address("download");
    match Content::with_headers(cx, object, headers, PREVIEW_BYTES_MAX).await {
        Ok(Content::Image) => html! { div.picture { img src=(source) alt=(object.name()); } },
        Ok(Content::Audio) => {
            html! { div.picture { audio src=(source) controls preload="metadata" aria-label=(object.name()) {} } }
        }
        Ok(Content::Video) => {
            html! { div.picture { video src=(source) controls preload="metadata" aria-label=(object.name()) {} } }
        }
        Ok(Content::Pdf) => html! { iframe.document src=(address("pdf")) title=(object.name()) {} },
        Ok(Content::Text(text)) if text.is_empty() => view::empty("Empty", "This object has no content."),
        Ok(Content::Text(text)) => html! { pre tabindex="0" { (text) } },
        Ok(Content::LongText(text)) => {
            html! {
                pre tabindex="0" { (text) } p.card-foot.muted { "This is the first " (bytes(PREVIEW_BYTES_MAX)) "." }
            }
        }
        Ok(Content::Other) => view::empty(
            "No preview",
            "The console shows text, audio and video, and images and PDF up to 32 MiB. Download this object to open it.",
        ),
        Err(failure) => view::unavailable(&failure),
    }
}
