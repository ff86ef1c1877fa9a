//! What a bucket's settings would lose, and how its policy would change (import 10, 11, 26, 31).

use super::Checker;
use crate::Error;
use crate::import::findings::Findings;
use esker_access::PrincipalName;
use esker_access::minio::{BucketOptions, ChangeKind, Origin, bucket_policy};
use esker_client::api::import::{ADAPTED, SETTING_LOST};
use esker_client::source::{Configuration, Product, S3Bucket, SourceBucket as _};
use esker_client::{Fields as _, Method, Request, StatusCode};
use esker_s3::S3Error;
use esker_s3::foreign_settings::{self as foreign, Loss};
use esker_s3::xml::read::public_access_block;
use std::collections::BTreeSet;

const ACCOUNT_BLOCK: &str = "/v20180820/configuration/publicAccessBlock";
const CLOSED: &str =
    "policy: the bucket will be closed to all but root, until it gets a new policy after finish";

impl Checker<'_> {
    /// Returns whether the bucket has ever kept versions.
    pub(super) async fn check_settings(
        &self,
        bucket: &S3Bucket,
        name: &str,
        findings: &mut Findings,
    ) -> Result<bool, Error> {
        let mut is_versioned = false;
        for kind in Configuration::ALL {
            let setting = kind.subresource();
            let document = match kind {
                // New buckets have no ACLs, and the public access block follows the policy.
                Configuration::OwnershipControls | Configuration::PublicAccessBlock => continue,
                _ => bucket.configuration(kind).await,
            };
            let document = match document {
                Ok(None) => continue,
                Ok(Some(document)) => document,
                Err(error) if error.is_transient() => return Err(self.source.error(error)),
                Err(error) => {
                    findings.add(SETTING_LOST, &format!("{setting}: {error}"));
                    if kind == Configuration::Policy {
                        findings.add(ADAPTED, CLOSED);
                    }
                    continue;
                }
            };
            is_versioned |= kind == Configuration::Versioning;
            if kind == Configuration::Policy {
                self.check_policy(bucket, name, &String::from_utf8_lossy(&document), findings).await?;
            } else {
                self.check_document(kind, &document, findings);
            }
        }
        Ok(is_versioned)
    }

    fn check_document(&self, kind: Configuration, document: &[u8], findings: &mut Findings) {
        let (setting, ring): (_, Vec<&str>) =
            (kind.subresource(), self.ring.iter().map(String::as_str).collect());
        match losses(kind, document, &ring) {
            None => findings.add(SETTING_LOST, &format!("{setting}: {}", kind.why_not_copied())),
            Some(Err(error)) => {
                findings.add(SETTING_LOST, &format!("{setting}: it can't be read: {}", error.message));
            }
            Some(Ok(losses)) => {
                for loss in losses {
                    let is_requested = loss == Loss::DefaultEncryption && self.options.unencrypted;
                    findings.add(
                        if is_requested { ADAPTED } else { SETTING_LOST },
                        &format!("{setting}: {loss}"),
                    );
                }
            }
        }
    }

    async fn check_policy(
        &self,
        bucket: &S3Bucket,
        name: &str,
        text: &str,
        findings: &mut Findings,
    ) -> Result<(), Error> {
        let (origin, known) = match bucket.product() {
            Product::Minio => (Origin::Minio, BTreeSet::new()),
            _ => (Origin::Other, self.principals().await?),
        };
        let exists = |principal: &PrincipalName| match principal {
            PrincipalName::Account(account) | PrincipalName::Session { account, .. } => {
                known.contains(&account.to_string())
            }
            PrincipalName::Entity(entity) => known.contains(&entity.to_string()),
            _ => false,
        };
        let keep_public = self.options.keep_public && self.may_be_public(bucket, findings).await?;
        let translation =
            bucket_policy(text, &BucketOptions { bucket: name, origin, keep_public, exists: &exists });
        for change in &translation.changes {
            let needs_flag = change.kind == ChangeKind::PublicAllowDropped && !self.options.keep_public;
            let remedy = if needs_flag { "; pass --keep-public to keep it" } else { "" };
            findings.add(
                if change.is_loss() { SETTING_LOST } else { ADAPTED },
                &format!("policy: {change}{remedy}"),
            );
        }
        if translation.lost_deny() {
            findings.add(ADAPTED, CLOSED);
        }
        Ok(())
    }

    /// Whether neither this account nor the source blocks public policies.
    async fn may_be_public(&self, bucket: &S3Bucket, findings: &mut Findings) -> Result<bool, Error> {
        let request =
            Request::new(Method::GET, ACCOUNT_BLOCK).header("x-amz-account-id", &self.account().await?);
        let is_blocked_here = match self.cx.client.xml(request, "PublicAccessBlockConfiguration").await {
            Err(error) if error.status() == Some(StatusCode::NOT_FOUND) => false,
            block => block?.field("BlockPublicPolicy") == "true",
        };
        let is_blocked = is_blocked_here || blocks_public_policy(bucket).await;
        if is_blocked {
            let whose = if is_blocked_here { "this account's" } else { "the source's" };
            findings.add(ADAPTED, &format!("policy: {whose} public access block overrides --keep-public"));
        }
        Ok(!is_blocked)
    }

    async fn account(&self) -> Result<String, Error> {
        Ok(self.cx.client.sts("GetCallerIdentity", &[]).await?.field("Account").to_owned())
    }

    /// The caller's account id, and the ARNs of its users and roles. Other accounts can't be seen, so they count as missing.
    async fn principals(&self) -> Result<BTreeSet<String>, Error> {
        let client = &self.cx.client;
        let mut known = BTreeSet::from([self.account().await?]);
        for (action, list) in [("ListUsers", "Users"), ("ListRoles", "Roles")] {
            known
                .extend(client.iam_list(action, &[], list).await?.iter().filter_map(|it| it.optional("Arn")));
        }
        Ok(known)
    }
}

/// None if imports never copy this setting.
fn losses(kind: Configuration, document: &[u8], ring: &[&str]) -> Option<Result<Vec<Loss>, S3Error>> {
    Some(match kind {
        Configuration::Versioning => foreign::versioning(document).map(|it| it.losses),
        Configuration::ObjectLock => foreign::object_lock(document).map(|it| it.losses),
        Configuration::Lifecycle => foreign::lifecycle(document).map(|it| it.losses),
        Configuration::Tagging => foreign::tags(document).map(|it| it.losses),
        Configuration::Cors => foreign::cors(document).map(|it| it.losses),
        Configuration::Website => foreign::website(document).map(|it| it.losses),
        Configuration::Encryption => foreign::encryption(document, ring).map(|it| it.losses),
        _ => return None,
    })
}

/// A block that can't be read counts as set.
async fn blocks_public_policy(bucket: &S3Bucket) -> bool {
    match bucket.configuration(Configuration::PublicAccessBlock).await {
        Ok(None) => false,
        Ok(Some(block)) => public_access_block(&block).ok().is_none_or(|block| block.restrict_public_buckets),
        Err(_) => true,
    }
}
