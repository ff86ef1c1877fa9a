//! Recovering blobs from whole shards, and finding the wrong ones.

use crate::{Coded, choices, coders, noise};
use esker_erasure::{Digest, JoinError, ShardError, Stripe, TooFewShards, Trailer, TrailerError, join};
use esker_types::BlobId;
use xxhash_rust::xxh3::xxh3_64;

/// Joins `shards`, checks the blob and every rebuilt shard against the original, and returns the wrong positions.
fn rejoin(original: &Coded, shards: &[(usize, &[u8])]) -> Result<Vec<usize>, JoinError> {
    let layout = original.stripe.layout;
    let mut buffer = vec![0xaa; layout.buffer_length() + 9];
    let joined = join(&original.stripe, shards, &mut buffer)?;
    assert_eq!(buffer[..layout.length()], original.blob);
    for (number, shard) in original.without(0) {
        assert_eq!([&buffer[layout.payload(number)], &joined.encoded.trailers[number]].concat(), shard);
    }
    Ok(joined.wrong)
}

fn too_few(found: usize, needed: usize) -> Result<Vec<usize>, JoinError> {
    Err(TooFewShards { found, needed }.into())
}

#[test]
fn any_m_shards_may_be_missing_or_corrupt_but_no_more() {
    for coder in coders(8) {
        // The shortest blob leaves data shards that are only padding.
        for length in [1, 333] {
            let coded = Coded::new(coder, noise(length));
            for bad in choices(coder, coder.parity()).chain(choices(coder, coder.parity() + 1)) {
                let numbers: Vec<_> = (0..coder.width()).filter(|number| bad >> number & 1 == 1).collect();
                let mut corrupt = coded.clone();
                numbers.iter().for_each(|number| corrupt.shards[*number][0] ^= 1);
                let results = [rejoin(&coded, &coded.without(bad)), rejoin(&coded, &corrupt.without(0))];
                if numbers.len() == coder.parity() {
                    assert_eq!(results, [Ok(vec![]), Ok(numbers)], "{coder:?}, {bad:b}");
                } else {
                    assert!(results.iter().all(|result| *result == too_few(coder.data() - 1, coder.data())));
                }
            }
        }
    }
}

#[test]
fn truncated_misplaced_and_foreign_shards_are_found_wrong() {
    let coded = Coded::of_noise(2, 2, 1000);
    let (other_bytes, other_code) =
        (Coded::new(coded.stripe.layout.coder(), vec![1; 1000]), Coded::of_noise(4, 2, 1000));
    let extended = [&[0], &coded.shards[0][..]].concat();
    let bad: [(usize, &[u8], ShardError); 7] = [
        (0, &[], TrailerError::Missing.into()),
        (0, &coded.shards[0][..499], TrailerError::Missing.into()),
        (0, &extended, ShardError::Payload),
        (0, &coded.shards[1], ShardError::OtherShard),
        (99, &coded.shards[1], ShardError::OtherShard),
        (0, &other_bytes.shards[0], ShardError::OtherShard),
        (0, &other_code.shards[0], ShardError::OtherShard),
    ];
    for (number, shard, error) in bad {
        assert_eq!(coded.stripe.verify(number, shard), Err(error));
        let shards = [(number, shard), (3, &coded.shards[3][..]), (2, &coded.shards[2][..])];
        assert_eq!(rejoin(&coded, &shards), Ok(vec![0]), "{error}");
        assert_eq!(rejoin(&coded, &shards[..2]), too_few(1, 2), "{error}");
    }
}

#[test]
fn verifying_notices_damage_to_any_byte_of_a_shard() {
    let coded = Coded::of_noise(4, 2, 99);
    for (number, shard) in coded.without(0) {
        assert_eq!(coded.stripe.verify(number, shard), Ok(()));
        for at in 0..shard.len() {
            let mut damaged = shard.to_vec();
            damaged[at] ^= 0x10;
            assert!(coded.stripe.verify(number, &damaged).is_err(), "shard {number}, byte {at}");
        }
    }
    let other_blob = Stripe { blob: BlobId { chunk: 8, ..coded.stripe.blob }, ..coded.stripe };
    assert_eq!(other_blob.verify(0, &coded.shards[0]), Err(ShardError::OtherShard));
}

