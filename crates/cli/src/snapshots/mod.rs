//! `esker snapshot` and `esker fork`.

mod fork;
mod list;

pub(crate) use fork::{Fork, HELP as FORK_HELP, run as run_fork};
pub(crate) use list::period;

use crate::context::Context;
use crate::format::{bytes, counted};
use crate::location::{Location, explicit, whole_bucket};
use crate::report::Report;
use crate::terminal::{self, confirm_change};
use crate::{Error, thin, undo, usage};
use clap::{Args, Subcommand};
use esker_client::api::snapshots::{self, ObjectState, Snapshots, action};
use esker_client::api::{Held, Second};
use esker_client::{Client, ListKind, Listing, Request};
use esker_s3::printable::printable;
use esker_s3::request::snapshots::PERIOD_SECONDS_MAX;
use esker_types::units::parse_duration;
use list::describe;
use serde_json::json;
use std::fmt::Write as _;

pub(crate) const HELP: &str = "\
A snapshot keeps the objects that a bucket had, whatever is deleted later. Any S3 tool reads it as BUCKET--at-NAME.

Examples:
  esker snapshot take photos release-3 --keep 30d
  aws s3 ls s3://photos--at-release-3/
  esker undo photos --to release-3
  esker snapshot schedule photos daily --every 1d --count 7 --lock 7d
  esker snapshot list photos/cat.jpg
  esker snapshot drop photos release-3 --dry-run";

#[derive(Subcommand)]
pub(crate) enum SnapshotCommand {
    /// Takes a snapshot of a bucket
    #[command(alias = "add")]
    Take {
        #[command(flatten)]
        named: Named,
        /// An earlier moment, written as for esker undo [default: the present]
        #[arg(long, value_name = "MOMENT")]
        at: Option<String>,
        /// Drops it after this time, such as 30d [default: never]
        #[arg(long, value_name = "TIME", value_parser = seconds)]
        keep: Option<u32>,
        /// For this time nobody can drop it or free its space, not even root on a full disk
        #[arg(long, value_name = "TIME", value_parser = seconds)]
        lock: Option<u32>,
        /// Does not ask for confirmation
        #[arg(long)]
        yes: bool,
    },
    /// Lists a bucket's snapshots, schedules and forks, or the snapshots that have a key
    List {
        /// The bucket, a whole key in it, or a folder that you may list
        #[arg(value_name = "BUCKET[/KEY]")]
        location: Location,
    },
    /// Locks a snapshot, or extends its lock
    Lock {
        #[command(flatten)]
        named: Named,
        /// For this time from now nobody can drop it or free its space, not even root on a full disk
        #[arg(value_name = "TIME", value_parser = seconds)]
        time: u32,
        /// Does not ask for confirmation
        #[arg(long)]
        yes: bool,
    },
    /// Drops a snapshot, and releases the removed versions that only it keeps
    #[command(alias = "remove")]
    Drop {
        #[command(flatten)]
        named: Named,
        /// Says what it would release, and changes nothing
        #[arg(long)]
        dry_run: bool,
        #[command(flatten)]
        consent: Consent,
    },
    /// Erases the removed versions of a key from all snapshots
    Erase {
        /// The bucket and the whole key
        #[arg(value_name = "BUCKET/KEY", value_parser = explicit)]
        location: Location,
        #[command(flatten)]
        consent: Consent,
    },
    /// Takes snapshots regularly, and drops the oldest
    Schedule {
        #[command(flatten)]
        named: Named,
        /// The time between snapshots, in whole minutes, such as 1h or 1d
        #[arg(long, value_name = "TIME", value_parser = seconds, required_unless_present = "off")]
        every: Option<u32>,
        /// How many snapshots stay
        #[arg(long, required_unless_present = "off")]
        count: Option<u16>,
        /// Locks each for this time: nobody can drop it or free its space, not even root on a full disk
        #[arg(long, value_name = "TIME", value_parser = seconds)]
        lock: Option<u32>,
        /// Removes the schedule; its snapshots stay
        #[arg(long, conflicts_with_all = ["every", "count", "lock"])]
        off: bool,
        #[command(flatten)]
        consent: Consent,
    },
}

#[derive(Args)]
pub(crate) struct Named {
    /// The bucket
    #[arg(value_parser = whole_bucket)]
    bucket: String,
    /// Lower-case letters, digits and hyphens, beginning with a letter
    name: String,
}

impl Named {
    fn request(&self, verb: &str) -> Request {
        action(&self.bucket, verb).query("name", &self.name)
    }
}

/// What it takes to give up data.
#[derive(Args)]
pub(crate) struct Consent {
    /// Does not ask for confirmation
    #[arg(long)]
    yes: bool,
    /// Under MFA delete: the device's serial number, a space, and its code
    #[arg(long, value_name = "SERIAL CODE")]
    mfa: Option<String>,
}

fn with_code(request: Request, mfa: Option<&str>) -> Request {
    request.header("x-amz-mfa", mfa.unwrap_or_default())
}

