//! What a delivery sends, and how: events, or the objects themselves. Order, progress and takeover are the worker's.

use super::Deliveries;
use super::window::{Item, Subject};
use crate::job::S3Future;
use esker_index::command::{DeliveryChange, DeliveryReport};
use esker_index::query::DeliveryPage;
use esker_index::records::{ChangeRecord, DeliveryRecord, Position};
use esker_objects::Objects;
use esker_s3::S3Error;
use esker_types::Sequence;
use futures::future::BoxFuture;

/// Each has at most one item, so that a retry begins with the one that failed, and sends nothing else before that is settled.
pub(crate) type Steps<I> = Vec<Option<I>>;

/// Turns one delivery's changes into items. It lives as long as a claim.
pub(crate) trait Courier: Send + Sync + 'static {
    type Item: Item;
    type Recipient: Recipient<Self::Item>;

    /// The items that go before a page's changes, unless an earlier page had them.
    fn notices(&mut self, _page: &DeliveryPage) -> Vec<(Subject, Self::Item)> {
        Vec::new()
    }

    /// Learns the delivery's row as it is since the last report.
    fn observe(&mut self, _record: &DeliveryRecord) {}

    /// The items for one change of the page.
    fn items(
        &mut self,
        objects: &Objects,
        page: &DeliveryPage,
        position: Position,
        change: &ChangeRecord,
    ) -> Result<Vec<Self::Item>, S3Error>;

    /// The next steps of a scan, whose items come from no change, if it has such work. The changes up to `read` are ahead of them.
    fn scan<'a>(
        &'a mut self,
        _objects: &'a Objects,
        _read: Sequence,
    ) -> S3Future<'a, Option<Steps<Self::Item>>> {
        Box::pin(async move { Ok(None) })
    }

    /// Looks up the target.
    fn recipient<'a>(&'a mut self, all: &'a Deliveries) -> S3Future<'a, Self::Recipient>;

    /// Learns the first item that has failed.
    fn note_failure(&mut self, _item: &Self::Item) {}

    /// The command for a report. So many more steps of `scan` are settled than at the last one.
    fn report(&mut self, report: DeliveryReport, _steps: usize) -> DeliveryChange {
        DeliveryChange::Report(report)
    }
}

/// A target as it was a moment ago.
pub(crate) trait Recipient<I>: Clone + Send + Sync + 'static {
    /// Its label in metrics.
    fn kind(&self) -> &'static str;

    /// Most items of a batch, and most batches in flight.
    fn limits(&self) -> (usize, usize);

    /// Returns once all items are settled.
    fn send<'a>(&'a self, items: &'a [I]) -> BoxFuture<'a, Result<(), String>>;
}
