//! Declares the bytes of a value once, for both directions.
//!
//! The generated functions are never inlined: there are hundreds, and a call costs far less than reading a row.

use super::{Malformed, Reader, Writer};

/// A value in a command, a row, a query or an answer. Its bytes never change once they are released.
pub trait Wire: Sized {
    /// Appends it.
    fn write_to(&self, w: &mut Writer);

    /// Reads what [`write_to`](Wire::write_to) wrote. No bytes make this panic.
    fn read_from(r: &mut Reader) -> Result<Self, Malformed>;
}

/// Implements [`Wire`].
///
/// - `Struct { a, b }` or `Struct(a)`: the fields in this order. A number in brackets among them is a constant byte. Fields
///   in a following `without { c }` are not written, and are read as their defaults.
/// - `enum Enum { 0 => A, 1 => B(x, y), 2 => C { z } }`: a tag byte and the variant's fields. Other tags are malformed.
/// - `Type: |value, w| write, |r| read;`: by these two expressions.
///
/// `field as E` uses the [`Encoding`](super::Encoding) `E`. With `base` before a struct or an enum, it defines the private
/// functions `write_base` and `read_base` instead, for a handwritten codec to build on.
macro_rules! wire {
    (@write $w:ident, $field:expr) => { $crate::codec::Wire::write_to($field, $w) };
    (@write $w:ident, $field:expr, $by:ty) => { <$by as $crate::codec::Encoding<_>>::write($field, $w) };
    (@read $r:ident) => { $crate::codec::Wire::read_from($r)? };
    (@read $r:ident, $by:ty) => { <$by as $crate::codec::Encoding<_>>::read($r)? };

    // The first group has the trait, the names of the two functions, and further items of the `impl`.
    (@impl [$($trait:path)?, $write:ident, $read:ident $(, $item:item)?] $type:ty:
        |$value:ident, $w:ident| $writes:expr, |$r:ident| $reads:expr
    ) => {
        impl $($trait for)? $type {
            $($item)?

            #[inline(never)]
            fn $write(&self, $w: &mut $crate::codec::Writer) {
                let $value = self;
                $writes;
            }

            #[inline(never)]
            #[deny(unreachable_patterns, reason = "two variants have the same tag")]
            fn $read($r: &mut $crate::codec::Reader) -> Result<Self, $crate::codec::Malformed> {
                $reads
            }
        }
    };
    (@shape $head:tt enum $name:ident {$(
        $tag:tt => $variant:ident
            $(($($item:ident $(as $item_by:ty)?),+))?
            $({ $($field:ident $(as $by:ty)?),+ })?
    ),+ $(,)?}) => {
        wire! { @impl $head $name:
            |value, w| match value {$(
                $name::$variant $(($($item),+))? $({ $($field),+ })? => {
                    w.u8($tag);
                    $($(wire!(@write w, $item $(, $item_by)?);)+)?
                    $($(wire!(@write w, $field $(, $by)?);)+)?
                }
            )+},
            |r| match r.u8()? {
                $($tag => Ok(
                    $name::$variant $(($(wire!(@read r $(, $item_by)?)),+))? $({ $($field: wire!(@read r $(, $by)?)),+ })?
                ),)+
                _ => Err(r.malformed()),
            }
        }
    };
    (@shape $head:tt $name:ident { $($field:ident $(as $by:ty)?),* $([$tag:expr] $($later:ident),*)? }
        $(without { $($unsent:ident),+ })?
    ) => {
        wire! { @impl $head $name:
            |_value, _w| {
                $(wire!(@write _w, &_value.$field $(, $by)?);)*
                $(_w.u8($tag); $(wire!(@write _w, &_value.$later);)*)?
            },
            |_r| {
                $(let $field = wire!(@read _r $(, $by)?);)*
                $(_r.tag($tag)?; $(let $later = wire!(@read _r);)*)?
                Ok($name { $($field,)* $($($later,)*)? $($($unsent: Default::default(),)+)? })
            }
        }
    };
    (@shape $head:tt $name:ident($field:ident)) => {
        wire! { @impl $head $name: |value, w| wire!(@write w, &value.0), |r| Ok($name(wire!(@read r))) }
    };

    (base $($shape:tt)+) => { wire! { @shape [, write_base, read_base] $($shape)+ } };
    ($($type:ident $(<$inner:ty>)?: |$value:ident, $w:ident| $write:expr, |$r:ident| $read:expr;)+) => {$(
        wire! { @impl [$crate::codec::Wire, write_to, read_from] $type $(<$inner>)?: |$value, $w| $write, |$r| $read }
    )+};
    ($first:ident $($rest:tt)+) => { wire! { @shape [$crate::codec::Wire, write_to, read_from] $first $($rest)+ } };
}
pub(crate) use wire;

impl<const N: usize> Wire for [u8; N] {
    fn write_to(&self, w: &mut Writer) {
        w.raw(self);
    }

    fn read_from(r: &mut Reader) -> Result<Self, Malformed> {
        r.array()
    }
}

impl<T: Wire> Wire for Option<T> {
    #[inline(never)]
    fn write_to(&self, w: &mut Writer) {
        w.option(self.as_ref(), |w, value| value.write_to(w));
    }

    #[inline(never)]
    fn read_from(r: &mut Reader) -> Result<Self, Malformed> {
        r.option(T::read_from)
    }
}

impl<T: Wire> Wire for Vec<T> {
    #[inline(never)]
    fn write_to(&self, w: &mut Writer) {
        w.list(self, |w, value| value.write_to(w));
    }

    #[inline(never)]
    fn read_from(r: &mut Reader) -> Result<Self, Malformed> {
        r.list(T::read_from)
    }
}

impl<T: Wire> Wire for Box<T> {
    fn write_to(&self, w: &mut Writer) {
        T::write_to(self, w);
    }

    fn read_from(r: &mut Reader) -> Result<Self, Malformed> {
        T::read_from(r).map(Box::new)
    }
}

impl<A: Wire, B: Wire> Wire for (A, B) {
    fn write_to(&self, w: &mut Writer) {
        self.0.write_to(w);
        self.1.write_to(w);
    }

    fn read_from(r: &mut Reader) -> Result<Self, Malformed> {
        Ok((A::read_from(r)?, B::read_from(r)?))
    }
}

impl<A: Wire, B: Wire, C: Wire> Wire for (A, B, C) {
    fn write_to(&self, w: &mut Writer) {
        self.0.write_to(w);
        self.1.write_to(w);
        self.2.write_to(w);
    }

    fn read_from(r: &mut Reader) -> Result<Self, Malformed> {
        Ok((A::read_from(r)?, B::read_from(r)?, C::read_from(r)?))
    }
}
