//! `CORSConfiguration` (object-api 19).

use crate::cors::{CorsConfiguration, CorsRule};
use crate::error::{ErrorCode, S3Error};
use crate::xml::tree::Element;

const RULES_MAX: usize = 100;
const ID_CHARS_MAX: usize = 255;
const METHODS: [&str; 5] = ["GET", "PUT", "HEAD", "POST", "DELETE"];

/// Reads the body of PutBucketCors.
///
/// # Errors
/// `MalformedXML`; `InvalidRequest` for too many rules, an unknown method, and wildcards that are not allowed.
pub fn cors_configuration(body: &[u8]) -> Result<CorsConfiguration, S3Error> {
    let root = Element::parse(body, "CORSConfiguration")?;
    root.only(&["CORSRule"])?;
    if root.children.len() > RULES_MAX {
        return Err(invalid(format!("The number of CORS rules should not exceed {RULES_MAX}.")));
    }
    Ok(CorsConfiguration { rules: root.rules("CORSRule", RULES_MAX, rule)? })
}

fn rule(rule: &Element) -> Result<CorsRule, S3Error> {
    rule.only(&["ID", "AllowedOrigin", "AllowedMethod", "AllowedHeader", "ExposeHeader", "MaxAgeSeconds"])?;
    let id = rule.child_text("ID")?.map(str::to_owned);
    let seconds = |text: &str| text.parse().ok().filter(|_| !text.starts_with('+'));
    let max_age_seconds =
        rule.child("MaxAgeSeconds")?.map(|age| age.value("a number of seconds", seconds)).transpose()?;
    let read = CorsRule {
        id,
        origins: texts(rule, "AllowedOrigin")?,
        methods: texts(rule, "AllowedMethod")?,
        headers: texts(rule, "AllowedHeader")?,
        exposed: texts(rule, "ExposeHeader")?,
        max_age_seconds,
    };
    if read.id.as_ref().is_some_and(|id| id.chars().count() > ID_CHARS_MAX) {
        return Err(rule.invalid(format_args!("has an <ID> of more than {ID_CHARS_MAX} characters")));
    }
    if read.origins.is_empty() || read.methods.is_empty() {
        return Err(rule.invalid("needs <AllowedOrigin> and <AllowedMethod>"));
    }
    if let Some(method) = read.methods.iter().find(|method| !METHODS.contains(&method.as_str())) {
        let message = "Found unsupported HTTP method in CORS config. Unsupported method is";
        return Err(invalid(format!("{message} {method}")));
    }
    for (name, texts, wildcards_max) in [
        ("AllowedOrigin", &read.origins, 1),
        ("AllowedHeader", &read.headers, 1),
        ("ExposeHeader", &read.exposed, 0),
    ] {
        if let Some(text) = texts.iter().find(|text| text.matches('*').count() > wildcards_max) {
            return Err(invalid(format!(
                "{name} \"{text}\" can not have more than {wildcards_max} wildcards."
            )));
        }
    }
    Ok(read)
}

/// The texts of all children of a name, which become header values or are compared with them.
fn texts(rule: &Element, name: &str) -> Result<Vec<String>, S3Error> {
    let is_visible = |text: &str| !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_graphic());
    let children = rule.children.iter().filter(|child| child.name == name);
    let visible = |text: &str| is_visible(text).then(|| text.to_owned());
    children.map(|child| child.value("one value in ASCII without spaces", visible)).collect()
}

fn invalid(message: String) -> S3Error {
    S3Error::message(ErrorCode::InvalidRequest, message)
}
