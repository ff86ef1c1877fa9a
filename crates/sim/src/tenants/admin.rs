//! The administrator of both accounts, who makes one change at a time through the gateway that never fails.

use super::model::{Account, Bucket, Caller, GUARDED, Grant, Right};
use super::timeline::Timeline;
use super::{IDENTITY_LAG, SNAPSHOT, bucket_name, visitor};
use crate::clients::Session;
use crate::clients::content::bytes;
use crate::clients::s3::{Failure, Reply, S3Client};
use crate::scenarios::wait;
use crate::world::deal::pick;
use crate::world::gateway::{Gateway, await_level};
use esker_client::{Keys, Method, Request};
use esker_env::Random as _;
use esker_types::FormatLevel;
use futures::future::join_all;
use serde_json::{Value, json};
use std::time::Duration;
use tokio::time::sleep;

const PAUSE_MILLIS_MAX: u64 = 1_500;
const DENIES: [Option<Right>; 6] =
    [None, Some(Right::Read), Some(Right::Read), Some(Right::List), Some(Right::Write), Some(Right::Delete)];
const GRANTS: [Option<Grant>; 5] =
    [None, Some(Grant::Partner), Some(Grant::Partner), Some(Grant::Public), Some(Grant::PublicHistory)];
const VERSIONING: &str = "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>";
const ALLOW_SSE_C: &str = "<ServerSideEncryptionConfiguration><Rule><BlockedEncryptionTypes><EncryptionType>NONE\
    </EncryptionType></BlockedEncryptionTypes></Rule></ServerSideEncryptionConfiguration>";

struct Admin<'a> {
    host: &'a Gateway,
    session: &'a Session,
    /// The id and the administrator of each account.
    accounts: [(String, S3Client); 2],
    user_names: Vec<String>,
}

/// Keeps changing users, policies and the bucket until clients are told to stop. Then it deletes the bucket.
pub async fn run(root: &S3Client, session: &Session) {
    let host = &*root.host;
    // SSE-C needs it.
    await_level(session, FormatLevel::Four).await;
    let shop =
        host.retry(async || root.iam("CreateAccount", &[("AccountName", &new_name(host))]).await).await;
    let accounts = [
        (session.objects.first_account().id.to_string(), root.clone()),
        (shop.element("AccountId"), root.signing_with(Some(keys_in(&shop)))),
    ];
    let hire_staff = async {
        let caller = Caller { account: Some(0), is_read_only: false, deny: None };
        let (user, keys) = host.retry(async || create_user(root, caller).await).await;
        sleep(IDENTITY_LAG).await;
        host.plan.tenants.staff.get_or_init(|| (keys, user.element("UserId")));
    };
    let mut admin = Admin { host, session, accounts, user_names: Vec::new() };
    tokio::join!(hire_staff, visitor::run(root, session), Box::pin(admin.work()));
}

