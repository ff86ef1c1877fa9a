//! Rules as people write them: the XML of the S3 API, or the JSON that `aws` takes and that `aws` and `mc` export.

use esker_s3::cors::CorsConfiguration;
use esker_s3::lifecycle::{LifecycleConfiguration, TransitionMinimum};
use esker_s3::xml::read::{cors_configuration, lifecycle_rules, lifecycle_rules_in};
use esker_s3::xml::{Element, is_xml};
use serde_json::{Map, Value, json};

/// The member in which `aws` exports a header of the reply.
const MINIMUM: &str = "TransitionDefaultMinimumObjectSize";
/// The elements that may repeat. In JSON, each is a list that is named in the plural.
const LISTS: [&str; 9] = [
    "Rule",
    "Tag",
    "Transition",
    "NoncurrentVersionTransition",
    "CORSRule",
    "AllowedOrigin",
    "AllowedMethod",
    "AllowedHeader",
    "ExposeHeader",
];
/// The elements that take any text, so that only the type in JSON can show a mistake.
const TEXTS: [&str; 4] = ["ID", "Prefix", "Key", "Value"];

/// Reads CORS rules. Amazon's console shows them as a bare list, which is accepted, too.
///
/// # Errors
/// What is wrong, to follow a colon.
pub fn cors(text: &str) -> Result<CorsConfiguration, String> {
    let xml = match text.trim_start().starts_with('<') {
        true => text.to_owned(),
        false => {
            let json: Value =
                serde_json::from_str(text).map_err(|error| format!("it is not valid JSON: {error}"))?;
            let json = if json.is_array() { json!({ "CORSRules": json }) } else { json };
            let members = json.as_object().ok_or("it must be an object such as {\"CORSRules\": […]}")?;
            element("CORSConfiguration", members)?.to_xml()
        }
    };
    cors_configuration(xml.as_bytes()).map_err(|error| error.message.into_owned())
}

/// Reads lifecycle rules.
///
/// # Errors
/// What is wrong, to follow a colon.
pub fn lifecycle(text: &str) -> Result<LifecycleConfiguration, String> {
    let (rules, minimum) = match text.trim_start().chars().next() {
        None => return Err("it is empty, or a pipe; save the rules to a file".to_owned()),
        Some('<') => (lifecycle_rules(text.as_bytes()), None),
        Some(_) => {
            let json =
                serde_json::from_str(text).map_err(|error| format!("it is not valid JSON: {error}"))?;
            let Value::Object(mut members) = json else {
                return Err("it must be an object such as {\"Rules\": […]}".to_owned());
            };
            let minimum = members.remove(MINIMUM).map(|value| scalar(&value));
            let mut root = element("LifecycleConfiguration", &members)?;
            restore_empty_filters(&mut root);
            (lifecycle_rules_in(&root), minimum)
        }
    };
    let rules = rules.map_err(|error| error.message)?;
    let transition_minimum = TransitionMinimum::parse(minimum.as_deref()).map_err(|error| error.message)?;
    Ok(LifecycleConfiguration { rules, transition_minimum })
}

/// The element that a JSON object stands for.
fn element(name: &str, members: &Map<String, Value>) -> Result<Element, String> {
    let mut children = Vec::new();
    for (member, value) in members {
        let one = member.strip_suffix('s').unwrap_or(member);
        match value {
            Value::Array(items) if LISTS.contains(&one) => {
                for item in items {
                    children.push(child(one, item)?);
                }
            }
            _ => children.push(child(member, value)?),
        }
    }
    Ok(Element { children, ..leaf(name, String::new()) })
}

fn child(name: &str, value: &Value) -> Result<Element, String> {
    match value {
        Value::Null => Err(format!("{name:?} is null; give it a value, or leave it out")),
        Value::Array(_) => {
            Err(format!("{name:?} can't be a list; only members with plural names, such as Rules, are"))
        }
        _ if TEXTS.contains(&name) && !value.is_string() => Err(format!("{name:?} must be a text in quotes")),
        Value::String(text) if !is_xml(text) => {
            Err(format!("{name:?} has a control character, which S3 refuses"))
        }
        Value::Object(members) => element(name, members),
        _ if name == "Filter" => {
            Err("\"Filter\" must be an object such as {\"Prefix\": \"logs/\"}".to_owned())
        }
        _ => Ok(leaf(name, scalar(value))),
    }
}

fn scalar(value: &Value) -> String {
    value.as_str().map_or_else(|| value.to_string(), str::to_owned)
}

fn leaf(name: &str, text: String) -> Element {
    Element { name: name.to_owned(), text, children: Vec::new() }
}

