//! Many requests at once, for tests that fill buckets or race.

use crate::connection::Connection;
use crate::serves::Serves;
use std::time::Duration;

const CONNECTIONS: usize = 32;

/// Does the work for each number below `count`, on several connections. The results are in the numbers' order.
pub fn map<T: Send>(
    server: &impl Serves,
    count: usize,
    work: impl Fn(&mut Connection, usize) -> T + Sync,
) -> Vec<T> {
    let (address, work) = (server.s3(), &work);
    let share = move |part: usize| {
        let mut connection = Connection::new(address, Duration::from_secs(60));
        let numbers = part * count / CONNECTIONS..(part + 1) * count / CONNECTIONS;
        numbers.map(|number| work(&mut connection, number)).collect::<Vec<T>>()
    };
    std::thread::scope(|scope| {
        let threads: Vec<_> = (0..CONNECTIONS).map(|part| scope.spawn(move || share(part))).collect();
        threads.into_iter().flat_map(|thread| thread.join().expect("the work succeeds")).collect()
    })
}
