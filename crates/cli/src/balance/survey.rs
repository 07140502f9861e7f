use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use futures::future::join_all;
use raftsman_balancer::{
    Broker, BrokerAvailability, Cluster, MAX_BYTES, Partition, Plan, Space, Traffic, add_replicas, plan,
};
use raftsman_cli_support::failure::Failure;
use raftsman_cli_support::output::{complain, count};
use raftsman_cli_support::visibility::all_topics;
use raftsman_client::{
    Client, ClientError, ConfigResource, Disk, Metadata, Reassignment, RegisteredBroker, ResourceKind,
};
use raftsman_kafka_tools::reassign_partitions::plan::Plan as Assignment;
use raftsman_metadata::BalancerSettings;
use raftsman_settings::{node, topic};
use raftsman_types::{BrokerId, ErrorCode, PreferredRacks, Rates, TRAFFIC_PERIODS, TopicPartition};

use super::BalanceArguments;

/// A cluster at one moment, as far as balancing needs it.
#[derive(Debug, Clone, Default)]
pub struct ClusterSnapshot {
    pub cluster: Cluster,
    /// The names of the cluster's partitions, in the same order.
    pub partitions: Vec<TopicPartition>,
    /// The reassignments that are already in progress. Their replicas are counted on the destination brokers.
    pub moving: Vec<Reassignment>,
    /// The reassignments to a broker that is to be drained. They count as cancelled.
    pub obsolete: BTreeSet<TopicPartition>,
    /// The positions of the partitions that have no leader. Nobody can copy them.
    pub leaderless: BTreeSet<usize>,
    /// How full each broker's disks are, where that is known.
    pub disks: BTreeMap<BrokerId, Space>,
    /// The current traffic of each broker that has reported it.
    pub traffic: BTreeMap<BrokerId, Rates>,
    /// The brokers that are demoted or in maintenance.
    pub avoiding: BTreeSet<BrokerId>,
    /// How full disks may get, in percent.
    pub max_disk_usage: u64,
    /// `--min-replication-factor`, and the positions of the selected partitions with fewer replicas.
    pub below_factor: Option<(usize, Vec<usize>)>,
}

impl ClusterSnapshot {
    /// Asks the brokers.
    ///
    /// # Errors
    /// The cluster does not respond, or a broker that is to leave is unknown.
    pub async fn take(client: &Client, arguments: &BalanceArguments) -> Result<ClusterSnapshot, Failure> {
        let metadata = match arguments.only_topics.is_empty() {
            true => all_topics(client).await?,
            false => client.describe_topics(None).await?,
        };
        let registered = client.registered_brokers().await?;
        let moving = client.list_reassignments().await?;
        // Refresh the metadata, so that the client knows the addresses of all brokers.
        client.refresh(client.metadata().version, &[]).await?;
        let live: Vec<i32> = metadata.brokers.keys().copied().collect();
        let asked = join_all(live.iter().map(|id| client.disks(*id))).await;
        let mut disks = BTreeMap::new();
        for (id, response) in live.iter().zip(asked) {
            match response {
                Ok(found) => drop(disks.insert(*id, found)),
                Err(error) => complain!(
                    "WARN cannot describe the log directories of broker {id}, so it receives no replicas: {error}"
                ),
            }
        }
        let max_disk_usage = match arguments.max_disk_usage {
            Some(percent) => percent,
            None => max_disk_usage(client).await?,
        };
        let mut found = survey(&metadata, &registered, moving, &disks, (max_disk_usage, &arguments.drain))?;
        if let Some(factor) = arguments.min_replication_factor.map(usize::from) {
            found.below_factor = Some((factor, found.partitions_below(factor, &arguments.only_topics)?));
        }
        found.avoiding = registered.iter().filter(|it| it.avoids_leading).map(|it| BrokerId(it.node_id)).collect();
        // A drain or a higher replication factor may need every broker.
        if arguments.drain.is_empty() && found.below_factor.is_none() {
            let is_present = |it: &&mut Broker| it.availability == BrokerAvailability::Present;
            let avoiding =
                found.cluster.brokers.iter_mut().filter(is_present).filter(|it| found.avoiding.contains(&it.id));
            avoiding.for_each(|broker| broker.availability = BrokerAvailability::Impaired);
        }
        found.add_traffic(client, &live).await;
        found.add_preferred_racks(client).await?;
        Ok(found)
    }

