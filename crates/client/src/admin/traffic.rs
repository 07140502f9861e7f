//! The traffic of partitions (a Raftsman extension).

use std::collections::BTreeMap;

use raftsman_env::task::JoinSet;
use raftsman_protocol::Str;
use raftsman_protocol::messages::describe_log_dirs::{DescribableLogDirTopic, DescribeLogDirsRequest};
use raftsman_types::{Rates, TopicPartition};

use super::at;
use super::disks::DESCRIBE_LOG_DIRS_VERSION;
use crate::connection::check;
use crate::{Client, ClientError, Lane};

/// What clients write and read.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ClusterTraffic {
    /// The partitions that are not idle, on each broker that has reported them.
    pub brokers: BTreeMap<i32, BTreeMap<TopicPartition, Rates>>,
    /// The number of past periods that each of them has observed since its last restart.
    observed: BTreeMap<i32, usize>,
}

impl ClusterTraffic {
    /// The number of past periods that all of these brokers have observed. With 0, their current rates are incomplete too.
    pub fn periods(&self, brokers: &[i32]) -> usize {
        brokers.iter().map(|id| self.observed.get(id).copied().unwrap_or(0)).min().unwrap_or(0)
    }

    /// The sums over the brokers. Leaders change, and consumers may read from followers.
    pub fn partitions(&self) -> BTreeMap<&TopicPartition, Rates> {
        let mut sums = BTreeMap::<_, Rates>::new();
        self.brokers.values().flatten().for_each(|(at, rates)| sums.entry(at).or_default().add(rates));
        sums
    }
}

impl Client {
    /// Asks `brokers` for the traffic of one topic or of all, with at most `periods` past periods. Leaves out a broker
    /// that does not respond, rejects the request, or measures nothing, like Kafka's.
    pub async fn traffic(&self, brokers: &[i32], topic: Option<&str>, periods: usize) -> ClusterTraffic {
        let named = |topic| DescribableLogDirTopic { topic: Str::copy_from(topic), partitions: Vec::new() };
        let request = DescribeLogDirsRequest {
            topics: Some(Vec::from_iter(topic.map(named))),
            traffic_periods: i32::try_from(periods).unwrap_or(i32::MAX),
        };
        let mut asked = JoinSet::new();
        for id in brokers.iter().copied() {
            let (client, request) = (self.clone(), request.clone());
            asked.spawn(async move { (id, client.traffic_of(id, &request).await) });
        }
        let mut traffic = ClusterTraffic::default();
        while let Some(outcome) = asked.join_next().await {
            match outcome {
                Ok((id, Ok(Some((partitions, periods))))) => {
                    traffic.brokers.insert(id, partitions);
                    traffic.observed.insert(id, periods);
                }
                unknown => tracing::debug!("a broker's traffic is unknown: {unknown:?}"),
            }
        }
        traffic
    }

    async fn traffic_of(
        &self,
        node_id: i32,
        request: &DescribeLogDirsRequest,
    ) -> Result<Option<(BTreeMap<TopicPartition, Rates>, usize)>, ClientError> {
        let connection = self.connection(node_id, Lane::Ordinary).await?;
        let response = connection.request(request, DESCRIBE_LOG_DIRS_VERSION).await?;
        check(response.error_code, None, || format!("traffic of broker {node_id}"))?;
        let partitions = response
            .traffic
            .iter()
            .map(|it| (at(&it.topic, it.partition), Rates::from_wire(it.written, it.read, &it.history)));
        Ok(usize::try_from(response.traffic_periods).ok().map(|periods| (partitions.collect(), periods)))
    }
}
