//! What the system knows of the process, under the names that Prometheus' own client libraries use.

use esker_env::process_cpu_time;
use rustix::process::{Resource, getrlimit};
use std::path::Path;

esker_metric::catalogue! {
    /// All of them.
    pub(crate) const METRICS;

    CPU = counter("process_cpu_seconds_total", "Processor time that the process has used, in whole seconds");
    RESIDENT = gauge("process_resident_memory_bytes", "Memory that the process holds");
    VIRTUAL = gauge("process_virtual_memory_bytes", "Address space that it has reserved");
    VIRTUAL_MAX = gauge("process_virtual_memory_max_bytes",
        "Address space that it may reserve; 0 if there is no limit");
    FILES = gauge("process_open_fds", "File descriptors that are open");
    FILES_MAX = gauge("process_max_fds", "File descriptors that may be open");
    THREADS = gauge("process_threads", "Threads");
    STARTED = gauge("process_start_time_seconds", "When the process started, in seconds since 1970");
}

/// Brings them up to date. What can't be read keeps its last value.
pub(super) fn collect() {
    metrics::counter!(CPU).absolute(process_cpu_time().as_secs());
    set(FILES_MAX, Some(getrlimit(Resource::Nofile).current.unwrap_or(0)));
    set(VIRTUAL_MAX, Some(getrlimit(Resource::As).current.unwrap_or(0)));
    // The folder itself is open while it is counted.
    let files = std::fs::read_dir("/proc/self/fd").map(|entries| entries.count().saturating_sub(1) as u64);
    set(FILES, files.ok());
    if let Some(Stat { threads, started_ticks, virtual_bytes, resident_pages }) = Stat::read() {
        set(THREADS, Some(threads));
        set(VIRTUAL, Some(virtual_bytes));
        set(RESIDENT, Some(resident_pages * rustix::param::page_size() as u64));
        let ticks = rustix::param::clock_ticks_per_second();
        set(STARTED, boot_time().map(|boot| boot + started_ticks / ticks));
    }
}

#[allow(clippy::cast_precision_loss, reason = "metrics are floating-point numbers")]
fn set(name: &'static str, value: Option<u64>) {
    if let Some(value) = value {
        metrics::gauge!(name).set(value as f64);
    }
}

/// Fields of `/proc/self/stat`, see proc_pid_stat(5).
#[derive(Debug, PartialEq, Eq)]
struct Stat {
    threads: u64,
    started_ticks: u64,
    virtual_bytes: u64,
    resident_pages: u64,
}

impl Stat {
    fn read() -> Option<Stat> {
        Stat::parse(&text("/proc/self/stat")?)
    }

    fn parse(text: &str) -> Option<Stat> {
        // The second field is the program's name in parentheses, and may hold spaces and parentheses.
        let fields: Vec<&str> = text.rsplit_once(") ")?.1.split(' ').collect();
        let field = |number: usize| fields.get(number - 3)?.parse().ok();
        Some(Stat {
            threads: field(20)?,
            started_ticks: field(22)?,
            virtual_bytes: field(23)?,
            resident_pages: field(24)?,
        })
    }
}

/// In seconds since 1970.
fn boot_time() -> Option<u64> {
    text("/proc/stat")?.lines().find_map(|line| line.strip_prefix("btime "))?.trim().parse().ok()
}

fn text(path: impl AsRef<Path>) -> Option<String> {
    std::fs::read_to_string(path).ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_systems_line_is_read_whatever_the_program_is_called() {
        let line = "7 (a) (b c) S 1 7 7 0 -1 4194560 1 0 0 0 11 12 0 0 20 0 17 0 4242 1048576 300 18446744073709551615 1";
        let stat = Stat { threads: 17, started_ticks: 4242, virtual_bytes: 1 << 20, resident_pages: 300 };
        assert_eq!(Stat::parse(line), Some(stat));
        assert_eq!(Stat::parse("7 (x) S 1"), None);
    }

    #[test]
    #[cfg(target_os = "linux")]
    fn the_running_process_is_found() {
        assert!(Stat::read().is_some_and(|own| own.threads > 0 && own.resident_pages > 0));
        assert!(boot_time().is_some_and(|boot| boot > 1_577_836_800), "after 2020");
    }
}