    async fn add_preferred_racks(&mut self, client: &Client) -> Result<(), Failure> {
        if self.cluster.brokers.iter().all(|broker| broker.rack.is_none()) {
            return Ok(());
        }
        let topics = self.partitions.iter().zip(&self.cluster.partitions);
        let numbers = BTreeMap::from_iter(topics.map(|(at, partition)| (&*at.topic, partition.topic)));
        let names = Vec::from_iter(numbers.keys().copied());
        let values = client.topic_config(&names, topic::LEADER_PREFERRED_RACKS.name()).await?;
        // Kafka, which reports no traffic, has no such setting either.
        if values.len() < names.len() && !self.traffic.is_empty() {
            complain!("WARN the plan may ignore leader.preferred.racks, which needs DescribeConfigs on all topics");
        }
        let preferred = numbers.iter().filter_map(|(name, number)| Some((*number, values.get(*name)?)));
        self.cluster.preferred_racks =
            preferred.map(|(number, value)| (number, PreferredRacks::parse(value))).collect();
        Ok(())
    }

    async fn add_traffic(&mut self, client: &Client, brokers: &[i32]) {
        let traffic = client.traffic(brokers, None, TRAFFIC_PERIODS).await;
        self.traffic =
            traffic.brokers.iter().map(|(id, partitions)| (BrokerId(*id), partitions.values().sum())).collect();
        let mut sums = traffic.partitions();
        let rates = self.partitions.iter().enumerate().filter_map(|(index, at)| Some((index, sums.remove(at)?)));
        // The plan counts traffic for the preferred leaders, which is wrong while others stand in for them.
        let leaders = BTreeSet::from_iter(self.cluster.partitions.iter().filter_map(|it| it.replicas.first()));
        let all_lead = leaders.iter().all(|id| brokers.contains(&id.0) && !self.avoiding.contains(id));
        let periods = if all_lead { traffic.periods(brokers) } else { 0 };
        self.cluster.traffic = Traffic { rates: rates.collect(), periods, follows_current: true };
    }

    fn partitions_below(&self, factor: usize, topics: &[String]) -> Result<Vec<usize>, Failure> {
        if factor > self.cluster.brokers.len() {
            let brokers = count(self.cluster.brokers.len(), "broker");
            return Err(Failure::Message(format!("--min-replication-factor {factor}: the cluster has only {brokers}")));
        }
        let topics: BTreeSet<&str> = topics.iter().map(|topic| topic.trim()).collect();
        if let Some(unknown) = topics.iter().find(|topic| self.partitions.iter().all(|at| *at.topic != ***topic)) {
            return Err(Failure::Message(format!("--only-topics: there is no topic {unknown:?}")));
        }
        let selected =
            (0..self.partitions.len()).filter(|at| topics.is_empty() || topics.contains(&*self.partitions[*at].topic));
        Ok(selected.filter(|at| self.cluster.partitions[*at].replicas.len() < factor).collect())
    }

    /// Plans the necessary moves, and leaves out those of partitions without a leader.
    pub fn plan(&self) -> Plan {
        let mut planned = match &self.below_factor {
            Some((factor, partitions)) => add_replicas(&self.cluster, partitions, *factor),
            None => plan(&self.cluster),
        };
        let all = planned.moves.len();
        planned.moves.retain(|moved| !self.leaderless.contains(&moved.partition));
        if planned.moves.len() < all {
            complain!(
                "WARN {} left out: nothing can be copied without a leader",
                count(all - planned.moves.len(), "move")
            );
        }
        planned
    }

