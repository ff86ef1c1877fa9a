//! The operations of `vector` in AVX2.

use std::arch::x86_64::{
    __m256i, _mm_loadu_si128, _mm256_and_si256, _mm256_broadcastsi128_si256, _mm256_loadu_si256,
    _mm256_set1_epi8, _mm256_setzero_si256, _mm256_shuffle_epi8, _mm256_srli_epi64, _mm256_storeu_si256,
    _mm256_xor_si256,
};

pub(super) const VECTOR_BYTES: usize = 32;

#[target_feature(enable = "avx2")]
#[inline]
pub(super) fn zero() -> __m256i {
    _mm256_setzero_si256()
}

#[target_feature(enable = "avx2")]
#[inline]
#[allow(unsafe_code, reason = "loads take pointers")]
pub(super) fn load(bytes: &[u8; VECTOR_BYTES]) -> __m256i {
    // SAFETY: the array has the 32 bytes that are read, and the load needs no alignment.
    unsafe { _mm256_loadu_si256(bytes.as_ptr().cast()) }
}

#[target_feature(enable = "avx2")]
#[inline]
#[allow(unsafe_code, reason = "stores take pointers")]
pub(super) fn store(bytes: &mut [u8; VECTOR_BYTES], vector: __m256i) {
    // SAFETY: the array has the 32 bytes that are written, and the store needs no alignment.
    unsafe { _mm256_storeu_si256(bytes.as_mut_ptr().cast(), vector) }
}

/// The table in both halves of a register, because `vpshufb` looks up within each half.
#[target_feature(enable = "avx2")]
#[inline]
#[allow(unsafe_code, reason = "loads take pointers")]
pub(super) fn table(entries: &[u8; 16]) -> __m256i {
    // SAFETY: the array has the 16 bytes that are read, and the load needs no alignment.
    _mm256_broadcastsi128_si256(unsafe { _mm_loadu_si128(entries.as_ptr().cast()) })
}

/// The low and the high nibble of each byte.
#[target_feature(enable = "avx2")]
#[inline]
pub(super) fn nibbles(vector: __m256i) -> [__m256i; 2] {
    let mask = _mm256_set1_epi8(0x0f);
    [_mm256_and_si256(vector, mask), _mm256_and_si256(_mm256_srli_epi64::<4>(vector), mask)]
}

#[target_feature(enable = "avx2")]
#[inline]
pub(super) fn multiply_add(sum: __m256i, tables: [__m256i; 2], nibbles: [__m256i; 2]) -> __m256i {
    let (low, high) =
        (_mm256_shuffle_epi8(tables[0], nibbles[0]), _mm256_shuffle_epi8(tables[1], nibbles[1]));
    _mm256_xor_si256(sum, _mm256_xor_si256(low, high))
}
