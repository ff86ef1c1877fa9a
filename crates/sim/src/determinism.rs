//! Keeps the operating system's random numbers and clocks out of a simulation, by standing in for the C library's functions.
//!
//! Libraries draw a few numbers: the keys of hash maps, the choices of `select!`, the spread of election timeouts. These come
//! from the seed. Some read the clock, too: h2 forgets a reset stream after a time, and then answers its frames differently.
//! For them time stands still, so that a slow machine sends the same packets as a fast one.
#![allow(unsafe_code, reason = "it stands in for functions of the C library")]

use esker_env::{Random as _, SeededRandom};
use std::cell::Cell;
use std::ffi::{c_char, c_int, c_long, c_void};
use std::sync::{OnceLock, PoisonError, RwLock};

/// What every clock reads on a simulation's thread, in seconds.
const FROZEN_SECONDS: c_long = 1_767_323_045;
/// `RTLD_NEXT`: the definition that ours hides.
const NEXT_DEFINITION: *mut c_void = std::ptr::without_provenance_mut(usize::MAX);

thread_local! {
    static IS_FROZEN: Cell<bool> = const { Cell::new(false) };
}

unsafe extern "C" {
    fn dlsym(handle: *mut c_void, symbol: *const c_char) -> Option<ClockGettime>;
}

type ClockGettime = unsafe extern "C" fn(c_int, *mut [c_long; 2]) -> c_int;

static NUMBERS: OnceLock<RwLock<SeededRandom>> = OnceLock::new();

fn numbers() -> &'static RwLock<SeededRandom> {
    NUMBERS.get_or_init(|| RwLock::new(SeededRandom::new(0)))
}

/// Numbers come from this seed from now on, in the whole process, and the clocks of this thread stand still.
pub fn seed(seed: u64) {
    IS_FROZEN.set(true);
    *numbers().write().unwrap_or_else(PoisonError::into_inner) = SeededRandom::new(seed);
}

/// Fills a buffer as `getrandom(2)` does.
///
/// # Safety
/// `buffer` is valid for writes of `length` bytes, or null with a length of 0, as the function that this one stands in
/// for demands.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn getrandom(buffer: *mut u8, length: usize, _flags: u32) -> isize {
    if length > 0 && !buffer.is_null() {
        // SAFETY: the caller's promise, see above.
        let bytes = unsafe { std::slice::from_raw_parts_mut(buffer, length) };
        numbers().read().unwrap_or_else(PoisonError::into_inner).fill(bytes);
    }
    isize::try_from(length).unwrap_or(isize::MAX)
}

/// Reads a clock as `clock_gettime(2)` does.
///
/// # Safety
/// `time` is valid for a write of a `timespec`.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn clock_gettime(clock: c_int, time: *mut [c_long; 2]) -> c_int {
    static REAL: OnceLock<Option<ClockGettime>> = OnceLock::new();
    if IS_FROZEN.get() {
        // SAFETY: the caller's promise, see above.
        unsafe { time.write([FROZEN_SECONDS, 0]) };
        return 0;
    }
    // SAFETY: the name is terminated, and the C library's function has this signature and gets the caller's arguments.
    unsafe {
        REAL.get_or_init(|| dlsym(NEXT_DEFINITION, c"clock_gettime".as_ptr()))
            .map_or(-1, |real| real(clock, time))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::time::UNIX_EPOCH;

    #[test]
    fn time_stands_still_only_on_the_thread_of_a_simulation() {
        let seconds = || UNIX_EPOCH.elapsed().expect("it is after 1970").as_secs();
        seed(0);
        assert_eq!(Ok(seconds()), u64::try_from(FROZEN_SECONDS));
        assert_ne!(std::thread::spawn(seconds).join().expect("it does not panic"), seconds());
    }
}