    /// The new replicas of a plan's partitions.
    pub fn reassignment(&self, plan: &Plan) -> Assignment {
        let ids = |replicas: &[BrokerId]| replicas.iter().map(|id| id.0).collect();
        plan.moves.iter().map(|moved| (self.partitions[moved.partition].clone(), ids(&moved.replicas))).collect()
    }

    /// The size of one replica.
    pub fn bytes(&self, at: &TopicPartition) -> u64 {
        self.partitions.binary_search(at).map_or(0, |at| self.cluster.partitions[at].bytes)
    }
}

/// The disk usage limit, in percent, that the cluster's built-in balancer applies.
async fn max_disk_usage(client: &Client) -> Result<u64, Failure> {
    let cluster = ConfigResource { kind: ResourceKind::Broker, name: String::new() };
    let entries = match client.describe_configs(&cluster).await {
        Ok(entries) => entries,
        Err(ClientError::Server { code: ErrorCode::ClusterAuthorizationFailed, .. }) => {
            complain!(
                "WARN not authorized to read the cluster's settings: set the disk usage limit with --max-disk-usage"
            );
            Vec::new()
        }
        Err(error) => return Err(error.into()),
    };
    let setting = node::BALANCER_MAX_DISK_USAGE_PERCENT;
    let entry = entries.iter().find(|entry| entry.name == setting.name());
    Ok(BalancerSettings::max_disk_usage(entry.and_then(|entry| setting.parse(entry.value.as_deref()?))))
}

fn survey(
    metadata: &Metadata,
    registered: &[RegisteredBroker],
    moving: Vec<Reassignment>,
    disks: &BTreeMap<i32, Vec<Disk>>,
    (max_disk_usage, leaving): (u64, &[i32]),
) -> Result<ClusterSnapshot, Failure> {
    let mut sizes: BTreeMap<&TopicPartition, u64> = BTreeMap::new();
    for (at, bytes) in disks.values().flatten().flat_map(|disk| &disk.replicas) {
        let size = sizes.entry(at).or_default();
        *size = (*size).max(*bytes).min(MAX_BYTES);
    }
    let (obsolete, moving): (Vec<_>, Vec<_>) =
        moving.into_iter().partition(|moved| moved.adding.iter().any(|id| leaving.contains(id)));
    let without = |moved: &Reassignment, ids: &[i32]| {
        (moved.at.clone(), Vec::from_iter(moved.replicas.iter().copied().filter(|id| !ids.contains(id))))
    };
    let mut targets = BTreeMap::from_iter(moving.iter().map(|moved| without(moved, &moved.removing)));
    targets.extend(obsolete.iter().map(|moved| without(moved, &moved.adding)));
    let mut found = ClusterSnapshot {
        obsolete: obsolete.into_iter().map(|moved| moved.at).collect(),
        disks: disks.iter().filter_map(|(id, of)| Some((BrokerId(*id), space(of)?))).collect(),
        max_disk_usage,
        ..ClusterSnapshot::default()
    };
    let topics = metadata.topics.iter().filter(|(_, topic)| topic.error == ErrorCode::None);
    for (number, (name, topic)) in topics.enumerate() {
        for partition in &topic.partitions {
            let at = TopicPartition { topic: name.clone(), partition: partition.index };
            let replicas = targets.get(&at).unwrap_or(&partition.replicas).iter().copied().map(BrokerId).collect();
            let bytes = sizes.get(&at).copied().unwrap_or(0);
            let is_pinned = targets.contains_key(&at) && !found.obsolete.contains(&at);
            if partition.leader.is_none() {
                found.leaderless.insert(found.partitions.len());
            }
            found.cluster.partitions.push(Partition { topic: number, replicas, bytes, is_pinned });
            found.partitions.push(at);
        }
    }
    found.moving = moving;
    add_brokers(found, metadata, registered, disks, leaving)
}

