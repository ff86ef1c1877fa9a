//! The forms of the web console: a query, a line break, and the body.

use esker_client::documents;
use esker_console::FormInput;
use esker_s3::encoding::encode;
use esker_s3::lifecycle::{LifecycleConfiguration, Rule};
use esker_s3::request::query::Query;
use esker_s3::tags::Tagged;
use esker_s3::xml::read;

/// The forms for signing in, for tags, and for lifecycle rules.
pub fn seeds() -> Vec<Vec<u8>> {
    [
        "\nnext=%2Fui%2Fbrowse%3Fbucket%3Dphotos&access-key=id&secret-key=key",
        "bucket=photos&do=tagging\ntag=a+b&value=%C3%BC%2B&tag=c&value=&tag=&value=",
        "bucket=photos&do=rule\nid=old&keys=logs%2F&older-days=7&keep=2&days=30&upload-days=3&enabled=on",
        "bucket=photos&do=rule\nid=&keys=&older-days=&keep=&days=&upload-days=&markers=on",
    ]
    .map(Vec::from)
    .to_vec()
}

/// Reads `data` as each kind of form.
pub fn run(data: &[u8]) {
    read_form(data);
}

/// Returns how many tags and rules the gateway would accept.
fn read_form(data: &[u8]) -> Option<usize> {
    let (query, body) = data.split_at(data.iter().position(|byte| *byte == b'\n')?);
    let (query, body) = (std::str::from_utf8(query).ok()?, &body[1..]);
    let form = FormInput::parse(query, body)?;
    assert!(form.next.starts_with("/ui/"), "signing in leads to no other site: {form:?}");

    let fields = Query::parse(&format!("{query}&{}", String::from_utf8_lossy(body))).expect("it was read");
    let encoded = fields.pairs().map(|(name, value)| format!("{}={}&", encode(name), encode(value)));
    assert_eq!(FormInput::parse("", String::from_iter(encoded).as_bytes()).as_ref(), Some(&form));
    Some(tags(&form.tagging, &fields) + form.rule.map_or(0, rule))
}

fn tags(document: &str, fields: &Query) -> usize {
    let Ok(read) = read::tagging(document.as_bytes(), Tagged::Bucket) else { return 0 };
    let all = |wanted| fields.pairs().filter(move |(name, _)| *name == wanted).map(|(_, it)| it.to_owned());
    let mut typed: Vec<_> = all("tag").zip(all("value")).filter(|(name, _)| !name.is_empty()).collect();
    let mut stored = read.tags().to_vec();
    typed.sort();
    stored.sort();
    assert_eq!(stored, typed, "the gateway stores the tags that were typed");
    stored.len()
}

fn rule(typed: Rule) -> usize {
    let document =
        LifecycleConfiguration { rules: vec![typed.clone()], transition_minimum: Default::default() };
    let Ok(read) = documents::lifecycle(&document.to_xml()) else { return 0 };
    let id = if typed.id.is_empty() { "rule-1".to_owned() } else { typed.id.clone() };
    assert_eq!(read.rules, [Rule { id, ..typed }], "the gateway stores the rule that was typed");
    1
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_seeds_are_forms() {
        assert_eq!(seeds().iter().map(|seed| read_form(seed)).collect::<Vec<_>>(), [0, 2, 1, 1].map(Some));
    }
}
