//! What may be deleted.

use esker_durability::{Activity, StoredData, candidates};
use esker_types::{DataId, GroupId, Timestamp};

fn data(group: u16, n: u64) -> DataId {
    DataId::new(1_700_000_000_000, GroupId(group), n)
}

fn at(millis: u64) -> Timestamp {
    Timestamp::from_millis(millis)
}

#[test]
fn quiet_data_is_asked_about_by_owning_group() {
    let idle = |data, ms| StoredData { data, activity: Activity::Idle { since: at(ms) } };
    let page = [
        idle(data(3, 1), 1_000),
        idle(data(3, 2), 1_001),
        StoredData { data: data(3, 3), activity: Activity::Writing },
        idle(data(4, 4), 0),
        idle(data(4, 4), 0),
        idle(data(4, 5), 0),
        idle(data(4, 6), 0),
    ];
    let chosen = candidates(&page, at(2_000), 1_000, 2);
    let expected = [(GroupId(3), vec![data(3, 1)]), (GroupId(4), vec![data(4, 4), data(4, 5)])];
    assert_eq!(chosen, expected.into());
    assert_eq!(candidates(&page, at(500), 1_000, 2), [].into());
}
