use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use raftsman_records::split_batches;
use raftsman_types::{ErrorCode, LeaderEpoch, Offset, TopicIdPartition};

use super::ClientContext;
use super::connections::{ClientConnections, ConnectionOutcome};
use super::rewinds::Rewinds;
use crate::simulation::environment::event::{
    ClientRequest, ClientResponse, ClientTimer, ConnectionId, EndEvent, Event, FetchedData,
};
use crate::simulation::invariants::{Checked, Observer, Violation, known_by};

const TIMEOUT: Duration = Duration::from_millis(1500);

/// A consumer of all partitions of one topic, without a group.
#[derive(Debug)]
pub(crate) struct Consumer {
    id: i32,
    topic: Arc<str>,
    connections: ClientConnections,
    positions: BTreeMap<TopicIdPartition, Offset>,
    asked: BTreeMap<u64, TopicIdPartition>,
    rewinds: Option<Rewinds>,
    /// Partitions whose offset was out of range. It looks up their start, as with
    /// `auto.offset.reset=earliest`.
    lost_place: BTreeSet<TopicIdPartition>,
}

impl Consumer {
    pub fn new(id: i32, brokers: i32, topic: Arc<str>) -> Consumer {
        let (positions, asked, lost_place) = (BTreeMap::new(), BTreeMap::new(), BTreeSet::new());
        Consumer {
            id,
            topic,
            connections: ClientConnections::new(id, brokers),
            positions,
            asked,
            lost_place,
            rewinds: None,
        }
    }

    pub fn rewinding(self) -> Consumer {
        Consumer { rewinds: Some(Rewinds::default()), ..self }
    }

    /// Whether it has read every record that the topic has now.
    pub fn is_done(&self, observer: &Observer) -> bool {
        let image = observer.image();
        let Some(topic) = image.topic_by_name(&self.topic) else { return true };
        topic.partitions.keys().all(|partition| {
            let at = TopicIdPartition { topic_id: topic.id, partition: *partition };
            self.positions.get(&at).copied().unwrap_or(0) >= observer.truth.partition(at).end()
                && self.rewinds.as_ref().is_none_or(|rewinds| rewinds.is_over(at))
        })
    }

    pub fn timer(&mut self, timer: ClientTimer, context: &mut ClientContext<'_>) {
        match timer {
            ClientTimer::Work => {
                let pause = context.env.millis(2, 80);
                context.env.after(pause, Event::Client { client: self.id, what: ClientTimer::Work });
                let unknown = !self.connections.topics().any(|(name, _, _)| *name == self.topic);
                if unknown || context.env.one_in(12) {
                    self.connections.refresh(context.env);
                }
                self.fetch(context);
            }
            ClientTimer::GivenUp(connection, correlation) => {
                let lost = self.connections.given_up(connection, correlation, context.env);
                self.lost(&lost);
            }
        }
    }

    fn lost(&mut self, correlations: &[u64]) {
        self.asked.retain(|correlation, _| !correlations.contains(correlation));
    }

    pub fn end_event(&mut self, connection: ConnectionId, what: EndEvent, context: &mut ClientContext<'_>) -> Checked {
        match self.connections.end_event(connection, what) {
            ConnectionOutcome::Nothing => {}
            ConnectionOutcome::GoOn => self.fetch(context),
            ConnectionOutcome::Lost(lost) => self.lost(&lost),
            ConnectionOutcome::Reply { correlation, response } => {
                let Some(at) = self.asked.remove(&correlation) else { return Ok(()) };
                let result = match response {
                    ClientResponse::Fetched(result) => result,
                    ClientResponse::LogStart(start) => {
                        self.told_start(at, start, context);
                        return Ok(());
                    }
                    _ => return Ok(()),
                };
                match result {
                    Ok(data) => {
                        let more = !data.chunks.is_empty();
                        self.read(at, &data, context)?;
                        if more {
                            self.fetch(context);
                        }
                    }
                    Err(ErrorCode::OffsetOutOfRange) => {
                        let position = self.positions.get(&at).copied().unwrap_or(0);
                        if position < context.observer.furthest_start(at) {
                            self.lost_place.insert(at);
                            self.fetch(context);
                            return Ok(());
                        }
                        let what = format!("{at}: consumer {} at {position} is out of range", self.id);
                        return Err(Violation::new("ConsistentRead", what));
                    }
                    Err(_) => self.connections.refresh(context.env),
                }
            }
        }
        Ok(())
    }

