//! The commands against a store that has nothing but identities.

use crate::context::Context;
use crate::report::Report;
use crate::{Command, Host};
use clap::Parser;
use esker_access::{Account, AccountId, Circumstances};
use esker_iam::{Call, CallContext, Caller, Directory, Entropy, IdentityKey, answer};
use esker_types::Timestamp;
use http_body_util::{BodyExt as _, Full};
use hyper::body::{Bytes, Incoming};
use hyper::service::service_fn;
use hyper::{Method, Request, Response};
use hyper_util::rt::TokioIo;
use std::convert::Infallible;
use std::net::{Ipv4Addr, SocketAddr};
use std::sync::{Arc, Mutex};
use tokio::net::TcpListener;
use tokio_util::task::AbortOnDropHandle;

#[derive(Parser)]
struct Cli {
    #[command(subcommand)]
    command: Command,
}

fn host() -> Host {
    Host {
        version: "0",
        clock: Arc::new(esker_env::SystemClock::new()),
        calendar: esker_s3::lifecycle::Calendar::default(),
        cluster_credentials: |_| Err("there is no node".to_owned()),
        reset_root_keys: |_| Err("there is no node".to_owned()),
        key_service: |_, _| Ok(None),
        key_ring: |_, _| Ok(None),
    }
}

/// The devices of the user `unlucky`: one that is gone by the time that it is deactivated.
const STALE_DEVICE: &str = "<ListMFADevicesResponse><ListMFADevicesResult><IsTruncated>false</IsTruncated><MFADevices><member>\
    <SerialNumber>arn:aws:iam::111111111111:mfa/gone</SerialNumber></member></MFADevices></ListMFADevicesResult>\
    </ListMFADevicesResponse>";

/// Answers calls of IAM as the account's root makes them, whoever signs.
struct Store {
    directory: Mutex<Directory>,
    address: SocketAddr,
}

impl Store {
    async fn start() -> (Arc<Store>, AbortOnDropHandle<()>) {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await.expect("a free port");
        let account = Account::new(AccountId::parse("111111111111").expect("12 digits"), "root");
        let directory = Mutex::new(Directory::new(account));
        let store = Arc::new(Store { directory, address: listener.local_addr().expect("bound") });
        let served = Arc::clone(&store);
        let server = tokio::spawn(async move {
            while let Ok((stream, _)) = listener.accept().await {
                let store = Arc::clone(&served);
                let service = service_fn(move |request| {
                    let store = Arc::clone(&store);
                    async move { Ok::<_, Infallible>(store.answer(request).await) }
                });
                let connection = hyper::server::conn::http1::Builder::new();
                // A command keeps its connection until it ends.
                tokio::spawn(connection.serve_connection(TokioIo::new(stream), service));
            }
        });
        (store, AbortOnDropHandle::new(server))
    }

    async fn answer(&self, request: Request<Incoming>) -> Response<Full<Bytes>> {
        if request.method() == Method::GET {
            let is_expected =
                request.uri().path() == "/" || matches!(request.uri().query(), Some("policy" | "location"));
            assert!(is_expected, "{}", request.uri());
            return Response::builder().status(404).body(Full::default()).expect("a response");
        }
        let scope = request.headers()["authorization"].to_str().expect("ASCII").to_owned();
        assert!(scope.contains("/us-east-1/iam/aws4_request") || scope.contains("/sts/"), "{scope}");
        let form = request.into_body().collect().await.expect("a whole body").to_bytes();
        // Like release 0.4.1, it does not know this parameter.
        let form = String::from_utf8_lossy(&form).replace("&Cascade=", "&CascadeUnknown=");
        if form.contains("Action=ListMFADevices") && form.contains("UserName=unlucky") {
            return Response::new(Full::new(STALE_DEVICE.into()));
        }
        let mut directory = self.directory.lock().expect("no panic before");
        let caller = Caller::root(directory.first_account().clone());
        let circumstances = Circumstances {
            principal: &caller.principal,
            resource_account: directory.first_account().id,
            region: "us-east-1",
            time: Timestamp::from_millis(1_780_315_200_000),
            source_ip: Ipv4Addr::LOCALHOST.into(),
            is_secure: false,
            tls_version: None,
            signature: None,
            temporary_key: None,
            user_agent: None,
            referer: None,
        };
        // New ids for each change.
        let entropy = Entropy([u8::try_from(directory.version()).expect("few changes"); 64]);
        let context = CallContext {
            directory: &directory,
            level: esker_types::FormatLevel::NEWEST,
            caller: &caller,
            key: &IdentityKey::new([7; 32]),
            request: &circumstances,
            request_id: "r-1",
            entropy: &entropy,
        };
        let (status, text) = match Call::parse(form.as_bytes()).and_then(|call| answer(&call, &context)) {
            Ok(answer) => {
                let version = directory.version() + 1;
                directory.apply(version, answer.changes).expect("valid changes");
                (200, answer.document)
            }
            Err(error) => (error.status(), error.document("r-1")),
        };
        Response::builder().status(status).body(Full::new(text.into())).expect("a response")
    }

