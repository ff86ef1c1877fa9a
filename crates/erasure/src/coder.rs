//! The code itself: any shard as a linear combination of any k others.

use crate::field::{divide, multiply};
use crate::kernel::{self, Kernel, Output};

/// The most shards that a stripe has, data and parity together.
pub const MAX_SHARDS: usize = 16;

/// Shard counts for which there is no code.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error(
    "{data}+{parity} is not a code: it needs at least 1 data and 1 parity shard, and at most {MAX_SHARDS} in all"
)]
pub struct InvalidShardCounts {
    data: usize,
    parity: usize,
}

/// Fewer than k distinct shards are available.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("too few usable shards: found {found}, need {needed}")]
pub struct TooFewShards {
    /// Distinct usable shards.
    pub found: usize,
    /// The code's k.
    pub needed: usize,
}

/// The Reed-Solomon code with k data shards and m parity shards. It holds no tables, so it costs nothing to create.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Coder {
    data: u8,
    parity: u8,
}

impl Coder {
    /// The code `data`+`parity`.
    ///
    /// # Errors
    /// If a count is zero, or their sum exceeds [`MAX_SHARDS`].
    pub fn new(data: usize, parity: usize) -> Result<Coder, InvalidShardCounts> {
        if data == 0 || parity == 0 || data.saturating_add(parity) > MAX_SHARDS {
            return Err(InvalidShardCounts { data, parity });
        }
        Ok(Coder { data: byte(data), parity: byte(parity) })
    }

    /// The number of data shards, k.
    pub fn data(self) -> usize {
        self.data.into()
    }

    /// The number of parity shards, m.
    pub fn parity(self) -> usize {
        self.parity.into()
    }

    /// The number of all shards, k+m.
    pub fn width(self) -> usize {
        self.data() + self.parity()
    }

    /// Fills each buffer of `wanted` from the first k distinct shards of `sources`. Both pair a shard's number with the
    /// same range of its payload, which may start and end at any byte. A source whose length differs from the buffers' is
    /// skipped, since it comes from a disk or a peer.
    ///
    /// Nothing is verified, since a range has no digest: wrong sources give wrong bytes. For whole shards, use
    /// [`join`](crate::join()).
    ///
    /// # Errors
    /// With fewer than k distinct sources of that length. The buffers are then unchanged.
    ///
    /// # Panics
    /// If the code has no shard with one of the numbers, or the buffers of `wanted` differ in length.
    pub fn reconstruct(
        self,
        sources: &[(usize, &[u8])],
        wanted: &mut [(usize, &mut [u8])],
    ) -> Result<(), TooFewShards> {
        self.reconstruct_with(kernel::fastest, sources, wanted)
    }

    /// [`reconstruct`](Self::reconstruct) without vector instructions, for tests and benchmarks to compare with.
    pub fn reconstruct_portable(
        self,
        sources: &[(usize, &[u8])],
        wanted: &mut [(usize, &mut [u8])],
    ) -> Result<(), TooFewShards> {
        self.reconstruct_with(kernel::portable, sources, wanted)
    }

    fn reconstruct_with(
        self,
        kernel: Kernel,
        sources: &[(usize, &[u8])],
        wanted: &mut [(usize, &mut [u8])],
    ) -> Result<(), TooFewShards> {
        let Some(length) = wanted.first().map(|(_, bytes)| bytes.len()) else { return Ok(()) };
        let (mut numbers, mut inputs, mut found) = ([0; MAX_SHARDS], [&[][..]; MAX_SHARDS], 0);
        for &(number, bytes) in sources {
            let number = self.element(number);
            if bytes.len() == length && found < self.data() && !numbers[..found].contains(&number) {
                (numbers[found], inputs[found]) = (number, bytes);
                found += 1;
            }
        }
        if found < self.data() {
            return Err(TooFewShards { found, needed: self.data() });
        }
        let mut outputs = Vec::with_capacity(wanted.len());
        for (number, bytes) in wanted {
            assert_eq!(bytes.len(), length, "the buffers differ in length");
            let coefficients = self.coefficients(&numbers[..found], self.element(*number));
            outputs.push(Output { coefficients, bytes });
        }
        kernel(&inputs[..found], &mut outputs);
        Ok(())
    }

    /// A shard's number as an element of the field.
    fn element(self, number: usize) -> u8 {
        assert!(number < self.width(), "{}+{} has no shard {number}", self.data, self.parity);
        byte(number)
    }

    /// The factor of each of k distinct `sources` in the sum that gives shard `wanted`.
    ///
    /// Parity shard i is Σ dataⱼ / (i + j). Over a common denominator that is P(i) / w(i), where P is a polynomial of a
    /// degree below k, and w(n) = Π (n + j) over all j < k other than n. Data shard j is P(j) / w(j) as well. So any k
    /// shards are k points of P, and Lagrange interpolation gives every other one without inverting a matrix.
    fn coefficients(self, sources: &[u8], wanted: u8) -> [u8; MAX_SHARDS] {
        let weight = |n: u8| (0..self.data).filter(|j| *j != n).map(|j| n ^ j).fold(1, multiply);
        let wanted_weight = weight(wanted);
        let mut coefficients = [0; MAX_SHARDS];
        for (coefficient, &source) in coefficients.iter_mut().zip(sources) {
            let others = sources.iter().filter(|other| **other != source);
            let numerator = others.clone().map(|other| wanted ^ other).fold(weight(source), multiply);
            let denominator = others.map(|other| source ^ other).fold(wanted_weight, multiply);
            *coefficient = divide(numerator, denominator);
        }
        coefficients
    }
}

/// A shard's number, or a count of shards.
pub(crate) fn byte(number: usize) -> u8 {
    u8::try_from(number).expect("at most MAX_SHARDS")
}
