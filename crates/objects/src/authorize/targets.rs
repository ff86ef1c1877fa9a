//! Who may use a target of notifications, and subscribe it to a bucket's events or objects (changes 7, 11, 28).

use super::operations::Removes;
use super::{Allowed, Need, Owner, Sender};
use crate::observer;
use crate::subscription::RuleScope;
use crate::targets::target_id;
use esker_access::{
    AccountId, Action, Asked, Context, EntityArn, EntityKind, KeyName, Operation as Row, Resource,
};
use esker_s3::events::{KeyFilter, Reading};
use esker_s3::notification::is_target_name;
use esker_s3::{ErrorCode, S3Error};

impl Sender<'_> {
    /// Decides about an action on a queue or another target, whether it exists or not. The list of queues has the name `*`.
    ///
    /// # Errors
    /// `AccessDenied`. A queue's policy grants callers nothing, so that is always the answer for another account's.
    pub fn may_use_target(&self, action: Action, account: AccountId, name: &str) -> Result<(), S3Error> {
        let resource = Resource::Queue { region: &self.objects.settings.region, account, name };
        if self.caller.principal.account().is_none_or(|own| own.id != account) {
            observer::audited(|notes| notes.decision = Some("the target is another account's".to_owned()));
            let message = format!("Only the account {account} can use {resource}.");
            return Err(S3Error::message(ErrorCode::AccessDenied, message));
        }
        self.decide(&Need::new(action, resource, Owner::Caller), Removes::Never, &|context| context).map(drop)
    }
}

impl Allowed<'_> {
    /// Decides whether the request's bucket may replicate to the target that a role's ARN names. Returns the target's id.
    ///
    /// # Errors
    /// `InvalidArgument` for another ARN; `AccessDenied`, also unless sender, bucket and target are of one account.
    pub fn may_pass_role(&self, role: &str) -> Result<String, S3Error> {
        // With a path, one target would have many ARNs, and a Deny would cover only one of them.
        let arn = EntityArn::parse(role).filter(|arn| arn.kind == EntityKind::Role && arn.path == "/");
        let arn = arn.filter(|arn| is_target_name(&arn.name)).ok_or_else(|| {
            let message = "The Role must be a target's ARN as esker target list shows it, with the 12 digits of its account.";
            S3Error::invalid_argument("Role", role, message)
        })?;
        if self.account().map(|own| own.id) != Some(arn.account) || self.bucket()?.account.id != arn.account {
            let message = "The sender, the bucket and the Role must belong to the same account.";
            return Err(S3Error::message(ErrorCode::AccessDenied, message));
        }
        let need = Need::new(Action::PassRole, Resource::Entity(&arn), Owner::Caller);
        self.sender.decide(&need, Removes::Never, &|context| context)?;
        Ok(target_id(arn.account, &arn.name))
    }

    /// Decides which events of the request's bucket may go to a target. Events reveal keys, so a reading of the filter counts only
    /// if the sender may read the same changes from the feed.
    ///
    /// # Errors
    /// `AccessDenied`, also if no reading counts, or wildcards reach too far.
    pub fn may_notify(&self, account: AccountId, name: &str, keys: &KeyFilter) -> Result<RuleScope, S3Error> {
        let bucket = self.bucket()?;
        let shows_metadata = [Action::GetObject, Action::GetObjectVersion].into_iter().all(|action| {
            let need = Need::new(action, Resource::AllObjects(bucket.name.as_str()), Owner::Bucket(bucket));
            self.sender.decide(&need, Removes::Never, &|context| context).is_ok()
        });
        let (mut readings, mut refusal) = (Vec::new(), None);
        for (reading, stem) in keys.stems() {
            match self.may_list_changes(stem) {
                Ok(()) => readings.push(reading),
                Err(error) if reading == Reading::Wildcards => {
                    let message = format!(
                        "A rule's prefix is authorized up to its first wildcard; write a real * or ? as %2A or %3F. {}",
                        error.message
                    );
                    return Err(S3Error::message(error.code, message));
                }
                Err(error) => refusal = Some(error),
            }
        }
        refusal.filter(|_| readings.is_empty()).map_or(Ok(()), Err)?;
        // The audit log records the last decision, which must not be one that was only tried.
        self.sender.may_use_target(Action::SendMessage, account, name)?;
        Ok(RuleScope { readings, shows_metadata, has_minio_events: false })
    }

    /// Whether the request comes from `mc` or one of MinIO's SDKs, going by its `User-Agent`.
    pub fn is_from_minio_client(&self) -> bool {
        self.sender
            .head
            .headers
            .get("user-agent")
            .is_some_and(|agent| agent.as_bytes().starts_with(b"MinIO ("))
    }

    fn may_list_changes(&self, prefix: &str) -> Result<(), S3Error> {
        let bucket = self.bucket()?;
        let specific = |context: Context| context.with(KeyName::Prefix, prefix);
        for need in Row::ListChanges.needs(&Asked::default()).iter() {
            let need = Need::new(need.action, Resource::Bucket(bucket.name.as_str()), Owner::Bucket(bucket));
            self.sender.decide(&need, Removes::Never, &specific)?;
        }
        Ok(())
    }
}
