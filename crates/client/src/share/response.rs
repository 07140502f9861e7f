//! Handles broker responses for a share consumer.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use raftsman_env::time::Instant;
use raftsman_protocol::messages::share_fetch::{AcquiredRecords, PartitionData, ShareFetchResponse};
use raftsman_types::{ErrorCode, TopicId, TopicIdPartition, TopicPartition};

use super::acknowledgements::Acknowledgements;
use super::{AcquiringSession, FinishedRequest, ShareConsumer, ShareRecord, name_of};
use crate::ClientError;
use crate::connection::check;
use crate::consumer::records_of;

/// Errors of acknowledgements by partition.
type Rejections = BTreeMap<TopicIdPartition, ClientError>;

impl ShareConsumer {
    /// Handles a response. Returns the records in it.
    ///
    /// # Errors
    /// A non-retriable error occurred.
    pub(super) fn take(&mut self, response: FinishedRequest) -> Result<Vec<ShareRecord>, ClientError> {
        let now = Instant::now();
        match response {
            FinishedRequest::Metadata(response) => {
                self.metadata.is_in_flight = false;
                self.metadata.backoff_until = now + self.pause();
                self.metadata.is_needed = response.is_err();
            }
            FinishedRequest::Heartbeat(response) => self.membership.on_response(now, response, self.pause())?,
            FinishedRequest::Fetch(broker, response) => {
                let response = response.and_then(|response| {
                    check(response.error_code, response.error_message.as_deref(), || {
                        "fetching as a share group".to_owned()
                    })?;
                    Ok(response)
                });
                match response {
                    Ok(response) => return self.take_records(broker, response),
                    Err(error) => self.lose_session(broker, &error),
                }
            }
            FinishedRequest::Acknowledge(broker, response) => {
                let response = response.and_then(|response| {
                    check(response.error_code, response.error_message.as_deref(), || {
                        "acknowledging records".to_owned()
                    })?;
                    Ok(response)
                });
                match response {
                    Ok(response) => {
                        let topics = response.responses.into_iter().flat_map(|topic| {
                            let topic_id = TopicId(topic.topic_id);
                            topic.partitions.into_iter().map(move |data| (topic_id, data))
                        });
                        let rejections = topics.filter_map(|(topic_id, data)| {
                            let at = TopicIdPartition { topic_id, partition: data.partition_index };
                            let rejected = rejection(data.error_code, data.error_message.as_deref(), at);
                            rejected.map(|error| (at, error))
                        });
                        self.settle_sent(broker, &rejections.collect());
                    }
                    Err(error) => self.lose_session(broker, &error),
                }
            }
        }
        Ok(Vec::new())
    }

    /// Drops the session with a broker. It is unknown whether its last acknowledgements were
    /// applied.
    pub(super) fn lose_session(&mut self, broker: i32, error: &ClientError) {
        // The broker may be down, and its partitions may have new leaders.
        self.metadata.is_needed = true;
        let backoff_until = Instant::now() + self.pause();
        let Some(session) = self.sessions.get_mut(&broker) else { return };
        let lost = session.lose(backoff_until);
        for (at, offset, acknowledgement) in lost.into_iter().flat_map(Acknowledgements::into_records) {
            self.settle(at, offset, acknowledgement, Some(error.clone()));
        }
    }

    fn pause(&self) -> Duration {
        self.client.options().max_retry_backoff
    }

    fn settle_sent(&mut self, broker: i32, rejections: &Rejections) {
        let Some(session) = self.sessions.get_mut(&broker) else { return };
        for (at, offset, acknowledgement) in session.on_response().into_records() {
            self.settle(at, offset, acknowledgement, rejections.get(&at).cloned());
        }
    }

    fn take_records(&mut self, broker: i32, response: ShareFetchResponse) -> Result<Vec<ShareRecord>, ClientError> {
        let all: Vec<(TopicIdPartition, PartitionData)> = response
            .responses
            .into_iter()
            .flat_map(|topic| {
                let topic_id = TopicId(topic.topic_id);
                let at = move |data: &PartitionData| TopicIdPartition { topic_id, partition: data.partition_index };
                topic.partitions.into_iter().map(move |data| (at(&data), data))
            })
            .collect();
        let rejections = all.iter().filter_map(|(at, data)| {
            let rejected = rejection(data.acknowledge_error_code, data.acknowledge_error_message.as_deref(), *at);
            rejected.map(|error| (*at, error))
        });
        self.settle_sent(broker, &rejections.collect());
        let mut records = Vec::new();
        for (at, data) in all {
            if let Some(error) = rejection(data.error_code, data.error_message.as_deref(), at) {
                self.refresh_leaders(broker, error)?;
            } else if !data.acquired_records.is_empty() {
                records.extend(self.read(broker, at, data)?);
            }
        }
        Ok(records)
    }

    /// Requests new metadata and pauses the session, because a partition has moved or is gone.
    fn refresh_leaders(&mut self, broker: i32, error: ClientError) -> Result<(), ClientError> {
        self.metadata.is_needed = true;
        let backoff_until = Instant::now() + self.pause();
        if let Some(session) = self.sessions.get_mut(&broker) {
            session.backoff_until = backoff_until;
        }
        // The next heartbeat takes a deleted topic out of the assignment.
        let is_transient = error.is_retriable() || error.code() == Some(ErrorCode::UnknownTopicId);
        if is_transient { Ok(()) } else { Err(error) }
    }

    fn read(
        &mut self,
        broker: i32,
        at: TopicIdPartition,
        data: PartitionData,
    ) -> Result<Vec<ShareRecord>, ClientError> {
        let topic = name_of(&self.client.metadata(), &self.topics, at.topic_id);
        let topic = topic.unwrap_or_else(|| Arc::from(at.topic_id.to_string()));
        let Some(session) = self.sessions.get_mut(&broker) else { return Ok(Vec::new()) };
        let holder = AcquiringSession { broker, session: session.id(), at };
        let from = data.acquired_records.iter().map(|acquired| acquired.first_offset).min().unwrap_or_default();
        let bytes = data.records.map(|records| records.into_contiguous()).unwrap_or_default();
        let partition = TopicPartition { topic, partition: at.partition };
        let mut records = Vec::new();
        for record in records_of(&partition, bytes, from, Vec::new())?.0 {
            let is_in =
                |acquired: &&AcquiredRecords| (acquired.first_offset..=acquired.last_offset).contains(&record.offset);
            if let Some(acquired) = data.acquired_records.iter().find(is_in) {
                records.push(ShareRecord { deliveries: acquired.delivery_count, holder, record });
            }
        }
        // Acknowledge offsets without a record as gaps. They result from compaction and transaction markers.
        let found: BTreeSet<i64> = records.iter().map(|record| record.record.offset).collect();
        for offset in data.acquired_records.iter().flat_map(|acquired| acquired.first_offset..=acquired.last_offset) {
            if !found.contains(&offset) {
                session.skip(at, offset);
            }
        }
        Ok(records)
    }
}

fn rejection(code: i16, message: Option<&str>, at: TopicIdPartition) -> Option<ClientError> {
    check(code, message, || format!("partition {at}")).err()
}
