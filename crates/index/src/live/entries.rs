//! The keys of a node as they are stored: front-coded, each as the number of bytes that it shares with the
//! one before and the bytes that follow. Searched as they lie, without being unpacked.
//!
//! Front coding is monotone, which keeps splits simple: a key more never costs more than its own bytes, and
//! a key less never makes a node larger. (A prefix common to all keys has neither property.)

use esker_types::limits::KEY_BYTES_MAX;

/// What is wrong with a node's bytes.
pub(super) type Flaw = &'static str;

/// Takes front-coded entries off a node's bytes.
#[derive(Debug)]
pub(super) struct Entries<'a> {
    rest: &'a [u8],
    left: usize,
    previous_bytes: usize,
}

/// One stored entry.
#[derive(Clone, Copy, Debug)]
pub(super) struct Entry<'a> {
    /// How many leading bytes it has from the key before.
    pub(super) shared: usize,
    /// The bytes after those.
    pub(super) suffix: &'a [u8],
}

/// Where a key is, or would be.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Position {
    /// How many keys of the node are smaller.
    pub(super) index: usize,
    /// Whether the key itself is there, at `index`.
    pub(super) exact: bool,
    /// How many bytes the key shares with the last stored one that is not above it.
    matched: usize,
    /// The length of the entries above the key.
    above_bytes: usize,
}

impl<'a> Entries<'a> {
    /// `count` entries at the front of `rest`.
    pub(super) fn new(rest: &'a [u8], count: usize) -> Entries<'a> {
        Entries { rest, left: count, previous_bytes: 0 }
    }

    /// The next entry; its lengths are checked, the order is not.
    #[inline]
    pub(super) fn next(&mut self) -> Result<Option<Entry<'a>>, Flaw> {
        if self.left == 0 {
            return if self.rest.is_empty() { Ok(None) } else { Err("bytes after the last key") };
        }
        self.left -= 1;
        let (shared, rest) = read_length(self.rest)?;
        let (bytes, rest) = read_length(rest)?;
        if shared > self.previous_bytes || shared + bytes > KEY_BYTES_MAX || bytes > rest.len() {
            return Err("a key's length is out of range");
        }
        let (suffix, rest) = rest.split_at(bytes);
        (self.rest, self.previous_bytes) = (rest, shared + bytes);
        Ok(Some(Entry { shared, suffix }))
    }
}

impl Position {
    /// The first entry above the key, and the bytes after it. `stored` ends with the entries that were searched.
    pub(super) fn above<'a>(&self, stored: &'a [u8]) -> Result<Option<(Entry<'a>, &'a [u8])>, Flaw> {
        let rest = &stored[stored.len() - self.above_bytes..];
        let mut entries = Entries { rest, left: usize::from(!rest.is_empty()), previous_bytes: self.matched };
        Ok(entries.next()?.map(|entry| (entry, entries.rest)))
    }

    /// Appends the entries that were searched, with the missing `key` added. Only the entry after it changes.
    pub(super) fn splice(&self, stored: &[u8], key: &[u8], out: &mut Vec<u8>) -> Result<(), Flaw> {
        out.extend_from_slice(&stored[..stored.len() - self.above_bytes]);
        Entry { shared: self.matched, suffix: &key[self.matched..] }.write(out);
        if let Some((next, rest)) = self.above(stored)? {
            let more = common_prefix(&key[next.shared..], next.suffix);
            Entry { shared: next.shared + more, suffix: &next.suffix[more..] }.write(out);
            out.extend_from_slice(rest);
        }
        Ok(())
    }
}

impl Entry<'_> {
    fn write(&self, out: &mut Vec<u8>) {
        write_length(out, self.shared);
        write_length(out, self.suffix.len());
        out.extend_from_slice(self.suffix);
    }
}

/// Takes whole keys off a node's bytes, and checks that they ascend and share as much as they can.
#[derive(Debug)]
pub(super) struct Keys<'a> {
    entries: Entries<'a>,
    /// The key before the next one.
    key: Vec<u8>,
    is_first: bool,
}

