//! Keeps a coordinator with lagging metadata from reporting that a group has no offset.
//!
//! A consumer can learn of an added partition or an undeleted topic from another broker, before its coordinator does.
//! Without an offset, it would apply `auto.offset.reset` and skip records.

use std::time::Duration;

use raftsman_coordinator::groups::{Request, State};
use raftsman_env::time::timeout;
use raftsman_metadata::MetadataImage;
use raftsman_protocol::messages::offset_fetch::{OffsetFetchRequestGroup, OffsetFetchRequestTopics};

use super::CoordinatorService;
use crate::cluster::{ControllerClient, MetadataCache};

/// The longest wait for the controller's response, and then for its metadata.
const CONTROLLER_WAIT: Duration = Duration::from_secs(2);

impl CoordinatorService {
    /// Catches up with the controller's metadata if an OffsetFetch names unknown partitions for which newer metadata
    /// could give the group an offset. Returns false if that is needed and has failed.
    pub(crate) async fn await_partitions(
        &self,
        request: &Request,
        metadata: &MetadataCache,
        controller: &ControllerClient,
    ) -> bool {
        let (Request::OffsetFetch(asked) | Request::StableOffsetFetch(asked)) = request else { return true };
        // Normally the cache is the last to get an image, but it does not wait for a stuck disk write.
        let image = std::cmp::min_by_key(metadata.load(), self.runtime.image(), |image| image.version);
        let unknown = Vec::from_iter(asked.topics.iter().flatten().filter(|topic| !is_known(&image, topic)));
        if unknown.is_empty() {
            return true;
        }
        self.wait_until_loaded(request).await;
        let Ok(driver) = self.runtime.driver_of(&asked.group_id) else { return true };
        if !driver.inspect(|state| state.is_none_or(|state| may_get_offsets(state, asked, &unknown))) {
            return true;
        }
        let Ok(Ok(quorum)) = timeout(CONTROLLER_WAIT, controller.describe_quorum()).await else { return false };
        metadata.wait_for_version(quorum.metadata_version, CONTROLLER_WAIT).await
            && self.runtime.image().version >= quorum.metadata_version
    }
}

fn is_known(image: &MetadataImage, asked: &OffsetFetchRequestTopics) -> bool {
    let topic = image.topic_by_name(&asked.name);
    topic.is_some_and(|topic| asked.partition_indexes.iter().all(|index| topic.partition(*index).is_some()))
}

fn may_get_offsets(state: &State, asked: &OffsetFetchRequestGroup, unknown: &[&OffsetFetchRequestTopics]) -> bool {
    let group = state.group(&asked.group_id);
    group.is_some_and(|group| unknown.iter().any(|topic| group.offsets.contains_key(&topic.name)))
        || state.hidden_offsets().of(&asked.group_id).next().is_some()
}
