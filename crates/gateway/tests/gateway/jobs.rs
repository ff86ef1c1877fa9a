//! `/_esker/Jobs`: who sees and steers which jobs, and what emptying a bucket leaves alone.

use crate::support::people::{call, put_document, put_policy, user, user_with};
use crate::support::{Fault, Keys, Reply, World, ask_until, parsed};
use esker_index::command::{
    BatchChange, ChangeSnapshots, CommandBody, CreateBatchJob, Guard, PutVersioning, SetErasure,
    SnapshotChange, StartJob,
};
use esker_index::query::{Detail, GetVersion};
use esker_index::records::{BatchDefinition, BatchId, JobId, JobSpec, Schedule};
use esker_objects::route::BucketRef;
use esker_rpc::testing::sample;
use esker_types::{
    BucketId, BucketName, Code, ErasureMode, FormatLevel, GroupId, MfaDelete, ObjectKey, SnapshotName,
    VersioningState,
};
use serde_json::{Value, json};
use std::time::Duration;

async fn world(versioning: Option<&str>, keys: &[&str]) -> World {
    let world = World::with_bucket_at(FormatLevel::NEWEST, versioning).await;
    for key in keys {
        world.put(&format!("/bucket/{key}"), "old").send().await.expect(200);
    }
    world
}

pub async fn ask(world: &World, keys: &Keys, method: &'static str, query: &str) -> Reply {
    let target = format!("/_esker/Jobs?action={}", query.replace(':', "%3A").replace('/', "%2F"));
    world.request(method, &target).signed_by(keys).send().await
}

async fn listed(world: &World, keys: &Keys, query: &str) -> Vec<String> {
    let page = parsed(ask(world, keys, "GET", &format!("list{query}")).await);
    page["jobs"].as_array().unwrap().iter().map(|job| job["id"].as_str().unwrap().to_owned()).collect()
}

// jobs-events 19
#[tokio::test]
async fn an_account_has_a_limited_number_of_unfinished_batch_jobs() {
    let world = world(None, &[]).await;
    let account = esker_access::AccountId::first_of(esker_gateway::Settings::default().cluster).to_string();
    let id = |number| BatchId { account: account.parse().unwrap(), number };
    for number in 1..1_000 {
        let definition = BatchDefinition { document: "".into(), creator: "".into(), tags: Vec::new() };
        let job = CreateBatchJob {
            id: id(number),
            operation: String::new(),
            description: String::new(),
            priority: 0,
            definition,
        };
        world.objects.metadata.propose(GroupId::DIRECTORY, job.into(), None).await.unwrap();
    }
    let anna = user_with(&world, "anna", "s3:*").await;
    let create_as = |keys: &Keys, token: &str| {
        let document = format!(
            "<CreateJobRequest><ClientRequestToken>{token}</ClientRequestToken><Priority>1</Priority>\
             <RoleArn>arn:aws:iam::1:role/r</RoleArn><Operation><S3DeleteObjectTagging/></Operation>\
             <Manifest><Spec><Format>S3BatchOperations_CSV_20180820</Format></Spec>\
             <Location><ObjectArn>arn:aws:s3:::bucket/k</ObjectArn><ETag>e</ETag></Location></Manifest>\
             <Report><Enabled>false</Enabled></Report></CreateJobRequest>"
        );
        world
            .request("POST", "/v20180820/jobs")
            .header("x-amz-account-id", account.clone())
            .body(document)
            .signed_by(keys)
            .send()
    };
    let create = |token: &str| create_as(&anna, token);
    create("last").await.expect(200);
    let refused = create("more").await;
    assert_eq!(refused.error(), (400, "BadRequestException"));
    assert!(refused.text().contains("esker batch cancel"), "{}", refused.text());
    create("last").await.expect(200);
    world.objects.change_batch_job(id(1), BatchChange::Cancel(String::new())).await.unwrap();
    create("more").await.expect(200);
    assert_eq!(create("beyond").await.error(), (400, "BadRequestException"));
    create_as(&Keys::root(), "beyond").await.expect(200);
}

