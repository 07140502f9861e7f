//! A leader changes the pointers to its partitions' records in the bucket. These checks are all the
//! fencing that the bucket has: an object counts only once a pointer names it.

use std::cmp::Ordering;
use std::sync::Arc;

use raftsman_metadata::{MetadataImage, MetadataRecord, RemoteLogRequest, features};
use raftsman_types::{BrokerId, ErrorCode};

use crate::decide::context::{BrokerReference, Decision, Draft, RequestError, Situation, check_sender};

#[derive(Debug, Clone, PartialEq)]
pub struct AlterRemoteLogs {
    /// The leader.
    pub sender: BrokerReference,
    pub requests: Vec<RemoteLogRequest>,
}

pub(in crate::decide) fn alter(
    situation: &Situation<'_>,
    request: &AlterRemoteLogs,
) -> Result<Decision<Vec<ErrorCode>>, RequestError> {
    check_sender(situation.image, request.sender)?;
    let mut draft = Draft::new(situation.image);
    let results = request.requests.iter().map(|wanted| match alter_one(draft.image(), request.sender.broker, wanted) {
        Ok(record) => {
            record.into_iter().for_each(|record| draft.push(record));
            draft.may_split();
            ErrorCode::None
        }
        Err(error) => error,
    });
    let results = results.collect();
    Ok(draft.finish(results))
}

fn alter_one(
    image: &MetadataImage,
    sender: BrokerId,
    wanted: &RemoteLogRequest,
) -> Result<Option<MetadataRecord>, ErrorCode> {
    if !features::has_remote_logs(image) {
        return Err(ErrorCode::UnsupportedVersion);
    }
    let topic = image.topic(wanted.at.topic_id).ok_or(ErrorCode::UnknownTopicId)?;
    let state = topic.partition(wanted.at.partition).ok_or(ErrorCode::UnknownTopicOrPartition)?;
    match wanted.leader_epoch.cmp(&state.leader_epoch) {
        Ordering::Less => return Err(ErrorCode::FencedLeaderEpoch),
        // The leader knows a newer image, from a newer controller.
        Ordering::Greater => return Err(ErrorCode::NotController),
        Ordering::Equal if state.leader != Some(sender) => return Err(ErrorCode::NotLeaderOrFollower),
        Ordering::Equal => {}
    }
    let before = image.remote_logs.get(&wanted.at).map(|log| &**log);
    let after = wanted.change.applied_to(before).ok_or(ErrorCode::InvalidUpdateVersion)?;
    if after.as_ref().is_some_and(|log| !log.is_valid()) {
        return Err(ErrorCode::InvalidRequest);
    }
    Ok((after.as_ref() != before).then(|| MetadataRecord::SetRemoteLog { at: wanted.at, log: after.map(Arc::new) }))
}
