//! The latest events, and a signal for pages that wait for the next one.

use std::collections::VecDeque;
use std::time::Duration;

use raftsman_broker::ReplicaView;
use raftsman_broker::cluster::{BrokerStatus, MetadataCache};
use raftsman_env::sync::Mutex;
use raftsman_env::time::{system_time, timeout};
use raftsman_types::WallTime;
use serde::Serialize;
use tokio::sync::watch;

use crate::activity::{Event, events};

const KEPT: usize = 100;
/// Events of one kind within this time are merged.
const TOGETHER_MS: i64 = 2_000;

#[derive(Debug, Clone, Serialize)]
pub(super) struct TimedEvent {
    /// Milliseconds since 1970.
    pub at: i64,
    #[serde(flatten)]
    pub event: Event,
}

/// Follows the metadata of this node.
pub(super) struct Feed {
    events: Mutex<VecDeque<TimedEvent>>,
    /// Rises with every change that a page can show.
    changes: watch::Sender<u64>,
}

impl Feed {
    /// The first number differs between processes, so that a page notices a restart of the node.
    pub fn new() -> Feed {
        let started = u64::try_from(now_ms()).unwrap_or(0);
        Feed { events: Mutex::default(), changes: watch::Sender::new(started << 10) }
    }

    /// Follows the metadata of this broker until it stops.
    pub async fn follow(&self, broker_status: &BrokerStatus, metadata: &MetadataCache, replicas: &ReplicaView) {
        let mut images = metadata.subscribe();
        let mut before = images.borrow_and_update().clone();
        let mut in_contact = replicas.is_in_contact();
        loop {
            tokio::select! {
                changed = images.changed() => {
                    if changed.is_err() {
                        return;
                    }
                    let after = images.borrow_and_update().clone();
                    // A starting node replays all metadata. Only changes after its own registration
                    // are events.
                    let knows_present = before.broker_epoch(broker_status.node_id) == Some(broker_status.epoch());
                    if broker_status.is_admitted() && knows_present {
                        events(&before, &after).into_iter().for_each(|event| self.note(event));
                    }
                    before = after;
                }
                () = replicas.wait_for_contact(!in_contact) => {
                    in_contact = !in_contact;
                    if broker_status.is_admitted() {
                        self.note(Event::Contact { is_there: in_contact });
                    }
                }
            }
            self.changes.send_modify(|changes| *changes += 1);
        }
    }

    fn note(&self, event: Event) {
        let at = now_ms();
        let mut events = self.events.lock();
        if let Some(last) = events.front_mut()
            && at - last.at < TOGETHER_MS
            && last.event.absorb(&event)
        {
            return;
        }
        events.push_front(TimedEvent { at, event });
        events.truncate(KEPT);
    }

    /// Newest first.
    pub fn latest(&self) -> Vec<TimedEvent> {
        self.events.lock().iter().cloned().collect()
    }

    pub fn changes(&self) -> u64 {
        *self.changes.borrow()
    }

    /// Waits until the number of changes differs from `seen`, or the time is over.
    pub async fn wait_for_news(&self, seen: u64, at_most: Duration) {
        let mut changes = self.changes.subscribe();
        // The page also gets a response after a timeout.
        let _ = timeout(at_most, changes.wait_for(|changes| *changes != seen)).await;
    }
}

pub(super) fn now_ms() -> i64 {
    WallTime::from(system_time()).0
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn news_end_a_wait_and_old_events_are_dropped() {
        let feed = Feed::new();
        let seen = feed.changes();
        let waited = feed.wait_for_news(seen, Duration::from_secs(60));
        let news = async { feed.changes.send_modify(|changes| *changes += 1) };
        tokio::join!(waited, news);
        feed.wait_for_news(seen, Duration::from_secs(60)).await;
        for broker in 0..200 {
            feed.note(Event::BrokerUp { broker });
        }
        let latest = feed.latest();
        assert_eq!((latest.len(), &latest[0].event), (KEPT, &Event::BrokerUp { broker: 199 }));
    }

    #[test]
    fn an_event_says_when_and_what() {
        let event = TimedEvent { at: 5, event: Event::BrokerDown { broker: 3, led: 2, leaderless: 0 } };
        let text = serde_json::to_string(&event).unwrap();
        assert_eq!(text, r#"{"at":5,"kind":"broker-down","broker":3,"led":2,"leaderless":0}"#);
    }
}
