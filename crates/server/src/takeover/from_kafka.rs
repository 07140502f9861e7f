//! Migrates a node from Kafka during startup, before any log is opened.

use std::collections::BTreeMap;
use std::time::Duration;

use raftsman_config::ServerConfig;
use raftsman_controller::{Controller, QuorumNode, StoppedController};
use raftsman_log::dir::Handover;
use raftsman_metadata::{KafkaOrigin, MetadataImage};
use raftsman_net::listener::ListeningSocket;
use raftsman_rpc::takeover::Running;
use raftsman_settings::node as setting;
use raftsman_takeover::agreement::{Barrier, Direction, FirstMember, Report, Stage};
use raftsman_takeover::kraft::{KafkaMetadata, SegmentEnd, level};
use raftsman_takeover::{Findings, export_position, no_authorizer};
use raftsman_types::{BrokerEpoch, BrokerId};

use super::barrier_client::{BarrierClient, Instruction};
use super::barrier_service::BarrierService;
use super::directories::{NodeDirectories, Owner};
use super::{TakeoverError, check, kafka_log, listeners, node};
use crate::node_security::NodeSecurity;

/// How long a node that cannot participate searches for a cluster that has formed without it.
const SEARCH_TIMEOUT: Duration = Duration::from_secs(2);

/// The locked directories of a node that still belongs to Kafka, or that has been claimed from Kafka but has not joined
/// a cluster yet.
pub(crate) struct FromKafka {
    directories: NodeDirectories,
    cluster_id: String,
    stage: Stage,
    /// A controller's store, once the directories are claimed.
    store: Option<StoppedController>,
}

impl FromKafka {
    /// Returns `None` if the directories belong to Raftsman.
    ///
    /// # Errors
    /// The directories neither belong to Raftsman nor can be taken over.
    pub fn find(config: &ServerConfig) -> Result<Option<FromKafka>, TakeoverError> {
        if NodeDirectories::read(config).owner()? == Owner::Raftsman {
            if config.settings.is_given(setting::TAKEOVER_WITHOUT) {
                tracing::warn!(
                    "takeover.without is no longer needed: remove it, or takeover --back leaves those nodes out"
                );
            }
            return Ok(None);
        }
        let directories = NodeDirectories::lock(config)?;
        let owner = directories.owner()?;
        let Some(stage) = FromKafka::stage(&directories, owner)? else { return Ok(None) };
        Ok(Some(FromKafka { cluster_id: directories.cluster_id(owner)?, directories, stage, store: None }))
    }

    /// Whether [`FromKafka::find`] would find a takeover. Returns the same errors as that function, but locks nothing.
    pub fn is_pending(config: &ServerConfig) -> Result<bool, TakeoverError> {
        let directories = NodeDirectories::read(config);
        Ok(FromKafka::stage(&directories, directories.owner()?)?.is_some())
    }

    fn stage(directories: &NodeDirectories, owner: Owner) -> Result<Option<Stage>, TakeoverError> {
        let stage = match owner {
            Owner::Raftsman => return Ok(None),
            Owner::Leaving => {
                return Err(TakeoverError::of(
                    "a rollback to Kafka is in progress on this node: finish it with raftsman takeover --back on all \
                     nodes; afterwards either Kafka or Raftsman starts",
                ));
            }
            Owner::Kafka if directories.has_raftsman_log() => {
                return Err(TakeoverError(format!(
                    "{} has the metadata of both Kafka and Raftsman: if Kafka ran last, move its directories store \
                     and snapshots away; otherwise its files",
                    directories.metadata_directory().display()
                )));
            }
            Owner::Kafka => Stage::Ready,
            Owner::Arriving => Stage::Claimed,
        };
        Ok(Some(stage))
    }

