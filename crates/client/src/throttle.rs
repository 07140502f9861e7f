use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use raftsman_env::time::{Instant, sleep_until};
use tokio::sync::Mutex;

/// Delays a connection's requests for the throttle time that the server has returned (KIP-219). The server would
/// not read them meanwhile, and their timeouts would keep running.
#[derive(Debug)]
pub(crate) struct Throttle {
    opened: Instant,
    /// The end of the pause, in milliseconds after `opened`.
    until_ms: AtomicU64,
    max_pause: Duration,
    /// Keeps waiting requests in the order of their calls.
    queue: Mutex<()>,
}

impl Throttle {
    pub fn new(max_pause: Duration) -> Throttle {
        Throttle { opened: Instant::now(), until_ms: AtomicU64::new(0), max_pause, queue: Mutex::new(()) }
    }

    pub fn note(&self, throttle_time_ms: i32) {
        if let Ok(ms @ 1..) = u64::try_from(throttle_time_ms) {
            let until = self.opened.elapsed() + Duration::from_millis(ms).min(self.max_pause);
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
            sleep_until(until).await;
        }
    }
}
