//! Objects whose bytes can be found in a node's files.

use crate::payload;
use crate::program::run;
use std::path::{Path, PathBuf};
use std::process::Command;

/// Text that occurs nowhere but in the objects that are made from it.
pub struct Marker {
    seed: u64,
    text: String,
}

impl Marker {
    /// Each seed gives another.
    pub fn new(seed: u64) -> Marker {
        Marker { seed, text: hex::encode(payload::bytes(!seed, 12)) }
    }

    /// Noise that has the marker once in every 2 KiB, and so in every block and every data shard.
    pub fn body(&self, length: usize) -> Vec<u8> {
        let mut body = payload::bytes(self.seed, length);
        for chunk in body.chunks_mut(2048).filter(|chunk| chunk.len() >= self.text.len()) {
            chunk[..self.text.len()].copy_from_slice(self.text.as_bytes());
        }
        body
    }

    /// The files below these directories that have it.
    pub fn holders(&self, dirs: &[impl AsRef<Path>]) -> Vec<PathBuf> {
        let mut grep = Command::new("grep");
        grep.env("LC_ALL", "C").args(["-rlaF", &self.text]).args(dirs.iter().map(AsRef::as_ref));
        // A file that is renamed during the search is missed, and reported as an error.
        let complete = (0..10).map(|_| run(&mut grep)).find(|found| found.stderr.is_empty());
        complete.expect("the directories can be searched").stdout.lines().map(PathBuf::from).collect()
    }
}
