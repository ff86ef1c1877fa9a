//! A disk whose calls are observed, so that its watchdog need not write to it while they succeed.

use esker_env::{
    Allocation, DirEntry, Disk, DiskError, DiskFile, DiskLock, DiskResult, DiskSpace, Metadata, OpenMode,
};
use rustix::io::Errno;
use std::error::Error as _;
use std::io::{self, IoSlice};
use std::ops::Range;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::Ordering::SeqCst;
use std::sync::atomic::{AtomicBool, AtomicUsize};

/// How the calls to one disk fare.
#[derive(Debug, Default)]
pub(crate) struct Calls {
    /// The calls in progress, in two generations. The older one empties unless a call is stuck.
    pending: [AtomicUsize; 2],
    /// The generation that new calls join.
    young: AtomicUsize,
    has_failed: AtomicBool,
}

impl Calls {
    /// Whether a call has failed since this was last asked, or has been in progress all that time.
    pub(super) fn take_trouble(&self) -> bool {
        let old = 1 - self.young.load(SeqCst);
        let is_stuck = self.pending[old].load(SeqCst) > 0;
        if !is_stuck {
            self.young.store(old, SeqCst);
        }
        self.has_failed.swap(false, SeqCst) || is_stuck
    }

    fn track<T>(&self, call: impl FnOnce() -> T) -> T {
        let pending = &self.pending[self.young.load(SeqCst)];
        pending.fetch_add(1, SeqCst);
        let result = call();
        pending.fetch_sub(1, SeqCst);
        result
    }

    fn check<T>(&self, call: impl FnOnce() -> DiskResult<T>) -> DiskResult<T> {
        self.track(call).inspect_err(|error| {
            self.has_failed.fetch_or(!error.is_not_found() && !is_shortage(error), SeqCst);
        })
    }
}

/// Whether space, file descriptors or memory have run out, which says nothing against the disk.
pub(super) fn is_shortage(error: &DiskError) -> bool {
    let cause = error.source().and_then(|source| source.downcast_ref::<Arc<io::Error>>());
    let errno = cause.and_then(|cause| Errno::from_io_error(cause));
    error.is_full() || matches!(errno, Some(Errno::MFILE | Errno::NFILE | Errno::NOMEM))
}

/// A disk, or one of its files.
#[derive(Debug)]
pub(crate) struct Watched<T> {
    pub(crate) inner: T,
    pub(crate) calls: Arc<Calls>,
}

/// Implements methods by passing them through a method of [`Calls`].
macro_rules! forward {
    ($through:ident: $(fn $name:ident($($argument:ident: $type:ty),*) $(-> $result:ty)?;)*) => {$(
        fn $name(&self, $($argument: $type),*) $(-> $result)? {
            self.calls.$through(|| self.inner.$name($($argument),*))
        }
    )*};
}

impl<D: Disk> Disk for Watched<D> {
    fn open(&self, path: &Path, mode: OpenMode) -> DiskResult<Arc<dyn DiskFile>> {
        let inner = self.calls.check(|| self.inner.open(path, mode))?;
        Ok(Arc::new(Watched { inner, calls: self.calls.clone() }))
    }

    forward! { check:
        fn create_dir_all(dir: &Path) -> DiskResult<()>;
        fn list(dir: &Path) -> DiskResult<Vec<DirEntry>>;
        fn metadata(path: &Path) -> DiskResult<Option<Metadata>>;
        fn remove_file(path: &Path) -> DiskResult<()>;
        fn remove_dir_all(dir: &Path) -> DiskResult<()>;
        fn rename(from: &Path, to: &Path) -> DiskResult<()>;
        fn sync_dir(dir: &Path) -> DiskResult<()>;
        fn space(path: &Path) -> DiskResult<DiskSpace>;
        fn try_lock(path: &Path) -> DiskResult<Option<DiskLock>>;
    }
}

impl DiskFile for Watched<Arc<dyn DiskFile>> {
    fn path(&self) -> &Path {
        self.inner.path()
    }

    forward! { check:
        fn read_at(buffer: &mut [u8], offset: u64) -> DiskResult<usize>;
        fn write_at(bytes: &[u8], offset: u64) -> DiskResult<()>;
        fn write_vectored_at(parts: &[IoSlice<'_>], offset: u64) -> DiskResult<()>;
        fn len() -> DiskResult<u64>;
        fn allocated_bytes() -> DiskResult<u64>;
        fn truncate(len: u64) -> DiskResult<()>;
        fn allocate(offset: u64, len: u64, allocation: Allocation) -> DiskResult<()>;
        fn punch_hole(offset: u64, len: u64) -> DiskResult<()>;
        fn sync_data() -> DiskResult<()>;
    }

    forward! { track:
        fn read_cached_at(buffer: &mut [u8], offset: u64) -> bool;
        fn start_writeback(range: Range<u64>);
        fn prefetch(range: Range<u64>);
        fn evict(range: Range<u64>);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use esker_env::DiskOperation;

    #[test]
    fn a_shortage_is_not_the_fault_of_the_disk() {
        let is_trouble = |errno: Errno| {
            let (calls, error) =
                (Calls::default(), DiskError::new(DiskOperation::Space, "/d".as_ref(), errno.into()));
            calls.check::<()>(|| Err(error)).unwrap_err();
            calls.take_trouble()
        };
        for errno in [Errno::MFILE, Errno::NFILE, Errno::NOMEM, Errno::NOSPC] {
            assert!(!is_trouble(errno), "{errno}");
        }
        assert!(is_trouble(Errno::IO) && is_trouble(Errno::ROFS));
    }

    #[test]
    fn a_stuck_call_is_trouble_although_others_succeed_and_a_busy_disk_is_not() {
        let calls = Calls::default();
        let busy = || [(); 3].map(|()| calls.track(|| calls.take_trouble()));
        assert_eq!(calls.track(busy), [false, true, true]);
        assert_eq!(busy(), [false; 3]);
    }
}
