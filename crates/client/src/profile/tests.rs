//! Which store and which keys a command line means. Nothing is sent.

use super::*;

const CONFIG: &str = "\
[profile staging]
endpoint_url = http://staging
region = eu
s3 =
  region = nowhere
[profile keyless]
endpoint_url = http://keyless
[profile served]
endpoint_url = http://general
services = own
credential_process = vault keys
[profile served-pod]
services = own
role_arn = R
web_identity_token_file = /token
[services own]
s3 =
  endpoint_url = http://s3
[profile role]
role_arn = R
source_profile = served
[profile itself]
role_arn = R
source_profile = itself
aws_access_key_id = O
aws_secret_access_key = o
[profile loop]
role_arn = R
source_profile = loop
[profile pod]
role_arn = R
web_identity_token_file = /token
[profile machine]
role_arn = R
credential_source = Ec2InstanceMetadata
";

const CREDENTIALS: &str = "\
[staging]
# aws_access_key_id = X
AWS_ACCESS_KEY_ID=S
aws_secret_access_key=s=/+
[indented]
  aws_access_key_id = I
  aws_secret_access_key: i
  aws_session_token = it
[half]
aws_access_key_id = H
";

const DEFAULT: &str = "[default]\naws_access_key_id = D\naws_secret_access_key = d\n";
const EXPORTED: &str = "AWS_ACCESS_KEY_ID=E AWS_SECRET_ACCESS_KEY=e AWS_SESSION_TOKEN=et \
                        AWS_ENDPOINT_URL=http://exported AWS_DEFAULT_REGION=ap";
const TOKEN: &str = "AWS_ROLE_ARN=W AWS_WEB_IDENTITY_TOKEN_FILE=/injected";

/// What a line of `name=value` resolves to. Names in lower case are flags. The node's root keys are set, unless `root=no`.
fn found(line: &str, default: &str) -> String {
    let line = line.replace("EXPORTED", EXPORTED).replace("INJECTED", TOKEN);
    let value = |name: &str| {
        line.split_whitespace().find_map(|word| Some(word.strip_prefix(name)?.strip_prefix('=')?.to_owned()))
    };
    let flags = Overrides {
        endpoint_url: value("endpoint"),
        profile: value("profile"),
        region: value("region"),
        access_key: value("key"),
        secret_key: value("secret"),
        root_access_key: value("root").is_none().then(|| "ROOT".to_owned()),
        root_secret_key: Some("root".to_owned()),
        ..Overrides::default()
    };
    let files = [CONFIG.to_owned(), format!("{CREDENTIALS}{default}")];
    let resolver = Resolver { flags: &flags, profile_flag: "--profile", files, environment: &value };
    let (endpoint, sts, source) = match resolver.find(Some(LOCAL)) {
        Ok(found) => found,
        Err(error) => return error.to_string(),
    };
    let source = match &source {
        Source::Fixed(Keys { access_key, secret_key, session_token }) => {
            format!("{access_key} {secret_key} {}", session_token.as_deref().unwrap_or("-"))
        }
        Source::Process(line) => format!("`{line}`"),
        Source::Role(role) => format!("{} by {:?} at {}", role.arn, role.token_file, role.sts.endpoint()),
    };
    format!("{source} {endpoint} {}", sts.region)
}

fn check(cases: &[(&str, &str, &str)]) {
    for (line, default, expected) in cases {
        let found = found(line, default);
        assert!(found.starts_with(expected), "{line}: {found}");
    }
}

#[test]
fn flags_rank_above_the_named_profile_then_variables_then_the_default_profile_then_root() {
    check(&[
        ("", "", "ROOT root - http://127.0.0.1:9000 us-east-1"),
        ("ESKER_REGION=own", "", "ROOT root - http://127.0.0.1:9000 own"),
        ("", DEFAULT, "D d - http://127.0.0.1:9000 us-east-1"),
        ("AWS_PROFILE= AWS_ACCESS_KEY_ID=", DEFAULT, "D d - http://127.0.0.1:9000 us-east-1"),
        ("EXPORTED ESKER_REGION=own", DEFAULT, "E e et http://exported ap"),
        ("AWS_REGION=sa AWS_DEFAULT_REGION=ap AWS_ENDPOINT_URL_S3=http://s3", DEFAULT, "D d - http://s3 sa"),
        ("EXPORTED AWS_ENDPOINT_URL_S3=http://s3", "", "the settings name two endpoints"),
        ("profile=staging AWS_ENDPOINT_URL_S3=http://s3", "", "S s=/+ - http://staging eu"),
        ("AWS_PROFILE=staging", DEFAULT, "S s=/+ - http://staging eu"),
        ("AWS_PROFILE=staging EXPORTED", "", "E e et http://exported ap"),
        ("AWS_PROFILE=keyless EXPORTED", "", "E e et http://exported ap"),
        ("profile=staging EXPORTED", "", "S s=/+ - http://staging eu"),
        ("profile=staging AWS_PROFILE=nosuch AWS_ACCESS_KEY_ID=E", "", "S s=/+ - http://staging eu"),
        ("profile=indented EXPORTED", "", "I i it http://exported ap"),
        ("profile=default EXPORTED", DEFAULT, "D d - http://exported ap"),
        ("profile=staging endpoint=http://flag region=us EXPORTED", "", "S s=/+ - http://flag us"),
        ("profile=staging key=F secret=f EXPORTED", "", "F f - http://staging eu"),
    ]);
}

