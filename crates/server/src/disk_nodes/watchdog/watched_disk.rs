//! A disk whose calls are observed, so that its watchdog need not write to it while they succeed. It can also be taken from
//! a node that is unable to close.

use esker_env::{
    Allocation, DirEntry, Disk, DiskError, DiskFile, DiskLock, DiskOperation, DiskResult, DiskSpace,
    LockGuard, Metadata, OpenMode, WrittenTo,
};
use rustix::io::Errno;
use std::error::Error as _;
use std::io::{self, IoSlice};
use std::ops::Range;
use std::path::Path;
use std::sync::atomic::Ordering::SeqCst;
use std::sync::atomic::{AtomicBool, AtomicUsize};
use std::sync::{Arc, Mutex, PoisonError, Weak};

/// How the calls to one disk fare.
#[derive(Debug, Default)]
pub(crate) struct Calls {
    /// The calls in progress, in two generations. The older one empties unless a call is stuck.
    pending: [AtomicUsize; 2],
    /// The generation that new calls join.
    young: AtomicUsize,
    has_failed: AtomicBool,
    is_revoked: AtomicBool,
    locks: Mutex<Vec<Weak<HeldLock>>>,
}

type HeldLock = Mutex<Option<DiskLock>>;

impl Calls {
    /// Refuses all further calls. Once none is in progress, it frees the locks and returns true: another node may then start.
    pub(crate) fn revoke(&self) -> bool {
        self.is_revoked.store(true, SeqCst);
        if self.pending.iter().any(|pending| pending.load(SeqCst) > 0) {
            return false;
        }
        for held in self.locks.lock().unwrap_or_else(PoisonError::into_inner).iter().filter_map(Weak::upgrade)
        {
            held.lock().unwrap_or_else(PoisonError::into_inner).take();
        }
        true
    }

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
        let revoked = || {
            DiskError::new(
                DiskOperation::Open,
                Path::new("the disk"),
                io::Error::other("its node was restarted"),
            )
        };
        self.track(|| if self.is_revoked.load(SeqCst) { Err(revoked()) } else { call() }).inspect_err(
            |error| {
                self.has_failed.fetch_or(!error.is_not_found() && !is_shortage(error), SeqCst);
            },
        )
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

impl LockGuard for Watched<Arc<HeldLock>> {}

impl<D: Disk> Disk for Watched<D> {
    fn try_lock(&self, path: &Path) -> DiskResult<Option<DiskLock>> {
        self.calls.check(|| {
            let Some(lock) = self.inner.try_lock(path)? else { return Ok(None) };
            let inner = Arc::new(Mutex::new(Some(lock)));
            self.calls.locks.lock().unwrap_or_else(PoisonError::into_inner).push(Arc::downgrade(&inner));
            Ok(Some(DiskLock::new(Watched { inner, calls: self.calls.clone() })))
        })
    }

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
        fn read_direct_at(buffer: &mut [u8], offset: u64) -> DiskResult<usize>;
        fn write_direct_at(bytes: &[u8], offset: u64) -> DiskResult<WrittenTo>;
        fn len() -> DiskResult<u64>;
        fn allocated_bytes() -> DiskResult<u64>;
        fn truncate(len: u64) -> DiskResult<()>;
        fn allocate(offset: u64, len: u64, allocation: Allocation) -> DiskResult<()>;
        fn punch_hole(offset: u64, len: u64) -> DiskResult<()>;
        fn sync_data() -> DiskResult<()>;
    }

    forward! { track:
        fn read_cached_at(buffer: &mut [u8], offset: u64) -> bool;
        fn prefetch(range: Range<u64>);
        fn evict(range: Range<u64>);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use esker_env::{Permissions, SimDisk};

    #[test]
    fn a_revoked_node_loses_its_lock_after_its_last_call() {
        let (disk, lock) =
            (Watched { inner: SimDisk::seeded(1), calls: Arc::default() }, Path::new("/d/lock"));
        disk.create_dir_all("/d".as_ref()).unwrap();
        let _held = disk.try_lock(lock).unwrap().unwrap();
        let file = disk.open("/d/segment".as_ref(), OpenMode::CreateNew(Permissions::Default)).unwrap();
        assert!(!disk.calls.track(|| disk.calls.revoke()) && disk.inner.try_lock(lock).unwrap().is_none());
        assert!(disk.calls.revoke() && disk.inner.try_lock(lock).unwrap().is_some());
        assert!(file.write_at(b"late", 0).is_err() && disk.remove_file(file.path()).is_err());
    }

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
