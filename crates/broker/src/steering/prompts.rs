use std::time::Duration;

use raftsman_env::sync::Mutex;
use raftsman_env::time::sleep;
use tokio::sync::oneshot;

use super::rules::Prompt;

/// The pause after each connection, which limits the rate of reconnects.
const INTERVAL: Duration = Duration::from_millis(1);

/// The connections of a broker that wait for the next [`Prompt`].
#[derive(Default)]
pub struct Prompts(Mutex<Vec<oneshot::Sender<Prompt>>>);

impl Prompts {
    pub(crate) async fn send(&self, prompt: Prompt) {
        let subscribers = std::mem::take(&mut *self.0.lock());
        for subscriber in subscribers {
            if subscriber.send(prompt).is_ok() {
                sleep(INTERVAL).await;
            }
        }
    }

    pub(crate) fn subscribe(&self) -> oneshot::Receiver<Prompt> {
        let (sender, receiver) = oneshot::channel();
        let mut subscribers = self.0.lock();
        // Remove closed connections in amortized constant time.
        if subscribers.len() == subscribers.capacity() {
            subscribers.retain(|subscriber| !subscriber.is_closed());
            let open = subscribers.len();
            subscribers.reserve(open);
        }
        subscribers.push(sender);
        receiver
    }
}
