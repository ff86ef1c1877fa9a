//! Segments come and go: rotation, purging, recycling, and full disks.

use super::*;

/// Appends entries of 900 bytes until the log has so many segments. Returns the next index.
fn fill(wal: &Wal, disk: &SimDisk, mut index: u64, count: usize) -> u64 {
    while segments(disk).len() < count {
        wal.append_synced_blocking(vec![entry(0, index, 900)]).unwrap();
        index += 1;
    }
    index
}

#[test]
fn purged_segments_are_recycled_or_removed_and_the_state_they_held_stays() {
    let disk = SimDisk::new();
    let (wal, _) = open(&disk).unwrap();
    wal.append_synced_blocking(vec![vote(0, "v0"), vote(9, "v9"), committed(0, "c"), entry(5, 1, 10)])
        .unwrap();
    wal.append_synced_blocking(vec![truncate(5, 1), purge(9, 30)]).unwrap();
    let next = fill(&wal, &disk, 1, 5);
    wal.append_synced_blocking(vec![purge(0, next - 2)]).unwrap();
    drop(wal);
    assert_eq!(segments(&disk).len(), 1);
    assert_eq!(spares(&disk).len(), 1);
    let (wal, recovery) = open(&disk).unwrap();
    let group = &recovery.groups[&0];
    assert_eq!(group.vote.as_deref(), Some(&b"v0"[..]));
    assert_eq!(group.committed.as_deref(), Some(&b"c"[..]));
    assert_eq!(group.purged, Some((next - 2, Bytes::from(format!("id {}", next - 2)))));
    assert_eq!(indexes(&wal, 0, 900), [next - 1]);
    assert_eq!(recovery.groups[&9].vote.as_deref(), Some(&b"v9"[..]));
    assert_eq!(recovery.groups[&9].purged.as_ref().map(|(index, _)| *index), Some(30));
    assert_eq!(recovery.groups.get(&5).and_then(|group| group.entries.clone()), None);
}

#[test]
fn frames_of_a_recycled_file_are_never_taken_for_new_ones() {
    let disk = SimDisk::new();
    let (wal, _) = open(&disk).unwrap();
    let mut next = 1;
    for round in 0..12 {
        next = fill(&wal, &disk, next, 3);
        wal.append_synced_blocking(vec![purge(0, next - 1)]).unwrap();
        wal.append_synced_blocking(vec![entry(0, next, 900)]).unwrap();
        next += 1;
        let left = disk.power_cut(&SeededRandom::new(round));
        let (recovered, recovery) = open(&left).unwrap();
        assert_eq!(recovery.groups[&0].entries, Some(next - 1..=next - 1));
        assert_eq!(indexes(&recovered, 0, 900), [next - 1]);
    }
    assert!(disk.counters().written_bytes > 10 * (16 << 10), "several lives of each file");
    assert!(segments(&disk).len() + spares(&disk).len() <= 4);
}

#[test]
fn a_recycled_segment_is_written_without_zeros_and_survives_power_cuts() {
    let disk = SimDisk::new();
    let (on_disk, random) = (Arc::new(disk.clone()), Arc::new(SeededRandom::new(1)));
    on_disk.create_dir_all(Path::new(DIR)).unwrap();
    let mut pool = crate::segments::Pool::new(on_disk, random.clone(), DIR.into(), &options());
    let mut old: Vec<_> = (1..=6).map(|number| pool.start(number, 1, 0).unwrap()).collect();
    pool.refill(6).unwrap();
    for segment in &mut old {
        segment.append(&mut vec![7; 12 << 10]).unwrap();
        pool.retire(segment.number, &segment.file).unwrap();
    }
    assert_eq!(spares(&disk).len(), 5, "one spare, and four recycled segments");
    assert!(!pool.may_recycle(1 << 30));
    let mut active = pool.start(7, 1, 0).unwrap();
    for _ in 0..20 {
        assert_eq!(active.append(&mut vec![1; 64]).unwrap(), 4096);
    }
    let left = disk.power_cut(&*random);
    let expected = [vec![1; 1280], vec![0; 4096 - 1280], vec![7; 8192]].concat();
    assert!(read_all(&left, active.file.path())[4096..] == expected);
    drop(open(&left).unwrap());
    pool.remove_recycled().unwrap();
    assert_eq!([&left, &disk].map(|disk| spares(disk).len()), [1, 1]);
}

