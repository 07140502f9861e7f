//! Sends partition leaders' proposals to the controller: ISR changes, and changes to their logs in tiered storage.

use std::time::Duration;

use raftsman_metadata::RemoteLogRequest;
use raftsman_rpc::{ConvertError, controller as pb};
use raftsman_types::{BrokerId, DirectoryId, ErrorCode, TopicIdPartition};

use super::{ControllerClient, ControllerError};
use raftsman_replica_manager::{BoxFuture, ControllerLink, IsrChange, IsrChangeFailure, IsrChangeResult};

/// The timeout of AlterPartition and AlterRemoteLogs requests, including the search for the active controller.
const TIMEOUT: Duration = Duration::from_secs(4);
// A leader counts on a proposed ISR for as long as its request can still be applied.
const _: () = assert!(TIMEOUT.as_millis() < raftsman_replica_manager::ISR_REQUEST_LIFETIME.as_millis());

impl ControllerLink for ControllerClient {
    fn alter_partition(
        &self,
        changes: Vec<IsrChange>,
    ) -> BoxFuture<'_, Result<Vec<IsrChangeResult>, IsrChangeFailure>> {
        Box::pin(async move {
            let request = request(self.sender(), &changes);
            let reply = self.send_alter_partition(request, TIMEOUT).await.map_err(failure)?;
            results(reply)
        })
    }

    fn alter_remote_logs(
        &self,
        requests: Vec<RemoteLogRequest>,
    ) -> BoxFuture<'_, Result<Vec<ErrorCode>, IsrChangeFailure>> {
        Box::pin(async move {
            let changes = requests.iter().map(Into::into).collect();
            let request = pb::AlterRemoteLogsRequest { sender: Some(self.sender()), changes };
            let reply = self.send_alter_remote_logs(request, TIMEOUT).await.map_err(failure)?;
            super::client::check(reply.error_code).map_err(failure)?;
            if reply.results.len() != requests.len() {
                return Err(IsrChangeFailure::Unknown("its response does not match the request".to_owned()));
            }
            Ok(reply.results.into_iter().map(error_code).collect())
        })
    }

    fn report_unreachable(&self, broker: BrokerId) {
        self.report_peer(broker);
    }

    fn directory_resumed(&self, directory: DirectoryId) {
        self.broker_status().directory_resumed(directory);
    }

    fn directory_offline(&self, directory: DirectoryId) {
        self.broker_status().directory_offline(directory);
    }

    fn report_replica_directory(&self, at: TopicIdPartition, actual: DirectoryId, recorded: DirectoryId) {
        self.unreported_directories().note(at, actual, recorded);
    }
}

fn failure(error: ControllerError) -> IsrChangeFailure {
    match error {
        ControllerError::Definite(why) => IsrChangeFailure::NotTaken(why),
        ControllerError::Rejected(code) => IsrChangeFailure::NotTaken(code.to_string()),
        ControllerError::Unknown(why) => IsrChangeFailure::Unknown(why),
    }
}

fn error_code(code: i32) -> ErrorCode {
    i16::try_from(code).map_or(ErrorCode::UnknownServerError, ErrorCode::from_code)
}

fn request(sender: pb::Sender, changes: &[IsrChange]) -> pb::AlterPartitionRequest {
    let member = |(id, epoch): &(BrokerId, raftsman_types::BrokerEpoch)| pb::IsrMember {
        broker_id: id.0,
        broker_epoch: epoch.0,
    };
    let partitions = changes.iter().map(|change| pb::PartitionIsr {
        at: Some(change.at.into()),
        leader_epoch: change.leader_epoch.0,
        partition_epoch: change.partition_epoch.0,
        new_isr: change.new_isr.iter().map(member).collect(),
        recovered: change.recovered,
        log_epoch: change.log_epoch.map(|epoch| epoch.0),
        intact_replica: change.intact_replica.map(|id| id.0),
        is_flush_report: change.is_flush_report,
    });
    pb::AlterPartitionRequest { sender: Some(sender), partitions: partitions.collect() }
}

fn results(reply: pb::AlterPartitionReply) -> Result<Vec<IsrChangeResult>, IsrChangeFailure> {
    if let Err(error) = super::client::check(reply.error_code) {
        return Err(IsrChangeFailure::NotTaken(error.to_string()));
    }
    // The controller has processed the request. If the response is malformed, the outcome is unknown until the ISR
    // change appears in the metadata.
    let unreadable = |error: ConvertError| IsrChangeFailure::Unknown(format!("its response is malformed: {error}"));
    reply.results.into_iter().map(result).collect::<Result<_, _>>().map_err(unreadable)
}

fn result(result: pb::PartitionIsrResult) -> Result<IsrChangeResult, ConvertError> {
    let at = result.at.as_ref().ok_or(ConvertError::Missing("results.at"))?;
    Ok(IsrChangeResult { at: TopicIdPartition::try_from(at)?, error: error_code(result.error_code) })
}
