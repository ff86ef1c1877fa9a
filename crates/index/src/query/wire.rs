//! The bytes of the values in queries and answers. Nodes of different releases exchange them, so they never change.

use crate::codec::{Malformed, Reader, Writer};
use crate::records::{SettingKind, read_version_id, read_versioning, versioning_number, write_version_id};
use bytes::Bytes;
use esker_types::{
    BucketId, BucketName, DataId, NodeId, ObjectKey, Sequence, Timestamp, UploadId, VersionId,
    VersioningState,
};

/// A value in a query or an answer.
pub trait Wire: Sized {
    /// Appends it.
    fn write_to(&self, w: &mut Writer);

    /// Reads what [`write_to`](Wire::write_to) wrote. No bytes make this panic.
    fn read_from(r: &mut Reader) -> Result<Self, Malformed>;
}

/// Reads a byte that must be `tag`.
pub(super) fn expect(r: &mut Reader, tag: u8) -> Result<(), Malformed> {
    if r.u8()? == tag { Ok(()) } else { Err(r.malformed()) }
}

/// Implements [`Wire`].
///
/// - `Struct { a, b }`: the fields in this order. A number in brackets among them is a constant byte. Fields in a
///   following `without { c }` are not written, and are read as their defaults.
/// - `Type: |value, w| write, |r| read;`: by these two expressions.
macro_rules! wire {
    ($name:ident { $($field:ident),* $([$tag:literal] $($later:ident),*)? } $(without { $($unsent:ident),+ })?) => {
        $crate::query::wire::wire! {
            $name: |_value, _w| {
                $($crate::query::Wire::write_to(&_value.$field, _w);)*
                $(_w.u8($tag); $($crate::query::Wire::write_to(&_value.$later, _w);)*)?
            }, |_r| {
                $(let $field = $crate::query::Wire::read_from(_r)?;)*
                $($crate::query::wire::expect(_r, $tag)?; $(let $later = $crate::query::Wire::read_from(_r)?;)*)?
                Ok($name { $($field,)* $($($later,)*)? $($($unsent: Default::default(),)+)? })
            };
        }
    };
    ($($type:ty: |$value:ident, $w:ident| $write:expr, |$r:ident| $read:expr;)+) => {$(
        impl $crate::query::Wire for $type {
            fn write_to(&self, $w: &mut $crate::codec::Writer) {
                let $value = self;
                $write;
            }

            fn read_from($r: &mut $crate::codec::Reader) -> Result<Self, $crate::codec::Malformed> {
                $read
            }
        }
    )+};
}
pub(super) use wire;

/// Implements [`Wire`] for records: `versioned` as their rows hold them, or `inline` as bare fields. Only the former can
/// ever gain a field.
macro_rules! wire_records {
    (versioned: $($record:ty),+) => {$($crate::query::wire::wire! {
        $record: |record, w| w.bytes(&$crate::records::Record::encode(record, w.level())),
            |r| $crate::records::Record::decode(r.bytes()?);
    })+};
    (inline: $($record:ty),+) => {$($crate::query::wire::wire! {
        $record: |record, w| $crate::records::Record::write(record, w), |r| $crate::records::Record::read(r);
    })+};
}
pub(super) use wire_records;

wire! {
    bool: |flag, w| w.flag(*flag), |r| r.flag();
    u16: |number, w| w.u16(*number), |r| r.u16();
    u32: |number, w| w.u32(*number), |r| r.u32();
    u64: |number, w| w.u64(*number), |r| r.u64();
    usize: |count, w| w.count(*count), |r| r.count();
    String: |text, w| w.text(text), |r| r.text();
    Bytes: |bytes, w| w.bytes(bytes), |r| r.bytes();
    Timestamp: |time, w| w.time(*time), |r| r.time();
    Sequence: |sequence, w| w.u64(sequence.0), |r| r.u64().map(Sequence);
    BucketId: |id, w| w.u64(id.0), |r| r.u64().map(BucketId);
    NodeId: |id, w| w.u64(id.0), |r| r.u64().map(NodeId);
    DataId: |id, w| w.raw(id.as_bytes()), |r| r.array().map(DataId::from_bytes);
    UploadId: |id, w| w.raw(id.as_bytes()), |r| r.array().map(UploadId::from_bytes);
    VersionId: |id, w| write_version_id(w, id), |r| read_version_id(r);
    BucketName: |name, w| w.text(name.as_str()), |r| BucketName::parse(&r.text()?).map_err(|_| r.malformed());
    ObjectKey: |key, w| w.text(key.as_str()), |r| ObjectKey::parse(r.text()?).map_err(|_| r.malformed());
    SettingKind: |kind, w| w.u8(kind.0), |r| r.u8().map(SettingKind);
    VersioningState: |state, w| w.u8(versioning_number(*state)), |r| read_versioning(r);
}

impl<T: Wire> Wire for Option<T> {
    fn write_to(&self, w: &mut Writer) {
        w.option(self.as_ref(), |w, value| value.write_to(w));
    }

    fn read_from(r: &mut Reader) -> Result<Self, Malformed> {
        r.option(T::read_from)
    }
}

impl<T: Wire> Wire for Vec<T> {
    fn write_to(&self, w: &mut Writer) {
        w.list(self, |w, value| value.write_to(w));
    }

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
