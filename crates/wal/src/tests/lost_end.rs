//! Damage to the last batch, which only the file `synced` tells from a torn write.

use super::damage::{corruption, written};
use super::*;
use crate::frame::FrameHeader;

/// The disk of a process that was killed after it had voted, and the offset of that batch.
fn killed_after_voting() -> (SimDisk, u64) {
    let disk = SimDisk::new();
    let (wal, _) = open(&disk).unwrap();
    wal.append_synced_blocking(vec![vote(0, "earlier"), entry(0, 1, 100)]).unwrap();
    wal.append_synced_blocking(vec![vote(0, "later")]).unwrap();
    let first = FrameHeader::decode(&read_all(&disk, &segments(&disk)[0])[4096..]).unwrap();
    (disk.after_kill(), 4096 + first.frame_bytes())
}

#[test]
fn a_lost_vote_is_refused_and_what_precedes_it_can_be_read_without_hiding_the_loss() {
    let damages: [fn(&mut Vec<u8>, usize); 3] =
        [|bytes, at| bytes[at..].fill(0), |bytes, at| bytes[at + 60] ^= 1, Vec::truncate];
    for damage in damages {
        let (disk, at) = killed_after_voting();
        let path = segments(&disk).remove(0);
        let mut bytes = read_all(&disk, &path);
        damage(&mut bytes, usize::try_from(at).unwrap());
        overwrite(&disk, &path, &bytes);
        assert_eq!(corruption(open(&disk)), Some((1, at)));

        let remains = Wal::open_remains(&disk, Path::new(DIR), &options()).unwrap().unwrap();
        assert_eq!((remains.has_lost_end(), indexes(&remains, 0, 100)), (true, vec![1]));
        assert!(matches!(remains.append_synced_blocking(vec![vote(0, "v")]), Err(WalError::Closed)));
        drop(remains);
        assert_eq!(corruption(open(&disk)), Some((1, at)));
    }
}

#[test]
fn a_damaged_record_raises_no_alarm() {
    let (disk, _) = killed_after_voting();
    for at in 0..read_all(&disk, &synced_file()).len() {
        let copy = disk.copy();
        copy.flip_bits(&synced_file(), at as u64, 0x40).unwrap();
        assert_eq!(corruption(open(&copy)), None, "byte {at}");
    }
}

#[test]
fn a_release_that_ignores_the_record_may_continue_or_replace_the_log() {
    for is_replaced in [false, true] {
        let (disk, _) = written();
        let stale = read_all(&disk, &synced_file());
        if is_replaced {
            segments(&disk).iter().for_each(|path| disk.remove_file(path).unwrap());
        }
        for index in 1..60 {
            open(&disk).unwrap().0.append_synced_blocking(vec![entry(1, index, 900)]).unwrap();
            overwrite(&disk, &synced_file(), &stale);
        }
        assert!(segments(&disk).len() > 3);
    }
}