/// A job, once it has stopped running.
pub async fn stopped(world: &World, id: &str) -> Value {
    let show = || async { parsed(ask(world, &Keys::root(), "GET", &format!("show&id={id}")).await) };
    ask_until(show, |job| job["state"] != "running").await
}

/// Starts to empty a prefix. A full disk pauses the job after it was claimed, before it removes anything.
async fn start_paused(world: &World, keys: &Keys, prefix: &str) -> String {
    world.metadata.after(2, Fault::Full);
    let job =
        parsed(ask(world, keys, "POST", &format!("start&kind=empty&bucket=bucket&prefix={prefix}")).await);
    let id = job["id"].as_str().unwrap().to_owned();
    let job = stopped(world, &id).await;
    assert!(job["state"] == "paused" && job["reason"].is_string() && job["changed"] == 0, "{job}");
    id
}

async fn resume(world: &World, id: &str) -> Value {
    ask(world, &Keys::root(), "POST", &format!("resume&id={id}")).await.expect(200);
    stopped(world, id).await
}

/// A user who may do everything in the folder of that name, except to the keys that match `denied`.
async fn tenant(world: &World, name: &str, denied: &str) -> Keys {
    let keys = user(world, name).await;
    let policy = json!({ "Version": "2012-10-17", "Statement": [
        { "Effect": "Allow", "Action": "s3:*", "Resource": format!("arn:aws:s3:::bucket/{name}/*") },
        { "Effect": "Deny", "Action": "s3:*", "Resource": format!("arn:aws:s3:::bucket/{denied}") },
        { "Effect": "Allow", "Action": "s3:ListBucketMultipartUploads", "Resource": "*" },
        { "Effect": "Allow", "Action": "s3:ListBucketVersions", "Resource": "*",
          "Condition": { "StringLike": { "s3:prefix": format!("{name}/*") } } },
    ]});
    put_document(world, name, policy).await;
    keys
}

#[tokio::test]
async fn emptying_leaves_what_was_written_after_it_started() {
    for versioning in [None, Some("Enabled")] {
        let world = world(versioning, &["a", "b"]).await;
        world.request("POST", "/bucket/early?uploads=").send().await.expect(200);
        let id = start_paused(&world, &Keys::root(), "").await;
        world.clock.advance(Duration::from_secs(1));
        world.put("/bucket/a", "new").send().await.expect(200);
        world.request("POST", "/bucket/late?uploads=").send().await.expect(200);
        let job = resume(&world, &id).await;
        assert!(job["state"] == "done" && job["changed"] == 1 + u64::from(versioning.is_some()), "{job}");
        assert_eq!(world.get("/bucket/a").send().await.text(), "new");
        world.get("/bucket/b").send().await.expect(404);
        let uploads = world.get("/bucket?uploads=").send().await;
        assert!(uploads.text().contains("<Key>late<") && !uploads.text().contains("<Key>early<"));
    }
}

#[tokio::test]
async fn mfa_delete_pauses_emptying_and_refuses_a_new_job() {
    let world = world(Some("Enabled"), &["a"]).await;
    let id = start_paused(&world, &Keys::root(), "").await;
    let (state, mfa_delete) = (VersioningState::Enabled, Some(MfaDelete::Enabled));
    let enable =
        |bucket| CommandBody::from(PutVersioning { bucket, state, mfa_delete }).with(Guard::MfaVerified);
    world.objects.command(&BucketRef::by_name(&BucketName::parse("bucket").unwrap()), enable).await.unwrap();
    let job = resume(&world, &id).await;
    assert!(
        job["state"] == "paused" && job["reason"].as_str().unwrap().to_lowercase().contains("mfa"),
        "{job}"
    );
    ask(&world, &Keys::root(), "POST", "start&kind=empty&bucket=bucket").await.expect(403);
    assert_eq!(world.get("/bucket/a").send().await.text(), "old");
}

