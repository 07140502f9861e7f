//! Replication throttles (KIP-73) that keep replicas out of the ISR, or that a reassignment has left behind.

use raftsman_conditions::Condition;
use raftsman_conditions::table::{REPLICA_THROTTLED, THROTTLE_FORGOTTEN};
use raftsman_metadata::{ConfigResource, ConfigResourceType, MetadataImage, ThrottledSide};
use raftsman_settings::ThrottledReplicas;
use raftsman_types::{BrokerId, TopicIdPartition};

use super::{name_of, of_partitions};

const SIDES: [ThrottledSide; 2] = [ThrottledSide::Leader, ThrottledSide::Follower];
const WHILE_REASSIGNING: &str =
    "Raise the rate well above the produce rate. Keep the throttle until the running reassignments have ended";

/// Describes the throttles that make `leader` delay sending the records of `partitions` to `follower`. Replicas that a
/// reassignment is adding are left out, because they are meant to be throttled.
pub(super) fn holding_back(
    image: &MetadataImage,
    leader: BrokerId,
    follower: BrokerId,
    partitions: &[TopicIdPartition],
) -> Vec<Condition> {
    let is_out = |at: &&TopicIdPartition| {
        image.partition(**at).is_some_and(|state| {
            let is_expected = state.has_replica(follower) && !state.adding_replicas.contains(&follower);
            state.leader == Some(leader) && is_expected && !state.isr.contains(&follower)
        })
    };
    let describe = |(side, broker): (ThrottledSide, BrokerId)| {
        let rate = image.broker_setting(broker, side.rate()).filter(|rate| *rate < i64::MAX)?;
        let mut names = Vec::from_iter(partitions.iter().filter(is_out).filter_map(|at| name_of(image, *at)));
        // The lists can be long, so each is parsed once.
        let throttled = |of_topic: &[raftsman_types::TopicPartition]| {
            let list = image.topic_setting(&of_topic[0].topic, side.replicas());
            let is_listed = |partition| list.as_ref().is_some_and(|list| list.contains(partition, broker));
            Vec::from_iter(of_topic.iter().filter(|name| is_listed(name.partition)).cloned())
        };
        names = names.chunk_by(|a, b| a.topic == b.topic).flat_map(throttled).collect();
        let condition = of_partitions(&REPLICA_THROTTLED, &names, |names| {
            format!("{}={rate} on node {broker} keeps node {follower} out of the ISR of {names}.", side.rate())
        })?;
        Some(match is_reassigning(image) {
            true => condition.with_remedy(WHILE_REASSIGNING),
            false => condition.with_command(&removal(image, side, broker)),
        })
    };
    let sides = SIDES.into_iter().zip([leader, follower]).filter(|_| image.is_active(follower));
    sides.filter_map(describe).map(|condition| condition.on_node(follower.0)).collect()
}

/// Finds a throttle of the form that reassignment tools set: a rate for one broker, or a list of single replicas.
/// A cluster-wide rate for all replicas of a topic is a deliberate limit.
pub(crate) fn forgotten(image: &MetadataImage, me: BrokerId) -> Option<Condition> {
    let is_left = |side: &ThrottledSide| {
        let mut lists = image.configs_of(ConfigResourceType::Topic).filter_map(|(_, it)| side.replicas().set_in(&**it));
        image.broker_setting(me, side.rate()).is_some_and(|rate| rate < i64::MAX)
            && lists.any(|list| match list {
                ThrottledReplicas::All => has_own_rate(image, *side, me),
                ThrottledReplicas::Listed(listed) => listed.iter().any(|(_, broker)| *broker == me),
            })
    };
    let side = SIDES.into_iter().find(is_left).filter(|_| !is_reassigning(image))?;
    let message =
        format!("{} still throttles replicas on node {me}, although no reassignment is running.", side.rate());
    Some(Condition::new(&THROTTLE_FORGOTTEN, message).with_command(&removal(image, side, me)))
}

fn is_reassigning(image: &MetadataImage) -> bool {
    image.topics.values().flat_map(|topic| topic.partitions.values()).any(|state| state.is_moving())
}

fn has_own_rate(image: &MetadataImage, side: ThrottledSide, broker: BrokerId) -> bool {
    image.config(&ConfigResource::broker(broker), side.rate().name()).is_some()
}

/// Returns the command that removes the throttle rate of `side` that applies to `broker`. If the other side's rate is
/// set on the same config resource, the command removes that rate too.
fn removal(image: &MetadataImage, side: ThrottledSide, broker: BrokerId) -> String {
    let (resource, entity) = match has_own_rate(image, side, broker) {
        true => (ConfigResource::broker(broker), format!("--entity-name {broker}")),
        false => (ConfigResource::cluster(), "--entity-default".to_owned()),
    };
    let keys = SIDES.into_iter().map(|side| side.rate().name()).filter(|key| image.config(&resource, key).is_some());
    let keys = Vec::from_iter(keys).join(",");
    format!("To remove it: raftsman kafka-configs --alter --entity-type brokers {entity} --delete-config {keys}")
}
