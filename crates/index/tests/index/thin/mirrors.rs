//! Mirrors get whole data, and thin it by their own setting (thin 17, 18).

use super::{pair, refuses};
use crate::support::mirrors::Pair;
use crate::support::requests::{BUCKET, data, target};
use crate::support::thin::{
    EVERYTHING, all_stored, manifest, plain, rewrite, salt, sealed, set_thinning, thinned, thinning, upload,
};
use esker_index::command::{PutObject, RecordLoss};
use esker_index::outcome::Refusal;
use esker_index::records::{LossState, ManifestRecord, Rewritten};
use esker_types::{BlobId, Extent};

/// What the source sends with each version that the mirror has yet to get.
fn presented(pair: &Pair) -> Vec<Option<ManifestRecord>> {
    let versions = pair.changes().changes.into_iter().filter_map(|change| change.version);
    versions.map(|version| version.manifest).collect()
}

#[test]
fn a_source_presents_each_rewritten_version_as_one_whole_extent() {
    for (put, length) in [(plain as fn(&str, u64) -> PutObject, 5), (sealed, 21)] {
        let mut pair = Pair::following(thinned(), 0);
        pair.wait(1);
        let [old, base, whole] = [1, 2, 3].map(|number| upload(&mut pair.source, put("a", number)));
        let base = rewrite(&mut pair.source, base.compress(5));
        rewrite(&mut pair.source, old.delta(&base, 4));
        rewrite(&mut pair.source, whole.expand(6));

        let sent = presented(&pair);
        assert_eq!(sent.len(), 3, "a rewrite is no change");
        let salts = [salt(4).of_whole_form(), salt(5).of_whole_form(), salt(6)];
        for ((number, salt), sent) in (4..).zip(salts).zip(sent) {
            let sent = sent.expect("it has data");
            assert_eq!(sent.extents(), [Extent { data: data(number), offset: 0, length }]);
            assert_eq!(sent.rewritten, None);
            assert_eq!(sent.encryption.map(|it| it.salts), base.envelope().map(|_| vec![salt]));
        }
        pair.catch_up();
        assert_whole(&pair, length);
    }
}

fn assert_whole(pair: &Pair, length: u64) {
    let versions = all_stored(&pair.mirror.rows);
    assert_eq!(versions.len(), all_stored(&pair.source.rows).len());
    for version in versions {
        let own = manifest(&pair.mirror.rows, version.manifest()).expect("it is there");
        assert_eq!((own.stored_length(), own.rewritten), (length, None));
    }
}

#[test]
fn a_first_copy_gets_a_stranded_delta_whole_and_cannot_be_thinned_until_it_is_complete() {
    let (mut source, old, new) = pair(plain);
    rewrite(&mut source, old.delta(&new, 3));
    source.run(new.remove()).expect("it is removed");
    upload(&mut source, plain("b", 4));
    let mut pair = Pair::new(source, 0);
    while all_stored(&pair.mirror.rows).is_empty() {
        pair.step(1).expect("the mirror takes it");
    }
    refuses(&pair.mirror, &all_stored(&pair.mirror.rows)[0].expand(9), Refusal::MirrorFilling);
    pair.catch_up();
    assert_whole(&pair, 5);
    assert!(pair.fetched.values().eq(&[data(3), data(4)]), "the base is not fetched");
}

#[test]
fn a_mirror_refuses_a_rewritten_manifest() {
    let (source, old, new) = pair(plain);
    let mut pair = Pair::following(source, 0);
    rewrite(&mut pair.source, old.delta(&new, 3));
    let delta = manifest(&pair.source.rows, data(3).manifest()).expect("it is there").rewritten;
    let whole = Some(Box::new(Rewritten { origin: data(1).manifest(), thin: None }));
    pair.write([plain("b", 4).into()]);
    for rewritten in [None, whole, delta] {
        let expected = rewritten.is_some().then_some(Refusal::Malformed);
        let refusal = pair.refusal_of(|change| {
            let sent = change.version.as_mut().and_then(|version| version.manifest.as_mut());
            sent.expect("it has data").rewritten = rewritten;
        });
        assert_eq!(refusal, expected);
    }
}

#[test]
fn a_delta_whose_base_is_lost_for_good_does_not_stop_a_mirror() {
    let mut pair = Pair::following(thinned(), 0);
    pair.wait(1);
    let [old, new] = [1, 2].map(|number| upload(&mut pair.source, plain("a", number)));
    rewrite(&mut pair.source, old.delta(&new, 3));
    let blobs = vec![BlobId { data: data(2), chunk: 0 }];
    pair.write([RecordLoss { state: LossState::Accepted, blobs }.into()]);
    assert_eq!(presented(&pair), [None, None]);
    pair.catch_up();
}

#[test]
fn a_mirror_thins_by_its_own_setting_and_shares_its_own_deltas() {
    let (source, old, new) = pair(plain);
    let mut pair = Pair::following(source, 0);
    let command = old.again(&pair.mirror).delta(&new.again(&pair.mirror), 3);
    refuses(&pair.mirror, &command, Refusal::JobChanged);
    set_thinning(&mut pair.mirror, BUCKET, EVERYTHING);
    let delta = rewrite(&mut pair.mirror, command);

    pair.write([old.copy_to(target("a"))]);
    pair.catch_up();
    assert_eq!(all_stored(&pair.mirror.rows)[0].manifest(), delta.manifest());
    assert_eq!(thinning(&pair.mirror, BUCKET).arrivals, 1);
}
