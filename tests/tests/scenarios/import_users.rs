//! `esker import users`, with archives in the form that MinIO exports.

use e2e::http::{Response, send, send_unsigned};
use e2e::program::{Finished, esker_aws, run};
use e2e::request::{Request, encode};
use e2e::server::{ACCESS_KEY, Options, Server, esker, scratch_dir};
use e2e::sigv4::Signer;
use serde_json::{Value, json};

const SECRET: &str = "8 ch&r+%";
/// The statuses of a key's GET, PUT and DELETE of an object.
const ALL: [u16; 3] = [200, 200, 204];
const NO_DELETE: [u16; 3] = [200, 200, 403];
const READS: [u16; 3] = [200, 403, 403];
const NOTHING: [u16; 3] = [403; 3];

fn statement(effect: &str, actions: &[&str], resource: &str) -> Value {
    json!({ "Effect": effect, "Action": actions, "Resource": [format!("arn:aws:s3:::{resource}")] })
}

fn policy(statements: &[Value]) -> Value {
    json!({ "Version": "2012-10-17", "Statement": statements })
}

/// The files of an export, by their names without folder and extension.
struct Export(Value);

impl Export {
    fn new() -> Export {
        let all = || statement("Allow", &["s3:*"], "*");
        let policies = json!({
            "consoleAdmin": policy(&[json!({ "Effect": "Allow", "Action": ["admin:*"] }), all()]),
            "diagnostics": policy(&[statement("Allow", &["admin:ServerInfo"], "*")]),
            "readwrite": policy(&[all()]),
            "photos": policy(&[statement("Allow", &["s3:ListBucket", "s3:GetObject"], "photos/*")]),
            "no-delete": policy(&[statement("Deny", &["s3:DeleteObject"], "*")]),
        });
        Export(json!({
            "policies": policies, "users": {}, "groups": {}, "svcaccts": {}, "user_mappings": {}, "group_mappings": {},
            "stsuser_mappings": {},
        }))
    }

    fn user(&mut self, name: &str, policies: &str) -> &mut Value {
        self.0["user_mappings"][name] =
            json!({ "version": 0, "policy": policies, "updatedAt": "2025-01-20T00:00:00Z" });
        self.0["users"][name] = json!({ "secretKey": SECRET, "status": "enabled" });
        &mut self.0["users"][name]
    }

    fn group(&mut self, name: &str, policies: &str, members: &[&str]) -> &mut Value {
        self.0["group_mappings"][name] = json!({ "version": 0, "policy": policies });
        self.0["groups"][name] = json!({ "version": 1, "status": "enabled", "members": members });
        &mut self.0["groups"][name]
    }

    fn account(&mut self, key: &str, parent: &str) -> &mut Value {
        self.0["svcaccts"][key] = json!({
            "parent": parent, "accessKey": key, "secretKey": SECRET, "groups": null, "sessionPolicy": null, "status": "on",
            "claims": { "accessKey": key, "parent": parent, "sa-policy": "inherited-policy" },
            "name": "", "description": "", "expiration": "1970-01-01T00:00:00Z",
        });
        &mut self.0["svcaccts"][key]
    }

    fn zip(&self) -> Vec<u8> {
        let files = self.0.as_object().expect("an object").iter();
        e2e::archive::zip(
            files.map(|(name, content)| (format!("iam-assets/{name}.json"), content.to_string())),
        )
    }

    /// Runs the command, and checks that it prints no secret.
    fn import(&self, server: &Server, options: &[&str]) -> Finished {
        let folder = scratch_dir();
        let path = folder.path().join("iam-info.zip").display().to_string();
        std::fs::write(&path, self.zip()).expect("the directory is ours");
        let finished = esker_aws(server, &[&["import", "users", path.as_str()][..], options].concat());
        assert!(!format!("{finished:?}").contains(SECRET), "{finished:?}");
        finished
    }

