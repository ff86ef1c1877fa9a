//! What conditions and variables can know of a request.
//!
//! Keys are typed, and what the server knows comes first and can't be replaced. So no header, form field or claim of a token
//! ever passes for a fact.

use crate::account::AccountId;
use crate::condition::{Key, KeyName};
use crate::principal::Principal;
use esker_types::Timestamp;
use std::borrow::Cow;
use std::net::IpAddr;
use std::ops::Deref;
use std::sync::OnceLock;
use time::OffsetDateTime;
use time::format_description::well_known::Rfc3339;

/// The values of condition keys.
#[derive(Clone, Debug, Default)]
pub struct Context {
    /// Several entries of one key are a list.
    entries: Vec<(Key, Value)>,
}

/// A request has two dozen values and a policy asks for few, so most become text only then.
#[derive(Clone, Debug)]
enum Value {
    Text(Cow<'static, str>),
    Lazy(Fact, OnceLock<String>),
}

#[derive(Clone, Copy, Debug)]
enum Fact {
    Date(Timestamp),
    Number(u64),
    Address(IpAddr),
    Account(AccountId),
}

impl Value {
    fn as_str(&self) -> &str {
        match self {
            Value::Text(text) => text,
            Value::Lazy(fact, text) => text.get_or_init(|| match fact {
                Fact::Date(time) => date(*time),
                Fact::Number(number) => number.to_string(),
                Fact::Address(address) => address.to_canonical().to_string(),
                Fact::Account(account) => account.to_string(),
            }),
        }
    }
}

/// What the server knows of every request, whatever it asks for.
#[derive(Clone, Debug)]
pub struct Circumstances<'a> {
    /// Who sent it.
    pub principal: &'a Principal,
    /// The account that owns what it is about.
    pub resource_account: AccountId,
    /// The region that it was sent to.
    pub region: &'a str,
    /// When it arrived.
    pub time: Timestamp,
    /// Where it came from: the peer's address, or what a trusted proxy says.
    pub source_ip: IpAddr,
    /// Whether it came by TLS, to us or to a trusted proxy.
    pub is_secure: bool,
    /// The version of TLS, such as `1.3`, if that was our own.
    pub tls_version: Option<&'a str>,
    /// How it was signed.
    pub signature: Option<Signature<'a>>,
    /// What is known of the access key, if it is a temporary one.
    pub temporary_key: Option<TemporaryKey>,
    /// The header `User-Agent`.
    pub user_agent: Option<&'a str>,
    /// The header `Referer`.
    pub referer: Option<&'a str>,
}

/// How a request was signed.
#[derive(Clone, Copy, Debug)]
pub struct Signature<'a> {
    /// By which rules.
    pub version: SignatureVersion,
    /// Where the signature is.
    pub auth_type: AuthType,
    /// How long ago it was made, in milliseconds.
    pub age_millis: u64,
    /// The header `x-amz-content-sha256`.
    pub content_sha256: Option<&'a str>,
}

/// The rules of signing.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SignatureVersion {
    /// Signature Version 2.
    V2,
    /// Signature Version 4.
    V4,
}

/// Where a signature is.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AuthType {
    /// In the header `Authorization`.
    Header,
    /// In the query: a presigned URL.
    Query,
    /// In the fields of a form.
    Form,
}

/// What is known of a temporary access key.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TemporaryKey {
    /// When it was issued.
    pub issued: Timestamp,
    /// Whether a code of an MFA device was given for it.
    pub with_mfa: bool,
}

impl Context {
    /// What the server knows of every request.
    pub fn new(of: &Circumstances<'_>) -> Context {
        let mut context = Context { entries: Vec::with_capacity(32) }
            .fact(KeyName::CurrentTime, Fact::Date(of.time))
            .fact(KeyName::EpochTime, Fact::Number(of.time.seconds()))
            .word(KeyName::SecureTransport, if of.is_secure { "true" } else { "false" })
            .fact(KeyName::SourceIp, Fact::Address(of.source_ip))
            // Denials that are written for AWS often spare its services, and would never apply without keys like this.
            .word(KeyName::ViaAwsService, "false")
            .with(KeyName::RequestedRegion, of.region)
            .fact(KeyName::ResourceAccount, Fact::Account(of.resource_account))
            .fact(KeyName::S3ResourceAccount, Fact::Account(of.resource_account))
            .with(KeyName::UserId, of.principal.user_id())
            .with_some(KeyName::PrincipalArn, of.principal.lasting_arn())
            .with_some(KeyName::TlsVersion, of.tls_version)
            .with_some(KeyName::UserAgent, of.user_agent)
            .with_some(KeyName::Referer, of.referer);
        context = match of.principal.account() {
            Some(account) => context
                .fact(KeyName::PrincipalAccount, Fact::Account(account.id))
                .word(KeyName::PrincipalIsAwsService, "false"),
            None => context.word(KeyName::PrincipalAccount, "anonymous"),
        };
        context = match of.principal {
            Principal::Root(_) => context.word(KeyName::PrincipalType, "Account"),
            Principal::User(user) => {
                context.word(KeyName::PrincipalType, "User").with(KeyName::UserName, &*user.arn.name)
            }
            Principal::Session(session) => context
                .word(KeyName::PrincipalType, "AssumedRole")
                .with_claims(&session.claims)
                .with_some(KeyName::FederatedProvider, session.provider.as_deref())
                .with_some(KeyName::SourceIdentity, session.source_identity.as_deref()),
            Principal::Anonymous => context.word(KeyName::PrincipalType, "Anonymous"),
        };
        for (key, value) in of.principal.tags() {
            context = context.with(Key::tag(KeyName::PrincipalTag, key), &**value);
        }
        if let Some(signature) = &of.signature {
            context = context.signed(signature);
        }
        if let Some(key) = &of.temporary_key {
            context = context
                .fact(KeyName::TokenIssueTime, Fact::Date(key.issued))
                .with(KeyName::MultiFactorAuthPresent, key.with_mfa.to_string());
        }
        context
    }