impl<'a> Keys<'a> {
    pub(super) fn new(entries: Entries<'a>) -> Keys<'a> {
        Keys { entries, key: Vec::new(), is_first: true }
    }

    pub(super) fn next(&mut self) -> Result<Option<&[u8]>, Flaw> {
        let Some(entry) = self.entries.next()? else { return Ok(None) };
        let ascends = match (self.key.get(entry.shared), entry.suffix.first()) {
            (Some(old), Some(new)) => old < new,
            (None, Some(_)) => true,
            // Only the first key may be empty.
            (_, None) => self.is_first,
        };
        if !ascends {
            return Err("keys are not in ascending order");
        }
        self.is_first = false;
        self.key.truncate(entry.shared);
        self.key.extend_from_slice(entry.suffix);
        Ok(Some(&self.key))
    }
}

/// Looks for `key`.
///
/// `matched` is how many bytes the stored key before shares with `key`. An entry that shares more with its
/// predecessor than that lies on the same side of `key`; one that shares less differs where the predecessor
/// still matched, so it is greater.
pub(super) fn search(mut entries: Entries<'_>, key: &[u8]) -> Result<Position, Flaw> {
    let mut position = Position { index: 0, exact: false, matched: 0, above_bytes: 0 };
    loop {
        position.above_bytes = entries.rest.len();
        let Some(entry) = entries.next()? else { return Ok(position) };
        if entry.shared > position.matched {
            position.index += 1;
            continue;
        }
        let rest = &key[entry.shared..];
        let common = common_prefix(entry.suffix, rest);
        let order = entry.suffix.get(common).cmp(&rest.get(common));
        if order.is_gt() {
            return Ok(position);
        }
        if entry.shared < position.matched || position.exact {
            return Err("keys are not in ascending order");
        }
        // After the key itself one more entry is read, for the key above.
        position.exact = order.is_eq();
        position.index += usize::from(order.is_lt());
        position.matched += common;
    }
}

/// How many leading bytes two keys share.
#[inline]
pub(super) fn common_prefix(a: &[u8], b: &[u8]) -> usize {
    const BLOCK: usize = 32;
    let blocks =
        a.as_chunks::<BLOCK>().0.iter().zip(b.as_chunks::<BLOCK>().0).take_while(|(a, b)| a == b).count();
    let (a, b) = (&a[blocks * BLOCK..], &b[blocks * BLOCK..]);
    blocks * BLOCK + a.iter().zip(b).take_while(|(a, b)| a == b).count()
}

/// The stored bytes of a length: one below 128, else two.
pub(super) fn length_bytes(length: usize) -> usize {
    if length < 0x80 { 1 } else { 2 }
}

/// Appends the entry of `key`, which comes after `previous`.
pub(super) fn write_entry(out: &mut Vec<u8>, previous: &[u8], key: &[u8]) {
    let shared = common_prefix(previous, key);
    Entry { shared, suffix: &key[shared..] }.write(out);
}

/// Appends a length below 2^14: seven bits, and a second byte if the first one's top bit is set.
fn write_length(out: &mut Vec<u8>, length: usize) {
    let byte = |part: usize| u8::try_from(part).expect("a key's length fits 14 bits");
    match byte(length >> 7) {
        0 => out.push(byte(length)),
        high => out.extend([byte(length & 0x7f) | 0x80, high]),
    }
}

#[inline]
fn read_length(bytes: &[u8]) -> Result<(usize, &[u8]), Flaw> {
    match bytes {
        [low, rest @ ..] if *low < 0x80 => Ok((usize::from(*low), rest)),
        [low, high @ 1..0x80, rest @ ..] => Ok((usize::from(low & 0x7f) | usize::from(*high) << 7, rest)),
        _ => Err("a length is cut short or not in its shortest form"),
    }
}
