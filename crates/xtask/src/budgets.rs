//! What the tests of each package may take, on two slow cores (2.0 GHz).
//!
//! A program that takes longer is ended, and the tests that ran are named. Raise a budget only with a reason, since everybody
//! pays for it with every change.

use std::time::Duration;

/// The budget of a package's tests.
struct Budget {
    package: &'static str,
    /// For all of its test programs together.
    seconds: u64,
    /// How many tests of a program run at a time: more where they wait for elections and deadlines.
    threads: usize,
}

/// Packages that need more than [`OTHERS`].
const PACKAGES: &[Budget] = &[
    Budget { package: "esker-rpc", seconds: 600, threads: 2 },
    Budget { package: "esker-sim", seconds: 1200, threads: 2 },
    Budget { package: "esker-metadata", seconds: 600, threads: 4 },
    Budget { package: "esker-storage", seconds: 600, threads: 2 },
    Budget { package: "esker-kv", seconds: 600, threads: 2 },
    Budget { package: "esker-checker", seconds: 400, threads: 2 },
    Budget { package: "esker-jobs", seconds: 400, threads: 2 },
    Budget { package: "esker-durability", seconds: 400, threads: 2 },
    Budget { package: "esker-gateway", seconds: 400, threads: 4 },
    Budget { package: "esker-index", seconds: 400, threads: 2 },
];

const OTHERS: Budget = Budget { package: "", seconds: 400, threads: 2 };

fn of(package: &str) -> &'static Budget {
    PACKAGES.iter().find(|budget| budget.package == package).unwrap_or(&OTHERS)
}

/// What the tests of a package may take.
pub(crate) fn of_package(name: &str) -> Duration {
    Duration::from_secs(of(name).seconds)
}

/// How many tests of a package's program run at a time.
pub(crate) fn threads_of_package(name: &str) -> usize {
    of(name).threads
}
