//! The settings of buckets and versions, as clients send them and as an import finds them in another store. Most are
//! stored as text, so one that can't be read again would break its bucket.

use super::short_texts::is_printable;
use esker_s3::cors::{CorsConfiguration, CorsRequest};
use esker_s3::lifecycle::{
    Below, Calendar, Changes, Content, LifecycleConfiguration, Place, TransitionMinimum, VersionFacts,
};
use esker_s3::tags::{TagSet, Tagged};
use esker_s3::xml::{read, write};
use esker_s3::{S3Error, foreign_settings as foreign};
use esker_types::Timestamp;
use http::{HeaderMap, HeaderValue, header};
use std::fmt::Debug;

/// A document of each kind.
pub fn seeds() -> Vec<Vec<u8>> {
    let documents = [
        (
            "LifecycleConfiguration",
            "<Rule><ID>a</ID><Status>Enabled</Status><Filter><And><Prefix>l</Prefix><Tag><Key>k</Key><Value>v</Value></Tag>\
             <ObjectSizeGreaterThan>1</ObjectSizeGreaterThan><ObjectSizeLessThan>99</ObjectSizeLessThan></And></Filter>\
             <Expiration><Days>30</Days></Expiration><NoncurrentVersionExpiration><NoncurrentDays>7</NoncurrentDays>\
             <NewerNoncurrentVersions>2</NewerNoncurrentVersions></NoncurrentVersionExpiration></Rule>",
        ),
        (
            "LifecycleConfiguration",
            "<Rule><Prefix>l</Prefix><Status>Enabled</Status><Expiration><Date>2030-01-01T00:00:00Z</Date></Expiration>\
             <Transition><Date>2029-01-01T00:00:00Z</Date><StorageClass>GLACIER</StorageClass></Transition>\
             <AbortIncompleteMultipartUpload><DaysAfterInitiation>3</DaysAfterInitiation></AbortIncompleteMultipartUpload></Rule>",
        ),
        (
            "CORSConfiguration",
            "<CORSRule><ID>a</ID><AllowedOrigin>https://*.test</AllowedOrigin><AllowedMethod>GET</AllowedMethod>\
             <AllowedHeader>x-*</AllowedHeader><ExposeHeader>ETag</ExposeHeader><MaxAgeSeconds>60</MaxAgeSeconds></CORSRule>",
        ),
        (
            "Tagging",
            "<TagSet><Tag><Key>a b</Key><Value>ü+=</Value></Tag><Tag><Key>c</Key><Value></Value></Tag></TagSet>",
        ),
        (
            "ServerSideEncryptionConfiguration",
            "<Rule><ApplyServerSideEncryptionByDefault><SSEAlgorithm>aws:kms</SSEAlgorithm><KMSMasterKeyID>main</KMSMasterKeyID>\
             </ApplyServerSideEncryptionByDefault><BucketKeyEnabled>true</BucketKeyEnabled></Rule>",
        ),
        (
            "ObjectLockConfiguration",
            "<ObjectLockEnabled>Enabled</ObjectLockEnabled>\
             <Rule><DefaultRetention><Mode>COMPLIANCE</Mode><Years>1</Years></DefaultRetention></Rule>",
        ),
        ("Retention", "<Mode>GOVERNANCE</Mode><RetainUntilDate>2030-01-02T03:04:05.678Z</RetainUntilDate>"),
        ("LegalHold", "<Status>ON</Status>"),
        ("OwnershipControls", "<Rule><ObjectOwnership>ObjectWriter</ObjectOwnership></Rule>"),
        ("PublicAccessBlockConfiguration", "<BlockPublicAcls>true</BlockPublicAcls>"),
        ("WebsiteConfiguration", "<IndexDocument><Suffix>index.html</Suffix></IndexDocument>"),
        (
            "AccessControlPolicy",
            "<Owner><ID>a</ID></Owner><AccessControlList><Grant><Grantee xsi:type=\"CanonicalUser\"><ID>b</ID></Grantee>\
             <Permission>READ</Permission></Grant></AccessControlList>",
        ),
    ];
    documents.map(|(root, inner)| format!("<{root}>{inner}</{root}>").into_bytes()).to_vec()
}

