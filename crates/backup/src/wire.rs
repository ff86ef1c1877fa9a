//! How a node sends rows and blobs to `esker backup`. They are checksummed like files.
//!
//! Rows travel in numbered frames, each led by its length. A frame without rows ends them, so that a connection that
//! breaks is never taken for the end of the index.

use crate::{Error, FILE_BYTES_MAX, Row, file, piece};
use bytes::{Buf as _, Bytes, BytesMut};
use esker_types::{BlobId, GroupId};

const LENGTH_BYTES: usize = 8;
/// The key of a last row that names a frame's group, unless that is 0. No kind of row has it, so an earlier release stops there.
const GROUP_MARK: &[u8] = &[0xff];

/// A blob as it is sent.
pub fn encode_blob(blob: BlobId, bytes: &[u8]) -> Bytes {
    file::encode(&file::blob_name(blob), bytes)
}

/// Verifies a blob that was received.
pub fn decode_blob(blob: BlobId, sent: &Bytes) -> Result<Bytes, Error> {
    file::decode(&file::blob_name(blob), sent).map_err(|_| garbled())
}

/// A frame of a group's rows. Numbers begin at 0.
pub fn encode_frame(number: usize, group: GroupId, mut rows: Vec<Row>) -> Bytes {
    if group != GroupId::DIRECTORY {
        rows.push((Bytes::from_static(GROUP_MARK), Bytes::copy_from_slice(&group.0.to_be_bytes())));
    }
    let frame = file::encode(&number.to_string(), &piece::encode(&rows));
    [&(frame.len() as u64).to_be_bytes()[..], &frame[..]].concat().into()
}

/// Finds the frames in bytes as they arrive.
#[derive(Debug, Default)]
pub struct FrameReader {
    buffer: BytesMut,
    number: usize,
}

impl FrameReader {
    /// Takes the next bytes.
    pub fn push(&mut self, bytes: &[u8]) {
        self.buffer.extend_from_slice(bytes);
    }

    /// The group and the rows of the next frame, if all of it has arrived.
    pub fn frame(&mut self) -> Result<Option<(GroupId, Vec<Row>)>, Error> {
        let Some(length) = self.buffer.first_chunk::<LENGTH_BYTES>() else { return Ok(None) };
        let length = usize::try_from(u64::from_be_bytes(*length)).ok();
        let length = length.filter(|length| *length <= FILE_BYTES_MAX).ok_or_else(garbled)?;
        if self.buffer.len() < LENGTH_BYTES + length {
            return Ok(None);
        }
        self.buffer.advance(LENGTH_BYTES);
        let (name, frame) = (self.number.to_string(), self.buffer.split_to(length).freeze());
        self.number += 1;
        let rows = file::decode(&name, &frame).and_then(|content| piece::decode(&name, content));
        let mut rows = rows.map_err(|_| garbled())?;
        let group = match rows.pop_if(|(key, _)| key == GROUP_MARK) {
            Some((_, id)) => GroupId(u16::from_be_bytes(id[..].try_into().map_err(|_| garbled())?)),
            None => GroupId::DIRECTORY,
        };
        Ok(Some((group, rows)))
    }
}

fn garbled() -> Error {
    Error::Source("the node's answer was damaged on its way".to_owned())
}
