//! Keeps the size of heartbeats independent of the number of brokers. Each heartbeat lists the unreachable peers, but
//! the other peers only if they have changed.

use crate::controller::BrokerCondition;
use crate::metadata::BrokerReference;

/// The peers that were last listed on one heartbeat stream. Each end of the stream has a copy.
#[derive(Debug, Default)]
pub struct RepeatedPeers {
    reached: Vec<BrokerReference>,
    unwatched: Vec<i32>,
}

impl RepeatedPeers {
    /// Call this for every heartbeat that is sent. `is_accepted` says whether the controller can restore the peers.
    pub fn omit(&mut self, condition: &mut BrokerCondition, is_accepted: bool) {
        if is_accepted && self.reached == condition.reached && self.unwatched == condition.unwatched {
            condition.reached.clear();
            condition.unwatched.clear();
            condition.repeats_peers = true;
        } else {
            self.remember(condition);
        }
    }

    /// Call this for every heartbeat that is received.
    pub fn restore(&mut self, condition: &mut BrokerCondition) {
        if std::mem::take(&mut condition.repeats_peers) {
            condition.reached.clone_from(&self.reached);
            condition.unwatched.clone_from(&self.unwatched);
        } else {
            self.remember(condition);
        }
    }

    fn remember(&mut self, condition: &BrokerCondition) {
        self.reached.clone_from(&condition.reached);
        self.unwatched.clone_from(&condition.unwatched);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_unchanged_peers_are_omitted_and_never_for_an_older_controller() {
        let (mut sender, mut receiver) = (RepeatedPeers::default(), RepeatedPeers::default());
        for (epoch, unwatched, is_accepted, is_omitted) in [
            (Some(1), 3, false, false),
            (Some(1), 3, false, false),
            (Some(1), 3, true, true),
            (Some(2), 3, true, false),
            (Some(2), 4, true, false),
            (None, 4, true, false),
            (None, 4, true, true),
        ] {
            let reached = Vec::from_iter(epoch.map(|broker_epoch| BrokerReference { broker: 2, broker_epoch }));
            let original = BrokerCondition { reached, unwatched: vec![unwatched], ..Default::default() };
            let mut sent = original.clone();
            sender.omit(&mut sent, is_accepted);
            assert_eq!(sent.reached.is_empty() && sent.unwatched.is_empty(), is_omitted, "{original:?}");
            receiver.restore(&mut sent);
            assert_eq!(sent, original);
        }
    }
}
