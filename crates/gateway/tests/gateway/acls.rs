//! Access control lists, in buckets where they count (access 14, 35–44).

use crate::support::people::{account, call};
use crate::support::{FakeStorage, Keys, Reply, World};
use esker_gateway::Acls;
use esker_types::FormatLevel;

const ALL: &str = "http://acs.amazonaws.com/groups/global/AllUsers";

async fn own(world: &World, ownership: &str) -> u16 {
    let body = format!(
        "<OwnershipControls><Rule><ObjectOwnership>{ownership}</ObjectOwnership></Rule></OwnershipControls>"
    );
    world.configure("/bucket?ownershipControls=", body).send().await.status
}

/// A bucket where lists count, and with nothing that keeps the public out.
async fn world(ownership: &str) -> World {
    let world = World::with_bucket_at(FormatLevel::NEWEST, None).await;
    assert_eq!(own(&world, ownership).await, 200);
    world.request("DELETE", "/bucket?publicAccessBlock=").send().await.expect(204);
    world
}

async fn set(world: &World, target: &str, acl: &str) -> Reply {
    world.configure(target, "").header("x-amz-acl", acl).send().await
}

async fn anonymously(world: &World, method: &'static str, target: &str) -> u16 {
    world.request(method, target).body("theirs").send_anonymously().await.status
}

// access 37
#[tokio::test]
async fn a_delete_marker_takes_no_list() {
    let world = world("ObjectWriter").await;
    world.versioning("bucket", "Enabled").await;
    assert_eq!(set(&world, "/bucket/key?acl=", "private").await.error(), (404, "NoSuchKey"));
    world.request("DELETE", "/bucket/key").send().await.expect(204);
    let refused = set(&world, "/bucket/key?acl=", "private").await;
    assert_eq!((refused.error(), refused.element("Method")), ((405, "MethodNotAllowed"), Some("PUT")));
}

// access 37, 38, 40, 44
#[tokio::test]
async fn a_public_version_is_read_by_anybody_until_its_list_or_a_block_says_otherwise() {
    let world = world("ObjectWriter").await;
    let put = |acl: &str| world.put("/bucket/key", "x").header("x-amz-acl", acl).send();
    put("public-read").await.expect(200);
    assert_eq!(anonymously(&world, "GET", "/bucket/key").await, 200);
    assert_eq!(anonymously(&world, "GET", "/bucket/key?acl=").await, 403);
    let shown = world.get("/bucket/key?acl=").send().await.expect(200);
    assert_eq!(shown.elements("Permission"), ["FULL_CONTROL", "READ"]);
    assert_eq!(shown.element("URI"), Some(ALL));

    set(&world, "/bucket/key?acl=", "private").await.expect(200);
    assert_eq!(anonymously(&world, "GET", "/bucket/key").await, 403);
    world.configure("/bucket/key?acl=", shown.text()).send().await.expect(200);
    assert_eq!(anonymously(&world, "GET", "/bucket/key").await, 200, "as it was shown");

    // A later version inherits nothing, nor does a copy.
    let copy = world.put("/bucket/copy", "").header("x-amz-copy-source", "bucket/key");
    copy.clone().send().await.expect(200);
    assert_eq!(anonymously(&world, "GET", "/bucket/copy").await, 403);
    copy.header("x-amz-grant-read", format!("uri=\"{ALL}\"")).send().await.expect(200);
    assert_eq!(anonymously(&world, "GET", "/bucket/copy").await, 200);
    world.put("/bucket/key", "y").send().await.expect(200);
    assert_eq!(anonymously(&world, "GET", "/bucket/key").await, 403);

    let block = |element: &str| {
        let body = format!(
            "<PublicAccessBlockConfiguration><{element}>true</{element}></PublicAccessBlockConfiguration>"
        );
        world.configure("/bucket?publicAccessBlock=", body).send()
    };
    block("BlockPublicAcls").await.expect(200);
    assert_eq!(put("public-read").await.error(), (403, "AccessDenied"));
    assert_eq!(set(&world, "/bucket?acl=", "authenticated-read").await.error(), (403, "AccessDenied"));
    assert_eq!(anonymously(&world, "GET", "/bucket/copy").await, 200, "it counts for new lists");
    block("IgnorePublicAcls").await.expect(200);
    assert_eq!(anonymously(&world, "GET", "/bucket/copy").await, 403);
}

