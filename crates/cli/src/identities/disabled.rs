//! Which users `esker user disable` has disabled.

use crate::{Error, terminal};
use esker_client::users::DISABLED;
use esker_client::{Client, Fields as _};
use std::collections::BTreeSet;

/// The names of disabled users, in lower case. `None` if the caller may not read policies, which lists of users and keys never
/// required.
pub(super) struct DisabledUsers(Option<BTreeSet<String>>);

impl DisabledUsers {
    /// Asks about one user, or about all.
    pub(super) async fn read(client: &Client, user: Option<&str>) -> Result<DisabledUsers, Error> {
        match names(client, user).await {
            Ok(names) => Ok(DisabledUsers(Some(names))),
            Err(error) if error.is("AccessDenied") => {
                terminal::note(&format!("esker: warning: disabled users are not marked: {error}"));
                Ok(DisabledUsers(None))
            }
            Err(error) => Err(error),
        }
    }

    /// `None` if that is not known.
    pub(super) fn has(&self, user: &str) -> Option<bool> {
        Some(self.0.as_ref()?.contains(&user.to_lowercase()))
    }
}

async fn names(client: &Client, user: Option<&str>) -> Result<BTreeSet<String>, Error> {
    if let Some(user) = user {
        return Ok(client.is_disabled(user).await?.then(|| user.to_lowercase()).into_iter().collect());
    }
    let filter = [("Filter.member.1", "User")];
    let mut users = client.iam_list("GetAccountAuthorizationDetails", &filter, "UserDetailList").await?;
    users.retain(|user| {
        let mut policies = user.find("UserPolicyList").into_iter().flat_map(|list| &list.children);
        policies.any(|policy| policy.field("PolicyName") == DISABLED)
    });
    Ok(users.iter().map(|user| user.field("UserName").to_lowercase()).collect())
}
