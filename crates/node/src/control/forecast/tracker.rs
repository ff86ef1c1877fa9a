//! Keeps the history of the store's size in a file of this node.

use super::history::{Growth, History, Sample};
use esker_env::{Clock, Disk, Permissions, read_file, spawn_blocking, write_atomically};
use std::path::PathBuf;
use std::sync::Arc;
use tokio::time::Instant;

/// In the node's directory.
pub(super) const FILE: &str = "growth";
const FILE_BYTES_MAX: u64 = 1 << 16;

pub(super) struct Tracker {
    disk: Arc<dyn Disk>,
    clock: Arc<dyn Clock>,
    path: PathBuf,
    history: History,
    /// A moment, and its time on the history's scale.
    origin: (Instant, u64),
}

impl Tracker {
    /// A file that can't be used only costs the forecast of some hours.
    pub(super) async fn load(disk: Arc<dyn Disk>, clock: Arc<dyn Clock>, path: PathBuf) -> Tracker {
        let (reader, file) = (disk.clone(), path.clone());
        let read = move || {
            serde_json::from_slice::<History>(&read_file(&*reader, &file, FILE_BYTES_MAX).ok()??).ok()
        };
        let mut history = spawn_blocking(read).await.ok().flatten().unwrap_or_default();
        let origin = (Instant::now(), history.resume(clock.now().seconds()));
        Tracker { disk, clock, path, history, origin }
    }

    pub(super) fn growth(&self) -> Option<Growth> {
        self.history.growth()
    }

    /// Takes a sample if one is due. `sizes` measures all of it but the time.
    pub(super) async fn update(&mut self, sizes: impl Future<Output = Option<Sample>>) {
        let seconds = self.origin.1.saturating_add(self.origin.0.elapsed().as_secs());
        self.history.expire(seconds);
        if self.history.is_due(seconds)
            && let Some(sizes) = sizes.await
            && self.history.record(Sample { seconds, ..sizes }, self.clock.now().seconds())
        {
            let (disk, path) = (self.disk.clone(), self.path.clone());
            let bytes = serde_json::to_vec(&self.history).expect("it has only numbers");
            if let Ok(Err(error)) =
                spawn_blocking(move || write_atomically(&*disk, &path, &bytes, Permissions::Default)).await
            {
                tracing::warn!(%error, "could not save the store's growth, so a restart would shorten its history");
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use esker_env::{ManualClock, SimDisk};
    use esker_types::Timestamp;
    use std::path::Path;
    use std::time::Duration;

    #[tokio::test(start_paused = true)]
    async fn growth_survives_a_jumping_clock_and_a_restart_and_an_idle_store_writes_nothing() {
        let (disk, clock) = (Arc::new(SimDisk::new()), Arc::new(ManualClock::new(Timestamp(0))));
        let path = Path::new("/d/growth");
        disk.create_dir_all(Path::new("/d")).unwrap();
        write_atomically(&*disk, path, b"corrupt", Permissions::Default).unwrap();
        let load = || Tracker::load(disk.clone(), clock.clone(), path.to_owned());
        let mut tracker = load().await;
        let sizes = |stored_bytes, used_bytes| Some(Sample { stored_bytes, used_bytes, ..Sample::default() });
        for hour in 0..=12_u64 {
            clock.jump_to(Timestamp::from_millis((hour % 5) << 40));
            tracker.update(async { sizes(hour, hour) }).await;
            tracker.update(async { panic!("no sample is due") }).await;
            tokio::time::advance(Duration::from_secs(3_600)).await;
        }
        let mut tracker = load().await;
        assert_eq!(tracker.growth().unwrap().bytes_per_day, 24);

        disk.remove_file(path).unwrap();
        tokio::time::advance(Duration::from_secs(12 * 3_600)).await;
        tracker.update(async { sizes(12, 99) }).await;
        assert_eq!(tracker.growth().unwrap().bytes_per_day, 12);
        assert_eq!(read_file(&*disk, path, FILE_BYTES_MAX).unwrap(), None);
    }
}
