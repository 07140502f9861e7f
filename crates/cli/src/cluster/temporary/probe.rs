//! Waits until a change of the cluster is visible to clients of every running node.

use std::time::{Duration, Instant};

use raftsman_client::{Client, ClientError, ClientOptions, Metadata, NewTopic, OffsetAt, Security};
use raftsman_types::{Backoff, ErrorCode, TopicPartition};

use crate::cluster::{Node, READY_WITHIN, pause_after};

const BACKOFF: Backoff = Backoff { initial: Duration::from_millis(2), max: Duration::from_millis(20) };
/// A retry on a secured cluster can cost a TLS handshake and authentication.
const MAX_SECURE_BACKOFF: Duration = Duration::from_millis(500);
/// The client ID, and the ID of a group and a transaction that are looked up but never created.
const ID: &str = "raftsman-cluster";
/// A node that has started without a controller quorum does not respond until the quorum returns.
const TIMEOUT_WITHOUT_QUORUM: Duration = Duration::from_secs(5);

/// The running nodes, each with a client that bootstraps from it. There is at least one node.
pub struct Probe {
    running: Vec<i32>,
    clients: Vec<Client>,
    /// A separate client, because a client that has discovered the brokers sends requests to any of them.
    admin: Client,
}

impl Probe {
    pub fn new(running: &[&Node], security: &Security) -> Result<Probe, String> {
        let options = ClientOptions {
            client_id: ID.to_owned(),
            security: security.clone(),
            retry_backoff: BACKOFF.initial,
            max_retry_backoff: if security.tls().is_some() { MAX_SECURE_BACKOFF } else { BACKOFF.max },
            ..ClientOptions::default()
        };
        let client = |node: &&Node| {
            let address = node.layout().place.clients.to_string();
            Client::unconnected(&address, options.clone()).map_err(|error| error.to_string())
        };
        Ok(Probe {
            running: running.iter().map(|node| node.id()).collect(),
            clients: running.iter().map(client).collect::<Result<_, _>>()?,
            admin: client(running.first().ok_or("no node is running; start or resume a node")?)?,
        })
    }

    /// Creates the topics of a new cluster, and waits until topics, groups and transactions work.
    pub async fn prepare(&self, topics: &[NewTopic]) -> Result<(), String> {
        self.wait_until_in_sync().await?;
        self.wait_for_voters().await?;
        create_topics(&self.admin, topics).await.map_err(|error| error.to_string())?;
        let views = self.wait_until(&|views| in_sync(views, &self.running)).await?;
        let mut partitions = Vec::new();
        for (topic, metadata) in &views[0].topics {
            partitions.extend(
                metadata.partitions.iter().map(|it| TopicPartition { topic: topic.clone(), partition: it.index }),
            );
        }
        // A leader responds only after it has opened its log.
        let offsets = self.admin.list_offsets(partitions, OffsetAt::Latest).await;
        offsets.into_values().find_map(Result::err).map_or(Ok(()), |error| Err(error.to_string()))
    }

    pub async fn wait_until_in_sync(&self) -> Result<(), String> {
        self.wait_until(&|views| in_sync(views, &self.running)).await.map(drop)
    }

    /// Waits until the running nodes agree that one of them leads a partition.
    pub async fn leader(&self, topic: &str, index: i32, has_quorum: bool) -> Result<i32, String> {
        let views = tokio::select! {
            views = self.views() => views?,
            () = tokio::time::sleep(TIMEOUT_WITHOUT_QUORUM), if !has_quorum => {
                return Err("the running nodes are not a majority; start or resume more nodes".to_owned());
            }
        };
        let partition = views.iter().find_map(|view| view.partition(topic, index));
        let partition = partition.ok_or_else(|| format!("partition {index} of topic {topic} does not exist"))?;
        let agreed = |views: &[Metadata]| {
            let leader = views[0].leader(topic, index).filter(|id| self.running.contains(id));
            let leader = leader.filter(|_| views.iter().all(|view| view.leader(topic, index) == leader));
            leader.ok_or_else(|| format!("{topic}-{index} has no running leader"))
        };
        if !has_quorum || !partition.replicas.iter().any(|id| self.running.contains(id)) {
            return agreed(&views).map_err(|error| format!("{error}; start or resume more nodes"));
        }
        agreed(&self.wait_until(&|views| agreed(views).map(drop)).await?)
    }

