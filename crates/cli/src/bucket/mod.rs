//! `esker bucket`: lets everybody read a bucket, or a part of it, and ends that; empties and removes buckets.
//!
//! For a public bucket two settings have to agree: the bucket's policy lets the public in, and its public access block does not keep it out. The block is
//! opened first and closed last, so that no order of events leaves it open behind a policy that nobody wants.

mod emptying;

use crate::format::{bytes, counted};
use crate::iam::{BucketPolicy, Iam, IamError};
use crate::profile::Reach;
use crate::usage::{self, Wanted};
use clap::{Args, Subcommand};
use esker_s3::encoding::encode;
use esker_s3::printable::printable;
use hyper::Method;
use serde_json::{Map, Value, json};
use std::io::{IsTerminal as _, Write as _};

/// What `esker bucket` is given.
#[derive(Args)]
pub struct Buckets {
    #[command(flatten)]
    reach: Reach,
    #[command(subcommand)]
    command: BucketCommand,
}

#[derive(Subcommand)]
enum BucketCommand {
    /// Lets everybody read a bucket, but not list it
    Publish {
        /// The bucket
        bucket: String,
        /// Only what begins with this
        #[arg(long, value_name = "PREFIX", default_value = "")]
        prefix: String,
    },
    /// Ends what publish did
    Unpublish {
        /// The bucket
        bucket: String,
    },
    /// Removes a bucket
    Remove {
        /// The bucket
        bucket: String,
        /// Also removes all versions and delete markers in it, except for locked ones
        #[arg(long)]
        with_all_versions: bool,
        /// Does not ask before versions are removed
        #[arg(long, requires = "with_all_versions")]
        yes: bool,
    },
    /// Removes all versions and delete markers of a bucket, except for locked ones, and ends unfinished uploads
    Empty {
        /// The bucket
        bucket: String,
        /// Only of keys that begin with this
        #[arg(long, value_name = "PREFIX", default_value = "")]
        prefix: String,
        /// Does not ask before versions are removed
        #[arg(long)]
        yes: bool,
    },
    /// Limits how much a bucket may hold, older versions and unfinished uploads included
    Quota {
        /// The bucket
        bucket: String,
        /// A size such as 500GB, or none; without it the quota is shown
        #[arg(value_name = "SIZE", value_parser = Wanted::parse)]
        quota: Option<Wanted>,
    },
}

/// Whether somebody has to agree, unless they said so beforehand.
fn consent(yes: bool) -> Consent {
    if yes { Consent::Given } else { Consent::Asked }
}

/// Carries out `esker bucket`, and returns what to print.
pub(crate) async fn run(given: Buckets) -> Result<String, IamError> {
    let iam = Iam::new(given.reach)?;
    match given.command {
        BucketCommand::Publish { bucket, prefix } => publish(&iam, &bucket, &prefix).await,
        BucketCommand::Unpublish { bucket } => unpublish(&iam, &bucket).await,
        BucketCommand::Remove { bucket, with_all_versions: false, .. } => remove(&iam, &bucket).await,
        BucketCommand::Remove { bucket, yes, .. } => remove_with_versions(&iam, &bucket, consent(yes)).await,
        BucketCommand::Empty { bucket, prefix, yes } => empty(&iam, &bucket, &prefix, consent(yes)).await,
        BucketCommand::Quota { bucket, quota } => {
            usage::limit(&iam, &bucket, quota.unwrap_or(Wanted::Shown)).await
        }
    }
}

/// Names the statement that these commands add and remove.
const SID: &str = "EskerPublish";

/// Which of the blocks are on.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Block {
    /// Access control lists can't let the public in, but a policy can.
    Open,
    /// Nothing can.
    Closed,
}

impl Block {
    fn document(self) -> String {
        let of_policies = self == Block::Closed;
        format!(
            "<PublicAccessBlockConfiguration><BlockPublicAcls>true</BlockPublicAcls>\
             <IgnorePublicAcls>true</IgnorePublicAcls><BlockPublicPolicy>{of_policies}</BlockPublicPolicy>\
             <RestrictPublicBuckets>{of_policies}</RestrictPublicBuckets></PublicAccessBlockConfiguration>"
        )
    }
}

/// Lets everybody read what begins with a prefix, but not list it.
async fn publish(iam: &Iam, bucket: &str, prefix: &str) -> Result<String, IamError> {
    let policy = with_public(&current(iam, bucket).await?, bucket, prefix);
    iam.configure(bucket, "publicAccessBlock", Some(Block::Open.document())).await?;
    iam.configure(bucket, "policy", Some(policy)).await?;
    let caution = match prefix.is_empty() || prefix.ends_with('/') {
        true => String::new(),
        false => format!(
            "That includes names such as {prefix}-old/. For one folder only, publish {prefix}/ instead\n"
        ),
    };
    Ok(format!(
        "Everybody can read what is at {}/{bucket}/{prefix}…\n{caution}`esker bucket unpublish {bucket}` ends that\n",
        iam.endpoint()
    ))
}

/// Ends what [`publish`] did.
async fn unpublish(iam: &Iam, bucket: &str) -> Result<String, IamError> {
    let rest = without_public(&current(iam, bucket).await?);
    iam.configure(bucket, "policy", rest.clone()).await?;
    // A policy of the operator's own may let the public in on purpose, and is refused by a closed block.
    if rest.is_none() {
        iam.configure(bucket, "publicAccessBlock", Some(Block::Closed.document())).await?;
        return Ok(format!("{bucket} is no longer public\n"));
    }
    Ok(format!("{bucket} is no longer public, unless the rest of its policy says so\n"))
}

/// Whether somebody has to agree before versions are removed for good.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Consent {
    Given,
    Asked,
}

const UNCHANGED: &str = "nothing was removed\n";

