//! Replies in the forms that MinIO and Amazon S3 send.

use super::*;
use crate::lifecycle::{Condition, Filter};
use proptest::prelude::*;
use proptest::sample::select;

const EXPIRE: &str = "<Expiration><Days>1</Days></Expiration>";
const TRANSITION: &str = "<Transition><Days>1</Days><StorageClass>WARM</StorageClass></Transition>";
const ALL_VERSIONS: &str =
    "<Expiration><Days>9</Days><ExpiredObjectAllVersions>true</ExpiredObjectAllVersions></Expiration>";
const MARKERS: &str = "<DelMarkerExpiration><Days>3</Days></DelMarkerExpiration>";

fn xml(root: &str, content: &str) -> Vec<u8> {
    format!("<{root} xmlns=\"http://s3.amazonaws.com/doc/2006-03-01/\">{content}</{root}>").into_bytes()
}

fn sentences<T>(adapted: &Adapted<T>) -> Vec<String> {
    adapted.losses.iter().map(ToString::to_string).collect()
}

/// Adapts rules with these contents, whose IDs are `r0`, `r1` and so on.
fn rules(contents: &[&str]) -> Adapted<Option<LifecycleConfiguration>> {
    let mut all = "<ExpiryUpdatedAt>2025-01-01T00:00:00Z</ExpiryUpdatedAt>".to_owned();
    for (number, content) in contents.iter().enumerate() {
        all += &format!("<Rule><ID>r{number}</ID><Status>Enabled</Status>{content}</Rule>");
    }
    lifecycle(&xml("LifecycleConfiguration", &all)).expect("well-formed")
}

// import 11, 26
#[test]
fn versioning_keeps_its_state_and_names_extensions() {
    let adapt = |content: &str| versioning(&xml("VersioningConfiguration", content));
    assert_eq!(adapt(""), Ok(Adapted { value: VersioningState::Unversioned, losses: Vec::new() }));
    let plain = adapt(
        "<Status>Suspended</Status><MfaDelete>Disabled</MfaDelete><ExcludeFolders>false</ExcludeFolders>",
    );
    assert_eq!(plain, Ok(Adapted { value: VersioningState::Suspended, losses: Vec::new() }));
    let prefixes = "<ExcludedPrefixes><Prefix>tmp/</Prefix></ExcludedPrefixes>".repeat(2);
    let rest = "<ExcludeFolders>true</ExcludeFolders><MfaDelete>Enabled</MfaDelete>";
    let extended = adapt(&format!("<Status>Enabled</Status>{prefixes}{rest}")).expect("well-formed");
    assert_eq!(extended.value, VersioningState::Enabled);
    let expected = ["ExcludedPrefixes", "ExcludeFolders", "MfaDelete"]
        .map(|name| format!("<{name}> of <VersioningConfiguration> is not kept"));
    assert_eq!(sentences(&extended), expected);
    assert!(adapt("<Status>On</Status>").is_err() && adapt("Enabled").is_err());
}

// import 11
#[test]
fn object_lock_outlives_an_unusable_default() {
    let adapt = |default: &str| {
        let rule =
            format!("<Rule><DefaultRetention><Mode>GOVERNANCE</Mode>{default}</DefaultRetention></Rule>");
        let content = format!("<ObjectLockEnabled>Enabled</ObjectLockEnabled>{rule}");
        object_lock(&xml("ObjectLockConfiguration", &content)).expect("well-formed")
    };
    let kept = adapt("<Days>30</Days>");
    assert!(kept.losses.is_empty() && kept.value.is_some_and(|lock| lock.default.is_some()));
    let reduced = adapt("<Hours>1</Hours>");
    assert_eq!(reduced.value, Some(BucketLock::default()));
    assert_eq!(
        sentences(&reduced),
        ["the default retention is left out: <DefaultRetention> can't contain <Hours>"]
    );
    assert_eq!(object_lock(b"<ObjectLockConfiguration/>").map(|adapted| adapted.value), Ok(None));
}

// import 11, 26
#[test]
fn a_rule_with_an_unknown_element_is_left_out_whole() {
    let (mixed, tiered) = (format!("{EXPIRE}{MARKERS}"), format!("{TRANSITION}{EXPIRE}"));
    let adapted = rules(&[ALL_VERSIONS, mixed.as_str(), EXPIRE, tiered.as_str(), TRANSITION]);
    assert_eq!(
        sentences(&adapted),
        [
            "lifecycle rule r0 is left out: <Expiration> can't contain <ExpiredObjectAllVersions>",
            "lifecycle rule r1 is left out: <Rule> can't contain <DelMarkerExpiration>",
            "the transitions of lifecycle rule r3 are left out: storage classes never change here",
            "the transitions of lifecycle rule r4 are left out: storage classes never change here",
        ]
    );
    let kept = adapted.value.expect("two rules");
    assert_eq!(kept.rules.iter().map(|rule| rule.id.as_str()).collect::<Vec<_>>(), ["r2", "r3"]);
    assert!(!kept.has_transitions());
    assert_eq!(rules(&[MARKERS]).value, None);
    assert!(rules(&[ALL_VERSIONS.replace("true", "false").as_str()]).losses.is_empty());
}

