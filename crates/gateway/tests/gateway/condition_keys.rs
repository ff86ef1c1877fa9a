//! No condition key is accepted that can never have a value: for each key and service, a Deny that depends on the key is either
//! refused, or stops some request.

use super::support::people::{account, call, user};
use super::support::world::NOW;
use super::support::{FakeStorage, Keys, Reply, World};
use esker_access::{
    Account, Action, Attached, AuthType, Circumstances, Context, EntityArn, Key, KeyName, Policies, Policy,
    PolicyKind, Principal, Request, Resource, Session, Signature, SignatureVersion, TemporaryKey, UniqueId,
    User, Verdict, decide,
};
use esker_gateway::Settings;
use serde_json::json;
use std::sync::Arc;

/// Keys that Esker does not list, with and without values.
const FOREIGN: &str = "iam:PolicyARN iam:PermissionsBoundary iam:ResourceTag/t iam:PassedToService sts:DurationSeconds \
                       kms:ViaService id.test:sub id.test:groups https://id.test:sub";

/// Requests to S3: method and target, headers, body.
#[rustfmt::skip]
const S3: [(&str, &str, &str); 13] = [
    ("GET /bucket?prefix=a&delimiter=b", "", ""),
    ("GET /bucket/key?versionId=null", "", ""),
    ("PUT /bucket/new", "x-amz-acl:private x-amz-storage-class:STANDARD x-amz-tagging:t=v if-none-match:*", ""),
    ("PUT /bucket/new", "if-match:\"d41d8cd98f00b204e9800998ecf8427e\"", ""),
    ("PUT /bucket/new", "x-amz-copy-source:bucket/key x-amz-metadata-directive:COPY", ""),
    ("PUT /bucket/new", "x-amz-grant-read:id=a x-amz-grant-read-acp:id=a x-amz-grant-write-acp:id=a", ""),
    ("PUT /bucket?acl=", "x-amz-grant-write:id=a x-amz-grant-full-control:id=a", ""),
    ("PUT /bucket/new", "x-amz-server-side-encryption:aws:kms x-amz-server-side-encryption-aws-kms-key-id:k", ""),
    ("PUT /bucket/new", "x-forwarded-proto:https x-amz-server-side-encryption-customer-algorithm:AES256 \
        x-amz-server-side-encryption-customer-key:AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA= \
        x-amz-server-side-encryption-customer-key-md5:cLyPS3KoaSFGi/joRB3OUQ==", ""),
    ("PUT /bucket/new", "x-amz-object-lock-legal-hold:ON x-amz-website-redirect-location:/a", ""),
    ("PUT /bucket/new", "x-amz-object-lock-mode:GOVERNANCE x-amz-object-lock-retain-until-date:2030-01-01T00:00:00Z", ""),
    ("PUT /other", "x-amz-object-ownership:ObjectWriter", ""),
    ("PUT /other", "", "<CreateBucketConfiguration><LocationConstraint>us-east-1</LocationConstraint>\
        <Tags><Tag><Key>t</Key><Value>v</Value></Tag></Tags></CreateBucketConfiguration>"),
];

const TAG: &str = "Tags.member.1.Key=t&Tags.member.1.Value=v";
const READ_ONLY: &str = "arn:aws:iam::aws:policy/read-only";

/// A policy that allows everything, unless `key` has a value in a request to `service`.
fn policy(service: &str, key: &str) -> String {
    let deny = json!({
        "Effect": "Deny", "Action": format!("{service}:*"), "Resource": "*", "Condition": { "Null": { key: "false" } },
    });
    json!({ "Statement": [deny, { "Effect": "Allow", "Action": "*", "Resource": "*" }] }).to_string()
}