// access 14, 36, 37
#[tokio::test]
async fn whoever_uploads_owns_it_and_nobody_replaces_what_is_others() {
    let world = world("ObjectWriter").await;
    world.put("/bucket/ours", "x").send().await.expect(200);
    assert_eq!(anonymously(&world, "GET", "/bucket").await, 403);
    set(&world, "/bucket?acl=", "public-read-write").await.expect(200);
    assert_eq!(anonymously(&world, "GET", "/bucket").await, 200);
    assert_eq!(anonymously(&world, "GET", "/bucket/missing").await, 404, "who may list may know");
    assert_eq!(anonymously(&world, "PUT", "/bucket/ours").await, 403);
    assert_eq!(anonymously(&world, "PUT", "/bucket/theirs").await, 200);
    assert_eq!(anonymously(&world, "PUT", "/bucket/theirs").await, 200, "again");
    assert_eq!(anonymously(&world, "DELETE", "/bucket/theirs").await, 403);

    let listed = world.get("/bucket").send().await.expect(200);
    assert!(listed.elements("ID").contains(&"65a011a29cdf8ec533ec3d1ccaae921c"), "{}", listed.text());
    assert_eq!(world.get("/bucket/theirs").send().await.error(), (403, "AccessDenied"));
    // With full control it is as good as the bucket's owner's.
    let give = world.put("/bucket/theirs", "x").header("x-amz-acl", "bucket-owner-full-control");
    give.send_anonymously().await.expect(200);
    world.get("/bucket/theirs").send().await.expect(200);
    // Where lists don't count, everything is the bucket's account's.
    set(&world, "/bucket?acl=", "private").await.expect(200);
    assert_eq!(anonymously(&world, "PUT", "/bucket/theirs").await, 403);
    world.request("DELETE", "/bucket/theirs").send().await.expect(204);
}

// access 35, 36
#[tokio::test]
async fn lists_come_back_when_they_count_again() {
    let world = world("BucketOwnerPreferred").await;
    world.put("/bucket/key", "x").header("x-amz-acl", "public-read").send().await.expect(200);
    set(&world, "/bucket?acl=", "public-read").await.expect(200);
    let refused = "<OwnershipControls><Rule><ObjectOwnership>BucketOwnerEnforced</ObjectOwnership></Rule></OwnershipControls>";
    let enforce = || world.configure("/bucket?ownershipControls=", refused).send();
    assert_eq!(enforce().await.error(), (400, "InvalidBucketAclWithObjectOwnership"));
    set(&world, "/bucket?acl=", "private").await.expect(200);
    enforce().await.expect(200);
    assert_eq!(anonymously(&world, "GET", "/bucket/key").await, 403);
    let shown = world.get("/bucket/key?acl=").send().await.expect(200);
    assert_eq!(shown.elements("Permission"), ["FULL_CONTROL"]);
    assert_eq!(own(&world, "ObjectWriter").await, 200);
    assert_eq!(anonymously(&world, "GET", "/bucket/key").await, 200);
}

// access 37, 42
#[tokio::test]
async fn grants_name_accounts_that_exist() {
    let world = world("ObjectWriter").await;
    let grant = |grantee: &str| {
        world.put("/bucket/key", "x").header("x-amz-grant-full-control", grantee.to_owned()).send()
    };
    let id = world.get("/bucket?acl=").send().await.expect(200).element("ID").unwrap().to_owned();
    grant(&format!("id={id}")).await.expect(200);
    grant("id=root").await.expect(200);
    for (grantee, code) in [
        ("id=bob", "InvalidArgument"),
        ("uri=http://example.com", "InvalidArgument"),
        ("emailAddress=a@b", "UnresolvableGrantByEmailAddress"),
    ] {
        assert_eq!(grant(grantee).await.error(), (400, code), "{grantee}");
    }
    assert_eq!(set(&world, "/bucket/key?acl=", "aws-exec-read").await.error(), (501, "NotImplemented"));
    assert_eq!(set(&world, "/bucket/missing?acl=", "private").await.error(), (404, "NoSuchKey"));
}

// access 43
#[tokio::test]
async fn a_setting_says_what_becomes_of_lists_in_new_buckets() {
    for (acls, of_bucket, of_object, is_read) in
        [(Acls::Refused, 400, 400, false), (Acls::Ignored, 200, 200, false), (Acls::Counted, 200, 200, true)]
    {
        let world = World::with(FakeStorage::new(), |settings| settings.acls = acls).await;
        world.metadata.raise_level();
        let create = world.put("/bucket", "").header("x-amz-acl", "public-read");
        assert_eq!(create.send().await.status, of_bucket, "{acls:?}");
        world.put("/bucket", "").send().await.expect(200);
        let put = world.put("/bucket/key", "x").header("x-amz-acl", "public-read");
        assert_eq!(put.send().await.status, of_object, "{acls:?}");
        let got =
            [anonymously(&world, "GET", "/bucket").await, anonymously(&world, "GET", "/bucket/key").await];
        assert_eq!(got.map(|status| status == 200), [is_read; 2], "{acls:?}");
        // A client can always ask for the one or the other.
        let chosen = world.put("/chosen", "").header("x-amz-object-ownership", "BucketOwnerPreferred");
        chosen.send().await.expect(200);
        let shown = world.get("/chosen?ownershipControls=").send().await.expect(200);
        assert_eq!(shown.element("ObjectOwnership"), Some("BucketOwnerPreferred"));
    }
}

