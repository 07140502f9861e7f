//! Decides when a run is over: every node runs, and all records are replicated, read and finished.

use raftsman_metadata::MetadataImage;
use raftsman_types::{BrokerId, Offset, TopicIdPartition};

use super::World;
use super::node::SimNode;
use crate::simulation::invariants::{Checked, is_leaderless_for_good};
use crate::simulation::scenario::Fault;

impl World {
    /// Checks the replicas and the clients' history of a run that has settled.
    pub(super) fn judge(&self) -> Checked {
        if self.scenario.unclean {
            return Ok(());
        }
        for (id, node) in &self.nodes {
            let Some(replicas) = node.process.as_ref().map(|process| process.broker.replicas()) else { continue };
            for at in replicas.manager().partitions() {
                self.observer.check_whole_log(*id, at, replicas)?;
            }
        }
        self.history.judge(&self.observer)
    }

    /// Describes something that has not settled yet, if there is anything.
    pub(super) fn unsettled(&self) -> Option<String> {
        let image = self.observer.image();
        if !image.maintenance.is_empty() {
            return Some(format!("nodes are still in maintenance: {:?}", image.maintenance));
        }
        if !image.demotions.is_empty() {
            return Some(format!("brokers are still demoted: {:?}", image.demotions));
        }
        for (id, node) in &self.nodes {
            let Some(process) = &node.process else { return Some(format!("node {id} is down")) };
            if !process.broker.is_unfenced() {
                return Some(format!("broker {id} is fenced; the image says {:?}", image.brokers));
            }
            if process.broker.published().version != image.version {
                return Some(format!("broker {id} has not the newest metadata"));
            }
        }
        if let Some((id, _)) =
            self.nodes.iter().find(|(_, n)| n.process.as_ref().is_some_and(|p| p.broker.moves_replicas()))
        {
            return Some(format!("broker {id} still moves replicas between log directories"));
        }
        if let Some(why) = self.unsettled_partition(&image).or_else(|| self.unsettled_bucket(&image)) {
            return Some(why);
        }
        if self.scenario.unclean {
            return None;
        }
        let any_dead = self.may_be_dead()
            && image.topics.values().any(|topic| topic.partitions.values().any(|p| is_leaderless_for_good(&image, p)));
        let mut waiting = self.clients.iter().filter(|(_, client)| !client.is_done(&self.observer));
        if let Some((id, client)) = waiting.find(|(_, client)| !any_dead || client.knows_dead_partitions()) {
            return Some(format!("client {id} waits: {}", client.describe()));
        }
        if any_dead {
            // A partition can never have a leader again, so groups, readers and transactions cannot
            // finish.
            return None;
        }
        if let Some((node, at)) = self.observer.corrupt.first() {
            let status = self.nodes[node].process.as_ref()?.broker.replicas().manager().repair_status();
            return Some(format!("{at}: broker {node} has not repaired its replica: {status:?}"));
        }
        let groups = self.history.groups.unsettled(&self.observer);
        groups.or_else(|| self.history.shares.unsettled(&self.observer)).or_else(|| self.open_transaction())
    }

    fn unsettled_partition(&self, image: &MetadataImage) -> Option<String> {
        for topic in image.topics.values() {
            for (partition, state) in &topic.partitions {
                let at = TopicIdPartition { topic_id: topic.id, partition: *partition };
                if self.may_be_dead() && is_leaderless_for_good(image, state) {
                    continue;
                }
                if state.leader.is_none() || state.isr.len() != state.replicas.len() {
                    return Some(format!("{at}: {state:?}; {}", self.describe_replicas(at)));
                }
                if self.lasting.is_some() && state.leader != state.replicas.first().copied() {
                    return Some(format!("{at}: the preferred leader does not lead again: {state:?}"));
                }
                if !state.adding_replicas.is_empty() || !state.removing_replicas.is_empty() {
                    return Some(format!("{at} still moves: {state:?}"));
                }
                let truth_end = if self.scenario.unclean {
                    self.log_end(state.leader, at)
                } else {
                    self.observer.truth.partition(at).end()
                };
                let ends = state.replicas.iter().map(|id| {
                    let process = self.nodes.get(&id.0)?.process.as_ref()?;
                    process.broker.replicas().inspect(at).map(|r| (r.log_end_offset, r.high_watermark))
                });
                for end in ends {
                    if end != Some((truth_end, truth_end)) {
                        return Some(format!("{at}: committed to {truth_end}; {}", self.describe_replicas(at)));
                    }
                }
            }
        }
        None
    }

    pub(super) fn log_end(&self, broker: Option<BrokerId>, at: TopicIdPartition) -> Offset {
        let process = broker.and_then(|id| self.nodes.get(&id.0)?.process.as_ref());
        process.and_then(|process| process.broker.replicas().inspect(at)).map_or(0, |replica| replica.log_end_offset)
    }

    fn describe_replicas(&self, at: TopicIdPartition) -> String {
        let inspect = |node: &SimNode| node.process.as_ref().and_then(|process| process.broker.replicas().inspect(at));
        self.nodes.iter().map(|(id, node)| format!("\n  broker {id}: {:?}", inspect(node))).collect()
    }

    /// Whether faults may have removed every replica that could lead. After disk failures alone the
    /// last known leader comes back, but not if it has lost its disk or the end of a segment.
    fn may_be_dead(&self) -> bool {
        self.scenario.faults.iter().any(|fault| {
            matches!(fault, Fault::Wipe | Fault::LoseTail | Fault::StartEmpty | Fault::LoseSegments | Fault::FlipBit)
        })
    }
}
