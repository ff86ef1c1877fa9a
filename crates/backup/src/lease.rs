//! Leases, which keep a prune and a backup from running at the same time.
//!
//! A backup relies on files that no catalog names yet, and a prune deletes exactly those. So each first writes its lease and
//! then lists the others: of two that overlap, at least one sees the other. A backup waits for a prune, and a prune gives way
//! to everybody.
//!
//! A lease is a few empty files whose names say everything. Taking, renewing and ending one only adds files, so a backup
//! needs no permission to overwrite or delete.

use crate::{Catalog, Deletion, Error, FileState, Repository};
use esker_env::Clock;
use esker_s3::times::{format_amz_date, parse_amz_date};
use esker_types::Timestamp;
use futures::future::join_all;
use std::cell::Cell;
use std::collections::BTreeSet;
use std::time::Duration;

const FOLDER: &str = "leases";
/// How long others respect a lease after it was renewed.
const RESPECTED: Duration = Duration::from_secs(60 * 60);
/// How long its holder relies on it. The rest is for requests that are under way, and for clocks that differ.
const RELIED_ON: Duration = Duration::from_secs(20 * 60);
/// No lease expires later than this from now, unless a clock is wrong.
const AHEAD_MAX: Duration = Duration::from_secs(75 * 60);
/// How many files are deleted at a time.
const DELETIONS: usize = 32;

/// What a lease is for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Purpose {
    /// Adding files. Any number of backups may do so at once.
    Backup,
    /// Deleting files.
    Prune,
}

/// A file in the folder of leases.
#[derive(Clone, Copy)]
struct LeaseFile {
    holder: u64,
    /// The purpose, and the second at which it expires. None: the holder has ended its lease.
    claim: Option<(Purpose, u64)>,
}

impl LeaseFile {
    fn name(self) -> String {
        let state = match self.claim {
            Some((Purpose::Backup, until)) => format!("backup-until-{}", format_amz_date(until)),
            Some((Purpose::Prune, until)) => format!("prune-until-{}", format_amz_date(until)),
            None => "ended".to_owned(),
        };
        format!("{FOLDER}/{:016x}-{state}", self.holder)
    }

    fn parse(name: &str) -> Option<LeaseFile> {
        let (holder, state) = name.split_once('-')?;
        let claim = match state.split_once("-until-") {
            Some(("backup", until)) => Some((Purpose::Backup, parse_amz_date(until)?)),
            Some(("prune", until)) => Some((Purpose::Prune, parse_amz_date(until)?)),
            _ => None,
        };
        let file = LeaseFile { holder: u64::from_str_radix(holder, 16).ok()?, claim };
        (file.name() == format!("{FOLDER}/{name}")).then_some(file)
    }
}

/// The second until which a lease is respected.
fn expiry(renewed: Timestamp) -> u64 {
    renewed.seconds() + RESPECTED.as_secs()
}

/// The leases of other holders.
pub(crate) struct Others {
    /// The file of one that conflicts with ours.
    pub(crate) rival: Option<String>,
    /// The files of those that have ended or expired.
    pub(crate) spent: Vec<String>,
}

/// Permission to change a repository, once it has no [rival](Lease::rival).
pub struct Lease<'a> {
    repository: &'a Repository,
    purpose: Purpose,
    holder: u64,
    clock: &'a dyn Clock,
    /// A prune that took this lease for spent has deleted this file, whatever renewals followed.
    first_file: String,
    /// By both clocks: the wall clock can be set back, and the monotonic one stops while the machine sleeps.
    renewed: Cell<(Timestamp, Duration)>,
    /// Whether a deletion that was sent may still take effect.
    is_deleting: Cell<bool>,
}

impl<'a> Lease<'a> {
    /// How often to [renew](Lease::renew).
    pub const RENEWAL_INTERVAL: Duration = Duration::from_secs(5 * 60);

