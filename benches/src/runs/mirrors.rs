//! A mirror 50 ms from its source: how fast it fills, how closely it follows, and how long a promotion takes.

use super::context::{Context, RunError};
use super::events::{rate, strings};
use super::link::Link;
use super::replication::add_target;
use super::watch::{settle, until};
use crate::client::connection::{Connection, Reply};
use crate::client::setup::{fill, make_bucket};
use crate::client::sign::{Call, Payload};
use crate::process::Process;
use crate::row::{Row, Target, Unit, Verdict};
use crate::sample::{Latencies, millis};
use futures::future::try_join_all;
use http::Method;
use std::cell::Cell;
use std::time::Duration;
use tokio::time::Instant;

const SMALL_BYTES: usize = 4 << 10;
const LARGE_OBJECTS: u64 = 16;
const CLIENTS: usize = 16;
/// Between two PUTs of all clients together.
const PACE: Duration = Duration::from_millis(1);

struct Sites {
    source: Process,
    mirror: Process,
    _links: [Link; 2],
}

pub(super) async fn run(cx: &Context) -> Result<Vec<Row>, RunError> {
    let (count, large) = (cx.scale.events / 2, cx.scale.large_bytes);
    let (_, streamed) = Sites::filled(cx, LARGE_OBJECTS, large).await?;
    let (sites, copied) = Sites::filled(cx, count, SMALL_BYTES).await?;
    Ok(vec![
        rate("versions of 4 KiB copied to a new mirror", count, copied, 5_000.0),
        rate("MiB of large objects copied", LARGE_OBJECTS * (large >> 20) as u64, streamed, 150.0),
        sites.lag(cx, count / 5).await?,
        sites.promotion().await?,
    ])
}

async fn operate(node: &Process, method: Method, query: &str) -> Result<Reply, RunError> {
    let call = Call::new(method, "/_esker/Mirrors").query(query);
    Ok(Connection::open(node.s3()).await?.call(&call, &[200]).await?)
}

impl Sites {
    /// Also returns how long the mirror took to open.
    async fn filled(cx: &Context, count: u64, size: usize) -> Result<(Sites, Duration), RunError> {
        let (source, mirror) = (cx.esker()?, cx.esker()?);
        let links = [Link::to(source.s3()).await?, Link::to(mirror.s3()).await?];
        add_target(cx, &mirror, links[0].address).await?;
        add_target(cx, &source, links[1].address).await?;
        make_bucket(source.s3(), "bench").await?;
        fill(source.s3(), count, &Payload::of_size(size), |number| format!("/bench/old/{number:016}"))
            .await?;
        settle(&source).await?;
        let start = Instant::now();
        operate(&mirror, Method::POST, "action=add&bucket=bench&of=bench&target=far").await?;
        let is_open = async || {
            Ok(strings(&operate(&mirror, Method::GET, "action=show&bucket=bench").await?, "state")
                == ["following"])
        };
        let time = until("the mirror", is_open).await? - start;
        Ok((Sites { source, mirror, _links: links }, time))
    }

    /// From the time at which a PUT is due until the mirror's own feed shows it.
    async fn lag(&self, cx: &Context, puts: u64) -> Result<Row, RunError> {
        settle(&self.mirror).await?;
        cx.command(&self.mirror, "reader add bench reader")?;
        let (body, start, next) = (&Payload::of_size(SMALL_BYTES), Instant::now(), &Cell::new(0_u32));
        let client = |_| async move {
            let mut connection = Connection::open(self.source.s3()).await?;
            while u64::from(next.get()) < puts {
                let number = next.replace(next.get() + 1);
                // sleep: the load has a fixed rate
                tokio::time::sleep_until(start + PACE * number).await;
                connection.call(&Call::put(format!("/bench/{number}"), body), &[200]).await?;
            }
            Ok::<_, RunError>(start.elapsed())
        };
        let following = async {
            let (mut connection, mut lags) =
                (Connection::open(self.mirror.s3()).await?, Latencies::default());
            let mut after = "start".to_owned();
            while lags.count() < puts {
                let call = Call::get("/bench").query(format!("after={after}&esker-changes=&wait=30"));
                let page = connection.call(&call, &[200]).await?;
                let numbers: Vec<u32> =
                    strings(&page, "key").iter().filter_map(|key| key.parse().ok()).collect();
                let next = strings(&page, "next").pop().filter(|_| !numbers.is_empty());
                after = next.ok_or_else(|| {
                    RunError::Wrong(format!("the mirror has {} of {puts} PUTs", lags.count()))
                })?;
                numbers.into_iter().for_each(|number| lags.add((start + PACE * number).elapsed()));
            }
            Ok(lags)
        };
        let (times, mut lags) = tokio::try_join!(try_join_all((0..CLIENTS).map(client)), following)?;
        let achieved = puts as f64 / times.into_iter().max().unwrap_or_default().as_secs_f64();
        let what = "lag of the mirror at 1,000 PUT/s, p99";
        let row = match achieved >= 0.95 / PACE.as_secs_f64() {
            true => Row::new(what, millis(lags.quantile(0.99)), Unit::Millis, Target::AtMost(1_000.0)),
            false => {
                Row::without(what, Verdict::NotRun("the source did not keep up with the PUTs".to_owned()))
            }
        };
        Ok(row.measured(format!("{achieved:.0} PUT/s, p50 {:.0} ms", millis(lags.quantile(0.5)))))
    }

    async fn promotion(&self) -> Result<Row, RunError> {
        let start = Instant::now();
        operate(&self.source, Method::POST, "action=demote&bucket=bench&of=bench").await?;
        operate(&self.mirror, Method::POST, "action=promote&bucket=bench").await?;
        let put = Call::put("/bench/promoted", &Payload::of_size(SMALL_BYTES));
        Connection::open(self.mirror.s3()).await?.call(&put, &[200]).await?;
        let what = "planned promotion, until the first write";
        Ok(Row::new(what, start.elapsed().as_secs_f64(), Unit::Seconds, Target::AtMost(3.0)))
    }
}