/// A period. It needs its unit, since `--keep 30` as seconds would lose a snapshot.
pub(crate) fn seconds(text: &str) -> Result<u32, String> {
    let time = parse_duration(text)
        .ok()
        .filter(|time| time.subsec_nanos() == 0 && text.ends_with(char::is_alphabetic));
    let seconds = time.and_then(|time| u32::try_from(time.as_secs()).ok());
    let seconds = seconds.filter(|seconds| (1..=PERIOD_SECONDS_MAX).contains(seconds));
    seconds.ok_or_else(|| {
        "write a number and its unit, such as 90s, 15m, 12h, 30d or 2w, up to 36500d".to_owned()
    })
}

/// Carries out `esker snapshot`.
pub(crate) async fn run(cx: &Context, command: SnapshotCommand) -> Result<Report, Error> {
    let client = &cx.client;
    match command {
        SnapshotCommand::Take { named, at, keep, lock, yes } => {
            let location = Location { bucket: named.bucket.clone(), prefix: String::new() };
            let at = match at {
                Some(at) => Some(undo::resolve(cx, &location, &at).await?),
                None => None,
            };
            if let Some(lock) = lock.filter(|_| !yes) {
                confirm_lock(cx, &named, "The snapshot", lock).await?;
            }
            let take =
                named.request("take").query_some("at", at).query_some("keep", keep).query_some("lock", lock);
            one(&named, client.json(take).await?)
        }
        SnapshotCommand::List { location } => {
            let parameter = if list::is_key(&location) { "key" } else { "prefix" };
            let given = Some(&location.prefix).filter(|given| !given.is_empty());
            let listed = client.json(snapshots::list(&location.bucket).query_some(parameter, given)).await?;
            Ok(Report::new(list::render(&location, &listed), &listed))
        }
        SnapshotCommand::Lock { named, time, yes } => {
            if !yes {
                confirm_lock(cx, &named, "The snapshot", time).await?;
            }
            one(&named, client.json(named.request("lock").query("lock", time).repeatable()).await?)
        }
        SnapshotCommand::Drop { named, dry_run: true, .. } => {
            let (plan, held) = plan_drop(client, &named).await?;
            Ok(Report::new(plan, &json!({ "name": named.name, "dropped": false, "releases": held })))
        }
        SnapshotCommand::Drop { named, consent, .. } => {
            if !consent.yes {
                confirm_change(&plan_drop(client, &named).await?.0, "Drop it?")?;
            }
            let request = with_code(named.request("drop"), consent.mfa.as_deref());
            client.send(request.repeatable().done_if_retry_gets("NoSuchSnapshot")).await?;
            Ok(Report::new(
                format!("{} is dropped\n", named.name),
                &json!({ "name": named.name, "dropped": true }),
            ))
        }
        SnapshotCommand::Erase { location, consent } => erase(client, &location, &consent).await,
        SnapshotCommand::Schedule { named, off: true, consent, .. } => {
            client.send(with_code(named.request("unschedule"), consent.mfa.as_deref())).await?;
            let text = format!("the schedule {} is removed; its snapshots stay\n", named.name);
            Ok(Report::new(text, &json!({ "name": named.name, "removed": true })))
        }
        SnapshotCommand::Schedule { named, every, count, lock, consent, .. } => {
            if !consent.yes {
                confirm_weaker_schedule(client, &named, (count.unwrap_or_default(), lock)).await?;
                if let Some(lock) = lock {
                    confirm_lock(cx, &named, "A snapshot taken now by the schedule", lock).await?;
                }
            }
            let set = named
                .request("schedule")
                .query_some("every", every)
                .query_some("count", count)
                .query_some("lock", lock);
            let reply: Snapshots = client.json(with_code(set, consent.mfa.as_deref()).repeatable()).await?;
            let schedule = reply.schedules.first().ok_or_else(|| gone(&named))?;
            let lock = schedule
                .lock_seconds
                .map(|lock| format!(", each locked for {}", period(lock)))
                .unwrap_or_default();
            let (every, count) = (period(schedule.every_seconds), schedule.count);
            Ok(Report::new(
                format!("{} takes a snapshot every {every}, and keeps {count}{lock}\n", named.name),
                schedule,
            ))
        }
    }
}

/// Shows when a lock ends and how much it may hold, and asks.
async fn confirm_lock(
    cx: &Context,
    Named { bucket, name }: &Named,
    subject: &str,
    seconds: u32,
) -> Result<(), Error> {
    if !terminal::is_interactive() {
        return Ok(());
    }
    let size = match usage::of(&cx.client, bucket).await {
        // Locking does not need the permission to see usage.
        Err(_) => String::new(),
        Ok(usage) => format!(" {bucket} now has {} of current objects.", bytes(usage.total.current.bytes)),
    };
    let until = Second(cx.host.clock.now().plus_millis(u64::from(seconds) * 1000));
    terminal::confirm_irreversible(&format!(
        "{subject} {name} will be locked for {}, until {until}.{size}\n\
         Until then nobody can drop it or free its space, not even root on a full disk.",
        period(seconds)
    ))
}

