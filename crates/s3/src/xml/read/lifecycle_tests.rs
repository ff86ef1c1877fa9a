//! What is accepted and comes back as it was, and every refusal.

use super::*;
use crate::lifecycle::{LifecycleConfiguration, TransitionMinimum};

const FILTERED: &str = "<Filter></Filter><Status>Enabled</Status>";
const EXPIRES: &str = "<Expiration><Days>1</Days></Expiration>";

fn read(rules: &str) -> Result<Vec<Rule>, S3Error> {
    lifecycle_rules(format!("<LifecycleConfiguration>{rules}</LifecycleConfiguration>").as_bytes())
}

fn code(rules: &str) -> ErrorCode {
    read(rules).expect_err(rules).code
}

/// The code for one rule with a filter.
fn code_of(filter: &str, actions: &str) -> ErrorCode {
    code(&format!("<Rule><Filter>{filter}</Filter><Status>Enabled</Status>{actions}</Rule>"))
}

fn written(rules: Vec<Rule>) -> String {
    let configuration = LifecycleConfiguration { rules, transition_minimum: TransitionMinimum::default() };
    let xml = configuration.to_xml();
    let content = xml.split_once("2006-03-01/\">").expect("a root").1;
    content.strip_suffix("</LifecycleConfiguration>").expect("its end").to_owned()
}

// lock-lifecycle 17, 18, 19
#[test]
fn rules_come_back_as_they_were_put() {
    let tags = "<Tag><Key>a</Key><Value>1</Value></Tag><Tag><Key>b</Key><Value></Value></Tag>";
    for rules in [
        "<Rule><ID>old</ID><Prefix></Prefix><Status>Disabled</Status><Expiration><Date>2026-01-15T00:00:00.000Z</Date>\
         </Expiration></Rule><Rule><ID>a</ID><Prefix>x &amp; y/</Prefix><Status>Enabled</Status>\
         <NoncurrentVersionExpiration><NoncurrentDays>3</NoncurrentDays></NoncurrentVersionExpiration></Rule>",
        "<Rule><ID>b</ID><Filter></Filter><Status>Enabled</Status><Expiration>\
         <ExpiredObjectDeleteMarker>false</ExpiredObjectDeleteMarker></Expiration></Rule>",
        "<Rule><ID>c</ID><Filter><Prefix></Prefix></Filter><Status>Enabled</Status>\
         <Transition><Days>0</Days><StorageClass>GLACIER</StorageClass></Transition>\
         <NoncurrentVersionTransition><NoncurrentDays>30</NoncurrentDays><NewerNoncurrentVersions>2</NewerNoncurrentVersions>\
         <StorageClass>STANDARD_IA</StorageClass></NoncurrentVersionTransition><AbortIncompleteMultipartUpload>\
         <DaysAfterInitiation>7</DaysAfterInitiation></AbortIncompleteMultipartUpload></Rule>",
        &format!(
            "<Rule><ID>d</ID><Filter><And><Prefix>p</Prefix>{tags}<ObjectSizeGreaterThan>0</ObjectSizeGreaterThan>\
             <ObjectSizeLessThan>5000000000000</ObjectSizeLessThan></And></Filter><Status>Enabled</Status>\
             <Expiration><Days>2147483647</Days></Expiration><NoncurrentVersionExpiration>\
             <NewerNoncurrentVersions>100</NewerNoncurrentVersions></NoncurrentVersionExpiration></Rule>"
        ),
    ] {
        assert_eq!(written(read(rules).expect(rules)), rules);
    }
    for date in ["2026-01-15", "2026-01-15T00:00:00Z", "2026-01-15T01:00:00+01:00"] {
        let rule = format!("<Rule>{FILTERED}<Expiration><Date>{date}</Date></Expiration></Rule>");
        let rule = read(&rule).expect("a midnight").remove(0);
        assert_eq!(rule.expiration, Some(Expiration::Date(Timestamp(1_768_435_200_000_000))), "{date}");
    }
}

// lock-lifecycle 18
#[test]
fn optional_parts_are_stored_in_forms_that_earlier_releases_read() {
    let rule = |filter: &str, actions: &str| {
        format!("<Rule><ID>a</ID><Filter>{filter}</Filter><Status>Enabled</Status>{actions}</Rule>")
    };
    let idle = "<Expiration><ExpiredObjectDeleteMarker>false</ExpiredObjectDeleteMarker></Expiration>";
    assert_eq!(written(read(&rule("", "<Expiration/>")).expect("a rule")), rule("", idle));
    let old = "<NoncurrentVersionExpiration><NoncurrentDays>3</NoncurrentDays></NoncurrentVersionExpiration>";
    let tagged = read(&rule("<Tag><Key>k</Key></Tag>", &format!("<Expiration/>{old}"))).expect("a rule");
    assert_eq!(written(tagged), rule("<Tag><Key>k</Key><Value></Value></Tag>", old));
}

