//! All clocks jump years ahead together, as with a bad time server, and are corrected.
//!
//! This comes last in a run: a bucket that is written to meanwhile keeps future dates, which the other checks don't expect.

use crate::clients::{Portion, WriteOptions, key};
use crate::invariants::MachineRows;
use crate::liveness::{eventually, text, writes_succeed};
use crate::world::deal::card;
use crate::world::gateway::{Gateway, PAUSE, reach};
use crate::world::machine::Machine;
use esker_checker::ReadOutcome;
use esker_env::Clock as _;
use esker_types::{BucketLock, Retention, RetentionMode, VersionLock};
use std::sync::Arc;
use std::time::Duration;

const YEAR_MILLIS: u64 = 365 * 24 * 3_600_000;
/// Earlier faults may have left a group's time an hour ahead.
const AHEAD_MILLIS_MAX: u64 = 2 * 3_600_000;
/// Several rounds of upkeep, which commit at the wrong time.
const LENGTH: Duration = Duration::from_secs(4);
const RETURN_LIMIT: Duration = Duration::from_secs(40);

/// Whether a seed ends with a jump.
pub fn is_in(seed: u64) -> bool {
    card(seed, "clock jump") < 4
}

/// Afterwards the store must return to the present by itself, serve, and keep a lock that the jump has skipped.
///
/// # Errors
/// It does not.
pub async fn run(host: Arc<Gateway>, machines: Vec<Arc<Machine>>) -> Result<(), String> {
    let (session, clock) = (reach(&host).map_err(text)?.session.in_bucket("outlasting"), &machines[0].clock);
    host.retry(async || session.create(Some(BucketLock::default())).await).await;
    let retention =
        Retention { mode: RetentionMode::Compliance, until: clock.now().plus_millis(YEAR_MILLIS) };
    let lock = VersionLock { retention: Some(retention), legal_hold: None };
    let (key, value, options) =
        (key(0), session.new_value(32 << 10), WriteOptions { lock, ..session.options(0) });
    host.retry(async || session.put(&key, value, &options).await).await;
    let version =
        session.versions().await.map_err(text)?.pop().ok_or("the locked version is not listed")?.record.id;

    host.note("--- all clocks jump two years ahead");
    machines.iter().for_each(|machine| machine.clock.shift_to(2 * YEAR_MILLIS.cast_signed()));
    tokio::time::sleep(LENGTH).await;
    host.note("--- all clocks are corrected");
    machines.iter().for_each(|machine| machine.clock.shift_to(0));

    let ahead = async || {
        let limit = clock.now().plus_millis(AHEAD_MILLIS_MAX);
        let is_ahead =
            |group: &_| MachineRows::newest(&machines, *group).is_some_and(|rows| rows.time() > limit);
        Ok(MachineRows::groups(&machines)
            .into_iter()
            .find(is_ahead)
            .map(|group| format!("{group:?} is in the future")))
    };
    eventually(RETURN_LIMIT, PAUSE, ahead).await?;
    writes_succeed(&session, &host.oracle).await?;
    let deleted = session.delete(&key, Some(version.clone()), &session.options(0)).await;
    let read = session.get(&key, Some(version), Portion::Whole).await;
    if !matches!(read, Ok(ReadOutcome::Found(found, _)) if found == value) {
        return Err(format!(
            "after a jump, deleting a locked version gave {deleted:?}, and reading it {read:?}"
        ));
    }
    host.oracle.saw("clock jump survived");
    Ok(())
}