impl Admin<'_> {
    async fn work(&mut self) {
        let (host, features) = (self.host, &self.host.plan.scale.features);
        self.add_user(0, false).await;
        self.add_user(1, false).await;
        self.take_new_name();
        let mut bucket = self.create_bucket(0).await;
        loop {
            // It may be there already, or be denied.
            let _ = self.snapshot(bucket, "take").await;
            if !wait(host, PAUSE_MILLIS_MAX).await {
                break;
            }
            match host.random.below(8) {
                0 | 1 if features.namesakes => {
                    self.delete_bucket(bucket).await;
                    let next = self.create_bucket(bucket.incarnation + 1).await;
                    if next.owner != bucket.owner {
                        host.oracle.saw("bucket replaced by another account");
                    }
                    bucket = next;
                }
                0..4 if features.revocations => bucket = self.change_policy(bucket).await,
                4..7 if features.revocations => self.change_user().await,
                7 => self.add_user(pick(&host.random, &[0, 1]), host.random.chance(1, 2)).await,
                _ => {}
            }
        }
        self.delete_bucket(bucket).await;
    }

    fn now(&self) -> Duration {
        self.host.time.elapsed()
    }

    async fn add_user(&mut self, account: Account, is_read_only: bool) {
        let (caller, mut timeline) =
            (Caller { account: Some(account), is_read_only, deny: None }, Timeline::new());
        timeline.propose(Some(caller), self.now());
        let (user, keys) =
            self.host.retry(async || create_user(&self.accounts[account].1, caller).await).await;
        timeline.settle(self.now() + IDENTITY_LAG);
        self.host.note(format_args!("admin: user {} is {caller:?}", self.user_names.len()));
        self.user_names.push(user.element("UserName"));
        self.host.plan.tenants.state().users.push((keys, timeline));
    }

    /// Gives a user another Deny, or replaces the user. An attempt in doubt can't undo a later change, since each change of
    /// identities is conditional on their version.
    async fn change_user(&mut self) {
        let (host, tenants) = (self.host, &self.host.plan.tenants);
        let user =
            pick(&host.random, &(0..self.user_names.len()).rev().take(visitor::USERS).collect::<Vec<_>>());
        let Some(old @ Caller { account: Some(account), .. }) = tenants.state().users[user].1.latest() else {
            return;
        };
        let new = host.random.chance(1, 2).then(|| Caller { deny: pick(&host.random, &DENIES), ..old });
        tenants.state().users[user].1.propose(new, self.now());
        let (s3, name) = (&self.accounts[account].1, self.user_names[user].as_str());
        host.retry(async || match new {
            Some(caller) => put_user_policy(s3, name, caller).await,
            None => done_if(
                "NoSuchEntity",
                s3.iam("DeleteUser", &[("UserName", name), ("Cascade", "true")]).await,
            ),
        })
        .await;
        tenants.state().users[user].1.settle(self.now() + IDENTITY_LAG);
        host.note(format_args!("admin: user {user} is {new:?}"));
        if new.is_none() {
            self.add_user(account, false).await;
        }
    }

    fn take_new_name(&self) {
        self.host.plan.tenants.state().names.push(Timeline::new());
    }

    fn name(&self) -> String {
        bucket_name(self.host.plan.tenants.state().names.len() - 1)
    }

    fn timeline<T>(&self, access: impl FnOnce(&mut Timeline<Bucket>) -> T) -> T {
        access(self.host.plan.tenants.state().names.last_mut().expect("there is a name"))
    }

    fn request(&self, method: Method) -> Request {
        Request::bucket(method, &self.name())
    }

    /// One attempt to bring the bucket into a state. A retry gets the code `done` if an earlier attempt took effect.
    async fn change(
        &self,
        owner: Account,
        state: Option<Bucket>,
        request: Request,
        done: Option<&str>,
    ) -> Result<(), Failure> {
        self.timeline(|timeline| timeline.propose(state, self.now()));
        let result = self.accounts[owner].1.send(request).await.map(drop);
        let result = done.into_iter().fold(result, |result, code| done_if(code, result));
        self.host.note(format_args!("admin: {} is to be {state:?}: {result:?}", self.name()));
        match &result {
            Ok(()) => self.timeline(|timeline| timeline.settle(self.now())),
            Err(failure) if failure.is_in_doubt() => self.timeline(Timeline::doubt),
            Err(_) => {}
        }
        result
    }

    async fn create_bucket(&self, incarnation: u32) -> Bucket {
        let (host, owner) = (self.host, pick(&self.host.random, &[0, 1]));
        let (s3, bucket) = (
            &self.accounts[owner].1,
            Bucket { incarnation, owner, blocks_sse_c: true, grant: None, deny: None },
        );
        // Doubts would excuse too many replies of the next bucket.
        if self.timeline(|timeline| timeline.has_doubts()) {
            self.take_new_name();
        }
        host.retry(async || {
            let created = self
                .change(owner, Some(bucket), self.request(Method::PUT), Some("BucketAlreadyOwnedByYou"))
                .await;
            // A deletion may leave it to a background job to free the name.
            if created.as_ref().is_err_and(|failure| failure.code == "BucketAlreadyExists") {
                self.take_new_name();
            }
            created
        })
        .await;
        host.retry(async || s3.send(self.request(Method::DELETE).flag("publicAccessBlock")).await).await;
        let bucket = Bucket { blocks_sse_c: false, ..bucket };
        let unblock = || self.request(Method::PUT).flag("encryption").checked_body(ALLOW_SSE_C);
        host.retry(async || self.change(owner, Some(bucket), unblock(), None).await).await;
        if host.random.chance(1, 2) {
            host.retry(async || s3.send(self.request(Method::PUT).flag("versioning").body(VERSIONING)).await)
                .await;
        }
        // They only give visitors something to read, so they may fail.
        let puts = visitor::KEYS.map(|key| {
            let value = visitor::new_value(self.session);
            s3.send(visitor::put(host, &self.name(), key, value).body(bytes(value)))
        });
        join_all(puts).await;
        if host.plan.scale.features.revocations { self.change_policy(bucket).await } else { bucket }
    }

    async fn change_policy(&self, bucket: Bucket) -> Bucket {
        let random = &self.host.random;
        let bucket = Bucket { grant: pick(random, &GRANTS), deny: pick(random, &DENIES), ..bucket };
        self.host.retry(async || self.put_policy(bucket).await).await;
        bucket
    }

    async fn put_policy(&self, bucket: Bucket) -> Result<(), Failure> {
        let statements = bucket_statements(bucket, &self.name(), &self.accounts[1 - bucket.owner].0);
        let request = match statements.is_empty() {
            true => self.request(Method::DELETE),
            false => self.request(Method::PUT).checked_body(policy(&statements)),
        };
        self.change(bucket.owner, Some(bucket), request.flag("policy"), None).await
    }

    async fn snapshot(&self, bucket: Bucket, action: &str) -> Result<(), Failure> {
        if !self.host.plan.scale.features.snapshots || self.session.level() < FormatLevel::Five {
            return Ok(());
        }
        let request = self
            .request(Method::POST)
            .flag("esker-snapshots")
            .query("action", action)
            .query("name", SNAPSHOT);
        done_if("NoSuchSnapshot", self.accounts[bucket.owner].1.send(request).await)
    }

    /// Visitors keep writing, so this can take several rounds.
    async fn delete_bucket(&self, bucket: Bucket) {
        self.host
            .retry(async || {
                done_if("NoSuchBucket", self.empty(bucket).await)?;
                self.change(bucket.owner, None, self.request(Method::DELETE), Some("NoSuchBucket")).await
            })
            .await;
    }

    async fn empty(&self, bucket: Bucket) -> Result<(), Failure> {
        if self.host.plan.scale.features.snapshots {
            // access 71: a Deny protects the snapshot.
            self.put_policy(Bucket { deny: None, ..bucket }).await?;
            self.snapshot(bucket, "drop").await?;
        }
        let s3 = &self.accounts[bucket.owner].1;
        let (list, mut entries) = (s3.send(self.request(Method::GET).flag("versions")).await?, String::new());
        for (key, id) in list.elements("Key").iter().zip(list.elements("VersionId")) {
            entries += &format!("<Object><Key>{key}</Key><VersionId>{id}</VersionId></Object>");
        }
        if !entries.is_empty() {
            s3.send(
                self.request(Method::POST).flag("delete").checked_body(format!("<Delete>{entries}</Delete>")),
            )
            .await?;
        }
        Ok(())
    }
}

