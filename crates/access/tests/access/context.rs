//! What conditions see of a request.

use crate::people::{OWN, account, attached, session, user};
use esker_access::*;
use esker_types::Timestamp;

fn circumstances(principal: &Principal) -> Circumstances<'_> {
    Circumstances {
        principal,
        resource_account: account(OWN).id,
        region: "eu-west-1",
        time: Timestamp::from_millis(1_780_315_200_000),
        source_ip: "::ffff:203.0.113.9".parse().expect("an address"),
        is_secure: true,
        tls_version: Some("1.3"),
        signature: None,
        temporary_key: None,
        user_agent: None,
        referer: None,
    }
}

/// Whether a condition holds for a request with this context.
fn holds(context: &Context, operator: &str, key: &str, value: &str) -> bool {
    let condition = format!(r#"{{"{operator}":{{"{key}":"{value}"}}}}"#);
    let statement = format!(r#"[{{"Effect":"Allow","Action":"*","Resource":"*","Condition":{condition}}}]"#);
    let principal = user(OWN, "anna");
    let request = Request {
        principal: &principal,
        action: Action::GetObject,
        resource: Resource::Object { bucket: "b", key: "k" },
        owner: &account(OWN).canonical,
        context: &context,
        removes_version: None,
    };
    let identity = [attached("test", &statement)];
    decide(&request, &Policies { identity: &identity, ..Policies::default() }).is_allowed()
}

fn assert_values(context: &Context, values: &[(&str, &str)]) {
    for (key, value) in values {
        let is_right = match *value {
            "" => holds(context, "Null", key, "true"),
            value => holds(context, "StringEquals", key, value),
        };
        assert!(is_right, "{key} is not {value:?} in {context:?}");
    }
}

// access 2, 27
#[test]
fn each_kind_of_principal_has_its_own_values() {
    let anna = user(OWN, "anna");
    assert_values(
        &Context::new(&circumstances(&anna)),
        &[
            ("aws:PrincipalType", "User"),
            ("aws:PrincipalArn", "arn:aws:iam::111111111111:user/anna"),
            ("aws:PrincipalAccount", OWN),
            ("aws:userid", "AIDA000000000000ANNA"),
            ("aws:username", "anna"),
            ("aws:TokenIssueTime", ""),
        ],
    );
    let session = session("222222222222", "team/R", "s");
    assert_values(
        &Context::new(&circumstances(&session)),
        &[
            ("aws:PrincipalType", "AssumedRole"),
            ("aws:PrincipalArn", "arn:aws:iam::222222222222:role/team/R"),
            ("aws:userid", "AROA000000000000000R:s"),
            ("aws:username", ""),
            ("aws:ResourceAccount", OWN),
        ],
    );
    assert_eq!(session.arn().as_deref(), Some("arn:aws:sts::222222222222:assumed-role/R/s"));
    let root = Principal::Root(account(OWN));
    let root_arn = "arn:aws:iam::111111111111:root";
    assert_values(
        &Context::new(&circumstances(&root)),
        &[
            ("aws:PrincipalType", "Account"),
            ("aws:PrincipalArn", root_arn),
            ("aws:userid", OWN),
            ("aws:username", ""),
        ],
    );
    assert_values(
        &Context::new(&circumstances(&Principal::Anonymous)),
        &[("aws:PrincipalType", "Anonymous"), ("aws:PrincipalArn", ""), ("aws:userid", "anonymous")],
    );
}

// access 27
#[test]
fn what_a_request_does_not_have_is_missing() {
    let anna = user(OWN, "anna");
    let plain = circumstances(&anna);
    assert_values(
        &Context::new(&plain),
        &[
            ("aws:CurrentTime", "2026-06-01T12:00:00Z"),
            ("aws:EpochTime", "1780315200"),
            ("aws:SecureTransport", "true"),
            ("aws:SourceIp", "203.0.113.9"),
            ("aws:RequestedRegion", "eu-west-1"),
            ("s3:ResourceAccount", OWN),
            ("s3:TlsVersion", "1.3"),
            ("s3:authType", ""),
            ("aws:UserAgent", ""),
            ("aws:MultiFactorAuthPresent", ""),
        ],
    );
    let signature = Signature {
        version: SignatureVersion::V4,
        auth_type: AuthType::Query,
        age_millis: 600_001,
        content_sha256: Some("UNSIGNED-PAYLOAD"),
    };
    let temporary_key = TemporaryKey { issued: plain.time, with_mfa: false };
    let full = Circumstances {
        signature: Some(signature),
        temporary_key: Some(temporary_key),
        user_agent: Some(b"aws-cli"),
        referer: Some(b"https://example.com/"),
        ..plain
    };
    assert_values(
        &Context::new(&full),
        &[
            ("s3:authType", "REST-QUERY-STRING"),
            ("s3:signatureversion", "AWS4-HMAC-SHA256"),
            ("s3:signatureAge", "600001"),
            ("s3:x-amz-content-sha256", "UNSIGNED-PAYLOAD"),
            ("aws:UserAgent", "aws-cli"),
            ("aws:Referer", "https://example.com/"),
            ("aws:TokenIssueTime", "2026-06-01T12:00:00Z"),
            ("aws:MultiFactorAuthPresent", "false"),
        ],
    );
}

// access 32
#[test]
fn nothing_replaces_what_the_server_knows() {
    let context = Context::new(&circumstances(&Principal::Anonymous))
        .with(KeyName::UserId, "AIDA000000000000ANNA")
        .with(Key::tag(KeyName::RequestTag, "aws:userid"), "AIDA000000000000ANNA");
    assert_values(&context, &[("aws:userid", "anonymous")]);
}

#[test]
fn a_context_for_policies_has_what_any_of_them_asks_for_anywhere() {
    let anna = user(OWN, "anna");
    let none = Policies::default();
    for asking in [
        r#""Resource":"arn:aws:s3:::b/${aws:username}""#,
        r#""NotResource":["arn:aws:s3:::a","arn:aws:s3:::b/${aws:username, 'x'}"]"#,
        r#""Resource":"*","Condition":{"Bool":{"aws:SecureTransport":"true"},"Null":{"aws:username":"true"}}"#,
        r#""Resource":"*","Condition":{"StringLike":{"s3:prefix":["a","${aws:username}/*"]}}"#,
        r#""Resource":"*","Condition":{"ArnLike":{"aws:PrincipalArn":"arn:aws:iam::*:user/${aws:username}"}}"#,
    ] {
        let one = [attached("test", &format!(r#"[{{"Effect":"Deny","Action":"*",{asking}}}]"#))];
        let bucket = BucketAccess { policy: Some(&one[0].policy), ..BucketAccess::default() };
        for policies in [
            Policies { identity: &one, ..none },
            Policies { boundary: one.first(), ..none },
            Policies { session: &one, ..none },
            Policies { service_key: one.first(), ..none },
            Policies { bucket: Some(&bucket), ..none },
        ] {
            let context = Context::for_policies(&circumstances(&anna), &policies);
            assert_values(&context, &[("aws:username", "anna"), ("aws:CurrentTime", "")]);
        }
    }
}

// access 27
#[test]
fn only_keys_that_were_issued_for_a_code_know_its_age() {
    for (principal, with_mfa, age) in
        [(user(OWN, "anna"), true, "90"), (user(OWN, "anna"), false, ""), (session(OWN, "R", "s"), true, "")]
    {
        let then = circumstances(&principal);
        let temporary_key = Some(TemporaryKey { issued: then.time, with_mfa });
        let now = Circumstances { temporary_key, time: then.time.plus_millis(90_000), ..then };
        assert_values(&Context::new(&now), &[("aws:MultiFactorAuthAge", age)]);
    }
}