    /// Asserts that the import fails, and that exactly these items are not kept.
    #[track_caller]
    fn import_losing(&self, server: &Server, items: &[&str]) -> Value {
        let finished = self.import(server, &["--json"]);
        assert_eq!(finished.code, Some(1), "{finished:?}");
        let report: Value = serde_json::from_str(&finished.stdout).expect("JSON");
        let notes = report["notes"].as_array().expect("a list").iter().filter(|note| note["lost"] == true);
        let mut lost: Vec<_> =
            notes.map(|note| format!("{} {}", note["kind"], note["name"]).replace('"', "")).collect();
        lost.dedup();
        assert_eq!(lost, items, "{report:#}");
        report
    }
}

fn start() -> Server {
    let server = Server::start_with(Options::default());
    for path in ["/photos", "/photos/a", "/private"] {
        send(&server, Request::new("PUT", path)).expect_status(200);
    }
    server
}

fn send_as(server: &Server, key: &str, method: &str, path: &str) -> Response {
    let signer = Signer { access_key: key.to_owned(), secret_key: SECRET.to_owned(), ..Signer::root(server) };
    send_unsigned(server, &signer.sign(Request::new(method, path)))
}

#[track_caller]
fn assert_rights(server: &Server, keys: &[&str], expected: [u16; 3]) {
    for key in keys {
        let requests = [("GET", "/photos/a"), ("PUT", "/photos/b"), ("DELETE", "/photos/b?versionId=null")];
        assert_eq!(
            requests.map(|(method, path)| send_as(server, key, method, path).status),
            expected,
            "{key}"
        );
    }
}

fn iam(server: &Server, form: &str) -> Response {
    let request = Request::new("POST", "/").header("content-type", "application/x-www-form-urlencoded");
    let signer = Signer { service: "iam", ..Signer::root(server) };
    send_unsigned(server, &signer.sign(request.body(form.to_owned())))
}

// import 27, 28, 29, 31
#[test]
fn keys_keep_their_rights_and_a_repetition_changes_nothing() {
    let (server, mut export) = (start(), Export::new());
    for name in ["app", "ci@example.com", "Anna", "anna", "team/ci", "former"] {
        export.user(name, "readwrite");
    }
    export.user("reader", "photos");
    export.user("boss", "consoleAdmin");
    export.user("off", "readwrite")["status"] = json!("disabled");
    export.group("build servers", "no-delete", &["ci@example.com", "Anna"]);
    export.group("retired", "readwrite", &["former"])["status"] = json!("disabled");
    for (key, parent) in
        [("app-all", "app"), ("off-child", "off"), ("former-child", "former"), ("of-root", "boss0")]
    {
        export.account(key, parent);
    }
    export.account("app-off", "app")["status"] = json!("off");
    export.account("app-expired", "app")["expiration"] = json!("2020-01-01T00:00:00.5Z");
    export.account("app-later", "app")["expiration"] = json!("2100-01-01T00:00:00Z");
    export.account("app-empty", "app")["sessionPolicy"] = policy(&[]);
    export.account("app-blank", "app")["sessionPolicy"] = json!({ "Version": "", "Statement": null });
    let photos = export.0["policies"]["photos"].clone();
    export.account("app-reads", "app")["sessionPolicy"] = photos;

    let planned = export.import(&server, &["--root-user", "boss0", "--dry-run"]).success();
    assert!(planned.ends_with("would add 3 policies, 2 groups, 10 users and 19 keys\n"), "{planned}");
    assert!(iam(&server, "Action=ListUsers").elements("UserName").is_empty());
    let done = export.import(&server, &["--root-user", "boss0"]).success();
    let (new, rest): (Vec<&str>, Vec<&str>) = planned.lines().partition(|line| line.starts_with("new "));
    assert!(new.len() == 34 && new.contains(&"new       key app-all"), "{planned}");
    assert_eq!(done.trim_end(), rest.join("\n").replace("would add", "added"));
    assert!(done.contains("policy no-delete: statement 1 also names s3:DeleteObjectVersion"), "{done}");

    assert_rights(
        &server,
        &["app", "anna", "team/ci", "boss", "app-all", "app-blank", "app-later", "of-root"],
        ALL,
    );
    assert_rights(&server, &["ci@example.com", "Anna"], NO_DELETE);
    assert_rights(&server, &["reader", "app-reads"], READS);
    assert_rights(&server, &["off", "off-child", "former", "former-child"], NOTHING);
    assert_rights(&server, &["app-off", "app-expired", "app-empty"], NOTHING);
    for key in ["reader", "app-reads"] {
        assert_eq!(send_as(&server, key, "GET", "/").elements("Name"), ["photos"]);
    }
    assert_eq!(
        iam(&server, "Action=ListAttachedUserPolicies&UserName=boss").elements("PolicyName"),
        ["AdministratorAccess"]
    );

    // Each export has another order.
    export.0["policies"]["photos"]["Statement"][0]["Action"] = json!(["s3:GetObject", "s3:ListBucket"]);
    let repeated = export.import(&server, &["--root-user", "boss0"]).success();
    assert!(repeated.ends_with("added 0 policies, 0 groups, 0 users and 0 keys\n"), "{repeated}");

    iam(&server, "Action=DeleteAccessKey&UserName=reader&AccessKeyId=reader").expect_status(200);
    let repeated = export.import(&server, &["--root-user", "boss0"]).success();
    assert!(repeated.contains("new       key reader\nadded 0 policies"), "{repeated}");
}

