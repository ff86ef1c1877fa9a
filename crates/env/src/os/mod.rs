//! The calls that differ between Linux and macOS. Both modules offer the same names.
//!
//! Syncing is not among them. fsync(2) on macOS leaves data in the drive's cache, but `File::sync_all` and `File::sync_data` use
//! `F_FULLFSYNC` there, and fail where that is unsupported. So files and directories are synced only through these two, as they
//! are in fjall and sled.

#[cfg(any(target_os = "macos", test))]
mod emulated;
#[cfg(target_os = "linux")]
mod linux;
#[cfg(target_os = "macos")]
mod macos;
#[cfg(target_os = "linux")]
mod timer;

#[cfg(target_os = "macos")]
pub use macos::*;
#[cfg(target_os = "linux")]
pub use {linux::*, timer::Timer};

#[cfg(not(any(target_os = "linux", target_os = "macos")))]
compile_error!("Esker builds only for Linux and macOS; elsewhere, use a Linux container or virtual machine");
