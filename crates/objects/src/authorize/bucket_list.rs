//! ListBuckets for senders who may not list all buckets, but those that they may use (access 68).

use super::context::Lazy;
use super::{Allowed, Sender};
use esker_access::{Action, Circumstances, Context, KeyName, Request as Question, Resource, Verdict, decide};
use esker_types::{BucketName, Timestamp};

impl Sender<'_> {
    /// The action that decides in place of this one: `esker:ListPermittedBuckets` if it is allowed, and no policy allows or
    /// denies `s3:ListAllMyBuckets`.
    pub(super) fn or_permitted_list(&self, action: Action) -> Action {
        let falls_back = action == Action::ListAllMyBuckets
            && self.own_verdict(action, Resource::Whole) == Verdict::ImplicitDeny
            && self.own_verdict(Action::ListPermittedBuckets, Resource::Whole) == Verdict::Allow;
        if falls_back { Action::ListPermittedBuckets } else { action }
    }

    /// Decides about something of the sender's account by the sender's policies alone: asking each bucket for its policy would
    /// cost a query per bucket. The audit log is not told.
    fn own_verdict(&self, action: Action, resource: Resource<'_>) -> Verdict {
        match self.own_verdict_at(self.decided_at, action, resource) {
            Verdict::Allow if self.access_time != self.decided_at => {
                self.own_verdict_at(self.access_time, action, resource)
            }
            verdict => verdict,
        }
    }

    fn own_verdict_at(&self, time: Timestamp, action: Action, resource: Resource<'_>) -> Verdict {
        let Some(account) = self.caller.principal.account() else { return Verdict::ImplicitDeny };
        let policies = self.caller.policies(None);
        let context = Lazy::new(|| {
            let context =
                Context::for_policies(&Circumstances { time, ..self.circumstances(account.id) }, &policies);
            match action {
                // The first request of whoever opens the bucket.
                Action::ListBucket => context.with(KeyName::Prefix, "").with(KeyName::Delimiter, "/"),
                _ => context,
            }
        });
        let question = Question {
            principal: &self.caller.principal,
            action,
            resource,
            owner: &account.canonical,
            context: &context,
            removes_version: None,
        };
        decide(&question, &policies).verdict
    }
}

impl Allowed<'_> {
    /// Whether a ListBuckets may reveal all buckets of the account. If not, ask [`Allowed::may_use_bucket`] for each.
    pub fn lists_all_buckets(&self) -> bool {
        self.sender.own_verdict(Action::ListAllMyBuckets, Resource::Whole) == Verdict::Allow
    }

    /// Whether the sender's own policies allow listing or locating this bucket of the sender's account.
    pub fn may_use_bucket(&self, name: &BucketName) -> bool {
        [Action::ListBucket, Action::GetBucketLocation]
            .into_iter()
            .any(|action| self.sender.own_verdict(action, Resource::Bucket(name.as_str())) == Verdict::Allow)
    }
}