fn add_brokers(
    mut found: ClusterSnapshot,
    metadata: &Metadata,
    registered: &[RegisteredBroker],
    disks: &BTreeMap<i32, Vec<Disk>>,
    leaving: &[i32],
) -> Result<ClusterSnapshot, Failure> {
    let held = found.cluster.partitions.iter().flat_map(|partition| &partition.replicas);
    let registered_ids = registered.iter().map(|broker| broker.node_id);
    let ids: BTreeSet<i32> =
        held.map(|id| id.0).chain(registered_ids).chain(metadata.brokers.keys().copied()).collect();
    if let Some(unknown) = leaving.iter().find(|id| !ids.contains(id)) {
        let known = ids.iter().map(ToString::to_string).collect::<Vec<_>>().join(", ");
        return Err(Failure::Message(format!("--drain: there is no broker {unknown}; there are {known}")));
    }
    for id in ids {
        let registration = registered.iter().find(|broker| broker.node_id == id);
        let known = metadata.brokers.get(&id);
        let rack = known.and_then(|b| b.rack.clone()).or_else(|| registration.and_then(|b| b.rack.clone()));
        let is_away = known.is_none() || registration.is_some_and(|broker| broker.is_fenced);
        let held = disks.get(&id);
        let availability = match held {
            _ if leaving.contains(&id) => BrokerAvailability::Leaving,
            _ if is_away => BrokerAvailability::Away,
            Some(disks) if disks.iter().any(|disk| !disk.is_cordoned) => BrokerAvailability::Present,
            Some(disks) if !disks.is_empty() => BrokerAvailability::Cordoned,
            _ => BrokerAvailability::Impaired,
        };
        let (rack, capacity) = (rack.map(Arc::from), held.and_then(|disks| capacity(disks, found.max_disk_usage)));
        found.cluster.brokers.push(Broker { id: BrokerId(id), rack, availability, capacity });
    }
    if !found.cluster.brokers.iter().any(|broker| broker.availability == BrokerAvailability::Present) {
        return Err(Failure::Message(
            "No broker could take a replica: all are draining, offline or cordoned.".to_owned(),
        ));
    }
    Ok(found)
}

/// How full these disks are, if the server tells.
fn space(disks: &[Disk]) -> Option<Space> {
    let told: Option<Vec<(u64, u64)>> =
        disks.iter().map(|disk| Some((disk.total_bytes?, disk.usable_bytes?))).collect();
    Space::of(told?)
}

fn capacity(disks: &[Disk], max_usage: u64) -> Option<u64> {
    let held = disks.iter().flat_map(|disk| &disk.replicas).map(|(_, bytes)| (*bytes).min(MAX_BYTES)).sum();
    Some(space(disks)?.capacity(held, max_usage))
}

#[cfg(test)]
mod tests {
    use raftsman_client::{BrokerAddress, PartitionMetadata, TopicMetadata};
    use raftsman_types::TopicId;

    use super::*;

    fn at(partition: i32) -> TopicPartition {
        TopicPartition { topic: "t".into(), partition }
    }

    fn disk(held: &[(i32, u64)], usable: u64) -> Disk {
        let replicas = held.iter().map(|(partition, bytes)| (at(*partition), *bytes)).collect();
        Disk { replicas, total_bytes: Some(1_000), usable_bytes: Some(usable), is_cordoned: false }
    }

    fn metadata(brokers: &[i32], replicas: &[&[i32]]) -> Metadata {
        let address = |id: &i32| BrokerAddress { node_id: *id, host: "h".to_owned(), port: 9092, rack: None };
        let partition = |(index, replicas): (i32, &&[i32])| PartitionMetadata {
            index,
            error: ErrorCode::None,
            leader: replicas.first().copied(),
            leader_epoch: 0,
            replicas: replicas.to_vec(),
            isr: replicas.to_vec(),
            offline: Vec::new(),
        };
        let partitions = (0..).zip(replicas).map(partition).collect();
        let topic = TopicMetadata { error: ErrorCode::None, id: TopicId::default(), is_internal: false, partitions };
        Metadata {
            brokers: brokers.iter().map(|id| (*id, address(id))).collect(),
            topics: [("t".into(), topic)].into(),
            ..Metadata::default()
        }
    }

