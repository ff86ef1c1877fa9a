//! Nothing is open: every operation of S3 is refused to whoever has no permission for it, and what is refused changes
//! nothing. `calls.rs` shows the same of IAM, STS and the questions of operators.

use super::forms::Form;
use super::support::client::RequestBuilder;
use super::support::people::{account, call, put_policy, user};
use super::support::{Keys, Reply, World};
use esker_s3::request::operation::{
    AccountBlock, AnnotationAction, BatchCall, BatchJobs, BlockAction, BucketSnapshots,
    ConfigurationOperation as Op, FeedReaders, LockAction, ObjectAnnotations, ObjectLock, ReaderAction,
    ResourceTags, SnapshotAction as Snap, TagsChange, UndoAction, UndoJobs,
};
use esker_s3::request::{Caller, Hosting, Operation, Request, RequestHead};
use esker_types::FormatLevel;
use hyper::http::{HeaderMap, HeaderName, HeaderValue, Method, Uri};

/// Who may do something that no policy allows.
#[derive(Clone, Copy, PartialEq, Eq)]
enum OpenTo {
    Nobody,
    /// Whoever began the upload that it is about, unless a policy denies it.
    Initiator,
}

macro_rules! operations {
    ($($operation:pat => $request:literal $open_to:ident,)*) => {
        /// A request for each operation: method, target, headers.
        const REQUESTS: &[(&str, OpenTo)] = &[$(($request, OpenTo::$open_to),)*];

        /// The request that stands for an operation. A new operation does not compile without one.
        fn request_of(operation: &Operation) -> &'static str {
            match operation { $($operation => $request,)* }
        }
    };
}