#[tokio::test]
async fn emptying_never_touches_a_later_bucket_of_the_same_name() {
    let world = world(None, &["a"]).await;
    let id = start_paused(&world, &Keys::root(), "").await;
    world.request("DELETE", "/bucket/a").send().await.expect(204);
    world.request("DELETE", "/bucket").send().await.expect(204);
    world.bucket("bucket", None).await;
    world.put("/bucket/a", "new").send().await.expect(200);
    ask(&world, &Keys::root(), "POST", &format!("resume&id={id}")).await.expect(404);
    assert_eq!(listed(&world, &Keys::root(), "&bucket=bucket&ended=true").await, Vec::<String>::new());
    world.get("/bucket/a").send().await.expect(200);
}

#[tokio::test]
async fn a_job_has_the_permissions_that_its_creator_has_at_each_step() {
    let world = world(Some("Enabled"), &["anna/a", "anna/kept", "anna/kept"]).await;
    let anna = tenant(&world, "anna", "anna/kept").await;
    let job = resume(&world, &start_paused(&world, &anna, "anna/").await).await;
    assert!(
        job["changed"] == 1 && job["failed"] == 2 && job["failures"][0]["items"] == json!(["anna/kept"]),
        "{job}"
    );

    world.put("/bucket/anna/a", "new").send().await.expect(200);
    let id = start_paused(&world, &anna, "anna/").await;
    put_policy(&world, "anna", "Deny", "s3:*").await;
    assert_eq!(resume(&world, &id).await["state"], "paused", "root resumed it, but it is still anna's");
    world.get("/bucket/anna/a").send().await.expect(200);
}

#[tokio::test]
async fn resuming_needs_the_permission_to_start_and_never_lends_another_key() {
    let (world, root) = (world(Some("Enabled"), &["anna/a"]).await, Keys::root());
    let first = tenant(&world, "anna", "-").await;
    let id = start_paused(&world, &first, "anna/").await;
    put_policy(&world, "anna", "Allow", "s3:List*").await;
    ask(&world, &first, "POST", &format!("resume&id={id}")).await.expect(403);

    put_policy(&world, "anna", "Allow", "s3:*").await;
    let key = call(&world, "Action=CreateAccessKey&UserName=anna", Some(&root)).await.expect(200);
    let second = key.keys();
    let form = format!("Action=DeleteAccessKey&UserName=anna&AccessKeyId={}", first.access_key);
    call(&world, &form, Some(&root)).await.expect(200);
    ask(&world, &second, "POST", &format!("resume&id={id}")).await.expect(200);
    let job = stopped(&world, &id).await;
    assert!(job["state"] == "paused" && job["reason"].as_str().unwrap().contains("start it again"), "{job}");
    world.get("/bucket/anna/a").send().await.expect(200);
}

#[tokio::test]
async fn denied_keys_share_one_reason() {
    let world = world(Some("Enabled"), &["anna/kept1", "anna/kept2"]).await;
    let anna = tenant(&world, "anna", "anna/kept*").await;
    let job = resume(&world, &start_paused(&world, &anna, "anna/").await).await;
    assert_eq!(job["failures"][0]["items"], json!(["anna/kept1", "anna/kept2"]), "{job}");
}

#[tokio::test]
async fn a_job_is_subject_to_a_deny_of_a_user_agent_that_is_not_ascii() {
    let world = world(Some("Enabled"), &["anna/gone", "anna/kept"]).await;
    let anna = tenant(&world, "anna", "-").await;
    let policy = json!({ "Version": "2012-10-17", "Statement": [
        { "Effect": "Deny", "Action": "s3:*", "Resource": "arn:aws:s3:::bucket/anna/kept",
          "Condition": { "StringLike": { "aws:UserAgent": "banned*" } } },
    ]});
    let form = format!("Action=PutUserPolicy&UserName=anna&PolicyName=q&PolicyDocument={policy}");
    call(&world, &form, Some(&Keys::root())).await.expect(200);
    let start = world.request("POST", "/_esker/Jobs?action=start&kind=empty&bucket=bucket&prefix=anna%2F");
    let job = parsed(start.header("user-agent", "bannedü").signed_by(&anna).send().await);
    let job = stopped(&world, job["id"].as_str().unwrap()).await;
    assert_eq!(job["failures"][0]["items"], json!(["anna/kept"]), "{job}");
}

