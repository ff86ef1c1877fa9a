//! No reader of requests drops text, elements or attributes.

use super::*;
use crate::batch::{JobSpec, job_tags};
use crate::error::{ErrorCode, S3Error};
use crate::tags::Tagged;
use crate::xml::Element;

type Reader = fn(&[u8]) -> Result<(), S3Error>;

const TAG: &str = "Key=k Value=v";

/// XML from an outline such as `A( B=text C( ) )`.
fn xml(outline: &str) -> String {
    let mut open = Vec::new();
    let word = |word| match (str::strip_suffix(word, '('), str::split_once(word, '=')) {
        (Some(name), _) => {
            open.push(name);
            format!("<{name}>")
        }
        (None, Some((name, text))) => format!("<{name}>{text}</{name}>"),
        (None, None) => format!("</{}>", open.pop().expect("an open element")),
    };
    outline.split_whitespace().map(word).collect()
}

fn job(operation: &str) -> String {
    format!(
        "CreateJobRequest( ClientRequestToken=t ConfirmationRequired=false Description=d Priority=1
         RoleArn=arn:aws:iam::1:role/r Tags( member( {TAG} ) ) Operation( {operation} )
         Manifest( Spec( Format=S3BatchOperations_CSV_20180820 Fields( member=Bucket member=Key ) )
                   Location( ObjectArn=arn:aws:s3:::bucket/k ETag=e ) )
         Report( Enabled=false Bucket=arn:aws:s3:::bucket Prefix=p ReportScope=AllTasks ) )"
    )
}

fn bucket_documents() -> Vec<(Reader, String)> {
    let lifecycle = format!(
        "LifecycleConfiguration(
         Rule( ID=a Status=Enabled Filter( ) Expiration( Days=1 ) AbortIncompleteMultipartUpload( DaysAfterInitiation=1 ) )
         Rule( Status=Enabled Filter( And( Prefix=p Tag( {TAG} ) ObjectSizeLessThan=9 ) )
               NoncurrentVersionExpiration( NoncurrentDays=1 ) Transition( Days=1 StorageClass=GLACIER )
               NoncurrentVersionTransition( NoncurrentDays=1 StorageClass=GLACIER ) ) )"
    );
    let acl = "AccessControlPolicy( Owner( ID=a DisplayName=a )
               AccessControlList( Grant( Grantee( ID=a DisplayName=a ) Permission=READ ) ) )";
    let encryption =
        "ServerSideEncryptionConfiguration( Rule( ApplyServerSideEncryptionByDefault( SSEAlgorithm=AES256 )
                      BucketKeyEnabled=true BlockedEncryptionTypes( EncryptionType=NONE ) ) )";
    let lock = "ObjectLockConfiguration( ObjectLockEnabled=Enabled Rule( DefaultRetention( Mode=GOVERNANCE Days=1 ) ) )";
    let cors = "CORSConfiguration( CORSRule( ID=a AllowedOrigin=* AllowedMethod=GET MaxAgeSeconds=1 ) )";
    let create = format!(
        "CreateBucketConfiguration( LocationConstraint=r Location( ) Bucket( ) Tags( Tag( {TAG} ) ) )"
    );
    let notification = "NotificationConfiguration( QueueConfiguration( Id=a Queue=arn:minio:sqs::a:webhook
                        Event=s3:ObjectCreated:* Filter( S3Key( FilterRule( Name=prefix Value=p ) ) ) ) )";
    vec![
        (|body| notification_configuration(body).map(drop), notification.into()),
        (|body| lifecycle_rules(body).map(drop), lifecycle),
        (|body| access_control_policy(body).map(drop), acl.into()),
        (|body| bucket_encryption(body).map(drop), encryption.into()),
        (|body| object_lock_configuration(body).map(drop), lock.into()),
        (|body| cors_configuration(body).map(drop), cors.into()),
        (|body| create_bucket_configuration(body, "r").map(drop), create),
        (|body| versioning_configuration(body).map(drop), "VersioningConfiguration( Status=Enabled )".into()),
        (|body| ownership_controls(body).map(drop), "OwnershipControls( Rule( ObjectOwnership=o ) )".into()),
        (
            |body| public_access_block(body).map(drop),
            "PublicAccessBlockConfiguration( BlockPublicAcls=true )".into(),
        ),
        (|body| tag_resource(body).map(drop), format!("TagResourceRequest( Tags( Tag( {TAG} ) ) )")),
    ]
}

