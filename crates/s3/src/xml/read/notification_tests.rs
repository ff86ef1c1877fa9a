//! Notification rules as clients send them, and as they get them back.

use super::notification_configuration;
use crate::error::{ErrorCode, S3Error};
use crate::notification::NotificationConfiguration;

const QUEUE: &str = "<Queue>arn:aws:sqs:eu-west-1:111111111111:jobs</Queue>";
const EVENT: &str = "<Event>s3:ObjectCreated:*</Event>";

fn read(rules: &str) -> Result<NotificationConfiguration, S3Error> {
    notification_configuration(
        format!("<NotificationConfiguration>{rules}</NotificationConfiguration>").as_bytes(),
    )
}

fn queue(content: &str) -> String {
    format!("<QueueConfiguration>{content}</QueueConfiguration>")
}

fn filter(rules: &[(&str, &str)]) -> String {
    let rule = |(name, value): &(&str, &str)| {
        format!("<FilterRule><Name>{name}</Name><Value>{value}</Value></FilterRule>")
    };
    format!("<Filter><S3Key>{}</S3Key></Filter>", rules.iter().map(rule).collect::<Vec<_>>().concat())
}

// changes 7, 11
#[test]
fn rules_are_written_as_they_were_given() {
    let rules = format!(
        "<TopicConfiguration><Id>b &amp; c</Id><Topic>arn:minio:sqs::hook:webhook</Topic>\
         <Event>s3:ObjectRemoved:Delete</Event>{EVENT}{}</TopicConfiguration>\
         <QueueConfiguration><Id>a</Id>{QUEUE}{EVENT}</QueueConfiguration>\
         <CloudFunctionConfiguration><Id>c</Id><CloudFunction>arn:minio:sqs:eu-west-1:_:nats</CloudFunction>\
         {EVENT}{}</CloudFunctionConfiguration>",
        filter(&[("suffix", ".jpg"), ("prefix", " a/")]),
        filter(&[("prefix", "")]),
    );
    let configuration = read(&rules).expect("rules");
    assert_eq!(
        configuration.to_xml(),
        format!(
            "<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n<NotificationConfiguration \
             xmlns=\"http://s3.amazonaws.com/doc/2006-03-01/\">{rules}</NotificationConfiguration>"
        )
    );
    let targets = configuration.rules.iter().map(|rule| &rule.target);
    assert_eq!(
        targets.map(|arn| (arn.region.as_deref(), arn.account.as_deref(), &*arn.name)).collect::<Vec<_>>(),
        [
            (None, None, "hook"),
            (Some("eu-west-1"), Some("111111111111"), "jobs"),
            (Some("eu-west-1"), None, "_")
        ]
    );
    let selects = |event, key| configuration.rules[0].filter.matches(event, key);
    assert!(selects("ObjectCreated:Copy", " a/b.jpg") && selects("ObjectRemoved:Delete", " a/b.jpg"));
    assert!(!selects("ObjectCreated:Put", "a/b.jpg") && !selects("ObjectCreated:Put", " a/b.png"));
    assert_eq!(read(" "), Ok(NotificationConfiguration::default()));
}

// changes 7, 8
#[test]
fn a_rule_of_mc_gets_an_id_and_is_not_added_twice() {
    let rule = |filter: &str| {
        queue(&format!(
            "<Id></Id>{EVENT}<Event>s3:ObjectAccessed:*</Event>{filter}<Queue>arn:minio:sqs::a:webhook</Queue>"
        ))
    };
    let first = read(&rule(&filter(&[]))).expect("a rule");
    assert_eq!(first.rules[0].id, "a32875bd79b70e5c484ea86cd2184af9");
    assert_eq!(read(&rule("<Filter/>")).as_ref(), Ok(&first));
    let with = |added: &str| {
        let end = "</NotificationConfiguration>";
        notification_configuration(first.to_xml().replace(end, &format!("{added}{end}")).as_bytes())
    };
    assert_eq!(with("").as_ref(), Ok(&first));
    assert_eq!(with(&rule(&filter(&[("prefix", "a/")]))).map(|both| both.rules.len()), Ok(2));
    let repeated = with(&rule("")).expect_err("the same rule");
    assert!(
        repeated.message.contains("rule defined with overlapping prefixes, overlapping suffixes"),
        "{repeated}"
    );
}

// changes 7, 8, 11
#[test]
fn what_is_not_understood_is_refused() {
    use ErrorCode::{InvalidArgument, MalformedXml, NotImplemented};
    let code = |rules: &str| read(rules).err().map(|error| error.code);
    let with = |more: &str| queue(&format!("{QUEUE}{EVENT}{more}"));
    let many = |count: usize| (0..count).map(|id| with(&format!("<Id>{id}</Id>"))).collect::<String>();
    assert_eq!(code(&many(100)), None);
    for (rules, expected) in [
        (many(101), InvalidArgument),
        ("<EventBridgeConfiguration/>".to_owned(), NotImplemented),
        ("<Other/>".to_owned(), MalformedXml),
        (queue(QUEUE), MalformedXml),
        (queue(EVENT), MalformedXml),
        (with("<Topic>arn:minio:sqs::a:webhook</Topic>"), MalformedXml),
        (with("<Event>s3:Created</Event>"), InvalidArgument),
        (with("<Event>s3:Replication:*</Event>"), NotImplemented),
        (with("<Id>a</Id>") + &with("<Id>a</Id><Event>s3:ObjectAcl:Put</Event>"), InvalidArgument),
        (with(&format!("<Id>{}</Id>", "a".repeat(256))), InvalidArgument),
        (with(&filter(&[("infix", "a")])), InvalidArgument),
        (with(&filter(&[("prefix", "a"), ("Prefix", "b")])), InvalidArgument),
        (with(&filter(&[("suffix", &"a".repeat(1025))])), InvalidArgument),
        (with("<Filter><S3Key><FilterRule><Name>prefix</Name></FilterRule></S3Key></Filter>"), MalformedXml),
    ] {
        assert_eq!(code(&rules), Some(expected), "{rules}");
    }
    for arn in [
        "",
        "jobs",
        "arn:aws:sns:eu-west-1:111111111111:jobs",
        "arn:aws:sqs::111111111111:jobs",
        "arn:aws:sqs:eu-west-1:1:jobs",
        "arn:aws:sqs:eu-west-1:111111111111:*",
        "arn:aws:sqs:eu-west-1:111111111111:a:b",
        "arn:minio:sqs::a:",
        &format!("arn:minio:sqs::{}:webhook", "a".repeat(81)),
    ] {
        assert_eq!(code(&queue(&format!("<Queue>{arn}</Queue>{EVENT}"))), Some(InvalidArgument), "{arn}");
    }
}