#[tokio::test]
async fn a_creator_that_is_too_large_to_store_is_refused() {
    let world = world(None, &[]).await;
    let start = |bytes| {
        let request = world.request("POST", "/_esker/Jobs?action=start&kind=empty&bucket=bucket");
        request.header("referer", "r".repeat(bytes))
    };
    start(2_000).send().await.expect(200);
    assert!(start(8_000).send().await.expect(400).text().contains("too large to store"));
}

#[tokio::test]
async fn operators_have_room_for_their_jobs_and_can_cancel_unreadable_ones() {
    let (world, root) = (world(None, &[]).await, Keys::root());
    let anna = tenant(&world, "anna", "-").await;
    let group = world.objects.fresh_route(&BucketName::parse("bucket").unwrap()).await.unwrap().group;
    for number in 0..112 {
        let spec = JobSpec {
            kind: if number == 0 { "empty" } else { "later" }.to_owned(),
            bucket: None,
            parameters: "?".to_owned(),
            owner: number.to_string(),
            creator: "?".into(),
        };
        let start = StartJob { job: JobId(number), spec, secret: None };
        world.objects.metadata.propose(group, start.into(), None).await.unwrap();
    }
    let (start, unreadable) = ("start&kind=empty&bucket=bucket&prefix=anna/", "empty:00000000");
    ask(&world, &anna, "POST", start).await.expect(409);
    let roots = parsed(ask(&world, &root, "POST", start).await);
    assert_eq!(stopped(&world, roots["id"].as_str().unwrap()).await["state"], "done");

    assert_eq!(stopped(&world, unreadable).await["state"], "paused");
    ask(&world, &anna, "POST", &format!("cancel&id={unreadable}")).await.expect(404);
    ask(&world, &root, "POST", &format!("cancel&id={unreadable}")).await.expect(200);
    ask(&world, &anna, "POST", start).await.expect(200);
}

#[tokio::test]
async fn a_user_sees_and_steers_only_the_jobs_that_a_policy_allows() {
    let (world, root) = (world(Some("Enabled"), &["anna/a", "ben/b"]).await, Keys::root());
    let (anna, ben) = (tenant(&world, "anna", "-").await, tenant(&world, "ben", "-").await);
    let (annas, roots) =
        (start_paused(&world, &anna, "anna/").await, start_paused(&world, &root, "anna/").await);
    world.metadata.after(1, Fault::Full);
    world
        .request("POST", "/bucket?esker-jobs=&action=start&to=1&prefix=ben%2F")
        .signed_by(&ben)
        .send()
        .await
        .expect(200);
    let bens = "undo:bucket:1";
    stopped(&world, bens).await;

    let all = listed(&world, &root, "").await;
    assert!(
        [&*annas, &*roots, bens, "garbage", "repair"].iter().all(|id| all.iter().any(|it| it == id)),
        "{all:?}"
    );
    assert_eq!(listed(&world, &anna, "&bucket=bucket").await.len(), 2);
    assert_eq!(listed(&world, &ben, "&bucket=bucket").await, [bens]);
    assert_eq!(listed(&world, &ben, "").await, Vec::<String>::new(), "he may not list buckets");
    for (keys, id) in
        [(&ben, &*annas), (&anna, bens), (&anna, "garbage"), (&root, "empty:0"), (&root, "undo:x")]
    {
        assert_eq!(ask(&world, keys, "GET", &format!("show&id={id}")).await.error().0, 404, "{id}");
        assert_eq!(ask(&world, keys, "POST", &format!("cancel&id={id}")).await.error().0, 404, "{id}");
    }
    ask(&world, &anna, "POST", &format!("cancel&id={roots}")).await.expect(403);
    for start in ["empty&bucket=bucket", "empty&bucket=bucket&prefix=ben/", "encrypt&bucket=bucket", "rewrap"]
    {
        ask(&world, &anna, "POST", &format!("start&kind={start}")).await.expect(403);
    }
    for (keys, id) in [(&anna, &*annas), (&anna, &*annas), (&ben, bens)] {
        assert_eq!(parsed(ask(&world, keys, "POST", &format!("cancel&id={id}")).await)["state"], "cancelled");
    }
    ask(&world, &anna, "POST", &format!("resume&id={annas}")).await.expect(409);
    world.get("/_esker/Jobs?action=list").send_anonymously().await.expect(403);
}