#[test]
fn a_payload_is_usable_without_its_own_trailer() {
    let coded = Coded::of_noise(3, 2, 1000);
    let shards = [(0, coded.payload(0)), (3, &coded.shards[3][..]), (4, coded.payload(4))];
    assert_eq!(rejoin(&coded, &shards), Ok(vec![0, 2]));
}

#[test]
fn without_any_trailer_the_first_k_payloads_are_verified_by_the_digest_of_the_blob() {
    let coded = Coded::of_noise(2, 2, 1000);
    let mut damaged = coded.clone();
    damaged.shards.iter_mut().for_each(|shard| shard[510] ^= 1);
    for missing in choices(coded.stripe.layout.coder(), 2) {
        assert_eq!(rejoin(&coded, &damaged.without(missing)), Ok(vec![0, 1]), "{missing:b}");
    }

    // Shards that are recognizably useless don't spoil the attempt.
    let foreign = Coded::new(coded.stripe.layout.coder(), vec![1; 1000]);
    let bare = |number| (number, coded.payload(number));
    let shards =
        [(0, &foreign.shards[0][..]), (99, coded.payload(0)), (1, &coded.payload(1)[1..]), bare(2), bare(3)];
    assert_eq!(rejoin(&coded, &shards), Ok(vec![0, 1, 2, 3, 4]));
    assert_eq!(rejoin(&coded, &shards[..4]), too_few(1, 2));

    damaged.shards[3][7] ^= 1;
    assert_eq!(rejoin(&coded, &damaged.without(0b0011)), Err(JoinError::WrongDigest));
}

#[test]
fn a_shard_that_was_written_wrongly_is_found_although_it_matches_its_own_trailer() {
    let coded = Coded::of_noise(2, 2, 1000);
    // Its list of digests may be tried before or after the right one.
    for (number, flip) in (0..4).flat_map(|number| (1..=8).map(move |flip| (number, flip))) {
        let mut written = coded.clone();
        let (payload, trailer) = written.shards[number].split_at_mut(500);
        payload[7] ^= flip;
        trailer[16 * number..][..16].copy_from_slice(&Digest::of(payload).0);
        let (fields, footer) = trailer.split_at_mut(trailer.len() - 13);
        footer[..8].copy_from_slice(&xxh3_64(fields).to_be_bytes());
        assert_eq!(coded.stripe.verify(number, &written.shards[number]), Ok(()));

        assert_eq!(rejoin(&coded, &written.without(0)), Ok(vec![number]));
        let other = (number + 1) % 4;
        let only_k = [(number, &written.shards[number][..]), (other, &written.shards[other][..])];
        assert_eq!(rejoin(&coded, &only_k), Err(JoinError::WrongDigest));
    }
}

#[test]
fn salvaged_shards_are_joined_by_their_trailers_alone() {
    // The blob was being widened: too little is left of its old stripe, and one shard of the new one exists twice.
    let (old, new) = (Coded::of_noise(2, 1, 1000), Coded::of_noise(3, 2, 1000));
    let salvaged = [&new.shards[4], &old.shards[2], &new.shards[4], &new.shards[0], &new.shards[3]];
    let of_stripe = |stripe: Stripe| -> Vec<_> {
        let identified = salvaged.iter().map(|shard| (Trailer::decode(shard).unwrap(), &shard[..]));
        let own = identified.filter(|(trailer, _)| trailer.stripe == stripe);
        own.map(|(trailer, shard)| (trailer.number, shard)).collect()
    };
    assert_eq!(rejoin(&old, &of_stripe(old.stripe)), too_few(1, 2));
    assert_eq!(rejoin(&new, &of_stripe(new.stripe)), Ok(vec![]));
}
