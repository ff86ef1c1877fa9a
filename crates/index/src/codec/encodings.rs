//! Encodings of fields whose bytes are not the usual ones of their type.

use super::{Malformed, Reader, Wire, Writer};
use esker_types::{Checksum, ETag};

/// Another way to write a `T`, which `wire!` selects with `field as Encoding`.
pub(crate) trait Encoding<T> {
    fn write(value: &T, w: &mut Writer);
    fn read(r: &mut Reader) -> Result<T, Malformed>;
}

/// Declares an [`Encoding`] by two expressions.
macro_rules! encoding {
    ($(#[$doc:meta])* $name:ident $(<$generic:ident: $bound:path>)? for $type:ty:
        |$value:pat_param, $w:ident| $write:expr, |$r:ident| $read:expr
    ) => {
        $(#[$doc])*
        pub(crate) struct $name;

        impl $(<$generic: $bound>)? $crate::codec::Encoding<$type> for $name {
            fn write($value: &$type, $w: &mut $crate::codec::Writer) {
                $write;
            }

            fn read($r: &mut $crate::codec::Reader) -> Result<$type, $crate::codec::Malformed> {
                $read
            }
        }
    };
}
pub(crate) use encoding;

impl<T, E: Encoding<T>> Encoding<Option<T>> for Option<E> {
    fn write(value: &Option<T>, w: &mut Writer) {
        w.option(value.as_ref(), |w, value| E::write(value, w));
    }

    fn read(r: &mut Reader) -> Result<Option<T>, Malformed> {
        r.option(E::read)
    }
}

impl<T, E: Encoding<T>> Encoding<Vec<T>> for Vec<E> {
    fn write(values: &Vec<T>, w: &mut Writer) {
        w.list(values, |w, value| E::write(value, w));
    }

    fn read(r: &mut Reader) -> Result<Vec<T>, Malformed> {
        r.list(E::read)
    }
}

/// A list that is malformed if it has more than `N` items. For untrusted items that take far more memory than bytes.
pub(crate) struct AtMost<const N: usize>;

impl<T: Wire, const N: usize> Encoding<Vec<T>> for AtMost<N> {
    fn write(values: &Vec<T>, w: &mut Writer) {
        w.put(values);
    }

    fn read(r: &mut Reader) -> Result<Vec<T>, Malformed> {
        if r.clone().u32()? as usize > N { Err(r.malformed()) } else { r.get() }
    }
}

encoding! {
    /// An optional enum that has no tag 0, so that 0 can stand for none.
    OrZero<T: Wire> for Option<T>:
        |value, w| match value {
            Some(value) => w.put(value),
            None => w.u8(0),
        },
        |r| if r.peek()? == 0 { r.u8().map(|_| None) } else { r.get().map(Some) }
}

encoding! {
    /// A number of parts, 0 for none.
    PartCount for Option<u16>: |parts, w| w.u16(parts.unwrap_or(0)), |r| Ok(Some(r.u16()?).filter(|parts| *parts > 0))
}

encoding! {
    /// An entity tag without the text of an opaque one.
    Fingerprint for ETag: |etag, w| w.etag(etag), |r| r.etag()
}

encoding! {
    /// Checksums of different algorithms: 0 for none, 1 and the only one, or 2 and a list. Level 1 had at most one.
    Checksums for Vec<Checksum>:
        |checksums, w| match checksums.as_slice() {
            [] => w.u8(0),
            [only] => w.u8(1).put(only),
            _ => w.u8(2).put(checksums),
        },
        |r| match r.u8()? {
            0 => Ok(Vec::new()),
            1 => Ok(vec![r.get()?]),
            2 => Some(Vec::read_from(r)?).filter(|several| several.len() > 1).ok_or(r.malformed()),
            _ => Err(r.malformed()),
        }
}