operations! {
    Operation::ListBuckets(_) => "GET /" Nobody,
    Operation::CreateBucket(_) => "PUT /new" Nobody,
    Operation::HeadBucket(_) => "HEAD /bucket" Nobody,
    Operation::DeleteBucket(_) => "DELETE /bucket" Nobody,
    Operation::GetBucketLocation(_) => "GET /bucket?location=" Nobody,
    Operation::GetBucketVersioning(_) => "GET /bucket?versioning=" Nobody,
    Operation::PutBucketVersioning(_) => "PUT /bucket?versioning=" Nobody,
    Operation::GetBucketAcl(_) => "GET /bucket?acl=" Nobody,
    Operation::PutBucketAcl(_) => "PUT /bucket?acl= x-amz-acl:private" Nobody,
    Operation::PutBucketLifecycleConfiguration(_) => "PUT /bucket?lifecycle=" Nobody,
    // The others follow from `subresource`.
    Operation::BucketConfiguration(_) => "GET /bucket?policy=" Nobody,
    Operation::ResourceTags(ResourceTags { change: TagsChange::None, .. }) =>
        "GET /v20180820/tags/arn%3Aaws%3As3%3A%3A%3Abucket x-amz-account-id:ACCOUNT" Nobody,
    Operation::ResourceTags(ResourceTags { change: TagsChange::Merge, .. }) =>
        "POST /v20180820/tags/arn%3Aaws%3As3%3A%3A%3Abucket x-amz-account-id:ACCOUNT" Nobody,
    Operation::ResourceTags(ResourceTags { change: TagsChange::Remove(_), .. }) =>
        "DELETE /v20180820/tags/arn%3Aaws%3As3%3A%3A%3Abucket?tagKeys=a x-amz-account-id:ACCOUNT" Nobody,
    Operation::AccountBlock(AccountBlock { action: BlockAction::Get, .. }) =>
        "GET /v20180820/configuration/publicAccessBlock x-amz-account-id:ACCOUNT" Nobody,
    Operation::AccountBlock(AccountBlock { action: BlockAction::Put, .. }) =>
        "PUT /v20180820/configuration/publicAccessBlock x-amz-account-id:ACCOUNT" Nobody,
    Operation::AccountBlock(AccountBlock { action: BlockAction::Delete, .. }) =>
        "DELETE /v20180820/configuration/publicAccessBlock x-amz-account-id:ACCOUNT" Nobody,
    Operation::BatchJobs(BatchJobs { call: BatchCall::Create, .. }) =>
        "POST /v20180820/jobs x-amz-account-id:ACCOUNT" Nobody,
    Operation::BatchJobs(BatchJobs { call: BatchCall::List { .. }, .. }) =>
        "GET /v20180820/jobs x-amz-account-id:ACCOUNT" Nobody,
    Operation::BatchJobs(BatchJobs { call: BatchCall::Describe(_), .. }) =>
        "GET /v20180820/jobs/00000000-0000-0000-0000-000000000000 x-amz-account-id:ACCOUNT" Nobody,
    Operation::BatchJobs(BatchJobs { call: BatchCall::Confirm(..) | BatchCall::Cancel(..), .. }) =>
        "POST /v20180820/jobs/00000000-0000-0000-0000-000000000000/status?requestedJobStatus=Ready x-amz-account-id:ACCOUNT" Nobody,
    Operation::BatchJobs(BatchJobs { call: BatchCall::Prioritize(..), .. }) =>
        "POST /v20180820/jobs/00000000-0000-0000-0000-000000000000/priority?priority=1 x-amz-account-id:ACCOUNT" Nobody,
    Operation::BatchJobs(BatchJobs { call: BatchCall::GetTags(_), .. }) =>
        "GET /v20180820/jobs/00000000-0000-0000-0000-000000000000/tagging x-amz-account-id:ACCOUNT" Nobody,
    Operation::BatchJobs(BatchJobs { call: BatchCall::PutTags(_), .. }) =>
        "PUT /v20180820/jobs/00000000-0000-0000-0000-000000000000/tagging x-amz-account-id:ACCOUNT" Nobody,
    Operation::BatchJobs(BatchJobs { call: BatchCall::DeleteTags(_), .. }) =>
        "DELETE /v20180820/jobs/00000000-0000-0000-0000-000000000000/tagging x-amz-account-id:ACCOUNT" Nobody,
    Operation::ListObjects(_) => "GET /bucket" Nobody,
    Operation::ListObjectsV2(_) => "GET /bucket?list-type=2" Nobody,
    Operation::ListObjectVersions(_) => "GET /bucket?versions=" Nobody,
    Operation::ListMultipartUploads(_) => "GET /bucket?uploads=" Nobody,
    Operation::DeleteObjects(_) => "POST /bucket?delete=" Nobody,
    Operation::GetObject(_) => "GET /bucket/key" Nobody,
    Operation::HeadObject(_) => "HEAD /bucket/key" Nobody,
    Operation::PutObject(_) => "PUT /bucket/key" Nobody,
    Operation::PostObject(_) => "POST /bucket content-type:multipart/form-data;boundary=line" Nobody,
    Operation::CopyObject(_) => "PUT /bucket/copy x-amz-copy-source:/bucket/key" Nobody,
    Operation::DeleteObject(_) => "DELETE /bucket/key" Nobody,
    Operation::ObjectAnnotations(ObjectAnnotations { action: AnnotationAction::List, .. }) =>
        "GET /bucket/key?annotation=" Nobody,
    Operation::ObjectAnnotations(ObjectAnnotations { action: AnnotationAction::Get, .. }) =>
        "GET /bucket/key?annotation=&annotationName=a" Nobody,
    Operation::ObjectAnnotations(ObjectAnnotations { action: AnnotationAction::Delete, .. }) =>
        "DELETE /bucket/key?annotation=&annotationName=a" Nobody,
    Operation::GetObjectTagging(_) => "GET /bucket/key?tagging=" Nobody,
    Operation::PutObjectTagging(_) => "PUT /bucket/key?tagging=" Nobody,
    Operation::DeleteObjectTagging(_) => "DELETE /bucket/key?tagging=" Nobody,
    Operation::ObjectLock(ObjectLock { action: LockAction::GetRetention, .. }) =>
        "GET /bucket/key?retention=" Nobody,
    Operation::ObjectLock(ObjectLock { action: LockAction::PutRetention(_), .. }) =>
        "PUT /bucket/key?retention=" Nobody,
    Operation::ObjectLock(ObjectLock { action: LockAction::GetLegalHold, .. }) =>
        "GET /bucket/key?legal-hold=" Nobody,
    Operation::ObjectLock(ObjectLock { action: LockAction::PutLegalHold, .. }) =>
        "PUT /bucket/key?legal-hold=" Nobody,
    Operation::GetObjectAttributes(_) =>
        "GET /bucket/key?attributes= x-amz-object-attributes:ETag" Nobody,
    Operation::GetObjectAcl(_) => "GET /bucket/key?acl=" Nobody,
    Operation::PutObjectAcl(_) => "PUT /bucket/key?acl= x-amz-acl:private" Nobody,
    Operation::CreateMultipartUpload(_) => "POST /bucket/key?uploads=" Nobody,
    Operation::UploadPart(_) => "PUT /bucket/key?partNumber=1&uploadId=UPLOAD" Nobody,
    Operation::UploadPartCopy(_) =>
        "PUT /bucket/key?partNumber=1&uploadId=UPLOAD x-amz-copy-source:/bucket/key" Nobody,
    Operation::CompleteMultipartUpload(_) => "POST /bucket/key?uploadId=UPLOAD" Nobody,
    Operation::ListParts(_) => "GET /bucket/key?uploadId=UPLOAD" Initiator,
    Operation::DiffBucket(_) => "GET /bucket?esker-diff=&from=1" Nobody,
    Operation::GetBucketTimeline(_) => "GET /bucket?esker-timeline=" Nobody,
    Operation::GetBucketHistory(_) => "GET /bucket?esker-history=" Nobody,
    Operation::PutBucketHistory(_) => "POST /bucket?days=1&esker-history=" Nobody,
    Operation::UndoJobs(UndoJobs { action: UndoAction::List, .. }) => "GET /bucket?esker-jobs=" Nobody,
    Operation::UndoJobs(_) => "POST /bucket?action=start&esker-jobs=&to=1" Nobody,
    Operation::UndoBucket(_) => "POST /bucket?esker-undo=&to=1" Nobody,
    Operation::ListChanges(_) => "GET /bucket?esker-changes=" Nobody,
    Operation::FeedReaders(FeedReaders { action: ReaderAction::List, .. }) => "GET /bucket?esker-readers=" Nobody,
    Operation::FeedReaders(_) => "POST /bucket?action=lease&esker-readers=" Nobody,
    Operation::BucketSnapshots(BucketSnapshots { action: Snap::List(_), .. }) => "GET /bucket?esker-snapshots=" Nobody,
    Operation::BucketSnapshots(BucketSnapshots { action: Snap::Measure(..), .. }) =>
        "GET /bucket?action=measure&esker-snapshots=&name=s" Nobody,
    Operation::BucketSnapshots(BucketSnapshots { action: Snap::Take { .. }, .. }) =>
        "POST /bucket?action=take&esker-snapshots=&name=s" Nobody,
    Operation::BucketSnapshots(BucketSnapshots { action: Snap::Lock(..), .. }) =>
        "POST /bucket?action=lock&esker-snapshots=&lock=1&name=t" Nobody,
    Operation::BucketSnapshots(BucketSnapshots { action: Snap::Drop(_), .. }) =>
        "POST /bucket?action=drop&esker-snapshots=&name=s" Nobody,
    Operation::BucketSnapshots(BucketSnapshots { action: Snap::Erase(_), .. }) =>
        "POST /bucket?action=erase&esker-snapshots=&key=key" Nobody,
    Operation::BucketSnapshots(BucketSnapshots { action: Snap::Schedule { .. }, .. }) =>
        "POST /bucket?action=schedule&count=1&esker-snapshots=&every=60&name=s" Nobody,
    Operation::BucketSnapshots(BucketSnapshots { action: Snap::Unschedule(_), .. }) =>
        "POST /bucket?action=unschedule&esker-snapshots=&name=s" Nobody,
    Operation::ListenBucketNotification(_) => "GET /bucket?events=s3%3AObjectCreated%3A%2A" Nobody,
    Operation::AbortMultipartUpload(_) => "DELETE /bucket/key?uploadId=UPLOAD" Initiator,
}

