//! Returns freed memory to the kernel when the node nears its memory limit.
//!
//! glibc keeps freed memory in the arena of the thread that allocated it, where other threads cannot reuse it. The
//! budgets cover only live state, so without trimming each kind of state could stay at its own peak. For example,
//! deleted replicas would stay resident beside the offsets that took over their share of the pool.

use std::sync::Once;
use std::time::Duration;

use raftsman_env::thread;

use crate::memory::memory_limit;
use crate::platform::allocator::{keep_no_large_buffers, release_free_pages, resident_heap_bytes};

const INTERVAL: Duration = Duration::from_secs(2);
const INTERVAL_UNDER_PRESSURE: Duration = Duration::from_millis(100);

/// Starts the process's single trimming thread, if the allocator needs one.
pub(crate) fn start_trimming() {
    static STARTED: Once = Once::new();
    // Simulated nodes share a heap, whose size must not influence them.
    if raftsman_env::simulation::current().is_some() {
        return;
    }
    STARTED.call_once(|| {
        let Some(limit) = memory_limit().filter(|_| resident_heap_bytes().is_some()) else { return };
        if let Err(error) = thread::Builder::new().name("heap-trimmer".to_owned()).spawn(move || run(limit)) {
            tracing::warn!("freed memory is not returned to the kernel, because a thread cannot start: {error}");
        }
    });
}

fn run(limit: usize) {
    let mut lowest = 0;
    let under_pressure = Once::new();
    loop {
        // The size is unknown while the process is out of file descriptors.
        let resident = resident_heap_bytes().unwrap_or(lowest);
        lowest = lowest.min(resident);
        if needs_trim(resident, lowest, limit) {
            release_free_pages();
            lowest = resident_heap_bytes().unwrap_or(resident);
        }
        let is_under_pressure = resident > limit / 3;
        if is_under_pressure {
            under_pressure.call_once(keep_no_large_buffers);
        }
        let pause = if is_under_pressure { INTERVAL_UNDER_PRESSURE } else { INTERVAL };
        thread::sleep(pause); // tidy: the thread has no other work
    }
}

/// `lowest` is the smallest size since the last trim. A trim locks the arenas, so it is repeated only after growth.
fn needs_trim(resident: usize, lowest: usize, limit: usize) -> bool {
    resident > (limit / 2).max(lowest + limit / 32)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_large_heap_that_has_grown_is_trimmed() {
        for (resident, lowest, expected) in [(128, 0, false), (129, 0, true), (208, 200, false), (209, 200, true)] {
            assert_eq!(needs_trim(resident, lowest, 256), expected, "{resident} {lowest}");
        }
    }
}
