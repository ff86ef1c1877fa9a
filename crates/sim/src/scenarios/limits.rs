//! A user uploads and downloads under its own limit, a role's or its account's (enterprise 20, 21), through the gateways that fail.

use super::wait;
use crate::clients::Session;
use crate::clients::content::{HEADER, bytes, length, value_of};
use crate::clients::s3::{Failure, S3Client};
use crate::liveness::{eventually, text};
use crate::tenants::IDENTITY_LAG;
use crate::tenants::admin::{keys_in, new_name};
use crate::tenants::timeline::Timeline;
use crate::world::deal::pick;
use crate::world::gateway::{PAUSE, await_level};
use esker_checker::Value;
use esker_client::api::limits::LimitList;
use esker_client::{Keys, Method, Request};
use esker_env::Random as _;
use esker_s3::auth::Service;
use esker_types::FormatLevel;
use futures::future::join_all;
use serde_json::json;
use std::collections::BTreeSet;
use std::sync::{Mutex, MutexGuard, OnceLock, PoisonError};
use std::time::Duration;
use tokio::time::timeout;

/// Lower seeds reach the events of the short sweep without it.
pub const FIRST_SEED: u64 = 42;
/// The bucket's name.
pub const BUCKET: &str = "limited";
/// At each gateway: more than the limit allows at a time.
const CLIENTS: usize = 4;
const COUNTS: &str = "requests=5&concurrent=3";
const REMOVAL: &str = "requests=none&concurrent=none&bandwidth=none";
const BANDWIDTHS: [u64; 3] = [128 << 10, 256 << 10, 512 << 10];
/// A rested gateway moves the bytes of so long a time at once.
const BURST: Duration = Duration::from_millis(260);
/// A request that its client has abandoned ends within this time.
const RELEASE_LIMIT: Duration = Duration::from_secs(40);
const POLICY: &str = r#"{"Version": "2012-10-17", "Statement": [{"Effect": "Allow", "Action": ["s3:*", "sts:*"], "Resource": "*"}]}"#;

/// Who holds the limit.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum HolderKind {
    /// The user.
    User,
    /// A role, which the user assumes for each transfer.
    Role,
    /// The user's account, which does not own the bucket.
    Account,
}

#[derive(Debug)]
struct Holder {
    /// As `esker limit` takes it.
    name: String,
    /// The user's.
    keys: Keys,
    /// The ARN of the role to assume.
    role: Option<String>,
    /// Bytes a second; none while the limit is removed.
    bandwidths: Mutex<Timeline<u64>>,
}

