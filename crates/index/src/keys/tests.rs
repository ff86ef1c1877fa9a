//! The order of row keys, and the table of their kinds.

use super::*;
use proptest::prelude::*;

fn object_key() -> impl Strategy<Value = Vec<u8>> {
    prop::collection::vec(prop_oneof![Just(0u8), Just(1), Just(0xfe), Just(0xff), any::<u8>()], 0..6)
}

proptest! {
    #[test]
    fn version_rows_sort_by_key_then_newest_first(a in object_key(), b in object_key(), s: u64, t: u64) {
        let id = BucketId(7);
        let row = version(id, &a, Sequence(s));
        prop_assert_eq!(split_version(&row), Some((a.clone(), Sequence(s))));
        let by_value = a.cmp(&b).then(t.cmp(&s));
        prop_assert_eq!(row.cmp(&version(id, &b, Sequence(t))), by_value);
    }

    #[test]
    fn a_keys_rows_are_one_contiguous_range(a in object_key(), b in object_key(), s: u64) {
        let start = key_versions(BucketId(7), &a);
        let row = version(BucketId(7), &b, Sequence(s));
        prop_assert_eq!(start <= row && row < prefix_end(&start), a == b);
    }

    #[test]
    fn versions_from_splits_keys_at_the_text(text in object_key(), key in object_key(), s: u64) {
        let row = version(BucketId(7), &key, Sequence(s));
        prop_assert_eq!(row >= versions_from(BucketId(7), &text), key >= text);
    }
}

#[test]
fn no_tag_is_a_prefix_of_another() {
    for kind in RowKind::ALL {
        let alike: Vec<_> = RowKind::ALL.iter().filter(|other| other.tag().starts_with(kind.tag())).collect();
        assert_eq!(alike, [kind]);
        assert_eq!(RowKind::of(kind.tag()).unwrap(), *kind);
        assert!(kind.tag()[0] < 0xfe, "a repair's notes and the host's mark come last");
    }
}

#[test]
fn every_released_tag_is_known_and_others_are_errors() {
    for tag in b"ABCDEFGHIJKLMNOPQRSTUVWXYZabcdfhklpqrstuvy".chunks(1).chain([&b"w\0"[..], b"w\x01"]) {
        assert!(RowKind::of(tag).is_ok(), "{}", tag.escape_ascii());
    }
    for unknown in [&b""[..], b"~", b"w", b"w\x02", b"\xfe"] {
        assert!(RowKind::of(unknown).is_err(), "{}", unknown.escape_ascii());
    }
}

#[test]
fn a_purge_keeps_the_released_order_and_deletes_no_row_that_keeps_data() {
    let tags: Vec<u8> = RowKind::purged(Purge::InSteps).flat_map(RowKind::tag).copied().collect();
    assert!(tags.starts_with(b"XyLEZpqsw\0vuw\x01"));
    let mut deleted = RowKind::purged(Purge::InSteps).chain(RowKind::purged(Purge::Last));
    assert_eq!(deleted.find(|kind| kind.keeps() != Keeps::Nothing), None);
}
