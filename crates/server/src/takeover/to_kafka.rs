//! `raftsman takeover --back`: rolls a stopped node back to Kafka, together with all others.

use std::sync::Arc;
use std::time::Duration;

use raftsman_config::ServerConfig;
use raftsman_controller::{Controller, LastState};
use raftsman_env::runtime::current_thread;
use raftsman_env::time::system_time;
use raftsman_log::dir::Handover;
use raftsman_rpc::takeover::KafkaSnapshot;
use raftsman_settings::node as setting;
use raftsman_takeover::agreement::{Barrier, Direction, Report, Stage};
use raftsman_takeover::kraft::{KafkaMetadata, Position, SegmentEnd, Voter, level};
use raftsman_takeover::{ExportOptions, export};
use raftsman_types::WallTime;

use super::barrier_client::{BarrierClient, Instruction};
use super::barrier_service::BarrierService;
use super::directories::{NodeDirectories, Owner};
use super::{TakeoverError, kafka_log, node, share_states};
use crate::bind::bind;
use crate::node_security::NodeSecurity;

/// How long a node keeps reporting its completed rollback to the controllers if no controller confirms the report.
const CONFIRMATION_TIMEOUT: Duration = Duration::from_secs(30);

/// Blocks until the directories belong to Kafka, and returns the oldest Kafka release that can start on them. With
/// `may_upgrade`, that may be a later release than the cluster came from.
///
/// # Errors
/// This node or another one has an obstacle.
pub fn give_back(config: &ServerConfig, may_upgrade: bool) -> Result<Option<&'static str>, TakeoverError> {
    let unlocked = NodeDirectories::read(config);
    unlocked.cluster_id(unlocked.owner()?)?;
    let mut directories = NodeDirectories::lock(config)?;
    let (owner, directory) = (directories.owner()?, directories.metadata_directory());
    let cluster_id = directories.cluster_id(owner)?;
    let security = NodeSecurity::load(config).map_err(TakeoverError::of)?;
    // Kafka's files are used only to find the voters, unless no controller has Raftsman metadata.
    let kafka = kafka_log::read(&directory, SegmentEnd::MayBeTorn).unwrap_or_default();
    let mut stage = match owner {
        Owner::Kafka => Stage::Done,
        Owner::Leaving => Stage::Claimed,
        Owner::Raftsman | Owner::Arriving => Stage::Ready,
    };
    let last = if stage == Stage::Done { None } else { last_state(config, &security, &directories, &cluster_id)? };
    let mut report =
        Report { stage, position: kafka.position, ..node::report(config, &cluster_id, Direction::ToKafka)? };
    if owner == Owner::Raftsman && config.roles.broker {
        report.deletion_suspension = raftsman_broker::stored_suspension(&config.log_dirs, &cluster_id);
        report.applied_metadata = raftsman_broker::applied_metadata(&config.log_dirs, &cluster_id);
        report.share_positions = share_states::positions(&config.log_dirs)?;
    }
    let mut further = node::other_voters(config, &kafka);
    if let Some(LastState { term, index, voters, .. }) = &last {
        (report.has_raftsman_log, report.position) =
            (true, Position { epoch: *term as i64, end_offset: *index as i64 });
        further =
            voters.iter().filter(|it| it.node_id != report.node_id).map(|it| (it.host.clone(), it.port)).collect();
    }
    let controller = match &config.listeners.controller {
        Some(listener) => Some((
            barrier_service(config, &report, last, (&kafka, owner), may_upgrade)?,
            bind(&config.listeners, listener).map_err(TakeoverError::of)?,
        )),
        None => None,
    };
    let own_service = controller.as_ref().map(|(barrier_service, _)| barrier_service.clone());
    let is_needed = || {
        own_service
            .as_ref()
            .is_some_and(|barrier_service| barrier_service.barrier().reports().any(|it| it.stage < Stage::Done))
    };
    let mut barrier_client = BarrierClient::begin(config, &security, report, further, controller)?;
    loop {
        let mut stored = None;
        stage = match barrier_client.next((stage == Stage::Done).then_some(CONFIRMATION_TIMEOUT))? {
            Some(Instruction::Claim) => claim(&mut directories, &cluster_id)?,
            Some(Instruction::Store(KafkaSnapshot { file_name, content })) => {
                let no_snapshot = || TakeoverError(format!("a controller sent {file_name:?}, which is not a snapshot"));
                let position = *stored.insert(Position::of_snapshot(&file_name).ok_or_else(no_snapshot)?);
                leave(&mut directories, &cluster_id, Some((position, &content)))?
            }
            Some(Instruction::Finish) if stage != Stage::Done => leave(&mut directories, &cluster_id, None)?,
            None if is_needed() => continue,
            Some(Instruction::Finish | Instruction::Join(..)) | None => break,
        };
        barrier_client.change_report(|report| {
            report.stage = stage;
            // Keep a position in Raftsman's log, so that the same voter continues to decide.
            report.position = stored.filter(|_| !report.has_raftsman_log).unwrap_or(report.position);
        });
    }
    barrier_client.linger();
    directories.return_to_owners()?;
    let returned = kafka_log::read(&directory, SegmentEnd::MayBeTorn).ok().filter(|kafka| kafka.metadata_version() > 0);
    Ok(returned.map(|kafka| level::release(kafka.metadata_version())))
}

