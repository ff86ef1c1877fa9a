//! The flags that decide what an import keeps, and the files that they name.

use super::bucket_export::BucketExport;
use super::findings::Findings;
use super::hidden_keys::{self, HiddenKeys};
use crate::{Error, terminal};
use clap::Args;
use std::path::PathBuf;

#[derive(Args)]
pub(super) struct OptionArgs {
    /// Keeps the statements of bucket policies that allow public access
    #[arg(long)]
    keep_public: bool,
    /// Stores encrypted versions unencrypted if Esker has no key ring
    #[arg(long)]
    unencrypted: bool,
    /// Takes quotas from the archive of mc admin cluster bucket export
    #[arg(long, value_name = "ZIP")]
    bucket_export: Option<PathBuf>,
    /// Also imports keys that the source's lists hide, from a file with one BUCKET/KEY per line
    #[arg(long, value_name = "FILE")]
    keys: Option<PathBuf>,
}

impl OptionArgs {
    pub(super) fn read(self) -> Result<Options, Error> {
        Ok(Options {
            keep_public: self.keep_public,
            unencrypted: self.unencrypted,
            export: self.bucket_export.as_deref().map(BucketExport::read).transpose()?,
            keys: self.keys.as_deref().map(hidden_keys::read).transpose()?.unwrap_or_default(),
        })
    }
}

/// The flags, with their files read.
#[derive(Default)]
pub(super) struct Options {
    pub(super) keep_public: bool,
    pub(super) unencrypted: bool,
    export: Option<BucketExport>,
    keys: HiddenKeys,
}

impl Options {
    /// The keys of `--keys` in one bucket.
    pub(super) fn keys(&self, bucket: &str) -> impl Iterator<Item = &String> {
        self.keys.get(bucket).into_iter().flatten()
    }

    /// The bucket's quota in `--bucket-export`, or 0 if it has none there. Reports what else the export has.
    pub(super) fn quota(&self, bucket: &str, findings: &mut Findings) -> Option<u64> {
        self.export.as_ref()?.quota(bucket, findings)
    }

    /// One file may serve several commands, so keys of other buckets are no error.
    pub(super) fn warn_of_unused_keys(&self, selected: &[String]) {
        let unused: Vec<&str> =
            self.keys.keys().filter(|name| !selected.contains(name)).map(String::as_str).collect();
        if !unused.is_empty() {
            terminal::note(&format!(
                "esker: warning: --keys also names buckets that this command does not import: {}",
                unused.join(", ")
            ));
        }
    }
}