    fn parse(&self, line: &str) -> Command {
        let url = format!("http://{}", self.address);
        // Nothing of whoever runs the tests.
        let reach =
            ["--endpoint-url", &url, "--access-key", "k", "--secret-key", "s", "--region", "eu-west-1"];
        let files = ["--config-file", "/dev/null", "--credentials-file", "/dev/null"];
        let arguments = ["esker"].into_iter().chain(line.split(' ')).chain(reach).chain(files);
        Cli::try_parse_from(arguments).unwrap_or_else(|error| panic!("{error}")).command
    }

    /// Makes a call that no command makes.
    async fn call(&self, action: &str, parameters: &[(&str, &str)]) {
        let Command::User(given) = self.parse("user list") else { panic!("another command") };
        let call = async |cx: &Context, _| {
            cx.client.iam(action, parameters).await?;
            Ok(Report::default())
        };
        given.dispatch(&host(), call).await.expect(action);
    }

    /// Runs a command line, and returns what it prints, or why it failed.
    async fn run(&self, line: &str) -> String {
        let result = match self.parse(line) {
            Command::User(given) => given.dispatch(&host(), super::run_user).await,
            Command::Group(given) => given.dispatch(&host(), super::run_group).await,
            Command::Key(given) => given.dispatch(&host(), super::run_key).await,
            Command::Policy(given) => given.dispatch(&host(), super::run_policy).await,
            Command::Mfa(given) => given.dispatch(&host(), super::run_mfa).await,
            _ => panic!("another command: {line}"),
        };
        result.unwrap_or_else(|error| error.to_string())
    }
}

#[tokio::test]
async fn a_user_comes_gets_permissions_and_goes() {
    let (store, _server) = Store::start().await;
    let told = store.run("user add anna --policy read-only --bucket photos").await;
    let usage = told.strip_prefix("user anna is added\nanna has the policy read-only in photos\n");
    let usage = usage.unwrap_or_else(|| panic!("{told}"));
    assert!(usage.contains("  export AWS_ACCESS_KEY_ID=AKIA"), "{usage}");
    assert!(usage.contains("  export AWS_DEFAULT_REGION=eu-west-1\n"), "{usage}");
    assert_eq!(
        store.run("user add anna --policy read-only --bucket videos").await,
        "anna has the policy read-only in videos\n"
    );
    for (action, resource, allowed) in [
        ("s3:GetObject", "arn:aws:s3:::photos/a", true),
        ("GetObject", "arn:aws:s3:::videos/a", true),
        ("s3:GetObject", "arn:aws:s3:::others/a", false),
        ("s3:PutObject", "arn:aws:s3:::photos/a", false),
        ("s3:ListAllMyBuckets", "*", true),
    ] {
        let told =
            store.run(&format!("policy explain --user anna --action {action} --resource {resource}")).await;
        assert_eq!(told.starts_with("anna may do"), allowed, "{told}");
    }
    assert!(store.run("user add anna").await.contains("EntityAlreadyExists"));
    assert!(store.run("user add bob --policy reed-only").await.contains("there is no policy reed-only"));
    let limited = store.run("user add bob --policy reed-only --bucket photos").await;
    assert!(limited.contains("there is no policy reed-only"), "{limited}");
    assert!(
        !store.run("user list").await.contains("bob"),
        "nobody is added before the command is understood"
    );

    store.run("policy attach anna append-only").await;
    let shown = store.run("user show anna").await;
    assert!(
        shown.contains("policies  arn:aws:iam::aws:policy/append-only; read-only in photos, videos\n"),
        "{shown}"
    );
    for policy in ["append-only", "read-only"] {
        let told = store.run(&format!("policy detach anna {policy}")).await;
        assert_eq!(told, format!("anna no longer has the policy {policy}\n"));
    }
    assert_eq!(store.run("user remove anna --yes").await, "user anna and all keys are removed\n");
    assert!(store.run("user show anna").await.contains("NoSuchEntity"));
}

