//! Horner's rule over the bits of the coefficients: only doubling and xor, which compilers vectorise by themselves.

use super::Output;
use crate::MAX_SHARDS;
use crate::field::double;

const BLOCK_BYTES: usize = 128;

type Block = [u8; BLOCK_BYTES];

/// Fills the outputs from offset `start` to their end.
pub(super) fn combine(inputs: &[&[u8]], outputs: &mut [Output<'_>], start: usize) {
    let length = inputs[0].len();
    if start == length {
        return;
    }
    let mut blocks = [[0; BLOCK_BYTES]; MAX_SHARDS];
    for start in (start..length).step_by(BLOCK_BYTES) {
        // Bytes don't affect their neighbours, so a short last block may keep stale ones behind its end.
        let count = BLOCK_BYTES.min(length - start);
        for (block, input) in blocks.iter_mut().zip(inputs) {
            block[..count].copy_from_slice(&input[start..][..count]);
        }
        for Output { coefficients, bytes } in &mut *outputs {
            bytes[start..][..count].copy_from_slice(&sum(&blocks[..inputs.len()], coefficients)[..count]);
        }
    }
}

fn sum(blocks: &[Block], coefficients: &[u8]) -> Block {
    let mut sum = [0; BLOCK_BYTES];
    for bit in (0..8).rev() {
        for byte in &mut sum {
            *byte = double(*byte);
        }
        for (block, coefficient) in blocks.iter().zip(coefficients) {
            if coefficient >> bit & 1 == 1 {
                for (byte, term) in sum.iter_mut().zip(block) {
                    *byte ^= term;
                }
            }
        }
    }
    sum
}