/// Asks before a change of a schedule drops snapshots, or locks later ones for less time.
async fn confirm_weaker_schedule(
    client: &Client,
    Named { bucket, name }: &Named,
    (count, lock): (u16, Option<u32>),
) -> Result<(), Error> {
    let listed = match client.snapshots(bucket).await {
        // Adding a schedule does not need the permission to list.
        Err(error) if error.is("AccessDenied") => return Ok(()),
        listed => listed?,
    };
    let plan = listed.weakening(name, count.into(), lock, period);
    if plan.is_empty() { Ok(()) } else { confirm_change(&(plan.join("\n") + "\n"), "Change the schedule?") }
}

fn gone(named: &Named) -> Error {
    Error::Failed(format!("{} is gone already: it has expired, or somebody has removed it", named.name))
}

/// The report about a snapshot that was just taken or locked.
fn one(named: &Named, mut reply: Snapshots) -> Result<Report, Error> {
    let snapshot = reply.snapshots.pop().ok_or_else(|| gone(named))?;
    Ok(Report::new(describe(&named.bucket, &snapshot), &snapshot))
}

async fn plan_drop(client: &Client, Named { bucket, name }: &Named) -> Result<(String, Held), Error> {
    let held = client.measure_snapshot(bucket, name).await?;
    let objects = counted(held.count, "removed object", "removed objects");
    let mut plan =
        format!("Dropping {name} gives up {objects} ({}) that only it keeps.\n", bytes(held.bytes));
    let listed = client.snapshots(bucket).await?.snapshots;
    if let Some(until) = listed.iter().find(|snapshot| snapshot.name == *name).and_then(|it| it.locked_until)
    {
        return Err(Error::Failed(format!(
            "{name} is locked until {}, so nobody can drop it\n{}",
            list::time(until),
            plan.trim_end()
        )));
    }
    if held.bytes > 0 {
        plan.push_str("Data that copies or forks share stays on disk.\n");
    }
    Ok((plan, held))
}

async fn erase(client: &Client, location: &Location, consent: &Consent) -> Result<Report, Error> {
    let (Location { bucket, prefix: key }, shown) = (location, printable(&location.to_string()).into_owned());
    if key.is_empty() {
        return Err(Error::Usage("the key is missing; write BUCKET/KEY".to_owned()));
    }
    let before: Snapshots = client.json(snapshots::list(bucket).query("key", key)).await?;
    let is_kept = |object: &snapshots::SnapshotObject| object.state == ObjectState::Kept;
    let holders = before.snapshots.iter().filter(|snapshot| snapshot.object.as_ref().is_some_and(is_kept));
    let names: Vec<&str> = holders.map(|snapshot| snapshot.name.as_str()).collect();
    let snapshots = counted(names.len() as u64, "snapshot", "snapshots");
    let first = Listing { page_entries: Some(1), ..Listing::new(ListKind::Versions, bucket, key) };
    let has_versions = client.list_page(&first).await?.entries.iter().any(|entry| entry.key == *key);
    let (is_mirror, doubt) = match client.mirror(bucket).await {
        Err(error) if error.is_transient() => return Err(error.into()),
        Err(error) if error.is("AccessDenied") => {
            (false, ". If the bucket is a mirror, erasing there needs esker:GetStatus too")
        }
        found => (found.is_ok_and(|mirror| mirror.kept.count > 0), ""),
    };
    // A mistyped key must not pass for an erasure.
    if before.snapshots.is_empty() && !has_versions && !is_mirror {
        return Err(Error::Failed(format!(
            "no snapshot has an object with the key {shown}; give the whole key{doubt}"
        )));
    }
    if !consent.yes {
        confirm_change(
            &list::of_key(location, &before.snapshots),
            &format!(
                "Erase {shown} from {snapshots}{} for good?",
                if is_mirror { " and the mirror's past" } else { "" }
            ),
        )?;
    }
    let request =
        || with_code(action(bucket, "erase").query("key", key), consent.mfa.as_deref()).repeatable();
    let mut reply: Snapshots = client.json(request()).await?;
    while reply.pending {
        reply = client.json(request()).await?;
    }
    let mut text = format!("{shown} is erased from {snapshots}\n");
    if is_mirror {
        text.push_str("any removed versions of exactly this key that the mirror kept are erased too\n");
    }
    if has_versions {
        text.push_str("the bucket still has versions of it: delete those by version ID, then erase again\n");
    }
    text += &thin::delay_of_bases(client, bucket).await;
    for fork in &reply.forks {
        let _ = writeln!(text, "the fork {} may have its own copy", fork.bucket);
    }
    let document =
        json!({ "key": key, "erasedFrom": names, "hasVersions": has_versions, "forks": reply.forks });
    Ok(Report::new(text, &document))
}