/// Removes all versions of what begins with a prefix.
async fn empty(iam: &Iam, bucket: &str, prefix: &str, consent: Consent) -> Result<String, IamError> {
    if consent == Consent::Asked && !agree(iam, bucket, prefix).await? {
        return Ok(UNCHANGED.to_owned());
    }
    let removed = emptying::empty(iam, bucket, prefix).await?.whole()?;
    Ok(format!("{removed} of {bucket} removed\n"))
}

/// Removes an empty bucket.
async fn remove(iam: &Iam, bucket: &str) -> Result<String, IamError> {
    match iam.request(Method::DELETE, &format!("/{}", encode(bucket)), None).await {
        Ok(_) => Ok(format!("{bucket} is removed\n")),
        Err(error) if error.is("BucketNotEmpty") => Err(IamError::Refused {
            code: "BucketNotEmpty".to_owned(),
            message: format!(
                "{bucket} holds versions or delete markers; --with-all-versions removes them, too"
            ),
        }),
        Err(error) => Err(error),
    }
}

/// Removes a bucket with all that is in it.
async fn remove_with_versions(iam: &Iam, bucket: &str, consent: Consent) -> Result<String, IamError> {
    if consent == Consent::Asked && !agree(iam, bucket, "").await? {
        return Ok(UNCHANGED.to_owned());
    }
    let removed = emptying::empty(iam, bucket, "").await?.whole()?;
    remove(iam, bucket).await?;
    Ok(format!("{bucket} is removed, with {removed}\n"))
}

/// Asks whoever sits at the terminal.
async fn agree(iam: &Iam, bucket: &str, prefix: &str) -> Result<bool, IamError> {
    if !std::io::stdin().is_terminal() {
        let matches = emptying::survey(iam, bucket, prefix).await.unwrap_or_default();
        let refusal = format!("this removes versions for good: give --yes if you mean it\n{matches}");
        return Err(IamError::Usage(refusal.trim_end().to_owned()));
    }
    let matches = emptying::survey(iam, bucket, prefix).await?;
    let what = match usage::of(iam, bucket).await {
        Ok(usage) if prefix.is_empty() && !usage.counting => {
            let versions = usage.total.current.count + usage.total.noncurrent.count;
            format!("{} ({})", counted(versions, "version", "versions"), bytes(usage.total.bytes))
        }
        Err(error) if error.is("NoSuchBucket") => return Err(error),
        _ => "all versions".to_owned(),
    };
    let mut answer = String::new();
    let _ = write!(
        std::io::stderr(),
        "{matches}Remove {what} of {bucket}/{} for good? [y/N] ",
        printable(prefix)
    );
    let _ = std::io::stdin().read_line(&mut answer);
    Ok(matches!(answer.trim(), "y" | "Y" | "yes"))
}

async fn current(iam: &Iam, bucket: &str) -> Result<Value, IamError> {
    let text = match iam.bucket_policy(bucket).await? {
        BucketPolicy::None => return Ok(json!({ "Version": "2012-10-17" })),
        BucketPolicy::Text(text) => text,
        BucketPolicy::Hidden => {
            return Err(IamError::Usage(format!("you may not read the policy of {bucket}")));
        }
    };
    serde_json::from_str(&text).map_err(|_| IamError::Unreadable(text.chars().take(200).collect()))
}

/// The statements of a policy but for the one that these commands add. A single one may stand without a list.
fn others(policy: &Value) -> Vec<Value> {
    let statements = match &policy["Statement"] {
        Value::Array(statements) => statements.clone(),
        Value::Null => Vec::new(),
        one => vec![one.clone()],
    };
    statements.into_iter().filter(|statement| statement["Sid"] != SID).collect()
}

fn with_statements(policy: &Value, statements: Vec<Value>) -> String {
    let mut document: Map<String, Value> = policy.as_object().cloned().unwrap_or_default();
    document.insert("Statement".to_owned(), Value::Array(statements));
    Value::Object(document).to_string()
}

fn with_public(policy: &Value, bucket: &str, prefix: &str) -> String {
    let mut statements = others(policy);
    statements.push(json!({
        "Sid": SID,
        "Effect": "Allow",
        "Principal": "*",
        "Action": "s3:GetObject",
        "Resource": format!("arn:aws:s3:::{bucket}/{prefix}*"),
    }));
    with_statements(policy, statements)
}

/// None if nothing is left.
fn without_public(policy: &Value) -> Option<String> {
    Some(others(policy)).filter(|rest| !rest.is_empty()).map(|rest| with_statements(policy, rest))
}

#[cfg(test)]
mod tests {
    use super::*;
    use esker_access::{Policy, PolicyKind};

    #[test]
    fn publishing_keeps_what_the_policy_says_besides() {
        let own = json!({
            "Version": "2012-10-17",
            "Statement": {
                "Sid": "Own", "Effect": "Deny", "Principal": "*", "Action": "s3:PutObject",
                "Resource": "arn:aws:s3:::photos/*",
            },
        });
        let published = with_public(&own, "photos", "open/");
        let policy = Policy::parse(&published, PolicyKind::Bucket("photos")).expect("a policy");
        assert!(policy.is_public());
        let published: Value = serde_json::from_str(&published).expect("JSON");
        let again: Value = serde_json::from_str(&with_public(&published, "photos", "")).expect("JSON");
        assert_eq!(again["Statement"].as_array().map(Vec::len), Some(2), "{again}");
        let rest = without_public(&again).expect("the operator's own");
        assert!(!Policy::parse(&rest, PolicyKind::Bucket("photos")).expect("a policy").is_public());
        assert_eq!(without_public(&json!({ "Statement": [{ "Sid": SID }] })), None);
        assert_eq!(without_public(&json!({})), None);
    }
}
