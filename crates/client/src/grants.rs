//! Users' canned policies for single buckets, which IAM stores as inline policies.

use crate::{Client, Error, Fields as _};
use esker_access::BucketGrant;
use esker_access::canned::CannedPolicy;
use esker_s3::encoding::{Plus, decode};
use esker_s3::xml::Element;

/// The grant that an inline policy in a reply of IAM is, if it is one.
pub fn grant_in(policy: &Element) -> Option<BucketGrant> {
    BucketGrant::parse(
        policy.field("PolicyName"),
        &decode(policy.field("PolicyDocument"), Plus::Literal).ok()?,
    )
}

impl Client {
    /// Adds buckets to those for which a user has the policy.
    pub async fn grant(&self, user: &str, added: &BucketGrant) -> Result<(), Error> {
        let policy = added.policy;
        let mut buckets =
            self.stored_grant(user, policy).await?.map(|grant| grant.buckets).unwrap_or_default();
        for bucket in &added.buckets {
            if !buckets.contains(bucket) {
                buckets.push(bucket.clone());
            }
        }
        self.store_grant(user, &BucketGrant { policy, buckets }).await
    }

    /// The grant that a user's inline policy is, if it is one.
    pub async fn read_grant(&self, user: &str, name: &str) -> Result<Option<BucketGrant>, Error> {
        Ok(grant_in(&self.iam("GetUserPolicy", &[("UserName", user), ("PolicyName", name)]).await?))
    }

    /// A user's grant, read in order to change it.
    pub async fn stored_grant(
        &self,
        user: &str,
        policy: &CannedPolicy,
    ) -> Result<Option<BucketGrant>, Error> {
        match self.read_grant(user, policy.name).await {
            Ok(None) => Err(Error::Config(format!(
                "the inline policy {} of {user} was edited, and a grant for a bucket would overwrite it; change it with \
                 aws iam put-user-policy, or detach it first",
                policy.name
            ))),
            Err(error) if error.is("NoSuchEntity") => Ok(None),
            found => found,
        }
    }

    /// Replaces a user's grant of this policy.
    pub async fn store_grant(&self, user: &str, grant: &BucketGrant) -> Result<(), Error> {
        let document = grant.document();
        let parameters =
            [("UserName", user), ("PolicyName", grant.policy.name), ("PolicyDocument", &document)];
        self.iam("PutUserPolicy", &parameters).await.map(drop)
    }
}
