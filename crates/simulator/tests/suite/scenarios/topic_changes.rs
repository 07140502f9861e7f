//! No group skips a record when its topic is expanded, recreated or undeleted. Replication has its default settings.

use std::collections::BTreeMap;
use std::time::Duration;

use raftsman_client::{GroupOptions, Membership};
use raftsman_env::time::sleep;
use raftsman_sim_env::{choose, for_each_seed, millis, network, one_in};

use super::coordinators::{SHORT_SESSIONS, SMALL_INTERNAL_TOPICS};
use crate::cluster::{Cluster, Layout, host_of};
use crate::faults::Fault;
use crate::workloads::{ChangingTopic, Topic, TopicChange};

/// Makes the changes in turn, mostly while a coordinator is down or moves.
async fn change_topic(changes: &[TopicChange]) {
    let mut cluster = Cluster::start(Layout::random(), &[&SMALL_INTERNAL_TOPICS[..], &SHORT_SESSIONS].concat()).await;
    let topic = ChangingTopic::start(&mut cluster, millis(1000..3000)).await;
    sleep(millis(4000..6000)).await;
    for change in changes {
        if !one_in(3) {
            let coordinator = cluster.admin().group_coordinator(ChangingTopic::any_group()).await.unwrap();
            cluster.inject(choose(&[Fault::Kill, Fault::Terminate]), coordinator);
        }
        topic.change(&cluster, *change).await;
        cluster.inject_random_faults(&Fault::ALL[..3], choose(&[0, 1])).await;
    }
    topic.finish(&cluster).await;
}

#[test]
#[ignore = "slow"]
fn groups_read_all_of_an_added_partition() {
    for_each_seed(0..1, || change_topic(&[TopicChange::AddPartition; 2]));
}

#[test]
#[ignore = "slow"]
fn groups_read_all_of_a_recreated_topic() {
    for_each_seed(0..3, || change_topic(&[TopicChange::AddPartition, TopicChange::Recreate]));
}

#[test]
#[ignore = "slow"]
fn groups_continue_in_an_undeleted_topic() {
    for_each_seed(0..1, || change_topic(&[TopicChange::Undelete, TopicChange::UndeleteOverAnother]));
}

#[test]
#[ignore = "slow"]
fn groups_survive_any_changes_of_their_topic() {
    for_each_seed(0..1, async || change_topic(&[(); 5].map(|()| choose(&TopicChange::ALL))).await);
}

#[test]
#[ignore = "slow"]
fn a_consumer_may_know_a_partition_before_its_coordinator() {
    for_each_seed(0..1, async || {
        let mut cluster = Cluster::start(Layout::Dedicated { brokers: 3 }, &SMALL_INTERNAL_TOPICS).await;
        let (admin, topic) = (cluster.admin(), Topic { name: "orders", partitions: 1 });
        cluster.create_topic(topic.name, topic.partitions, &[]).await;
        admin.alter_offsets("readers", &BTreeMap::from([(topic.partition(0), 0)])).await.unwrap();
        let options = GroupOptions { group_id: "readers".to_owned(), ..GroupOptions::default() };
        let mut consumer = Membership::new(cluster.admin(), options);
        let added = [topic.partition(1)];
        assert_eq!(consumer.fetch_offsets(&added).await.unwrap(), BTreeMap::new());

        let coordinator = admin.group_coordinator("readers").await.unwrap();
        let other = cluster.brokers().into_iter().find(|id| *id != coordinator).unwrap();
        let operator = admin.preferring(other);
        for controller in cluster.nodes.values().filter(|node| node.is_controller) {
            network::cut(host_of(controller.id), host_of(coordinator));
        }
        operator.create_partitions(topic.name, 2).await.unwrap();
        let heal = async {
            sleep(Duration::from_secs(3)).await;
            cluster.repair().await;
        };
        let (offsets, ()) = tokio::join!(biased; consumer.fetch_offsets(&added), heal);
        assert_eq!(offsets.unwrap(), BTreeMap::from([(topic.partition(1), 0)]));
    });
}
