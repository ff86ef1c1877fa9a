//! An account's quota under concurrent writes.

use e2e::bucket::{Bucket, State};
use e2e::parallel;
use e2e::program::esker_aws;
use e2e::request::Request;
use e2e::server::Server;

#[tokio::test]
async fn racing_writes_to_two_buckets_fill_their_accounts_quota_exactly() {
    let server = Server::start();
    let buckets =
        [Bucket::create(&server, State::Enabled).await, Bucket::create(&server, State::Enabled).await];
    buckets[0].put("before", &[0; 100]).await;
    let accounts = esker_aws(&server, &["account", "list"]).success();
    let account = accounts.split_whitespace().find(|word| word.parse::<u64>().is_ok()).expect("an account");
    esker_aws(&server, &["account", "quota", account, "2KB"]).success();
    let replies = parallel::map(&server, 64, |connection, number| {
        let put = Request::new("PUT", &format!("/{}/key", buckets[number % 2].name)).body([0u8; 100]);
        connection.exchange(put).expect("a reply")
    });
    let refused = replies.iter().filter(|reply| reply.status != 200).map(e2e::http::Response::failure);
    assert_eq!(refused.collect::<Vec<_>>(), vec![(403, "QuotaExceeded".to_owned()); 64 - 19]);
    buckets[0].delete_id("before").await;
    assert!(esker_aws(&server, &["account", "quota", "nobody"]).failure().contains("no account"));
    esker_aws(&server, &["account", "quota", account, "none"]).success();
    buckets[1].put("after", &[0; 100]).await;
}
