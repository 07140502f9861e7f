use std::collections::BTreeSet;

use super::clients::Clients;
use super::layout::{Layout, Shape};
use super::nodes::{End, Files, Nodes, WAIT_TIMEOUT, files, run_with_file, stop};

/// Lines of the clients' description of the cluster.
type Facts = BTreeSet<String>;

/// The features that describe the metadata's own format, in which the two systems differ.
const RAFTSMANS_FEATURES: [&str; 3] =
    ["feature metadata.version 30", "feature kraft.version 1", "feature raftsman.metadata.version 7"];

/// Kafka runs, then Raftsman, then Kafka again. Each hands over an open transaction and, with
/// several brokers, a running reassignment.
pub fn there_and_back(layout: Layout, end: End) {
    let mut run = Run::start(layout);
    let kafkas = run.begin_work();
    run.nodes.takeover("--check");
    run.nodes.end(end);
    let before = files(&run.nodes.cluster.nodes);
    run.nodes.takeover("--check");
    assert_unchanged(&before, &files(&run.nodes.cluster.nodes));

    let printed: Vec<usize> = run.nodes.cluster.nodes.iter().map(|node| node.output().len()).collect();
    run.nodes.start_raftsman();
    let mut expected = with_own_features_of(&RAFTSMANS_FEATURES.map(str::to_owned).into(), &kafkas);
    // The takeover makes the value in the files a setting of the cluster.
    let in_sync = if layout.has_three_brokers() { 2 } else { 1 };
    expected.insert(format!("setting DEFAULT_BROKER: min.insync.replicas={in_sync}"));
    run.complete_work(&expected);
    let ours = run.begin_work();
    run.nodes.end(end);
    for (node, before) in run.nodes.cluster.nodes.iter().zip(printed) {
        let output = node.output();
        let errors: Vec<&str> = output[before..].lines().filter(|line| line.contains(" ERROR ")).collect();
        assert!(errors.is_empty(), "Raftsman logged errors on node {}:\n{}", node.id, errors.join("\n"));
    }
    // Once for each release, because it takes a start of Kafka.
    if layout.shape == Shape::OneNode && end == End::Killed {
        let rejection = run.nodes.start_kafka_expecting_failure(1);
        assert!(rejection.contains("+raftsman"), "{rejection}");
    }

    run.nodes.takeover("--back");
    run.nodes.start_kafka();
    run.complete_work(&with_written_retention(with_own_features_of(&kafkas, &ours)));
    run.ask("verify");
}

/// Node 1 keeps running Kafka while Raftsman is started on the other two.
pub fn with_one_kafka_left_running(layout: Layout) {
    let mut run = Run::start(layout);
    let kafkas = run.begin_work();
    run.nodes.cluster.nodes[1..].iter_mut().rev().for_each(stop);
    let before = files(&run.nodes.cluster.nodes[1..]);
    run.nodes.start_raftsman();

    let mut beside_kafka = run_with_file(&["server"], run.nodes.cluster.node(1));
    assert_eq!(beside_kafka.wait(WAIT_TIMEOUT).code(), Some(1));
    assert!(beside_kafka.output().contains("is locked"), "{}", beside_kafka.output());
    for node in &run.nodes.cluster.nodes[1..] {
        node.wait_for_line(&["takeover: waiting for node 1"]);
    }
    run.nodes.assert_all_run();
    for node in &mut run.nodes.cluster.nodes[1..] {
        assert_eq!(node.stop(WAIT_TIMEOUT).and_then(|status| status.code()), Some(143), "SIGTERM ends a waiting node");
    }
    // Kafka removes its lock files when it stops, and a waiting node needs them to keep Kafka out.
    let mut after = files(&run.nodes.cluster.nodes[1..]);
    after.retain(|path, _| !path.ends_with(".lock"));
    assert_unchanged(&before, &after);

    run.nodes.start_kafka();
    run.complete_work(&kafkas);
    run.ask("verify");
}

struct Run {
    clients: Clients,
    nodes: Nodes,
    layout: Layout,
}

impl Run {
    /// Starts Kafka and the clients.
    fn start(layout: Layout) -> Run {
        let mut nodes = Nodes::prepare(layout);
        nodes.start_kafka();
        let mut run = Run { clients: Clients::start(layout, &nodes), nodes, layout };
        run.ask("start");
        run.ask("progress");
        run
    }

