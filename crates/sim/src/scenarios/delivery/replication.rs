//! Replication of the followed buckets that keep versions. At the end the store must have their current objects (changes 29, 30).

use super::super::job_client::root;
use super::{Deliveries, id, sequence};
use crate::clients::Session;
use crate::world::gateway::{Gateway, PAUSE};
use esker_client::{Method, Request};
use esker_index::command::{PutReplication, ReplicationRules, TargetChange};
use esker_objects::bucket_settings::BucketSetting as _;
use esker_objects::replication::Replication;
use esker_s3::S3Error;
use esker_s3::xml::read::replication_configuration;
use esker_types::VersioningState;
use http::header::ETAG;
use std::time::Duration;
use tokio::time::sleep;

const STORE: &str = "store";

/// Puts a rule for all objects, existing ones too, once the bucket keeps versions.
pub(super) async fn configure(host: &Gateway, session: &Session) {
    let objects = &session.objects;
    while host.retry(async || objects.bucket(&session.bucket).await).await.1.versioning
        != VersioningState::Enabled
    {
        if !*host.go_on.borrow() {
            return;
        }
        sleep(4 * PAUSE).await;
    }
    host.retry(async || put_rules(session).await).await;
    host.plan.deliveries.state().replicated.push(session.bucket.to_string());
}

async fn put_rules(session: &Session) -> Result<(), S3Error> {
    let (objects, bucket, target) = (&session.objects, &session.bucket, id(session, STORE));
    if objects.target(&target).await?.is_none() {
        let store =
            objects.seal_target("s3+https://store.invalid".to_owned(), Some("access:secret"), None)?;
        objects.change_target(&target, TargetChange::Add(store)).await?;
    }
    let xml = format!(
        "<ReplicationConfiguration><Role>arn:aws:iam::{}:role/{STORE}</Role><Rule><Prefix/><Status>Enabled</Status>\
         <ExistingObjectReplication><Status>Enabled</Status></ExistingObjectReplication>\
         <Destination><Bucket>arn:aws:s3:::{bucket}</Bucket></Destination></Rule></ReplicationConfiguration>",
        objects.first_account().id
    );
    let configuration = replication_configuration(xml.as_bytes()).expect("good rules");
    let setting =
        Replication::new(configuration, &root(objects).creator()?.encode(), None, sequence(session).await?)
            .encode();
    let rules = ReplicationRules { setting, target, destinations: vec![(**bucket).clone()] };
    objects
        .command(bucket, |bucket| PutReplication { bucket, rules: Some(rules.clone()) }.into())
        .await
        .map(drop)
}

impl Deliveries {
    /// Compares the store with the buckets once nothing is due, and ends the replication. Returns the first difference.
    ///
    /// # Errors
    /// A request failed.
    pub async fn unreplicated(&self, session: &Session) -> Result<Option<String>, S3Error> {
        let buckets = self.state().replicated.clone();
        for bucket in &buckets {
            let session = &session.in_bucket(bucket);
            let versions = session.versions().await?;
            let store = self.state().store.at(Duration::MAX).clone();
            // A marker without an author is sent only from the feed.
            for entry in versions
                .iter()
                .filter(|it| it.latest && (it.record.object().is_some() || it.record.author.is_some()))
            {
                let request =
                    Request::object(Method::HEAD, bucket, entry.key.as_str()).into_http().expect("a request");
                let there = store.get(request.uri().path()).and_then(|object| object[ETAG].to_str().ok());
                if there != entry.record.object().map(|object| object.etag.quoted()).as_deref() {
                    return Ok(Some(format!("the store has {there:?} for {entry:?} of {bucket}")));
                }
                session.oracle.saw("current object replicated");
            }
            session
                .objects
                .command(&session.bucket, |bucket| PutReplication { bucket, rules: None }.into())
                .await?;
        }
        Ok(None)
    }
}