/// The sub-resource of an operation on a bucket's configuration. A new operation does not compile without one.
fn subresource(operation: Op) -> &'static str {
    match operation {
        Op::GetBucketAbac | Op::PutBucketAbac => "abac",
        Op::GetBucketAccelerateConfiguration | Op::PutBucketAccelerateConfiguration => "accelerate",
        Op::GetBucketAnalyticsConfiguration | Op::DeleteBucketAnalyticsConfiguration => "analytics&id=a",
        Op::ListBucketAnalyticsConfigurations => "analytics",
        Op::GetBucketCors | Op::PutBucketCors | Op::DeleteBucketCors => "cors",
        Op::GetBucketDefaultStorageClass | Op::PutBucketDefaultStorageClass => "default-storage-class",
        Op::GetBucketEncryption | Op::PutBucketEncryption | Op::DeleteBucketEncryption => "encryption",
        Op::GetBucketIntelligentTieringConfiguration | Op::DeleteBucketIntelligentTieringConfiguration => {
            "intelligent-tiering&id=a"
        }
        Op::ListBucketIntelligentTieringConfigurations => "intelligent-tiering",
        Op::GetBucketInventoryConfiguration | Op::DeleteBucketInventoryConfiguration => "inventory&id=a",
        Op::ListBucketInventoryConfigurations => "inventory",
        Op::GetBucketLifecycleConfiguration | Op::DeleteBucketLifecycle => "lifecycle",
        Op::GetBucketLogging | Op::PutBucketLogging => "logging",
        Op::GetBucketMetadataConfiguration | Op::DeleteBucketMetadataConfiguration => "metadataConfiguration",
        Op::GetBucketMetadataTableConfiguration | Op::DeleteBucketMetadataTableConfiguration => {
            "metadataTable"
        }
        Op::GetBucketMetricsConfiguration | Op::DeleteBucketMetricsConfiguration => "metrics&id=a",
        Op::ListBucketMetricsConfigurations => "metrics",
        Op::GetBucketNotificationConfiguration | Op::PutBucketNotificationConfiguration => "notification",
        Op::GetObjectLockConfiguration | Op::PutObjectLockConfiguration => "object-lock",
        Op::GetBucketOwnershipControls
        | Op::PutBucketOwnershipControls
        | Op::DeleteBucketOwnershipControls => "ownershipControls",
        Op::GetBucketPolicy | Op::PutBucketPolicy | Op::DeleteBucketPolicy => "policy",
        Op::GetBucketPolicyStatus => "policyStatus",
        Op::GetPublicAccessBlock | Op::PutPublicAccessBlock | Op::DeletePublicAccessBlock => {
            "publicAccessBlock"
        }
        Op::GetBucketReplication | Op::PutBucketReplication | Op::DeleteBucketReplication => "replication",
        Op::GetBucketRequestPayment | Op::PutBucketRequestPayment => "requestPayment",
        Op::GetBucketTagging | Op::PutBucketTagging | Op::DeleteBucketTagging => "tagging",
        Op::GetBucketUsage => "esker-usage",
        Op::PutBucketQuota | Op::DeleteBucketQuota => "esker-quota",
        Op::GetBucketWebsite | Op::PutBucketWebsite | Op::DeleteBucketWebsite => "website",
    }
}