    /// Blocks, without a timeout, until the cluster belongs to Raftsman and this node can start normally. `socket`
    /// is the controller listener.
    ///
    /// # Errors
    /// This node or another one has an obstacle.
    pub fn complete(mut self, config: &mut ServerConfig, socket: Option<ListeningSocket>) -> Result<(), TakeoverError> {
        let security = node::security(config)?;
        let is_clean = self.stage == Stage::Ready && self.directories.was_stopped_cleanly();
        let end = if is_clean { SegmentEnd::Whole } else { SegmentEnd::MayBeTorn };
        let kafka = match kafka_log::read(&self.directories.metadata_directory(), end) {
            Ok(kafka) => kafka,
            Err(unreadable) => {
                let why = format!("{unreadable}. Let Kafka run and stop once more, or restore the file");
                return self.join_late(config, &security, &KafkaMetadata::default(), &why);
            }
        };
        add_kafka_voters(config, &kafka);
        let mut report = node::report(config, &self.cluster_id, Direction::FromKafka)?;
        if self.stage == Stage::Claimed {
            (report.stage, report.member) = (Stage::Claimed, self.claim(config, &security, &kafka)?);
            if self.is_member()? {
                return Ok(());
            }
        }
        if let Some(obstacle) = node::findings(config, &kafka).rejection() {
            return Err(TakeoverError(format!("{obstacle}. See raftsman takeover --check")));
        }
        report.position = kafka.position;
        let replicas = node::replicas(&self.directories)?;
        if let Some(missing) = node::missing_directories(config, &self.directories, &replicas, &kafka) {
            return self.join_late(config, &security, &kafka, &missing);
        }
        let imported = node::import(config, &report, &kafka);
        // A node that has marked its directories has already passed the check, and must continue.
        if self.stage == Stage::Ready {
            let findings = check::dry_run(config, &security, &self.directories, &imported.0, &replicas)?;
            if let Some(obstacle) = findings.rejection() {
                return Err(TakeoverError(format!("{obstacle}. See raftsman takeover --check")));
            }
            findings.losses.iter().for_each(|loss| tracing::warn!("takeover: {loss}"));
            // The password may have been changed in a cluster that was taken over without this node.
            if let Some(obstacle) = listeners::revived_password(config, &security, &imported.0) {
                return self.join_late(config, &security, &kafka, &obstacle);
            }
        }
        report.newer_replicas = node::newer_replicas(&replicas, &kafka);
        tracing::info!(
            "takeover: the directories are those of Kafka {} or later, cluster {}; its metadata ends at {} here",
            level::release(kafka.metadata_version()),
            self.cluster_id,
            kafka.position
        );
        self.run_barrier(config, &security, &kafka, imported, report, socket)
    }

    fn run_barrier(
        mut self,
        config: &ServerConfig,
        security: &NodeSecurity,
        kafka: &KafkaMetadata,
        (image, findings): (MetadataImage, Findings),
        report: Report,
        socket: Option<ListeningSocket>,
    ) -> Result<(), TakeoverError> {
        let barrier = Barrier::new(
            report.clone(),
            node::voters(config, kafka),
            &image,
            Some(kafka.clone()),
            findings.rejection(),
        );
        let barrier_service = BarrierService::new(barrier, image.clone(), None);
        let controller = socket.map(|socket| (barrier_service.clone(), socket));
        let mut barrier_client =
            BarrierClient::begin(config, security, report, node::other_voters(config, kafka), controller)?;
        loop {
            match barrier_client.next(None)? {
                Some(Instruction::Claim) => {
                    let member = self.claim(config, security, kafka)?;
                    barrier_client.change_report(|report| (report.stage, report.member) = (Stage::Claimed, member));
                }
                Some(Instruction::Join(address, running)) => {
                    return self.join(config, security, kafka, &address, &running);
                }
                Some(Instruction::Finish) => {
                    let voters = initial_voters(&barrier_service.barrier())?;
                    let store = self
                        .store
                        .as_mut()
                        .ok_or_else(|| TakeoverError::of("a broker was told to form the cluster"))?;
                    barrier_client
                        .runtime()
                        .block_on(store.form(&image, voters))
                        .map_err(TakeoverError::at(&self.directories.metadata_directory()))?;
                    findings.losses.iter().for_each(|loss| tracing::warn!("takeover: {loss}"));
                    let partitions: usize = image.topics.values().map(|topic| topic.partitions.len()).sum();
                    tracing::info!(topics = image.topics.len(), partitions, "takeover: Kafka's metadata is converted");
                    return Ok(());
                }
                Some(Instruction::Store(_)) | None => {}
            }
        }
    }

    /// Marks the directories, which is the point of no return for this node. For a controller, returns its identity
    /// as a quorum member.
    fn claim(
        &mut self,
        config: &ServerConfig,
        security: &NodeSecurity,
        kafka: &KafkaMetadata,
    ) -> Result<Option<FirstMember>, TakeoverError> {
        self.directories.mark(&self.cluster_id, Handover::FromKafka)?;
        self.directories.remove_metadata_positions()?;
        if std::mem::replace(&mut self.stage, Stage::Claimed) == Stage::Ready {
            tracing::info!(
                "takeover: all nodes have agreed; Kafka does not start here before raftsman takeover --back"
            );
        }
        if let Some(broker) = kafka.brokers.get(&BrokerId(config.node_id)) {
            self.directories.complete_clean_shutdown(BrokerEpoch(broker.broker_epoch))?;
        }
        if !config.roles.controller {
            return Ok(None);
        }
        let controller = node::controller(config, security, &self.directories, &self.cluster_id)?;
        let store = match self.store.take() {
            Some(store) => store,
            None => Controller::open(&controller).map_err(TakeoverError::of)?,
        };
        let ((host, port), raft_id) = (controller.own_address(), self.store.insert(store).raft_id());
        Ok(Some(FirstMember { raft_id, directory_id: controller.directory_id, host, port }))
    }

