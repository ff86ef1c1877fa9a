//! All clocks jump past the end of a lock, and are corrected.
//!
//! This comes last in a run, so it also suits the seeds whose features would wait for future dates.

use crate::clients::{Portion, WriteOptions, key};
use crate::invariants::MachineRows;
use crate::liveness::{eventually, text, writes_succeed};
use crate::scenarios::expiry::{lock_for_a_year, lock_refuses};
use crate::world::clock::DAY_MILLIS;
use crate::world::gateway::{Gateway, PAUSE, reach};
use esker_checker::ReadOutcome;
use esker_index::command::Command;
use esker_types::BucketLock;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::{sleep, timeout};

/// Once all clocks are right, the store notices that within this time.
pub const RETURN_LIMIT: Duration = Duration::from_secs(40);
/// Several rounds of upkeep, which commit at the wrong time.
const LENGTH: Duration = Duration::from_secs(4);

/// The store must keep the locked version, return to the present by itself, and serve.
///
/// # Errors
/// It does not.
pub async fn run(host: Arc<Gateway>) -> Result<(), String> {
    let session = reach(&host).map_err(text)?.session.in_bucket("outlasting");
    host.retry(async || session.create(Some(BucketLock::default())).await).await;
    let (key, value) = (key(0), session.new_value(32 << 10));
    let options = WriteOptions { lock: lock_for_a_year(&host.time), ..session.options(0) };
    host.retry(async || session.put(&key, value, &options).await).await;
    let version = session.versions().await.map_err(text)?.pop().ok_or("the locked version is not listed")?;
    let (group, machines) = (session.group().await.map_err(text)?, host.plan.watch.machines());
    let is_ahead = |group: &_| {
        MachineRows::newest(&machines, *group).is_some_and(|rows| host.time.is_far_ahead(rows.time()))
    };

    host.note("--- all clocks jump two years ahead");
    machines.iter().for_each(|machine| machine.clock.shift_to((730 * DAY_MILLIS).cast_signed()));
    sleep(LENGTH).await;
    // Nodes may refuse this call for its date, so only its effect is judged.
    let deleted = timeout(LENGTH, session.delete(&key, Some(version.record.id.clone()), &options)).await;
    let has_followed = is_ahead(&group);
    host.note(format_args!("--- all clocks are corrected; deleting a locked version gave {deleted:?}"));
    host.time.excuse_lead(Command::LIFETIME_MILLIS_MAX);
    machines.iter().for_each(|machine| machine.clock.shift_to(0));

    eventually(RETURN_LIMIT, PAUSE, async || {
        let ahead = MachineRows::groups(&machines).into_iter().find(is_ahead);
        Ok(ahead.map(|group| format!("{group:?} is in the future")))
    })
    .await?;
    writes_succeed(&session, &host.oracle).await?;
    lock_refuses(&session, &version).await?;
    let read = session.get(&key, Some(version.record.id), Portion::Whole).await;
    if !matches!(read, Ok(ReadOutcome::Found(found, _)) if found == value) {
        return Err(format!("after a jump, a locked version was read as {read:?}"));
    }
    if has_followed {
        host.oracle.saw("lock outlasted a clock jump");
    }
    Ok(())
}