    #[track_caller]
    fn ask(&mut self, command: &str) -> Facts {
        // The takeover stores this setting, and a rollback removes it.
        let is_kafkas = |fact: &String| !fact.ends_with("balancer.lost.broker.timeout.ms=-1");
        self.clients.ask(command, &mut self.nodes).into_iter().filter(is_kafkas).collect()
    }

    /// Changes the metadata, opens a transaction and starts a reassignment. Returns the facts that
    /// the next brokers must show.
    #[track_caller]
    fn begin_work(&mut self) -> Facts {
        self.ask("begin");
        let facts = self.ask("describe");
        for start in required_facts(self.layout) {
            assert!(facts.iter().any(|fact| fact.starts_with(start)), "no fact starts with {start:?}: {facts:#?}");
        }
        facts
    }

    /// Checks that the clients go on with the new brokers, and ends what the old ones left open.
    #[track_caller]
    fn complete_work(&mut self, expected: &Facts) {
        self.ask("progress");
        let found = self.ask("describe");
        let (lost, new) = (Vec::from_iter(expected.difference(&found)), Vec::from_iter(found.difference(expected)));
        assert!(lost.is_empty() && new.is_empty(), "facts that are gone: {lost:#?}\nnew facts: {new:#?}");
        self.ask("complete");
    }
}

/// A rollback writes the dynamic default of `retention.ms` to the applications' topics that have no value of their own.
fn with_written_retention(mut facts: Facts) -> Facts {
    let default = facts.iter().find_map(|fact| fact.strip_prefix("setting DEFAULT_BROKER: log.retention.ms="));
    let default = default.expect("it is a required fact");
    let topics = facts.iter().filter_map(|fact| fact.strip_prefix("topic ")?.split(' ').next());
    let starts =
        topics.filter(|name| !name.starts_with("__")).map(|name| format!("setting TOPIC:{name} retention.ms="));
    let inherited = starts.filter(|start| !facts.iter().any(|fact| fact.starts_with(start)));
    let written = Vec::from_iter(inherited.map(|start| start + default));
    facts.extend(written);
    facts
}

/// How some of the facts must start. Otherwise equal descriptions would prove little.
fn required_facts(layout: Layout) -> Vec<&'static str> {
    let mut starts = vec![
        "cluster 4L6g3nShT-eMCtK--X86sw",
        "topic __consumer_offsets",
        "setting TOPIC:events max.message.bytes",
        "setting DEFAULT_BROKER: log.retention.ms",
        "setting BROKER:",
        "quota {user=made-1}",
        "acl ",
        "offset classic 1",
        "access alice events allowed",
        "access alice secret-plans TopicAuthorizationException",
        "access bob events TopicAuthorizationException",
        "access wrong-password events SaslAuthenticationException",
    ];
    if layout.has_scram() {
        starts.extend(["user made-1", "token ", "access token events allowed"]);
    }
    if layout.has_new_groups() {
        starts.extend(["group consumer Consumer", "group share Share", "group streams Streams", "setting GROUP:share"]);
        starts.extend(["offset consumer 1", "offset streams 1"]);
    }
    if layout.has_three_brokers() {
        starts.push("reassignment moving-0");
    }
    starts
}

/// `facts` with the levels that `other` has of the features in [`RAFTSMANS_FEATURES`].
fn with_own_features_of(other: &Facts, facts: &Facts) -> Facts {
    let is_own = |fact: &&String| {
        RAFTSMANS_FEATURES.iter().any(|own| fact.starts_with(own.trim_end_matches(|last: char| last.is_ascii_digit())))
    };
    facts.iter().filter(|fact| !is_own(fact)).chain(other.iter().filter(is_own)).cloned().collect()
}

#[track_caller]
fn assert_unchanged(before: &Files, after: &Files) {
    let changed = before.keys().chain(after.keys()).filter(|path| before.get(*path) != after.get(*path));
    let changed: BTreeSet<_> = changed.collect();
    assert!(changed.is_empty(), "these files were changed, made or removed: {changed:#?}");
}
