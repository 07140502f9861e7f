//! Two brokers behind proxies. One broker at a time coordinates all groups and transactions.

use bytes::Bytes;
use raftsman_client::{Client, ClientError, ElectionType, NewTopic, Producer, ProducerOptions, ProducerRecord};
use raftsman_testkit::{
    ClusterOptions, ProcessCluster, Tools, WAIT_TIMEOUT, read_committed_log, wait_until, wait_until_some,
};
use raftsman_types::TopicPartition;

use super::proxy::Proxy;

const COORDINATOR_TOPICS: [&str; 2] = ["__consumer_offsets", "__transaction_state"];
/// A group and transactional ID that no client uses.
const PROBE: &str = "probe";
const INPUT_RECORDS: usize = 300;

pub struct ProxiedCluster {
    cluster: ProcessCluster,
    /// Ordered by node ID.
    proxies: Vec<Proxy>,
    coordinator: i32,
}

/// The proxies are ordered by node ID.
pub fn start_behind_proxies(nodes: usize, settings: &[(&str, &str)]) -> (ProcessCluster, Vec<Proxy>) {
    let listeners = [
        ("inter.broker.listener.name", "PLAINTEXT"),
        ("listener.security.protocol.map", "PLAINTEXT:PLAINTEXT,PROXIED:PLAINTEXT,CONTROLLER:PLAINTEXT"),
    ];
    let mut options = ClusterOptions::for_java_clients(nodes, None);
    options.settings.extend(settings.iter().chain(&listeners).map(|&(key, value)| (key.to_owned(), value.to_owned())));
    let mut cluster = ProcessCluster::prepare(&options);
    let mut proxies = Vec::new();
    for node in &mut cluster.nodes {
        let proxied = node.free_address();
        let proxy = Proxy::start(proxied);
        node.set(
            "listeners",
            &format!("{},PROXIED://{proxied}", node.setting("listeners").expect("a node has listeners")),
        );
        node.set("advertised.listeners", &format!("PLAINTEXT://{},PROXIED://{}", node.client_address, proxy.address));
        proxies.push(proxy);
    }
    cluster.start_nodes();
    (cluster, proxies)
}

pub fn addresses(proxies: &[Proxy]) -> String {
    Vec::from_iter(proxies.iter().map(|proxy| proxy.address.to_string())).join(",")
}

pub async fn write_input(client: &Client) -> Result<(), ClientError> {
    let producer = Producer::new(client.clone(), ProducerOptions::default());
    let record = ProducerRecord { topic: "input".into(), value: Some(Bytes::new()), ..Default::default() };
    for _ in 1..INPUT_RECORDS {
        producer.send(record.clone()).await?;
    }
    producer.send(record).await?.await.map(drop)
}

impl ProxiedCluster {
    pub fn start() -> ProxiedCluster {
        let settings = [("offsets.topic.num.partitions", "1"), ("auto.leader.rebalance.enable", "false")];
        let (cluster, proxies) = start_behind_proxies(2, &settings);
        let mut cluster = ProxiedCluster { cluster, proxies, coordinator: 1 };
        cluster.create_topic("input", vec![vec![1]]);
        cluster.retry("the input records", write_input);
        // The first requests for coordinators create their topics.
        cluster.retry("the coordinators", async |client| {
            client.group_coordinator(PROBE).await?;
            client.fence_producer(PROBE).await
        });
        cluster.move_coordinators();
        cluster
    }

    /// Creates a topic with a partition on each broker, so that a producer is connected to both.
    pub fn create_output_topic(&self, name: &str) {
        self.create_topic(name, vec![vec![1], vec![2]]);
    }

    /// Waits until both brokers know the topic, because not every client retries an unknown topic.
    fn create_topic(&self, name: &str, assignments: Vec<Vec<i32>>) {
        self.tools().create(&NewTopic { name: name.to_owned(), assignments, ..NewTopic::default() });
        self.each_broker().for_each(|tools| tools.wait_until_in_sync(name, 1));
    }

    /// The addresses of the proxies.
    pub fn bootstrap_servers(&self) -> String {
        addresses(&self.proxies)
    }

    /// Tools that bypass the proxies.
    pub fn tools(&self) -> Tools {
        self.cluster.tools()
    }

    fn each_broker(&self) -> impl Iterator<Item = Tools> {
        self.cluster.nodes.iter().map(|node| Tools::at(node.client_address.to_string()))
    }

    /// The proxy of the broker that is the coordinator now.
    pub fn coordinator_proxy(&self) -> &Proxy {
        &self.proxies[self.coordinator as usize - 1]
    }

    /// Moves both coordinators to the other broker without a restart, so that all connections stay open.
    pub fn move_coordinators(&mut self) {
        let previous = self.coordinator;
        let next = 3 - previous;
        let partitions = COORDINATOR_TOPICS.map(|topic| TopicPartition { topic: topic.into(), partition: 0 });
        let assignments = partitions.clone().map(|partition| (partition, Some(vec![next, previous])));
        let leads = |tools: &Tools, topic| tools.describe(topic).is_ok_and(|seen| seen[0].leader == Some(next));
        wait_until(&format!("broker {next} to lead the coordinators' topics"), WAIT_TIMEOUT, || {
            self.retry("an election", async |client| {
                client.alter_reassignments(&assignments).await?;
                client.elect_leaders(ElectionType::Preferred, Some(&partitions)).await
            });
            self.each_broker().all(|tools| COORDINATOR_TOPICS.into_iter().all(|topic| leads(&tools, topic)))
        });
        // A coordinator that is still loading would reject a late request for the wrong reason.
        self.retry("the coordinators to load", async |client| {
            client.committed_offsets(PROBE).await?;
            client.describe_transaction(PROBE).await
        });
        self.coordinator = next;
        println!("the coordinators are on broker {next}");
    }

    /// The group's offset of `input-0`, once no transaction has a pending offset.
    pub fn committed_offset(&self, group: &str) -> Option<i64> {
        let offsets = self.retry("stable offsets", async |client| client.offsets_with_metadata(group, true).await);
        offsets.into_values().next().map(|(committed, _)| committed.offset)
    }

    /// Waits until the markers of the last transaction that was ended are written.
    pub fn wait_for_markers(&self, transactional_id: &str) {
        wait_until("the transaction markers", WAIT_TIMEOUT, || {
            let described = self.tools().ask(async |client| client.describe_transaction(transactional_id).await);
            described.is_ok_and(|transaction| !transaction.state.starts_with("Prepare"))
        });
    }

    /// The values that a `read_committed` consumer gets from an output topic.
    pub fn committed_values(&self, topic: &str) -> Vec<String> {
        let reading = async |_: &Client| read_committed_log(self.cluster.access(), topic, 2, WAIT_TIMEOUT).await;
        self.retry("the output records", reading).into_iter().map(|record| record.name).collect()
    }

    fn retry<T>(&self, what: &str, call: impl AsyncFn(&Client) -> Result<T, ClientError>) -> T {
        wait_until_some(what, WAIT_TIMEOUT, || {
            self.tools().ask(&call).inspect_err(|error| println!("waiting for {what}: {error}")).ok()
        })
    }
}
