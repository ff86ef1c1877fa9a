//! The operations of `vector` in NEON.

use std::arch::aarch64::{
    uint8x16_t, vandq_u8, vdupq_n_u8, veorq_u8, vld1q_u8, vqtbl1q_u8, vshrq_n_u8, vst1q_u8,
};

pub(super) const VECTOR_BYTES: usize = 16;

#[target_feature(enable = "neon")]
#[inline]
pub(super) fn zero() -> uint8x16_t {
    vdupq_n_u8(0)
}

#[target_feature(enable = "neon")]
#[inline]
#[allow(unsafe_code, reason = "loads take pointers")]
pub(super) fn load(bytes: &[u8; VECTOR_BYTES]) -> uint8x16_t {
    // SAFETY: the array has the 16 bytes that are read, and the load needs no alignment.
    unsafe { vld1q_u8(bytes.as_ptr()) }
}

#[target_feature(enable = "neon")]
#[inline]
#[allow(unsafe_code, reason = "stores take pointers")]
pub(super) fn store(bytes: &mut [u8; VECTOR_BYTES], vector: uint8x16_t) {
    // SAFETY: the array has the 16 bytes that are written, and the store needs no alignment.
    unsafe { vst1q_u8(bytes.as_mut_ptr(), vector) }
}

#[target_feature(enable = "neon")]
#[inline]
pub(super) fn table(entries: &[u8; 16]) -> uint8x16_t {
    load(entries)
}

/// The low and the high nibble of each byte.
#[target_feature(enable = "neon")]
#[inline]
pub(super) fn nibbles(vector: uint8x16_t) -> [uint8x16_t; 2] {
    [vandq_u8(vector, vdupq_n_u8(0x0f)), vshrq_n_u8::<4>(vector)]
}

#[target_feature(enable = "neon")]
#[inline]
pub(super) fn multiply_add(sum: uint8x16_t, tables: [uint8x16_t; 2], nibbles: [uint8x16_t; 2]) -> uint8x16_t {
    veorq_u8(sum, veorq_u8(vqtbl1q_u8(tables[0], nibbles[0]), vqtbl1q_u8(tables[1], nibbles[1])))
}
