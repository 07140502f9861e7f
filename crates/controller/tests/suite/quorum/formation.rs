use raftsman_controller::{ControllerConfig, StartError, Voter};
use raftsman_metadata::features;
use raftsman_types::BrokerId;

use crate::quorum::cluster::{LIMIT, Node, Quorum};

#[tokio::test(flavor = "multi_thread")]
#[ignore = "slow"]
async fn three_controllers_form_one_cluster_in_any_order() {
    for order in [[0, 1, 2], [2, 1, 0], [1, 2, 0]] {
        let mut quorum = Quorum::of(3);
        for index in order {
            quorum.start(index);
        }
        quorum.until_whole().await;
        let mut ids = Vec::new();
        for node in &quorum.nodes {
            ids.push(node.until("formed", |h| h.cluster_id.is_some()).await.cluster_id);
        }
        assert!(ids[0].is_some() && ids.iter().all(|id| *id == ids[0]), "{ids:?}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_new_cluster_registers_the_features_of_all_its_controllers() {
    let quorum = Quorum::started(3).await;
    let mut client = quorum.nodes[0].client().await;
    let image = crate::quorum::brokers::watch(&mut client, |image| image.controllers.len() == 3).await;
    assert_eq!(image.feature_level(features::RAFTSMAN_METADATA_VERSION), 7);
    assert!(image.controllers.values().all(|registered| *registered == features::supported()));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_new_cluster_has_the_initial_users_of_all_that_form_it() {
    let mut quorum = Quorum::of(3);
    let mechanism = raftsman_types::ScramMechanism::Sha256;
    let credential = raftsman_sasl::scram_credential(mechanism, b"salted", b"salt", 4096);
    for (index, name) in [(0, "ann"), (1, "bob")] {
        let mut config = quorum.config(index);
        config.defaults.initial_users.insert((name.into(), mechanism), credential.clone().into());
        quorum.nodes[index].try_start(config).unwrap();
    }
    quorum.start(2);
    quorum.nodes[0].until("formed", |h| h.cluster_id.is_some()).await;
    let mut client = quorum.nodes[0].client().await;
    let image = crate::quorum::brokers::watch(&mut client, |image| image.cluster_id.is_some()).await;
    assert_eq!(image.scram_users.keys().map(|(name, _)| &**name).collect::<Vec<_>>(), ["ann", "bob"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn nothing_forms_while_a_voter_is_silent() {
    let mut quorum = Quorum::of(3);
    quorum.start(0);
    quorum.start(1);
    assert_nothing_forms(&quorum).await;
    quorum.start(2);
    quorum.until_whole().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_that_names_only_itself_is_a_cluster_and_others_join_it() {
    let mut first = Node::new(1);
    let bootstrap = vec![(first.host.clone(), first.port)];
    first.try_start(ControllerConfig { bootstrap_servers: bootstrap.clone(), ..first.config() }).unwrap();
    let health = first.until("active", |h| h.is_active && h.cluster_id.is_some()).await;
    assert_eq!((health.voters, health.learners), (1, 0));

    let mut observer = Node::new(7);
    observer.try_start(ControllerConfig { bootstrap_servers: bootstrap, ..observer.config() }).unwrap();
    let version = health.metadata_version;
    let joined = observer.until("caught up", |h| h.metadata_version >= version && h.learners == 1).await;
    assert_eq!(joined.cluster_id, health.cluster_id);
    assert_eq!(joined.active_controller, Some(first.id));
}

#[tokio::test(flavor = "multi_thread")]
async fn the_configured_cluster_id_is_taken() {
    let mut node = Node::new(1);
    let bootstrap_servers = vec![(node.host.clone(), node.port)];
    let config =
        ControllerConfig { bootstrap_servers, cluster_id: Some("MkU3OEVBNTcwNTJENDM2Qg".into()), ..node.config() };
    node.try_start(config.clone()).unwrap();
    node.until("active", |h| h.is_active && h.cluster_id.is_some()).await;
    assert_eq!(node.health().cluster_id.as_deref(), Some("MkU3OEVBNTcwNTJENDM2Qg"));
    node.stop();
    let other = ControllerConfig { cluster_id: Some("another".into()), ..config };
    match node.try_start(other) {
        Err(StartError::Storage(message)) => {
            assert!(message.contains("MkU3OEVBNTcwNTJENDM2Qg") && message.contains("another"), "{message}");
        }
        other => panic!("{other:?}"),
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_of_another_cluster_stops_and_names_both() {
    let quorum = Quorum::started(1).await;
    let ours = quorum.nodes[0].until("formed", |h| h.cluster_id.is_some()).await.cluster_id.unwrap();
    let mut non_member = Node::new(9);
    let bootstrap_servers = vec![(quorum.nodes[0].host.clone(), quorum.nodes[0].port)];
    let config =
        ControllerConfig { bootstrap_servers, cluster_id: Some("foreign-cluster".into()), ..non_member.config() };
    non_member.try_start(config).unwrap();
    let failure = non_member.until("failed", |h| h.failure.is_some()).await.failure.unwrap();
    assert!(failure.contains("foreign-cluster") && failure.contains(&*ours), "{failure}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_wiped_voter_comes_back_as_a_new_member() {
    let mut quorum = Quorum::long_timeout(3).all_started().await;
    let active = quorum.until_whole().await;
    let lost = (active + 1) % 3;
    quorum.nodes[lost].stop();
    quorum.nodes[lost].wipe();
    quorum.start(lost);
    let version = quorum.nodes[active].health().metadata_version;
    quorum.nodes[lost].until("back", |h| h.metadata_version >= version && h.voters == 3 && h.learners == 0).await;
    let members = members(&quorum, active).await;
    assert_eq!(members, [1, 2, 3], "the lost member's old id is gone");
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "slow"]
async fn a_controller_that_is_in_no_list_loses_its_vote() {
    let mut quorum = Quorum::started(4).await;
    quorum.until_whole().await;
    let shorter: Vec<Voter> = quorum.config(0).voters.into_iter().take(3).collect();
    // Restart the first three controllers one by one, with a voter list that omits the fourth.
    for index in 0..3 {
        assert_eq!(quorum.nodes[3].health().voters, 4, "a list that some have changes nothing");
        quorum.nodes[index].stop();
        let config = ControllerConfig { voters: shorter.clone(), ..quorum.config(index) };
        quorum.nodes[index].try_start(config).unwrap();
        quorum.nodes[index].until("led", |h| h.active_controller.is_some()).await;
    }
    // The former voter still replicates the metadata.
    for node in &quorum.nodes {
        node.until("three of four", |h| h.voters == 3 && h.learners == 1 && h.active_controller.is_some()).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_wiped_active_controller_comes_back_too() {
    let mut quorum = Quorum::started(3).await;
    let lost = quorum.until_whole().await;
    quorum.nodes[lost].stop();
    quorum.active().await;
    quorum.nodes[lost].wipe();
    quorum.start(lost);
    quorum.nodes[lost].until("back", |h| h.metadata_version > 0 && h.voters == 3 && h.learners == 0).await;
}

/// Moves a node to another address. Only that node's own voter list has the new address.
fn move_away(quorum: &mut Quorum, index: usize, wiped: bool) {
    quorum.nodes[index].stop();
    let lists: Vec<Voter> = quorum.config(index).voters;
    quorum.nodes[index].move_to_another_address();
    if wiped {
        quorum.nodes[index].wipe();
    }
    let mut config = ControllerConfig { voters: lists, ..quorum.config(index) };
    let own = config.voters.iter_mut().find(|voter| voter.node_id == config.node_id).unwrap();
    (own.host, own.port) = (quorum.nodes[index].host.clone(), quorum.nodes[index].port);
    quorum.nodes[index].try_start(config).unwrap();
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "slow"]
async fn a_voter_moves_with_its_own_list_changed_alone() {
    for wiped in [false, true] {
        let mut quorum = Quorum::started(3).await;
        let active = quorum.until_whole().await;
        let (moved, third) = ((active + 1) % 3, (active + 2) % 3);
        let lists = quorum.config(third).voters;
        move_away(&mut quorum, moved, wiped);
        let version = quorum.nodes[active].health().metadata_version;
        quorum.nodes[moved].until("back", |h| h.metadata_version >= version && h.voters == 3 && h.learners == 0).await;
        // Check that the quorum remembers the new address. Restart the active controller with a voter list that still
        // has the old address. Stop the third controller too, so that no majority is possible without the moved one.
        quorum.nodes[third].stop();
        quorum.nodes[active].stop();
        let config = ControllerConfig { voters: lists, ..quorum.config(active) };
        quorum.nodes[active].try_start(config).unwrap();
        quorum.active().await;
        quorum.nodes[moved].until("led", |h| h.active_controller.is_some()).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_voter_moves_while_its_list_has_an_old_address_of_the_leader() {
    let mut quorum = Quorum::long_timeout(3).all_started().await;
    let active = quorum.until_whole().await;
    let moved = (active + 1) % 3;
    quorum.nodes[moved].stop();
    let old_address = (quorum.nodes[moved].host.clone(), quorum.nodes[moved].port);
    quorum.nodes[moved].move_to_another_address();
    let mut config = quorum.config(moved);
    (config.voters[active].host, config.voters[active].port) = old_address;
    quorum.nodes[moved].try_start(config).unwrap();
    let metrics = quorum.nodes[moved].handle.as_ref().unwrap().metrics();
    let votes = async {
        while metrics.why_not_voting().is_some() {
            raftsman_env::time::sleep(LIMIT / 1000).await;
        }
    };
    raftsman_env::time::timeout(LIMIT, votes).await.expect("the moved controller rejoins and catches up");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_second_process_under_a_living_nodes_id_is_rejected() {
    let quorum = Quorum::long_timeout(1).all_started().await;
    let mut double = Node::new(1);
    let bootstrap_servers = vec![(quorum.nodes[0].host.clone(), quorum.nodes[0].port)];
    double.try_start(ControllerConfig { bootstrap_servers, ..double.config() }).unwrap();
    let failure = double.until("refused for good", |h| h.failure.is_some()).await.failure.unwrap();
    assert!(failure.contains("node.id 1 is the active controller's own"), "{failure}");
    let health = quorum.nodes[0].health();
    assert!(health.is_active && (health.voters, health.learners) == (1, 0), "{health:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_single_controller_that_lost_its_log_says_so_and_stops() {
    let quorum = Quorum::of(1);
    let config = ControllerConfig { earlier_life: Some("data/orders-0 is there".into()), ..quorum.config(0) };
    let mut node = quorum.nodes.into_iter().next().unwrap();
    node.try_start(config).unwrap();
    let failure = node.until("refused", |h| h.failure.is_some()).await.failure.unwrap();
    assert!(failure.contains("data/orders-0 is there") && failure.contains("backup"), "{failure}");
}

#[tokio::test(flavor = "multi_thread")]
async fn nothing_forms_if_a_voter_has_lost_its_log() {
    for lost in [0, 2] {
        let mut quorum = Quorum::of(3);
        for index in 0..3 {
            let earlier_life = (index == lost).then(|| "of before".into());
            let config = ControllerConfig { earlier_life, ..quorum.config(index) };
            quorum.nodes[index].try_start(config).unwrap();
        }
        assert_nothing_forms(&quorum).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_controller_that_lost_its_log_rejoins() {
    let mut quorum = Quorum::started(3).await;
    quorum.nodes[0].stop();
    quorum.nodes[0].wipe();
    let config = ControllerConfig { earlier_life: Some("of before".into()), ..quorum.config(0) };
    quorum.nodes[0].try_start(config).unwrap();
    quorum.nodes[0].until("back", |h| h.metadata_version > 0 && h.voters == 3 && h.learners == 0).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn nothing_forms_from_different_lists_until_they_agree() {
    let mut quorum = Quorum::of(3);
    let mut config = quorum.config(1);
    config.voters.push(Voter { node_id: BrokerId(4), host: "127.0.0.1".into(), port: 1 });
    config.voters.reverse();
    quorum.start(0);
    quorum.start(2);
    quorum.nodes[1].try_start(config).unwrap();
    assert_nothing_forms(&quorum).await;
    quorum.nodes[1].stop();
    // The order of the voter list does not matter.
    let mut config = quorum.config(1);
    config.voters.reverse();
    quorum.nodes[1].try_start(config).unwrap();
    quorum.active().await;
}

/// Asserts that no cluster forms within two seconds, which is longer than formation normally takes.
async fn assert_nothing_forms(quorum: &Quorum) {
    let waited = raftsman_env::time::timeout(std::time::Duration::from_secs(2), quorum.active()).await;
    assert!(waited.is_err(), "a cluster was formed");
}

async fn members(quorum: &Quorum, index: usize) -> Vec<i32> {
    let mut client = quorum.nodes[index].client().await;
    let asked = client.describe_quorum(raftsman_rpc::controller::DescribeQuorumRequest {});
    let reply = raftsman_env::time::timeout(LIMIT, asked).await.unwrap().unwrap().into_inner();
    let mut members: Vec<i32> = reply.members.iter().map(|member| member.node_id).collect();
    members.sort_unstable();
    members
}