    fn signed(self, signature: &Signature<'_>) -> Context {
        let version = match signature.version {
            SignatureVersion::V2 => "AWS",
            SignatureVersion::V4 => "AWS4-HMAC-SHA256",
        };
        let auth_type = match signature.auth_type {
            AuthType::Header => "REST-HEADER",
            AuthType::Query => "REST-QUERY-STRING",
            AuthType::Form => "POST",
        };
        self.word(KeyName::SignatureVersion, version)
            .word(KeyName::AuthType, auth_type)
            .fact(KeyName::SignatureAge, Fact::Number(signature.age_millis))
            .with_some(KeyName::ContentSha256, signature.content_sha256)
    }

    fn word(mut self, key: KeyName, word: &'static str) -> Context {
        self.entries.push((key.into(), Value::Text(Cow::Borrowed(word))));
        self
    }

    fn fact(mut self, key: KeyName, fact: Fact) -> Context {
        self.entries.push((key.into(), Value::Lazy(fact, OnceLock::new())));
        self
    }

    /// The same and a value more, which an operation asks for. The first value of a key counts, unless the key has a list.
    #[must_use]
    pub fn with(mut self, key: impl Into<Key>, value: impl Into<String>) -> Context {
        self.entries.push((key.into(), Value::Text(Cow::Owned(value.into()))));
        self
    }

    /// The same, and the value if there is one. An empty text is one.
    #[must_use]
    pub fn with_some(self, key: impl Into<Key>, value: Option<impl Into<String>>) -> Context {
        match value {
            Some(value) => self.with(key, value),
            None => self,
        }
    }

    /// The same, and the claims of an identity provider. Whatever they are called, they stay foreign keys.
    #[must_use]
    pub fn with_claims(self, claims: &[(String, String)]) -> Context {
        claims.iter().fold(self, |context, (key, value)| context.with(Key::tag(KeyName::Foreign, key), value))
    }

    /// The same, and whatever `other` knows besides. For simulations, where the first value may be made up.
    #[must_use]
    pub fn or(mut self, other: Context) -> Context {
        self.entries.extend(other.entries);
        self
    }

    fn values<'a>(&'a self, key: &'a Key) -> impl Iterator<Item = &'a str> {
        let count = if key.is_list() { usize::MAX } else { 1 };
        self.entries.iter().filter(|(own, _)| own.is(key)).map(|(_, value)| value.as_str()).take(count)
    }
}

fn date(time: Timestamp) -> String {
    let seconds = i64::try_from(time.seconds()).unwrap_or(i64::MAX);
    let time = OffsetDateTime::from_unix_timestamp(seconds).unwrap_or(OffsetDateTime::UNIX_EPOCH);
    time.format(&Rfc3339).unwrap_or_default()
}

/// What conditions of one decision look values up in.
#[derive(Clone, Copy)]
pub(crate) struct Keys<'a> {
    pub(crate) context: Option<&'a dyn Deref<Target = Context>>,
    /// `esker:RemovesVersion`, which may differ between two decisions on one request.
    pub(crate) removes_version: Option<bool>,
}

impl Keys<'static> {
    /// A request of which nothing is known.
    pub(crate) const NONE: Keys<'static> = Keys { context: None, removes_version: None };
}

impl Keys<'_> {
    pub(crate) fn values<'k>(&'k self, key: &'k Key) -> impl Iterator<Item = &'k str> {
        let is_removal = key.name() == KeyName::RemovesVersion;
        let removal = self.removes_version.filter(|_| is_removal);
        let context = self.context.filter(|_| !is_removal).map(|context| &**context);
        let removal = removal.map(|removes| if removes { "true" } else { "false" });
        removal.into_iter().chain(context.into_iter().flat_map(|context| context.values(key)))
    }

    /// The only value of a key.
    pub(crate) fn value<'k>(&'k self, key: &'k Key) -> Option<&'k str> {
        self.values(key).next().filter(|_| !key.is_list())
    }
}