/// Returns `None` if this node has no Raftsman metadata.
fn last_state(
    config: &ServerConfig,
    security: &NodeSecurity,
    directories: &NodeDirectories,
    cluster_id: &str,
) -> Result<Option<LastState>, TakeoverError> {
    if !config.roles.controller || !directories.has_raftsman_log() {
        return Ok(None);
    }
    let store =
        Controller::open(&node::controller(config, security, directories, cluster_id)?).map_err(TakeoverError::of)?;
    let runtime = current_thread().build().map_err(TakeoverError::of)?;
    let last = runtime.block_on(store.last_state()).map_err(TakeoverError::at(&directories.metadata_directory()))?;
    Ok(last.filter(|last| last.image.cluster_id.is_some()))
}

/// If no voter has Raftsman metadata, a takeover was interrupted before it formed the cluster, and Kafka's own
/// files are still the newest.
fn barrier_service(
    config: &ServerConfig,
    report: &Report,
    last: Option<LastState>,
    (kafka, owner): (&KafkaMetadata, Owner),
    may_upgrade: bool,
) -> Result<Arc<BarrierService>, TakeoverError> {
    let Some(LastState { image, voters, .. }) = last else {
        let (image, _) = node::import(config, report, kafka);
        let is_lost = owner == Owner::Raftsman;
        let obstacle =
            is_lost.then(|| "no voter has the cluster's metadata: restore a controller's metadata log".to_owned());
        let barrier = Barrier::new(report.clone(), node::voters(config, kafka), &image, None, obstacle);
        return Ok(BarrierService::new(barrier, image, None));
    };
    let has_static_voters = config.settings.is_given(setting::CONTROLLER_QUORUM_VOTERS);
    // Kafka's container image keeps its voters in a file that Raftsman never sees.
    let is_dynamic = image.origin.map_or(!has_static_voters, |origin| {
        let has_switched = !has_static_voters && config.settings.is_given(setting::CONTROLLER_QUORUM_BOOTSTRAP_SERVERS);
        origin.kraft_version > 0 || (has_switched && origin.metadata_version >= level::DYNAMIC_QUORUM)
    });
    let in_log = voters.iter().filter(|_| is_dynamic).map(|voter| Voter {
        node_id: voter.node_id,
        directory_id: voter.directory_id,
        endpoints: vec![(config.listeners.of_controllers.clone(), voter.host.clone(), voter.port)],
    });
    let now = WallTime::from(system_time());
    let exported = export(&image, ExportOptions { voters: &in_log.collect::<Vec<_>>(), may_upgrade, now });
    let exported =
        exported.map_err(|error| TakeoverError(format!("the metadata does not fit Kafka's records: {error}")))?;
    exported.findings.losses.iter().for_each(|loss| tracing::warn!("takeover: {loss}"));
    let voters = voters.iter().map(|voter| voter.node_id).collect();
    Ok(BarrierService::new(
        Barrier::new(report.clone(), voters, &image, None, exported.findings.rejection()),
        image,
        Some(exported),
    ))
}

/// Prepares the logs for Kafka before marking the directories, because Raftsman cannot be started afterwards to do so.
fn claim(directories: &mut NodeDirectories, cluster_id: &str) -> Result<Stage, TakeoverError> {
    directories.locked_log_dirs().try_for_each(|directory| directory.prepare_for_kafka()).map_err(TakeoverError::of)?;
    directories.mark(cluster_id, Handover::ToKafka)?;
    tracing::info!("takeover: all nodes have agreed; Raftsman does not start here before this command has ended");
    Ok(Stage::Claimed)
}

/// Each step can be repeated after a crash, and the mark is removed last.
fn leave(
    directories: &mut NodeDirectories,
    cluster_id: &str,
    snapshot: Option<(Position, &[u8])>,
) -> Result<Stage, TakeoverError> {
    let directory = directories.metadata_directory();
    // A crash may have occurred between marking two directories.
    directories.mark(cluster_id, Handover::ToKafka)?;
    if let Some((position, content)) = snapshot {
        kafka_log::replace(&directory, position, content).map_err(TakeoverError::at(&directory))?;
    }
    kafka_log::discard_raftsman_log(&directory).map_err(TakeoverError::at(&directory))?;
    let is_old = |kafka: KafkaMetadata| (1..level::DIRECTORIES).contains(&kafka.metadata_version());
    directories.unmark(cluster_id, !kafka_log::read(&directory, SegmentEnd::MayBeTorn).is_ok_and(is_old))?;
    tracing::info!("takeover: the directories are Kafka's");
    Ok(Stage::Done)
}