    fn fetch(&mut self, context: &mut ClientContext<'_>) {
        let Some((_, topic_id, count)) = self.connections.topics().find(|(name, _, _)| **name == self.topic) else {
            return;
        };
        for partition in 0..count as i32 {
            let at = TopicIdPartition { topic_id, partition };
            let Some((_, Some(leader), epoch)) = self.connections.find(&self.topic.clone(), partition) else {
                continue;
            };
            if self.asked.values().any(|asked| *asked == at) {
                continue;
            }
            if let Some(rewinds) = &mut self.rewinds {
                rewinds.rewind(at, self.positions.entry(at).or_insert(0), context);
            }
            let offset = self.positions.get(&at).copied().unwrap_or(0);
            let leader_epoch: Option<LeaderEpoch> = context.env.one_in(2).then_some(epoch);
            let request = match self.lost_place.contains(&at) {
                true => ClientRequest::LogStart { at },
                false => ClientRequest::Fetch { at, offset, leader_epoch, committed_only: false },
            };
            if let Some(correlation) = self.connections.ask(leader.0, request, TIMEOUT, context.env) {
                self.asked.insert(correlation, at);
            }
        }
    }

    fn told_start(&mut self, at: TopicIdPartition, start: Result<Offset, ErrorCode>, context: &mut ClientContext<'_>) {
        let Ok(start) = start else { return self.connections.refresh(context.env) };
        let position = self.positions.entry(at).or_insert(0);
        *position = start.max(*position);
        self.lost_place.remove(&at);
        self.fetch(context);
    }

    /// Checks ConsistentRead: every record that is read was committed, and only records that
    /// compaction may remove are skipped.
    fn read(&mut self, at: TopicIdPartition, data: &FetchedData, context: &mut ClientContext<'_>) -> Checked {
        let broken = |what: String| Err(Violation::new("ConsistentRead", format!("{at}: {what}")));
        let position = self.positions.entry(at).or_insert(0);
        let truth = context.observer.truth.partition(at);
        for batch in data.chunks.iter().flat_map(|chunk| split_batches(chunk.clone(), false)) {
            let batch = match batch {
                Ok(batch) => batch,
                Err(error) => return broken(format!("unreadable: {error}")),
            };
            for record in batch.records() {
                let record = match record {
                    Ok(record) => record,
                    Err(error) => return broken(format!("unreadable: {error}")),
                };
                if record.offset < *position {
                    continue;
                }
                let mut passed_over = *position..record.offset;
                if let Some(missed) = passed_over.find(|offset| !truth.may_be_compacted_away(*offset)) {
                    return broken(format!("consumer {} gets {} after {missed} is due", self.id, record.offset));
                }
                let value = known_by(&record);
                let is_committed = match truth.values.get(&record.offset) {
                    Some(committed) => committed[..] == value[..],
                    // The leader's disk failed in the step that committed this record, so the
                    // observer could not read it.
                    None => record.offset < context.observer.committed_end(at),
                };
                if !is_committed {
                    return broken(format!("consumer {} read {value:?} at {}", self.id, record.offset));
                }
                context.history.read(self.id, at, record.offset);
                *position = record.offset + 1;
            }
            let mut passed_over = *position..batch.last_offset() + 1;
            if let Some(missed) = passed_over.find(|offset| !truth.may_be_compacted_away(*offset)) {
                return broken(format!("consumer {} gets a batch without {missed}", self.id));
            }
            *position = (*position).max(batch.last_offset() + 1);
        }
        Ok(())
    }
}