#[tokio::test]
async fn a_removal_in_steps_begins_with_the_keys_and_says_when_it_stops_midway() {
    let (store, _server) = Store::start().await;
    store.run("user add unlucky --policy read-only").await;
    assert!(store.run("user show unlucky").await.contains("AKIA"));
    let told = store.run("user remove unlucky --yes").await;
    assert!(told.contains("user unlucky is partly removed"), "{told}");
    let left = store.run("user show unlucky").await;
    assert!(left.contains("ReadOnlyAccess") && !left.contains("AKIA"), "{left}");
    let again = store.run("user remove unlucky --yes").await;
    assert!(again.contains("NoSuchEntity") && !again.contains("partly"), "it changed nothing: {again}");
}

#[tokio::test]
async fn grants_for_single_buckets_are_listed_and_revoked_one_by_one_or_all_at_once() {
    let (store, _server) = Store::start().await;
    let readable = async || {
        let mut buckets = Vec::new();
        for bucket in ["day", "photos", "other"] {
            let line = format!("policy explain --user app --action GetObject --resource {bucket}/a");
            if store.run(&line).await.starts_with("app may do") {
                buckets.push(bucket);
            }
        }
        buckets.join(" ")
    };
    let listed = async || store.run("policy list").await.split_whitespace().collect::<Vec<_>>().join(" ");
    store.run("user add app --policy read-only --bucket day").await;
    let detach = "policy detach app read-only";
    for (line, says, reads) in [
        (
            "policy attach app read-only --bucket photos",
            "app has the policy read-only in photos",
            "day photos",
        ),
        ("user show app", "policies  read-only in day, photos\n", "day photos"),
        (&format!("{detach} --bucket day --bucket dya"), "only read-only in day, photos", "day photos"),
        (&format!("{detach} --bucket day"), "app still has read-only in photos\n", "photos"),
        ("policy attach app read-only", "app has the policy read-only\n", "day photos other"),
        (&format!("{detach} --bucket photos"), "still has read-only in all buckets", "day photos other"),
        (&format!("{detach} --bucket photos"), "only be detached without --bucket", "day photos other"),
        ("policy attach app read-only --bucket day", "in day", "day photos other"),
        (detach, "app no longer has the policy read-only\n", ""),
        (detach, "NoSuchEntity", ""),
        ("policy attach app read-only --bucket day", "in day", "day"),
    ] {
        let told = store.run(line).await;
        assert!(told.contains(says), "{line}: {told}");
        assert_eq!(readable().await, reads, "{line}");
    }
    for _ in ["only in one bucket", "also attached"] {
        let list = listed().await;
        assert!(list.contains(" read-only 1 ") && list.ends_with(" app read-only in day"), "{list}");
        store.run("policy attach app read-only").await;
    }
    store.run("policy detach app arn:aws:iam::aws:policy/AmazonS3ReadOnlyAccess").await;
    assert_eq!(readable().await, "");
}

#[tokio::test]
async fn a_group_that_keeps_a_policy_is_named_and_an_edited_grant_is_not_overwritten() {
    let (store, _server) = Store::start().await;
    store.run("user add app --policy read-write").await;
    let user = ("UserName", "app");
    for line in ["group add staff", "group add-user staff app", "group attach staff read-write"] {
        store.run(line).await;
    }
    let told = store.run("policy detach app read-write").await;
    assert!(told.ends_with("app still has read-write through the group staff\n"), "{told}");
    for (line, says) in [
        ("policy detach app read-write", "to end that: esker group remove-user staff app"),
        ("policy detach app read-write --bucket day", "through the group staff"),
        ("policy detach app admin", "admin is not attached to the user app"),
        ("policy detach bob admin", "bob cannot be found"),
        ("group detach staff admin", "admin is not attached to the group staff; attached: arn:"),
        ("group detach guests admin", "guests cannot be found"),
        ("policy explain --user app --action GetObjet", "the nearest action is s3:GetObject"),
    ] {
        let told = store.run(line).await;
        assert!(told.contains(says), "{line}: {told}");
    }

    let edited = r#"{"Statement":[{"Effect":"Deny","Action":"s3:*","Resource":["arn:aws:s3:::day"]}]}"#;
    store.call("PutUserPolicy", &[user, ("PolicyName", "read-write"), ("PolicyDocument", edited)]).await;
    assert!(store.run("user show app").await.contains("policies  read-write\n"));
    for verb in ["attach", "detach"] {
        let told = store.run(&format!("policy {verb} app read-write --bucket day")).await;
        assert!(told.contains("was edited"), "{told}");
    }
}

