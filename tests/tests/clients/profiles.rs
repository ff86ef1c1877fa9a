//! One table of profiles and variables, run against both `esker` and `aws`: whose keys sign?
//!
//! Each principal is the root, or a role, of an account with one bucket named after it, so a list of buckets gives the answer.

use e2e::program::{AwsCli, Finished, esker_aws, run, venv_program};
use e2e::server::{Server, esker};
use std::process::Command;

/// Variables and flags, and the account that signs. `None`: both refuse.
const CASES: [(&str, &str, Option<&str>); 15] = [
    ("", "", Some("usual")),
    ("EXPORTED", "", Some("exported")),
    ("AWS_PROFILE=staging", "", Some("staging")),
    ("AWS_PROFILE=staging EXPORTED", "", Some("exported")),
    ("EXPORTED", "--profile staging", Some("staging")),
    ("EXPORTED", "--profile default", Some("usual")),
    ("AWS_PROFILE=nosuch", "--profile staging", Some("staging")),
    ("EXPORTED", "--profile program", Some("program")),
    ("EXPORTED", "--profile role", Some("assumed")),
    ("AWS_ENDPOINT_URL_S3=STORE", "", Some("usual")),
    ("EXPORTED", "--profile nosuch", None),
    ("AWS_PROFILE=nosuch EXPORTED", "", None),
    ("EXPORTED", "--profile keyless", None),
    ("EXPORTED", "--profile broken", None),
    ("AWS_ACCESS_KEY_ID=half", "", None),
];
const ACCOUNTS: [&str; 5] = ["usual", "exported", "staging", "program", "assumed"];

/// Makes an account with a bucket of its name, and returns its keys.
fn account(server: &Server, shell: &AwsCli<'_>, name: &str) -> [String; 2] {
    let told = esker_aws(server, &["account", "add", name]).success();
    let printed =
        |name| told.split_whitespace().find_map(|word| word.strip_prefix(name)).expect(name).to_owned();
    let keys = ["AWS_ACCESS_KEY_ID=", "AWS_SECRET_ACCESS_KEY="].map(printed);
    aws_as(shell, &keys, &["s3", "mb", &format!("s3://{name}")]);
    keys
}

fn aws_as(shell: &AwsCli<'_>, [key, secret]: &[String; 2], args: &[&str]) -> String {
    let mut aws = Command::new(venv_program("aws"));
    aws.args(args).args(["--output", "text"]);
    shell
        .other(aws, &[("AWS_ACCESS_KEY_ID", key), ("AWS_SECRET_ACCESS_KEY", secret)])
        .success()
        .trim()
        .to_owned()
}

/// Writes `~/.aws`, and returns the variables that export keys.
fn configure(server: &Server, shell: &AwsCli<'_>) -> String {
    let [usual, exported, staging, program, assumed] = ACCOUNTS.map(|name| account(server, shell, name));
    let source = aws_as(shell, &staging, &["sts", "get-caller-identity", "--query", "Account"]);
    let trust = format!(
        r#"{{"Version":"2012-10-17","Statement":{{"Effect":"Allow","Action":"sts:AssumeRole","Principal":{{"AWS":"{source}"}}}}}}"#
    );
    let create = ["iam", "create-role", "--role-name", "guest", "--query", "Role.Arn"];
    let role = aws_as(shell, &assumed, &[&create[..], &["--assume-role-policy-document", &trust]].concat());
    let attach = ["iam", "attach-role-policy", "--role-name", "guest", "--policy-arn"];
    aws_as(shell, &assumed, &[&attach[..], &["arn:aws:iam::aws:policy/admin"]].concat());

    let stored =
        |[key, secret]: &[String; 2]| format!("aws_access_key_id={key}\naws_secret_access_key={secret}\n");
    shell.write(
        ".aws/credentials",
        format!("[default]\n{}[staging]\n{}", stored(&usual), stored(&staging)).as_bytes(),
    );
    let [key, secret] = program;
    shell.write(
        "the keys",
        format!(r#"{{"Version":1,"AccessKeyId":"{key}","SecretAccessKey":"{secret}"}}"#).as_bytes(),
    );
    let config = format!(
        "[profile program]\ncredential_process = cat \"the keys\"\n[profile broken]\ncredential_process = false\n\
         [profile role]\nrole_arn = {role}\nsource_profile = staging\n[profile keyless]\noutput = json\n"
    );
    shell.write(".aws/config", config.as_bytes());
    format!("AWS_ACCESS_KEY_ID={} AWS_SECRET_ACCESS_KEY={}", exported[0], exported[1])
}

fn signer(finished: &Finished) -> Option<&'static str> {
    let listed = ACCOUNTS.into_iter().find(|name| finished.stdout.contains(name));
    assert_eq!(listed.is_some(), finished.code == Some(0), "{finished:?}");
    listed
}

#[test]
fn esker_and_aws_choose_the_same_keys() {
    let server = Server::start();
    let shell = AwsCli::new(&server);
    let exported = configure(&server, &shell);
    // It is the test's own, and answers no S3.
    for (variables, flags, expected) in CASES {
        let line = format!("AWS_ENDPOINT_URL=STORE {variables}");
        let line = line.replace("STORE", &server.endpoint()).replace("EXPORTED", &exported);
        let programs = [(esker(), "usage"), (Command::new(venv_program("aws")), "s3 ls")];
        for (mut program, command) in programs {
            program
                .args(command.split(' '))
                .args(flags.split_whitespace())
                .current_dir(shell.dir())
                .env_clear();
            program.env("HOME", shell.dir()).env("PATH", std::env::var_os("PATH").unwrap_or_default());
            program.envs([("AWS_EC2_METADATA_DISABLED", "true"), ("AWS_DEFAULT_REGION", "us-east-1")]);
            let finished = run(program.envs(line.split(' ').filter_map(|word| word.split_once('='))));
            assert_eq!(signer(&finished), expected, "{variables} {command} {flags}: {finished:?}");
        }
    }
}
