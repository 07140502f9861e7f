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
    let after = wanted.change.applied_to(before, image.version).ok_or(ErrorCode::InvalidUpdateVersion)?;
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
    use raftsman_metadata::{MetadataEntry, PartitionImage, RemoteLogChange};
    use raftsman_types::{DirectoryId, LeaderEpoch, TopicId, TopicIdPartition};

    use super::*;

    const LEADER: BrokerId = BrokerId(1);

    fn at() -> TopicIdPartition {
        TopicIdPartition { topic_id: TopicId::default(), partition: 0 }
    }

    fn set_tiering(value: &str) -> MetadataRecord {
        MetadataRecord::SetConfig {
            resource: ConfigResource::topic("t"),
            key: REMOTE_STORAGE_ENABLE.name().into(),
            value: Some(value.into()),
        }
    }

    fn image_with_tiered_topic() -> MetadataImage {
        let topic_id = at().topic_id;
        let (replicas, directories) = (vec![LEADER], vec![DirectoryId::ZERO]);
        let state =
            PartitionImage { isr: replicas.clone(), replicas, directories, leader: Some(LEADER), ..Default::default() };
        let records = [
            MetadataRecord::SetFeatureLevel { name: features::RAFTSMAN_METADATA_VERSION.into(), level: 2 },
            MetadataRecord::CreateTopic { name: "t".into(), topic_id },
            MetadataRecord::CreatePartition { topic_id, partition: 0, state: state.into() },
            set_tiering("true"),
        ];
        MetadataImage::from_snapshot(1, records)
    }

    fn tiered(manifest: Option<&str>) -> Option<RemoteLog> {
        Some(RemoteLog { usage: RemoteLogUse::Tiered, manifest: manifest.map(Arc::from), ..RemoteLog::default() })
    }

    /// Applies the decision on a `Replace` request to `image`, and returns the remote log's new version.
    fn replace(image: &mut MetadataImage, based_on: u64, log: Option<RemoteLog>) -> Result<u64, ErrorCode> {
        let change = RemoteLogChange::Replace { based_on, log };
        let request = RemoteLogRequest { at: at(), leader_epoch: LeaderEpoch::default(), change };
        let records = alter_one(image, LEADER, &request)?.into_iter().collect();
        image.replay(&MetadataEntry { base_version: image.version, records });
        Ok(image.remote_logs.get(&at()).map_or(0, |log| log.version))
    }

    #[test]
    fn a_tiered_log_is_given_up_only_when_its_topic_is_no_longer_tiered() {
        let mut image = image_with_tiered_topic();
        let version = replace(&mut image, 0, tiered(None)).unwrap();
        assert_eq!(replace(&mut image, version, None), Err(ErrorCode::InvalidRequest));
        image.replay_record(&set_tiering("false"));
        assert_eq!(replace(&mut image, version, None), Ok(0));
    }

    #[test]
    fn a_delayed_request_for_a_removed_remote_log_does_not_change_the_next_one() {
        let mut image = image_with_tiered_topic();
        let first = replace(&mut image, 0, tiered(None)).unwrap();
        let last = replace(&mut image, first, tiered(Some("deleted"))).unwrap();
        image.replay_record(&set_tiering("false"));
        assert_eq!(replace(&mut image, last, None), Ok(0));
        image.replay_record(&set_tiering("true"));

        assert!(replace(&mut image, 0, tiered(None)).unwrap() > last);
        assert_eq!(replace(&mut image, first, tiered(Some("deleted"))), Err(ErrorCode::InvalidUpdateVersion));
    }
}
