//! Records of lost data: their contract, random commands, and whether the index agrees.

use super::commands::Dice;
use super::engines::Host;
use super::model::Model;
use esker_index::command::RecordLoss;
use esker_index::outcome::{Done, Outcome, Refusal};
use esker_index::query::{GetLoss, ListUnreadable};
use esker_index::records::LossState;
use esker_types::{BlobId, FormatLevel};

impl Model {
    pub(super) fn record_loss(&mut self, RecordLoss { state, blobs }: &RecordLoss) -> Outcome {
        if self.cluster.level < FormatLevel::Five {
            return Err(Refusal::Malformed);
        }
        for blob in blobs.iter().filter(|blob| self.settled.contains(&blob.data)) {
            let is_known = self.accepted.contains(&blob.data)
                || self.unreadable.iter().any(|found| found.data == blob.data);
            match state {
                LossState::None => self.unreadable.retain(|found| found != blob),
                LossState::Found => self.unreadable.extend((!is_known).then_some(*blob)),
                LossState::Accepted => {
                    self.unreadable.retain(|found| found.data != blob.data);
                    self.accepted.insert(blob.data);
                }
            }
        }
        Ok(Done::Nothing)
    }
}

/// About some of the data that was named so far.
pub(super) fn command(model: &Model, dice: Dice) -> RecordLoss {
    let known = model.settled.iter().chain(&model.condemned);
    let chosen = (0..64).zip(known).filter(|(at, _)| dice.entropy >> at & 3 != 0);
    let blobs = chosen.map(|(_, data)| BlobId { data: *data, chunk: u32::from(dice.pick % 2) }).collect();
    let state = [LossState::None, LossState::Found, LossState::Accepted][usize::from(dice.other % 3)];
    RecordLoss { state, blobs }
}

pub(super) fn losses_agree(host: &Host, model: &Model) {
    for &data in model.settled.iter().chain(&model.condemned) {
        let is_found = model.unreadable.iter().any(|found| found.data == data);
        let state = match (model.accepted.contains(&data), is_found) {
            (true, _) => LossState::Accepted,
            (false, true) => LossState::Found,
            (false, false) => LossState::None,
        };
        assert_eq!(host.answer(&GetLoss { data }), state);
    }
    let mut found: Vec<BlobId> = Vec::new();
    loop {
        let page = host.answer(&ListUnreadable { after: found.last().map(|blob| blob.data), limit: 2 });
        if page.is_empty() {
            break;
        }
        found.extend(page);
    }
    assert!(found.iter().eq(&model.unreadable), "{found:?}");
}
