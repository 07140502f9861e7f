//! Requests that several scenarios send.

use std::time::{SystemTime, UNIX_EPOCH};

use raftsman_protocol::messages::create_partitions::{CreatePartitionsRequest, CreatePartitionsTopic};
use raftsman_protocol::messages::create_topics::{CreatableTopic, CreateTopicsRequest};
use raftsman_protocol::messages::delete_topics::DeleteTopicsRequest;
use raftsman_protocol::messages::fetch::{FetchPartition, FetchRequest, FetchTopic};
use raftsman_protocol::messages::find_coordinator::FindCoordinatorRequest;
use raftsman_protocol::messages::incremental_alter_configs::{
    AlterConfigsResource, AlterableConfig, IncrementalAlterConfigsRequest,
};
use raftsman_protocol::messages::produce::{PartitionProduceData, ProduceRequest, TopicProduceData};
use raftsman_protocol::{Records, Str};
use raftsman_records::{BatchBuilder, Compression};
use raftsman_types::{LeaderEpoch, Uuid};

use super::trial::Trial;
use crate::report::Result;

/// The last versions that name topics by their names.
pub const PRODUCE: i16 = 11;
pub const FETCH: i16 = 12;
/// Kafka's types of resources with settings.
pub const TOPIC: i8 = 2;
pub const BROKER: i8 = 4;
pub const GROUP: i8 = 32;
pub const TIMEOUT_MS: i32 = 300_000;

pub fn new_topic(name: impl Into<Str>, partitions: usize) -> CreatableTopic {
    let (name, num_partitions) = (name.into(), partitions as i32);
    CreatableTopic { name, num_partitions, replication_factor: -1, ..Default::default() }
}

/// A batch with this many records of 1,000 bytes.
pub fn batch(records: usize) -> BatchBuilder {
    let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default().as_millis() as i64;
    let mut batch = BatchBuilder::new(Compression::None);
    for _ in 0..records {
        batch.append(now, None, Some(&[0; 1000]), &[]);
    }
    batch
}

/// Writes the batch to each of a topic's first partitions.
pub fn produce(topic: &'static str, partitions: usize, batch: BatchBuilder) -> ProduceRequest {
    let records = batch.build(0, LeaderEpoch::NONE);
    let data = |index| PartitionProduceData { index, records: Some(Records::from(records.clone())) };
    let partition_data = (0..partitions as i32).map(data).collect();
    let topic_data = vec![TopicProduceData { name: topic.into(), partition_data, ..Default::default() }];
    ProduceRequest { acks: -1, timeout_ms: TIMEOUT_MS, topic_data, ..Default::default() }
}

/// Reads one batch from the start of a topic's first partitions, without a session.
pub fn fetch(topic: &'static str, partitions: usize) -> FetchRequest {
    let wanted = |partition| FetchPartition { partition, partition_max_bytes: 1 << 20, ..Default::default() };
    let partitions = (0..partitions as i32).map(wanted).collect();
    let topics = vec![FetchTopic { topic: topic.into(), partitions, ..Default::default() }];
    FetchRequest { session_epoch: -1, max_bytes: 1, topics, ..Default::default() }
}

impl Trial {
    /// Returns the topic's id.
    pub fn create(&self, topic: CreatableTopic) -> Result<Uuid> {
        let request = CreateTopicsRequest { topics: vec![topic], timeout_ms: TIMEOUT_MS, validate_only: false };
        Ok(self.ask(&request, 7)?.topics[0].topic_id)
    }

    pub fn grow(&self, topic: impl Into<Str>, partitions: usize) -> Result {
        let topics = vec![CreatePartitionsTopic { name: topic.into(), count: partitions as i32, assignments: None }];
        self.ask(&CreatePartitionsRequest { topics, timeout_ms: TIMEOUT_MS, validate_only: false }, 3).map(drop)
    }

    pub fn delete(&self, topic: impl Into<Str>) -> Result {
        let request =
            DeleteTopicsRequest { topic_names: vec![topic.into()], timeout_ms: TIMEOUT_MS, topics: Vec::new() };
        self.ask(&request, 5).map(drop)
    }

    pub fn set(&self, (resource_type, name): (i8, &str), key: &'static str, value: impl ToString) -> Result {
        let configs =
            vec![AlterableConfig { name: key.into(), config_operation: 0, value: Some(value.to_string().into()) }];
        let resources = vec![AlterConfigsResource { resource_type, resource_name: Str::copy_from(name), configs }];
        self.ask(&IncrementalAlterConfigsRequest { resources, validate_only: false }, 1).map(drop)
    }

    /// Has the topics of the group and the transaction coordinator created.
    pub fn find_coordinators(&self) -> Result {
        for key_type in [0, 1] {
            self.ask(&FindCoordinatorRequest { key: "any".into(), key_type, ..Default::default() }, 3)?;
        }
        Ok(())
    }
}
