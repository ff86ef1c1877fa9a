//! A valid request for every operation with a body.

use super::Scene;
use crate::bytes;
use crate::forms::Form;
use crate::support::client::RequestBuilder;
use crate::support::people::account;
use esker_objects::mirror::exchange::{Call, Question, encode};
use esker_s3::auth::Service;
use esker_types::BucketName;

/// How an operation relates to the scene's bucket.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Scope {
    /// Its head binds it to the bucket.
    Bound,
    /// Only after its body is it certain which bucket has the name, and then that one's policy decides.
    BoundLate,
    /// No bucket's policy has a say.
    Account,
}

/// An operation's name, method and target, and its body as an outline (see [`xml`]) or as JSON.
#[derive(Clone, Copy)]
pub struct Row(pub &'static str, pub Scope, &'static str, &'static str);

use Scope::{Account, Bound, BoundLate};

const ACL: &str =
    "AccessControlPolicy( Owner( ID=OWNER ) AccessControlList( Grant( GRANTEE Permission=FULL_CONTROL ) ) )";
const BLOCK: &str = "PublicAccessBlockConfiguration( BlockPublicAcls=true )";
const TAGGING: &str = "Tagging( TagSet( Tag( Key=a Value=b ) ) )";
pub const JOB: &str = "CreateJobRequest( ClientRequestToken=token Priority=1 RoleArn=arn:aws:iam::1:role/r ConfirmationRequired=true
    Operation( S3DeleteObjectTagging= ) Report( Enabled=false )
    Manifest( Spec( Format=S3BatchOperations_CSV_20180820 ) Location( ObjectArn=arn:aws:s3:::bucket/k ETag=e ) ) )";

