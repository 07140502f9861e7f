use raftsman_protocol::Str;
use raftsman_protocol::messages::consumer_group_describe::ConsumerGroupDescribeRequest;
use raftsman_protocol::messages::consumer_group_heartbeat::{ConsumerGroupHeartbeatRequest, TopicPartitions};
use raftsman_protocol::messages::share_group_describe::ShareGroupDescribeRequest;
use raftsman_protocol::messages::share_group_heartbeat::ShareGroupHeartbeatRequest;
use raftsman_protocol::messages::streams_group_describe::StreamsGroupDescribeRequest;
use raftsman_protocol::messages::streams_group_heartbeat::{
    StreamsGroupHeartbeatRequest, Subtopology, TaskIds, Topology,
};

use super::requests::{GROUP, TIMEOUT_MS};
use super::trial::Trial;
use crate::report::Result;

const JOINS: i32 = 0;
const LEAVES: i32 = -1;

/// The kinds of groups whose coordinator assigns the partitions.
#[derive(Clone, Copy, PartialEq)]
pub enum Kind {
    Consumer,
    /// A consumer group that subscribes with a regular expression.
    Pattern,
    Streams,
    Share,
}

impl Kind {
    pub fn name(self) -> &'static str {
        match self {
            Kind::Consumer | Kind::Pattern => "consumer",
            Kind::Streams => "streams",
            Kind::Share => "share",
        }
    }

    /// Sets the least time between two assignments of a group.
    pub fn assign_every(self, trial: &Trial, group: &str, ms: u32) -> Result {
        let key = match self {
            Kind::Consumer | Kind::Pattern => "consumer.assignment.interval.ms",
            Kind::Streams => "streams.assignment.interval.ms",
            Kind::Share => "share.assignment.interval.ms",
        };
        trial.set((GROUP, group), key, ms)
    }

    pub fn describe(self, trial: &Trial, group: &Str) -> Result {
        let group_ids = vec![group.clone()];
        match self {
            Kind::Consumer | Kind::Pattern => {
                trial.ask(&ConsumerGroupDescribeRequest { group_ids, ..Default::default() }, 0).map(drop)
            }
            Kind::Streams => trial.ask(&StreamsGroupDescribeRequest { group_ids, ..Default::default() }, 0).map(drop),
            Kind::Share => trial.ask(&ShareGroupDescribeRequest { group_ids, ..Default::default() }, 1).map(drop),
        }
    }
}

/// A member that subscribes to one topic, and confirms each assignment with its next heartbeat.
pub struct Member {
    kind: Kind,
    pub group: Str,
    pub id: Str,
    pub epoch: i32,
    topic: Str,
    partitions: Option<Vec<TopicPartitions>>,
    tasks: Option<Vec<TaskIds>>,
}

impl Member {
    /// It joins with its first heartbeat.
    pub fn new(kind: Kind, group: impl Into<Str>, number: usize, topic: &'static str) -> Member {
        let (group, id) = (group.into(), format!("member-{number}").into());
        Member { kind, group, id, epoch: JOINS, topic: topic.into(), partitions: None, tasks: None }
    }

    /// Sends a heartbeat. Returns whether the response had changes.
    pub fn beat(&mut self, trial: &Trial) -> Result<bool> {
        let (group_id, member_id, member_epoch) = (self.group.clone(), self.id.clone(), self.epoch);
        let joins = member_epoch == JOINS;
        let rebalance_timeout_ms = if joins { TIMEOUT_MS } else { -1 };
        let topics = joins.then(|| vec![self.topic.clone()]);
        match self.kind {
            Kind::Consumer | Kind::Pattern => {
                let has_pattern = joins && self.kind == Kind::Pattern;
                let request = ConsumerGroupHeartbeatRequest {
                    group_id,
                    member_id,
                    member_epoch,
                    rebalance_timeout_ms,
                    subscribed_topic_names: topics.filter(|_| !has_pattern),
                    subscribed_topic_regex: has_pattern.then(|| format!("{}.*", self.topic).into()),
                    topic_partitions: self.partitions.take().or(joins.then(Vec::new)),
                    ..Default::default()
                };
                let response = trial.ask(&request, 1)?;
                (self.epoch, self.partitions) =
                    (response.member_epoch, response.assignment.map(|given| given.topic_partitions));
            }
            Kind::Streams => {
                let reads =
                    |source_topics| Subtopology { subtopology_id: "0".into(), source_topics, ..Default::default() };
                let active_tasks = self.tasks.take().or(joins.then(Vec::new));
                let request = StreamsGroupHeartbeatRequest {
                    group_id,
                    process_id: joins.then(|| member_id.clone()),
                    member_id,
                    member_epoch,
                    rebalance_timeout_ms,
                    topology: topics.map(|topics| Topology { epoch: 0, subtopologies: vec![reads(topics)] }),
                    standby_tasks: active_tasks.as_ref().map(|_| Vec::new()),
                    warmup_tasks: active_tasks.as_ref().map(|_| Vec::new()),
                    active_tasks,
                    ..Default::default()
                };
                let response = trial.ask(&request, 0)?;
                (self.epoch, self.tasks) = (response.member_epoch, response.active_tasks);
            }
            Kind::Share => {
                let request = ShareGroupHeartbeatRequest {
                    group_id,
                    member_id,
                    member_epoch,
                    rack_id: None,
                    subscribed_topic_names: topics,
                };
                self.epoch = trial.ask(&request, 1)?.member_epoch;
            }
        }
        Ok(self.epoch != member_epoch || self.partitions.is_some() || self.tasks.is_some())
    }

    /// Sends heartbeats until one has no news. Returns whether any had.
    pub fn settle(&mut self, trial: &Trial) -> Result<bool> {
        let had_news = self.beat(trial)?;
        while had_news && self.beat(trial)? {}
        Ok(had_news)
    }

    /// Its next heartbeat joins again.
    pub fn leave(&mut self, trial: &Trial) -> Result {
        (self.epoch, self.partitions, self.tasks) = (LEAVES, None, None);
        self.beat(trial)?;
        (self.epoch, self.partitions, self.tasks) = (JOINS, None, None);
        Ok(())
    }
}