/// A request that says which operation it is.
struct Ask {
    text: String,
    operation: Operation,
    method: Method,
    target: String,
    headers: Vec<(String, String)>,
}

impl Ask {
    fn new(text: &str, upload: &str) -> Ask {
        let text = text.replace("UPLOAD", upload).replace("ACCOUNT", &account());
        let mut words = text.split(' ').map(str::to_owned);
        let method = Method::from_bytes(words.next().unwrap().as_bytes()).unwrap();
        let target = words.next().unwrap();
        let headers: Vec<(String, String)> = words
            .map(|header| header.split_once(':').map(|(name, value)| (name.to_owned(), value.to_owned())))
            .map(Option::unwrap)
            .collect();
        let pairs = headers.iter().map(|(name, value)| {
            (HeaderName::try_from(name).unwrap(), HeaderValue::try_from(value).unwrap())
        });
        let (uri, map): (Uri, HeaderMap) = (target.parse().unwrap(), pairs.collect());
        let head = RequestHead::new(&method, &uri, &map);
        let operation = Request::parse(&head, &Hosting::default(), Caller::Signed).unwrap().operation;
        Ask { text, operation, method, target, headers }
    }

    /// Sends the request, unsigned if there are no keys.
    async fn send(&self, world: &World, keys: Option<&Keys>) -> Reply {
        let method = ["GET", "HEAD", "PUT", "POST", "DELETE"].into_iter().find(|name| self.method == *name);
        let method = method.unwrap();
        let mut request = match &self.operation {
            Operation::PostObject(_) => match keys {
                Some(keys) => {
                    let conditions = r#"["starts-with", "$key", ""]"#;
                    let form = Form { conditions, fields: vec![("key", "form")], file: b"x".to_vec() };
                    return form.send_signed(world, keys).await;
                }
                None => {
                    let part = |name| {
                        format!("--line\r\nContent-Disposition: form-data; name=\"{name}\"\r\n\r\nx\r\n")
                    };
                    world.request(method, &self.target).body(part("key") + &part("file") + "--line--\r\n")
                }
            },
            // The same for all: nobody reads the body of a request that is refused, but for this one.
            operation if operation.facts().body.is_some() => {
                world.checked(method, &self.target, "<Delete><Object><Key>key</Key></Object></Delete>")
            }
            _ => world.request(method, &self.target),
        };
        for (name, value) in &self.headers {
            request = request.header(name, value);
        }
        match keys {
            Some(keys) => request.signed_by(keys).send().await,
            None => request.send_anonymously().await,
        }
    }

