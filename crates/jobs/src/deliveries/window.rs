//! Decides which events may be sent next, and how far a delivery has come (changes 10). It does no IO.
//!
//! An event is handed out only when all earlier ones of its key are confirmed, or precede it in the same batch. That holds for
//! each claimant separately, so even two at once can't make a key's events first arrive out of order.

use esker_index::records::Position;
use esker_types::Timestamp;
use std::collections::{BTreeSet, VecDeque};

/// A message, or whatever else is sent for a change.
pub(crate) trait Item: Clone + Send + Sync + 'static {
    /// Those with the same key keep their order.
    fn key(&self) -> &str;
}

/// What a message reports.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Subject {
    Change,
    Test(Timestamp),
    Gap(Timestamp),
}

/// The messages from the first unconfirmed one on.
pub(super) struct Window<I> {
    entries: VecDeque<Entry<I>>,
    /// The ticket of the first entry.
    first: u64,
    /// The keys of the messages in flight.
    busy: BTreeSet<String>,
    /// The ticket of the first message that failed.
    failed: Option<u64>,
    progress: Progress,
}

/// What was confirmed without a hole.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Progress {
    pub(super) position: Position,
    pub(super) events: u64,
    /// How many steps of scans.
    pub(super) steps: usize,
    pub(super) test: Option<Timestamp>,
    pub(super) gap: Option<Timestamp>,
}

/// Messages that are sent, and confirmed, together.
pub(super) struct Batch<I> {
    tickets: Vec<u64>,
    pub(super) messages: Vec<I>,
    /// How many of them report changes.
    pub(super) events: u64,
    /// Whether it has only test events, which a target may refuse.
    pub(super) is_optional: bool,
}

struct Entry<I> {
    message: I,
    subject: Subject,
    state: State,
    /// The position that is reached once this and all earlier entries are confirmed.
    reaches: Option<Position>,
    /// How many steps of a scan are settled then.
    ends_steps: usize,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum State {
    Waiting,
    Sent,
    Confirmed,
}

impl<I: Item> Window<I> {
    pub(super) fn new(position: Position) -> Window<I> {
        let progress = Progress { position, events: 0, steps: 0, test: None, gap: None };
        Window { entries: VecDeque::new(), first: 0, busy: BTreeSet::new(), failed: None, progress }
    }

    pub(super) fn len(&self) -> usize {
        self.entries.len()
    }

    pub(super) fn is_empty(&self) -> bool {
        self.entries.is_empty()
    }

    pub(super) fn progress(&self) -> Progress {
        self.progress
    }

    pub(super) fn push(&mut self, subject: Subject, message: I) {
        self.entries.push_back(Entry {
            message,
            subject,
            state: State::Waiting,
            reaches: None,
            ends_steps: 0,
        });
    }

    /// Notes that all messages of the changes up to here were pushed.
    pub(super) fn pass(&mut self, position: Position) {
        match self.entries.back_mut() {
            Some(last) => last.reaches = Some(position),
            None => self.progress.position = position,
        }
    }

    /// Notes that all messages of a step of a scan were pushed.
    pub(super) fn pass_step(&mut self) {
        *self.entries.back_mut().map_or(&mut self.progress.steps, |last| &mut last.ends_steps) += 1;
    }

    /// Up to `most` messages that may be sent now, in order.
    pub(super) fn take(&mut self, most: usize) -> Option<Batch<I>> {
        let mut batch = Batch { tickets: Vec::new(), messages: Vec::new(), events: 0, is_optional: true };
        let entries = (self.first..self.failed.unwrap_or(u64::MAX)).zip(&mut self.entries);
        let ready = entries
            .filter(|(_, entry)| entry.state == State::Waiting && !self.busy.contains(entry.message.key()));
        for (ticket, entry) in ready.take(most) {
            entry.state = State::Sent;
            batch.tickets.push(ticket);
            batch.messages.push(entry.message.clone());
            batch.events += u64::from(entry.subject == Subject::Change);
            batch.is_optional &= matches!(entry.subject, Subject::Test(_));
        }
        self.busy.extend(batch.messages.iter().map(|message| message.key().to_owned()));
        (!batch.tickets.is_empty()).then_some(batch)
    }

    /// From now on only earlier messages are handed out. The position thus stops right before a message that failed, and an
    /// operator who skips one change drops no other. Returns whether no earlier message has failed.
    pub(super) fn fail(&mut self, batch: &Batch<I>) -> bool {
        let is_first = self.failed.is_none_or(|failed| batch.tickets[0] < failed);
        if is_first {
            self.failed = Some(batch.tickets[0]);
        }
        is_first
    }

