//! Eight bodies at a time: the steps of `block`, each on eight words, one of each body.

use super::block::{BLOCK_BYTES, State, T, steps};
use std::arch::x86_64::{
    __m256i, _mm256_add_epi32, _mm256_and_si256, _mm256_andnot_si256, _mm256_loadu2_m128i, _mm256_or_si256,
    _mm256_set1_epi32, _mm256_setr_epi32, _mm256_slli_epi32, _mm256_srli_epi32, _mm256_unpackhi_epi32,
    _mm256_unpacklo_epi32, _mm256_xor_si256,
};

/// Bodies side by side.
pub(super) const LANES: usize = 8;

/// Takes blocks into eight states: of each input as many as the first has.
#[target_feature(enable = "avx2")]
#[allow(unsafe_code, reason = "a function for a processor's feature can only be called so")]
pub(super) fn compress(states: &mut [State; LANES], inputs: [&[[u8; BLOCK_BYTES]]; LANES]) {
    if std::arch::is_x86_feature_detected!("avx512vl") {
        // SAFETY: the processor has the feature that the function asks for.
        unsafe { compress_avx512(states, inputs) }
    } else {
        compress_avx2(states, inputs);
    }
}

/// Defines [`compress`] for one feature of the processor.
macro_rules! compress_with {
    ($name:ident, $feature:literal) => {
        #[target_feature(enable = $feature)]
        #[allow(clippy::many_single_char_names, reason = "the RFC's names")]
        pub(super) fn $name(states: &mut [State; LANES], inputs: [&[[u8; BLOCK_BYTES]]; LANES]) {
            let ones = _mm256_set1_epi32(-1);
            let f = |x, y, z| _mm256_xor_si256(z, _mm256_and_si256(x, _mm256_xor_si256(y, z)));
            let g = |x, y, z| _mm256_or_si256(_mm256_and_si256(x, z), _mm256_andnot_si256(z, y));
            let h = |x, y, z| _mm256_xor_si256(x, _mm256_xor_si256(y, z));
            let i = |x, y, z| _mm256_xor_si256(y, _mm256_or_si256(x, _mm256_xor_si256(z, ones)));
            let mut state = [0, 1, 2, 3].map(|word| gather(std::array::from_fn(|lane| states[lane][word])));
            for number in 0..inputs[0].len() {
                let words = transpose(&inputs, number);
                let [mut a, mut b, mut c, mut d] = state;
                macro_rules! step {
                    ($f:ident, $step:expr, $word:expr, $turn:expr) => {
                        let constant = _mm256_set1_epi32(T[$step].cast_signed());
                        let sum = _mm256_add_epi32(a, _mm256_add_epi32(words[$word], constant));
                        let sum = _mm256_add_epi32(opaque(sum), $f(b, c, d));
                        let high = _mm256_slli_epi32::<$turn>(sum);
                        let low = _mm256_srli_epi32::<{ 32 - $turn }>(sum);
                        (a, d, c, b) = (d, c, b, _mm256_add_epi32(b, _mm256_or_si256(high, low)));
                    };
                }
                steps!(step, f, g, h, i);
                for (word, add) in state.iter_mut().zip([a, b, c, d]) {
                    *word = _mm256_add_epi32(*word, add);
                }
            }
            for (number, word) in state.into_iter().enumerate() {
                for (state, value) in states.iter_mut().zip(scatter(opaque(word))) {
                    state[number] = value;
                }
            }
        }
    };
}

compress_with!(compress_avx2, "avx2");
// The registers are no wider, but the compiler makes one instruction of each rotation, and of each of the four functions.
compress_with!(compress_avx512, "avx512vl");

/// Hides where a value comes from. Otherwise the compiler reorders sums, so that each step waits for more additions, and keeps
/// the state in registers of 512 bits, which take a third more time.
#[target_feature(enable = "avx2")]
#[inline]
#[allow(unsafe_code, reason = "`black_box` would go through memory")]
fn opaque(mut value: __m256i) -> __m256i {
    // SAFETY: there is no instruction.
    unsafe {
        std::arch::asm!("/* {0} */", inout(ymm_reg) value, options(pure, nomem, nostack, preserves_flags));
    }
    value
}

/// The sixteen words of each input's block `number`. Shuffling four at a time is much faster than gathering each.
#[target_feature(enable = "avx2")]
#[inline]
fn transpose(inputs: &[&[[u8; BLOCK_BYTES]]; LANES], number: usize) -> [__m256i; 16] {
    let mut words = [_mm256_set1_epi32(0); 16];
    for (quarter, words) in words.as_chunks_mut().0.iter_mut().enumerate() {
        let bytes = |lane: usize| &inputs[lane][number].as_chunks().0[quarter];
        let row = |lane: usize| load(bytes(lane), bytes(lane + 4));
        let pairs = |one, other| (_mm256_unpacklo_epi32(one, other), _mm256_unpackhi_epi32(one, other));
        let (even, odd) = (pairs(row(0), row(2)), pairs(row(1), row(3)));
        let (low, high) = (pairs(even.0, odd.0), pairs(even.1, odd.1));
        *words = [low.0, low.1, high.0, high.1];
    }
    words
}

#[target_feature(enable = "avx2")]
#[inline]
#[allow(unsafe_code, reason = "loads take pointers")]
fn load(low: &[u8; 16], high: &[u8; 16]) -> __m256i {
    // SAFETY: each array has the 16 bytes that are read, and the load needs no alignment.
    unsafe { _mm256_loadu2_m128i(high.as_ptr().cast(), low.as_ptr().cast()) }
}

/// One word of each lane.
#[target_feature(enable = "avx2")]
#[inline]
fn gather(words: [u32; LANES]) -> __m256i {
    let [a, b, c, d, e, f, g, h] = words.map(u32::cast_signed);
    _mm256_setr_epi32(a, b, c, d, e, f, g, h)
}

#[target_feature(enable = "avx2")]
#[inline]
fn scatter(word: __m256i) -> [u32; LANES] {
    use std::arch::x86_64::_mm256_extract_epi32 as extract;
    [
        extract::<0>(word),
        extract::<1>(word),
        extract::<2>(word),
        extract::<3>(word),
        extract::<4>(word),
        extract::<5>(word),
        extract::<6>(word),
        extract::<7>(word),
    ]
    .map(i32::cast_unsigned)
}
