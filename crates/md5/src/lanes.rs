//! Eight bodies at a time: the steps of `block`, each on eight words, one of each body.

use super::block::{BLOCK_BYTES, State, T, steps};
use std::arch::x86_64::{
    __m256i, _mm256_add_epi32, _mm256_and_si256, _mm256_andnot_si256, _mm256_loadu2_m128i, _mm256_or_si256,
    _mm256_set1_epi32, _mm256_setr_epi32, _mm256_slli_epi32, _mm256_srli_epi32, _mm256_unpackhi_epi32,
    _mm256_unpacklo_epi32, _mm256_xor_si256,
};
use std::sync::LazyLock;

/// Bodies side by side.
pub(super) const LANES: usize = 8;

/// The fewest bodies for which the lanes are faster. With AVX-512 a step waits for four instructions instead of four and a half,
/// but on AMD's Zen 5 each of them takes two cycles.
#[allow(unsafe_code, unused_unsafe, reason = "older compilers declare `__cpuid` unsafe")]
pub(super) static BODIES_MIN: LazyLock<usize> = LazyLock::new(|| {
    // SAFETY: every x86-64 processor has the instruction.
    let is_intel = unsafe { std::arch::x86_64::__cpuid(0) }.ebx == u32::from_le_bytes(*b"Genu");
    if is_intel && std::arch::is_x86_feature_detected!("avx512vl") { 1 } else { 2 }
});

/// The words A, B, C and D of all lanes.
type Words = [__m256i; 4];
type Inputs<'a> = [&'a [[u8; BLOCK_BYTES]]; LANES];

/// Takes blocks into eight states: of each input as many as the first has.
#[target_feature(enable = "avx2")]
#[allow(unsafe_code, reason = "a function for a processor's feature can only be called so")]
pub(super) fn compress(states: &mut [State; LANES], inputs: Inputs<'_>) {
    with_words(states, |words| {
        if std::arch::is_x86_feature_detected!("avx512vl") {
            // SAFETY: the processor has the feature that the function asks for.
            unsafe { compress_avx512(words, &inputs) }
        } else {
            compress_avx2(words, &inputs);
        }
    });
}

/// Transposes the states for a kernel, and back. Inside a kernel with AVX-512, the compiler would do that in registers of 512 bits,
/// and keep the state there, which lowers the processor's clock and closes one of its three vector ports.
#[target_feature(enable = "avx2")]
pub(super) fn with_words(states: &mut [State; LANES], kernel: impl FnOnce(&mut Words)) {
    let mut words = [0, 1, 2, 3].map(|word| gather(std::array::from_fn(|lane| states[lane][word])));
    kernel(&mut words);
    for (number, word) in words.into_iter().enumerate() {
        for (state, value) in states.iter_mut().zip(scatter(word)) {
            state[number] = value;
        }
    }
}

/// Defines a kernel for one feature of the processor.
macro_rules! compress_with {
    ($name:ident, $feature:literal) => {
        #[target_feature(enable = $feature)]
        #[allow(clippy::many_single_char_names, reason = "the RFC's names")]
        pub(super) fn $name(state: &mut Words, inputs: &Inputs<'_>) {
            let ones = _mm256_set1_epi32(-1);
            let f = |x, y, z| _mm256_xor_si256(z, _mm256_and_si256(x, _mm256_xor_si256(y, z)));
            let g = |x, y, z| _mm256_or_si256(_mm256_and_si256(x, z), _mm256_andnot_si256(z, y));
            let h = |x, y, z| _mm256_xor_si256(x, _mm256_xor_si256(y, z));
            let i = |x, y, z| _mm256_xor_si256(y, _mm256_or_si256(x, _mm256_xor_si256(z, ones)));
            let [mut a, mut b, mut c, mut d] = *state;
            for number in 0..inputs[0].len() {
                // No iterators: with several codegen units they stay calls, around which all registers are saved.
                let at = |lane: usize| &inputs[lane][number];
                let blocks = [at(0), at(1), at(2), at(3), at(4), at(5), at(6), at(7)];
                let mut words = [[ones; 4]; 4];
                let before = [a, b, c, d];
                macro_rules! step {
                    ($f:ident, $step:expr, $word:expr, $turn:expr) => {
                        // Only now, so that the shuffles fill the gaps between the steps.
                        if matches!($step, 0 | 4 | 8 | 12) {
                            words[$word / 4] = transpose(&blocks, $word / 4);
                        }
                        let constant = _mm256_set1_epi32(T[$step].cast_signed());
                        let word = opaque(_mm256_add_epi32(words[$word / 4][$word % 4], constant));
                        let sum = _mm256_add_epi32(opaque(_mm256_add_epi32(a, word)), $f(b, c, opaque(d)));
                        let high = _mm256_slli_epi32::<$turn>(sum);
                        let low = _mm256_srli_epi32::<{ 32 - $turn }>(sum);
                        (a, d, c, b) = (d, c, b, _mm256_add_epi32(b, _mm256_or_si256(high, low)));
                    };
                }
                steps!(step, f, g, h, i);
                (a, b) = (_mm256_add_epi32(a, before[0]), _mm256_add_epi32(b, before[1]));
                (c, d) = (_mm256_add_epi32(c, before[2]), _mm256_add_epi32(d, before[3]));
            }
            *state = [a, b, c, d];
        }
    };
}

compress_with!(compress_avx2, "avx2");
// The registers are no wider, but the compiler makes one instruction of each rotation, and of each of the four functions.
compress_with!(compress_avx512, "avx512vl");

/// Hides where a value comes from. Otherwise the compiler reorders sums, so that each step waits for more additions, and
/// copies the newest word for an instruction that overwrites an operand.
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

/// Four of the sixteen words of each block. Shuffling them is much faster than gathering each.
#[target_feature(enable = "avx2")]
#[inline]
fn transpose(blocks: &[&[u8; BLOCK_BYTES]; LANES], quarter: usize) -> [__m256i; 4] {
    let bytes = |lane: usize| &blocks[lane].as_chunks().0[quarter];
    let row = |lane: usize| load(bytes(lane), bytes(lane + 4));
    let pairs = |one, other| (_mm256_unpacklo_epi32(one, other), _mm256_unpackhi_epi32(one, other));
    let (even, odd) = (pairs(row(0), row(2)), pairs(row(1), row(3)));
    let (low, high) = (pairs(even.0, odd.0), pairs(even.1, odd.1));
    [low.0, low.1, high.0, high.1]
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
