//! Random commands on a queue, against a list of messages. The group checks every invariant after each.

use super::with_queue;
use crate::support::deliveries::{QUEUE, create_queue, on_queue, on_target, queue};
use crate::support::rows::Group;
use bytes::Bytes;
use esker_index::command::{QueueChange, SweepQueues, TargetChange};
use esker_index::keys::RowKind;
use esker_index::outcome::{Done, Marker, Refusal, Step};
use esker_index::query::{CountInFlight, GetMessages, HasDroppedQueues, PeekQueue};
use esker_index::records::{MessageRecord, QueueAttributes, Receipt};
use esker_types::Timestamp;
use proptest::collection::vec;
use proptest::prelude::*;
use proptest::sample::Index;

#[derive(Clone, Debug)]
enum Action {
    Send(usize),
    Receive(u32, Option<u32>),
    /// With receipts of any age.
    Delete(Vec<Index>),
    SetVisibility(Vec<(Index, u32)>),
    Configure(u32, u32),
    Trim,
    Purge,
    Recreate,
    Sweep,
}

/// Pauses and timeouts are multiples of 10 s, so that many commands meet a deadline exactly.
fn seconds() -> impl Strategy<Value = u32> {
    (0..4_u32).prop_map(|tens| tens * 10)
}

fn action() -> impl Strategy<Value = Action> {
    prop_oneof![
        8 => (0..6_usize).prop_map(Action::Send),
        8 => (1..=4_u32, proptest::option::of(seconds())).prop_map(|(max, seconds)| Action::Receive(max, seconds)),
        4 => vec(any::<Index>(), 0..4).prop_map(Action::Delete),
        4 => vec((any::<Index>(), seconds()), 0..4).prop_map(Action::SetVisibility),
        2 => (seconds(), seconds()).prop_map(|(visibility, more)| Action::Configure(visibility, 60 + more)),
        3 => Just(Action::Trim),
        2 => prop_oneof![Just(Action::Purge), Just(Action::Recreate), Just(Action::Sweep)],
    ]
}

#[derive(Default)]
struct Model {
    id: u64,
    attributes: QueueAttributes,
    /// By their numbers; none once they are deleted.
    messages: Vec<Option<MessageRecord>>,
    /// All that were ever given out, also before a purge.
    receipts: Vec<Receipt>,
}

fn after(time: Timestamp, seconds: u32) -> Timestamp {
    time.plus_millis(u64::from(seconds) * 1000)
}

impl Model {
    fn present(&self) -> impl Iterator<Item = (usize, &MessageRecord)> {
        self.messages.iter().enumerate().filter_map(|(number, message)| Some((number, message.as_ref()?)))
    }

    fn slot(&mut self, receipt: Receipt) -> Option<&mut Option<MessageRecord>> {
        (receipt.queue == self.id)
            .then(|| &mut self.messages[usize::try_from(receipt.number).expect("it is small")])
    }

    fn receipt(&self, index: Index) -> Option<Receipt> {
        let recent = &self.receipts[self.receipts.len().saturating_sub(12)..];
        (!recent.is_empty()).then(|| *index.get(recent))
    }

    fn receive(&mut self, now: Timestamp, max: u32, seconds: u32) -> Done {
        let mut visible: Vec<_> = self.present().map(|(number, it)| (it.visible_at, number)).collect();
        visible.retain(|(at, _)| *at <= now);
        visible.sort();
        let before = self.receipts.len();
        for (_, number) in visible.into_iter().take(max as usize) {
            let message = self.messages[number].as_mut().expect("it is present");
            message.receives += 1;
            message.visible_at = after(now, seconds);
            message.first_received.get_or_insert(now);
            self.receipts.push(Receipt { queue: self.id, number: number as u64, receives: message.receives });
        }
        Done::Received(self.receipts[before..].to_vec())
    }

    fn hide(&mut self, now: Timestamp, receipt: Receipt, seconds: u32) -> Result<Marker, Refusal> {
        let message = self.slot(receipt).and_then(Option::as_mut);
        let in_flight =
            message.filter(|message| message.receives == receipt.receives && message.visible_at > now);
        in_flight.ok_or(Refusal::PreconditionFailed)?.visible_at = after(now, seconds);
        Ok(Marker::None)
    }

