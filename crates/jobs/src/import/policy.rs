//! The bucket's policy and public access block, which never grant more than the source's did (import 11, 31).

use super::fault::Fault;
use super::pass::Pass;
use super::settings::Document;
use esker_access::minio::{BucketOptions, CLOSED_BUCKET_POLICY, Origin, bucket_policy, sorted_policy};
use esker_access::{EntityKind, EntityName, PolicyKind, PrincipalName, PublicAccessBlock};
use esker_client::api::import::{ADAPTED, SETTING_LOST};
use esker_client::source::{Configuration, Product};
use esker_objects::bucket_settings::{BucketPolicy, Revocable};
use esker_s3::xml::read::public_access_block;

/// What a public policy needs. ACLs are not imported, so they stay blocked.
const PUBLIC_POLICY_ALLOWED: PublicAccessBlock = PublicAccessBlock {
    block_public_policy: false,
    restrict_public_buckets: false,
    ..PublicAccessBlock::ALL
};

impl Pass<'_> {
    pub(super) async fn policy(&self) -> Result<(), Fault> {
        let document = self.document(Configuration::Policy).await?;
        let policy = match &document {
            Document::Absent => None,
            // It may have a Deny.
            Document::Unknown => Some(self.closed()),
            Document::Present(text) => {
                let keep_public = self.may_be_public().await?;
                self.translate(&String::from_utf8_lossy(text), keep_public)
            }
        };
        let is_public = policy.as_ref().is_some_and(|policy| policy.policy.is_public());
        let policy = self.prefer_stored(policy, are_same_policy).await?;
        self.set("policy", policy).await?;
        self.set("publicAccessBlock", is_public.then_some(Revocable::Set(PUBLIC_POLICY_ALLOWED))).await
    }

    /// Whether public statements are kept: on request, and only if neither the source nor this account blocks them.
    async fn may_be_public(&self) -> Result<bool, Fault> {
        // A verification goes by what the copy was asked for.
        let was_requested = !self.writes() && self.stored::<Revocable<PublicAccessBlock>>().await?.is_some();
        if !self.cx.request.keep_public && !was_requested {
            return Ok(false);
        }
        let objects = self.cx.filler.objects;
        let is_blocked_here = objects.public_access_of(&objects.first_account()).block_public_policy;
        let is_blocked_there = match self.document(Configuration::PublicAccessBlock).await? {
            Document::Absent => false,
            Document::Present(block) => {
                public_access_block(&block).ok().is_none_or(|it| it.restrict_public_buckets)
            }
            Document::Unknown => true,
        };
        if is_blocked_here || is_blocked_there {
            let whose = if is_blocked_here { "this account's" } else { "the source's" };
            self.report
                .add("policy", (ADAPTED, format!("{whose} public access block overrides --keep-public")));
        }
        Ok(!is_blocked_here && !is_blocked_there)
    }

    fn translate(&self, text: &str, keep_public: bool) -> Option<BucketPolicy> {
        let (name, directory) = (self.cx.filler.bucket, self.cx.filler.objects.identities.latest());
        let exists = |principal: &PrincipalName| match principal {
            PrincipalName::Everybody | PrincipalName::Service(_) => true,
            PrincipalName::Account(id) => directory.account(*id).is_some(),
            PrincipalName::CanonicalUser(id) => directory.account_by_canonical(id).is_some(),
            PrincipalName::Entity(EntityName::Arn(arn)) => directory.by_arn(arn).is_some(),
            PrincipalName::Entity(EntityName::Id(id)) => directory.entity(id.as_str()).is_some(),
            PrincipalName::Session { account, role, .. } => {
                directory.named(*account, EntityKind::Role, role).is_some()
            }
            // The source's identity providers are not imported.
            PrincipalName::Federated(_) => false,
        };
        let origin = if self.cx.source.product == Product::Minio { Origin::Minio } else { Origin::Other };
        let translation = bucket_policy(
            text,
            &BucketOptions { bucket: name.as_str(), origin, keep_public, exists: &exists },
        );
        for change in &translation.changes {
            self.report
                .add("policy", (if change.is_loss() { SETTING_LOST } else { ADAPTED }, change.to_string()));
        }
        if translation.lost_deny() {
            return Some(self.closed());
        }
        let stored =
            directory.policy_to_store(&translation.document?, PolicyKind::Bucket(name.as_str()), None);
        Some(stored.and_then(|text| BucketPolicy::parse(name, text)).unwrap_or_else(|error| {
            self.lose("policy", error.to_string());
            self.closed()
        }))
    }

    /// The policy that stands in for one whose Deny can't be kept.
    fn closed(&self) -> BucketPolicy {
        let detail = "the bucket is closed to all but root; give it a new policy after `esker import finish`";
        self.report.add("policy", (ADAPTED, detail.to_owned()));
        BucketPolicy::parse(self.cx.filler.bucket, CLOSED_BUCKET_POLICY.to_owned())
            .expect("it is valid for every bucket")
    }
}

fn are_same_policy(one: &BucketPolicy, other: &BucketPolicy) -> bool {
    sorted_policy(&one.text) == sorted_policy(&other.text)
}
