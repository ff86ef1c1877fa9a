//! Multiplication by table lookups: c × b = c × (b & 0x0f) + c × (b & 0xf0), and one instruction looks up a whole
//! register in a table of 16 bytes.

use super::Output;
#[cfg(target_arch = "x86_64")]
use super::avx2::{VECTOR_BYTES, load, multiply_add, nibbles, store, table, zero};
#[cfg(target_arch = "aarch64")]
use super::neon::{VECTOR_BYTES, load, multiply_add, nibbles, store, table, zero};
use crate::MAX_SHARDS;
use crate::field::multiply;

/// Two registers of each input at a time, which share the loads of the tables.
const BLOCK_BYTES: usize = 2 * VECTOR_BYTES;

/// For each coefficient, its products with every low nibble and with every high nibble.
static PRODUCTS: [[[u8; 16]; 2]; 256] = {
    let mut products = [[[0; 16]; 2]; 256];
    let mut n: u16 = 0;
    while n < 256 * 16 {
        let (coefficient, nibble) = ((n >> 4 & 0xff) as u8, (n & 0xf) as u8);
        products[coefficient as usize][0][nibble as usize] = multiply(coefficient, nibble);
        products[coefficient as usize][1][nibble as usize] = multiply(coefficient, nibble << 4);
        n += 1;
    }
    products
};

/// Fills the outputs as far as whole blocks reach, and returns that offset.
#[cfg_attr(target_arch = "x86_64", target_feature(enable = "avx2"))]
#[cfg_attr(target_arch = "aarch64", target_feature(enable = "neon"))]
pub(super) fn combine(inputs: &[&[u8]], outputs: &mut [Output<'_>]) -> usize {
    let blocks = inputs[0].len() / BLOCK_BYTES;
    // The sums of three outputs fit the 16 registers of AVX2, beside the inputs and the tables.
    for group in outputs.chunks_mut(3) {
        match group {
            [a] => pass(inputs, &mut [a], blocks),
            [a, b] => pass(inputs, &mut [a, b], blocks),
            [a, b, c] => pass(inputs, &mut [a, b, c], blocks),
            _ => unreachable!("groups have one to three outputs"),
        }
    }
    blocks * BLOCK_BYTES
}

/// Reads the inputs once for `N` outputs, whose sums stay in registers.
#[cfg_attr(target_arch = "x86_64", target_feature(enable = "avx2"))]
#[cfg_attr(target_arch = "aarch64", target_feature(enable = "neon"))]
fn pass<const N: usize>(inputs: &[&[u8]], outputs: &mut [&mut Output<'_>; N], blocks: usize) {
    let mut tables = [[[zero(); 2]; N]; MAX_SHARDS];
    for (input, tables) in tables[..inputs.len()].iter_mut().enumerate() {
        for (tables, output) in tables.iter_mut().zip(&*outputs) {
            let [low, high] = &PRODUCTS[usize::from(output.coefficients[input])];
            *tables = [table(low), table(high)];
        }
    }
    // Not `zip`: with several codegen units it stays a call, around which all registers are saved.
    for block in 0..blocks {
        let mut sums = [[zero(); 2]; N];
        for (number, input) in inputs.iter().enumerate() {
            let halves = input.as_chunks::<BLOCK_BYTES>().0[block].as_chunks().0;
            let (first, second) = (nibbles(load(&halves[0])), nibbles(load(&halves[1])));
            for (output, sum) in sums.iter_mut().enumerate() {
                let tables = tables[number][output];
                *sum = [multiply_add(sum[0], tables, first), multiply_add(sum[1], tables, second)];
            }
        }
        for (output, sum) in sums.iter().enumerate() {
            let halves = outputs[output].bytes.as_chunks_mut::<BLOCK_BYTES>().0[block].as_chunks_mut().0;
            store(&mut halves[0], sum[0]);
            store(&mut halves[1], sum[1]);
        }
    }
}