#[rustfmt::skip]
pub const ROWS: &[Row] = &[
    Row("PutObject", Bound, "PUT /bucket/key", ""),
    Row("PutObject, small", BoundLate, "PUT /bucket/key", "{}"),
    Row("PutObject, small and chunked", Bound, "PUT /bucket/key", ""),
    Row("PostObject", Bound, "POST /bucket", ""),
    Row("UploadPart", Bound, "PUT /bucket/key?partNumber=2&uploadId=UPLOAD", "{}"),
    Row("CompleteMultipartUpload", Bound, "POST /bucket/key?uploadId=UPLOAD",
        "CompleteMultipartUpload( Part( PartNumber=1 ETag=9dd4e461268c8034f5c8564e155c67a6 ) )"),
    Row("DeleteObjects", Bound, "POST /bucket?delete", "Delete( Object( Key=key ) )"),
    Row("PutObjectAcl", Bound, "PUT /bucket/key?acl", ACL),
    Row("PutObjectTagging", Bound, "PUT /bucket/key?tagging", TAGGING),
    Row("PutObjectLegalHold", Bound, "PUT /bucket/key?legal-hold", "LegalHold( Status=OFF )"),
    Row("PutObjectRetention", Bound, "PUT /bucket/key?retention", "Retention( Mode=GOVERNANCE RetainUntilDate=2030-01-01T00:00:00Z )"),

    Row("CreateBucket", Account, "PUT /new", ""),
    Row("PutBucketAbac", Bound, "PUT /bucket?abac", "AbacStatus( Status=Disabled )"),
    Row("PutBucketAccelerateConfiguration", Bound, "PUT /bucket?accelerate", "AccelerateConfiguration( Status=Suspended )"),
    Row("PutBucketAcl", Bound, "PUT /bucket?acl", ACL),
    Row("PutBucketCors", Bound, "PUT /bucket?cors", "CORSConfiguration( CORSRule( AllowedMethod=GET AllowedOrigin=* ) )"),
    Row("PutBucketDefaultStorageClass", Bound, "PUT /bucket?default-storage-class",
        "DefaultStorageClassConfiguration( DefaultStorageClass=STANDARD )"),
    Row("PutBucketEncryption", Bound, "PUT /bucket?encryption",
        "ServerSideEncryptionConfiguration( Rule( BlockedEncryptionTypes( EncryptionType=NONE ) ) )"),
    Row("PutBucketLifecycleConfiguration", Bound, "PUT /bucket?lifecycle",
        "LifecycleConfiguration( Rule( Status=Enabled Filter= Expiration( Days=1 ) ) )"),
    Row("PutBucketLogging", Bound, "PUT /bucket?logging", "BucketLoggingStatus="),
    Row("PutBucketNotificationConfiguration", Bound, "PUT /bucket?notification", "NotificationConfiguration="),
    Row("PutBucketOwnershipControls", Bound, "PUT /bucket?ownershipControls", "OwnershipControls( Rule( ObjectOwnership=ObjectWriter ) )"),
    Row("PutBucketPolicy", Bound, "PUT /bucket?policy",
        r#"{"Statement":[{"Effect":"Allow","Principal":{"AWS":"ACCOUNT"},"Action":"s3:*","Resource":"arn:aws:s3:::bucket/*"}]}"#),
    Row("PutBucketQuota", Bound, "PUT /bucket?esker-quota", r#"{"bytes":1000}"#),
    Row("PutBucketReplication", Bound, "PUT /bucket?replication", "ReplicationConfiguration( Role=arn:aws:iam::ACCOUNT:role/far
        Rule( Prefix= Status=Enabled Destination( Bucket=arn:aws:s3:::copy ) ) )"),
    Row("PutBucketRequestPayment", Bound, "PUT /bucket?requestPayment", "RequestPaymentConfiguration( Payer=BucketOwner )"),
    Row("PutBucketTagging", Bound, "PUT /bucket?tagging", TAGGING),
    Row("PutBucketVersioning", Bound, "PUT /bucket?versioning", "VersioningConfiguration( Status=Enabled )"),
    Row("PutBucketWebsite", Bound, "PUT /bucket?website", "WebsiteConfiguration( IndexDocument( Suffix=index.html ) )"),
    Row("PutObjectLockConfiguration", Bound, "PUT /bucket?object-lock", "ObjectLockConfiguration( ObjectLockEnabled=Enabled )"),
    Row("PutPublicAccessBlock", Bound, "PUT /bucket?publicAccessBlock", BLOCK),

    Row("TagResource", Bound, "POST /v20180820/tags/arn%3Aaws%3As3%3A%3A%3Abucket", "TagResourceRequest( Tags( Tag( Key=a Value=b ) ) )"),
    Row("PutAccountPublicAccessBlock", Account, "PUT /v20180820/configuration/publicAccessBlock", BLOCK),
    Row("CreateJob", Account, "POST /v20180820/jobs", JOB),
    Row("PutJobTagging", Account, "PUT /v20180820/jobs/JOB/tagging", "PutJobTaggingRequest( Tags( member( Key=a Value=b ) ) )"),

    // Each of these reads the body before it dispatches, so one call stands for all of its calls. `api.rs` has every row of
    // `/_esker/`.
    Row("IAM and STS", Account, "POST /", ""),
    Row("SQS", Account, "POST /", r#"{"QueueName":"events"}"#),
    Row("Jobs", BoundLate, "POST /_esker/Jobs?action=start&kind=empty&bucket=bucket", ""),
    Row("Targets", Account, "POST /_esker/Targets?action=add&name=hook", r#"{"url":"http://ADDRESS/hook"}"#),
    Row("MirrorSource", Account, "POST /_esker/MirrorSource", ""),
];

impl Row {
    /// The request, by the scene's user.
    pub fn request(&self, scene: &Scene) -> RequestBuilder {
        let (Row(name, _, line, body), world) = (*self, &scene.world);
        let (method, target) = line.split_once(' ').unwrap();
        let target = target.replace("UPLOAD", &scene.upload).replace("JOB", &scene.job);
        let body = if body.starts_with('{') { body.to_owned() } else { xml(body) };
        let body = body
            .replace("ACCOUNT", &account())
            .replace("OWNER", world.objects.first_account().canonical.as_str())
            .replace("ADDRESS", &world.address.to_string());
        let plain = world.request(method, &target);
        let request = match name {
            "PutObject" => plain.body(bytes(100_000)),
            "PostObject" => {
                let form = Form {
                    conditions: r#"{"key":"key"}"#,
                    fields: vec![("key", "key")],
                    file: bytes(3 << 19),
                };
                form.signed(world, &scene.anna)
            }
            "CompleteMultipartUpload" => plain.body(body),
            "PutBucketReplication" => {
                world.checked(method, &target, body).header("x-amz-skip-destination-validation", "true")
            }
            "IAM and STS" => plain
                .body("Action=CreateUser&UserName=bert")
                .to(Service::Iam)
                .header("content-type", "application/x-www-form-urlencoded"),
            "SQS" => plain.body(body).to(Service::Sqs).header("x-amz-target", "AmazonSQS.CreateQueue"),
            "MirrorSource" => {
                let call =
                    Call::Of(BucketName::parse("bucket").unwrap(), "reader".to_owned(), Question::Attach);
                plain.body(encode(&call).to_vec())
            }
            _ if target.starts_with("/v20180820") => plain.body(body).header("x-amz-account-id", account()),
            _ => world.checked(method, &target, body),
        };
        request.signed_by(&scene.anna)
    }
}

/// `A( B=c )` stands for `<A><B>c</B></A>`.
pub fn xml(outline: &str) -> String {
    let mut open = Vec::new();
    let words = outline.split_whitespace().map(|word| match (word.strip_suffix('('), word.split_once('=')) {
        (Some(name), _) => {
            open.push(name);
            format!("<{name}>")
        }
        (_, Some((name, text))) => format!("<{name}>{text}</{name}>"),
        _ if word == "GRANTEE" => GRANTEE.to_owned(),
        _ => format!("</{}>", open.pop().unwrap()),
    });
    words.collect()
}

const GRANTEE: &str = r#"<Grantee xmlns:xsi="http://www.w3.org/2001/XMLSchema-instance" xsi:type="CanonicalUser"><ID>OWNER</ID></Grantee>"#;
