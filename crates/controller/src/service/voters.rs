//! Handles the AddRaftVoter and RemoveRaftVoter requests (KIP-853) that brokers and controllers forward.

use std::time::Duration;

use bytes::Bytes;
use raftsman_metadata::{Operation, Resource};
use raftsman_protocol::messages::add_raft_voter::{AddRaftVoterRequest, AddRaftVoterResponse};
use raftsman_protocol::messages::remove_raft_voter::{RemoveRaftVoterRequest, RemoveRaftVoterResponse};
use raftsman_protocol::{ApiKey, DecodeError, EncodeError, Message, Reader, Writer};
use raftsman_rpc::caller_from_pb;
use raftsman_rpc::controller::{ForwardReply, ForwardRequest};
use raftsman_types::{BrokerId, Caller, DirectoryId, ErrorCode};
use tonic::Status;

use super::{audit_log, reply};
use crate::actor::Audit;
use crate::decide::RequestError;
use crate::raft::Quorum;

/// The part of a request's timeout that is reserved for sending the reply.
const REPLY_MARGIN: Duration = Duration::from_millis(500);

enum Change {
    Add(AddRaftVoterRequest),
    Remove(RemoveRaftVoterRequest),
}

/// Handles AddRaftVoter and RemoveRaftVoter. Returns `None` for any other request.
pub(super) async fn change(
    quorum: &Quorum,
    request: &ForwardRequest,
    limit: Duration,
) -> Result<Option<ForwardReply>, Status> {
    let malformed = |error: DecodeError| Status::invalid_argument(error.to_string());
    let Some((change, version)) = decode(request).map_err(malformed)? else { return Ok(None) };
    let caller = caller_from_pb(request).map_err(|error| reply::malformed(&error))?;
    let done = carry_out(quorum, &caller, &change, limit).await;
    if let Err(error) = &done {
        tracing::info!(client = %caller.host(), "the voters are not changed: {}", error.message);
    }
    if done.is_ok() && caller.is_audited() {
        let change = match &change {
            Change::Add(add) => format!("added voter {}", add.voter_id),
            Change::Remove(remove) => format!("removed voter {}", remove.voter_id),
        };
        audit_log::write(&Audit { caller, changes: vec![change], is_certain: true });
    }
    let body = encode(&change, version, done).map_err(|error| {
        tracing::error!(%error, "a response does not fit into the version of its request");
        Status::internal("the response cannot be written")
    })?;
    Ok(Some(ForwardReply { body, ..Default::default() }))
}

fn decode(request: &ForwardRequest) -> Result<Option<(Change, i16)>, DecodeError> {
    let (Ok(key), Ok(version)) = (i16::try_from(request.api_key), i16::try_from(request.api_version)) else {
        return Ok(None);
    };
    let mut body = Reader::new(request.body.clone());
    let change = match ApiKey::from_code(key) {
        Some(ApiKey::AddRaftVoter) if AddRaftVoterRequest::VERSIONS.contains(&version) => {
            Change::Add(AddRaftVoterRequest::decode(&mut body, version)?)
        }
        Some(ApiKey::RemoveRaftVoter) if RemoveRaftVoterRequest::VERSIONS.contains(&version) => {
            Change::Remove(RemoveRaftVoterRequest::decode(&mut body, version)?)
        }
        _ => return Ok(None),
    };
    Ok(Some((change, version)))
}

async fn carry_out(quorum: &Quorum, caller: &Caller, change: &Change, limit: Duration) -> Result<(), RequestError> {
    let image = quorum.node.feed().image();
    if !quorum.authorizer.is_authorized(&image, caller, Operation::Alter, Resource::Cluster) {
        let message = "Cluster authorization failed.".to_owned();
        return Err(RequestError { code: ErrorCode::ClusterAuthorizationFailed, message });
    }
    let cluster_id = match change {
        Change::Add(add) => &add.cluster_id,
        Change::Remove(remove) => &remove.cluster_id,
    };
    let ours = image.cluster_id.unwrap_or_default();
    if let Some(theirs) = cluster_id.as_deref().filter(|theirs| !theirs.is_empty() && **theirs != *ours) {
        let message = format!("The request is for cluster {theirs}, this is cluster {ours}.");
        return Err(RequestError { code: ErrorCode::InconsistentClusterId, message });
    }
    match change {
        Change::Add(add) => {
            let limit = limit.saturating_sub(REPLY_MARGIN);
            quorum.members.add_voter(BrokerId(add.voter_id), DirectoryId(add.voter_directory_id), limit).await
        }
        Change::Remove(remove) => {
            quorum.members.remove_voter(BrokerId(remove.voter_id), DirectoryId(remove.voter_directory_id)).await
        }
    }
}

fn encode(change: &Change, version: i16, done: Result<(), RequestError>) -> Result<Bytes, EncodeError> {
    let (code, message) = match done {
        Ok(()) => (ErrorCode::None, None),
        Err(error) => (error.code, Some(error.message.into())),
    };
    let mut writer = Writer::new();
    match change {
        Change::Add(_) => {
            AddRaftVoterResponse { error_code: code.code(), error_message: message, ..Default::default() }
                .encode(&mut writer, version)?
        }
        Change::Remove(_) => {
            RemoveRaftVoterResponse { error_code: code.code(), error_message: message, ..Default::default() }
                .encode(&mut writer, version)?
        }
    }
    Ok(writer.into_bytes())
}