#[tokio::test]
async fn seeing_the_status_is_not_enough_to_steer_coding_or_verify_stripes() {
    let (world, root) = (world(None, &["a"]).await, Keys::root());
    assert!(!listed(&world, &root, "").await.contains(&"coding".to_owned()));
    let on = SetErasure { mode: Some(ErasureMode::Code(Code::new(2, 1).unwrap())), ..SetErasure::default() };
    world.objects.metadata.propose(GroupId::DIRECTORY, on.into(), None).await.unwrap();
    let anna = user_with(&world, "anna", "esker:GetStatus").await;
    assert_eq!(parsed(ask(&world, &root, "POST", "pause&id=coding").await)["state"], "paused");
    assert_eq!(parsed(ask(&world, &anna, "GET", "show&id=coding").await)["state"], "paused");
    ask(&world, &anna, "POST", "resume&id=coding").await.expect(403);
    ask(&world, &anna, "POST", "start&kind=verify").await.expect(403);
    world.request("POST", "/_esker/Erasure?action=run").signed_by(&anna).send().await.expect(403);
    assert_ne!(world.get("/_esker/Erasure?action=status").signed_by(&anna).send().await.status, 403);
    ask(&world, &root, "POST", "cancel&id=coding").await.expect(400);

    let started = parsed(ask(&world, &root, "POST", "start&kind=verify").await);
    let id = started["id"].as_str().unwrap();
    assert_eq!(stopped(&world, id).await["state"], "done");
    ask(&world, &anna, "GET", &format!("show&id={id}")).await.expect(404);
}

#[tokio::test]
async fn verification_names_keys_and_so_needs_an_action_of_its_own() {
    let world = world(None, &["a"]).await;
    let (anna, ben) = (user(&world, "anna").await, user(&world, "ben").await);
    put_policy(&world, "anna", "Allow", "esker:ChangeSettings").await;
    put_policy(&world, "ben", "Allow", "esker:VerifyData").await;
    for bucket in ["", "&bucket=bucket", "&bucket=missing"] {
        ask(&world, &anna, "POST", &format!("start&kind=verify{bucket}")).await.expect(403);
    }
    let started = parsed(ask(&world, &ben, "POST", "start&kind=verify").await);
    let id = started["id"].as_str().unwrap();
    assert_eq!(stopped(&world, id).await["state"], "done");
    assert_eq!(listed(&world, &ben, "&ended=true").await, [id]);
    assert!(listed(&world, &anna, "&ended=true").await.is_empty());
    ask(&world, &anna, "GET", &format!("show&id={id}")).await.expect(404);
    ask(&world, &anna, "POST", &format!("cancel&id={id}")).await.expect(404);
}

#[tokio::test]
async fn verification_reports_a_version_without_a_manifest() {
    let world = world(None, &[]).await;
    for key in ["intact", "lost"] {
        world.put(&format!("/bucket/{key}"), vec![7u8; 300_000]).send().await.expect(200);
    }
    let route = world.objects.fresh_route(&BucketName::parse("bucket").unwrap()).await.unwrap();
    let key = ObjectKey::parse("lost").unwrap();
    let query = GetVersion { bucket: route.bucket, key, version: None, detail: Detail::Manifest };
    let found = world.objects.metadata.ask(route.group, query).await.unwrap().unwrap().found.unwrap();
    let manifest = found.record.object().unwrap().manifest.unwrap();
    world.metadata.lose_manifest(route.group, manifest);

    let started = parsed(ask(&world, &Keys::root(), "POST", "start&kind=verify").await);
    let job = stopped(&world, started["id"].as_str().unwrap()).await;
    assert_eq!(job["failed"], 1, "{job}");
    assert!(job["failures"][0]["items"][0].as_str().unwrap().starts_with("bucket/lost "), "{job}");
}

