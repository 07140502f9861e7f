//! Chooses the consoles that record the history while nobody looks, and copies it from them.

use std::collections::BTreeMap;

use raftsman_types::{BrokerEpoch, BrokerId};

use super::recording::Recording;
use crate::Parts;
use crate::feed::now_ms;

/// The consoles of this many unfenced brokers with the lowest IDs record, so the history survives one failure.
const RECORDERS: usize = 2;

/// Remembers which brokers have a console.
#[derive(Default)]
pub(super) struct Recorders(BTreeMap<(BrokerId, BrokerEpoch), bool>);

impl Recorders {
    pub async fn include(&mut self, console: &Parts) -> bool {
        self.first_others(console, console.node_id).await.len() < RECORDERS
    }

    /// Returns the history of the first other recorder that has one.
    pub async fn copy(&mut self, console: &Parts) -> Option<Recording> {
        for broker in self.first_others(console, BrokerId(i32::MAX)).await {
            let copied = match console.consoles.ask(broker, true).await {
                Ok(Some(bytes)) if !bytes.is_empty() => Recording::decode(&bytes, now_ms()),
                Ok(_) => continue,
                Err(cause) => Err(cause),
            };
            match copied {
                Ok(recording) => return Some(recording),
                Err(cause) => tracing::info!("cannot copy the charts of broker {broker}: {cause}"),
            }
        }
        None
    }

    /// The first other brokers with a console and an ID below `end`.
    async fn first_others(&mut self, console: &Parts, end: BrokerId) -> Vec<BrokerId> {
        let image = console.metadata.load();
        self.0.retain(|(id, epoch), _| image.broker_epoch(*id) == Some(*epoch));
        let others =
            image.brokers.values().filter(|it| it.id < end && it.id != console.node_id && image.is_active(it.id));
        let others = Vec::from_iter(others.map(|it| (it.id, it.broker_epoch)));
        let mut found = Vec::new();
        for key @ (broker, _) in others {
            let has_console = match self.0.get(&key) {
                Some(known) => Ok(*known),
                None => console.consoles.ask(broker, false).await.map(|history| history.is_some()),
            };
            match has_console {
                Ok(has_console) => {
                    self.0.insert(key, has_console);
                    found.extend(has_console.then_some(broker));
                }
                Err(cause) => tracing::debug!("cannot ask broker {broker} for its console: {cause}"),
            }
            if found.len() == RECORDERS {
                break;
            }
        }
        found
    }
}
