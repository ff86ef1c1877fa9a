//! Cuts rows into pieces, so that two backups share the pieces in which no row changed.
//!
//! Whether a piece ends after a row depends on that row alone. An inserted or removed row therefore moves no other cut.

use crate::{Error, Row};
use bytes::Bytes;
use crc_fast::{CrcAlgorithm, checksum};
use esker_index::codec::{Reader, Writer};
use sha2::{Digest as _, Sha256};

/// The average length of a piece.
const BYTES_USUAL: u64 = 256 << 10;
/// A piece ends here at the latest, whatever its keys are.
const BYTES_MAX: u64 = 4 << 20;

/// The SHA-256 of a piece's content.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct PieceId(pub(crate) [u8; 32]);

impl PieceId {
    pub(crate) fn of(content: &[u8]) -> PieceId {
        PieceId(Sha256::digest(content).into())
    }

    pub(crate) fn name(self) -> String {
        format!("pieces/{:02x}/{}", self.0[0], hex::encode(self.0))
    }

    /// The piece that has exactly this name.
    pub(crate) fn parse(name: &str) -> Option<PieceId> {
        let id = PieceId(hex::decode(name.rsplit('/').next()?).ok()?.try_into().ok()?);
        (id.name() == name).then_some(id)
    }
}

/// Collects rows until a piece ends.
#[derive(Default)]
pub(crate) struct Cutter {
    rows: Vec<Row>,
    bytes: u64,
    /// The pieces so far.
    pub(crate) ids: Vec<PieceId>,
}

impl Cutter {
    /// Takes the next row, and returns the piece that it ends.
    pub(crate) fn push(&mut self, (key, value): Row) -> Option<(PieceId, Vec<u8>)> {
        let bytes = (key.len() + value.len()) as u64;
        let is_last = checksum(CrcAlgorithm::Crc64Nvme, &key) % BYTES_USUAL < bytes;
        self.rows.push((key, value));
        self.bytes += bytes;
        if is_last || self.bytes >= BYTES_MAX { self.cut() } else { None }
    }

    /// Ends the current piece, if it has rows.
    pub(crate) fn cut(&mut self) -> Option<(PieceId, Vec<u8>)> {
        if self.rows.is_empty() {
            return None;
        }
        let content = encode(&std::mem::take(&mut self.rows));
        let id = PieceId::of(&content);
        self.bytes = 0;
        self.ids.push(id);
        Some((id, content))
    }
}

pub(crate) fn encode(rows: &[Row]) -> Vec<u8> {
    let mut w = Writer::versioned(1);
    w.list(rows, |w, (key, value)| {
        w.bytes(key).bytes(value);
    });
    w.finish()
}

pub(crate) fn decode(name: &str, content: Bytes) -> Result<Vec<Row>, Error> {
    let read = || {
        let (mut r, _) = Reader::versioned(content, "piece", 1)?;
        let rows = r.list(|r| Ok((r.bytes()?, r.bytes()?)))?;
        r.finish().map(|()| rows)
    };
    read().map_err(|_| Error::damaged(name, "does not hold rows"))
}