// lock-lifecycle 17
#[test]
fn rules_without_an_id_get_one_that_is_free() {
    let rule = |id: &str| format!("<Rule>{id}{FILTERED}{EXPIRES}</Rule>");
    let rules = read(&[rule(""), rule("<ID>rule-1</ID>"), rule("<ID/>")].concat()).expect("good rules");
    let ids: Vec<&str> = rules.iter().map(|rule| rule.id.as_str()).collect();
    assert_eq!(ids, ["rule-2", "rule-1", "rule-3"]);
    let long = |chars| rule(&format!("<ID>{}</ID>", "é".repeat(chars)));
    assert!(read(&long(255)).is_ok());
    assert_eq!(code(&long(256)), ErrorCode::InvalidArgument);
    assert_eq!(code(&rule("<ID>a</ID>").repeat(2)), ErrorCode::InvalidArgument);
    assert!(read(&rule("").repeat(1000)).is_ok());
    assert_eq!(code(&rule("").repeat(1001)), ErrorCode::MalformedXml);
}

// lock-lifecycle 17
#[test]
fn a_rule_has_a_status_an_action_and_one_form() {
    let v1 = format!("<Rule><Prefix/><Status>Enabled</Status>{EXPIRES}</Rule>");
    let v2 = format!("<Rule>{FILTERED}{EXPIRES}</Rule>");
    for (rules, expected) in [
        ("", ErrorCode::MalformedXml),
        ("<Other/>", ErrorCode::MalformedXml),
        (&format!("<Rule><Status>Enabled</Status>{EXPIRES}</Rule>"), ErrorCode::MalformedXml),
        (&format!("<Rule><Filter/>{EXPIRES}</Rule>"), ErrorCode::MalformedXml),
        (&format!("<Rule><Filter/><Status>enabled</Status>{EXPIRES}</Rule>"), ErrorCode::MalformedXml),
        (&format!("<Rule>{FILTERED}{EXPIRES}{EXPIRES}</Rule>"), ErrorCode::MalformedXml),
        (&format!("<Rule>{FILTERED}{EXPIRES}<Other/></Rule>"), ErrorCode::MalformedXml),
        (&format!("<Rule>{FILTERED}</Rule>"), ErrorCode::InvalidRequest),
        (&format!("<Rule><Prefix/>{FILTERED}{EXPIRES}</Rule>"), ErrorCode::InvalidRequest),
        (&format!("{v1}{v2}"), ErrorCode::InvalidRequest),
    ] {
        assert_eq!(code(rules), expected, "{rules}");
    }
    assert_eq!(lifecycle_rules(b"").expect_err("nothing").code, ErrorCode::MalformedXml);
}

// s3-rules 21
#[test]
fn an_error_names_the_element_and_the_rule() {
    let good = format!("<Rule>{FILTERED}{EXPIRES}</Rule>");
    let second = |content: &str| format!("{good}<Rule><ID>logs</ID>{content}</Rule>");
    for (rules, message) in [
        (
            second(&format!("{FILTERED}<Expiration><ExpiredObjectAllVersions/></Expiration>")),
            "<Expiration> can't contain <ExpiredObjectAllVersions> (rule 2, \"logs\").",
        ),
        (
            second("<Status>enabled</Status>"),
            "<Status> must be Enabled or Disabled, not \"enabled\" (rule 2, \"logs\").",
        ),
        (format!("<Rule>{FILTERED}</Rule>"), "At least one action needs to be specified in a rule (rule 1)."),
        (good.repeat(1001), "<LifecycleConfiguration> must have 1 to 1000 <Rule> elements, but has 1001."),
    ] {
        assert_eq!(read(&rules).expect_err(message).message, message);
    }
}

