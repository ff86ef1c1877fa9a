//! What encryption costs large objects: a node with a key ring against one without, in turns.

use super::compare::{Subject, take_turns};
use super::context::{Context, RunError};
use super::texts;
use crate::client::drive::Work;
use crate::client::setup::{fill, make_bucket, spread};
use crate::client::sign::{Call, Payload};
use crate::row::{Row, Target, Unit};

/// Bytes of all objects that are read, about.
const STORED_BYTES: usize = 256 << 20;
const CLIENTS: usize = 8;

pub(super) async fn run(cx: &Context) -> Result<Vec<Row>, RunError> {
    let size = cx.scale.large_bytes;
    let (encrypting, plain) = (cx.encrypting_esker()?, cx.esker()?);
    let body = Payload::of_size(size);
    let count = (STORED_BYTES / size).max(1) as u64;
    for process in [&encrypting, &plain] {
        make_bucket(process.s3(), "bench").await?;
        fill(process.s3(), count, &body, |number| format!("/bench/{number:016x}")).await?;
    }
    let get = |number: u64| Call::get(format!("/bench/{:016x}", spread(number) % count));
    let put = |number: u64| Call::put(format!("/bench/new/{:016x}", spread(number)), &body);
    let mut rows = Vec::new();
    for (method, call, length) in
        [("GET", &get as &dyn Fn(u64) -> Call, Some(size as u64)), ("PUT", &put, None)]
    {
        let [one, other] =
            [&encrypting, &plain].map(|process| Subject::new(process, Work { length, ..Work::new(call) }));
        let series = take_turns(cx, CLIENTS, &[&one, &other]).await?;
        let what = format!("{method} {}, {CLIENTS} clients, with encryption", texts::size(size));
        let row = Row::new(
            what,
            series[0].ratio(&series[1], |sample| sample.rate),
            Unit::Times,
            Target::AtLeast(0.85),
        );
        let floor = format!("without {}", texts::server(&series[1], size));
        rows.push(row.measured(texts::server(&series[0], size)).floor(floor));
    }
    Ok(rows)
}