#[tokio::test(start_paused = true)]
async fn recycled_segments_are_freed_when_the_log_is_idle_slow_closed_or_short_of_space() {
    let _one_thread = esker_env::OneThread::begin(|| std::time::Duration::ZERO);
    // sleep: the clock is paused, and the writer acts on the time that passes.
    let pass = |millis| tokio::time::sleep(std::time::Duration::from_millis(millis));
    for cause in ["idle", "slow", "closed", "short of space"] {
        let disk = SimDisk::new();
        let (wal, _) = open(&disk).unwrap();
        wal.append_synced((1..=3).map(|index| entry(0, index, 9000)).collect()).await.unwrap();
        wal.append_synced(vec![purge(0, 3)]).await.unwrap();
        let trickle = async |appends| {
            for _ in 0..appends {
                pass(500).await;
                wal.append_synced(Vec::new()).await.unwrap();
            }
        };
        trickle(4).await;
        assert_eq!(spares(&disk).len(), 3);
        match cause {
            "idle" => pass(2000).await,
            "slow" => trickle(60).await,
            "closed" => drop(wal),
            _ => {
                disk.limit_free_space(1 << 20);
                trickle(2).await;
            }
        }
        pass(100).await;
        assert_eq!(spares(&disk).len(), 1, "{cause}");
    }
}

#[test]
fn old_segments_stay_until_the_head_that_repeats_their_votes_is_on_disk() {
    let disk = SimDisk::new();
    let (wal, _) = open(&disk).unwrap();
    wal.append_synced_blocking(vec![vote(0, "v"), entry(0, 1, 9000), purge(0, 1)]).unwrap();
    // A crash between making the second segment and writing to it leaves a header and nothing else.
    let crashed = disk.copy();
    wal.append_synced_blocking(vec![entry(0, 2, 9000)]).unwrap();
    let last = segments(&disk).last().unwrap().clone();
    let mut bytes = read_all(&disk, &last)[..4096].to_vec();
    bytes.resize(16 << 10, 0);
    drop(wal);
    let disk = crashed;
    disk.open(&last, OpenMode::CreateNew(esker_env::Permissions::Default)).unwrap();
    overwrite(&disk, &last, &bytes);
    let options = options();
    let (on_disk, random): (Arc<dyn Disk>, Arc<dyn Random>) =
        (Arc::new(disk.clone()), Arc::new(SeededRandom::new(1)));
    let recovered = crate::recovery::recover(&on_disk, &random, Path::new(DIR), &options).unwrap();
    let shared =
        crate::shared::Shared::new(recovered.index, recovered.files, DIR.into(), options.queue_bytes_max);
    let mut writer = crate::writer::Writer::new(
        Arc::new(shared),
        recovered.stream,
        recovered.pool,
        recovered.active,
        recovered.synced,
        recovered.next_frame,
    );
    let before = segments(&disk);
    assert_eq!(before.len(), 2);
    writer.maintain().unwrap();
    assert_eq!(segments(&disk), before);
    drop(writer);
    let (wal, _) = open(&disk).unwrap();
    assert_eq!(wal.state(0).vote.as_deref(), Some(&b"v"[..]));
    wal.append_synced_blocking(vec![entry(0, 2, 10)]).unwrap();
    drop(wal);
    assert_eq!(segments(&disk), [last]);
    assert_eq!(open(&disk).unwrap().1.groups[&0].vote.as_deref(), Some(&b"v"[..]));
}

#[test]
fn one_group_that_never_purges_keeps_later_segments_of_others() {
    let disk = SimDisk::new();
    let (wal, _) = open(&disk).unwrap();
    wal.append_synced_blocking(vec![entry(1, 1, 10)]).unwrap();
    let next = fill(&wal, &disk, 1, 4);
    wal.append_synced_blocking(vec![purge(0, next - 1)]).unwrap();
    // Truncations in later segments must not be forgotten while earlier ones hold what they removed.
    assert_eq!(segments(&disk).len(), 4);
    wal.append_synced_blocking(vec![purge(1, 1)]).unwrap();
    drop(wal);
    assert_eq!(segments(&disk).len(), 1);
}