#[test]
fn programs_roles_and_tokens_supply_keys() {
    check(&[
        ("profile=served", "", "the settings name two endpoints, http://s3 and http://general"),
        ("profile=served endpoint=http://s3", "", "`vault keys` http://s3"),
        ("profile=role EXPORTED", "", "R by None at http://exported "),
        ("profile=itself AWS_ENDPOINT_URL_STS=http://sts", "", "R by None at http://sts "),
        (
            "profile=served-pod EXPORTED AWS_ENDPOINT_URL_STS=http://sts",
            "",
            "R by Some(\"/token\") at http://s3 ",
        ),
        ("profile=pod INJECTED", "", "R by Some(\"/token\")"),
        ("INJECTED root=no", DEFAULT, "D d - "),
        ("INJECTED root=no", "", "W by Some(\"/injected\") at http://127.0.0.1:9000 "),
        ("INJECTED EXPORTED root=no", "", "E e et"),
        ("INJECTED", "", "ROOT root"),
    ]);
    let sts = |store| sts_of(&Endpoint::parse(store).unwrap(), "eu-west-1");
    assert_eq!(sts("https://s3.eu-west-1.amazonaws.com"), "https://sts.eu-west-1.amazonaws.com");
    assert_eq!(sts("https://notamazonaws.com"), "https://notamazonaws.com");
}

#[test]
fn an_unknown_or_incomplete_profile_never_falls_back_to_other_keys() {
    check(&[
        ("profile=nosuch", DEFAULT, "--profile names the profile \"nosuch\", which is in neither"),
        ("profile=nosuch EXPORTED", "", "--profile names the profile \"nosuch\""),
        ("AWS_PROFILE=nosuch EXPORTED", "", "AWS_PROFILE names the profile \"nosuch\""),
        ("profile=keyless EXPORTED", DEFAULT, "the profile \"keyless\" needs both"),
        ("AWS_PROFILE=keyless", DEFAULT, "the profile \"keyless\" needs both"),
        ("profile=half", "", "the profile \"half\" needs both"),
        ("profile=loop", "", "the profile \"loop\" is in a loop"),
        ("profile=machine", "", "the profile \"machine\" uses credential_source = Ec2InstanceMetadata"),
        ("", "[default]\naws_access_key_id = D", "the profile \"default\" needs both"),
        ("AWS_ACCESS_KEY_ID=E", DEFAULT, "AWS_ACCESS_KEY_ID is set, but AWS_SECRET_ACCESS_KEY is not"),
        ("root=no", "", NO_KEYS),
    ]);
}

#[test]
fn no_error_about_a_damaged_file_quotes_a_secret() {
    let text = "[default]\nrole_arn = R\nsource_profile = keys\naws_session_token = c4n4ry\n\
                endpoint_url = http://store\nAWS_Secret_Access_Key=c4n4ry\n\
                [profile keys]\naws_access_key_id = K\naws_secret_access_key = c4n4ry\naws_session_token: c4n4ry\n";
    let flags = Overrides::default();
    let error = |config: String| {
        let files = [config, String::new()];
        let resolver = Resolver { flags: &flags, profile_flag: "--profile", files, environment: &|_| None };
        resolver.find(Some(LOCAL)).err().map(|error| error.to_string())
    };
    assert_eq!(error(text.to_owned()), None);
    let process = "[default]\ncredential_process = keys aws_session_token=1";
    assert_eq!(error(process.to_owned()), None);
    for (joined, key) in [
        (text.replace("store\n", "store"), "endpoint_url"),
        (text.replace("K\n", "K"), "aws_access_key_id"),
        (process.replace("keys ", "'my keys'"), "credential_process"),
    ] {
        let message = error(joined).expect("an error");
        assert!(message.contains(&format!("on the line of {key:?}")), "{message}");
    }
    for at in 0..text.len() {
        // U+3000 is white space of several bytes.
        for damage in ["", "\n", " ", "\u{3000}", "[", "]", "=", "#", "\"", "\0"] {
            for rest in [&text[at..], &text[at + 1..], ""] {
                let message = error([&text[..at], damage, rest].concat()).unwrap_or_default();
                assert!(!message.contains("c4n4ry"), "{damage:?} at {at}: {message}");
            }
        }
    }
}
