//! `esker account`

use crate::format::table;
use crate::iam::{Iam, IamError, child, text_of};
use esker_s3::printable::printable;

/// Adds an account, and shows how its administrator signs.
pub(super) async fn add(iam: &Iam, name: &str, email: Option<&str>) -> Result<String, IamError> {
    let mut parameters = vec![("AccountName", name)];
    parameters.extend(email.map(|email| ("Email", email)));
    let reply = iam.call("CreateAccount", &parameters).await?;
    let part = |name| child(&reply, name).unwrap_or(&reply);
    let (account, key) = (part("Account"), part("AccessKey"));
    Ok(format!(
        "account {name} is added: {}\nIts user {} may do everything in it. {}",
        text_of(account, "AccountId"),
        text_of(key, "UserName"),
        iam.usage(key)
    ))
}

pub(super) async fn list(iam: &Iam) -> Result<String, IamError> {
    let mut rows = table(&["ACCOUNT", "NAME", "E-MAIL", "CANONICAL ID"]);
    for account in iam.list("ListAccounts", &[], "Accounts").await? {
        rows.add_row(
            ["AccountId", "AccountName", "Email", "CanonicalId"]
                .map(|name| printable(&text_of(&account, name)).into_owned()),
        );
    }
    Ok(format!("{rows}\n"))
}

/// Shows temporary keys of an account's root, and what is usually done with them.
pub(super) async fn recover(iam: &Iam, name: &str) -> Result<String, IamError> {
    let reply = iam.call("RecoverAccount", &[("AccountName", name)]).await?;
    let key = child(&reply, "Credentials").unwrap_or(&reply);
    Ok(format!(
        "These keys act as the root of {name} until {}. {}  export AWS_SESSION_TOKEN={}\n\n\
         With them, `esker user add NAME --policy admin` makes a new administrator, and\n\
         `aws s3api delete-bucket-policy --bucket BUCKET` removes a policy that locks everybody out.\n",
        text_of(key, "Expiration"),
        iam.usage(key),
        text_of(key, "SessionToken")
    ))
}