#[test]
fn a_full_disk_shows_before_an_append_meets_it_and_purging_frees_it() {
    let disk = SimDisk::new();
    let (wal, _) = open(&disk).unwrap();
    assert!(!wal.is_low());
    assert!(wal.free_bytes() > 16 << 10);
    let next = fill(&wal, &disk, 1, 2);
    wal.append_synced_blocking(Vec::new()).unwrap();
    assert_eq!(spares(&disk).len(), 1);
    disk.limit_free_space(0);
    let mut next = fill(&wal, &disk, next, 3);
    wal.append_synced_blocking(Vec::new()).unwrap();
    assert!(wal.is_low(), "no spare could be made");
    while wal.free_bytes() > 4000 {
        wal.append_synced_blocking(vec![entry(0, next, 900)]).unwrap();
        next += 1;
    }
    // What admission lets through: a vote, and the purge that frees a segment.
    wal.append_synced_blocking(vec![vote(0, "v"), purge(0, next - 1)]).unwrap();
    wal.append_synced_blocking(Vec::new()).unwrap();
    assert!(!wal.is_low());
    wal.append_synced_blocking(vec![entry(0, next, 900)]).unwrap();
    assert!(wal.failure().is_none());
    let (_, recovery) = open(&disk.power_cut(&SeededRandom::new(3))).unwrap();
    assert_eq!(recovery.groups[&0].entries, Some(next..=next));
}

#[test]
fn the_log_recycles_its_segments_rather_than_grow_into_the_reserve() {
    let disk = SimDisk::new();
    disk.limit_free_space(1 << 20);
    let (wal, _) = open_with(&disk, &WalOptions { disk_reserve_bytes: 1 << 20, ..options() }).unwrap();
    let mut next = 1;
    for _ in 0..3 {
        assert!(!wal.is_low());
        next = fill(&wal, &disk, next, 2);
        wal.append_synced_blocking(Vec::new()).unwrap();
        assert!(wal.is_low() && spares(&disk).is_empty());
        wal.append_synced_blocking(vec![purge(0, next - 1)]).unwrap();
        wal.append_synced_blocking(Vec::new()).unwrap();
    }
}

#[test]
fn a_log_with_room_is_not_low_between_a_new_segment_and_its_spare() {
    let disk = SimDisk::new();
    let (wal, _) = open(&disk).unwrap();
    for index in 1..2_000 {
        wal.append_synced_blocking(vec![entry(0, index, 3_000)]).unwrap();
        assert!(!wal.is_low(), "entry {index}");
    }
    assert!(segments(&disk).len() > 100);
}

#[test]
fn appending_on_past_every_warning_fails_the_log_and_loses_nothing() {
    let disk = SimDisk::new();
    let (wal, _) = open(&disk).unwrap();
    disk.limit_free_space(0);
    let mut acknowledged = 0;
    let error = loop {
        match wal.append_synced_blocking(vec![entry(0, acknowledged + 1, 900)]) {
            Ok(()) => acknowledged += 1,
            Err(error) => break error,
        }
    };
    assert_eq!(error.to_string(), "the log failed earlier and takes no more records: the log's disk is full");
    assert!(acknowledged > 20, "{acknowledged}");
    drop(wal);
    let (wal, recovery) = open(&disk.power_cut(&SeededRandom::new(5))).unwrap();
    assert_eq!(recovery.groups[&0].entries, Some(1..=acknowledged));
    assert!(wal.is_low());
    wal.append_synced_blocking(vec![purge(0, acknowledged)]).unwrap();
}