    fn is_refused(&self, reply: &Reply) -> bool {
        match (reply.error(), &self.operation) {
            ((403, "AccessDenied"), _) => true,
            ((403, _), _) => self.method == Method::HEAD,
            // It is refused entry by entry.
            ((200, "AccessDenied"), Operation::DeleteObjects(_)) => reply.element("Deleted").is_none(),
            _ => false,
        }
    }
}

/// A request for each operation.
fn every_operation(upload: &str) -> Vec<Ask> {
    let mut asks: Vec<Ask> = REQUESTS.iter().map(|(text, _)| Ask::new(text, upload)).collect();
    for (ask, (text, _)) in asks.iter().zip(REQUESTS) {
        assert_eq!(request_of(&ask.operation), *text, "the request is another operation's");
    }
    for operation in Op::ALL {
        let verb =
            ["Get", "List", "Put", "Delete"].into_iter().find(|verb| operation.name().starts_with(verb));
        let method = verb.unwrap().to_uppercase().replace("LIST", "GET");
        let ask = Ask::new(&format!("{method} /bucket?{}", subresource(*operation)), upload);
        assert_eq!(ask.operation.name(), operation.name());
        asks.push(ask);
    }
    asks
}

/// The names of all operations that have a body.
pub fn operations_with_body(upload: &str) -> Vec<&'static str> {
    let asks = every_operation(upload);
    asks.iter().map(|ask| ask.operation.facts()).filter(|it| it.body.is_some()).map(|it| it.name).collect()
}

/// A bucket with an object, and two users who may do nothing.
pub struct Scene {
    pub world: World,
    /// Has no policy.
    pub powerless: Keys,
    /// Has a policy that denies everything.
    pub denied: Keys,
    /// Uploads that root, the powerless and the denied user began, the last two when they were still allowed to.
    uploads: [String; 3],
}

impl Scene {
    pub async fn new() -> Scene {
        let world = World::with_bucket_at(FormatLevel::NEWEST, None).await;
        world.put("/bucket/key", "x").send().await.expect(200);
        let (powerless, denied) = (user(&world, "powerless").await, user(&world, "denied").await);
        for name in ["powerless", "denied"] {
            put_policy(&world, name, "Allow", "s3:PutObject").await;
        }
        let mut uploads = Vec::new();
        for keys in [&Keys::root(), &powerless, &denied] {
            let begun =
                world.request("POST", "/bucket/key?uploads=").signed_by(keys).send().await.expect(200);
            uploads.push(begun.element("UploadId").unwrap().to_owned());
        }
        let uploads = uploads.try_into().unwrap();
        let nothing = "Action=DeleteUserPolicy&UserName=powerless&PolicyName=p";
        call(&world, nothing, Some(&Keys::root())).await.expect(200);
        put_policy(&world, "denied", "Deny", "*").await;
        Scene { world, powerless, denied, uploads }
    }

