//! Reconstruction, with and without vector instructions.

use crate::{Coded, all_coders, choices, coders, noise};
use esker_erasure::{Coder, TooFewShards};

#[test]
fn only_counts_that_form_a_code_are_accepted() {
    for (data, parity) in [(0, 2), (4, 0), (15, 2), (257, 1), (usize::MAX, 2)] {
        assert!(Coder::new(data, parity).is_err(), "{data}+{parity}");
    }
    assert_eq!(all_coders().count(), 120);
}

/// Without vector instructions both paths are the portable one, which the golden parity still checks.
#[test]
fn vector_and_portable_paths_agree_for_every_code_at_odd_lengths_and_alignments() {
    let bytes = noise(8192);
    let mut alignments = (0..67).cycle();
    for coder in all_coders() {
        for length in [0, 1, 15, 31, 32, 33, 63, 64, 65, 127, 128, 129, 191, 257, 449] {
            // The last k shards give all shards, so parity is a source as well as wanted.
            let source =
                |number: usize| (number, &bytes[number * 449 + alignments.next().unwrap()..][..length]);
            let sources: Vec<_> = (coder.parity()..coder.width()).map(source).collect();
            let offset = alignments.next().unwrap();
            let [vector, portable] = [Coder::reconstruct, Coder::reconstruct_portable].map(|reconstruct| {
                let mut buffers = vec![vec![0xaa; offset + length + 64]; coder.width()];
                let wanted = buffers.iter_mut().map(|buffer| &mut buffer[offset..][..length]);
                reconstruct(coder, &sources, &mut wanted.enumerate().collect::<Vec<_>>()).unwrap();
                buffers
            });
            // This includes the bytes around each output, which the safe path can't have touched.
            assert!(vector == portable, "{coder:?}, {length} bytes at offset {offset}");
        }
    }
}

#[test]
fn any_m_missing_shards_are_reconstructed() {
    let widest = [(15, 1), (12, 4), (8, 8), (1, 15)].map(|(data, parity)| Coder::new(data, parity).unwrap());
    for coder in coders(12).chain(widest) {
        let coded = Coded::new(coder, noise(coder.data() * 64));
        for missing in choices(coder, coder.parity()) {
            let (lost, kept): (Vec<_>, Vec<_>) =
                (0..coder.width()).partition(|number| missing >> number & 1 == 1);
            let sources: Vec<_> =
                kept.into_iter().rev().map(|number| (number, coded.payload(number))).collect();
            let mut buffer = vec![0xaa; lost.len() * 64];
            let mut wanted: Vec<_> = lost.into_iter().zip(buffer.chunks_mut(64)).collect();
            coder.reconstruct(&sources, &mut wanted).unwrap();
            for (number, payload) in wanted {
                assert_eq!(payload, coded.payload(number), "{coder:?} without {missing:b}, shard {number}");
            }
        }
    }
}

#[test]
fn one_more_missing_shard_is_an_error_even_if_others_are_repeated() {
    for coder in coders(10) {
        for missing in choices(coder, coder.parity() + 1) {
            let kept = (0..coder.width()).filter(|number| missing >> number & 1 == 0);
            let sources: Vec<_> = kept.clone().chain(kept).map(|number| (number, &[1u8][..])).collect();
            let mut buffer = [0xaa];
            let result = coder.reconstruct(&sources, &mut [(0, &mut buffer)]);
            assert_eq!(result, Err(TooFewShards { found: coder.data() - 1, needed: coder.data() }));
            assert_eq!(buffer, [0xaa]);
        }
    }
}

#[test]
fn a_source_of_the_wrong_length_is_skipped() {
    let coded = Coded::of_noise(2, 2, 200);
    let reconstruct = |sources: &[(usize, &[u8])]| {
        let mut buffer = vec![0xaa; 100];
        let result = coded.stripe.layout.coder().reconstruct(sources, &mut [(0, &mut buffer)]);
        assert_eq!(buffer, if result.is_ok() { coded.payload(0) } else { &[0xaa; 100][..] });
        result
    };
    let intact = |number| (number, coded.payload(number));
    let too_few = |found| Err(TooFewShards { found, needed: 2 });
    for length in [0, 99, 101] {
        let wrong = |number: usize| (number, &coded.shards[number][..length]);
        assert_eq!(reconstruct(&[wrong(1), intact(2), intact(3)]), Ok(()));
        assert_eq!(reconstruct(&[intact(2), intact(3), wrong(1)]), Ok(()));
        assert_eq!(reconstruct(&[wrong(1), intact(1), intact(2)]), Ok(()));
        assert_eq!(reconstruct(&[intact(2), wrong(1)]), too_few(1));
        assert_eq!(reconstruct(&[wrong(1), wrong(2)]), too_few(0));
    }
}

#[test]
#[should_panic(expected = "2+1 has no shard 3")]
fn a_shard_beyond_the_code_is_never_computed() {
    let _ = Coder::new(2, 1).unwrap().reconstruct(&[(0, &[1]), (1, &[2])], &mut [(3, &mut [0])]);
}