#[test]
fn a_log_opens_with_another_segment_size_and_appends_longer_than_a_segment() {
    let disk = SimDisk::new();
    let (wal, _) = open(&disk).unwrap();
    let long: Vec<Record> = (1..=100).map(|index| entry(0, index, 900)).collect();
    wal.append_synced_blocking(long).unwrap();
    assert!(segments(&disk).len() > 5);
    drop(wal);
    let (wal, _) = open_with(&disk, &WalOptions { segment_bytes: 64 << 10, ..options() }).unwrap();
    wal.append_synced_blocking((101..=200).map(|index| entry(0, index, 900)).collect()).unwrap();
    drop(wal);
    let (wal, _) = open(&disk).unwrap();
    assert_eq!(indexes(&wal, 0, 900), (1..=200).collect::<Vec<_>>());
}

#[test]
fn a_real_disk_takes_rotation_purging_recycling_and_reopening() {
    let directory = tempfile::tempdir().unwrap();
    let (disk, random): (Arc<dyn Disk>, Arc<dyn Random>) =
        (Arc::new(esker_env::OsDisk), Arc::new(esker_env::OsRandom));
    let open = || Wal::open(&disk, &random, directory.path(), &options()).unwrap();
    let (mut wal, _) = open();
    wal.append_synced_blocking(vec![vote(0, "v")]).unwrap();
    for round in 0..3_u64 {
        let (first, last) = (round * 60 + 1, round * 60 + 60);
        for index in first..=last {
            wal.append_synced_blocking(vec![entry(0, index, 900)]).unwrap();
        }
        wal.append_synced_blocking(vec![purge(0, last - 10)]).unwrap();
        drop(wal);
        let (next, recovery) = open();
        assert_eq!(recovery.cut, None);
        assert_eq!(recovery.groups[&0].vote.as_deref(), Some(&b"v"[..]));
        assert_eq!(indexes(&next, 0, 900), (last - 9..=last).collect::<Vec<_>>());
        wal = next;
    }
    let mut files = disk.list(directory.path()).unwrap();
    files.retain(|file| file.name != crate::synced::FILE);
    assert!(files.len() <= 4, "180 entries went through {} files", files.len());
}

#[test]
fn invalid_options_are_refused() {
    let disk = SimDisk::new();
    for options in [
        WalOptions { segment_bytes: 4096, ..options() },
        WalOptions { segment_bytes: 20_000, ..options() },
        WalOptions { spare_segments: 0, ..options() },
        WalOptions { queue_bytes_max: 1, ..options() },
    ] {
        assert!(matches!(open_with(&disk, &options), Err(WalError::InvalidOptions(_))), "{options:?}");
    }
}

#[tokio::test]
async fn no_file_has_a_purged_entry_from_before_a_fresh_segment() {
    let disk = SimDisk::new();
    let (wal, _) = open(&disk).unwrap();
    let holders = |index| {
        let (marker, mut files) = (payload(0, index, 9000), [segments(&disk), spares(&disk)].concat());
        files.retain(|file| read_all(&disk, file).windows(32).any(|window| window == &marker[5000..5032]));
        files.len()
    };
    // Some entries end up in recycled files, and some in the log.
    wal.append_synced((1..=5).map(|index| entry(0, index, 9000)).collect()).await.unwrap();
    wal.append_synced(vec![purge(0, 3)]).await.unwrap();
    wal.append_synced(Vec::new()).await.unwrap();
    assert!((1..=3).map(holders).sum::<usize>() > 0 && holders(5) == 1);

    let fresh = wal.start_fresh_segment().await.unwrap().unwrap();
    wal.append_synced(vec![entry(0, 6, 9000)]).await.unwrap();
    assert!(wal.has_segments_before(fresh));
    wal.append_synced(vec![purge(0, 5)]).await.unwrap();
    wal.append_synced(Vec::new()).await.unwrap();
    assert!(!wal.has_segments_before(fresh));
    assert_eq!([1, 2, 3, 4, 5, 6].map(holders), [0, 0, 0, 0, 0, 1]);
    let (recovered, _) = open(&disk.power_cut(&SeededRandom::new(1))).unwrap();
    assert_eq!(indexes(&recovered, 0, 9000), [6]);

    disk.limit_free_space(0);
    assert_eq!(wal.start_fresh_segment().await.unwrap(), None);
    wal.append_synced(vec![entry(0, 7, 10)]).await.unwrap();
}