// import 29
#[test]
fn a_copy_takes_tags_that_its_user_may_neither_read_nor_change() {
    let (server, mut export) = (start(), Export::new());
    send(&server, Request::new("PUT", "/photos/a").header("x-amz-tagging", "team=red")).expect_status(200);
    export.0["policies"]["photos"] =
        policy(&[statement("Allow", &["s3:GetObject", "s3:PutObject"], "photos/*")]);
    export.user("app", "photos");
    assert_eq!(export.import(&server, &[]).success().matches("unlike in MinIO").count(), 1);

    let signer =
        Signer { access_key: "app".to_owned(), secret_key: SECRET.to_owned(), ..Signer::root(&server) };
    for source in ["photos/a", "photos/a?versionId=null"] {
        let copy = Request::new("PUT", "/photos/b").header("x-amz-copy-source", source);
        send_unsigned(&server, &signer.sign(copy.header("x-amz-acl", "bucket-owner-full-control")))
            .expect_status(200);
        assert_eq!(send(&server, Request::new("GET", "/photos/b?tagging")).elements("Value"), ["red"]);
    }
    send_as(&server, "app", "GET", "/photos/a?tagging").expect_status(403);
}

// import 28, 30
#[test]
fn nothing_that_is_not_understood_grants_access() {
    let (server, mut export) = (start(), Export::new());
    let mut deny = statement("Deny", &["s3:PutObject"], "*");
    deny["Condition"] = json!({ "StringEquals": { "ldap:username": ["x"] } });
    export.0["policies"]["by-ldap"] = policy(&[deny.clone()]);
    export.0["policies"]["consoleAdmin"] = export.0["policies"]["photos"].clone();
    export.user("app", "readwrite,gone");
    export.user("boss", "consoleAdmin");
    export.user("limited", "readwrite");
    export.user("newer", "readwrite")["allowedNetworks"] = json!(["10.0.0.0/8"]);
    export.group("team", "by-ldap", &["limited"]);
    export.account("limited-child", "limited");
    export.account("of-former-root", "minioadmin");
    export.account("of-ldap", "app")["claims"]["ldapUser"] = json!("uid=app");
    export.account("own-deny", "app")["sessionPolicy"] = policy(&[statement("Allow", &["s3:*"], "*"), deny]);
    export.account("policy-missing", "app")["claims"]["sa-policy"] = json!("embedded-policy");
    export.0["stsuser_mappings"]["uid=bob"] = json!({ "policy": "readwrite" });
    export.0["roles"] = json!({});

    let holders = [
        "file iam-assets/roles.json",
        "policy by-ldap",
        "user app",
        "user limited",
        "user newer",
        "user uid=bob",
    ];
    let keys = ["key of-former-root", "key of-ldap", "key own-deny", "key policy-missing"];
    export.import_losing(&server, &[&holders[..], &keys[..]].concat());
    assert_rights(&server, &["app"], ALL);
    assert_rights(&server, &["boss"], READS);
    assert_rights(&server, &["limited", "limited-child", "newer"], NOTHING);
    assert_rights(&server, &["of-former-root", "of-ldap", "own-deny", "policy-missing"], NOTHING);
}