    /// Records that the target has these messages.
    pub(super) fn confirm(&mut self, batch: &Batch<I>) {
        for (ticket, message) in batch.tickets.iter().zip(&batch.messages) {
            let place = usize::try_from(ticket - self.first).expect("a window is short");
            self.entries[place].state = State::Confirmed;
            self.busy.remove(message.key());
        }
        while let Some(entry) = self.entries.pop_front_if(|entry| entry.state == State::Confirmed) {
            self.first += 1;
            self.progress.position = entry.reaches.unwrap_or(self.progress.position);
            self.progress.steps += entry.ends_steps;
            match entry.subject {
                Subject::Change => self.progress.events += 1,
                Subject::Test(date) => self.progress.test = Some(date),
                Subject::Gap(date) => self.progress.gap = Some(date),
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use esker_sinks::Message;
    use esker_types::Sequence;
    use proptest::prelude::*;
    use proptest::sample::Index;

    impl Item for Message {
        fn key(&self) -> &str {
            &self.key
        }
    }

    proptest! {
        // changes 10
        #[test]
        fn after_failures_the_position_reaches_the_first_message_that_failed(
            messages in prop::collection::vec((0..3u8, prop::bool::weighted(0.1)), 0..40),
            order in prop::collection::vec(any::<Index>(), 40),
        ) {
            let at = |sequence| Position { sequence: Sequence(sequence), mark: 0 };
            let mut window = Window::new(at(0));
            for (sequence, (key, fails)) in (1..).zip(&messages) {
                window.push(Subject::Change, Message { id: fails.to_string(), key: key.to_string(), body: "".into() });
                window.pass(at(sequence));
                window.pass_step();
            }
            let mut in_flight = Vec::new();
            for index in order {
                in_flight.extend(std::iter::from_fn(|| window.take(1)));
                if !in_flight.is_empty() {
                    let batch = in_flight.swap_remove(index.index(in_flight.len()));
                    if batch.messages[0].id == "true" { window.fail(&batch); } else { window.confirm(&batch); }
                }
            }
            let good = messages.iter().take_while(|(_, fails)| !fails).count();
            prop_assert_eq!((window.progress().position, window.progress().steps), (at(good as u64), good));
        }

        // changes 10
        #[test]
        fn keys_keep_their_order_and_the_position_stops_right_before_the_first_unconfirmed_event(
            changes in prop::collection::vec((0..4u8, 0..3usize), 0..40),
            turns in prop::collection::vec((1..4usize, any::<Option<Index>>()), 0..120),
        ) {
            let at = |sequence| Position { sequence: Sequence(sequence), mark: 0 };
            // The key and the sequence of each message, and whether it is confirmed.
            let (mut window, mut model) = (Window::new(at(0)), Vec::new());
            for (sequence, (key, rules)) in (1..).zip(&changes) {
                for _ in 0..*rules {
                    let message = Message { id: model.len().to_string(), key: key.to_string(), body: "".into() };
                    window.push(Subject::Change, message);
                    model.push((*key, sequence, false));
                }
                window.pass(at(sequence));
            }
            let ids = |batch: &Batch<Message>| -> Vec<usize> { batch.messages.iter().map(|it| it.id.parse().unwrap()).collect() };
            let mut in_flight = Vec::new();
            for (most, confirmed) in turns {
                if let Some(batch) = window.take(most) {
                    let ids = ids(&batch);
                    prop_assert!(ids.is_sorted() && ids.len() <= most);
                    for id in &ids {
                        let is_settled = |other: usize| model[other].0 != model[*id].0 || model[other].2 || ids.contains(&other);
                        prop_assert!(!model[*id].2 && (0..*id).all(is_settled));
                    }
                    in_flight.push(batch);
                }
                prop_assert_eq!(in_flight.is_empty(), window.is_empty(), "it never stalls");
                if let Some(index) = confirmed.filter(|_| !in_flight.is_empty()) {
                    let batch = in_flight.swap_remove(index.index(in_flight.len()));
                    window.confirm(&batch);
                    ids(&batch).into_iter().for_each(|id| model[id].2 = true);
                }
                let open = model.iter().position(|(.., is_confirmed)| !is_confirmed);
                let expected = open.map_or(changes.len() as u64, |open| model[open].1 - 1);
                prop_assert_eq!(window.progress().position, at(expected));
                prop_assert_eq!(window.progress().events, open.unwrap_or(model.len()) as u64);
            }
        }
    }
}
