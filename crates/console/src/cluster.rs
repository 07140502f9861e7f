//! The state of the cluster, from this node's own metadata. It needs no request, so the page gets
//! it with every change.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use axum::extract::State;
use raftsman_changes::topics::is_internal;
use raftsman_env::time::sleep;
use raftsman_http::query::Query;
use raftsman_http::response::{HandlerResult, Json};
use raftsman_metadata::{BrokerState, MetadataImage, PartitionImage, Resource, features};
use raftsman_net::join_host_port;
use raftsman_types::{BrokerId, Principal};
use serde_json::{Value, json};

use crate::Shared;
use crate::feed::now_ms;
use crate::partition_health::PartitionHealth;
use crate::user::ConsoleUser;

/// How long a request waits for a change. The page takes a longer silence for a hung node.
const WAIT_TIMEOUT: Duration = Duration::from_secs(5);
/// Changes within this time are sent together.
const GATHERING: Duration = Duration::from_millis(20);
/// The most topics with a problem that are named.
const NAMED: usize = 20;
/// The most partitions that are drawn one by one.
const DRAWN: usize = 240;

/// Responds immediately without the parameter `seen`, else when something has changed since.
pub(crate) async fn cluster(State(console): State<Shared>, user: ConsoleUser, query: Query) -> HandlerResult {
    if let Some(seen) = query.number("seen")? {
        console.feed.wait_for_news(seen, WAIT_TIMEOUT).await;
        sleep(GATHERING).await;
    }
    // Read before the image, so that a change in between is only sent twice.
    let seen = console.feed.changes();
    let is_in_contact = console.replicas.is_in_contact();
    let mut view = describe(&user.image(), console.node_id, is_in_contact);
    view["seen"] = seen.into();
    view["now"] = now_ms().into();
    view["node"] = console.node_id.0.into();
    view["release"] = raftsman_types::version::NUMBER.into();
    view["commit"] = raftsman_types::version::commit().into();
    view["buildNotice"] = raftsman_types::version::unoptimized_notice().into();
    view["inContact"] = is_in_contact.into();
    view["mayWrite"] = console.may_write.into();
    view["enforcesAcls"] = console.authorizer.is_enforcing().into();
    view["isRestricted"] = console.authorizer.restricts(&console.metadata.load(), &user.caller).into();
    if let Principal::User(name) = &user.caller.principal
        && user.caller.principal != Principal::anonymous()
    {
        view["user"] = (**name).into();
    }
    view["hasLinks"] = (!console.metadata.load().links.is_empty() && user.may_describe(Resource::Cluster)).into();
    view["hasSession"] = user.has_session.into();
    let mut events = console.feed.latest();
    events.retain_mut(|timed| timed.event.restrict(|resource| user.may_describe(resource)));
    view["events"] = json!(events);
    Ok(Json(view))
}

/// What one pass over all partitions counts.
#[derive(Default)]
struct Counts {
    partitions: usize,
    under_replicated: usize,
    /// Fewer replicas are in sync than `min.insync.replicas`, so acks=all is rejected.
    read_only: usize,
    leaderless: usize,
    moving: usize,
    /// For each broker: partitions that it leads, replicas that it has, and those of them that are
    /// not in sync.
    brokers: BTreeMap<BrokerId, (usize, usize, usize)>,
}

impl Counts {
    fn add(&mut self, health: PartitionHealth, partition: &PartitionImage) {
        self.partitions += 1;
        self.under_replicated += usize::from(health.is_under_replicated);
        self.read_only += usize::from(health.is_read_only);
        self.leaderless += usize::from(health.is_leaderless);
        self.moving += usize::from(health.is_moving);
        for id in &partition.replicas {
            let (led, held, behind) = self.brokers.entry(*id).or_default();
            *led += usize::from(partition.leader == Some(*id));
            *held += 1;
            *behind += usize::from(!partition.isr.contains(id) && !partition.adding_replicas.contains(id));
        }
    }
}

