//! `esker account`

use crate::format::table;
use crate::report::Report;
use crate::{Error, terminal};
use esker_client::{Client, Fields as _, NewKey};
use esker_s3::printable::printable;
use serde_json::json;

/// Adds an account, and shows how its administrator signs.
pub(super) async fn add(client: &Client, name: &str, email: Option<&str>) -> Result<Report, Error> {
    let mut parameters = vec![("AccountName", name)];
    parameters.extend(email.map(|email| ("Email", email)));
    let reply = client.iam("CreateAccount", &parameters).await?;
    let (id, user) = (reply.field("Account/AccountId"), reply.field("AccessKey/UserName"));
    let key = NewKey::read(client, &reply, "AccessKey");
    let text = format!("account {name} is added: {id}\nIts user {user} may do everything in it. {key}");
    Ok(Report::new(text, &json!({ "account": name, "id": id, "user": user, "key": key })))
}

pub(super) async fn list(client: &Client) -> Result<Report, Error> {
    let (mut rows, mut accounts) = (table(&["ACCOUNT", "NAME", "E-MAIL", "CANONICAL ID"]), Vec::new());
    for account in client.iam_list("ListAccounts", &[], "Accounts").await? {
        let fields = ["AccountId", "AccountName", "Email", "CanonicalId"].map(|name| account.field(name));
        rows.add_row(fields.map(printable));
        let ([id, name, _, canonical], email) = (fields, account.optional("Email"));
        accounts.push(json!({ "account": name, "id": id, "email": email, "canonicalId": canonical }));
    }
    Ok(Report::new(format!("{rows}\n"), &json!({ "accounts": accounts })))
}

/// Shows temporary keys of an account's root, and what is usually done with them.
pub(super) async fn recover(client: &Client, name: &str) -> Result<Report, Error> {
    let reply = client.iam("RecoverAccount", &[("AccountName", name)]).await?;
    let key = NewKey::read(client, &reply, "Credentials");
    let text = format!(
        "These keys act as the root of {name} until {}. {key}\n\
         With them, `esker user add NAME --policy admin` makes a new administrator, and\n\
         `aws s3api delete-bucket-policy --bucket BUCKET` removes a policy that locks everybody out.\n",
        reply.field("Credentials/Expiration"),
    );
    Ok(Report::new(text, &json!({ "account": name, "key": key })))
}

pub(super) fn confirm_removal(name: &str) -> Result<(), Error> {
    let plan = "What other accounts have granted it will not apply to a new account of the same name.\n";
    let agreed = terminal::confirm(plan, &format!("Remove the account {name} for good?"))?;
    agreed.then_some(()).ok_or_else(|| Error::Usage("nothing was removed".to_owned()))
}

pub(super) async fn remove(client: &Client, name: &str) -> Result<Report, Error> {
    let reply = client.iam("DeleteAccount", &[("AccountName", name)]).await.map_err(Error::from);
    let reply = reply.map_err(|error| match error.is("DeleteConflict") {
        true => {
            error.with_hint(format!("esker account recover {name} prints keys that can remove what is left"))
        }
        false => error,
    })?;
    let document = json!({ "account": name, "id": reply.field("Account/AccountId"), "removed": true });
    Ok(Report::new(format!("account {name} is removed\n"), &document))
}