// import 27
#[test]
fn taken_names_are_neither_overwritten_nor_joined() {
    let (server, mut export) = (start(), Export::new());
    let everything = encode(&policy(&[statement("Allow", &["s3:*"], "*")]).to_string());
    iam(&server, &format!("Action=CreatePolicy&PolicyName=photos&PolicyDocument={everything}"))
        .expect_status(200);
    esker_aws(&server, &["user", "add", "Anna", "--policy", "admin"]).success();
    esker_aws(&server, &["group", "add", "staff"]).success();
    esker_aws(&server, &["group", "attach", "staff", "admin"]).success();
    export.user("anna", "photos");
    export.account("anna-child", "anna");
    export.user("bob", "");
    export.group("staff", "photos", &["bob"]);
    // Only the server knows that this id is taken.
    export.account(ACCESS_KEY, "bob");

    let of_root = format!("key {ACCESS_KEY}");
    let mut keys = ["key anna", "key anna-child", of_root.as_str()];
    keys.sort_unstable();
    for _ in 0..2 {
        export.import_losing(
            &server,
            &[&["policy photos", "group staff", "user anna"][..], &keys[..]].concat(),
        );
    }
    assert_rights(&server, &["bob"], READS);
    assert_rights(&server, &["anna", "anna-child"], NOTHING);
}

#[test]
fn an_interrupted_run_leaves_no_key_and_the_next_completes_it() {
    let (server, mut export, folder) = (start(), Export::new(), scratch_dir());
    export.user("app", "readwrite");
    export.group("careful", "no-delete", &["app"]);
    let path = folder.path().join("iam-info.zip");
    std::fs::write(&path, export.zip()).expect("the directory is ours");
    iam(&server, "Action=CreateUser&UserName=operator").expect_status(200);
    iam(&server, "Action=ImportAccessKey&UserName=operator&AccessKeyId=operator&SecretAccessKey=12345678")
        .expect_status(200);

    // Each run gets one kind of call further.
    for action in ["AttachGroupPolicy", "AttachUserPolicy", "AddUserToGroup"] {
        let statement = json!({ "Effect": "Allow", "NotAction": format!("iam:{action}"), "Resource": "*" });
        let document = encode(&policy(&[statement]).to_string());
        iam(
            &server,
            &format!("Action=PutUserPolicy&UserName=operator&PolicyName=p&PolicyDocument={document}"),
        )
        .expect_status(200);
        let mut command = esker();
        command.env_clear().env("AWS_ENDPOINT_URL", server.endpoint());
        command.envs([("AWS_ACCESS_KEY_ID", "operator"), ("AWS_SECRET_ACCESS_KEY", "12345678")]);
        let error = run(command.args(["import", "users"]).arg(&path)).failure();
        assert!(error.contains(action) && error.contains("repeat the command"), "{error}");
        send_as(&server, "app", "GET", "/photos/a").expect_error(403, "InvalidAccessKeyId");
    }
    export.import(&server, &[]).success();
    assert_rights(&server, &["app"], NO_DELETE);
}

