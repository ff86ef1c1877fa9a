//! A queue whose policy refuses the clients' bucket at first. Its events must wait, and arrive later (changes 12).

use super::{QUEUE, TURN_PAUSE, id};
use crate::clients::{BUCKET, Session};
use crate::world::gateway::Gateway;
use esker_index::command::TargetChange;
use esker_index::query::ListDeliveries;
use esker_index::records::TargetOptions;
use tokio::time::sleep;

pub(super) const ADMITTING: &str = r#"{"Statement":{"Effect":"Allow","Principal":{"Service":"s3.amazonaws.com"},"Action":"sqs:SendMessage"}}"#;
/// How many of the consumer's turns a refusal lasts, so that faults meet it.
const REFUSED_TURNS: u32 = 6;

pub(super) fn refusing() -> String {
    let condition = format!(r#""Condition":{{"ArnNotLike":{{"aws:SourceArn":"arn:aws:s3:::{BUCKET}"}}}}"#);
    ADMITTING.replace(r#""Action""#, &format!(r#"{condition},"Action""#))
}

/// Admits the bucket once its delivery has shown the refusal for a while, or clients are told to stop.
pub(super) async fn admit_later(host: &Gateway, session: &Session) {
    let mut turns = 0;
    while turns < REFUSED_TURNS && *host.go_on.borrow() {
        sleep(TURN_PAUSE).await;
        let all = session.ask_groups(ListDeliveries { only_due: false }).await.unwrap_or_default();
        for status in all.iter().flatten() {
            if status.error.as_ref().is_some_and(|error| error.contains("queue's policy")) {
                if status.name.as_str() != BUCKET {
                    host.oracle.wrong(format!("the queue's policy admits the bucket of {status:?}"));
                }
                turns += u32::from(status.unread > 0);
            }
        }
    }
    host.plan.deliveries.state().was_refused = turns > 0;
    // Before the first attempt, which may take effect although it fails.
    host.plan.deliveries.state().is_refusing = false;
    let admit = async || {
        let change = TargetChange::ConfigureQueue {
            visibility_seconds: None,
            retention_seconds: None,
            wait_seconds: None,
        };
        let options = TargetOptions { policy: Some(ADMITTING.to_owned()), ..TargetOptions::default() };
        session.objects.change_target_with(&id(session, QUEUE), change, options).await
    };
    host.retry(admit).await;
}