/// `mc` leaves an empty filter or prefix out of its export, although S3 requires it.
fn restore_empty_filters(root: &mut Element) {
    let has = |parent: &Element, name: &str| parent.children.iter().any(|child| child.name == name);
    let form = if root.children.iter().any(|rule| has(rule, "Prefix")) { "Prefix" } else { "Filter" };
    for rule in &mut root.children {
        if !has(rule, "Prefix") && !has(rule, "Filter") {
            rule.children.push(leaf(form, String::new()));
        }
        for and in rule.children.iter_mut().flat_map(|filter| &mut filter.children) {
            if and.name == "And" && and.children.len() == 1 && !has(and, "Prefix") {
                and.children.push(leaf("Prefix", String::new()));
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Rules in JSON that expire what a filter matches, and the same in XML.
    fn expiring(filters: &[(&str, &str)]) -> (String, String) {
        let json: Vec<String> = filters
            .iter()
            .map(|(filter, _)| format!(r#"{{{filter} "Status": "Enabled", "Expiration": {{"Days": 3}}}}"#))
            .collect();
        let rest = "<Status>Enabled</Status><Expiration><Days>3</Days></Expiration>";
        let xml: Vec<String> =
            filters.iter().map(|(_, filter)| format!("<Rule>{filter}{rest}</Rule>")).collect();
        (
            format!(r#"{{"Rules": [{}]}}"#, json.join(",")),
            format!("<LifecycleConfiguration>{}</LifecycleConfiguration>", xml.concat()),
        )
    }

    /// An element as `aws` prints it, by the shapes of botocore's model.
    fn exported(element: &Element) -> Value {
        let text = &element.text;
        match element.name.as_str() {
            "ID" | "Prefix" | "Key" | "Value" | "Status" | "StorageClass" => return json!(text),
            "Date" => return json!(text.replace(".000Z", "+00:00")),
            _ if !text.is_empty() => return serde_json::from_str(text).expect("a number or a boolean"),
            _ => {}
        }
        let mut members = Map::new();
        for child in &element.children {
            if LISTS.contains(&child.name.as_str()) && element.name != "Filter" {
                let list = members.entry(format!("{}s", child.name)).or_insert(json!([]));
                list.as_array_mut().expect("a list").push(exported(child));
            } else {
                members.insert(child.name.clone(), exported(child));
            }
        }
        Value::Object(members)
    }

    #[test]
    fn every_kind_of_rule_is_read_back_as_aws_exports_it() {
        let tag = "<Tag><Key>k</Key><Value>v &amp; w</Value></Tag>";
        let and = format!(
            "<And><ObjectSizeLessThan>9</ObjectSizeLessThan><Prefix>7</Prefix>{tag}<Tag><Key>e</Key></Tag></And>"
        );
        let actions = [
            "<Expiration><Days>3</Days></Expiration>",
            "<Expiration><Date>2040-01-01</Date></Expiration>",
            "<Expiration/><NoncurrentVersionExpiration><NewerNoncurrentVersions>2</NewerNoncurrentVersions>\
             </NoncurrentVersionExpiration>",
            "<Transition><Days>0</Days><StorageClass>GLACIER</StorageClass></Transition>",
            "<NoncurrentVersionTransition><NoncurrentDays>1</NoncurrentDays><StorageClass>GLACIER</StorageClass>\
             </NoncurrentVersionTransition>",
        ];
        for filter in ["", "<Prefix> ü&#13;</Prefix>", "<Prefix/>", tag, &and] {
            let rules = actions
                .map(|it| format!("<Rule><Filter>{filter}</Filter><Status>Enabled</Status>{it}</Rule>"));
            let stored =
                lifecycle(&format!("<LifecycleConfiguration>{}</LifecycleConfiguration>", rules.concat()))
                    .unwrap();
            let xml = stored.to_xml();
            let mut json = exported(&Element::parse_reply(xml.as_bytes(), "LifecycleConfiguration").unwrap());
            json[MINIMUM] = json!(stored.transition_minimum.name());
            assert_eq!(lifecycle(&json.to_string()).map(|read| read.to_xml()), Ok(xml));
        }
    }

    #[test]
    fn what_mc_leaves_out_of_its_export_matches_everything() {
        let and = (
            r#""Filter": {"And": {"Tags": [{"Key": "k"}]}},"#,
            "<Filter><And><Tag><Key>k</Key><Value/></Tag><Prefix/></And></Filter>",
        );
        for filters in
            [[("", "<Filter/>"), and], [("", "<Prefix/>"), (r#""Prefix": "a","#, "<Prefix>a</Prefix>")]]
        {
            let (json, xml) = expiring(&filters);
            assert_eq!(lifecycle(&json), Ok(lifecycle(&xml).unwrap()));
        }
    }

    #[test]
    fn a_mistake_in_json_is_named() {
        for (member, why) in [
            (r#""Filter": {"Prefix": null},"#, "\"Prefix\" is null"),
            (r#""Filter": {"Prefix": []},"#, "\"Prefix\" can't be a list"),
            (r#""Filter": {"Prefix": {}},"#, "\"Prefix\" must be a text"),
            (r#""ID": "a\u0000","#, "\"ID\" has a control character"),
            (r#""Filter": "","#, "\"Filter\" must be an object"),
            (r#""filter": {},"#, "can't contain <filter> (rule 1)"),
            ("\n\"Filter\": {},,", "not valid JSON: key must be a string at line 2"),
        ] {
            let error = lifecycle(&expiring(&[(member, "")]).0).expect_err(member);
            assert!(error.contains(why) && !error.contains("XML"), "{error}");
        }
        for (text, why) in [(" ", "empty"), ("[]", "an object"), (r#"{"Rules": []}"#, "but has 0")] {
            assert!(lifecycle(text).unwrap_err().contains(why), "{text}");
        }
    }

    #[test]
    fn cors_rules_are_read_in_all_three_forms() {
        let list = r#"[{"AllowedOrigins": ["*"], "AllowedMethods": ["GET", "PUT"], "MaxAgeSeconds": 5}]"#;
        let read = cors(list).unwrap();
        assert!(read.to_xml().contains("<AllowedMethod>PUT</AllowedMethod><MaxAgeSeconds>5<"));
        assert_eq!(cors(&format!(r#"{{"CORSRules": {list}}}"#)), Ok(read.clone()));
        assert_eq!(cors(&read.to_xml()), Ok(read));
        assert!(cors(&list.replace("MaxAge", "Age")).unwrap_err().contains("AgeSeconds"));
    }
}