    /// Takes a lease. `holder` is a random number.
    pub async fn take(
        repository: &'a Repository,
        purpose: Purpose,
        holder: u64,
        clock: &'a dyn Clock,
    ) -> Result<Lease<'a>, Error> {
        let now = (clock.now(), clock.monotonic());
        let first_file = LeaseFile { holder, claim: Some((purpose, expiry(now.0))) }.name();
        repository.write(&first_file, b"").await?;
        let (renewed, is_deleting) = (Cell::new(now), Cell::new(false));
        let lease = Lease { repository, purpose, holder, clock, first_file, renewed, is_deleting };
        lease.check().map(|()| lease)
    }

    /// The repository that it is on.
    pub fn repository(&self) -> &'a Repository {
        self.repository
    }

    /// Extends the lease, unless it has lapsed.
    pub async fn renew(&self) -> Result<(), Error> {
        self.check()?;
        let now = (self.clock.now(), self.clock.monotonic());
        self.write(Some((self.purpose, expiry(now.0)))).await?;
        // The new file must have appeared while the former one still counted.
        self.check()?;
        self.renewed.set(now);
        Ok(())
    }

    /// The file of a lease that conflicts with this one. Once there is none, later holders give way to this one.
    pub async fn rival(&self) -> Result<Option<String>, Error> {
        Ok(self.others().await?.rival)
    }

    /// Finishes a backup whose rows and blobs were copied under this lease.
    pub async fn commit(&self, catalog: &Catalog) -> Result<(), Error> {
        self.repository.sync().await?;
        self.check_respected(catalog).await?;
        self.repository.write(&format!("backups/{}", catalog.name()), &catalog.encode()).await?;
        self.repository.sync().await?;
        self.check_respected(catalog).await
    }

    /// Lets others go ahead. If a deletion could still hit a file that they rely on, the lease is left to expire.
    pub async fn end(self) -> Result<(), Error> {
        let may_delete = self.is_deleting.get() || self.repository.store.has_stray_deletions();
        if may_delete { Ok(()) } else { self.write(None).await }
    }

    pub(crate) async fn others(&self) -> Result<Others, Error> {
        // Read first, so that a slow list does not make a lease look expired that was renewed meanwhile.
        let now = self.clock.now().seconds();
        let names = self.repository.store.list(FOLDER).await?;
        let latest = self.clock.now().seconds() + AHEAD_MAX.as_secs();
        let files = names.iter().filter_map(|name| LeaseFile::parse(name));
        let files: Vec<_> = files.filter(|file| file.holder != self.holder).collect();
        let ended: BTreeSet<u64> =
            files.iter().filter(|file| file.claim.is_none()).map(|file| file.holder).collect();
        let mut others = Others { rival: None, spent: Vec::new() };
        for file in files {
            match file.claim.filter(|(_, until)| now < *until && !ended.contains(&file.holder)) {
                None => others.spent.push(file.name()),
                Some((Purpose::Backup, _)) if self.purpose == Purpose::Backup => {}
                Some((_, until)) if until > latest => return Err(Error::LeaseAhead(file.name())),
                Some(_) => others.rival = others.rival.max(Some(file.name())),
            }
        }
        Ok(others)
    }

    /// Deletes files. Returns [`Deletion::Hidden`] if that is true of any.
    pub(crate) async fn delete(&self, names: &[String]) -> Result<Deletion, Error> {
        assert_eq!(self.purpose, Purpose::Prune, "backups don't keep one another out");
        let mut deletion = Deletion::Freed;
        for names in names.chunks(DELETIONS) {
            self.check()?;
            self.is_deleting.set(true);
            let results = join_all(names.iter().map(|name| self.repository.store.delete(name))).await;
            self.is_deleting.set(results.iter().any(|result| matches!(result, Err(Error::Store(_)))));
            for result in results {
                deletion = deletion.max(result?);
            }
        }
        Ok(deletion)
    }

    async fn write(&self, claim: Option<(Purpose, u64)>) -> Result<(), Error> {
        self.repository.write(&LeaseFile { holder: self.holder, claim }.name(), b"").await
    }

    async fn check_respected(&self, catalog: &Catalog) -> Result<(), Error> {
        let state = self.repository.store.state(&self.first_file).await?;
        self.check()?;
        if state == FileState::Missing { Err(Error::LeaseRemoved { backup: catalog.name() }) } else { Ok(()) }
    }

    fn check(&self) -> Result<(), Error> {
        let (wall, monotonic) = self.renewed.get();
        let by_wall = Duration::from_micros(self.clock.now().micros().saturating_sub(wall.micros()));
        let age = by_wall.max(self.clock.monotonic() - monotonic);
        if age < RELIED_ON { Ok(()) } else { Err(Error::LeaseLapsed) }
    }
}
