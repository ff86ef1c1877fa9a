//! Arithmetic in GF(2⁸) modulo 0x11D, in which addition is xor.

/// `POWERS[n]` is 2ⁿ. Two periods, so that a sum of two logarithms needs no reduction.
static POWERS: [u8; 510] = {
    let mut powers = [1; 510];
    let mut n = 1;
    while n < powers.len() {
        powers[n] = double(powers[n - 1]);
        n += 1;
    }
    powers
};

/// The inverse of [`POWERS`]. Zero has no logarithm.
static LOGARITHMS: [u8; 256] = {
    let mut logarithms = [0; 256];
    let mut n = 0;
    while n < 255 {
        logarithms[POWERS[n as usize] as usize] = n;
        n += 1;
    }
    logarithms
};

/// Multiplies by 2. Branch-free, so that loops over it are vectorised.
#[inline]
pub(crate) const fn double(a: u8) -> u8 {
    (a << 1) ^ ((a.cast_signed() >> 7).cast_unsigned() & 0x1d)
}

pub(crate) const fn multiply(a: u8, b: u8) -> u8 {
    if a == 0 || b == 0 { 0 } else { POWERS[logarithm(a) + logarithm(b)] }
}

pub(crate) const fn divide(a: u8, b: u8) -> u8 {
    assert!(b != 0, "division by zero");
    if a == 0 { 0 } else { POWERS[logarithm(a) + 255 - logarithm(b)] }
}

const fn logarithm(a: u8) -> usize {
    LOGARITHMS[a as usize] as usize
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn products_are_those_of_polynomials_and_division_undoes_them() {
        for (a, b) in (0..=255u8).flat_map(|a| (0..=255u8).map(move |b| (a, b))) {
            let wide = (0..8).filter(|bit| b >> bit & 1 == 1).fold(0, |sum, bit| sum ^ (u16::from(a) << bit));
            let reduce =
                |rest: u16, bit: u16| if rest >> (bit + 8) == 1 { rest ^ (0x11d << bit) } else { rest };
            assert_eq!(u16::from(multiply(a, b)), (0..7).rev().fold(wide, reduce), "{a} × {b}");
            assert!(b == 0 || divide(multiply(a, b), b) == a, "{a} × {b} / {b}");
        }
    }
}
