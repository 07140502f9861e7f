use raftsman_metadata::{BrokerRegistration, BrokerState, MetadataImage};
use raftsman_types::{BrokerEpoch, BrokerId};

use super::cluster::registration;
use crate::bookkeeping::watched_peers::unrelated;

fn image(brokers: i32, change: impl Fn(&mut BrokerRegistration)) -> MetadataImage {
    let mut image = MetadataImage::default();
    for id in 1..=brokers {
        let mut broker = registration(id, BrokerEpoch(1), 1);
        change(&mut broker);
        image.brokers.insert(broker.id, broker.into());
    }
    image
}

#[test]
fn a_broker_watches_its_neighbors_and_those_with_its_partitions() {
    let image = image(60, |broker| {
        if broker.id.0 == 3 {
            broker.state = BrokerState::Fenced;
        }
    });
    let unrelated = unrelated(&image, BrokerId(2), |peer| peer.0 == 20);
    let watched = (1..=60).map(BrokerId).filter(|id| id.0 != 2 && image.is_active(*id) && !unrelated.contains(id));
    assert_eq!(Vec::from_iter(watched.map(|id| id.0)), [1, 4, 5, 6, 20, 59, 60]);
}

#[test]
fn watching_is_mutual_and_complete_up_to_seven_brokers() {
    for brokers in 1..20 {
        let image = image(brokers, |_| ());
        for me in image.brokers.keys() {
            let peers = unrelated(&image, *me, |_| false);
            assert_eq!(peers.len() as i32, (brokers - 7).max(0));
            assert!(peers.iter().all(|peer| unrelated(&image, *peer, |_| false).contains(me)));
        }
    }
}
