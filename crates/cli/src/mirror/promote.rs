//! `esker mirror promote`: a planned handover between both clusters, or opening a mirror whose source is gone (changes 25).

use super::status::{as_of, denies};
use crate::Error;
use crate::format::{counted, span};
use crate::location::whole_bucket;
use crate::report::Report;
use crate::terminal::confirm_change;
use clap::Args;
use esker_client::api::mirrors::{LAG_SECONDS_MAX, Mirror, Obstacle};
use esker_client::{Client, Overrides};
use esker_s3::printable::printable;
use std::fmt::Write as _;
use std::time::Duration;
use tokio::time::{Instant, sleep};

/// What `esker mirror promote` is given.
#[derive(Args)]
pub(crate) struct Promote {
    /// The mirror
    #[arg(value_parser = whole_bucket)]
    bucket: String,
    /// The profile in ~/.aws with the source's endpoint and an operator's keys; the source stops taking writes first
    #[arg(long, value_name = "NAME", required_unless_present = "force", conflicts_with = "force")]
    source_profile: Option<String>,
    /// The source's target that leads to this cluster [default: its only store]
    #[arg(long, value_name = "NAME", conflicts_with = "force")]
    source_target: Option<String>,
    /// Opens it at once, without the source; changes that have not arrived are left behind
    #[arg(long)]
    force: bool,
    /// Applies the source's default encryption, tags, website, CORS and lifecycle rules, the last paused
    #[arg(long)]
    with_settings: bool,
    /// Does not ask for confirmation
    #[arg(long)]
    yes: bool,
}

pub(super) async fn run(client: &Client, given: Promote) -> Result<Report, Error> {
    let (bucket, before) = (&given.bucket, client.mirror(&given.bucket).await?);
    let Some(source) = before.source.as_deref() else {
        return repeated(client, &given, &before).await;
    };
    if !before.open {
        return Err(Error::Failed(format!(
            "{bucket} is still filling, so it can't be promoted; see esker mirror status"
        )));
    }
    let (promoted, mut text) = match &given.source_profile {
        Some(profile) => {
            let promoted = hand_over(client, &given, profile, (&before, source)).await?;
            let text = format!(
                "{bucket} takes writes, with all changes up to {}\n{source} is now its mirror\n",
                promoted.sequence
            );
            (promoted, text)
        }
        None => {
            if !given.yes {
                confirm_change(
                    &format!(
                        "{bucket} has {}. Later changes of {source} will not arrive.\n{}",
                        how_far(&before),
                        denies(&before)
                    ),
                    "Promote it?",
                )?;
            }
            let promoted = client.promote(bucket, true, given.with_settings).await?;
            let text = format!(
                "{bucket} takes writes, with {}\n{source} may still take writes too: keep clients away from it\n",
                // The reply to a retry no longer knows the source.
                how_far(if promoted.source.is_some() { &promoted } else { &before })
            );
            (promoted, text)
        }
    };
    for setting in &promoted.source_settings {
        let fate = setting.fate(given.with_settings);
        let _ = writeln!(text, "the source's {}: {fate}", setting.name);
    }
    text.push_str(&denies(&promoted));
    if !promoted.source_settings.is_empty() {
        let _ = writeln!(text, "esker mirror status {bucket} --json shows these settings");
    }
    Ok(Report::new(text, &promoted))
}

/// The source's cluster. A private CA usually covers both.
fn connect(profile: &str) -> Result<Client, Error> {
    let overrides = Overrides { profile: Some(profile.to_owned()), ..Overrides::default() };
    let mut target = overrides.resolve_other("--source-profile")?;
    target.ca_file = target.ca_file.or_else(|| std::env::var_os("AWS_CA_BUNDLE").map(Into::into));
    Ok(target.client()?)
}

/// Repeating a promotion succeeds, unless it would wrongly promise a single writer.
async fn repeated(client: &Client, given: &Promote, promoted: &Mirror) -> Result<Report, Error> {
    let bucket = &given.bucket;
    if let Some(profile) = &given.source_profile {
        // Only the reader tells this bucket from a namesake in a third cluster.
        let readers = client.feed(bucket).await.map_err(|error| Error::WithHint {
            error: Box::new(error.into()),
            hint: format!("{bucket} is promoted already; checking that its old source follows it needs esker:ManageReaders"),
        })?.readers;
        let follows = |mirror: &Mirror| {
            mirror.demoted && readers.iter().any(|reader| mirror.reader.as_ref() == Some(&reader.name))
        };
        if !connect(profile)?.mirrors().await?.mirrors.iter().any(follows) {
            return Err(Error::Failed(format!(
                "{bucket} is promoted already, but its old source does not follow it, and may still take writes; keep clients away from that with a bucket policy"
            )));
        }
    }
    let mut text = format!("{bucket} is promoted already, and takes writes\n");
    if given.with_settings {
        let _ = writeln!(
            text,
            "no settings were applied now; esker mirror status {bucket} --json shows the source's"
        );
    }
    Ok(Report::new(text, promoted))
}

