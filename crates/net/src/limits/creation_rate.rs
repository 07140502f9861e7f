use std::time::Duration;

use raftsman_env::sync::Mutex;
use raftsman_env::time::{Instant, sleep_until};
use tokio::sync::watch;

/// Enforces `max.connection.creation.rate`. After an idle second, that second's whole quota may be used in one burst.
pub(crate) struct CreationRate {
    per_second: watch::Sender<u32>,
    /// When the next connection may be accepted.
    next: Mutex<Instant>,
}

impl CreationRate {
    pub(crate) fn new(per_second: u32) -> CreationRate {
        CreationRate { per_second: watch::Sender::new(per_second), next: Mutex::new(Instant::now()) }
    }

    pub(crate) fn set(&self, per_second: u32) {
        self.per_second.send_replace(per_second);
    }

    /// Waits until another connection may be accepted, and counts it. With a rate of 0 it waits
    /// until the rate changes.
    pub(crate) async fn turn(&self) {
        // The wait cannot fail, because `self` owns the channel's sender.
        let _ = self.per_second.subscribe().wait_for(|rate| *rate > 0).await;
        let now = Instant::now();
        let due = self.book(now);
        // Do not call `sleep_until` with a past deadline, because even an expired timer waits for the next millisecond.
        if due > now {
            sleep_until(due).await;
        }
    }

    fn book(&self, now: Instant) -> Instant {
        let apart = Duration::from_secs(1) / (*self.per_second.borrow()).max(1);
        let mut next = self.next.lock();
        // Allow a burst: quota that was not used during the last second can be used now.
        let earliest = now.checked_sub(Duration::from_secs(1)).unwrap_or(now);
        let due = (*next).max(earliest);
        *next = due + apart;
        due.max(now)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn connections_are_paced_after_a_burst_of_one_second() {
        let start = Instant::now() + Duration::from_secs(10);
        let rate =
            CreationRate { per_second: watch::Sender::new(10), next: Mutex::new(start - Duration::from_secs(10)) };
        let due: Vec<u128> = (0..14).map(|_| (rate.book(start) - start).as_millis()).collect();
        assert_eq!(due[..11], [0; 11]);
        assert_eq!(due[11..], [100, 200, 300]);
        // Even after a long pause, a burst is limited to the quota of one second.
        let later = start + Duration::from_secs(60);
        let due: Vec<u128> = (0..12).map(|_| (rate.book(later) - later).as_millis()).collect();
        assert_eq!((due[10], due[11]), (0, 100));
    }
}