    #[test]
    fn brokers_are_what_the_cluster_says_of_them() {
        let metadata = metadata(&[1, 2, 3], &[&[1, 2], &[3, 9], &[1, 2]]);
        let fenced =
            RegisteredBroker { node_id: 4, rack: Some("a".to_owned()), is_fenced: true, avoids_leading: false };
        let cordoned = Disk { is_cordoned: true, ..disk(&[], 900) };
        let disks =
            [(1, vec![disk(&[(0, 50)], 900), disk(&[(2, 30)], 900)]), (2, vec![cordoned]), (3, vec![disk(&[], 0)])];
        let moved = Reassignment { at: at(2), replicas: vec![4, 1, 2], adding: vec![4], removing: vec![2] };
        let found = survey(&metadata, &[fenced], vec![moved], &disks.into(), (95, &[3])).unwrap();
        let standings: Vec<(i32, BrokerAvailability)> =
            found.cluster.brokers.iter().map(|b| (b.id.0, b.availability)).collect();
        let expected = [
            (1, BrokerAvailability::Present),
            (2, BrokerAvailability::Cordoned),
            (3, BrokerAvailability::Leaving),
            (4, BrokerAvailability::Away),
            (9, BrokerAvailability::Away),
        ];
        assert_eq!(standings, expected);
        assert_eq!(found.cluster.brokers[0].capacity, Some(80 + 900 - 50), "one volume with two directories");
        assert_eq!(found.bytes(&at(0)), 50);
        assert_eq!(found.moving.len(), 1);
        let moved = &found.cluster.partitions[2];
        assert_eq!((moved.is_pinned, &*moved.replicas), (true, &[BrokerId(4), BrokerId(1)][..]));
        assert_eq!(plan(&found.cluster).moves.len(), 1, "broker 3 gives partition 1 away");
    }

    #[test]
    fn a_move_to_a_drained_broker_counts_as_cancelled_and_a_silent_broker_is_not_cordoned() {
        let moved = Reassignment { at: at(0), replicas: vec![3, 1], adding: vec![3], removing: vec![1] };
        let disks = [(1, vec![disk(&[], 900)])].into();
        let found = survey(&metadata(&[1, 2, 3], &[&[3, 1]]), &[], vec![moved], &disks, (95, &[3])).unwrap();
        assert_eq!((found.moving.len(), &found.obsolete), (0, &[at(0)].into()));
        assert_eq!(found.cluster.partitions[0].replicas, [BrokerId(1)]);
        assert_eq!(found.cluster.brokers[1].availability, BrokerAvailability::Impaired);
    }

    #[test]
    fn a_partition_without_a_leader_is_not_moved() {
        let mut metadata = metadata(&[1], &[&[2], &[2, 3]]);
        let mut topic = metadata.topics["t"].clone();
        (topic.partitions[0].leader, topic.partitions[1].leader) = (None, Some(3));
        metadata.topics.insert("t".into(), topic);
        let found = survey(&metadata, &[], Vec::new(), &[(1, vec![disk(&[], 900)])].into(), (95, &[2])).unwrap();
        assert_eq!(plan(&found.cluster).moves.len(), 2);
        assert_eq!(found.plan().moves.iter().map(|moved| moved.partition).collect::<Vec<_>>(), [1]);
    }

    #[test]
    fn what_cannot_be_is_rejected() {
        let metadata = metadata(&[1], &[&[1]]);
        let disks: BTreeMap<i32, Vec<Disk>> = [(1, vec![disk(&[], 900)])].into();
        let rejected =
            |leaving: &[i32]| survey(&metadata, &[], Vec::new(), &disks, (95, leaving)).unwrap_err().to_string();
        assert!(rejected(&[7]).contains("no broker 7; there are 1"), "{}", rejected(&[7]));
        assert!(rejected(&[1]).contains("No broker could take"), "{}", rejected(&[1]));
    }
}
