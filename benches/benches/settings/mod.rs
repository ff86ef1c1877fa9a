//! Not in the library, so that macro runs are built without criterion.

use criterion::Criterion;
use std::time::Duration;

/// Criterion, set to take seconds for each benchmark rather than minutes for all.
pub(crate) fn criterion() -> Criterion {
    Criterion::default()
        .warm_up_time(Duration::from_millis(500))
        .measurement_time(Duration::from_secs(2))
        .sample_size(30)
        .configure_from_args()
}