    /// A node that starts late becomes a voter only after its broker is ready. Until then, the
    /// cluster may not survive the loss of another node.
    async fn wait_for_voters(&self) -> Result<(), String> {
        let started = Instant::now();
        loop {
            let missing = match self.admin.describe_quorum().await {
                Ok(quorum) if quorum.voters.len() == self.running.len() => return Ok(()),
                Ok(quorum) => format!("only {} nodes are voters", quorum.voters.len()),
                Err(error) => error.to_string(),
            };
            if started.elapsed() > READY_WITHIN {
                return Err(format!("timed out after {} s: {missing}", READY_WITHIN.as_secs()));
            }
            tokio::time::sleep(pause_after(started.elapsed(), BACKOFF.max)).await;
        }
    }

    async fn views(&self) -> Result<Vec<Metadata>, String> {
        let mut views = Vec::new();
        for client in &self.clients {
            views.push(client.describe_topics(None).await.map_err(|error| error.to_string())?);
        }
        Ok(views)
    }

    async fn wait_until(&self, check: &Condition<'_>) -> Result<Vec<Metadata>, String> {
        let started = Instant::now();
        loop {
            let views = self.views().await?;
            let Err(missing) = check(&views) else { return Ok(views) };
            if started.elapsed() > READY_WITHIN {
                return Err(format!("timed out after {} s: {missing}", READY_WITHIN.as_secs()));
            }
            tokio::time::sleep(pause_after(started.elapsed(), BACKOFF.initial)).await;
        }
    }
}

/// Checks the metadata of all running nodes. The error says what is missing.
type Condition<'a> = dyn Fn(&[Metadata]) -> Result<(), String> + 'a;

async fn create_topics(admin: &Client, topics: &[NewTopic]) -> Result<(), ClientError> {
    let unless = |expected, error: ClientError| if error.code() == Some(expected) { Ok(()) } else { Err(error) };
    let creating = async {
        for topic in topics {
            // The client retries if a response is lost.
            admin.create_topic(topic, false).await.or_else(|error| unless(ErrorCode::TopicAlreadyExists, error))?;
        }
        Ok(())
    };
    let transactions = async {
        let described = admin.describe_transaction(ID).await;
        described.map(drop).or_else(|error| unless(ErrorCode::TransactionalIdNotFound, error))
    };
    // The two lookups create the internal topics, and succeed once the coordinators have loaded them.
    tokio::try_join!(creating, admin.committed_offsets(ID), transactions).map(drop)
}

/// Checks that all nodes know the same topics, and that the running nodes are unfenced and in sync.
fn in_sync(views: &[Metadata], running: &[i32]) -> Result<(), String> {
    for view in views {
        if let Some(id) = running.iter().find(|id| !view.brokers.contains_key(id)) {
            return Err(format!("node {id} has not joined the cluster"));
        }
        if !view.topics.keys().eq(views[0].topics.keys()) {
            return Err("the nodes list different topics".to_owned());
        }
        for (name, topic) in &view.topics {
            for partition in &topic.partitions {
                // A partition without a leader may need a replica that is not running.
                let can_recover =
                    partition.leader.is_some() || partition.replicas.iter().all(|id| running.contains(id));
                let lagging = partition.replicas.iter().find(|id| running.contains(id) && !partition.isr.contains(id));
                if can_recover && let Some(id) = lagging {
                    return Err(format!("node {id} is not in the ISR of {name}-{}", partition.index));
                }
            }
        }
    }
    Ok(())
}
