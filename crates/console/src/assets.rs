//! The style sheet, the script and the icon, embedded as written.

use crate::reply;
use esker_gateway::Reply;
use hyper::http::{HeaderValue, StatusCode, header};
use sha2::{Digest as _, Sha256};
use std::sync::LazyLock;

/// A file whose path has its digest, so that browsers can keep it for good.
pub(crate) struct Asset {
    pub(crate) path: String,
    content_type: &'static str,
    text: &'static str,
}

pub(crate) static STYLE: LazyLock<Asset> =
    LazyLock::new(|| Asset::new("css", "text/css; charset=utf-8", include_str!("../assets/console.css")));

pub(crate) static ICON: LazyLock<Asset> =
    LazyLock::new(|| Asset::new("svg", "image/svg+xml", include_str!("../assets/icon.svg")));

/// The scripts are served as one module, which saves round trips. Each may use what those before it declare.
pub(crate) static SCRIPT: LazyLock<Asset> = LazyLock::new(|| {
    let text = concat!(
        include_str!("../assets/navigation.js"),
        include_str!("../assets/time.js"),
        include_str!("../assets/transfer.js"),
        include_str!("../assets/uploads.js"),
    );
    Asset::new("js", "text/javascript; charset=utf-8", text)
});

impl Asset {
    fn new(extension: &str, content_type: &'static str, text: &'static str) -> Asset {
        let digest = Sha256::digest(text).iter().take(8).fold(0, |sum, byte| (sum << 8) | u64::from(*byte));
        Asset { path: format!("/ui/assets/{digest:016x}.{extension}"), content_type, text }
    }
}

/// Serves the asset at a path. During an upgrade a page may come from another release than its assets, so another digest
/// gets this release's file, which is not to be kept.
pub(crate) fn serve(path: &str) -> Option<Reply> {
    let (_, extension) = path.strip_prefix("/ui/assets/")?.rsplit_once('.')?;
    let asset: &Asset = match extension {
        "css" => &STYLE,
        "js" => &SCRIPT,
        "svg" => &ICON,
        _ => return None,
    };
    let mut reply = reply::full(StatusCode::OK, asset.content_type, asset.text);
    if path == asset.path {
        let year = HeaderValue::from_static("public, max-age=31536000, immutable");
        reply.headers_mut().insert(header::CACHE_CONTROL, year);
    }
    Some(reply)
}
