//! How values become bytes in rows, commands and outcomes: fixed-width big-endian integers and
//! length-prefixed strings, each value led by a format version by whoever owns the format.
//!
//! The codec is our own since these formats are stored for ever and hashed across replicas: the bytes must be a
//! function of the value alone, and no library's upgrade may change them.

mod encodings;
mod output;
#[cfg(test)]
mod tests;
mod values;
mod wire;

pub(crate) use encodings::{AtMost, Checksums, Encoding, Fingerprint, OrZero, PartCount, encoding};
pub use wire::Wire;
pub(crate) use wire::wire;

use bytes::{Buf as _, Bytes};
use esker_types::{ChecksumAlgorithm, ETag, FormatLevel, Timestamp};
use output::Output;

/// Bytes that are not an encoding of the expected value.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("malformed {0}")]
pub struct Malformed(pub &'static str);

/// Appends values to a buffer.
#[derive(Debug)]
pub struct Writer {
    bytes: Output,
    level: FormatLevel,
}

impl Writer {
    /// A writer for readers of every level, whose first byte is the format version.
    pub fn versioned(version: u8) -> Writer {
        Writer::versioned_at(FormatLevel::One, version)
    }

    /// A writer for readers that know this level, whose first byte is the format version.
    pub fn versioned_at(level: FormatLevel, version: u8) -> Writer {
        let mut bytes = Output::new();
        bytes.append(&[version]);
        Writer { bytes, level }
    }

    /// The level that readers are known to know.
    pub fn level(&self) -> FormatLevel {
        self.level
    }

    /// The bytes.
    pub fn finish(self) -> Vec<u8> {
        self.bytes.into_vec()
    }

    /// The bytes, for a value that will be cloned or sliced. That saves an allocation, but even the shortest keeps 280 bytes.
    pub fn share(self) -> Bytes {
        self.bytes.into_shared()
    }

    /// Any value.
    pub fn put(&mut self, value: &impl Wire) -> &mut Writer {
        value.write_to(self);
        self
    }

    /// One byte.
    #[inline]
    pub fn u8(&mut self, value: u8) -> &mut Writer {
        self.raw(&[value])
    }

    /// Two bytes.
    #[inline]
    pub fn u16(&mut self, value: u16) -> &mut Writer {
        self.raw(&value.to_be_bytes())
    }

    /// Four bytes.
    #[inline]
    pub fn u32(&mut self, value: u32) -> &mut Writer {
        self.raw(&value.to_be_bytes())
    }

    /// Eight bytes.
    #[inline]
    pub fn u64(&mut self, value: u64) -> &mut Writer {
        self.raw(&value.to_be_bytes())
    }

    /// A number of things.
    pub fn count(&mut self, count: usize) -> &mut Writer {
        self.u64(count as u64)
    }

    /// 0 or 1.
    #[inline]
    pub fn flag(&mut self, holds: bool) -> &mut Writer {
        self.u8(u8::from(holds))
    }

    /// Bytes whose length the reader knows.
    #[inline]
    pub fn raw(&mut self, bytes: &[u8]) -> &mut Writer {
        self.bytes.append(bytes);
        self
    }

    /// A length (u32) and so many bytes.
    ///
    /// # Panics
    /// If they are 4 GiB or more: no value of ours is.
    pub fn bytes(&mut self, bytes: &[u8]) -> &mut Writer {
        self.u32(u32::try_from(bytes.len()).expect("an encoded field is shorter than 4 GiB")).raw(bytes)
    }

    /// UTF-8 text, as [`Writer::bytes`].
    pub fn text(&mut self, text: &str) -> &mut Writer {
        self.bytes(text.as_bytes())
    }

    /// A time in microseconds.
    #[inline]
    pub fn time(&mut self, time: Timestamp) -> &mut Writer {
        self.u64(time.0)
    }

    /// A format level.
    pub fn level_number(&mut self, level: FormatLevel) -> &mut Writer {
        self.u16(level.number())
    }

    /// 0, or 1 and the value.
    pub fn option<T>(&mut self, value: Option<T>, write: impl FnOnce(&mut Writer, T)) -> &mut Writer {
        match value {
            None => self.u8(0),
            Some(value) => {
                self.u8(1);
                write(self, value);
                self
            }
        }
    }

    /// A count (u32) and the values.
    pub fn list<T>(&mut self, values: &[T], mut write: impl FnMut(&mut Writer, &T)) -> &mut Writer {
        self.each(values.len(), values, &mut write)
    }

    /// The same for `count` values that are not in a slice.
    pub fn each<T>(
        &mut self,
        count: usize,
        values: impl IntoIterator<Item = T>,
        mut write: impl FnMut(&mut Writer, T),
    ) -> &mut Writer {
        self.u32(u32::try_from(count).expect("an encoded list is shorter than 2^32"));
        let mut written = 0;
        for value in values {
            write(self, value);
            written += 1;
        }
        debug_assert_eq!(written, count, "a list with a wrong count could not be read");
        self
    }

    /// An entity tag: 16 bytes of MD5 and the number of parts, 0 for none.
    pub fn etag(&mut self, etag: &ETag) -> &mut Writer {
        self.raw(&etag.md5()).u16(etag.parts().unwrap_or(0))
    }

    /// The entity tag of an object, which clients see. An opaque one is followed by its text.
    pub fn object_etag(&mut self, etag: &ETag) -> &mut Writer {
        self.etag(etag);
        if etag.is_opaque() { self.text(&etag.to_string()) } else { self }
    }
}

/// The stored number of an algorithm.
pub fn algorithm_number(algorithm: ChecksumAlgorithm) -> u8 {
    match algorithm {
        ChecksumAlgorithm::Crc32 => 1,
        ChecksumAlgorithm::Crc32c => 2,
        ChecksumAlgorithm::Crc64Nvme => 3,
        ChecksumAlgorithm::Sha1 => 4,
        ChecksumAlgorithm::Sha256 => 5,
        ChecksumAlgorithm::Sha512 => 6,
        ChecksumAlgorithm::Md5 => 7,
        ChecksumAlgorithm::XxHash64 => 8,
        ChecksumAlgorithm::XxHash3 => 9,
        ChecksumAlgorithm::XxHash128 => 10,
    }
}

/// Takes values off the front of bytes.
#[derive(Clone, Debug)]
pub struct Reader {
    rest: Bytes,
    what: &'static str,
}

impl Reader {
    /// A reader of `bytes`, which hold `what`; the first byte must be a format version of at most `newest`.
    pub fn versioned(bytes: Bytes, what: &'static str, newest: u8) -> Result<(Reader, u8), Malformed> {
        let mut reader = Reader { rest: bytes, what };
        let version = reader.u8()?;
        if (1..=newest).contains(&version) { Ok((reader, version)) } else { Err(Malformed(what)) }
    }

    /// The error of this reader.
    pub fn malformed(&self) -> Malformed {
        Malformed(self.what)
    }

    /// Nothing may be left.
    pub fn finish(self) -> Result<(), Malformed> {
        if self.rest.is_empty() { Ok(()) } else { Err(Malformed(self.what)) }
    }

    fn take(&mut self, length: usize) -> Result<Bytes, Malformed> {
        if length > self.rest.len() {
            return Err(Malformed(self.what));
        }
        Ok(self.rest.split_to(length))
    }

    /// Any value.
    pub fn get<T: Wire>(&mut self) -> Result<T, Malformed> {
        T::read_from(self)
    }

    /// The next byte, which stays unread.
    pub(crate) fn peek(&self) -> Result<u8, Malformed> {
        self.rest.first().copied().ok_or(Malformed(self.what))
    }

    /// A byte that must be `tag`.
    pub(crate) fn tag(&mut self, tag: u8) -> Result<(), Malformed> {
        if self.u8()? == tag { Ok(()) } else { Err(Malformed(self.what)) }
    }

    /// Bytes of a known length.
    #[inline]
    pub fn array<const N: usize>(&mut self) -> Result<[u8; N], Malformed> {
        let bytes = *self.rest.first_chunk().ok_or(Malformed(self.what))?;
        self.rest.advance(N);
        Ok(bytes)
    }

    /// One byte.
    #[inline]
    pub fn u8(&mut self) -> Result<u8, Malformed> {
        Ok(self.array::<1>()?[0])
    }

    /// Two bytes.
    #[inline]
    pub fn u16(&mut self) -> Result<u16, Malformed> {
        Ok(u16::from_be_bytes(self.array()?))
    }

    /// Four bytes.
    #[inline]
    pub fn u32(&mut self) -> Result<u32, Malformed> {
        Ok(u32::from_be_bytes(self.array()?))
    }

    /// Eight bytes.
    #[inline]
    pub fn u64(&mut self) -> Result<u64, Malformed> {
        Ok(u64::from_be_bytes(self.array()?))
    }

    /// A number of things.
    pub fn count(&mut self) -> Result<usize, Malformed> {
        usize::try_from(self.u64()?).map_err(|_| Malformed(self.what))
    }

    /// 0 or 1.
    #[inline]
    pub fn flag(&mut self) -> Result<bool, Malformed> {
        match self.u8()? {
            0 => Ok(false),
            1 => Ok(true),
            _ => Err(Malformed(self.what)),
        }
    }

    /// Length-prefixed bytes.
    pub fn bytes(&mut self) -> Result<Bytes, Malformed> {
        let length = self.u32()? as usize;
        self.take(length)
    }

    /// Length-prefixed UTF-8.
    pub fn text(&mut self) -> Result<String, Malformed> {
        self.parsed(|text| Some(text.to_owned()))
    }

    /// A value that is stored as text, without an intermediate copy.
    fn parsed<T>(&mut self, parse: impl FnOnce(&str) -> Option<T>) -> Result<T, Malformed> {
        let length = self.u32()? as usize;
        let bytes = self.rest.get(..length).ok_or(Malformed(self.what))?;
        let value = std::str::from_utf8(bytes).ok().and_then(parse).ok_or(Malformed(self.what))?;
        self.rest.advance(length);
        Ok(value)
    }

    /// A time in microseconds.
    #[inline]
    pub fn time(&mut self) -> Result<Timestamp, Malformed> {
        Ok(Timestamp(self.u64()?))
    }

    /// A format level. One of a later release can't be read: who goes on without it would write other rows.
    pub fn level_number(&mut self) -> Result<FormatLevel, Malformed> {
        FormatLevel::from_number(self.u16()?).ok_or(Malformed("format level, or one of a later release"))
    }

    /// A value or none.
    pub fn option<T>(
        &mut self,
        read: impl FnOnce(&mut Reader) -> Result<T, Malformed>,
    ) -> Result<Option<T>, Malformed> {
        match self.u8()? {
            0 => Ok(None),
            1 => read(self).map(Some),
            _ => Err(Malformed(self.what)),
        }
    }

    /// A counted list. The count is not trusted for the allocation: a value takes at least one byte.
    pub fn list<T>(
        &mut self,
        mut read: impl FnMut(&mut Reader) -> Result<T, Malformed>,
    ) -> Result<Vec<T>, Malformed> {
        let count = self.u32()? as usize;
        let mut values = Vec::with_capacity(count.min(self.rest.len()).min(1024));
        for _ in 0..count {
            values.push(read(self)?);
        }
        Ok(values)
    }

    /// An entity tag.
    pub fn etag(&mut self) -> Result<ETag, Malformed> {
        let md5 = self.array()?;
        Ok(match self.u16()? {
            0 => ETag::of_body(md5),
            parts => ETag::of_parts(md5, parts),
        })
    }

    /// The entity tag of an object.
    pub fn object_etag(&mut self) -> Result<ETag, Malformed> {
        let fingerprint = self.etag()?;
        if !fingerprint.is_opaque() {
            return Ok(fingerprint);
        }
        let text = self.text()?;
        let etag = ETag::parse_any(&text).ok();
        etag.filter(|etag| *etag == fingerprint && etag.to_string() == text).ok_or(Malformed(self.what))
    }
}
