//! An operator who changes the cluster while faults occur. Any of these requests may fail.

use std::fmt::Debug;

use raftsman_client::{
    Client, ConfigChange, ConfigResource, ElectionType, MaintenanceAction, MaintenanceTarget, ResourceKind,
};
use raftsman_env::random::random_range;
use raftsman_env::time::sleep;
use raftsman_sim_env::{choose, millis, one_in, uptime};
use raftsman_types::TopicPartition;

use crate::cluster::{Cluster, LOG_DIRECTORY, NodeId, RECOVERY_LIMIT, rack_of};

pub const PREFERRED_RACKS: &str = "leader.preferred.racks";
const BALANCER: &str = "balancer.enable";

const THROTTLES: [&str; 3] = [
    "leader.replication.throttled.rate",
    "follower.replication.throttled.rate",
    "replica.alter.log.dirs.io.max.bytes.per.second",
];

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Operation {
    /// Moves partitions to any three brokers in different racks, and sometimes cancels that.
    Reassign,
    /// Limits the rate of replication, and of moves between log directories.
    Throttle,
    MoveBetweenDirectories,
    ElectPreferredLeaders,
    Maintenance,
    ChangeDurability,
    /// Enables or disables the balancer.
    Balance,
    /// Changes the cluster's `leader.preferred.racks`.
    PreferRacks,
}

#[derive(Clone)]
pub struct Operator {
    admin: Client,
    brokers: Vec<NodeId>,
    /// Whether the cluster has [`Layout::ThreeRacks`](crate::cluster::Layout).
    has_racks: bool,
    partitions: Vec<TopicPartition>,
}

impl Operator {
    pub async fn new(cluster: &Cluster) -> Operator {
        let admin = cluster.admin();
        admin.describe_topics(None).await.unwrap();
        let has_racks = cluster.image().brokers.values().any(|broker| broker.rack.is_some());
        Operator { admin, has_racks, brokers: cluster.brokers(), partitions: cluster.partitions().await }
    }

    /// Performs some of the operations, each a moment after the previous one.
    pub async fn perform_some(self, operations: Vec<Operation>) {
        for _ in 0..random_range(0..=2 * operations.len()) {
            self.perform(choose(&operations)).await;
            sleep(millis(0..choose(&[20, 1000]))).await;
        }
    }

    async fn perform(&self, operation: Operation) {
        let (admin, broker) = (&self.admin, choose(&self.brokers));
        let mut some = self.partitions.clone();
        some.retain(|_| one_in(4));
        let report = |outcome: &dyn Debug| tracing::info!("{operation:?}: {outcome:?}");
        match operation {
            Operation::Reassign => {
                let wanted = Vec::from_iter(some.into_iter().map(|at| (at, (!one_in(5)).then(|| self.any_replicas()))));
                report(&(&wanted, admin.alter_reassignments(&wanted).await));
            }
            Operation::Throttle => {
                let rate = random_range(10_000..100_000).to_string();
                report(&(&rate, self.configure(ResourceKind::Broker, "", &THROTTLES, Some(&rate)).await));
                let keys = ["leader.replication.throttled.replicas", "follower.replication.throttled.replicas"];
                report(&self.configure(ResourceKind::Topic, &choose(&self.partitions).topic, &keys, Some("*")).await);
            }
            Operation::MoveBetweenDirectories => {
                let moves = Vec::from_iter(some.into_iter().map(|at| (at, choose(&[LOG_DIRECTORY, "/second"]).into())));
                report(&(broker, &moves, admin.alter_replica_log_dirs(broker, &moves).await));
            }
            Operation::ElectPreferredLeaders => report(&admin.elect_leaders(ElectionType::Preferred, None).await),
            Operation::Maintenance => {
                let target = match self.has_racks && one_in(2) {
                    true => MaintenanceTarget::Rack(rack_of(broker)),
                    false => MaintenanceTarget::Node(broker),
                };
                report(&(&target, admin.alter_maintenance(&target, MaintenanceAction::Start).await));
            }
            Operation::Balance => {
                let value = choose(&["true", "true", "false"]);
                report(&(value, self.configure(ResourceKind::Broker, "", &[BALANCER], Some(value)).await));
            }
            Operation::PreferRacks => {
                let value = choose(&["0", "1,2", "2+0,1"]);
                report(&(value, self.configure(ResourceKind::Broker, "", &[PREFERRED_RACKS], Some(value)).await));
            }
            Operation::ChangeDurability => {
                let (topic, value) = (choose(&self.partitions).topic, choose(&["flushed", "written"]));
                report(&(
                    &topic,
                    value,
                    self.configure(ResourceKind::Topic, &topic, &["durability"], Some(value)).await,
                ));
            }
        }
    }

    fn any_replicas(&self) -> Vec<NodeId> {
        let mut unused = self.brokers.clone();
        let mut draw = |_| {
            let id = unused.swap_remove(random_range(..unused.len()));
            unused.retain(|other| !self.has_racks || rack_of(*other) != rack_of(id));
            id
        };
        (0..3).map(&mut draw).collect()
    }

    /// Sets the keys to the value, or deletes them.
    pub async fn configure(
        &self,
        kind: ResourceKind,
        name: &str,
        keys: &[&str],
        value: Option<&str>,
    ) -> Result<(), raftsman_client::ClientError> {
        let change = |key: &&str| match value {
            Some(value) => ConfigChange::Set((*key).to_owned(), value.to_owned()),
            None => ConfigChange::Delete((*key).to_owned()),
        };
        let changes = Vec::from_iter(keys.iter().map(change));
        self.admin.alter_configs(&ConfigResource { kind, name: name.to_owned() }, &changes).await
    }

    /// Removes the throttles, disables the balancer, and ends all maintenance.
    pub async fn restore(&self) {
        let attempt = async || {
            for id in &self.brokers {
                self.admin.alter_maintenance(&MaintenanceTarget::Node(*id), MaintenanceAction::Stop).await?;
            }
            self.configure(ResourceKind::Broker, "", &[&THROTTLES[..], &[BALANCER]].concat(), None).await
        };
        let started = uptime();
        while let Err(error) = attempt().await {
            assert!(uptime() - started < RECOVERY_LIMIT, "the operator's requests still fail: {error}");
            sleep(millis(100..300)).await;
        }
    }
}
