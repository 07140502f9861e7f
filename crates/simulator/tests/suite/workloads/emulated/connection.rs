//! One connection of an emulated client library. Each call returns `None` if the connection has failed.

use std::cell::Cell;
use std::time::Duration;

use raftsman_env::time::{system_time, timeout};
use raftsman_net::{PipelinedExchange, Security};
use raftsman_protocol::messages::api_versions::ApiVersionsRequest;
use raftsman_protocol::messages::fetch::{FetchPartition, FetchRequest, FetchTopic};
use raftsman_protocol::messages::metadata::{MetadataRequest, MetadataRequestTopic, MetadataResponse};
use raftsman_protocol::messages::produce::{PartitionProduceData, ProduceRequest, TopicProduceData};
use raftsman_protocol::{Request, Str};
use raftsman_records::{BatchBuilder, Compression};
use raftsman_sim_env::uptime;
use raftsman_types::{ErrorCode, LeaderEpoch, ProducerEpoch, ProducerId};
use tokio::sync::Notify;

use crate::cluster::{BROKER_PORT, NodeId, host_of};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Library {
    Librdkafka,
    Java,
    /// Only the name of Raftsman's own client.
    Raftsman,
}

pub struct LibraryConnection {
    exchange: PipelinedExchange,
    request_timeout: Duration,
    pub(super) responded_at: Cell<Duration>,
    /// Fails the running requests.
    pub(super) abandoned: Notify,
}

impl LibraryConnection {
    pub async fn open(library: Library, broker: NodeId) -> Option<LibraryConnection> {
        let (name, version, timeout_seconds) = match library {
            Library::Librdkafka => ("librdkafka", "2.12.1", 60),
            Library::Java => ("apache-kafka-java", "4.4.0", 30),
            Library::Raftsman => ("raftsman", "1", 30),
        };
        let (host, request_timeout) = (host_of(broker).to_string(), Duration::from_secs(timeout_seconds));
        let connect = raftsman_net::connect(&host, BROKER_PORT, &Security::Plaintext);
        let stream = timeout(request_timeout / 2, connect).await.ok()?.ok()?;
        let exchange = PipelinedExchange::start(stream, Some("application".into()), usize::MAX);
        let connection =
            LibraryConnection { exchange, request_timeout, responded_at: Cell::default(), abandoned: Notify::new() };
        let request = ApiVersionsRequest {
            client_software_name: name.into(),
            client_software_version: version.into(),
            ..Default::default()
        };
        connection.ask(&request, 3).await?;
        Some(connection)
    }

    pub fn is_closed(&self) -> bool {
        self.exchange.is_broken()
    }

    pub async fn ask<R: Request>(&self, request: &R, version: i16) -> Option<R::Response> {
        let response = tokio::select! {
            biased;
            () = self.abandoned.notified() => None,
            response = self.exchange.ask(request, version, self.request_timeout) => response.ok(),
        };
        response.inspect(|_| self.responded_at.set(uptime()))
    }

    pub async fn metadata(&self, topics: &[&str]) -> Option<MetadataResponse> {
        let topic = |name: &&str| MetadataRequestTopic { name: Some(Str::copy_from(name)), ..Default::default() };
        let topics = Some(topics.iter().map(topic).collect());
        self.ask(&MetadataRequest { topics, allow_auto_topic_creation: false, ..Default::default() }, 12).await
    }

    /// Writes one record. An idempotent producer passes its ID and the sequence number.
    pub async fn produce(
        &self,
        (topic, index): (&str, i32),
        acks: i16,
        producer: Option<(ProducerId, i32)>,
    ) -> Option<ErrorCode> {
        let mut batch = BatchBuilder::new(Compression::None);
        if let Some((id, sequence)) = producer {
            batch = batch.producer(id, ProducerEpoch(0), sequence);
        }
        batch.append(system_time().duration_since(std::time::UNIX_EPOCH).unwrap().as_millis() as i64, None, None, &[]);
        let records = Some(batch.build(0, LeaderEpoch(-1)).into());
        let partition_data = vec![PartitionProduceData { index, records }];
        let topic_data = vec![TopicProduceData { name: Str::copy_from(topic), partition_data, ..Default::default() }];
        let response =
            self.ask(&ProduceRequest { acks, timeout_ms: 30_000, topic_data, ..Default::default() }, 10).await?;
        Some(ErrorCode::from_code(response.responses[0].partition_responses[0].error_code))
    }

    /// Returns the high watermark.
    pub(super) async fn fetch(&self, (topic, partition): (&str, i32), fetch_offset: i64) -> Option<(ErrorCode, i64)> {
        let partition = FetchPartition { partition, fetch_offset, partition_max_bytes: 1 << 20, ..Default::default() };
        let topic = FetchTopic { topic: Str::copy_from(topic), partitions: vec![partition], ..Default::default() };
        let request = FetchRequest { max_wait_ms: 100, min_bytes: 1, topics: vec![topic], ..Default::default() };
        let response = self.ask(&request, 12).await?;
        let partition = &response.responses[0].partitions[0];
        Some((ErrorCode::from_code(partition.error_code), partition.high_watermark))
    }
}
