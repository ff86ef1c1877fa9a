//! A folder that `empty` jobs clear, one after the other, while a client writes into it and beside it.
//!
//! Nothing else removes a version here, so each version that was ever seen must either stay or be due for removal.

use super::CLIENT;
use super::job_client::JobClient;
use crate::clients::content::INLINE_BYTES_MAX;
use crate::clients::{Session, WriteOptions};
use crate::world::gateway::{Gateway, await_level};
use esker_env::Random as _;
use esker_index::query::VersionEntry;
use esker_types::{BucketLock, FormatLevel, LegalHold, ObjectKey, Sequence, VersionLock};
use futures::StreamExt as _;
use std::collections::BTreeMap;

/// The bucket's name.
pub const BUCKET: &str = "emptied";
/// Versions that one command removes.
pub const FEW_VERSIONS: usize = 8;
/// Versions that take several commands.
pub const MANY_VERSIONS: usize = 100;
const FOLDER: &str = "logs/";
/// The keys that are written; the last two are the folder's neighbours.
const KEYS: [&str; 6] = ["logs/", "logs/a", "logs/b", "logs/c/d", "logs-kept/a", "logs0"];
const JOBS_MAX: usize = 3;
/// Writes that race each job.
const WRITES: usize = 4;
const WRITERS: usize = 32;
const VALUE_BYTES_MAX: usize = 32 << 10;

/// Versions by their sequence, each with whether a job may remove it.
type Known = BTreeMap<Sequence, bool>;

pub(super) async fn run(host: &Gateway, session: &Session) {
    let Some(mut writes) = host.plan.scale.features.emptied_versions else { return };
    await_level(session, FormatLevel::Five).await;
    let session = &session.in_bucket(BUCKET);
    host.retry(async || session.create(Some(BucketLock::default())).await).await;
    let (jobs, mut known) = (JobClient::new(host, session), Known::new());
    let list = async || host.retry(async || session.versions().await).await;
    for _ in 0..JOBS_MAX {
        known.extend(write(host, session, writes).await);
        let before = list().await;
        known.extend(before.iter().map(|version| (version.sequence, is_removable(version))));
        let started = jobs.start("empty", &format!("&prefix={FOLDER}")).await;
        // A start with an unknown outcome may have made another job, but that one began no later.
        let newest = Sequence(started.parameters["sequence"].parse().expect("a number"));
        let later = write(host, session, WRITES).await;
        if let Some((sequence, _)) = later.range(..=newest).next() {
            host.oracle
                .wrong(format!("{} covers {sequence:?}, which was written after its start", started.id));
        }
        known.extend(later);
        jobs.finish(&started).await;
        let after = list().await;
        match judge(&known, &before, newest, &after) {
            Ok(()) => count(host, &known, newest, &after),
            Err(wrong) => host.oracle.wrong(format!("{} up to {newest:?}: {wrong}", started.id)),
        }
        known.retain(|sequence, _| after.iter().any(|version| version.sequence == *sequence));
        if !*host.go_on.borrow() {
            return;
        }
        writes = FEW_VERSIONS;
    }
}

/// Writes objects, some of them held, and delete markers. Returns the objects that were acknowledged.
async fn write(host: &Gateway, session: &Session, count: usize) -> Known {
    let bytes_max = if count > FEW_VERSIONS { INLINE_BYTES_MAX } else { VALUE_BYTES_MAX };
    let write = async |_| {
        let name = KEYS[usize::try_from(host.random.below(KEYS.len() as u64)).unwrap_or(0)];
        let (key, options) = (ObjectKey::parse(name).expect("a good key"), session.options(CLIENT));
        if host.random.chance(1, 6) {
            // Whether it succeeds shows in the next list.
            let _ = session.delete(&key, None, &options).await;
            return None;
        }
        let legal_hold = host.random.chance(1, 8).then_some(LegalHold::On);
        let options = WriteOptions { lock: VersionLock { retention: None, legal_hold }, ..options };
        let written = session.put(&key, session.new_value(bytes_max), &options).await.ok()?;
        Some((written.sequence, name.starts_with(FOLDER) && legal_hold.is_none()))
    };
    let written: Vec<_> = futures::stream::iter(0..count).map(write).buffered(WRITERS).collect().await;
    written.into_iter().flatten().collect()
}

fn is_removable(version: &VersionEntry) -> bool {
    let is_held = version.record.object().is_some_and(|object| object.lock.legal_hold == Some(LegalHold::On));
    version.key.as_str().starts_with(FOLDER) && !is_held
}

/// Exactly the removable versions up to `newest` are gone, and `newest` covers all that existed `before` the start.
fn judge(
    known: &Known,
    before: &[VersionEntry],
    newest: Sequence,
    after: &[VersionEntry],
) -> Result<(), String> {
    if let Some(version) = before.iter().find(|version| version.sequence > newest) {
        return Err(format!("{version:?} existed before it started"));
    }
    if let Some(version) = after.iter().find(|version| version.sequence <= newest && is_removable(version)) {
        return Err(format!("it left {version:?}"));
    }
    let mut kept = known.iter().filter(|(sequence, is_removable)| **sequence > newest || !**is_removable);
    match kept.find(|(sequence, _)| after.iter().all(|version| version.sequence != **sequence)) {
        Some((sequence, _)) => Err(format!("it removed {sequence:?}, which was later, held or elsewhere")),
        None => Ok(()),
    }
}

fn count(host: &Gateway, known: &Known, newest: Sequence, after: &[VersionEntry]) {
    let in_folder = || after.iter().filter(|version| version.key.as_str().starts_with(FOLDER));
    let events = [
        ("folder emptied", known.range(..=newest).any(|(_, is_removable)| *is_removable)),
        ("held version left by a job", in_folder().any(|version| version.sequence <= newest)),
        ("later version left by a job", in_folder().any(is_removable)),
    ];
    events.into_iter().filter(|(_, happened)| *happened).for_each(|(event, _)| host.oracle.saw(event));
}
