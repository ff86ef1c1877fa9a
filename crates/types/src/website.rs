//! The one stored header that the index must know by name.

/// Makes an object a redirect on its bucket's website. Unlike all other stored headers, a copy does not inherit it.
pub const WEBSITE_REDIRECT: &str = "x-amz-website-redirect-location";
