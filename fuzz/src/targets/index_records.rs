//! The stored and sent formats of the version index. Each value has one encoding in the format version that is
//! written: replicas compare hashes of these bytes.

use bytes::Bytes;
use esker_index::command::Command;
use esker_index::outcome::OutcomeRecord;
use esker_index::query::{Answer, Query, QueryKind};
use esker_index::records::{
    AclRecord, BucketRecord, ChangeRecord, CompletedRecord, DataRecord, DeliveryRecord, DeliveryRules,
    DeltaCount, DirectoryEntry, FeedRecord, GarbageRecord, GroupRecord, IdentitiesRecord,
    IdentityChangeRecord, IdentityRecord, ManifestRecord, MessageRecord, NodeRecord, PartPage,
    PlacementState, QueueRecord, ReaderRecord, Record, RepairRecord, TagsRecord, TargetRecord,
    ThinningRecord, TopologyRecord, UploadRecord, VersionRecord,
};
use esker_types::FormatLevel;
use std::fmt::Debug;

/// The golden bytes of all records, outcomes, commands, queries and answers.
pub fn seeds() -> Vec<Vec<u8>> {
    let files = [
        include_str!("../../../crates/index/tests/golden/records-v1.txt"),
        include_str!("../../../crates/index/tests/golden/outcomes-v1.txt"),
        include_str!("../../../crates/index/tests/golden/commands-v1.txt"),
        include_str!("../../../crates/index/tests/golden/cluster-records-v1.txt"),
        include_str!("../../../crates/index/tests/golden/cluster-outcomes-v1.txt"),
        include_str!("../../../crates/index/tests/golden/cluster-commands-v1.txt"),
        include_str!("../../../crates/index/tests/golden/queries-v1.txt"),
        include_str!("../../../crates/index/tests/golden/answers-v1.txt"),
        include_str!("../../../crates/index/tests/golden/level-2.txt"),
        include_str!("../../../crates/index/tests/golden/level-3-identities.txt"),
        include_str!("../../../crates/index/tests/golden/level-3-guarded.txt"),
        include_str!("../../../crates/index/tests/golden/level-3-attachments.txt"),
        include_str!("../../../crates/index/tests/golden/level-3-locks.txt"),
        include_str!("../../../crates/index/tests/golden/level-5-feed.txt"),
        include_str!("../../../crates/index/tests/golden/level-5-notifications.txt"),
        include_str!("../../../crates/index/tests/golden/level-6-thin.txt"),
    ];
    files.iter().flat_map(|text| golden(text)).collect()
}

/// The values of a golden file: a line `# name`, then lines of hex.
pub(crate) fn golden(text: &str) -> Vec<Vec<u8>> {
    let value = |section: &str| {
        let (_name, digits) = section.split_once('\n').expect("a name, then bytes");
        hex::decode(digits.replace('\n', "")).expect("hex")
    };
    text.split("# ").skip(1).map(value).collect()
}

/// Decodes `data` as every kind of value.
pub fn run(data: &[u8]) {
    let data = Bytes::copy_from_slice(data);
    if let Ok(command) = Command::decode(data.clone()) {
        assert_eq!(command.encode(), data, "a command has one encoding");
        assert_eq!(Command::decode(command.encode()), Ok(command));
    }
    if let Ok(query) = Query::decode(data.clone()) {
        assert_eq!(query.encode(), data, "a query has one encoding");
    }
    for answer in QueryKind::ALL.iter().filter_map(|kind| Answer::decode(*kind, data.clone()).ok()) {
        // An older version of a record in it is written in the newest.
        assert_eq!(Answer::decode(answer.kind(), answer.encode(FormatLevel::NEWEST)), Ok(answer));
    }
    record::<OutcomeRecord>(&data);
    record::<GroupRecord>(&data);
    record::<DirectoryEntry>(&data);
    record::<BucketRecord>(&data);
    record::<VersionRecord>(&data);
    record::<AclRecord>(&data);
    record::<ManifestRecord>(&data);
    record::<DataRecord>(&data);
    record::<GarbageRecord>(&data);
    record::<UploadRecord>(&data);
    record::<PartPage>(&data);
    record::<CompletedRecord>(&data);
    record::<NodeRecord>(&data);
    record::<TopologyRecord>(&data);
    record::<PlacementState>(&data);
    record::<RepairRecord>(&data);
    record::<TagsRecord>(&data);
    record::<IdentitiesRecord>(&data);
    record::<IdentityRecord>(&data);
    record::<IdentityChangeRecord>(&data);
    record::<ChangeRecord>(&data);
    record::<FeedRecord>(&data);
    record::<ReaderRecord>(&data);
    record::<TargetRecord>(&data);
    record::<QueueRecord>(&data);
    record::<MessageRecord>(&data);
    record::<DeliveryRecord>(&data);
    record::<DeliveryRules>(&data);
    record::<DeltaCount>(&data);
    record::<ThinningRecord>(&data);
}

fn record<T: Record + PartialEq + Debug>(data: &Bytes) {
    if let Ok(record) = T::decode(data.clone()) {
        for level in FormatLevel::ALL {
            let encoded = Bytes::from(record.encode(level));
            if data.first() == encoded.first() {
                assert_eq!(encoded, data, "a {} has one encoding", T::NAME);
            }
        }
        assert_eq!(T::decode(record.encode(FormatLevel::NEWEST).into()).as_ref(), Ok(&record));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_seeds_are_values() {
        let commands = golden(include_str!("../../../crates/index/tests/golden/commands-v1.txt"));
        assert!(commands.len() >= 18, "{}", commands.len());
        assert!(commands.into_iter().all(|bytes| Command::decode(bytes.into()).is_ok()));
    }
}