/// Reads `data` as each kind of document.
pub fn run(data: &[u8]) {
    from_client(data);
    from_source(data);
}

/// Returns whether any reader accepted it.
fn from_client(data: &[u8]) -> bool {
    let transition_minimum = TransitionMinimum::default();
    let results = [
        read::lifecycle_rules(data)
            .map(|rules| lifecycle(&LifecycleConfiguration { rules, transition_minimum })),
        read::cors_configuration(data).map(|it| cors(&it)),
        read::tagging(data, Tagged::Bucket).map(|it| tags(&it)),
        read::tag_resource(data).map(|it| tags(&it)),
        read::bucket_encryption(data).map(|it| same(&it, &it.to_xml(), read::bucket_encryption)),
        read::public_access_block(data).map(|it| same(&it, &it.to_xml(), read::public_access_block)),
        read::object_lock_configuration(data)
            .map(|it| same(&it, &write::object_lock_configuration(it), read::object_lock_configuration)),
        read::retention(data).map(|it| {
            it.into_iter()
                .filter(|set| is_printable(set.until))
                .for_each(|set| same(&it, &write::retention(set), read::retention));
        }),
        read::legal_hold(data).map(|it| same(&it, &write::legal_hold(it), read::legal_hold)),
        read::website_configuration(data).map(drop),
        read::ownership_controls(data).map(drop),
        read::access_control_policy(data).map(drop),
    ];
    results.iter().any(Result::is_ok)
}

fn from_source(data: &[u8]) {
    let _ = (foreign::versioning(data), foreign::object_lock(data));
    let _ = foreign::lifecycle(data).map(|it| it.value.iter().for_each(lifecycle));
    let _ = foreign::cors(data).map(|it| it.value.iter().for_each(cors));
    let _ = foreign::tags(data).map(|it| tags(&it.value));
    let _ = foreign::website(data).map(|it| same(&it.value, &it.value.to_xml(), read::website_configuration));
    let _ = foreign::encryption(data, &["main"])
        .map(|it| same(&it.value, &it.value.to_xml(), read::bucket_encryption));
}

fn same<T: Debug + PartialEq>(value: &T, written: &str, read: fn(&[u8]) -> Result<T, S3Error>) {
    assert_eq!(read(written.as_bytes()).as_ref(), Ok(value), "{written}");
}

fn tags(tags: &TagSet) {
    assert_eq!(TagSet::parse(&tags.to_string(), Tagged::Bucket).as_ref(), Ok(tags));
    same(tags, &write::tagging(tags), |body| read::tagging(body, Tagged::Bucket));
}

fn cors(configuration: &CorsConfiguration) {
    same(configuration, &configuration.to_xml(), read::cors_configuration);
    let headers = HeaderMap::from_iter([(header::ORIGIN, HeaderValue::from_static("https://app.test"))]);
    let _ = configuration.allow(&CorsRequest::of_request("GET", &headers).expect("it has an origin"));
}

fn lifecycle(configuration: &LifecycleConfiguration) {
    assert_eq!(LifecycleConfiguration::from_stored(&configuration.to_stored()).as_ref(), Some(configuration));
    let (now, calendar) = (Timestamp::from_millis(1_780_000_000_000), Calendar::default());
    let _ = configuration.wake_up(now, Changes::Added, calendar);
    let tags = [("k".to_owned(), "v".to_owned())];
    let content = Content::Object { size: 10, tags: &tags, lock: Default::default() };
    let due =
        |place| configuration.due(&VersionFacts { key: "log", last_modified: now, content, place }, calendar);
    let header = due(Place::Current(Below::Nothing)).map(|due| due.expiration_header());
    assert!(header.is_none_or(|text| HeaderValue::from_str(&text).is_ok()));
    // These count days, and no number of days may wrap into the past.
    let counted =
        [due(Place::Noncurrent { since: now, newer: 5 }), configuration.upload_due("log", now, calendar)];
    assert!(counted.iter().flatten().all(|due| due.at >= now));
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_seeds_are_settings() {
        seeds().iter().for_each(|seed| assert!(from_client(seed), "{}", seed.escape_ascii()));
    }
}