// import 26
#[test]
fn every_form_of_prefix_keeps_its_reach() {
    let filter = |form: &str| {
        let adapted = rules(&[format!("{form}{EXPIRE}").as_str()]);
        adapted.value.map(|mut configuration| configuration.rules.remove(0).filter)
    };
    let prefix = Some(Filter::Conditions(vec![Condition::Prefix("a".to_owned())]));
    for form in [
        "<Prefix>a</Prefix>",
        "<Filter></Filter><Prefix>a</Prefix>",
        "<Filter><Prefix>a</Prefix></Filter><Prefix/>",
    ] {
        assert_eq!(filter(form), prefix, "{form}");
    }
    assert_eq!(filter(""), Some(Filter::Conditions(Vec::new())));
    for unclear in [
        "<Filter>a</Filter>",
        "<Filter><Suffix>a</Suffix></Filter>",
        "<Filter><Prefix/></Filter><Prefix>a</Prefix>",
    ] {
        assert_eq!(filter(unclear), None, "{unclear}");
    }
    assert!(
        lifecycle(b"<LifecycleConfiguration><Rule><Filter Prefix='a'/></Rule></LifecycleConfiguration>")
            .is_err()
    );
}

// import 11
#[test]
fn tags_and_cors_rules_are_left_out_one_by_one() {
    let set =
        "<TagSet><Tag><Key>aws:a&#10;</Key><Value/></Tag><Tag><Key>a</Key><Value>b</Value></Tag></TagSet>";
    let adapted = tags(&xml("Tagging", set)).expect("well-formed");
    assert_eq!(adapted.value.to_string(), "a=b");
    let [sentence] = &sentences(&adapted)[..] else { panic!("{adapted:?}") };
    assert!(sentence.starts_with(r#"the tag "aws:a\n" is left out: "#), "{sentence}");

    let rule = |method| {
        format!(
            "<CORSRule><AllowedOrigin>*</AllowedOrigin><AllowedMethod>{method}</AllowedMethod></CORSRule>"
        )
    };
    let adapted =
        cors(&xml("CORSConfiguration", &[rule("GET"), rule("PATCH")].concat())).expect("well-formed");
    assert_eq!(adapted.value, read::cors_configuration(&xml("CORSConfiguration", &rule("GET"))).ok());
    assert!(matches!(&adapted.losses[..], [Loss::CorsRule { rule, .. }] if rule == "number 2"));
}

// import 11
#[test]
fn default_encryption_uses_the_keys_that_exist_here() {
    let named = |name: Option<&str>| Some(DefaultEncryption::Named(name.map(str::to_owned)));
    for (algorithm, key, ring, default, loss) in [
        ("AES256", "", vec!["k"], Some(DefaultEncryption::Managed), None),
        ("AES256", "", vec![], None, Some(Loss::DefaultEncryption)),
        ("aws:kms", "arn:aws:kms:k", vec!["k"], named(Some("k")), None),
        ("aws:kms", "other", vec!["k"], named(None), Some(Loss::KmsKey("other".to_owned()))),
        ("aws:kms:dsse", "", vec!["k"], named(None), Some(Loss::DualLayer)),
    ] {
        let rule = format!(
            "<Rule><ApplyServerSideEncryptionByDefault><SSEAlgorithm>{algorithm}</SSEAlgorithm>\
             <KMSMasterKeyID>{key}</KMSMasterKeyID></ApplyServerSideEncryptionByDefault></Rule>"
        );
        let adapted =
            encryption(&xml("ServerSideEncryptionConfiguration", &rule), &ring).expect("well-formed");
        assert_eq!(
            (adapted.value.default, adapted.losses),
            (default, Vec::from_iter(loss)),
            "{algorithm} {key}"
        );
    }
}

#[test]
fn a_missing_kms_key_comes_with_the_command_that_adds_it() {
    let sentence = |id: &str| Loss::KmsKey(id.to_owned()).to_string();
    assert!(sentence("arn:aws:kms:my-key").contains("`esker admin key new my-key >> "));
    assert!(!sentence("my key").contains("key new"));
}

proptest! {
    // import 11
    #[test]
    fn each_rule_is_kept_or_reported_and_the_result_reads_back(
        contents in prop::collection::vec(
            prop::collection::vec(
                select(vec![
                    EXPIRE, TRANSITION, ALL_VERSIONS, MARKERS, "<Filter/>", "<Prefix>a&amp;&#13;</Prefix>", "text",
                    "<Filter><Tag><Key>a</Key><Value>b</Value></Tag></Filter>",
                    "<NoncurrentVersionExpiration><NewerNoncurrentVersions>2</NewerNoncurrentVersions></NoncurrentVersionExpiration>",
                ]),
                0..4,
            ).prop_map(|parts| parts.concat()),
            0..5,
        ),
    ) {
        let adapted = rules(&contents.iter().map(String::as_str).collect::<Vec<_>>());
        let reported = sentences(&adapted).concat();
        for (number, content) in contents.iter().enumerate() {
            let id = format!("r{number}");
            let is_kept = adapted.value.iter().flat_map(|kept| &kept.rules).any(|rule| rule.id == id);
            prop_assert!(is_kept || reported.contains(&id));
            prop_assert!(!(is_kept && (content.contains(MARKERS) || content.contains(ALL_VERSIONS))));
        }
        if let Some(kept) = adapted.value {
            let again = lifecycle(kept.to_xml().as_bytes());
            prop_assert_eq!(again, Ok(Adapted { value: Some(kept), losses: Vec::new() }));
        }
    }
}