/// Without contact to an active controller, the image may be stale, and only this node is known to be up.
fn describe(image: &MetadataImage, this_node: BrokerId, is_in_contact: bool) -> Value {
    let mut counts = Counts::default();
    let mut troubled = Vec::new();
    for topic in image.topics.values() {
        let mut worst = 0;
        for partition in topic.partitions.values() {
            let health = PartitionHealth::of(image, topic, partition);
            counts.add(health, partition);
            worst = worst.max(if health.is_leaderless { 2 } else { u8::from(health.is_read_only) });
        }
        if worst > 0 && troubled.len() < NAMED {
            troubled.push(json!({ "topic": &*topic.name, "isOffline": worst == 2 }));
        }
    }
    let internal = image.topics.values().filter(|topic| is_internal(&topic.name)).count();
    let level = image.features.get(features::METADATA_VERSION).copied();
    json!({
        "clusterId": image.cluster_id.as_deref(),
        "controller": image.controller.filter(|_| is_in_contact).map(|(id, _)| id.0),
        "kafka": level.and_then(features::metadata_version_name),
        "brokers": image.brokers.values().map(|broker| {
            let (led, held, behind) = counts.brokers.get(&broker.id).copied().unwrap_or_default();
            // The address for clients, if brokers have one of their own.
            let for_clients = broker.listeners.iter().find(|listener| listener.name != broker.inter_broker_listener);
            let listener = for_clients.or(broker.inter_broker());
            let version = broker.features.iter().find(|(name, _, _)| &**name == features::METADATA_VERSION);
            let broken_links = image.broken_links().filter(|link| link.to == broker.id);
            json!({
                "id": broker.id.0,
                "state": match broker.state {
                    BrokerState::Fenced => "down",
                    _ if !is_in_contact && broker.id != this_node => "unknown",
                    BrokerState::Unfenced => "up",
                    BrokerState::ControlledShutdown => "stopping",
                },
                "address": listener.map(|listener| join_host_port(&listener.host, listener.port)),
                "rack": broker.rack.as_deref(),
                "kafka": version.and_then(|(_, _, highest)| features::metadata_version_name(*highest)),
                "failedDirectories": broker.offline_directories.len(),
                "demotionReason": image.demotions.get(&broker.id).map(|demotion| demotion.cause.to_string()),
                "isInMaintenance": image.is_in_maintenance(broker.id),
                "unreachableFrom": Vec::from_iter(broken_links.map(|link| link.from.0)),
                "leaders": led,
                "replicas": held,
                "behind": behind,
                "raft": raft(image, broker.id),
            })
        }).collect::<Vec<_>>(),
        "topics": image.topics.len() - internal,
        "partitions": counts.partitions,
        "underReplicated": counts.under_replicated,
        "readOnly": counts.read_only,
        "leaderless": counts.leaderless,
        "moving": counts.moving,
        "troubled": troubled,
    })
}

/// A letter for each partition of the users' topics, in the order of their names: whether the
/// broker leads it (`L`), has a replica that is in sync (`s`), being copied to it (`c`) or behind
/// (`b`), or none (`.`). `None` if there are too many to draw.
fn raft(image: &MetadataImage, broker: BrokerId) -> Option<String> {
    let topics = image.topic_ids.iter().filter(|(name, _)| !is_internal(name));
    let partitions = topics.filter_map(|(_, id)| image.topic(*id)).flat_map(|topic| topic.partitions.values());
    let letter = |partition: &Arc<PartitionImage>| match partition {
        p if p.leader == Some(broker) => 'L',
        p if p.isr.contains(&broker) => 's',
        p if p.adding_replicas.contains(&broker) => 'c',
        p if p.has_replica(broker) => 'b',
        _ => '.',
    };
    let letters: String = partitions.take(DRAWN + 1).map(letter).collect();
    (letters.len() <= DRAWN).then_some(letters)
}

#[cfg(test)]
mod tests {

    use super::super::sample::image;
    use super::*;

    #[test]
    fn a_cluster_is_counted_in_one_pass() {
        let mut image = image(&[("orders", &[[1, 2, 3], [2, 3, 1]]), ("__consumer_offsets", &[[3, 1, 2]])]);
        let mut topic = (**image.topic_by_name("orders").unwrap()).clone();
        let mut partition = (**topic.partition(0).unwrap()).clone();
        (partition.isr, partition.leader) = (Vec::new(), None);
        topic.partitions.insert(0, Arc::new(partition));
        image.topics.insert(topic.id, Arc::new(topic));
        let view = describe(&image, BrokerId(1), true);
        let counts = ["topics", "partitions", "underReplicated", "leaderless", "readOnly", "moving"];
        assert_eq!(counts.map(|name| view[name].as_i64().unwrap()), [1, 3, 1, 1, 0, 0]);
        assert_eq!(view["troubled"], json!([{ "topic": "orders", "isOffline": true }]));
        let second = &view["brokers"][1];
        assert_eq!((second["id"].as_i64(), second["state"].as_str()), (Some(2), Some("up")));
        assert_eq!((second["leaders"].as_i64(), second["behind"].as_i64()), (Some(1), Some(1)));
        assert_eq!(second["raft"], "bL");
    }

    #[test]
    fn stale_metadata_shows_no_other_node_as_up_or_as_the_controller() {
        let mut image = image(&[("orders", &[[1, 2, 3]])]);
        image.controller = Some((BrokerId(3), 1));
        let view = describe(&image, BrokerId(1), false);
        assert_eq!([0, 1, 2].map(|index| &view["brokers"][index]["state"]), ["up", "unknown", "unknown"]);
        assert_eq!(view["controller"], Value::Null);
    }

    #[test]
    fn replicas_that_are_being_added_are_not_missed() {
        let image = image(&[("orders", &[[1, 2, 3]])]);
        let topic = image.topic_by_name("orders").unwrap();
        let mut partition = (**topic.partition(0).unwrap()).clone();
        partition.replicas.push(BrokerId(4));
        partition.adding_replicas.push(BrokerId(4));
        let health = PartitionHealth::of(&image, topic, &partition);
        let mut counts = Counts::default();
        counts.add(health, &partition);
        assert_eq!(counts.brokers[&BrokerId(4)], (0, 1, 0));
        assert!(health.is_moving && !health.is_under_replicated && !health.is_read_only);
    }
}
