//! Policy documents: what is said about bad ones, how long they may be, and what else can be asked of them.

use esker_access::*;

fn error(text: &str, kind: PolicyKind<'_>) -> String {
    Policy::parse(text, kind).expect_err(text).to_string()
}

fn of_bucket(statement: &str) -> Policy {
    let text = format!(r#"{{"Version":"2012-10-17","Statement":[{statement}]}}"#);
    Policy::parse(&text, PolicyKind::Bucket("b")).unwrap_or_else(|error| panic!("{text}: {error}"))
}

// access 33, 46
#[test]
fn an_error_names_the_element_and_what_is_wrong() {
    let statement = |text: &str| {
        format!(r#"{{"Statement":[{{"Effect":"Deny","Action":"s3:*","Resource":"*"}},{text}]}}"#)
    };
    for (text, expected) in [
        ("[]".to_owned(), "The policy must be an object"),
        (r#"{"Version":2012}"#.to_owned(), "Version: must be a text"),
        ("{}".to_owned(), "Statement: is missing"),
        (statement("1"), "Statement[1]: must be an object"),
        (statement(r#"{"Effect":"allow"}"#), "Statement[1].Effect: must be `Allow` or `Deny`"),
        (
            statement(r#"{"Effect":"Allow","Action":"s3:*","Resource":"b"}"#),
            "Statement[1].Resource: `b` is not an ARN: those have six parts, as in `arn:aws:s3:::BUCKET/KEY`",
        ),
        (
            statement(
                r#"{"Effect":"Allow","Action":"s3:*","Resource":"*","Condition":{"Bool":{"aws:SecureTransport":"yes"}}}"#,
            ),
            "Statement[1].Condition.Bool.aws:SecureTransport: `yes` is neither `true` nor `false`",
        ),
        (
            statement(
                r#"{"Effect":"Allow","Action":"s3:*","Resource":"*","Condition":{"StringMatches":{}}}"#,
            ),
            "Statement[1].Condition.StringMatches: is not a condition operator",
        ),
        (
            r#"{"Statement":[],"Statement":[]}"#.to_owned(),
            "The policy can't be read as JSON: `Statement` is there twice at line 1 column 31",
        ),
        (
            "\u{feff}{}".to_owned(),
            "The policy can't be read as JSON: it begins with a byte order mark; save it as UTF-8 without one",
        ),
    ] {
        assert_eq!(error(&text, PolicyKind::Managed), expected);
    }
}

// access 4
#[test]
fn a_principal_that_is_nobody_gets_the_text_that_clients_look_for() {
    let text = r#"{"Statement":{"Effect":"Deny","Principal":{"AWS":"anna"},"Action":"s3:*","Resource":"*"}}"#;
    let start = "Invalid principal in policy: Statement[0].Principal:";
    assert_eq!(
        error(text, PolicyKind::Bucket("b")),
        format!("{start} `anna` is not a principal of the type `AWS`")
    );
    let arn = "arn:aws:iam::111111111111:user/anna";
    let mut policy = Policy::parse(&text.replace("anna", arn), PolicyKind::Bucket("b")).expect("a policy");
    let missing = policy.pin_principals(|_| None).expect_err("nobody exists");
    assert_eq!(missing.to_string(), format!("{start} `{arn}` does not exist"));
}

// access 34
#[test]
fn white_space_is_free_but_in_bucket_policies() {
    let of_length = |length: usize, space: usize| {
        let start = r#"{"Statement":{"Effect":"Allow","Action":"s3:*","Resource":"*","Sid":""#;
        format!("{start}{}\"}}}}{}", "x".repeat(length - start.len() - 3), " ".repeat(space))
    };
    for kind in [
        PolicyKind::Managed,
        PolicyKind::OfUser,
        PolicyKind::OfGroup,
        PolicyKind::OfRole,
        PolicyKind::Session,
    ] {
        let most = kind.length_max();
        assert!(Policy::parse(&of_length(most, 10_000), kind).is_ok(), "{kind:?}");
        assert_eq!(
            error(&of_length(most + 1, 0), kind),
            format!("The policy is longer than {most} characters")
        );
    }
    let too_long = |text: &str| error(text, PolicyKind::Bucket("b")).contains("longer than 20480");
    assert!(!too_long(&of_length(20_480, 0)) && too_long(&of_length(20_480, 1)));
}

// access 33, 55
#[test]
fn a_trust_policy_is_about_its_role_alone() {
    let trust = |more: &str| {
        format!(
            r#"{{"Statement":{{"Effect":"Allow","Action":"sts:AssumeRoleWithWebIdentity",{more}
            "Condition":{{"StringEquals":{{"id.test/realms/r:aud":"esker"}}}}}}}}"#
        )
    };
    let provider = r#""Principal":{"Federated":"arn:aws:iam::111111111111:oidc-provider/id.test/realms/r"},"#;
    let text = trust(provider);
    let policy = Policy::parse(&text, PolicyKind::Trust).expect(&text);
    assert_eq!(Policy::parse(&policy.to_string(), PolicyKind::Trust), Ok(policy));
    assert_eq!(error(&trust(""), PolicyKind::Trust), "Statement[0].Principal: is missing");
    let with_resource = trust(&format!(r#"{provider}"Resource":"*","#));
    assert_eq!(
        error(&with_resource, PolicyKind::Trust),
        "Statement[0].Resource: is not an element of this kind of policy"
    );
}

// access 4
#[test]
fn a_stored_policy_names_users_by_id_and_a_shown_one_by_arn() {
    let text = r#"{"Effect":"Allow","Principal":{"AWS":["arn:aws:iam::111111111111:user/anna","*"]},"Action":"s3:*","Resource":"*"}"#;
    let written = of_bucket(text);
    let mut stored = written.clone();
    let id = UniqueId::parse("AIDA0000000000000001").expect("a user's id");
    for name in stored.principals_mut() {
        if let PrincipalName::Entity(entity) = name {
            assert_eq!(entity.to_string(), "arn:aws:iam::111111111111:user/anna");
            *entity = EntityName::Id(id.clone());
        }
    }
    let shown = text.replace("arn:aws:iam::111111111111:user/anna", id.as_str());
    assert_eq!(stored, of_bucket(&shown), "once nobody has the id any more, it is shown itself");
    assert_ne!(stored, written);
}

// access 45
#[test]
fn a_policy_is_public_unless_a_condition_pins_who_asks() {
    let with = |principal: &str, condition: &str| {
        of_bucket(&format!(
            r#"{{"Effect":"Allow","Principal":{principal},"Action":"s3:*","Resource":"*","Condition":{{{condition}}}}}"#
        ))
    };
    assert!(!with(r#"{"AWS":"111111111111"}"#, "").is_public());
    assert!(with(r#"{"AWS":["111111111111","*"]}"#, "").is_public());
    for (condition, is_public) in [
        (r#""IpAddress":{"aws:SourceIp":"203.0.113.0/24"}"#, false),
        (r#""IpAddress":{"aws:SourceIp":["203.0.113.0/24","0.0.0.0/0"]}"#, true),
        (r#""IpAddress":{"aws:SourceIp":"2000::/3"}"#, true),
        (r#""NotIpAddress":{"aws:SourceIp":"203.0.113.0/24"}"#, true),
        (r#""IpAddressIfExists":{"aws:SourceIp":"203.0.113.0/24"}"#, true),
        (r#""ForAllValues:IpAddress":{"aws:SourceIp":"203.0.113.0/24"}"#, true),
        (r#""StringEquals":{"aws:userid":"AROA0000000000000001:s"}"#, false),
        (r#""StringLike":{"aws:userid":"AROA0000000000000001:*"}"#, true),
        (r#""StringEquals":{"aws:userid":"${aws:username}"}"#, true),
        (r#""ArnLike":{"aws:PrincipalArn":"arn:aws:iam::111111111111:role/R"}"#, false),
        (r#""ArnLike":{"aws:PrincipalArn":"arn:aws:iam::111111111111:role/*"}"#, true),
        (r#""StringEquals":{"aws:SourceVpc":"vpc-1"}"#, false),
        (r#""StringLike":{"aws:SourceVpc":"vpc-*"}"#, true),
        (r#""StringEquals":{"aws:Referer":"https://example.com/"}"#, true),
        (
            r#""Bool":{"aws:SecureTransport":"true"},"StringEquals":{"aws:SourceAccount":"111111111111"}"#,
            false,
        ),
    ] {
        assert_eq!(with("\"*\"", condition).is_public(), is_public, "{condition}");
    }
}

// access 33
#[test]
fn actions_that_nobody_offers_are_told() {
    let text = r#"{"Statement":{"Effect":"Allow","Action":["s3:GetObject","s3:GetObjekt","ec2:*","s3:Get*"],"Resource":"*"}}"#;
    let policy = Policy::parse(text, PolicyKind::Managed).expect(text);
    assert_eq!(policy.unknown_actions().collect::<Vec<_>>(), ["s3:GetObjekt", "ec2:*"]);
}