    /// All who are refused: the keys are missing for who does not sign.
    pub fn callers(&self) -> [(&'static str, Option<&Keys>); 3] {
        [("anonymous", None), ("without policy", Some(&self.powerless)), ("denied", Some(&self.denied))]
    }

    /// What was stored so far: commands and blobs.
    pub fn stored(&self) -> (usize, usize) {
        (self.world.metadata.applied().len(), self.world.storage.blobs().len())
    }
}

// access 8, 19, 24
#[tokio::test]
async fn every_operation_of_s3_needs_a_permission() {
    let scene = Scene::new().await;
    let [of_root, own, of_denied] = &scene.uploads;
    let asks = every_operation(of_root);

    let before = scene.stored();
    for (who, keys) in scene.callers() {
        // At the same time, since the gateway looks for news of a user before it refuses them.
        let replies = futures::future::join_all(asks.iter().map(|ask| ask.send(&scene.world, keys))).await;
        for (ask, reply) in asks.iter().zip(replies) {
            let text = String::from_utf8_lossy(&reply.body);
            assert!(ask.is_refused(&reply), "{who}: {}: {} {text}", ask.text, reply.status);
        }
    }
    let initiators = REQUESTS.iter().filter(|(_, open_to)| *open_to == OpenTo::Initiator);
    for (text, _) in initiators.clone() {
        let ask = Ask::new(text, of_denied);
        assert!(ask.is_refused(&ask.send(&scene.world, Some(&scene.denied)).await), "{text}: a Deny counts");
        assert!(ask.is_refused(&ask.send(&scene.world, Some(&scene.powerless)).await), "{text}: not theirs");
    }
    assert_eq!(scene.stored(), before, "what is refused changes nothing");
    for (text, _) in initiators {
        let reply = Ask::new(text, own).send(&scene.world, Some(&scene.powerless)).await;
        assert!(reply.status < 300, "{text}: {}", reply.text());
    }
    // Root may do all of this, so it was permission that was missing.
    for ask in &asks {
        let reply = ask.send(&scene.world, Some(&Keys::root())).await;
        assert_ne!(reply.status, 403, "{}: {}", ask.text, String::from_utf8_lossy(&reply.body));
    }
}

// access 15, 16
#[tokio::test]
async fn what_is_stored_is_told_only_to_whom_may_know() {
    let Scene { world, powerless, .. } = Scene::new().await;
    let refused = async |request: RequestBuilder| {
        let reply = request.signed_by(&powerless).send().await;
        (reply.status, reply.element("Code").unwrap_or_default().to_owned())
    };
    let denied = (403, "AccessDenied".to_owned());
    assert_eq!(refused(world.get("/missing/key")).await, (404, "NoSuchBucket".to_owned()));
    assert_eq!(refused(world.get("/bucket/key").header("if-match", "\"x\"")).await, denied);
    assert_eq!(refused(world.put("/bucket/key", "y").header("if-none-match", "*")).await, denied);
    assert_eq!(refused(world.get("/bucket/missing")).await, denied);
    put_policy(&world, "powerless", "Allow", "s3:GetObject").await;
    assert_eq!(refused(world.get("/bucket/missing")).await, denied);
    put_policy(&world, "powerless", "Allow", "s3:*").await;
    assert_eq!(refused(world.get("/bucket/missing")).await, (404, "NoSuchKey".to_owned()));
}

// access 22
#[tokio::test]
async fn a_read_leaves_out_what_its_sender_may_not_see() {
    let Scene { world, powerless, .. } = Scene::new().await;
    world.put("/bucket/tagged", "x").header("x-amz-tagging", "team=red").send().await.expect(200);
    for (action, count) in [("s3:GetObject", None), ("s3:GetObject*", Some("1"))] {
        put_policy(&world, "powerless", "Allow", action).await;
        let reply = world.get("/bucket/tagged").signed_by(&powerless).send().await.expect(200);
        assert_eq!(reply.header("x-amz-tagging-count"), count, "{action}");
    }
}
