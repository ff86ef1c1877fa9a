//! What backups and reports of lost data make of deltas (thin 19).

use super::pair;
use crate::support::requests::{data, target};
use crate::support::rows::Group;
use crate::support::snapshots::take;
use crate::support::thin::{plain, rewrite, thinned, upload};
use esker_index::backup::{Inventory, LossFinder, LostItem, portable};
use esker_index::command::RecordLoss;
use esker_index::invariants;
use esker_index::outcome::Refusal;
use esker_index::records::LossState;
use esker_index::rows::{MemoryRows, Rows as _};
use esker_types::BlobId;

/// What lacks `data(number)`, and whether that is accepted.
fn losses(group: &Group, number: u64) -> Vec<(LostItem, bool)> {
    let mut finder = LossFinder::new([data(number)].into());
    let found = group.rows.iter().filter_map(|(key, value)| finder.add(key, value).expect("a row"));
    found.map(|loss| (loss.item, loss.is_accepted)).collect()
}

#[test]
fn a_backup_has_each_base_once_also_when_no_version_uses_it() {
    let (mut group, old, new) = pair(plain);
    let base = upload(&mut group, plain("a", 3));
    let base = rewrite(&mut group, base.compress(4));
    rewrite(&mut group, old.delta(&base, 5));
    rewrite(&mut group, new.delta(&base, 6));
    for is_removed in [false, true] {
        if is_removed {
            group.run(base.remove()).expect("it is removed");
        }
        let (mut inventory, mut rows, mut used) = (Inventory::default(), MemoryRows::default(), Vec::new());
        for (key, value) in group.rows.iter() {
            let Some(value) = portable(key, value.clone()).expect("a row") else { continue };
            used.extend(inventory.add(key, &value).expect("a row"));
            rows.put(key.to_vec(), value.to_vec());
        }
        assert_eq!(used, [(data(4), 3), (data(5), 2), (data(6), 2)]);
        assert_eq!(invariants::check(&rows), Ok(()));
    }
}

#[test]
fn a_lost_base_names_all_its_deltas_wherever_their_manifests_sort() {
    let mut group = thinned();
    let [base, before, after] = [20, 1, 2].map(|number| upload(&mut group, plain("a", number)));
    let (before, after) =
        (rewrite(&mut group, before.delta(&base, 10)), rewrite(&mut group, after.delta(&base, 30)));
    assert!(before.manifest() < base.manifest() && base.manifest() < after.manifest());
    upload(&mut group, plain("whole", 3));
    let [of_base, of_before, of_after] =
        [&base, &before, &after].map(|it| LostItem::Version(it.record.id.clone()));
    let expected = [&of_after, &of_before, &of_base].map(|item| (item.clone(), false));
    assert_eq!(losses(&group, 20), expected);
    assert_eq!(losses(&group, 10), [(of_before.clone(), false)]);

    for command in [base.remove(), take("s"), after.remove()] {
        group.run(command).expect("it is done");
    }
    let sorted = |mut found: Vec<(LostItem, bool)>| {
        found.sort_by_key(|(item, _)| matches!(item, LostItem::Kept(_)));
        found
    };
    let kept = LostItem::Kept(after.record.id);
    assert_eq!(sorted(losses(&group, 20)), [(of_before.clone(), false), (kept.clone(), false)]);

    let blobs = vec![BlobId { data: data(20), chunk: 0 }];
    group.run(RecordLoss { state: LossState::Accepted, blobs }.into()).expect("it is recorded");
    assert_eq!(sorted(losses(&group, 20)), [(of_before, true), (kept, true)]);
    assert_eq!(group.run(before.copy_to(target("b"))), Err(Refusal::SourceDataLost));
}
