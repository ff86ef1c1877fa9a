//! Applications as most are: each writes and reads through a load balancer, by an SDK that repeats what fails as often as it
//! does by default. What fails all the same, its users see.

use crate::balancer::Balancer;
use crate::payload;
use crate::sdk;
use crate::serves::Serves;
use aws_sdk_s3::Client;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use tokio::task::JoinSet;

/// Between two requests, so that they leave the machine to the nodes.
const THINK: Duration = Duration::from_millis(20);
/// Small objects, which the index keeps, and blobs of the storage nodes, one of which is large enough to be coded.
const LENGTHS: [usize; 5] = [300_000, 500, 40_000, 5_000, 500];

/// Running applications.
pub struct Applications {
    stop: Arc<AtomicBool>,
    running: JoinSet<Result<usize, String>>,
    _balancer: Balancer,
}

impl Applications {
    /// Starts so many, which write to a bucket that is there.
    pub async fn start(count: u64, gateways: &[impl Serves], bucket: &str) -> Applications {
        let balancer = Balancer::start(gateways).await;
        let (stop, mut running) = (Arc::new(AtomicBool::new(false)), JoinSet::new());
        for number in 0..count {
            let (client, bucket, stop) = (sdk::patient_client(&balancer), bucket.to_owned(), stop.clone());
            running.spawn(async move { run(&client, &bucket, number, &stop).await });
        }
        Applications { stop, running, _balancer: balancer }
    }

    /// Ends them; how many objects they wrote and read. The error is the first failure that one of them saw.
    pub async fn finish(mut self) -> Result<usize, String> {
        self.stop.store(true, Ordering::Relaxed);
        let mut objects = 0;
        while let Some(ended) = self.running.join_next().await {
            objects += ended.map_err(|error| error.to_string())??;
        }
        Ok(objects)
    }
}

/// Writes new objects, and reads each of them or else an earlier one, until it is told to stop or something fails.
async fn run(client: &Client, bucket: &str, number: u64, stop: &AtomicBool) -> Result<usize, String> {
    let object = |at: usize| {
        (format!("application-{number}/{at}"), payload::bytes(number, LENGTHS[at % LENGTHS.len()]))
    };
    let mut objects = 0;
    while !stop.load(Ordering::Relaxed) {
        let (key, body) = object(objects);
        let put = client.put_object().bucket(bucket).key(&key).body(body.into()).send().await;
        put.map_err(|error| format!("PutObject {key}: {error:?}"))?;
        let (key, body) = object(if objects % 2 == 0 { objects } else { objects / 2 });
        let got = client.get_object().bucket(bucket).key(&key).send().await;
        let got = got.map_err(|error| format!("GetObject {key}: {error:?}"))?;
        let read = got.body.collect().await.map_err(|error| format!("the body of {key}: {error:?}"))?;
        if read.to_vec() != body {
            return Err(format!("{key} reads back other bytes"));
        }
        objects += 1;
        // sleep: a client thinks between two requests
        tokio::time::sleep(THINK).await;
    }
    Ok(objects)
}
