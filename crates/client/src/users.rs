//! Locking a user out, as commands and the console do it.

use crate::{Client, Error, Fields as _};

/// The inline policy that disables a user. Deactivating the keys instead would make enabling revive one that had leaked.
pub const DISABLED: &str = "esker-disabled";
/// Its document.
pub const DENY_ALL: &str =
    r#"{"Version":"2012-10-17","Statement":[{"Effect":"Deny","Action":"*","Resource":"*"}]}"#;

impl Client {
    /// Whether this user's keys sign. It must not lock itself out, since it may be the account's only administrator.
    pub async fn signs_as(&self, user: &str) -> Result<bool, Error> {
        let caller = self.sts("GetCallerIdentity", &[]).await?;
        let own = caller.field("Arn").split_once(":user/").and_then(|(_, path)| path.rsplit('/').next());
        Ok(own.is_some_and(|own| own.eq_ignore_ascii_case(user)))
    }

    /// Whether a user is disabled.
    pub async fn is_disabled(&self, user: &str) -> Result<bool, Error> {
        let policies = self.iam_list("ListUserPolicies", &[("UserName", user)], "PolicyNames").await?;
        Ok(policies.iter().any(|policy| policy.text == DISABLED))
    }

    /// Denies a user everything.
    pub async fn disable_user(&self, user: &str) -> Result<(), Error> {
        let parameters = [("UserName", user), ("PolicyName", DISABLED), ("PolicyDocument", DENY_ALL)];
        self.iam("PutUserPolicy", &parameters).await.map(drop)
    }

    /// Takes that back. It changes nothing for a user who is not disabled.
    pub async fn enable_user(&self, user: &str) -> Result<(), Error> {
        if self.is_disabled(user).await? {
            self.iam("DeleteUserPolicy", &[("UserName", user), ("PolicyName", DISABLED)]).await?;
        }
        Ok(())
    }
}
