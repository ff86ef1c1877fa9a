//! The archive of `mc admin cluster bucket export`, for what S3 does not show: quotas and replication targets (import 11, 26).
//!
//! Its other files repeat settings that the import reads from the source itself.

use super::archive::Archive;
use super::findings::Findings;
use crate::Error;
use esker_client::Fields as _;
use esker_client::api::import::SETTING_LOST;
use esker_s3::printable::printable;
use esker_s3::xml::Element;
use serde::Deserialize;
use std::collections::BTreeMap;
use std::path::Path;

/// The exported buckets, by name.
pub(super) struct BucketExport(BTreeMap<String, Exported>);

#[derive(Debug, Default, PartialEq, Eq)]
struct Exported {
    quota: Option<u64>,
    losses: Vec<String>,
}

/// `quota.json`, where 0 means no limit. `size` is the later name of `quota`.
#[derive(Default, Deserialize)]
#[serde(default)]
struct Quota {
    quota: u64,
    size: u64,
    rate: u64,
    requests: u64,
    quotatype: String,
}

impl BucketExport {
    pub(super) fn read(path: &Path) -> Result<BucketExport, Error> {
        let mut archive = Archive::read(path, "mc admin cluster bucket export ALIAS")?;
        let names: Vec<String> =
            archive.names().filter_map(|name| name.strip_suffix("/quota.json")).map(str::to_owned).collect();
        if names.is_empty() {
            return Err(archive.invalid("the archive has no BUCKET/quota.json"));
        }
        let mut buckets = BTreeMap::new();
        for name in names {
            let quota = archive.take(&format!("{name}/quota.json")).unwrap_or_default();
            let targets = archive.take(&format!("{name}/bucket-targets.json"));
            let exported = Exported::parse(&quota, targets.as_deref())
                .map_err(|file| archive.invalid(&format!("{}/{file} can't be read", printable(&name))))?;
            buckets.insert(name, exported);
        }
        Ok(BucketExport(buckets))
    }

    /// A bucket's quota, or 0 if it has none. Reports what else the export has for it.
    pub(super) fn quota(&self, bucket: &str, findings: &mut Findings) -> Option<u64> {
        let Some(exported) = self.0.get(bucket) else {
            findings.add(SETTING_LOST, "quota, if any: the bucket is not in --bucket-export; export again");
            return None;
        };
        exported.losses.iter().for_each(|loss| findings.add(SETTING_LOST, loss));
        Some(exported.quota.unwrap_or(0))
    }
}

impl Exported {
    /// The error is only the name of the bad file, since targets include their secret keys.
    fn parse(quota: &[u8], targets: Option<&[u8]>) -> Result<Exported, &'static str> {
        let quota: Quota = serde_json::from_slice(quota).map_err(|_| "quota.json")?;
        let bytes = [quota.size, quota.quota].into_iter().find(|bytes| *bytes > 0);
        let mut exported = Exported::default();
        // The former type `fifo` removed old objects, and never refused a write.
        if matches!(quota.quotatype.as_str(), "" | "hard") {
            exported.quota = bytes;
        } else if bytes.is_some() {
            exported.losses.push(format!("quota of the type {}", quota.quotatype));
        }
        if quota.rate > 0 || quota.requests > 0 {
            exported.losses.push("limits on bandwidth and requests".to_owned());
        }
        // Despite its name, the file is XML.
        if let Some(targets) = targets {
            let root = Element::parse_reply(targets, "BucketTargets").map_err(|_| "bucket-targets.json")?;
            exported.losses.extend(root.all("Targets").map(|target| {
                format!("replication target {}/{}", target.field("Endpoint"), target.field("TargetBucket"))
            }));
        }
        Ok(exported)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    // import 11
    #[test]
    fn only_hard_limits_on_size_become_quotas() {
        for (json, quota, losses) in [
            (r#"{"quota":0,"size":0,"rate":0,"requests":0}"#, None, 0),
            (r#"{"quota":1024,"size":0,"rate":0,"requests":0,"quotatype":"hard"}"#, Some(1024), 0),
            (r#"{"quota":1,"size":2,"rate":3,"quotatype":"hard"}"#, Some(2), 1),
            (r#"{"quota":1,"quotatype":"fifo"}"#, None, 1),
        ] {
            let exported = Exported::parse(json.as_bytes(), None).unwrap();
            assert_eq!((exported.quota, exported.losses.len()), (quota, losses), "{json}");
        }
        assert_eq!(Exported::parse(br#"{"quota":-1}"#, None), Err("quota.json"));
    }

    // import 26
    #[test]
    fn replication_targets_are_named_without_their_keys() {
        let targets = "<BucketTargets><Targets><Endpoint>far:9000</Endpoint><Credentials><SecretAccessKey>secret\
                       </SecretAccessKey></Credentials><TargetBucket>copy</TargetBucket></Targets></BucketTargets>";
        let losses = |xml: &str| Exported::parse(b"{}", Some(xml.as_bytes())).map(|exported| exported.losses);
        assert_eq!(losses(targets).unwrap(), ["replication target far:9000/copy"]);
        assert_eq!(losses("<BucketTargets></BucketTargets>"), Ok(Vec::new()));
        assert_eq!(losses(&targets[..100]), Err("bucket-targets.json"));
    }
}
