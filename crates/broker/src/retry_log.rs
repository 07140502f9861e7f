//! Keeps the retries of clients and of this broker from repeating a warning for as long as an outage lasts.

use std::fmt::Display;
use std::sync::LazyLock;
use std::time::Instant;

use parking_lot::Mutex;
use raftsman_replica::LastingCauses;
use raftsman_types::MonotonicTime;

static STARTED: LazyLock<Instant> = LazyLock::new(Instant::now);
static CAUSES: Mutex<LastingCauses> = Mutex::new(LastingCauses::new());

/// Records a failed `operation`, and returns whether to log it.
pub(crate) fn is_new(operation: &str, cause: &dyn Display) -> bool {
    CAUSES.lock().is_new(MonotonicTime::from_start(STARTED.elapsed()), format!("{operation}: {cause}"))
}
