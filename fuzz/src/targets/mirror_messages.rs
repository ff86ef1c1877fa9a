//! The messages between a mirror and its source, which is another cluster. The input is one without its checksum.

use super::index_records::golden;
use esker_index::query::{CopyPage, MirrorChanges, SourceHead, Wire};
use esker_objects::mirror::exchange::{
    CHECKSUM, CHECKSUM_BYTES, Call, DataKeys, Question, Standing, decode, encode,
};
use esker_s3::checksum::ChecksumState;
use esker_types::{BucketName, Sequence};

/// Some calls, and the golden answers of the index that a source passes on.
pub fn seeds() -> Vec<Vec<u8>> {
    let bucket = BucketName::parse("bucket").expect("a name");
    let call = |question| encode(&Call::Of(bucket.clone(), "mirror.bucket.1".to_owned(), question));
    let position = esker_index::records::Position { sequence: Sequence(4), mark: 9 };
    let calls =
        [Question::Attach, Question::Changes(position), Question::Standing(Some(Sequence(2)))].map(call);
    let calls = calls.map(|message| message[..message.len() - CHECKSUM_BYTES].to_vec());
    let answers = golden(include_str!("../../../crates/index/tests/golden/level-5-mirrors.txt"));
    // A format version, the query's number and the tags of a success precede the value. A list of one key follows a page.
    let answers = answers.iter().filter_map(|answer| match answer.as_slice() {
        [1, 0xc0, 1, 0, head @ ..] => Some([&[1][..], head].concat()),
        [1, 0xc1 | 0xc2, 1, 0, page @ ..] => Some([&[1][..], page, &[0, 0, 0, 1], &[7; 32]].concat()),
        _ => None,
    });
    answers.chain(calls).collect()
}

/// Reads `data` as each kind of message.
pub fn run(data: &[u8]) {
    is_message(data);
}

fn is_message(data: &[u8]) -> bool {
    let message = [data, ChecksumState::of(CHECKSUM, data).digest()].concat();
    is::<Call>(&message)
        | is::<SourceHead>(&message)
        | is::<Option<Standing>>(&message)
        | is::<(CopyPage, DataKeys)>(&message)
        | is::<(MirrorChanges, DataKeys)>(&message)
}

fn is<T: Wire>(message: &[u8]) -> bool {
    let Ok(value) = decode::<T>(message.to_vec().into()) else { return false };
    let written = encode(&value);
    assert_eq!(decode::<T>(written.clone()).map(|again| encode(&again)), Ok(written));
    true
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_seeds_are_messages() {
        assert_eq!(seeds().iter().map(|seed| is_message(seed)).collect::<Vec<_>>(), [true; 6]);
    }
}