#[tokio::test]
async fn a_key_can_be_limited_disabled_and_removed() {
    let (store, _server) = Store::start().await;
    store.run("user add anna --policy admin").await;
    let told = store.run("key add anna --policy append-only --bucket backups --expires 90d").await;
    assert!(told.starts_with("The key ends at 2026-08-30T12:00:00.000Z. The secret key"), "{told}");
    let key = told.split_once("AWS_ACCESS_KEY_ID=").and_then(|(_, rest)| rest.lines().next()).expect("a key");
    assert_eq!(store.run(&format!("key disable {key}")).await, format!("key {key} of anna is disabled\n"));
    let listed = store.run("key list anna").await;
    let row = listed.lines().find(|line| line.contains(key)).expect("listed");
    assert!(row.contains("Inactive") && row.split_whitespace().skip(4).eq(["yes", "yes", "-"]), "{row}");
    assert_eq!(store.run(&format!("key enable {key}")).await, format!("key {key} of anna is enabled\n"));
    assert_eq!(store.run(&format!("key remove {key}")).await, format!("key {key} of anna is removed\n"));
    assert!(!store.run("key list anna").await.contains(key));
}

#[tokio::test]
async fn a_user_has_what_the_group_has_unless_disabled() {
    let (store, _server) = Store::start().await;
    store.run("user add app").await;
    for (line, says, may_read) in [
        ("group add staff", "group staff is added", false),
        ("group attach staff read-only", "has the policy read-only", false),
        ("group add-user staff app", "app is in the group staff", true),
        ("group show staff", "users     app\npolicies  arn:aws:iam::aws:policy/", true),
        ("group remove staff", "still has app", true),
        ("user disable app", "app is disabled", false),
        ("user show app", "user/app (disabled)\n", false),
        ("user list", "(disabled)", false),
        ("key list", "(user disabled)", false),
        ("key list APP", "(user disabled)", false),
        ("user list --json", r#""disabled":true"#, false),
        ("key list --json", r#""userDisabled":true"#, false),
        ("user enable app", "app is enabled", true),
        ("user enable app", "app is enabled", true),
        ("user list --json", r#""disabled":false"#, true),
        ("key list app --json", r#""userDisabled":false"#, true),
        ("user enable bob", "NoSuchEntity", true),
        ("group detach staff read-only", "no longer has", false),
        ("group attach staff admin", "has the policy admin", true),
        ("group remove-user staff app", "app is not in the group staff", false),
        ("group remove staff", "group staff is removed", false),
        ("policy remove read-only", "built-in", false),
    ] {
        let told = store.run(line).await;
        assert!(told.contains(says), "{line}: {told}");
        let explained = store.run("policy explain --user app --action GetObject --resource day/a").await;
        assert_eq!(explained.starts_with("app may do"), may_read, "{line}: {explained}");
    }
}

// object-api 13
#[tokio::test]
async fn an_mfa_device_shows_its_secret_as_text_and_as_a_picture() {
    let (store, _server) = Store::start().await;
    let told = store.run("mfa add phone").await;
    let is_secret = |line: &&str| {
        line.trim().len() == 32 && line.trim().bytes().all(|b| b.is_ascii_uppercase() || b.is_ascii_digit())
    };
    assert_eq!(told.lines().filter(is_secret).count(), 1, "{told}");
    let picture: Vec<&str> = told.lines().take_while(|line| line.starts_with('█')).collect();
    // As wide as high, two rows to a line. The last row is half a line.
    assert_eq!(picture.first().map(|line| line.chars().count() / 2), Some(picture.len()), "{told}");
    let serial = "arn:aws:iam::111111111111:mfa/phone";
    assert!(told.contains(&format!("Its serial number is {serial}\n")), "{told}");
    assert!(store.run("mfa enable phone 123456 654321").await.contains("InvalidAuthenticationCode"));
    assert!(store.run("mfa list").await.contains(serial));
    assert_eq!(store.run("mfa remove phone").await, "phone is removed\n");
    assert!(!store.run("mfa list").await.contains(serial));
    assert_eq!(store.run("mfa remove phone").await, "there is no MFA device phone");
}