// lock-lifecycle 18
#[test]
fn a_filter_asks_for_one_thing_or_for_several_in_and() {
    let tag = "<Tag><Key>a</Key><Value>1</Value></Tag>";
    let sizes = |larger, smaller| {
        format!(
            "<And><ObjectSizeGreaterThan>{larger}</ObjectSizeGreaterThan>\
             <ObjectSizeLessThan>{smaller}</ObjectSizeLessThan></And>"
        )
    };
    for (filter, expected) in [
        (format!("<Prefix>p</Prefix>{tag}"), ErrorCode::MalformedXml),
        (tag.repeat(2), ErrorCode::MalformedXml),
        (format!("<And>{tag}</And>"), ErrorCode::MalformedXml),
        ("<And/>".to_owned(), ErrorCode::MalformedXml),
        (format!("<And><Prefix/><Prefix/>{tag}</And>"), ErrorCode::MalformedXml),
        (format!("<And><And/>{tag}</And>"), ErrorCode::MalformedXml),
        ("<Other/>".to_owned(), ErrorCode::MalformedXml),
        ("<Tag><Value>1</Value></Tag>".to_owned(), ErrorCode::MalformedXml),
        ("<Tag><Key/><Value>1</Value></Tag>".to_owned(), ErrorCode::MalformedXml),
        ("<ObjectSizeGreaterThan>-1</ObjectSizeGreaterThan>".to_owned(), ErrorCode::MalformedXml),
        ("<ObjectSizeLessThan>1k</ObjectSizeLessThan>".to_owned(), ErrorCode::MalformedXml),
        (format!("<And>{}</And>", tag.repeat(2)), ErrorCode::InvalidRequest),
        (sizes(5, 5), ErrorCode::InvalidRequest),
    ] {
        assert_eq!(code_of(&filter, EXPIRES), expected, "{filter}");
    }
    assert!(
        read(&format!("<Rule><Filter>{}</Filter><Status>Enabled</Status>{EXPIRES}</Rule>", sizes(4, 5)))
            .is_ok()
    );
}

// lock-lifecycle 18
#[test]
fn every_action_has_its_bounds() {
    let (tag, size) =
        ("<Tag><Key>a</Key><Value>1</Value></Tag>", "<ObjectSizeLessThan>1</ObjectSizeLessThan>");
    let expiration = |content: &str| format!("<Expiration>{content}</Expiration>");
    let noncurrent =
        |content: &str| format!("<NoncurrentVersionExpiration>{content}</NoncurrentVersionExpiration>");
    let abort = |days: &str| {
        let days = format!("<DaysAfterInitiation>{days}</DaysAfterInitiation>");
        format!("<AbortIncompleteMultipartUpload>{days}</AbortIncompleteMultipartUpload>")
    };
    let marker = "<ExpiredObjectDeleteMarker>true</ExpiredObjectDeleteMarker>";
    for (filter, action, expected) in [
        (tag, expiration(""), ErrorCode::InvalidRequest),
        ("", expiration(&format!("<Days>1</Days>{marker}")), ErrorCode::MalformedXml),
        ("", expiration("<Days>1</Days><Date>2026-01-15</Date>"), ErrorCode::MalformedXml),
        ("", expiration("<Days>one</Days>"), ErrorCode::MalformedXml),
        ("", expiration("<Date>today</Date>"), ErrorCode::MalformedXml),
        (
            "",
            expiration("<ExpiredObjectDeleteMarker>yes</ExpiredObjectDeleteMarker>"),
            ErrorCode::MalformedXml,
        ),
        ("", expiration("<Days>0</Days>"), ErrorCode::InvalidArgument),
        ("", expiration("<Days>-1</Days>"), ErrorCode::InvalidArgument),
        ("", expiration("<Days>2147483648</Days>"), ErrorCode::InvalidArgument),
        ("", expiration("<Date>2026-01-15T00:00:01Z</Date>"), ErrorCode::InvalidArgument),
        (tag, expiration(marker), ErrorCode::InvalidRequest),
        ("", noncurrent(""), ErrorCode::MalformedXml),
        ("", noncurrent("<NoncurrentDays>0</NoncurrentDays>"), ErrorCode::InvalidArgument),
        ("", noncurrent("<NewerNoncurrentVersions>0</NewerNoncurrentVersions>"), ErrorCode::InvalidArgument),
        (
            "",
            noncurrent("<NewerNoncurrentVersions>101</NewerNoncurrentVersions>"),
            ErrorCode::InvalidArgument,
        ),
        ("", "<AbortIncompleteMultipartUpload/>".to_owned(), ErrorCode::MalformedXml),
        ("", abort("0"), ErrorCode::InvalidArgument),
        (tag, abort("1"), ErrorCode::InvalidRequest),
        (size, abort("1"), ErrorCode::InvalidRequest),
        ("", "<Transition><Days>1</Days></Transition>".to_owned(), ErrorCode::MalformedXml),
        (
            "",
            "<Transition><StorageClass>GLACIER</StorageClass></Transition>".to_owned(),
            ErrorCode::MalformedXml,
        ),
        (
            "",
            "<Transition><Days>1</Days><StorageClass>TAPE</StorageClass></Transition>".to_owned(),
            ErrorCode::MalformedXml,
        ),
    ] {
        assert_eq!(code_of(filter, &action), expected, "{filter} {action}");
    }
    let newer = noncurrent("<NewerNoncurrentVersions>1</NewerNoncurrentVersions>");
    assert_eq!(
        code(&format!("<Rule><Prefix/><Status>Enabled</Status>{newer}</Rule>")),
        ErrorCode::InvalidRequest
    );
}
