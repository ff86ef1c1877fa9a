//! Users and their policies, by the API that everybody uses.

use super::client::Keys;
use super::{Reply, World};
use esker_access::AccountId;
use esker_gateway::Settings;
use esker_iam::{Call, Service as Called};
use esker_s3::auth::Service;

/// The id of the account that everything belongs to.
pub fn account() -> String {
    AccountId::first_of(Settings::default().cluster).to_string()
}

/// Makes a call of IAM or STS, unsigned if there are no keys.
pub async fn call(world: &World, form: &str, keys: Option<&Keys>) -> Reply {
    let service = match Call::parse(form.as_bytes()).unwrap().service() {
        Called::Iam => Service::Iam,
        Called::Sts => Service::Sts,
    };
    let request = world.request("POST", "/").body(form).to(service);
    let request = request.header("content-type", "application/x-www-form-urlencoded");
    match keys {
        Some(keys) => request.signed_by(keys).send().await,
        None => request.send_anonymously().await,
    }
}

/// A new user, who may do nothing.
pub async fn user(world: &World, name: &str) -> Keys {
    let root = Keys::root();
    call(world, &format!("Action=CreateUser&UserName={name}"), Some(&root)).await.expect(200);
    call(world, &format!("Action=CreateAccessKey&UserName={name}"), Some(&root)).await.expect(200).keys()
}

/// A new user, who may do this to everything.
pub async fn user_with(world: &World, name: &str, action: &str) -> Keys {
    let keys = user(world, name).await;
    put_policy(world, name, "Allow", action).await;
    keys
}

/// Gives a user the policy `p`, with one statement about everything.
pub async fn put_policy(world: &World, name: &str, effect: &str, action: &str) {
    let policy = format!(
        r#"{{"Version":"2012-10-17","Statement":[{{"Effect":"{effect}","Action":"{action}","Resource":"*"}}]}}"#
    );
    put_document(world, name, policy).await;
}

/// Gives a user this document as the policy `p`.
pub async fn put_document(world: &World, name: &str, policy: impl std::fmt::Display) {
    let form = format!("Action=PutUserPolicy&UserName={name}&PolicyName=p&PolicyDocument={policy}");
    call(world, &form, Some(&Keys::root())).await.expect(200);
}