#[tokio::test]
async fn no_job_starts_or_changes_with_a_parameter_that_would_be_ignored() {
    let (world, root) = (World::with_bucket_at(FormatLevel::NEWEST, None).await, Keys::root());
    let kinds = "empty encrypt rewrap verify fork mirror-verify import-copy import-verify import-finish";
    let starts = kinds.split(' ').map(|kind| format!("start&kind={kind}"));
    for query in starts.chain(["pause", "resume", "cancel"].map(|action| format!("{action}&id=lifecycle"))) {
        let refused = ask(&world, &root, "POST", &format!("{query}&prefx=logs/")).await.expect(400);
        assert!(String::from_utf8_lossy(&refused.body).contains("prefx"), "{query}");
    }
    for more in ["prefx=logs/", "Prefix=logs/", "prefix=&prefix=logs/"] {
        ask(&world, &root, "POST", &format!("start&kind=empty&bucket=bucket&{more}")).await.expect(400);
    }
    for query in ["esker-undo=&to=0", "action=start&esker-jobs=&to=0", "days=1&esker-history="] {
        let refused = world.request("POST", &format!("/bucket?{query}&prefx=logs")).send().await.expect(400);
        assert!(String::from_utf8_lossy(&refused.body).contains("prefx"), "{query}");
    }
    let start = world.request("POST", "/_esker/Jobs?action=start&kind=empty&bucket=bucket");
    start.body("prefix=logs/".to_owned()).send().await.expect(400);
    assert_eq!(listed(&world, &root, "&bucket=bucket&ended=true").await, Vec::<String>::new());
}

#[tokio::test]
async fn what_is_wrong_or_too_new_is_refused() {
    let (world, root) = (World::with_bucket_at(FormatLevel::Four, None).await, Keys::root());
    ask(&world, &root, "POST", "start&kind=empty&bucket=bucket").await.expect(501);
    assert!(listed(&world, &root, "").await.contains(&"lifecycle".to_owned()));
    world.metadata.raise_level();
    for (method, query, status) in [
        ("GET", "start&kind=empty&bucket=bucket", 400),
        ("POST", "start&kind=other", 400),
        ("POST", "start&kind=empty", 400),
        ("POST", "start&kind=empty&bucket=other", 404),
        ("POST", "cancel&id=garbage", 400),
        ("GET", "show", 400),
    ] {
        assert_eq!(ask(&world, &root, method, query).await.error().0, status, "{query}");
    }
    assert_eq!(listed(&world, &root, "&bucket=bucket&ended=true").await, Vec::<String>::new());
}

#[tokio::test]
async fn a_paused_schedule_is_found_behind_ten_thousand_others() {
    let world = world(None, &[]).await;
    let run = async |body| world.objects.metadata.propose(GroupId::DIRECTORY, body, None).await.unwrap();
    let schedule = Some(Schedule { every_seconds: 60, count: 1, lock_seconds: None });
    for number in 1_000..=2_000 {
        let bucket = BucketId(number);
        run(sample::open_bucket(bucket, &format!("bucket-{number}")).into()).await;
        for at in 0..Schedule::PER_BUCKET_MAX {
            let name = SnapshotName::parse(&format!("s{at}")).unwrap();
            // No user has this id.
            let author = (number == 2_000).then(|| format!("AIDA{}", "A".repeat(17)));
            let change = SnapshotChange::Schedule { name, schedule, may_drop: false, author };
            run(ChangeSnapshots { bucket, change }.into()).await;
        }
    }
    let jobs = parsed(world.get("/_esker/Jobs?action=list").send().await).to_string();
    assert!(jobs.contains("Snapshot schedules are paused in bucket-2000."), "{jobs}");
}
