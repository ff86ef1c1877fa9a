//! Picks positions by their content, so that the same bytes are sampled wherever they lie. Nothing of this is stored.

/// The bits of a fingerprint.
pub(crate) const FINGERPRINT_BITS: u32 = 28;

/// 2^64 divided by the golden ratio.
const GOLDEN: u64 = 0x9e37_79b9_7f4a_7c15;

/// A random number for each byte, from SplitMix64.
const GEAR: [u64; 256] = {
    let mut gear = [0; 256];
    let mut byte = 0;
    while byte < gear.len() {
        let mut mixed = GOLDEN.wrapping_mul(byte as u64 + 1);
        mixed = (mixed ^ mixed >> 30).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        mixed = (mixed ^ mixed >> 27).wrapping_mul(0x94d0_49bb_1331_11eb);
        gear[byte] = mixed ^ mixed >> 31;
        byte += 1;
    }
    gear
};

/// A gear hash of the last 32 bytes. A position is a sample if its hash is small.
pub(crate) struct Sampler {
    threshold: u64,
    hash: u64,
    position: u64,
}

impl Sampler {
    /// Samples one position in `interval`, on average.
    pub(crate) fn new(interval: u64) -> Sampler {
        Sampler { threshold: u64::MAX / interval, hash: 0, position: 0 }
    }

    /// How many bytes it has seen.
    pub(crate) fn position(&self) -> u64 {
        self.position
    }

    /// Calls `sample` with the fingerprint and the position of each sample in the next bytes.
    pub(crate) fn scan(&mut self, bytes: &[u8], mut sample: impl FnMut(u64, u64)) {
        let mut hash = self.hash;
        for (index, byte) in bytes.iter().enumerate() {
            hash = (hash << 2).wrapping_add(GEAR[usize::from(*byte)]);
            if hash < self.threshold {
                sample(hash.wrapping_mul(GOLDEN) >> (64 - FINGERPRINT_BITS), self.position + index as u64);
            }
        }
        self.hash = hash;
        self.position += bytes.len() as u64;
    }
}
