//! An account with an identity provider and a role, for the targets that read tokens.

use crate::leaves::{leaves, texts};
use esker_access::{Account, AccountId, Circumstances, Principal};
use esker_iam::{
    Answer, ApiError, Call, CallContext, Caller, Directory, Entropy, IdentityKey, Session, SessionError,
};
use esker_s3::encoding::encode;
use esker_types::{FormatLevel, Timestamp};
use sha2::{Digest as _, Sha512};
use std::sync::LazyLock;

/// When every call is made, in seconds since 1970.
pub const NOW_SECONDS: u64 = 1_780_000_000;
/// The identity provider.
pub const ISSUER: &str = "https://id.test";
/// Its only client.
pub const CLIENT: &str = "esker";
/// The role, which trusts the provider.
pub const ROLE: &str = "arn:aws:iam::111111111111:role/reader";

const TRUST: &str = r#"{"Version":"2012-10-17","Statement":[
    {"Effect":"Allow","Principal":{"Federated":"arn:aws:iam::111111111111:oidc-provider/id.test"},
     "Action":["sts:AssumeRoleWithWebIdentity","sts:TagSession","sts:SetSourceIdentity"]}]}"#;

/// The identities. No call changes them.
pub static DIRECTORY: LazyLock<Directory> = LazyLock::new(|| {
    let account = Account::new(AccountId::parse("111111111111").expect("12 digits"), "root");
    let mut directory = Directory::new(account);
    for call in [
        call("CreateOpenIDConnectProvider", &[("Url", ISSUER), ("ClientIDList.member.1", CLIENT)]),
        call("CreateRole", &[("RoleName", "reader"), ("AssumeRolePolicyDocument", TRUST)]),
    ] {
        let root = Caller::root(directory.first_account().clone());
        let changes = answer_in(&directory, &root, &call).expect("a valid call").changes;
        directory.apply(directory.version() + 1, changes).expect("its changes fit");
    }
    directory
});

/// A call of IAM or STS.
pub fn call(action: &str, parameters: &[(&str, &str)]) -> Call {
    let parameters = parameters.iter().map(|(name, value)| format!("&{name}={}", encode(value)));
    Call::parse(format!("Action={action}{}", parameters.collect::<String>()).as_bytes())
        .expect("a known call")
}

/// Answers a call that nobody signed.
///
/// # Errors
/// It is refused.
pub fn answer_anonymous(call: &Call) -> Result<TemporaryKey, ApiError> {
    answer_in(&DIRECTORY, &Caller::new(Principal::Anonymous), call).map(|answer| TemporaryKey::of(&answer))
}

/// A temporary key of the account's root.
pub fn root_session(seconds: u32) -> TemporaryKey {
    let root = Caller::root(DIRECTORY.first_account().clone());
    let call = call("GetSessionToken", &[("DurationSeconds", &seconds.to_string())]);
    TemporaryKey::of(&answer_in(&DIRECTORY, &root, &call).expect("root may have one"))
}

pub(crate) fn answer_in(directory: &Directory, caller: &Caller, call: &Call) -> Result<Answer, ApiError> {
    let request = Circumstances {
        principal: &caller.principal,
        resource_account: directory.first_account().id,
        region: "us-east-1",
        time: Timestamp::from_millis(NOW_SECONDS * 1000),
        source_ip: [203, 0, 113, 9].into(),
        is_secure: true,
        tls_version: None,
        signature: None,
        temporary_key: None,
        user_agent: None,
        referer: None,
    };
    // Different calls get different ids and salts, and the same input the same run.
    let entropy = Entropy(Sha512::digest(format!("{} {call:?}", directory.version())).into());
    let context = CallContext {
        directory,
        level: FormatLevel::NEWEST,
        caller,
        key: &key(),
        request: &request,
        request_id: "1",
        entropy: &entropy,
    };
    esker_iam::answer(call, &context)
}

fn key() -> IdentityKey {
    IdentityKey::new([7; 32])
}

/// Opens a session token so many seconds after it was issued.
///
/// # Errors
/// It does not count.
pub fn open(access_key: &str, token: &str, age_seconds: u64) -> Result<Session, SessionError> {
    let now = Timestamp::from_millis((NOW_SECONDS + age_seconds) * 1000);
    esker_iam::session(&DIRECTORY, &key(), access_key, token, now)
}

/// A reply of STS, as a client reads it.
#[derive(Debug)]
pub struct TemporaryKey(Vec<(String, String)>);

impl TemporaryKey {
    fn of(answer: &Answer) -> TemporaryKey {
        assert!(answer.changes.is_empty(), "a temporary key needs no row");
        TemporaryKey(leaves(&answer.document))
    }

    /// The text of an element that the reply has exactly once.
    pub fn get(&self, name: &str) -> &str {
        match texts(&self.0, name)[..] {
            [text] => text,
            _ => panic!("not one {name} in {self:?}"),
        }
    }
}
