//! How much a run does.

use std::time::Duration;

/// How long a run may take.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Length {
    /// About a minute, to show that everything works. Its figures mean nothing.
    Brief,
    /// Up to forty minutes.
    Full,
    /// With ten million versions and whole gibibytes: hours.
    Long,
}

/// Numbers that follow from it.
#[derive(Clone, Copy, Debug)]
pub struct Scale {
    /// The length itself.
    pub length: Length,
    /// How often subjects take turns.
    pub rounds: usize,
    /// The part of a turn that isn't counted.
    pub warm_up: Duration,
    /// The part that is.
    pub counted: Duration,
    /// The size of a large object, in bytes.
    pub large_bytes: usize,
    /// Keys of the bucket whose versions are listed.
    pub list_keys: u64,
    /// Versions of the one key with many.
    pub versions_of_a_key: u64,
    /// Changes in a backlog of events.
    pub events: u64,
    /// Keys of the bucket that is forked. A tenth as many expire, in a bucket with a thousandth as many snapshots.
    pub forked_keys: u64,
    /// The size of a part of the object that is copied; it has 16 parts.
    pub copy_part_bytes: usize,
    /// Parts of the version that has many.
    pub parts: u16,
    /// Times that single requests are compared.
    pub pairs: usize,
    /// Bytes that each of the concurrent uploads sends before it is cut off; all 1 GiB if that is it.
    pub upload_bytes: u64,
    /// Objects of 16 MiB in a store whose space or conversion is measured.
    pub stored_objects: u64,
    /// Bytes of all objects of one size that other stores' GETs are compared on.
    pub read_bytes: usize,
    /// How long the mixed load lasts, for each store.
    pub mixed: Duration,
    /// Versions that a node holds when it has grown; none: it isn't measured.
    pub grown_versions: Option<u64>,
}

impl Scale {
    /// The numbers of a length.
    pub fn new(length: Length) -> Scale {
        const MIB: usize = 1 << 20;
        let full = Scale {
            length,
            rounds: 5,
            warm_up: Duration::from_millis(500),
            counted: Duration::from_secs(3),
            large_bytes: 64 * MIB,
            list_keys: 20_000,
            versions_of_a_key: 1_000_000,
            events: 100_000,
            forked_keys: 1_000_000,
            copy_part_bytes: 64 * MIB,
            parts: 10_000,
            pairs: 101,
            upload_bytes: 128 << 20,
            stored_objects: 256,
            read_bytes: 512 * MIB,
            mixed: Duration::from_secs(600),
            grown_versions: None,
        };
        match length {
            Length::Full => full,
            Length::Long => Scale { upload_bytes: 1 << 30, grown_versions: Some(10_000_000), ..full },
            Length::Brief => Scale {
                rounds: 1,
                warm_up: Duration::from_millis(50),
                counted: Duration::from_millis(200),
                large_bytes: 4 * MIB,
                list_keys: 50,
                versions_of_a_key: 3_000,
                events: 2_000,
                forked_keys: 20_000,
                copy_part_bytes: 5 * MIB,
                parts: 100,
                pairs: 5,
                upload_bytes: 1 << 20,
                stored_objects: 8,
                read_bytes: MIB,
                mixed: Duration::from_secs(2),
                grown_versions: Some(3_000),
                ..full
            },
        }
    }

    /// Turns of this length, also at the mixed load. Shorter turns read fewer objects, since storing those takes longer than a turn.
    #[must_use]
    pub fn with_turn(self, counted: Duration) -> Scale {
        let read_bytes =
            self.read_bytes as u128 * counted.min(self.counted).as_millis() / self.counted.as_millis();
        let read_bytes = usize::try_from(read_bytes).unwrap_or(self.read_bytes);
        Scale { counted, warm_up: self.warm_up.min(counted / 4), mixed: counted, read_bytes, ..self }
    }

    /// Fewer and shorter turns, or four stores would fill the disk.
    #[must_use]
    pub fn for_peers(self) -> Scale {
        Scale { rounds: self.rounds.min(3), counted: self.counted.min(Duration::from_secs(2)), ..self }
    }
}