fn other_documents() -> Vec<(Reader, String)> {
    let parts =
        "CompleteMultipartUpload( Part( PartNumber=1 ETag=e Size=1 LastModified=t ChecksumCRC32=AAAAAA== ) )";
    let retain = "Retention( Mode=GOVERNANCE RetainUntilDate=2030-01-01T00:00:00Z )";
    let copy = format!(
        "S3PutObjectCopy( TargetResource=arn:aws:s3:::bucket AccessControlGrants( ) NewObjectTagging( member( {TAG} ) )
         NewObjectMetadata( ContentType=t UserMetadata( entry( key=k value=v ) ) ) )"
    );
    let read_job: Reader = |body| JobSpec::parse(body).map(drop);
    vec![
        (|body| complete_multipart_upload(body).map(drop), parts.into()),
        (
            |body| delete_objects(body).map(drop),
            "Delete( Quiet=true Object( Key=k VersionId=null ETag=e ) )".into(),
        ),
        (|body| retention(body).map(drop), retain.into()),
        (|body| legal_hold(body).map(drop), "LegalHold( Status=ON )".into()),
        (|body| tagging(body, Tagged::Object).map(drop), format!("Tagging( TagSet( Tag( {TAG} ) ) )")),
        (|body| job_tags(body).map(drop), format!("PutJobTaggingRequest( Tags( member( {TAG} ) ) )")),
        (read_job, job(&copy)),
        (read_job, job(&format!("S3PutObjectTagging( TagSet( member( {TAG} ) ) )"))),
        (read_job, job("S3DeleteObjectTagging( )")),
        (read_job, job(&format!("S3PutObjectRetention( BypassGovernanceRetention=true {retain} )"))),
        (read_job, job("S3PutObjectRetention( Retention( ) )")),
        (read_job, job("S3PutObjectLegalHold( LegalHold( Status=ON ) )")),
    ]
}

/// Each start tag: the element's name, the offset of its `>`, and whether the element holds only elements.
fn start_tags(document: &str) -> impl Iterator<Item = (&str, usize, bool)> {
    document.match_indices('>').filter_map(|(at, _)| {
        let (_, name) = document[..at].rsplit_once('<')?;
        (!name.starts_with('/')).then(|| (name, at, document[at..].starts_with("><")))
    })
}

fn inserted(document: &str, at: usize, text: &str) -> String {
    [&document[..at], text, &document[at..]].concat()
}

// s3-rules 21
#[test]
fn stray_content_is_refused_in_every_element_of_every_document() {
    for (read, outline) in bucket_documents().into_iter().chain(other_documents()) {
        let document = xml(&outline);
        assert_eq!(read(document.as_bytes()), Ok(()), "{document}");
        for (name, end, holds_elements) in start_tags(&document) {
            let with = |at, text| read(inserted(&document, at, text).as_bytes());
            assert!(with(end + 1, "<Stray>x</Stray>").is_err(), "an element in {name} of {document}");
            assert_eq!(with(end, " Prefix='logs/'").is_ok(), name == "Grantee", "{name} of {document}");
            assert_eq!(with(end, " xmlns='n' xmlns:xsi='n' xsi:type='t'"), Ok(()), "{name} of {document}");
            if !holds_elements {
                continue;
            }
            assert_eq!(with(end + 1, "\r\n\t "), Ok(()), "{name} of {document}");
            for text in ["logs/", "<![CDATA[logs/]]>", "&#108;ogs/"] {
                let error = with(end + 1, text).expect_err(name);
                assert!(matches!(error.code, ErrorCode::MalformedXml | ErrorCode::MalformedAcl), "{error}");
                assert!(error.message.contains(&format!("<{name}> holds only elements")), "{name}: {error}");
            }
        }
    }
}

// s3-rules 21
#[test]
fn a_wrong_or_missing_element_is_named() {
    for (read, outline) in bucket_documents().into_iter().chain(other_documents()) {
        let document = xml(&outline);
        for (name, end, holds_elements) in start_tags(&document).skip(1) {
            let (start, close) = (end - name.len() - 1, format!("</{name}>"));
            let stop = end + document[end..].find(&close).expect("an end tag") + close.len();
            let missing = [&document[..start], &document[stop..]].concat();
            let wrong = (!holds_elements).then(|| inserted(&document, end + 1, "? "));
            for changed in wrong.into_iter().chain([missing]) {
                let Err(error) = read(changed.as_bytes()) else { continue };
                let is_malformed = matches!(error.code, ErrorCode::MalformedXml | ErrorCode::MalformedAcl);
                let is_named = [name, "<And>"].iter().any(|name| error.message.contains(name));
                assert!(is_named || !is_malformed, "{name} of {changed}: {error}");
            }
        }
    }
}

#[test]
fn a_stored_job_with_stray_content_still_loads() {
    let jobs = other_documents().into_iter().filter(|(_, outline)| outline.starts_with("CreateJobRequest"));
    for document in jobs.map(|(_, outline)| xml(&outline)) {
        let root = Element::parse(document.as_bytes(), "CreateJobRequest").expect("a job");
        let operation = &root.child("Operation").expect("one").expect("an operation").children[0].name;
        for (name, end, _) in start_tags(&document).filter(|(.., holds_elements)| *holds_elements) {
            let stored = inserted(&inserted(&document, end + 1, "stray"), end, " stray='x'");
            let stored = stored.replace("</Report>", "<Stray/></Report>");
            assert_eq!(&JobSpec::from_stored(stored.as_bytes()).expect(name).task.name, operation);
        }
    }
}
