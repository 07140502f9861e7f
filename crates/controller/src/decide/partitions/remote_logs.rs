//! Handles a leader's request to update the metadata that points to its partitions' remote logs. A stale leader can
//! still upload to object storage, but an object becomes visible only once the metadata refers to it. The checks in
//! this module are therefore what fences stale leaders.

use std::cmp::Ordering;
use std::sync::Arc;

use raftsman_metadata::{
    ConfigResource, MetadataImage, MetadataRecord, RemoteLog, RemoteLogRequest, RemoteLogUse, features,
};
use raftsman_settings::topic::REMOTE_STORAGE_ENABLE;
use raftsman_types::{BrokerId, ErrorCode};

use crate::decide::context::{BrokerReference, Decision, DecisionContext, Draft, RequestError, check_sender};

#[derive(Debug, Clone, PartialEq)]
pub struct AlterRemoteLogs {
    /// The broker that leads the partitions.
    pub sender: BrokerReference,
    pub requests: Vec<RemoteLogRequest>,
}

pub(in crate::decide) fn alter(
    context: &DecisionContext<'_>,
    request: &AlterRemoteLogs,
) -> Result<Decision<Vec<ErrorCode>>, RequestError> {
    check_sender(context.image, request.sender)?;
    let mut draft = Draft::new(context.image);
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
        // The sender knows a higher leader epoch than this controller, so a newer controller must exist.
        Ordering::Greater => return Err(ErrorCode::NotController),
        Ordering::Equal if state.leader != Some(sender) => return Err(ErrorCode::NotLeaderOrFollower),
        Ordering::Equal => {}
    }
    let before = image.remote_logs.get(&wanted.at).map(|log| &**log);
    let after = wanted.change.applied_to(before).ok_or(ErrorCode::InvalidUpdateVersion)?;
    if after.as_ref().is_some_and(|log| !log.is_valid()) {
        return Err(ErrorCode::InvalidRequest);
    }
    // Reject a change that discards the tiered log while `remote.storage.enable` is still true. Tiered records may
    // exist only in object storage, so a faulty broker could otherwise lose them.
    let is_tiered = |log: Option<&RemoteLog>| log.is_some_and(|log| log.usage == RemoteLogUse::Tiered);
    let settings = image.configs.get(&ConfigResource::topic(topic.name.clone()));
    let stays_tiered = settings.and_then(|settings| REMOTE_STORAGE_ENABLE.set_in(&**settings)) == Some(true);
    if stays_tiered && is_tiered(before) && !is_tiered(after.as_ref()) {
        return Err(ErrorCode::InvalidRequest);
    }
    Ok((after.as_ref() != before).then(|| MetadataRecord::SetRemoteLog { at: wanted.at, log: after.map(Arc::new) }))
}

#[cfg(test)]
mod tests {
    use raftsman_metadata::{PartitionImage, RemoteLogChange};
    use raftsman_types::{DirectoryId, LeaderEpoch, TopicId, TopicIdPartition};

    use super::*;

    #[test]
    fn a_tiered_log_is_given_up_only_when_its_topic_is_no_longer_tiered() {
        let (leader, topic_id) = (BrokerId(1), TopicId::default());
        let at = TopicIdPartition { topic_id, partition: 0 };
        let (replicas, directories) = (vec![leader], vec![DirectoryId::ZERO]);
        let state =
            PartitionImage { isr: replicas.clone(), replicas, directories, leader: Some(leader), ..Default::default() };
        let log = RemoteLog { version: 1, usage: RemoteLogUse::Tiered, ..RemoteLog::default() };
        let set = |value: &str| MetadataRecord::SetConfig {
            resource: ConfigResource::topic("t"),
            key: REMOTE_STORAGE_ENABLE.name().into(),
            value: Some(value.into()),
        };
        let records = [
            MetadataRecord::SetFeatureLevel { name: features::RAFTSMAN_METADATA_VERSION.into(), level: 2 },
            MetadataRecord::CreateTopic { name: "t".into(), topic_id },
            MetadataRecord::CreatePartition { topic_id, partition: 0, state: state.into() },
            MetadataRecord::SetRemoteLog { at, log: Some(log.into()) },
            set("true"),
        ];
        let mut image = MetadataImage::from_snapshot(1, records);
        let change = RemoteLogChange::Replace { based_on: 1, log: None };
        let request = RemoteLogRequest { at, leader_epoch: LeaderEpoch::default(), change };
        assert_eq!(alter_one(&image, leader, &request), Err(ErrorCode::InvalidRequest));
        image.replay_record(&set("false"));
        assert_eq!(alter_one(&image, leader, &request), Ok(Some(MetadataRecord::SetRemoteLog { at, log: None })));
    }
}