impl Holder {
    fn bandwidths(&self) -> MutexGuard<'_, Timeline<u64>> {
        self.bandwidths.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// The user, and what became of its uploads. Each value has its own key.
#[derive(Debug, Default)]
pub struct LimitedUser {
    holder: OnceLock<Holder>,
    uploads: Mutex<Uploads>,
}

#[derive(Debug, Default)]
struct Uploads {
    stored: Vec<Value>,
    refused: BTreeSet<Value>,
}

impl LimitedUser {
    fn uploads(&self) -> MutexGuard<'_, Uploads> {
        self.uploads.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// The bucket has each acknowledged upload, and no refused one. The final checks read all of them.
    ///
    /// # Errors
    /// What does not hold.
    pub async fn audit(&self, session: &Session) -> Result<(), String> {
        let versions = session.in_bucket(BUCKET).versions().await.map_err(text)?;
        let found: BTreeSet<_> = versions.iter().filter_map(|it| it.record.object().map(value_of)).collect();
        let uploads = self.uploads();
        if let Some(value) = found.intersection(&uploads.refused).next() {
            return Err(format!("the limited user's {value} is stored, although it was refused"));
        }
        let lost = uploads.stored.iter().find(|value| !found.contains(value));
        lost.map_or(Ok(()), |value| Err(format!("the limited user's {value} is lost")))
    }
}

/// Creates the bucket and the holder. In some seeds it then keeps changing and removing the limit.
pub(super) async fn administer(root: &S3Client, session: &Session) {
    await_level(session, FormatLevel::Six).await;
    let host = &*root.host;
    host.retry(async || session.in_bucket(BUCKET).create(None).await).await;
    let holder = host.retry(async || Box::pin(create_holder(root)).await).await;
    let holder = host.plan.limited.holder.get_or_init(|| holder);
    let mut goes_on = host.plan.scale.features.limit_changes;
    while goes_on {
        goes_on = wait(host, 6_000).await;
        // Only a holder with a limit shows its permits, so the last change sets one.
        let bandwidth = (!goes_on || host.random.chance(2, 3)).then(|| pick(&host.random, &BANDWIDTHS));
        holder.bandwidths().propose(bandwidth, host.time.elapsed());
        host.retry(async || set_limit(root, &holder.name, bandwidth).await).await;
        holder.bandwidths().settle(host.time.elapsed() + IDENTITY_LAG);
        host.note(format_args!("--- {} has the bandwidth {bandwidth:?}", holder.name));
    }
}

/// The user's key comes last, so a gateway that knows it knows the limit.
async fn create_holder(root: &S3Client) -> Result<Holder, Failure> {
    let (host, name) = (&*root.host, new_name(&root.host));
    let (kind, mut admin) = (host.plan.scale.features.limit_holder, root.clone());
    let policy = |statement| json!({ "Version": "2012-10-17", "Statement": [statement] }).to_string();
    if kind == HolderKind::Account {
        let account = root.iam("CreateAccount", &[("AccountName", &name)]).await?;
        let grant = policy(json!({
            "Effect": "Allow",
            "Principal": { "AWS": account.element("AccountId") },
            "Action": ["s3:GetObject", "s3:PutObject"],
            "Resource": format!("arn:aws:s3:::{BUCKET}/*"),
        }));
        root.send(Request::new(Method::PUT, format!("/{BUCKET}?policy")).body(grant)).await?;
        admin = root.signing_with(Some(keys_in(&account)));
    }
    let user = admin.iam("CreateUser", &[("UserName", &name)]).await?.element("Arn");
    admin
        .iam("PutUserPolicy", &[("UserName", &name), ("PolicyName", "p"), ("PolicyDocument", POLICY)])
        .await?;
    let mut role = None;
    if kind == HolderKind::Role {
        let trust =
            policy(json!({ "Effect": "Allow", "Principal": { "AWS": user }, "Action": "sts:AssumeRole" }));
        let created =
            admin.iam("CreateRole", &[("RoleName", &name), ("AssumeRolePolicyDocument", &trust)]).await?;
        admin
            .iam("PutRolePolicy", &[("RoleName", &name), ("PolicyName", "p"), ("PolicyDocument", POLICY)])
            .await?;
        role = Some(created.element("Arn"));
    }
    let (holder, bandwidth) = (format!("{kind:?}/{name}").to_lowercase(), pick(&host.random, &BANDWIDTHS));
    set_limit(root, &holder, Some(bandwidth)).await?;
    let keys = keys_in(&admin.iam("CreateAccessKey", &[("UserName", &name)]).await?);
    let mut bandwidths = Timeline::new();
    bandwidths.propose(Some(bandwidth), Duration::ZERO);
    bandwidths.settle(Duration::ZERO);
    Ok(Holder { name: holder, keys, role, bandwidths: Mutex::new(bandwidths) })
}

/// Removes the whole limit if there is no bandwidth.
async fn set_limit(root: &S3Client, holder: &str, bandwidth: Option<u64>) -> Result<(), Failure> {
    let amounts = bandwidth.map_or(REMOVAL.to_owned(), |bandwidth| format!("{COUNTS}&bandwidth={bandwidth}"));
    let request = Request::new(Method::POST, format!("/_esker/Limits?action=set&{amounts}"));
    root.send(request.query("holder", holder)).await.map(drop)
}

/// Runs a gateway's clients until they are told to stop. It must then count no request any more.
pub async fn run(root: &S3Client, session: &Session) {
    let host = &*root.host;
    let client = async |_| {
        while wait(host, 600).await {
            let Some(holder) = host.plan.limited.holder.get() else { continue };
            let patience = if host.random.chance(1, 5) { host.random.below(1_000) } else { 60_000 };
            match timeout(Duration::from_millis(patience), transfer(root, session, holder)).await {
                Ok(Ok(())) => {}
                Ok(Err(wrong)) => host.oracle.wrong(format!("the limited user: {wrong}")),
                Err(_) => host.oracle.saw("limited request abandoned"),
            }
        }
    };
    join_all((0..CLIENTS).map(client)).await;
    let running = async || {
        let reply = root.send(Request::new(Method::GET, "/_esker/Limits?action=list")).await.map_err(text)?;
        let list: LimitList = serde_json::from_slice(&reply.body).map_err(text)?;
        if let Some(holder) = host.plan.limited.holder.get()
            && list.limits.iter().all(|limit| limit.holder != holder.name)
        {
            return Err(format!("{} has no limit", holder.name));
        }
        Ok(list.limits.iter().find(|limit| limit.running > 0).map(|limit| format!("{limit:?}")))
    };
    if let Err(wrong) = eventually(RELEASE_LIMIT, PAUSE, running).await {
        host.oracle.wrong(format!("gateway {} has leaked a permit: {wrong}", host.number));
    }
}

/// The user, or a new session of the role.
async fn caller(root: &S3Client, holder: &Holder) -> Result<S3Client, Failure> {
    let user = root.signing_with(Some(holder.keys.clone()));
    let Some(role) = &holder.role else { return Ok(user) };
    let form = [("Version", "2011-06-15"), ("RoleArn", role), ("RoleSessionName", "transfer")];
    let reply = user.call(Service::Sts, "AssumeRole", &form).await?;
    Ok(root
        .signing_with(Some(Keys { session_token: Some(reply.element("SessionToken")), ..keys_in(&reply) })))
}

/// One upload or download.
async fn transfer(root: &S3Client, session: &Session, holder: &Holder) -> Result<(), String> {
    let (host, limited) = (&*root.host, &root.host.plan.limited);
    let user = &match caller(root, holder).await {
        Ok(user) => user,
        Err(failure) => return judge_failure(root, None, &failure),
    };
    let stored = limited.uploads().stored.clone();
    let is_upload = stored.is_empty() || host.random.chance(1, 2);
    // Few values are long enough to wait for the bandwidth.
    let shortest = pick(&host.random, &[0, 0, 200 << 10]);
    let value =
        if is_upload { session.value_of_length(shortest..=u64::MAX) } else { pick(&host.random, &stored) };
    let key = value.0.to_string();
    let request = match is_upload {
        true => Request::object(Method::PUT, BUCKET, &key).header(HEADER, &key).body(bytes(value)),
        false => Request::object(Method::GET, BUCKET, &key),
    };
    let (what, began) =
        (format!("{} of {value}", if is_upload { "upload" } else { "download" }), host.time.elapsed());
    let reply = user.send(request).await;
    let took = host.time.elapsed().saturating_sub(began);
    host.note(format_args!("limited {what} after {took:?}: {:?}", reply.as_ref().err()));
    let reply = match reply {
        Ok(reply) => reply,
        Err(failure) => return judge_failure(user, is_upload.then_some(value), &failure),
    };
    if is_upload {
        limited.uploads().stored.push(value);
    } else if reply.value(usize::MAX)? != value {
        return Err(format!("the {what} gives another value"));
    }
    let (before, bandwidths) = {
        let timeline = holder.bandwidths();
        (timeline.during(&(began..=began)), timeline.during(&(began..=began + took)))
    };
    if bandwidths.len() > before.len() {
        host.oracle.saw(match bandwidths.last() {
            Some(None) => "limit removed during a transfer",
            _ => "limit changed during a transfer",
        });
    }
    let fastest = bandwidths.iter().map(|bandwidth| bandwidth.unwrap_or(u64::MAX)).max().unwrap_or(u64::MAX);
    let due = Duration::from_millis(length(value) as u64 * 1000 / fastest);
    if took + BURST < due {
        return Err(format!("the {what} was not paced: it took {took:?} of {due:?}"));
    }
    if due > BURST {
        host.oracle.saw(if is_upload { "upload paced" } else { "download paced" });
    }
    Ok(())
}

fn judge_failure(user: &S3Client, upload: Option<Value>, failure: &Failure) -> Result<(), String> {
    if failure.to_string().contains("is limited to") {
        user.host.oracle.saw("limit exceeded");
        match user.host.plan.scale.features.limit_holder {
            HolderKind::User => {}
            HolderKind::Role => user.host.oracle.saw("role's limit exceeded"),
            HolderKind::Account => user.host.oracle.saw("account's limit exceeded"),
        }
    }
    user.host.plan.limited.uploads().refused.extend(upload.filter(|_| !failure.is_in_doubt()));
    // A gateway that can't read the identities may not know a new key yet, and a wrong clock may end a session.
    let is_explained = failure.is_transient()
        || ["InvalidAccessKeyId", "InvalidClientTokenId", "ExpiredToken"].contains(&&*failure.code);
    is_explained.then_some(()).ok_or_else(|| format!("no fault explains {failure}"))
}
