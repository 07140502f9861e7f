use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use tokio::sync::Mutex;
use tokio::time::Instant;

/// Holds back the requests of a connection for the pause that its server has asked for (KIP-219).
/// The server would not read them, and their time limits would run meanwhile.
#[derive(Debug)]
pub(crate) struct Throttle {
    opened: Instant,
    /// The end of the pause, in milliseconds after `opened`.
    until_ms: AtomicU64,
    longest: Duration,
    /// Keeps waiting requests in the order of their calls.
    queue: Mutex<()>,
}

impl Throttle {
    pub fn new(longest: Duration) -> Throttle {
        Throttle { opened: Instant::now(), until_ms: AtomicU64::new(0), longest, queue: Mutex::new(()) }
    }

    pub fn note(&self, throttle_time_ms: i32) {
        if let Ok(ms @ 1..) = u64::try_from(throttle_time_ms) {
            let until = self.opened.elapsed() + Duration::from_millis(ms).min(self.longest);
            self.until_ms.fetch_max(until.as_millis() as u64, Ordering::Relaxed);
        }
    }

    pub async fn wait(&self) {
        if self.until_ms.load(Ordering::Relaxed) == 0 {
            return;
        }
        let _turn = self.queue.lock().await;
        let until = self.opened + Duration::from_millis(self.until_ms.load(Ordering::Relaxed));
        if until > Instant::now() {
            tokio::time::sleep_until(until).await;
        }
    }
}
