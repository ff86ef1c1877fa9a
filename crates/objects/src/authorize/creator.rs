//! Deciding as the creator of a job, long after the request that created it.
//!
//! A job stores who signed that request and how it arrived, but no permissions. Each piece of its work is decided like a new
//! request from the same place, by the policies of that moment.

use super::existing::Seen;
use super::{Actor, Allowed, Identity, Knowledge, Scheme, Sender, SignedBy, TlsVersion};
use crate::handle::Objects;
use bytes::Bytes;
use esker_access::{AuthType, Operation as Row, SignatureVersion, Surface};
use esker_iam::{Caller, Signer};
use esker_s3::request::Request;
use esker_s3::{ErrorCode, S3Error};
use http::request::Parts;
use http::{HeaderMap, HeaderValue};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::Arc;

/// The headers that conditions can ask for whatever the operation is.
const HEADERS: [&str; 3] = ["referer", "user-agent", "x-amz-content-sha256"];
const FORMAT: u8 = 1;

/// Who created a job. Holds no secret.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Creator {
    version: u8,
    /// The ARN, for people to read.
    pub arn: String,
    /// What `aws:userid` says, which a later namesake does not share.
    pub user_id: String,
    signer: Signer,
    /// Where the request came from.
    pub source_ip: IpAddr,
    is_secure: bool,
    tls_version: Option<String>,
    is_signature_v2: bool,
    is_presigned: bool,
    headers: BTreeMap<String, String>,
}

/// A job's creator with the policies of this moment. Make a new one for each batch of work.
pub struct Delegate<'a> {
    objects: &'a Objects,
    creator: &'a Creator,
    caller: Arc<Caller>,
    head: Parts,
}

impl Allowed<'_> {
    /// Decides whether the sender may pause, resume or cancel a job of the request's bucket. Returns whether it is their own.
    ///
    /// # Errors
    /// `AccessDenied`.
    pub fn may_steer(&self, creator: &Creator) -> Result<bool, S3Error> {
        let is_creator = creator.user_id == self.principal().author_id();
        if !is_creator {
            self.may_on_bucket(Row::ControlBucketJob)?;
        }
        Ok(is_creator)
    }

    /// See [`Sender::creator`].
    pub fn creator(&self) -> Result<Creator, S3Error> {
        self.sender.creator()
    }
}

impl Sender<'_> {
    /// The sender, as the creator of a job.
    ///
    /// # Errors
    /// `AccessDenied` if nobody signed.
    pub fn creator(&self) -> Result<Creator, S3Error> {
        let Sender { caller, head, source_ip, is_secure, signature, .. } = self;
        let (Some(signer), Some(signature)) = (Signer::of(caller), signature) else {
            return Err(S3Error::message(ErrorCode::AccessDenied, "Anonymous users can't create jobs."));
        };
        let header = |name: &str| {
            Some((name.to_owned(), String::from_utf8_lossy(head.headers.get(name)?.as_bytes()).into_owned()))
        };
        Ok(Creator {
            version: FORMAT,
            arn: caller.principal.arn().unwrap_or_default(),
            user_id: caller.principal.author_id(),
            signer,
            source_ip: *source_ip,
            is_secure: *is_secure,
            tls_version: head.extensions.get::<TlsVersion>().map(|version| version.0.to_owned()),
            is_signature_v2: signature.version == SignatureVersion::V2,
            is_presigned: signature.auth_type == AuthType::Query,
            headers: HEADERS.into_iter().filter_map(header).collect(),
        })
    }
}

impl Creator {
    /// The bytes that a job's row holds: JSON, like the rows of identities.
    pub fn encode(&self) -> Bytes {
        // Texts, numbers and maps with texts as keys always serialise.
        serde_json::to_vec(self).unwrap_or_default().into()
    }

    /// The user or role whose limits a job counts against. The sessions of a role count together, since each chooses its own
    /// name.
    pub fn owner(&self) -> &str {
        self.user_id.split(':').next().unwrap_or_default()
    }

    /// The bytes for an undo job from level 5 on: first a line with its owner.
    pub fn encode_with_owner(&self) -> Bytes {
        [self.owner().as_bytes(), b"\n", &self.encode()].concat().into()
    }

    /// The id of the creator's account.
    pub fn account(&self) -> Option<&str> {
        self.arn.split(':').nth(4)
    }

    /// Reads what [`Creator::encode`] or [`Creator::encode_with_owner`] wrote.
    ///
    /// # Errors
    /// `InternalError`.
    pub fn decode(bytes: &[u8]) -> Result<Creator, S3Error> {
        let json = bytes.rsplit(|byte| *byte == b'\n').next().unwrap_or_default();
        let creator = serde_json::from_slice::<Creator>(json).ok().filter(|read| read.version == FORMAT);
        creator.ok_or_else(|| S3Error::message(ErrorCode::InternalError, "The job's creator can't be read."))
    }

