//! Builds the addresses of pages and of requests to the gateway.
//!
//! Pages name keys in the query, because browsers would rewrite `a/../b` in a path.

use esker_s3::encoding::encode_path;
use maud::{Output, ToHtml};
use std::fmt::Display;

/// A path with a query, encoded.
#[derive(Clone, Debug)]
pub(crate) struct Url(String);

impl Url {
    pub(crate) fn page(name: &str) -> Url {
        Url(format!("/ui/{name}"))
    }

    pub(crate) fn folder(bucket: &str, prefix: &str) -> Url {
        Url::page("browse")
            .with("bucket", bucket)
            .with_some("prefix", Some(prefix).filter(|text| !text.is_empty()))
    }

    /// A page about one key.
    pub(crate) fn of_key(page: &str, bucket: &str, key: &str) -> Url {
        Url::page(page).with("bucket", bucket).with("key", key)
    }

    /// A path of the gateway, given without its first slash.
    pub(crate) fn s3(path: &str) -> Url {
        Url(format!("/{}", encode_path(path)))
    }

    pub(crate) fn s3_object(bucket: &str, key: &str) -> Url {
        Url::s3(&format!("{bucket}/{key}"))
    }

    pub(crate) fn flag(&self, name: &str) -> Url {
        let separator = if self.0.contains('?') { '&' } else { '?' };
        Url(format!("{}{separator}{name}", self.0))
    }

    pub(crate) fn with(&self, name: &str, value: impl Display) -> Url {
        self.flag(&format!("{name}={}", encode_path(&value.to_string())))
    }

    pub(crate) fn with_some(&self, name: &str, value: Option<impl Display>) -> Url {
        value.map_or_else(|| self.clone(), |value| self.with(name, value))
    }

    /// Where a form of this page posts a change.
    pub(crate) fn action(&self, verb: &str) -> Url {
        self.with("do", verb)
    }

    pub(crate) fn as_str(&self) -> &str {
        &self.0
    }
}

impl ToHtml for Url {
    fn append_html_to(&self, output: &mut Output) {
        output.push(&self.0);
    }
}

/// Splits a key into its folder, with the last slash, and its name.
pub(crate) fn split_key(key: &str) -> (&str, &str) {
    key.split_at(key.rfind('/').map_or(0, |slash| slash + 1))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::context::Params;
    use proptest::prelude::*;

    proptest! {
        #[test]
        fn a_key_survives_its_address_and_adds_no_parameter(key in "(&do=x|%2F|[&=?#%+/. ]|.){0,12}") {
            let uri: hyper::Uri = Url::of_key("object", "photos", &key).as_str().parse().expect("a URI");
            let params = Params::parse(uri.query().unwrap_or_default(), b"").expect("a query");
            prop_assert_eq!(uri.path(), "/ui/object");
            prop_assert_eq!(params.text("key"), key.as_str());
            prop_assert!(!params.has("do"));
        }
    }
}