#[test]
fn a_newer_export_adds_new_items_and_reports_each_difference() {
    let (server, mut export) = (start(), Export::new());
    for name in ["disabled", "left", "removed", "rotated", "same"] {
        export.user(name, "readwrite");
    }
    export.user("reader", "photos");
    export.user("member", "");
    export.group("viewers", "photos", &["member"]);
    export.group("careful", "no-delete", &["left"]);
    export.account("dropped", "same");
    export.import(&server, &[]).success();

    export.user("disabled", "readwrite")["status"] = json!("disabled");
    export.user("rotated", "readwrite")["secretKey"] = json!("another secret");
    export.group("careful", "no-delete", &[]);
    export.0["policies"]["photos"] =
        policy(&[statement("Allow", &["s3:GetObject", "s3:PutObject"], "photos/*")]);
    for (file, name) in [("users", "removed"), ("user_mappings", "removed"), ("svcaccts", "dropped")] {
        export.0[file].as_object_mut().expect("an object").remove(name);
    }
    export.user("new", "photos");
    export.account("reader-child", "reader");
    export.account("same-child", "same");
    export.account("rotated-child", "rotated");
    let holders = ["policy photos", "user left", "user removed"];
    let keys = ["key disabled", "key dropped", "key reader-child", "key rotated", "key rotated-child"];
    let mut lost = [&holders[..], &keys[..]].concat();
    let report = export.import_losing(&server, &lost);
    assert_rights(&server, &["same-child", "rotated"], ALL);
    assert_rights(&server, &["new", "left"], NO_DELETE);
    assert_rights(&server, &["reader", "member"], READS);
    assert_rights(&server, &["reader-child", "rotated-child"], NOTHING);

    // The remedy settles the policy for its old and new holders.
    assert!(report.to_string().contains("esker policy add photos policy.json --replace"), "{report:#}");
    let folder = scratch_dir();
    let path = folder.path().join("policy.json").display().to_string();
    std::fs::write(&path, report["changedPolicies"]["photos"].to_string()).expect("the directory is ours");
    esker_aws(&server, &["policy", "add", "photos", path.as_str(), "--replace"]).success();
    lost.retain(|item| !["policy photos", "key reader-child"].contains(item));
    export.import_losing(&server, &lost);
    assert_rights(&server, &["reader", "reader-child", "member", "new"], NO_DELETE);
}

// import 27
#[test]
fn a_namesake_adds_no_rights_to_a_disabled_key() {
    let (server, mut export) = (start(), Export::new());
    export.user("app", "photos")["status"] = json!("disabled");
    export.import(&server, &[]).success();

    export.user("app", "photos,readwrite")["secretKey"] = json!("another secret");
    export.import_losing(&server, &["user app", "key app"]);
    iam(&server, "Action=UpdateAccessKey&UserName=app&AccessKeyId=app&Status=Active").expect_status(200);
    assert_rights(&server, &["app"], READS);
}

#[test]
fn rights_survive_the_limits_for_groups_and_service_keys() {
    let (server, mut export) = (start(), Export::new());
    export.user("busy", "readwrite");
    // The details of the account take two pages.
    for number in 0..100 {
        export.group(&format!("group{number}"), "", &["busy"]);
    }
    export.group("last", "no-delete", &["busy"]);
    for number in 0..=100 {
        export.account(&format!("root{number:03}"), "minioadmin");
    }
    for added in ["3 policies, 101 groups, 3 users and 102 keys", "0 policies, 0 groups, 0 users and 0 keys"]
    {
        let finished = export.import(&server, &["--root-user", "minioadmin"]);
        assert!(
            finished.code == Some(1) && finished.stdout.ends_with(&format!("added {added}\n")),
            "{finished:?}"
        );
        assert!(finished.stderr.contains("91 items are not kept"), "{finished:?}");
    }
    assert_rights(&server, &["busy"], NO_DELETE);
    assert_rights(&server, &["root000", "root100"], ALL);
}

#[test]
fn a_wrong_archive_is_refused_without_quoting_it() {
    let (server, mut export) = (start(), Export::new());
    let refusal = |finished: Finished| {
        assert_eq!(finished.code, Some(2), "{finished:?}");
        finished.stderr
    };
    assert!(refusal(esker_aws(&server, &["import", "users", "/no/such.zip"])).contains("no such file"));
    export.user("app", "readwrite");
    assert!(refusal(export.import(&server, &["--root-user", "app"])).contains("ordinary user"));
    export.0.as_object_mut().expect("an object").remove("group_mappings");
    assert!(refusal(export.import(&server, &[])).contains("group_mappings.json is missing"));
    export.0["users"]["app"] = json!(SECRET);
    assert!(refusal(export.import(&server, &[])).contains("users.json has a missing or unexpected value"));
    assert!(iam(&server, "Action=ListUsers").elements("UserName").is_empty());
}