    fn is_member(&self) -> Result<bool, TakeoverError> {
        let is_member = self.store.as_ref().map_or(Ok(false), StoppedController::is_member);
        is_member.map_err(TakeoverError::at(&self.directories.metadata_directory()))
    }

    /// Joins a running controller's cluster, after checking that its metadata was taken over from this Kafka.
    fn join(
        mut self,
        config: &ServerConfig,
        security: &NodeSecurity,
        kafka: &KafkaMetadata,
        address: &str,
        running: &Running,
    ) -> Result<(), TakeoverError> {
        let origin = running.origin.as_ref().map(KafkaOrigin::try_from).transpose().map_err(TakeoverError::of)?;
        if running.cluster_id != self.cluster_id || origin.is_none() {
            return Err(TakeoverError(format!(
                "the controller at {address} runs cluster {}, which was not taken over from this Kafka (cluster {}): \
                 stop it, and start it on Kafka's directories",
                running.cluster_id, self.cluster_id
            )));
        }
        if kafka.position.epoch >= export_position(&MetadataImage { origin, ..MetadataImage::default() }).epoch {
            return Err(TakeoverError(format!(
                "the controller at {address} has the metadata from before this cluster was rolled back to Kafka: \
                 stop it, and run raftsman takeover --back on all nodes"
            )));
        }
        if running.has_acls && config.authorizer.is_none() {
            return Err(TakeoverError(no_authorizer(BrokerId(config.node_id))));
        }
        tracing::info!("takeover: the controller at {address} has Kafka's metadata");
        self.claim(config, security, kafka)?;
        if config.roles.controller { Ok(()) } else { self.directories.mark_joined() }
    }

    /// A node that cannot participate may still join a cluster that has formed without it. Its report has no node
    /// ID, so that the barrier never counts it.
    fn join_late(
        mut self,
        config: &ServerConfig,
        security: &NodeSecurity,
        kafka: &KafkaMetadata,
        why: &str,
    ) -> Result<(), TakeoverError> {
        if self.stage == Stage::Claimed {
            self.claim(config, security, kafka)?;
            if self.is_member()? {
                return Ok(());
            }
        }
        let report =
            Report { position: kafka.position, ..Report::new(BrokerId::NONE, &self.cluster_id, Direction::FromKafka) };
        let mut barrier_client =
            BarrierClient::begin(config, security, report, node::other_voters(config, kafka), None)?;
        match barrier_client.next(Some(SEARCH_TIMEOUT)) {
            Ok(Some(Instruction::Join(address, running))) => self.join(config, security, kafka, &address, &running),
            _ => Err(TakeoverError(format!(
                "{why}. If other controllers are a majority, they can go ahead with takeover.without={}, and this node joins \
                 them afterwards",
                config.node_id
            ))),
        }
    }
}

/// Adds the voters from Kafka's log to the bootstrap servers. With a dynamic quorum, the configuration may name
/// only some controllers, or only this one, but a controller without a log has to find the one that formed the
/// cluster.
fn add_kafka_voters(config: &mut ServerConfig, kafka: &KafkaMetadata) {
    let others = node::other_voters(config, kafka);
    if !config.settings.is_given(setting::CONTROLLER_QUORUM_VOTERS) && !others.is_empty() {
        config.bootstrap_servers = config.controller_endpoints();
        config.voters.clear();
        let new: Vec<_> = others.into_iter().filter(|other| !config.bootstrap_servers.contains(other)).collect();
        config.bootstrap_servers.extend(new);
    }
}

fn initial_voters(barrier: &Barrier) -> Result<BTreeMap<u64, QuorumNode>, TakeoverError> {
    let voters = barrier.voter_reports().map(|Report { node_id, member, .. }| {
        let no_controller =
            || TakeoverError(format!("node {node_id} is a voter, but process.roles has no controller there"));
        let FirstMember { raft_id, directory_id, host, port } = member.clone().ok_or_else(no_controller)?;
        Ok((raft_id, QuorumNode { node_id: *node_id, directory_id, host, port }))
    });
    voters.collect()
}