// access 44
#[tokio::test]
async fn what_an_account_blocks_is_blocked_in_all_of_its_buckets() {
    let world = world("ObjectWriter").await;
    world.put("/bucket/key", "x").header("x-amz-acl", "public-read").send().await.expect(200);
    let block = |method: &'static str, on: &str, account: String| {
        let body = format!("<PublicAccessBlockConfiguration>{on}</PublicAccessBlockConfiguration>");
        let request = world.request(method, "/v20180820/configuration/publicAccessBlock").body(body);
        request.header("x-amz-account-id", account).send()
    };
    let missing = block("GET", "", account()).await;
    assert_eq!(missing.error(), (404, "NoSuchPublicAccessBlockConfiguration"));
    assert_eq!(block("PUT", "", "123456789012".to_owned()).await.error(), (403, "AccessDenied"));
    let on = "<IgnorePublicAcls>true</IgnorePublicAcls><BlockPublicPolicy>true</BlockPublicPolicy>";
    block("PUT", on, account()).await.expect(200);
    assert_eq!(block("GET", "", account()).await.expect(200).element("IgnorePublicAcls"), Some("true"));
    assert_eq!(anonymously(&world, "GET", "/bucket/key").await, 403);
    let policy = r#"{"Version":"2012-10-17","Statement":{"Effect":"Allow","Principal":"*","Action":"s3:GetObject","Resource":"arn:aws:s3:::bucket/*"}}"#;
    let put_policy = || world.configure("/bucket?policy=", policy).send();
    assert_eq!(put_policy().await.error(), (403, "AccessDenied"));
    block("DELETE", "", account()).await.expect(204);
    put_policy().await.expect(204);
    assert_eq!(anonymously(&world, "GET", "/bucket/key").await, 200);
}

// access 1, 9, 10, 13, 14
#[tokio::test]
async fn two_accounts_meet_where_both_allow_it() {
    let world = world("ObjectWriter").await;
    world.put("/bucket/key", "x").send().await.expect(200);
    let reply = call(&world, "Action=CreateAccount&AccountName=shop", Some(&Keys::root())).await.expect(200);
    let shop = reply.keys();
    let by_shop = |method, target: &str| world.request(method, target).signed_by(&shop);

    // Apart from one another.
    by_shop("PUT", "/theirs").send().await.expect(200);
    assert_eq!(by_shop("PUT", "/bucket").send().await.error(), (409, "BucketAlreadyExists"));
    assert_eq!(by_shop("GET", "/").send().await.expect(200).elements("Name"), ["theirs"]);
    assert_eq!(world.get("/").send().await.expect(200).elements("Name"), ["bucket"]);
    assert_eq!(world.get("/theirs").send().await.error(), (403, "AccessDenied"));
    assert_eq!(by_shop("GET", "/bucket/key").send().await.error(), (403, "AccessDenied"));

    // By a policy, and by a list.
    let policy = format!(
        r#"{{"Version":"2012-10-17","Statement":{{"Effect":"Allow","Principal":{{"AWS":"{}"}},"Action":["s3:GetObject","s3:PutObject"],"Resource":"arn:aws:s3:::bucket/*"}}}}"#,
        reply.element("AccountId").unwrap()
    );
    world.configure("/bucket?policy=", policy).send().await.expect(204);
    assert_eq!(by_shop("GET", "/bucket/key").send().await.expect(200).body, b"x");
    by_shop("PUT", "/bucket/new").body("y").send().await.expect(200);
    assert_eq!(world.get("/bucket/new").send().await.error(), (403, "AccessDenied"), "it is the shop's");
    let give = by_shop("PUT", "/bucket/new?acl=").header("x-amz-acl", "bucket-owner-full-control");
    give.send().await.expect(200);
    assert_eq!(world.get("/bucket/new").send().await.expect(200).body, b"y");
    assert_eq!(by_shop("GET", "/bucket?policy=").send().await.error(), (403, "AccessDenied"));
}

// access 35, 44
#[tokio::test]
async fn a_refusal_of_public_access_names_what_lifts_it() {
    let world = World::newest().await;
    let names = |reply: Reply, remedy: &str| assert!(reply.text().contains(remedy), "{}", reply.text());
    names(world.put("/bucket", "").header("x-amz-acl", "public-read").send().await, "--acls s3");
    world.bucket("bucket", None).await;
    names(set(&world, "/bucket?acl=", "public-read").await, "PutBucketOwnershipControls");
    assert_eq!(own(&world, "ObjectWriter").await, 200);
    names(set(&world, "/bucket?acl=", "public-read").await, "aws s3api put-public-access-block");
    let policy = r#"{"Statement":{"Effect":"Allow","Principal":"*","Action":"s3:GetObject","Resource":"arn:aws:s3:::bucket/*"}}"#;
    names(world.configure("/bucket?policy=", policy).send().await, "esker bucket publish");
}

// s3-rules 42
#[tokio::test]
async fn lists_show_the_metadata_of_objects_whose_acl_allows_reading() {
    let world = world("ObjectWriter").await;
    set(&world, "/bucket?acl=", "public-read").await.expect(200);
    for acl in ["private", "public-read"] {
        let put = world.put(&format!("/bucket/{acl}"), "x").header("x-amz-acl", acl);
        put.header("x-amz-meta-acl", acl).send().await.expect(200);
    }
    let list = world.get("/bucket?list-type=2&metadata=true").send_anonymously().await.expect(200);
    assert_eq!(list.elements("X-Amz-Meta-Acl"), ["public-read"]);
}