    fn run(&mut self, group: &mut Group, action: Action) {
        let now = group.now;
        let (change, expected) = match action {
            Action::Send(count) => {
                let bodies: Vec<Bytes> =
                    (0..count).map(|at| (self.messages.len() + at).to_string().into()).collect();
                let message = |body| MessageRecord {
                    body,
                    sent: now,
                    visible_at: now,
                    receives: 0,
                    first_received: None,
                };
                self.messages.extend(bodies.iter().cloned().map(message).map(Some));
                (QueueChange::Send(bodies), Done::Nothing)
            }
            Action::Receive(max, visibility_seconds) => {
                let seconds = visibility_seconds.unwrap_or(self.attributes.visibility_seconds);
                (QueueChange::Receive { max, visibility_seconds }, self.receive(now, max, seconds))
            }
            Action::Delete(chosen) => {
                let receipts: Vec<_> = chosen.into_iter().filter_map(|index| self.receipt(index)).collect();
                for receipt in &receipts {
                    self.slot(*receipt).map(Option::take);
                }
                (QueueChange::Delete(receipts), Done::Nothing)
            }
            Action::SetVisibility(chosen) => {
                let entries: Vec<_> = chosen
                    .into_iter()
                    .filter_map(|(index, seconds)| Some((self.receipt(index)?, seconds)))
                    .collect();
                let outcomes =
                    entries.iter().map(|(receipt, seconds)| self.hide(now, *receipt, *seconds)).collect();
                (QueueChange::SetVisibility(entries), Done::Batch { outcomes })
            }
            Action::Trim => {
                for slot in &mut self.messages {
                    slot.take_if(|message| after(message.sent, self.attributes.retention_seconds) <= now);
                }
                (QueueChange::Trim, Done::Step(Step::Finished))
            }
            Action::Configure(visibility, retention) => return self.configure(group, visibility, retention),
            Action::Purge => return self.empty(group, TargetChange::PurgeQueue),
            Action::Recreate => return self.empty(group, TargetChange::DeleteQueue),
            Action::Sweep => return self.sweep(group),
        };
        assert_eq!(group.run(on_queue(change)), Ok(expected));
    }

    fn configure(&mut self, group: &mut Group, visibility_seconds: u32, retention_seconds: u32) {
        self.attributes = QueueAttributes { visibility_seconds, retention_seconds, ..self.attributes };
        let (visibility_seconds, retention_seconds) = (Some(visibility_seconds), Some(retention_seconds));
        let change =
            TargetChange::ConfigureQueue { visibility_seconds, retention_seconds, wait_seconds: None };
        assert_eq!(group.run(on_target(QUEUE, change)), Ok(Done::Nothing));
    }

    fn empty(&mut self, group: &mut Group, change: TargetChange) {
        let is_deleted = change == TargetChange::DeleteQueue;
        assert_eq!(group.run(on_target(QUEUE, change)), Ok(Done::Nothing));
        if is_deleted {
            assert_eq!(group.run(on_queue(QueueChange::Trim)), Err(Refusal::NoSuchTarget));
            assert_eq!(group.run(create_queue(QUEUE)), Ok(Done::Nothing));
            self.attributes = QueueAttributes::default();
        }
        (self.id, self.messages) = (queue(group).expect("a queue").id, Vec::new());
    }

    /// Leaves only the messages of the present queue.
    fn sweep(&self, group: &mut Group) {
        while group.answer(&HasDroppedQueues) {
            assert_eq!(group.run(SweepQueues.into()), Ok(Done::Step(Step::More)));
        }
        assert_eq!(group.run(SweepQueues.into()), Ok(Done::Step(Step::Finished)));
        let rows = group.rows.iter().filter(|(row, _)| row.starts_with(RowKind::Message.tag()));
        assert_eq!(rows.count(), self.present().count());
    }

    fn compare(&self, group: &Group) {
        let receipts =
            (0..=self.messages.len() as u64).map(|number| Receipt { queue: self.id, number, receives: 0 });
        let stored = group.answer(&GetMessages { receipts: receipts.collect() });
        assert!(stored.iter().map(|(_, message)| message).eq(self.present().map(|(_, message)| message)));
        // A caller whose clock is behind gets the answer for the group's time.
        for asked in [Timestamp(0), after(group.now, 10)] {
            let hidden =
                self.present().filter(|(_, message)| message.visible_at > asked.max(group.now)).count();
            let peek = PeekQueue { target: QUEUE.into(), now: asked, awaits: None };
            let (queue, is_any_visible) = group.answer(&peek).expect("a queue");
            assert_eq!((queue.attributes, queue.messages), (self.attributes, stored.len() as u64));
            assert_eq!(is_any_visible, hidden < stored.len());
            let in_flight = group.answer(&CountInFlight { target: QUEUE.into(), now: asked });
            assert_eq!(in_flight.map(|(_, count)| count), Some(hidden as u64));
        }
    }
}

proptest! {
    // changes 13
    #[test]
    fn a_queue_behaves_like_a_list_of_messages(steps in vec((any::<bool>(), action()), 1..80)) {
        let mut group = with_queue();
        let mut model = Model { id: queue(&group).expect("a queue").id, ..Model::default() };
        for (waits, action) in steps {
            group.now = after(group.now, if waits { 10 } else { 0 });
            model.run(&mut group, action);
            model.compare(&group);
        }
    }
}
