//! The files of a cluster's nodes, which Kafka and Raftsman both start with.

use std::net::SocketAddr;

use raftsman_testkit::{ClusterOptions, Password, ProcessCluster, ProcessNode};

#[derive(Debug, Clone, Copy)]
pub struct Layout {
    /// The release of Apache Kafka.
    pub release: &'static str,
    pub shape: Shape,
    pub extras: &'static [Extra],
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Shape {
    OneNode,
    ThreeCombined,
    /// Nodes 1 to 3 are controllers, nodes 4 to 6 brokers.
    ThreeAndThree,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Extra {
    TwoLogDirectories,
    /// `metadata.log.dir` is none of `log.dirs`.
    MetadataDirectory,
    /// The voters are in the metadata log instead of the files (KIP-853, since Kafka 3.9).
    DynamicQuorum,
    /// Kafka takes snapshots of its metadata.
    Snapshots,
}

const SETTINGS: [(&str, &str); 25] = [
    ("process.roles", "broker,controller"),
    ("controller.listener.names", "CONTROLLER"),
    ("listener.security.protocol.map", "PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,USERS:SASL_PLAINTEXT"),
    ("authorizer.class.name", "org.apache.kafka.metadata.authorizer.StandardAuthorizer"),
    ("super.users", "User:ANONYMOUS"),
    ("auto.create.topics.enable", "false"),
    ("transaction.max.timeout.ms", "3600000"),
    // A throttled follower gets this much at a time.
    ("replica.fetch.max.bytes", "65536"),
    // Six JVMs may start on a busy machine.
    ("initial.broker.registration.timeout.ms", "300000"),
    // The rest saves time and memory.
    ("offsets.topic.num.partitions", "2"),
    ("transaction.state.log.num.partitions", "2"),
    ("share.coordinator.state.topic.num.partitions", "2"),
    ("log.cleaner.backoff.ms", "1000"),
    ("log.cleaner.dedupe.buffer.size", "4194304"),
    ("num.io.threads", "2"),
    ("group.initial.rebalance.delay.ms", "0"),
    ("group.streams.initial.rebalance.delay.ms", "0"),
    ("group.consumer.heartbeat.interval.ms", "1000"),
    ("group.consumer.min.heartbeat.interval.ms", "1000"),
    ("group.share.heartbeat.interval.ms", "1000"),
    ("group.share.min.heartbeat.interval.ms", "1000"),
    ("group.streams.heartbeat.interval.ms", "1000"),
    ("group.streams.min.heartbeat.interval.ms", "1000"),
    ("group.share.record.lock.duration.ms", "15000"),
    ("connection.failed.authentication.delay.ms", "0"),
];

impl Layout {
    /// Whether the release has SCRAM users and delegation tokens with KRaft.
    pub fn has_scram(&self) -> bool {
        !self.release.starts_with("3.3.")
    }

    /// Whether the release has consumer, share and streams groups.
    pub fn has_new_groups(&self) -> bool {
        !self.release.starts_with("3.")
    }

    pub fn has_three_brokers(&self) -> bool {
        self.shape != Shape::OneNode
    }

    /// A cluster whose nodes have their files and are not started.
    pub fn prepare(&self) -> ProcessCluster {
        let options = ClusterOptions::new(if self.has_three_brokers() { 3 } else { 1 }, &SETTINGS);
        let mut cluster = ProcessCluster::prepare(&ClusterOptions { ends_with_thread: true, ..options });
        if self.shape == Shape::ThreeAndThree {
            for id in 1..=3 {
                cluster.add_broker();
                let controller = listener(cluster.node(id), "CONTROLLER").expect("the first nodes are controllers");
                cluster.node(id).set("listeners", &format!("CONTROLLER://{controller}"));
                cluster.node(id).set("process.roles", "controller");
            }
        }
        for node in &mut cluster.nodes {
            self.set_replicas(node);
            self.add_sasl_listener(node);
            self.extras.iter().for_each(|extra| extra.apply(node));
            if self.shape == Shape::ThreeCombined && node.id == 1 {
                // It stops last. Without a quorum, Kafka would wait five minutes for the permission.
                node.set("controlled.shutdown.enable", "false");
            }
            let quick_start = "-XX:+UseSerialGC -XX:TieredStopAtLevel=1 \
                               -XX:+UnlockDiagnosticVMOptions -XX:-BytecodeVerificationRemote";
            node.set_environment("KAFKA_JVM_PERFORMANCE_OPTS", quick_start);
            node.write_settings_file();
        }
        cluster
    }

    fn set_replicas(&self, node: &mut ProcessNode) {
        let (replicas, in_sync) = if self.has_three_brokers() { ("3", "2") } else { ("1", "1") };
        for topic in ["transaction.state.log", "share.coordinator.state.topic"] {
            node.set(&format!("{topic}.replication.factor"), replicas);
            node.set(&format!("{topic}.min.isr"), in_sync);
        }
    }

    /// Gives a broker the listener USERS, which requires a login.
    fn add_sasl_listener(&self, node: &mut ProcessNode) {
        if self.has_scram() {
            node.set("delegation.token.secret.key", "only-the-nodes-know");
        }
        if listener(node, "PLAINTEXT").is_none() {
            return;
        }
        let listeners = node.setting("listeners").unwrap_or_default();
        node.set("listeners", &format!("{listeners},USERS://{}", node.free_address()));
        if self.has_scram() {
            let module = "org.apache.kafka.common.security.scram.ScramLoginModule required;";
            node.set("sasl.enabled.mechanisms", "SCRAM-SHA-256");
            node.set("listener.name.users.scram-sha-256.sasl.jaas.config", module);
        } else {
            let users = ["alice", "bob"].map(|user| Password::of(user, None));
            let known = users.each_ref().map(|user| format!(r#"user_{}="{}""#, user.user, user.secret));
            node.set("sasl.enabled.mechanisms", "PLAIN");
            node.set("listener.name.users.plain.sasl.jaas.config", &users[0].jaas(&known.join(" ")));
        }
    }
}

impl Extra {
    fn apply(self, node: &mut ProcessNode) {
        let directory = node.directory().display().to_string();
        match self {
            Extra::TwoLogDirectories if listener(node, "PLAINTEXT").is_none() => {}
            Extra::TwoLogDirectories => node.set("log.dirs", &format!("{directory}/data,{directory}/more-data")),
            Extra::MetadataDirectory => node.set("metadata.log.dir", &format!("{directory}/metadata")),
            Extra::Snapshots => node.set("metadata.log.max.record.bytes.between.snapshots", "2000"),
            Extra::DynamicQuorum => use_dynamic_quorum(node),
        }
    }
}

fn use_dynamic_quorum(node: &mut ProcessNode) {
    let voters = node.setting("controller.quorum.voters").unwrap_or_default().to_owned();
    let voters: Vec<(&str, &str)> = voters.split(',').filter_map(|voter| voter.split_once('@')).collect();
    let addresses: Vec<&str> = voters.iter().map(|(_, address)| *address).collect();
    node.unset("controller.quorum.voters");
    node.set("controller.quorum.bootstrap.servers", &addresses.join(","));
    // The last part is a directory's id: 16 bytes in Base64.
    let initial =
        Vec::from_iter(voters.iter().map(|(id, address)| format!("{id}@{address}:controller-directory{id}A")));
    let format = match listener(node, "CONTROLLER") {
        Some(_) => format!("--initial-controllers {}", initial.join(",")),
        None => "--no-initial-controllers".to_owned(),
    };
    node.set_environment("KAFKA_FORMAT_OPTS", &format);
}

/// The address of a node's listener with this name.
pub fn listener(node: &ProcessNode, name: &str) -> Option<SocketAddr> {
    let mut listeners = node.setting("listeners")?.split(',');
    listeners.find_map(|listener| listener.strip_prefix(name)?.strip_prefix("://")?.parse().ok())
}