fn how_far(mirror: &Mirror) -> String {
    let missing = match mirror.behind {
        0 => String::new(),
        behind => format!(", but lacks {} of its source", counted(behind, "known change", "known changes")),
    };
    format!("all changes up to {}, as of {}{missing}", mirror.sequence, as_of(mirror))
}

async fn hand_over(
    client: &Client,
    given: &Promote,
    profile: &str,
    (mirror, source): (&Mirror, &str),
) -> Result<Mirror, Error> {
    let (bucket, of) = (&given.bucket, source.split_once('/').map_or(source, |(_, of)| of));
    let other = connect(profile)?;
    let has_stopped = match other.mirror(of).await {
        Err(error) if error.is_transient() => {
            let hint = "nothing was changed; if the source is gone for good, pass --force instead".to_owned();
            return Err(Error::WithHint { error: Box::new(error.into()), hint });
        }
        found => found.is_ok_and(|it| it.source.is_some()),
    };
    if !has_stopped {
        await_backlog(client, mirror).await?;
        if !given.yes {
            let plan = format!(
                "{of} at {} stops taking writes, and becomes a mirror of {bucket}.\n{}",
                other.endpoint(),
                denies(mirror)
            );
            confirm_change(&plan, "Promote it?")?;
        }
    }
    let unfinished = |error: esker_client::Error| Error::WithHint {
        error: Box::new(error.into()),
        hint: format!(
            "neither side may take writes now; repeat this command. Only if esker mirror status {bucket} does not say promoted, you can reopen the source instead, with esker mirror promote {of} --force --profile {profile}"
        ),
    };
    other.demote(of, given.source_target.as_deref(), mirror).await.map_err(|error| {
        match error.is_transient() {
            true => unfinished(error),
            false => Error::Failed(format!("the source has refused, and nothing was changed: {error}")),
        }
    })?;
    client.promote(bucket, false, given.with_settings).await.map_err(unfinished)
}

/// Waits for the changes that the mirror knows of, so that the source is not stopped for one that can't be applied.
async fn await_backlog(client: &Client, before: &Mirror) -> Result<(), Error> {
    let (deadline, mut mirror) = (Instant::now() + Duration::from_secs(LAG_SECONDS_MAX), before.clone());
    loop {
        check_ready(&mirror, Instant::now() >= deadline)?;
        if mirror.sequence >= before.sequence + before.behind {
            return Ok(());
        }
        sleep(Duration::from_millis(100)).await;
        mirror = client.mirror(&before.bucket).await?;
    }
}

fn check_ready(mirror: &Mirror, is_late: bool) -> Result<(), Error> {
    let why = match mirror.obstacle().or(is_late.then_some(Obstacle::Lag)) {
        Some(Obstacle::Paused) => {
            format!("is paused; resume it with esker job resume mirror:{}", mirror.bucket)
        }
        Some(Obstacle::Failing) => {
            format!("fails: {}", printable(mirror.error.as_deref().unwrap_or_default()))
        }
        Some(Obstacle::Lag) => {
            format!(
                "lags by {} and {}; wait until it has caught up",
                mirror.lag_seconds.map_or_else(|| "an unknown time".to_owned(), span),
                counted(mirror.behind, "change", "changes")
            )
        }
        None => return Ok(()),
    };
    Err(Error::Failed(format!("nothing was changed, because {} {why}", mirror.bucket)))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::mirror::status;
    use esker_client::api::mirrors::MirrorState;

    #[test]
    fn an_unknown_lag_and_missing_changes_are_named() {
        let source = Some("main/photos".to_owned());
        let mirror = Mirror { source, open: true, sequence: 5, behind: 1, ..Mirror::default() };
        let texts = [how_far(&mirror), status::one(&mirror), status::all(std::slice::from_ref(&mirror))];
        for text in texts {
            assert!(text.contains("unknown") && !text.contains("0 s"), "{text}");
        }
        assert!(how_far(&mirror).ends_with("but lacks 1 known change of its source"));
        let following = Mirror { state: MirrorState::Following, behind: 0, ..mirror.clone() };
        assert!(check_ready(&following, false).is_err());
        let current = Mirror { behind: 0, as_of: Some("noon".to_owned()), lag_seconds: Some(2), ..mirror };
        assert_eq!(how_far(&current), "all changes up to 5, as of noon (2 s ago)");
    }
}
