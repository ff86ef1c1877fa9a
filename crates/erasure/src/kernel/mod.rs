//! Linear combinations of byte slices in GF(2⁸), which is where coding spends its time.

#[cfg(target_arch = "x86_64")]
mod avx2;
#[cfg(target_arch = "aarch64")]
mod neon;
mod portable;
#[cfg(any(target_arch = "x86_64", target_arch = "aarch64"))]
mod vector;

use crate::MAX_SHARDS;

/// A buffer that is to hold Σ `coefficients[j]` × input j.
pub(crate) struct Output<'a> {
    pub(crate) coefficients: [u8; MAX_SHARDS],
    pub(crate) bytes: &'a mut [u8],
}

/// Overwrites the outputs. There is at least one input, and all slices have the same length.
pub(crate) type Kernel = fn(&[&[u8]], &mut [Output<'_>]);

/// The name of the vector instructions that coding uses on this processor, if any.
pub fn vector_instructions() -> Option<&'static str> {
    #[cfg(target_arch = "x86_64")]
    if std::arch::is_x86_feature_detected!("avx2") {
        return Some("AVX2");
    }
    #[cfg(target_arch = "aarch64")]
    if std::arch::is_aarch64_feature_detected!("neon") {
        return Some("NEON");
    }
    None
}

/// The [`Kernel`] that uses vector instructions where the processor has them.
pub(crate) fn fastest(inputs: &[&[u8]], outputs: &mut [Output<'_>]) {
    #[cfg(any(target_arch = "x86_64", target_arch = "aarch64"))]
    if vector_instructions().is_some() {
        #[allow(unsafe_code, reason = "a function for a processor's feature can only be called so")]
        // SAFETY: the processor has AVX2 or NEON, which is all that the function asks for on its architecture.
        let done = unsafe { vector::combine(inputs, outputs) };
        return portable::combine(inputs, outputs, done);
    }
    portable(inputs, outputs);
}

/// The [`Kernel`] for any processor.
pub(crate) fn portable(inputs: &[&[u8]], outputs: &mut [Output<'_>]) {
    portable::combine(inputs, outputs, 0);
}