fn done_if<T>(code: &str, result: Result<T, Failure>) -> Result<(), Failure> {
    result.map(drop).or_else(|failure| if failure.code == code { Ok(()) } else { Err(failure) })
}

/// A secret key is lost with its reply, so each attempt creates another user or account.
pub(crate) fn new_name(host: &Gateway) -> String {
    format!("name-{}", host.oracle.new_value().0)
}

pub(crate) fn keys_in(reply: &Reply) -> Keys {
    Keys {
        access_key: reply.element("AccessKeyId"),
        secret_key: reply.element("SecretAccessKey"),
        session_token: None,
    }
}

async fn create_user(s3: &S3Client, caller: Caller) -> Result<(Reply, Keys), Failure> {
    let name = new_name(&s3.host);
    let user = s3.iam("CreateUser", &[("UserName", &name)]).await?;
    put_user_policy(s3, &name, caller).await?;
    Ok((user, keys_in(&s3.iam("CreateAccessKey", &[("UserName", &name)]).await?)))
}

async fn put_user_policy(s3: &S3Client, name: &str, caller: Caller) -> Result<(), Failure> {
    let actions = if caller.is_read_only { json!(["s3:Get*", "s3:List*"]) } else { json!("s3:*") };
    let mut statements = vec![json!({ "Effect": "Allow", "Action": actions, "Resource": "*" })];
    statements.extend(caller.deny.map(|right| denial(right, "*")));
    let document = policy(&statements);
    s3.iam("PutUserPolicy", &[("UserName", name), ("PolicyName", "p"), ("PolicyDocument", &document)])
        .await
        .map(drop)
}

fn bucket_statements(bucket: Bucket, name: &str, partner: &str) -> Vec<Value> {
    let allow = bucket.grant.map(|grant| {
        let (principal, more): (_, &[&str]) = match grant {
            Grant::Partner => (partner, &["s3:PutObject", "s3:DeleteObject"]),
            Grant::Public => ("*", &[]),
            Grant::PublicHistory => ("*", &["s3:PublishHistory"]),
        };
        let actions = [&["s3:GetObject", "s3:GetObjectVersion", "s3:ListBucket", "s3:ListBucketVersions"][..], more].concat();
        let resources = [format!("arn:aws:s3:::{name}"), format!("arn:aws:s3:::{name}/*")];
        json!({ "Effect": "Allow", "Principal": { "AWS": principal }, "Action": actions, "Resource": resources })
    });
    let deny = bucket.deny.map(|right| {
        let mut statement = denial(right, name);
        statement["Principal"] = "*".into();
        statement
    });
    allow.into_iter().chain(deny).collect()
}

/// Denies only the plain action, as people usually do.
fn denial(right: Right, bucket: &str) -> Value {
    let folder = format!("/{GUARDED}*");
    let (action, path) = match right {
        Right::Read => ("s3:GetObject", folder.as_str()),
        Right::Write => ("s3:PutObject", folder.as_str()),
        Right::Delete => ("s3:DeleteObject", folder.as_str()),
        Right::List => ("s3:ListBucket", ""),
        Right::Configure => unreachable!("it is never denied"),
    };
    json!({ "Effect": "Deny", "Action": action, "Resource": format!("arn:aws:s3:::{bucket}{path}") })
}

fn policy(statements: &[Value]) -> String {
    json!({ "Version": "2012-10-17", "Statement": statements }).to_string()
}
