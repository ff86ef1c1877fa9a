//! The rows of a backup, in the form that its files and its frames share. The input is a frame without length and checksum.

use bytes::Bytes;
use esker_backup::Row;
use esker_backup::wire::{FrameReader, encode_frame};
use esker_s3::checksum::ChecksumState;
use esker_types::{ChecksumAlgorithm, GroupId};

/// Rows of the directory group, and of another one.
pub fn seeds() -> Vec<Vec<u8>> {
    let rows = [("a", "one"), ("ab", "")].map(|(key, value)| (Bytes::from(key), Bytes::from(value)));
    let frames = [GroupId::DIRECTORY, GroupId(3)].map(|group| encode_frame(0, group, rows.to_vec()));
    frames.map(|frame| frame[8..frame.len() - 8].to_vec()).to_vec()
}

/// Reads `data` as it is, and with the right length and checksum.
pub fn run(data: &[u8]) {
    read(data);
    let mut frame = framed(data);
    if read(&frame).is_some() {
        assert_eq!(read(&frame[..frame.len() - 1]), None, "a frame that was cut off has no rows");
        let at = data.iter().map(|byte| usize::from(*byte)).sum::<usize>() % frame.len();
        frame[at] ^= 1;
        assert_eq!(read(&frame), None, "nor has one with a flipped bit");
    }
}

fn framed(data: &[u8]) -> Vec<u8> {
    let checksum = ChecksumState::of(ChecksumAlgorithm::Crc64Nvme, &[&b"0"[..], data].concat());
    [&(data.len() as u64 + 8).to_be_bytes()[..], data, checksum.digest()].concat()
}

fn read(frame: &[u8]) -> Option<(GroupId, Vec<Row>)> {
    let mut reader = FrameReader::default();
    reader.push(frame);
    reader.frame().ok()?
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_seeds_are_frames() {
        seeds().iter().for_each(|seed| assert_eq!(read(&framed(seed)).unwrap().1.len(), 2));
    }
}
