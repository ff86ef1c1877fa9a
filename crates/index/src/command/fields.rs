//! Tagged optional fields, by which a released command grows from level 5 on.
//!
//! They precede the command's number: [`MARK`], then a list of byte strings, each a tag and a value, in order of their tags.
//! A command without any has no mark, and so keeps its released bytes.

use crate::codec::{Malformed, Reader, Wire, Writer};
use bytes::Bytes;

/// No command or guard has this number.
const MARK: u8 = 255;

/// The optional fields that are set in one command, encoded.
#[derive(Debug, Default, PartialEq, Eq)]
pub(crate) struct Fields(Vec<Bytes>);

impl Fields {
    /// Adds a field if it is set. Tags count from 1 for each command, and are never reused.
    pub(crate) fn with(mut self, tag: u8, value: Option<&impl Wire>) -> Fields {
        if let Some(value) = value {
            let mut w = Writer::versioned(tag);
            w.put(value);
            self.0.insert(self.0.partition_point(|field| field[0] < tag), w.finish().into());
        }
        self
    }

    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(super) fn write(&self, w: &mut Writer) {
        if !self.is_empty() {
            w.u8(MARK).put(&self.0);
        }
    }

    /// Reads a command that begins with `number`, and its fields if that is the mark. `read` reads its released part.
    pub(super) fn read<T: Extensible>(
        r: &mut Reader,
        number: u8,
        read: impl FnOnce(&mut Reader, u8) -> Result<T, Malformed>,
    ) -> Result<T, Malformed> {
        if number != MARK {
            return read(r, number);
        }
        let (fields, number) = (Fields(r.get()?), r.u8()?);
        let mut command = read(r, number)?;
        for field in &fields.0 {
            let (mut value, tag) = Reader::versioned(field.clone(), "field of a command", u8::MAX)?;
            command.read_field(tag, &mut value)?;
        }
        // One encoding only: this refuses disorder, repetition, trailing bytes and values that mean "not set".
        if fields.is_empty() || command.fields() != fields { Err(r.malformed()) } else { Ok(command) }
    }
}

/// The two methods of `Payload` about optional fields, for a command of any kind.
pub(super) trait Extensible {
    fn fields(&self) -> Fields;
    fn read_field(&mut self, tag: u8, r: &mut Reader) -> Result<(), Malformed>;
}

#[cfg(test)]
mod tests;