/// Whether the key describes senders or connections, of which this test's gateway does not have every kind.
fn is_circumstance(key: &str) -> bool {
    let account = Arc::new(Account::first_of(Settings::default().cluster));
    let arn = EntityArn::parse(&format!("arn:aws:iam::{}:user/anna", account.id)).unwrap();
    let (id, text) = (UniqueId::parse("AIDA000000000000ANNA").unwrap(), || "t".to_owned());
    let user =
        User { account: account.clone(), arn: arn.clone(), id: id.clone(), tags: vec![(text(), text())] };
    let session = Session {
        account: account.clone(),
        role: arn,
        role_id: id,
        name: text(),
        tags: Vec::new(),
        provider: Some(text()),
        claims: Session::CLAIMS.map(|claim| (format!("id.test:{claim}"), text())).into(),
        source_identity: Some(text()),
    };
    let policy = Arc::new(Policy::parse(&policy("s3", key), PolicyKind::Managed).unwrap());
    let identity = [Attached { name: "p".into(), policy }];
    [Principal::User(user), Principal::Session(session)].iter().any(|principal| {
        let (version, auth_type) = (SignatureVersion::V4, AuthType::Header);
        let context = Context::new(&Circumstances {
            principal,
            resource_account: account.id,
            region: "us-east-1",
            time: NOW,
            source_ip: [127, 0, 0, 1].into(),
            is_secure: true,
            tls_version: Some("1.3"),
            signature: Some(Signature { version, auth_type, age_millis: 0, content_sha256: Some("t") }),
            temporary_key: Some(TemporaryKey { issued: NOW, with_mfa: true }),
            user_agent: Some(b"t"),
            referer: Some(b"t"),
        });
        let request = Request {
            principal,
            action: Action::ListAllMyBuckets,
            resource: Resource::Whole,
            owner: &account.canonical,
            context: &&context,
            removes_version: None,
        };
        decide(&request, &Policies { identity: &identity, ..Policies::default() }).verdict
            == Verdict::ExplicitDeny
    })
}

/// Whether a Deny stops one of the requests that anna sends to a service.
async fn is_denied(world: &World, anna: &Keys, service: &str) -> bool {
    let is_denial = |reply: Reply| reply.status == 403 && reply.text().contains("explicit deny");
    let role = format!("arn:aws:iam::{}:role/r", account());
    let forms = match service {
        "iam" => vec![
            format!("Action=TagRole&RoleName=r&{TAG}"),
            format!("Action=AttachRolePolicy&RoleName=r&PolicyArn={READ_ONLY}"),
        ],
        "sts" => vec![format!(
            "Action=AssumeRole&RoleArn={role}&RoleSessionName=ab&ExternalId=ab&SourceIdentity=ab&{TAG}"
        )],
        _ => Vec::new(),
    };
    for form in forms {
        if is_denial(call(world, &form, Some(anna)).await) {
            return true;
        }
    }
    for (line, headers, body) in S3.into_iter().filter(|_| service == "s3") {
        let (method, target) = line.split_once(' ').unwrap();
        let headers = headers.split_whitespace().filter_map(|header| header.split_once(':'));
        let request = world.checked(method, target, body).signed_by(anna);
        if is_denial(headers.fold(request, |request, (name, value)| request.header(name, value)).send().await)
        {
            return true;
        }
    }
    false
}

// access 33
#[tokio::test]
async fn every_key_that_is_accepted_has_a_value_in_some_request() {
    let trust_proxy = |settings: &mut Settings| settings.trusted_proxies = vec!["127.0.0.1".parse().unwrap()];
    let (world, root) = (World::with(FakeStorage::new(), trust_proxy).await, Keys::root());
    world.metadata.raise_level();
    world.bucket("bucket", None).await;
    world.put("/bucket/key", "x").header("x-amz-tagging", "t=v").send().await.expect(200);
    let anna = user(&world, "anna").await;
    let trust = json!({ "Statement": { "Effect": "Allow", "Principal": "*", "Action": "sts:*" } });
    let role = format!(
        "Action=CreateRole&RoleName=r&AssumeRolePolicyDocument={trust}&PermissionsBoundary={READ_ONLY}&{TAG}"
    );
    call(&world, &role, Some(&root)).await.expect(200);

    let known = KeyName::ALL.iter().map(|name| Key::from(*name).to_string().replace('/', "/t"));
    let mut valueless = Vec::new();
    for key in known.chain(FOREIGN.split_whitespace().map(str::to_owned)) {
        let is_circumstance = is_circumstance(&key);
        for service in ["s3", "iam", "sts"] {
            let form = format!(
                "Action=PutUserPolicy&UserName=anna&PolicyName=p&PolicyDocument={}",
                policy(service, &key)
            );
            let put = call(&world, &form, Some(&root)).await;
            if put.status != 200 {
                assert!(!is_circumstance && put.text().contains("never has a value"), "{}", put.text());
            } else if !is_circumstance && !is_denied(&world, &anna, service).await {
                valueless.push(format!("{key} in {service}"));
            }
        }
    }
    assert!(valueless.is_empty(), "{valueless:#?}");
}
