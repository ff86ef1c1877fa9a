//! Reads one of fjall's journals, to know how much of it is whole before fjall opens it.
//!
//! The format is that of fjall 3.1.14 (`journal/entry.rs`), little-endian. A batch is one record:
//!
//! | part | bytes |
//! |---|---|
//! | start | 1, items: u32, sequence: u64 |
//! | item | 2, kind: u8, compression: u8, keyspace: u64, key bytes: u16, value bytes: u32, stored value bytes: u32, key, value |
//! | cleared keyspace, in place of an item | 4, keyspace: u64 |
//! | end | 3, XXH3 of all items: u64, `FJL\x03` |
//!
//! Behind the last record are zeros: the file is made with its full length.

use std::fs::File;
use std::io::{self, BufRead, BufReader, ErrorKind};

use bytes::{Buf as _, Bytes};
use xxhash_rust::xxh3::Xxh3;

use crate::files;

const START: u8 = 1;
const ITEM: u8 = 2;
const END: u8 = 3;
const CLEAR: u8 = 4;
const START_BYTES: usize = 13;
/// The kind of an item that is no deletion.
const VALUE: u8 = 0;
const MAGIC: [u8; 4] = *b"FJL\x03";
const BUFFER_BYTES: usize = 256 * 1024;

/// How much of a journal is whole.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Extent {
    /// The whole records at its start, in bytes.
    pub(super) whole_bytes: u64,
    /// What follows them.
    pub(super) rest: Rest,
}

/// What follows the last whole record.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Rest {
    /// Zeros, or nothing.
    Unused,
    /// Something that is not a whole record: a commit that a crash cut short, or damage.
    Broken,
}

/// Reads the journal's records from its start, and tells the sequence number of each. These rise over all journals, from `last`
/// on. No checksum covers them, so a number out of order counts as broken.
pub(super) fn read(file: &File, last: &mut Option<u64>, mut found: impl FnMut(u64)) -> io::Result<Extent> {
    let mut reader = Records { reader: BufReader::with_capacity(BUFFER_BYTES, file), read_bytes: 0 };
    let mut whole_bytes = 0;
    while let Some(sequence) = reader.next()?.filter(|next| last.is_none_or(|last| last < *next)) {
        found(sequence);
        *last = Some(sequence);
        whole_bytes = reader.read_bytes;
    }
    let rest = if files::is_zero_from(file, whole_bytes)? { Rest::Unused } else { Rest::Broken };
    Ok(Extent { whole_bytes, rest })
}

/// A whole record.
#[derive(Debug)]
pub(super) struct Commit {
    pub(super) sequence: u64,
    /// Keyspace, key, and the value unless the key is deleted.
    pub(super) items: Vec<(u64, Bytes, Option<Bytes>)>,
}

/// The whole records at the start of these bytes, as far as their sequence numbers rise from `last` on, and the bytes that follow.
pub(super) fn commits(mut bytes: Bytes, mut last: Option<u64>) -> (Vec<Commit>, Bytes) {
    let mut commits = Vec::new();
    loop {
        let mut records = Records { reader: bytes.as_ref(), read_bytes: 0 };
        let Some(sequence) = records.next().ok().flatten().filter(|next| Some(*next) > last) else {
            return (commits, bytes);
        };
        let length = bytes.len() - records.reader.len();
        commits.push(Commit { sequence, items: items(bytes.split_to(length)) });
        last = Some(sequence);
    }
}

/// The bytes behind the next place where a record may end.
pub(super) fn after_next_end(bytes: &Bytes) -> Option<Bytes> {
    let end = bytes.windows(MAGIC.len()).position(|window| window == MAGIC)?;
    Some(bytes.slice(end + MAGIC.len()..))
}

/// The items of a record that was verified. This adapter never clears a keyspace.
fn items(mut record: Bytes) -> Vec<(u64, Bytes, Option<Bytes>)> {
    record.advance(START_BYTES);
    let mut items = Vec::new();
    while record.get_u8() == ITEM {
        let (kind, _compression, keyspace) = (record.get_u8(), record.get_u8(), record.get_u64_le());
        let (key, _value, stored) = (record.get_u16_le(), record.get_u32_le(), record.get_u32_le());
        let (key, value) = (record.split_to(key.into()), record.split_to(stored as usize));
        items.push((keyspace, key, (kind == VALUE).then_some(value)));
    }
    items
}

struct Records<R> {
    reader: R,
    read_bytes: u64,
}

impl<R: BufRead> Records<R> {
    /// The sequence number of the next record; none if what follows is no whole record.
    fn next(&mut self) -> io::Result<Option<u64>> {
        match self.record() {
            Err(error) if error.kind() == ErrorKind::UnexpectedEof => Ok(None),
            record => record,
        }
    }

    fn record(&mut self) -> io::Result<Option<u64>> {
        let mut items = Xxh3::new();
        if self.take::<1>()? != [START] {
            return Ok(None);
        }
        let count = u32::from_le_bytes(self.take()?);
        let sequence = u64::from_le_bytes(self.take()?);
        for _ in 0..count {
            let kind = self.take::<1>()?;
            items.update(&kind);
            match kind {
                [ITEM] => self.item(&mut items)?,
                [CLEAR] => self.hash(8, &mut items)?,
                _ => return Ok(None),
            }
        }
        let is_whole = self.take::<1>()? == [END]
            && u64::from_le_bytes(self.take()?) == items.digest()
            && self.take::<4>()? == MAGIC;
        Ok(is_whole.then_some(sequence))
    }

    /// What follows the first byte of an item.
    fn item(&mut self, items: &mut Xxh3) -> io::Result<()> {
        self.hash(10, items)?;
        let (key, value, stored): ([u8; 2], [u8; 4], [u8; 4]) = (self.take()?, self.take()?, self.take()?);
        items.update(&key);
        items.update(&value);
        items.update(&stored);
        self.hash(u64::from(u16::from_le_bytes(key)) + u64::from(u32::from_le_bytes(stored)), items)
    }

    fn take<const N: usize>(&mut self) -> io::Result<[u8; N]> {
        let mut bytes = [0; N];
        self.reader.read_exact(&mut bytes)?;
        self.read_bytes += N as u64;
        Ok(bytes)
    }

    /// Passes over so many bytes.
    fn hash(&mut self, mut count: u64, items: &mut Xxh3) -> io::Result<()> {
        while count > 0 {
            let buffer = self.reader.fill_buf()?;
            let length = buffer.len().min(usize::try_from(count).unwrap_or(usize::MAX));
            if length == 0 {
                return Err(ErrorKind::UnexpectedEof.into());
            }
            items.update(&buffer[..length]);
            self.reader.consume(length);
            self.read_bytes += length as u64;
            count -= length as u64;
        }
        Ok(())
    }
}
