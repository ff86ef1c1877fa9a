//! `esker erase`: removes a key or a folder for good, also from snapshots and from the nodes' files.

use crate::context::Context;
use crate::format::counted;
use crate::location::Location;
use crate::report::Report;
use crate::terminal::{confirm_change, note};
use crate::{Error, job};
use clap::Args;
use esker_client::api::erase::{ErasePlan, Holder};
use esker_client::api::jobs::Job;
use esker_s3::printable::printable;
use std::fmt::Write as _;

pub(crate) const HELP: &str = "\
It shows its plan and asks. It then waits until the bytes have left every node's files, and fails while any holder or node is outstanding.
Locks hold, and no other key is removed.

Examples:
  esker erase photos/passport.jpg --dry-run
  esker erase photos/passport.jpg
  esker erase customers/4711/ --yes --detach";

/// What `esker erase` is given.
#[derive(Args)]
pub(crate) struct Erase {
    /// One key, or a folder with a slash at its end
    #[arg(value_name = "BUCKET/KEY", value_parser = key_or_folder)]
    location: Location,
    /// Shows the plan, and changes nothing
    #[arg(long, conflicts_with_all = ["yes", "detach", "mfa"])]
    dry_run: bool,
    /// Goes on although nothing has the key any more, to erase the bytes of versions that were deleted earlier
    #[arg(long)]
    deleted: bool,
    /// Does not ask for confirmation
    #[arg(long)]
    yes: bool,
    /// Starts the job, prints its id, and does not wait
    #[arg(long)]
    detach: bool,
    /// Under MFA delete: the device's serial number, a space, and its code
    #[arg(long, value_name = "SERIAL CODE")]
    mfa: Option<String>,
}

fn key_or_folder(text: &str) -> Result<Location, String> {
    let location: Location = text.parse()?;
    match location.prefix.is_empty() {
        true => Err("name a key as BUCKET/KEY, or a folder as BUCKET/FOLDER/".to_owned()),
        false => Ok(location),
    }
}

/// Carries out `esker erase`.
pub(crate) async fn run(cx: &Context, given: Erase) -> Result<Report, Error> {
    let (client, Location { bucket, prefix: key }) = (&cx.client, &given.location);
    let plan = client.plan_erase(bucket, key).await?;
    let (text, subject) = (describe(&plan), printable(&given.location.to_string()).into_owned());
    if client.lacks_slash(&plan).await? {
        return Err(Error::Failed(format!(
            "{subject} is a folder; to erase all of it, end it with a slash. If you mean a deleted key of that name, give any \
             unused name with --deleted"
        )));
    }
    if !plan.has_data() && !given.deleted {
        return Err(Error::Failed(format!(
            "no version, upload, snapshot or fork has {subject}; check the spelling. If its versions are deleted already, \
             pass --deleted to erase their bytes"
        )));
    }
    if given.dry_run {
        return Ok(Report::new(text, &plan));
    }
    if plan.needs_mfa && given.mfa.is_none() {
        return Err(Error::Usage(format!(
            "{bucket} has MFA delete; as its account's root, pass --mfa 'SERIAL CODE'"
        )));
    }
    match given.yes {
        true => note(text.trim_end()),
        false => confirm_change(&text, &format!("Erase {subject}? This can't be reversed."))?,
    }
    let mfa = given.mfa.as_deref().unwrap_or_default();
    let started = client.start_erase(bucket, key, mfa).await.map_err(job::failed_start)?;
    if given.detach {
        return Ok(job::detached(&started));
    }
    note(&format!(
        "\nesker: running as the job {}, which Ctrl-C does not stop; esker job cancel does",
        started.id
    ));
    Ok(outcome(&subject, given.deleted, &job::finish(client, started).await?))
}

fn describe(plan: &ErasePlan) -> String {
    let subject = printable(&format!("{}/{}", plan.bucket, plan.key)).into_owned();
    let (removed, staying): (Vec<&Holder>, Vec<&Holder>) =
        plan.holders.iter().partition(|it| it.remedy.is_none());
    let mut text = match removed.is_empty() {
        true => format!(
            "Nothing of {subject} can be removed. The bytes of its deleted versions will be erased.\n"
        ),
        false => format!("{subject} will be erased from:\n"),
    };
    for holder in removed {
        let _ = writeln!(text, "  {}", printable(&holder.to_string()));
    }
    if !staying.is_empty() {
        text.push_str("\nIt will stay in:\n");
    }
    for holders in staying.chunk_by(|one, next| one.remedy == next.remedy) {
        for holder in holders {
            let _ = writeln!(text, "  {}", printable(&holder.to_string()));
        }
        let _ = writeln!(text, "    {}", printable(holders[0].remedy.as_deref().unwrap_or_default()));
    }
    let notes: Vec<_> = plan.notes.iter().map(|note| printable(note)).collect();
    format!("{text}\n{}\n", notes.join("\n"))
}

fn outcome(subject: &str, was_deleted: bool, done: &Job) -> Report {
    if done.failed > 0 {
        let holders = counted(done.failed, "holder still has", "holders still have");
        return Report::new(job::details(done), done).failing(Error::Failed(format!("{holders} {subject}")));
    }
    let text = match was_deleted {
        false => format!("{subject} is erased, and no node's files have its bytes\n"),
        true => format!(
            "No node's files have deleted data any more. If {subject} was ever copied, those copies keep its bytes.\n"
        ),
    };
    Report::new(text, done)
}
