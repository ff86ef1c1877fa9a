//! What the translation of foreign policies writes and reports.

use crate::minio_decisions::{admitted, allows};
use crate::people::{OWN, account, attached, user};
use esker_access::minio::*;
use esker_access::{Action, BucketAccess, Context, KeyName, Policies, PolicyKind, Principal, PrincipalName};

/// A document of these statements, in which `~` stands for the start of an ARN, and `'` for a quotation mark.
fn document(statements: &str) -> String {
    let statements = statements.replace('~', "arn:aws:s3:::").replace('\'', "\"");
    format!(r#"{{"Version":"2012-10-17","Statement":[{statements}]}}"#)
}

fn sentences(changes: &[Change]) -> Vec<String> {
    changes.iter().map(ToString::to_string).collect()
}

/// Whether a user with the translated statements and these native ones may do something.
fn user_may(statements: &str, native: &str, action: Action, on: &str) -> bool {
    let imported = admitted(&identity_policy(&document(statements)).document, PolicyKind::Managed);
    let identity = [imported, attached("native", native)];
    let policies = Policies { identity: &identity, ..Policies::default() };
    allows(&user(OWN, "alice"), &policies, action, on, &Context::default())
}

const FULL: &str = "{'Effect':'Allow','Action':'s3:*','Resource':'~*'}";
const ADMIN: &str = r#"[{"Effect":"Allow","Action":"*","Resource":"*"}]"#;
const NOTHING: &str = r#"[{"Effect":"Allow","Action":"sts:GetCallerIdentity","Resource":"*"}]"#;

// import 29
#[test]
fn a_common_policy_is_adapted_without_loss() {
    let translation = identity_policy(&document(
        "{'Sid':'A','Effect':'Allow','Action':['s3:PutObject','s3:ListBucket'],'Resource':'~b/*'},\
         {'Sid':'A','Effect':'Deny','Action':'s3:DeleteObject','Resource':'~b/${aws:userid}/*'}",
    ));
    let expected = "\
        {'Sid':'A','Effect':'Allow','Action':['s3:ListBucket','s3:ListBucketVersions','s3:PutObject'],'Resource':['~b/*','~b']},\
        {'Effect':'Allow','Action':['s3:PutObjectLegalHold','s3:PutObjectTagging'],'Resource':'~b/*',\
        'Condition':{'Null':{'s3:ObjectCreationOperation':'false'}}},\
        {'Effect':'Allow','Action':'s3:PutObjectAcl','Resource':'~b/*',\
        'Condition':{'Null':{'s3:ObjectCreationOperation':'false'},'StringEquals':{'s3:x-amz-acl':'bucket-owner-full-control'}}},\
        {'Effect':'Deny','Action':['s3:DeleteObject','s3:DeleteObjectVersion'],'Resource':'~b/${aws:username}/*'}";
    assert_eq!(translation.document, document(expected));
    assert_eq!(
        sentences(&translation.changes),
        [
            "statement 1 also names s3:ListBucketVersions, to cover the same requests as in MinIO",
            "statement 1 allows s3:PutObjectLegalHold, s3:PutObjectTagging as part of an upload or copy only, as in MinIO",
            "statement 1 allows the ACL bucket-owner-full-control as part of an upload or copy only, as in MinIO",
            "statement 1 also names arn:aws:s3:::b, which MinIO matched by arn:aws:s3:::b/*",
            "statement 2 has ${aws:username} for MinIO's ${aws:userid}",
            "statement 2 also names s3:DeleteObjectVersion, to cover the same requests as in MinIO",
        ]
    );
    assert!(!translation.changes.iter().any(Change::is_loss));
}

// import 29
#[test]
fn an_upload_may_set_the_owners_acl_and_no_other() {
    const OWNER: &str = "bucket-owner-full-control";
    for statements in [
        "{'Effect':'Allow','Action':'s3:PutObject','Resource':'~bkt/*'}".to_owned(),
        format!("{FULL},{{'Effect':'Deny','Action':'s3:GetObject','Resource':'~bkt/*'}}"),
    ] {
        let identity = [admitted(&identity_policy(&document(&statements)).document, PolicyKind::Managed)];
        let policies = Policies { identity: &identity, ..Policies::default() };
        for (is_upload, acl, expected) in [
            (true, Some(OWNER), true),
            (true, Some("public-read"), false),
            (true, None, false),
            (false, Some(OWNER), false),
        ] {
            let context = Context::default()
                .with_some(KeyName::ObjectCreationOperation, is_upload.then_some("true"))
                .with_some(KeyName::Acl, acl);
            let is_allowed = allows(&user(OWN, "alice"), &policies, Action::PutObjectAcl, "bkt/k", &context);
            assert_eq!(is_allowed, expected, "{is_upload} {acl:?}: {statements}");
        }
    }
}

// import 29, 30
#[test]
fn wildcards_gain_no_power_that_minio_lacked() {
    for actions in ["'Action':'s3:*'", "'Action':'*'", "'NotAction':'s3:GetObject'"] {
        for resources in ["'Resource':'~*'", "'Resource':'~*/*'", "'NotResource':'~other/*'"] {
            let statement = format!("{{'Effect':'Allow',{actions},{resources}}}");
            for (action, on, expected) in [
                (Action::ListAllMyBuckets, "*", true),
                (Action::DeleteBucket, "bkt", true),
                (Action::CreateJob, "*", false),
                (Action::UpdateJobStatus, "*", false),
                (Action::PutAccountPublicAccessBlock, "*", false),
                (Action::PutBucketQuota, "bkt", false),
                (Action::ListenBucketNotification, "bkt", true),
                (Action::FollowBucket, "bkt", false),
                (Action::ManageReaders, "bkt", false),
                (Action::ManageTargets, "*", false),
                (Action::ListQueues, "*", false),
                (Action::CreateUser, "*", false),
                (Action::GetStatus, "*", false),
            ] {
                assert_eq!(user_may(&statement, NOTHING, action, on), expected, "{action:?}: {statement}");
            }
        }
    }
}

// import 29, 30
#[test]
fn a_deny_also_closes_the_other_ways_that_exist_here() {
    for (denied, action, on) in [
        ("s3:PutBucketPolicy", Action::PutBucketAcl, "bkt"),
        ("s3:PutBucketPolicy", Action::PutBucketOwnershipControls, "bkt"),
        ("s3:PutBucketPolicy", Action::PutBucketPublicAccessBlock, "bkt"),
        ("s3:PutBucketTagging", Action::TagResource, "bkt"),
        ("s3:GetObject", Action::PutObjectAcl, "bkt/k"),
        ("s3:ListBucket", Action::ListBucketVersions, "bkt"),
        ("admin:CreateUser", Action::CreateUser, "*"),
        ("*", Action::DrainNode, "*"),
    ] {
        let statements = format!("{FULL},{{'Effect':'Deny','Action':'{denied}','Resource':'~*'}}");
        assert!(user_may(FULL, ADMIN, action, on));
        assert!(!user_may(&statements, ADMIN, action, on), "{denied} must deny {action:?}");
    }
}

// import 30
#[test]
fn what_cannot_be_translated_is_a_dropped_allow_or_a_lost_deny() {
    let with = |condition: &str| format!("'Resource':'~b/*','Condition':{condition}");
    for rest in [
        "'Resource':'~b/${jwt:sub}/*'".to_owned(),
        "'Resource':'arn:minio:kms:::k'".to_owned(),
        "'Resource':'~'".to_owned(),
        "'NotResource':[]".to_owned(),
        "'Resource':'~b/*','Unknown':1".to_owned(),
        with("{'StringNotEquals':{'ldap:user':'x'}}"),
        with("{'ForAnyValue:StringEquals':{'aws:groups':'x'}}"),
        with("{'StringLike':{'s3:x-amz-copy-source':'/b/*'}}"),
        with("{'ForAnyValue:StringNotEquals':{'s3:RequestObjectTagKeys':'x'}}"),
        with("{'Null':{'aws:Referer':true}}"),
        with("{'IpAddress':{'aws:SourceIp':'nowhere'}}"),
        with("{'Bool':{}}"),
        with("{'DateGreaterThan':{'aws:EpochTime':'2020-01-01T00:00:00Z'}}"),
        with("{'NumericLessThan':{'aws:UserAgent':'2'}}"),
        with("{'StringLike':{'aws:UserAgent':'a?'}}"),
    ] {
        for effect in ["Allow", "Deny"] {
            let translation =
                session_policy(&document(&format!("{{'Effect':'{effect}','Action':'s3:GetObject',{rest}}}")));
            let [change] = translation.changes.as_slice() else { panic!("{rest}: {translation:?}") };
            assert_eq!(matches!(change.kind, ChangeKind::AllowDropped(_)), effect == "Allow", "{change}");
            assert_eq!(translation.lost_deny(), effect == "Deny", "{change}");
            assert_eq!(translation.document, session_policy(&document("")).document, "{rest}");
        }
    }
    for unreadable in ["", "[]", r#"{"Statements":[]}"#, r#"{"Statement":[{"Effect":"allow"}]}"#] {
        assert!(identity_policy(unreadable).lost_deny(), "{unreadable}");
    }
}

// import 30
#[test]
fn an_empty_result_neither_allows_nor_denies() {
    let statement = "{'Effect':'Allow','Action':['admin:*']}";
    assert!(!user_may(statement, NOTHING, Action::GetObject, "bkt/k"));
    assert!(user_may(statement, ADMIN, Action::GetObject, "bkt/k"));
    let limit = admitted(&session_policy(&document(statement)).document, PolicyKind::ServiceKey);
    let identity = [attached("admin", ADMIN)];
    let policies = Policies { identity: &identity, service_key: Some(&limit), ..Policies::default() };
    assert!(!allows(&user(OWN, "alice"), &policies, Action::GetObject, "bkt/k", &Context::default()));
}

// import 29
#[test]
fn a_policy_that_is_too_long_loses_its_last_allows() {
    let allow =
        |number| format!("{{'Effect':'Allow','Action':'s3:GetObject','Resource':'~bucket-{number}/*'}},");
    let allowed: String = (0..70).map(allow).collect();
    let translation =
        session_policy(&document(&(allowed + "{'Effect':'Deny','Action':'s3:*','Resource':'~b/*'}")));
    admitted(&translation.document, PolicyKind::ServiceKey);
    assert!(translation.document.contains("bucket-40/") && translation.document.contains("Deny"));
    let stricter =
        "statement 1 is stricter than in MinIO for s3:GetObjectTagging, s3:GetObjectVersionTagging";
    assert!(sentences(&translation.changes).contains(&stricter.to_owned()));
    let dropped = "statement 70 is left out: the policy is longer than 6144 characters".to_owned();
    assert!(sentences(&translation.changes).contains(&dropped) && !translation.lost_deny());
}

// import 29
#[test]
fn a_deny_of_every_action_ignores_its_resources_as_in_minio() {
    for rest in [
        "'Action':'*','Resource':'~other/*'",
        "'Action':'*','NotResource':'~bkt/*'",
        "'Action':['sts:AssumeRoleWithWebIdentity','*']",
    ] {
        let statement = format!("{{'Effect':'Deny',{rest}}}");
        assert!(!user_may(&statement, ADMIN, Action::GetObject, "bkt/k"), "{rest}");
        assert!(!user_may(&statement, ADMIN, Action::CreateUser, "*"), "{rest}");
    }
    assert!(identity_policy(&document("{'Effect':'Deny','Action':['admin:*','*Object']}")).lost_deny());
    assert!(!user_may(
        "{'Effect':'Allow','Action':'*','Resource':'~other/*'}",
        NOTHING,
        Action::GetObject,
        "bkt/k"
    ));
    assert!(user_may("{'Effect':'Allow','Action':'*'}", NOTHING, Action::GetObject, "bkt/k"));
}

// import 29
#[test]
fn a_key_that_minio_refused_by_its_spelling_stays_refused() {
    for (effect, resources, native, key) in [
        ("Deny", "'Resource':'~bkt/dir'", ADMIN, "bkt/dir/"),
        ("Allow", "'NotResource':'~bkt/dir'", NOTHING, "bkt/dir/"),
        ("Deny", "'Resource':'~bkt/a??'", ADMIN, "bkt/aé"),
        ("Allow", "'Resource':['~bkt/a?','~bkt/k?*']", NOTHING, "bkt/aé"),
    ] {
        let statement = format!("{{'Effect':'{effect}','Action':'s3:GetObject',{resources}}}");
        assert!(!user_may(&statement, native, Action::GetObject, key), "{statement}");
        assert!(user_may(&statement, native, Action::GetObject, "bkt/ké"), "{statement}");
    }
}

// import 29
#[test]
fn conditions_that_no_policy_can_keep_exact_are_reported() {
    for (condition, expected) in [
        ("{'IpAddress':{'aws:SourceIp':'10.0.0.0/8'}}", ChangeKind::NeedsProxies),
        (
            "{'StringEquals':{'s3:ExistingObjectTag/t':'v'}}",
            ChangeKind::IgnoresCase("s3:ExistingObjectTag/t".to_owned()),
        ),
    ] {
        let statement =
            format!("{{'Effect':'Allow','Action':'s3:GetObject','Resource':'~b/*','Condition':{condition}}}");
        let changes = identity_policy(&document(&statement)).changes;
        assert!(changes.iter().any(|change| change.kind == expected), "{changes:?}");
    }
}

// import 31
#[test]
fn a_deny_spares_the_list_of_permitted_buckets_or_reports_its_loss() {
    let list = r#"[{"Effect":"Allow","Action":"esker:ListPermittedBuckets","Resource":"*"}]"#;
    assert!(user_may(
        "{'Effect':'Deny','Action':'admin:CreateUser'}",
        list,
        Action::ListPermittedBuckets,
        "*"
    ));
    let hidden =
        identity_policy(&document("{'Effect':'Deny','Action':'s3:ListAllMyBuckets','Resource':'~*'}"));
    assert_eq!(sentences(&hidden.changes), ["statement 1 is stricter than in MinIO for s3:ListAllMyBuckets"]);
}

#[test]
fn foreign_text_cannot_control_a_terminal() {
    let translation =
        identity_policy(&document(r"{'Effect':'Allow','Action':'s3:\u001b\n\u202e','Resource':'~*'}"));
    let expected = r"statement 1 no longer allows s3:\u{1b}\n\u{202e}, for lack of an equivalent";
    assert_eq!(sentences(&translation.changes), [expected]);
}

fn translate(origin: Origin, keep_public: bool, text: &str) -> BucketTranslation {
    let exists = |name: &PrincipalName| *name == PrincipalName::Account(account(OWN).id);
    let translation =
        bucket_policy(text, &BucketOptions { bucket: "b", origin, keep_public, exists: &exists });
    if let Some(document) = &translation.document {
        admitted(document, PolicyKind::Bucket("b"));
    }
    translation
}

const PUBLIC: &str = "{'Effect':'Allow','Principal':'*','Action':'s3:GetObject','Resource':'~b/*'}";

// import 29, 31; changes 14
#[test]
fn users_keep_the_right_to_watch_and_unsigned_requests_lose_it() {
    let rest = "'Action':'s3:ListenBucketNotification','Resource':'~b'";
    assert!(user_may(
        &format!("{{'Effect':'Allow',{rest}}}"),
        NOTHING,
        Action::ListenBucketNotification,
        "b"
    ));
    let public =
        translate(Origin::Minio, true, &document(&format!("{{'Effect':'Allow','Principal':'*',{rest}}}")));
    let loss = "statement 1 is stricter than in MinIO for s3:ListenBucketNotification".to_owned();
    assert!(public.document.is_none() && sentences(&public.changes).contains(&loss), "{public:?}");
}

// import 11, 31
#[test]
fn only_public_allows_need_the_option() {
    let private = "{'Effect':'Allow','Principal':'*','Action':'s3:ListBucket','Resource':'~b',\
                   'Condition':{'IpAddress':{'aws:SourceIp':'10.0.0.0/8'}}}";
    let deny = "{'Effect':'Deny','Principal':{'AWS':['*']},'Action':'s3:DeleteObject','Resource':'~b/*'}";
    let text = document(&format!("{PUBLIC},{private},{deny}"));
    for origin in [Origin::Minio, Origin::Other] {
        assert!(translate(origin, true, &text).is_public);
        let BucketTranslation { document: kept, is_public, changes } = translate(origin, false, &text);
        let kept = kept.expect("two statements");
        assert!(!is_public && !kept.contains("GetObject") && kept.contains("ListBucket"), "{kept}");
        assert_eq!(changes[0], Change { statement: Some(1), kind: ChangeKind::PublicAllowDropped });
        let is_minio = origin == Origin::Minio;
        assert_eq!(changes.contains(&Change { statement: Some(3), kind: ChangeKind::BindsUsers }), is_minio);
        assert_eq!(kept.contains("DeleteObjectVersion"), is_minio);
        assert_eq!(translate(origin, false, &document(PUBLIC)).document, None);
    }
    assert_eq!(translate(Origin::Other, true, &text).document, Some(text));
}

// import 11
#[test]
fn principals_of_the_source_are_dropped_from_allows_and_close_the_bucket_in_denies() {
    let stranger = "'arn:aws:iam::222222222222:user/bob'";
    let of = |start: String| {
        translate(
            Origin::Other,
            true,
            &document(&format!("{PUBLIC},{{{start},'Action':'s3:*','Resource':'~b/*'}}")),
        )
    };
    for start in ["'Effect':'Allow','Principal'", "'Effect':'Deny','NotPrincipal'"] {
        let translation = of(format!("{start}:{{'AWS':['{OWN}',{stranger}]}}"));
        assert!(translation.document.is_some_and(|text| text.contains(OWN) && !text.contains("bob")));
        let expected =
            "statement 2 omits principals that don't exist here: arn:aws:iam::222222222222:user/bob";
        assert_eq!(sentences(&translation.changes), [expected]);
    }
    for start in [
        format!("'Principal':{{'AWS':['{OWN}',{stranger}]}}"),
        format!("'NotPrincipal':{{'AWS':{stranger}}}"),
        format!("'Principal':'*','Condition':{{'ArnEquals':{{'aws:PrincipalArn':{stranger}}}}}"),
    ] {
        let translation = of(format!("'Effect':'Deny',{start}"));
        assert!(translation.lost_deny() && !translation.is_public, "{start}");
        assert_eq!(translation.document.as_deref(), Some(CLOSED_BUCKET_POLICY));
    }
}

// import 11
#[test]
fn a_closed_bucket_admits_only_root() {
    let closed = admitted(CLOSED_BUCKET_POLICY, PolicyKind::Bucket("b"));
    let bucket = BucketAccess { policy: Some(&*closed.policy), ..BucketAccess::default() };
    let identity = [attached("admin", ADMIN)];
    let policies = Policies { identity: &identity, bucket: Some(&bucket), ..Policies::default() };
    for (principal, kind) in [(Principal::Root(account(OWN)), "Account"), (user(OWN, "alice"), "User")] {
        let context = Context::default().with(KeyName::PrincipalType, kind);
        for (action, on) in [(Action::GetObject, "b/k"), (Action::DeleteBucketPolicy, "b")] {
            assert_eq!(allows(&principal, &policies, action, on, &context), kind == "Account");
        }
    }
}

// import 26
#[test]
fn the_order_of_a_bucket_policys_values_changes_neither_the_result_nor_the_report() {
    let translated = |[a, b]: [&str; 2]| {
        let text = document(&format!(
            "{{'Effect':'Allow','Principal':{{'AWS':['*','{a}','{b}']}},'Action':['s3:{a}Object','s3:{b}Object'],\
             'Resource':['~b/{a}/*','~b/{b}/*'],'Condition':{{'StringLike':{{'aws:Referer':['{a}','{b}']}}}}}}"
        ));
        translate(Origin::Minio, true, &text)
    };
    let translation = translated(["Put", "Get"]);
    assert!(translation.document.is_some() && !translation.lost_deny(), "{translation:?}");
    assert_eq!(translation, translated(["Get", "Put"]));
}

// import 31
#[test]
fn a_deny_that_binds_users_comes_with_a_remedy() {
    let text = document("{'Effect':'Deny','Principal':'*','Action':'s3:*','Resource':'~b/*'}");
    let told = sentences(&translate(Origin::Minio, false, &text).changes);
    assert!(told.iter().any(|it| it.contains("binds users") && it.contains("aws:PrincipalType")), "{told:?}");
}
