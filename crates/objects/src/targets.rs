//! Reads and changes the targets of notifications (changes 11). The caller has authorized that.

use crate::handle::Objects;
use crate::refusal::s3_error;
use bytes::Bytes;
use esker_access::{AccountId, QueuePolicy};
use esker_index::command::{ChangeTarget, TargetChange};
use esker_index::query::{GetTarget, ListTargets};
use esker_index::records::{ExternalTarget, TargetOptions, TargetRecord};
use esker_s3::{ErrorCode, S3Error};
use esker_types::{FormatLevel, GroupId};

/// What the index calls an account's target.
pub fn target_id(account: AccountId, name: &str) -> String {
    format!("{account}:{name}")
}

impl Objects {
    /// A target, of either kind.
    ///
    /// # Errors
    /// `NotImplemented` below format level 5.
    pub async fn target(&self, id: &str) -> Result<Option<TargetRecord>, S3Error> {
        self.metadata.needs_level(GroupId::DIRECTORY, FormatLevel::Five)?;
        self.metadata.ask(GroupId::DIRECTORY, GetTarget { target: id.to_owned() }).await
    }

    /// All targets whose ids begin with this, in order.
    ///
    /// # Errors
    /// `NotImplemented` below format level 5.
    pub async fn targets(&self, prefix: &str) -> Result<Vec<(String, TargetRecord)>, S3Error> {
        self.metadata.needs_level(GroupId::DIRECTORY, FormatLevel::Five)?;
        let mut all: Vec<(String, TargetRecord)> = Vec::new();
        loop {
            let after = all.last().map(|(id, _)| id.clone()).unwrap_or_default();
            let page = self
                .metadata
                .ask(GroupId::DIRECTORY, ListTargets { prefix: prefix.to_owned(), after })
                .await?;
            let is_last = page.len() < ListTargets::PAGE_MAX;
            all.extend(page);
            if is_last {
                return Ok(all);
            }
        }
    }

    /// Adds, changes or removes a target.
    ///
    /// # Errors
    /// The refusals of [`ChangeTarget`]; `NotImplemented` below format level 5.
    pub async fn change_target(&self, id: &str, change: TargetChange) -> Result<(), S3Error> {
        self.change_target_with(id, change, TargetOptions::default()).await
    }

    /// The same, and sets these options.
    ///
    /// # Errors
    /// Also `NotImplemented` for any option below format level 6.
    pub async fn change_target_with(
        &self,
        id: &str,
        change: TargetChange,
        options: TargetOptions,
    ) -> Result<(), S3Error> {
        let level = if options.is_empty() { FormatLevel::Five } else { FormatLevel::Six };
        self.metadata.needs_level(GroupId::DIRECTORY, level)?;
        let command = ChangeTarget { target: id.to_owned(), change, options }.into();
        self.metadata.propose(GroupId::DIRECTORY, command, None).await.map(drop).map_err(s3_error)
    }

    /// Why a queue's policy keeps a bucket of its account from sending to it, if it does.
    pub fn queue_refusal(&self, id: &str, target: &TargetRecord, bucket: &str) -> Option<String> {
        let (policy, region) = (QueuePolicy::parse(target.policy()?), &self.settings.region);
        let (account, name) = id.split_once(':').unwrap_or_default();
        let admits = policy.is_ok_and(|policy| policy.admits(region, account, name, bucket));
        (!admits).then(|| {
            format!(
                "The queue's policy must allow the service s3.amazonaws.com sqs:SendMessage on arn:aws:sqs:{region}:{id} \
                 from arn:aws:s3:::{bucket}."
            )
        })
    }

    /// An external target as its row holds it.
    ///
    /// # Errors
    /// `InvalidArgument` if it is too large.
    pub fn seal_target(
        &self,
        url: String,
        secret: Option<&str>,
        ca: Option<String>,
    ) -> Result<ExternalTarget, S3Error> {
        let seal = |secret: &str| {
            let mut salt = [0; 16];
            self.random.fill(&mut salt);
            let sealed = self.identities.key()?.seal_target_secret(&url, salt, secret.as_bytes());
            sealed.map(Bytes::from).ok_or_else(|| S3Error::from(ErrorCode::InternalError))
        };
        let secret = secret.map(seal).transpose()?;
        let message = "A target's URL may have 2 KiB, its secret 4,000 bytes, and its CA file 32 KiB.";
        Some(ExternalTarget { url, secret, ca })
            .filter(ExternalTarget::is_bounded)
            .ok_or_else(|| S3Error::message(ErrorCode::InvalidArgument, message))
    }

    /// The secret that [`Objects::seal_target`] sealed.
    ///
    /// # Errors
    /// `InternalError` if the identity key was replaced since.
    pub fn target_secret(&self, target: &ExternalTarget) -> Result<Option<String>, S3Error> {
        let Some(sealed) = &target.secret else { return Ok(None) };
        let opened = self.identities.key()?.open_target_secret(&target.url, sealed);
        let message =
            "The target's secret can't be unsealed. Set it again with `esker target add --replace`.";
        let secret = opened.and_then(|secret| String::from_utf8(secret).ok());
        secret.map(Some).ok_or_else(|| S3Error::message(ErrorCode::InternalError, message))
    }
}