    /// Looks up what the creator may do now.
    ///
    /// # Errors
    /// `AccessDenied` if the key, user or role no longer counts; `ServiceUnavailable` if this node can't tell.
    pub async fn delegate<'a>(&'a self, objects: &'a Objects) -> Result<Delegate<'a>, S3Error> {
        let directory = objects.identities.refreshed().await?;
        let now = objects.access_time(objects.clock.local_now());
        let mut caller = self.signer.caller(&directory, now);
        // The key may be newer than what this node knows.
        if caller.is_none() && objects.identities.has_changed_since(directory.version()).await? {
            caller = self.signer.caller(&objects.identities.latest(), now);
        }
        let caller = caller.ok_or_else(|| {
            let why = match self.signer.is_suspended(&objects.identities.latest(), now) {
                true => format!("{}, who created the job, is suspended: see `esker ldap status`.", self.arn),
                false => {
                    format!("The access key with which {} created the job is no longer valid.", self.arn)
                }
            };
            S3Error::message(ErrorCode::AccessDenied, why)
        })?;
        let (mut head, ()) = http::Request::new(()).into_parts();
        for name in HEADERS {
            if let Some(value) =
                self.headers.get(name).and_then(|text| HeaderValue::from_bytes(text.as_bytes()).ok())
            {
                head.headers.insert(name, value);
            }
        }
        if let Some(version) =
            ["1.2", "1.3"].into_iter().find(|known| self.tls_version.as_deref() == Some(known))
        {
            head.extensions.insert(TlsVersion(version));
        }
        Ok(Delegate { objects, creator: self, caller, head })
    }
}

impl Delegate<'_> {
    /// The creator as the sender of a local request, to which it adds the headers and TLS version that conditions can ask for.
    pub fn actor(&self, label: String, request: &mut http::Request<Bytes>) -> Actor {
        request.extensions_mut().extend(self.head.extensions.clone());
        request.headers_mut().extend(self.head.headers.clone());
        Actor {
            identity: Identity::Caller { caller: Arc::clone(&self.caller), label },
            address: self.creator.source_ip,
            scheme: if self.creator.is_secure { Scheme::Https } else { Scheme::Http },
        }
    }

    /// Decides about a request as if the creator sent it now, with these headers.
    ///
    /// # Errors
    /// As [`Sender::authorize`].
    pub async fn authorize(&self, request: &Request, headers: &HeaderMap) -> Result<Allowed<'_>, S3Error> {
        self.sender().authorize(request, headers).await
    }

    /// The creator as the sender of a request now.
    pub fn sender(&self) -> Sender<'_> {
        let (creator, now) = (self.creator, self.objects.clock.local_now());
        let signature = SignedBy {
            version: if creator.is_signature_v2 { SignatureVersion::V2 } else { SignatureVersion::V4 },
            auth_type: if creator.is_presigned { AuthType::Query } else { AuthType::Header },
            time: Some(now),
        };
        Sender {
            objects: self.objects,
            caller: Arc::clone(&self.caller),
            head: &self.head,
            arrived_at: now,
            decided_at: now,
            access_time: self.objects.access_time(now),
            source_ip: creator.source_ip,
            is_secure: creator.is_secure,
            signature: Some(signature),
            surface: Surface::Tool,
            knowledge: Knowledge::Current,
            request_id: None,
            has_begun_upload: false,
            seen: Seen::default(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Golden texts of format level 4.
    #[test]
    fn stored_creators_stay_readable() {
        let session = r#"{"session":{"version":1,"secret":"","issued":1,"expires":2,"with_mfa":true,"whose":{"root":"111122223333"}}}"#;
        for signer in [r#"{"root":"111122223333"}"#, r#"{"key":"AKIAEXAMPLE"}"#, session] {
            let stored = format!(
                r#"{{"version":1,"arn":"a","user_id":"u","signer":{signer},"source_ip":"192.0.2.1","is_secure":true,"tls_version":"1.3","is_signature_v2":false,"is_presigned":false,"headers":{{"referer":"r"}}}}"#
            );
            assert_eq!(Creator::decode(stored.as_bytes()).expect("a creator").encode(), stored);
            let owned = format!("u\n{stored}");
            assert_eq!(Creator::decode(owned.as_bytes()).expect("one of level 5").encode_with_owner(), owned);
            assert!(Creator::decode(stored.replacen(":1,", ":2,", 1).as_bytes()).is_err());
        }
    }
}
