use std::sync::Arc;
use std::time::{Duration, Instant};

use raftsman_client::{Client, ClientError, ClientOptions, NewTopic, Security};
use raftsman_env::runtime::boxed;
use tokio::task::JoinSet;

use super::kill_choice::{KillKind, choose};
use super::load::Load;
use super::progress::SharedProgress;
use super::reader::{follow, read_back};
use super::recovery::{Gaps, Recovery};
use super::report::{KillReport, Report};
use super::tamper::{Tamper, alter};
use super::topic_state::{PartitionState, affected_by, judge_settled, leading, states_of};
use crate::cluster::{Node, NodeClients, bootstrap_servers, check_alive, wait_for, wait_until_ready};
use crate::status_line::{StatusLine, say_over_status};

/// The topic that everything goes through.
const TOPIC: &str = "demo";
const REPLICATION_FACTOR: i16 = 3;
/// How long anything of the cluster may take before the demo says that it hangs.
const WAIT_TIMEOUT: Duration = Duration::from_secs(60);
/// Pause between two looks at a state that is waited for.
const LOOK_EVERY: Duration = Duration::from_millis(50);
/// How often clients look for a new leader. It is short, so that the gap shown is the cluster's and
/// not the client's backoff.
const RETRY_BACKOFF: Duration = Duration::from_millis(10);
/// The minimum downtime of a killed node, so that the user can see the other nodes continue.
const AWAY: Duration = Duration::from_secs(1);

/// What a demo does.
#[derive(Debug, Clone)]
pub struct DemoOptions {
    /// How many nodes are killed, one after the other.
    pub kills: usize,
    /// Partitions of the topic.
    pub partitions: i32,
    /// Records a second over all partitions.
    pub rate: u32,
    /// How long the cluster runs undisturbed before each kill and at the end.
    pub calm: Duration,
    /// The fault to put into what is read back.
    pub tamper: Option<Tamper>,
}

/// A cluster in which all is well.
struct SettledCluster {
    partitions: Vec<PartitionState>,
    controller: i32,
}

/// A run of the demo.
pub struct Story {
    plan: DemoOptions,
    nodes: Vec<Node>,
    topic: Arc<str>,
    progress: SharedProgress,
}

/// Runs until it is dropped.
async fn show_progress(progress: SharedProgress) {
    let mut line = StatusLine::on_stdout(Duration::from_secs(2));
    loop {
        tokio::time::sleep(Duration::from_millis(100)).await;
        line.show(|| progress.lock().line(Instant::now()));
    }
}

impl Story {
    /// A story on nodes that are not started yet.
    pub fn new(plan: DemoOptions, nodes: Vec<Node>) -> Story {
        let progress = SharedProgress::new(Instant::now());
        Story { plan, nodes, topic: Arc::from(TOPIC), progress }
    }

    /// Plays it from the start of the nodes to the table.
    ///
    /// # Errors
    /// One line about what could not be done.
    pub async fn play(&mut self) -> Result<Report, String> {
        self.start_nodes().await?;
        let client = self.client("demo-producer")?;
        self.create_topic(&client).await?;
        self.progress.lock().started = Instant::now();
        // Aborted when this function ends, however it does.
        let mut background = JoinSet::new();
        let show = background.spawn(boxed(show_progress(self.progress.clone())));
        let reading = self.client("demo-consumer")?;
        let partitions = self.plan.partitions;
        background.spawn(boxed(follow(reading, self.topic.clone(), partitions, self.progress.clone())));
        let load = Load::start(client, &self.topic, partitions, self.plan.rate, &self.progress);
        let kills = self.kill_in_turn().await?;
        self.settle(load).await?;
        show.abort();
        self.check(kills).await
    }

    /// Kills all nodes; their data is not needed any more.
    ///
    /// # Errors
    /// A process cannot be killed.
    pub async fn kill_all(&mut self) -> std::io::Result<()> {
        for node in &mut self.nodes {
            node.kill().await?;
        }
        Ok(())
    }

    async fn start_nodes(&mut self) -> Result<(), String> {
        if let Some(notice) = raftsman_types::version::unoptimized_notice() {
            say_over_status(notice);
        }
        say_over_status("Starting three nodes ...");
        let started = Instant::now();
        for node in &mut self.nodes {
            node.start().map_err(|error| error.to_string())?;
        }
        let controller = wait_until_ready(&mut self.nodes, &Security::Plaintext, WAIT_TIMEOUT).await?;
        let seconds = started.elapsed().as_secs_f64();
        say_over_status(&format!(
            "Three nodes are up after {seconds:.1} s; node {controller} is the active controller."
        ));
        Ok(())
    }

    async fn create_topic(&self, client: &Client) -> Result<(), String> {
        let (partitions, rate) = (self.plan.partitions, self.plan.rate);
        let topic = NewTopic {
            name: TOPIC.to_owned(),
            partitions: Some(partitions),
            replication_factor: Some(REPLICATION_FACTOR),
            ..NewTopic::default()
        };
        let failed = |error: ClientError| format!("topic {TOPIC} cannot be created: {error}");
        client.create_topic(&topic, false).await.map_err(failed)?;
        say_over_status(&format!(
            "Topic {TOPIC}: {partitions} partitions on {REPLICATION_FACTOR} replicas each, acknowledged when at least 2 \
             have a record.\nAn idempotent producer (acks=all) sends {rate} records a second, a consumer follows."
        ));
        Ok(())
    }

    /// Runs all kills, and an undisturbed phase after the last.
    async fn kill_in_turn(&mut self) -> Result<Vec<KillReport>, String> {
        let mut reports: Vec<KillReport> = Vec::new();
        for index in 0..self.plan.kills {
            self.wait_until_settled().await?;
            self.calm().await?;
            let settled = self.wait_until_settled().await?;
            let victims: Vec<i32> = reports.iter().map(|report| report.node).collect();
            let report = self.kill(index, &settled, &victims).await?;
            reports.push(report);
        }
        self.wait_until_settled().await?;
        self.calm().await?;
        Ok(reports)
    }

    /// Kills one node, waits until the cluster has recovered without it, and restarts it.
    async fn kill(&mut self, index: usize, settled: &SettledCluster, victims: &[i32]) -> Result<KillReport, String> {
        let kind = KillKind::in_turn(index);
        let ids = self.ids();
        let SettledCluster { partitions, controller } = settled;
        let victim = choose(kind, &ids, partitions, *controller, victims)
            .ok_or_else(|| format!("the active controller, {controller}, is none of the nodes {ids:?}"))?;
        let led = leading(&ids, partitions).get(&victim).copied().unwrap_or(0);
        let affected = affected_by(victim, partitions);
        let node = self.node(victim)?;
        let process_id = node.process_id().unwrap_or_default();
        self.say_and_show(
            &format!(
                "Kill {}: SIGKILL to node {victim} (pid {process_id}): {kind}; it leads {led} partitions.",
                index + 1
            ),
            &format!("node {victim} is dead"),
        );
        let killed_at = Instant::now();
        self.progress.lock().recovery = Some(Recovery::new(killed_at, &affected));
        let node = self.node(victim)?;
        node.kill().await.map_err(|error| format!("node {victim} cannot be killed: {error}"))?;
        let gaps = self.wait_until_acking(victim).await?;
        tokio::time::sleep_until((killed_at + AWAY).into()).await;
        self.progress.lock().recovery = None;
        self.say_and_show(
            &format!("        New acks on all {} partitions ({gaps}); starting node {victim} again.", affected.len()),
            &format!("node {victim} comes back"),
        );
        self.node(victim)?.start().map_err(|error| error.to_string())?;
        Ok(KillReport { kind, node: victim, led, affected: affected.len(), gaps })
    }

    async fn wait_until_acking(&mut self, victim: i32) -> Result<Gaps, String> {
        let deadline = Instant::now() + WAIT_TIMEOUT;
        loop {
            self.check_all()?;
            let (waiting, gaps) = {
                let progress = self.progress.lock();
                let recovery = progress.recovery.as_ref();
                (recovery.map(Recovery::waiting).unwrap_or_default(), recovery.map(Recovery::gaps))
            };
            if let Some(gaps) = gaps.filter(|_| waiting.is_empty()) {
                return Ok(gaps);
            }
            if Instant::now() >= deadline {
                let (seconds, seen) = (WAIT_TIMEOUT.as_secs(), self.describe_waiting(&waiting).await?);
                return Err(format!(
                    "partitions {waiting:?} took no record for {seconds} s after node {victim} died; {seen}"
                ));
            }
            tokio::time::sleep(LOOK_EVERY).await;
        }
    }

    /// How each running node sees the partitions that have not recovered.
    async fn describe_waiting(&self, waiting: &[i32]) -> Result<String, String> {
        let clients = NodeClients::new(&self.nodes, &Security::Plaintext)?;
        let mut seen = Vec::new();
        for (node, client) in self.nodes.iter().zip(clients.iter()).filter(|(node, _)| node.process_id().is_some()) {
            let view = view_of(node.id(), client).await;
            seen.push(match view {
                Ok(view) => {
                    let partitions = view.iter().filter(|partition| waiting.contains(&partition.index));
                    format!(
                        "node {} sees {}",
                        node.id(),
                        partitions.map(PartitionState::to_string).collect::<Vec<_>>().join(", ")
                    )
                }
                Err(error) => error,
            });
        }
        Ok(seen.join("; "))
    }

    /// Waits until every replica is in sync, leadership is spread and all nodes know it.
    async fn wait_until_settled(&mut self) -> Result<SettledCluster, String> {
        let clients = NodeClients::new(&self.nodes, &Security::Plaintext)?;
        let ids = self.ids();
        let partitions = usize::try_from(self.plan.partitions).unwrap_or_default();
        let settled = wait_for(&mut self.nodes, WAIT_TIMEOUT, async || look(&clients, &ids, partitions).await).await?;
        self.check_all()?;
        self.progress.lock().phase.clear();
        settled.map_err(|why_not| format!("not every replica is in sync after {} s: {why_not}", WAIT_TIMEOUT.as_secs()))
    }

    /// Lets the cluster run undisturbed for a while. Fails if a node or the consumer ends during that time.
    async fn calm(&mut self) -> Result<(), String> {
        let until = Instant::now() + self.plan.calm;
        while Instant::now() < until {
            self.check_all()?;
            tokio::time::sleep(LOOK_EVERY).await;
        }
        Ok(())
    }

    /// Ends the stream of records and waits for the last acks, and for the consumer to have seen all.
    async fn settle(&mut self, load: Load) -> Result<(), String> {
        self.progress.lock().phase = "the last acks".to_owned();
        if tokio::time::timeout(WAIT_TIMEOUT, load.finish()).await.is_err() {
            let outstanding = self.progress.lock().outstanding();
            return Err(format!("{outstanding} records got neither ack nor error in {} s", WAIT_TIMEOUT.as_secs()));
        }
        if let Some(failure) = self.progress.lock().first_failure.clone() {
            say_over_status(&format!("The producer failed to deliver records: {failure}"));
        }
        let deadline = Instant::now() + WAIT_TIMEOUT;
        loop {
            self.check_all()?;
            let (read, acked) = {
                let progress = self.progress.lock();
                (progress.read, progress.history.len())
            };
            if read >= acked {
                return Ok(());
            }
            if Instant::now() >= deadline {
                return Err(format!("the consumer is stalled at {read} of {acked} acknowledged records"));
            }
            tokio::time::sleep(LOOK_EVERY).await;
        }
    }

    /// Reads everything back and judges it.
    async fn check(&self, kills: Vec<KillReport>) -> Result<Report, String> {
        say_over_status("Reading everything back ...\n");
        let client = self.client("demo-checker")?;
        let read = read_back(client, &self.topic, self.plan.partitions).await;
        let mut found = read.map_err(|error| format!("reading everything back: {error}"))?;
        if let Some(how) = self.plan.tamper {
            alter(&mut found, how);
        }
        let progress = self.progress.lock();
        let verdict = progress.history.judge(&found);
        Ok(Report { sent: progress.history.sent(), acked: progress.history.len(), verdict, kills })
    }

    /// Checks that all started nodes and the consumer still run.
    fn check_all(&mut self) -> Result<(), String> {
        check_alive(&mut self.nodes)?;
        match &self.progress.lock().reader_failure {
            Some(failure) => Err(format!("the consumer ended: {failure}")),
            None => Ok(()),
        }
    }

    fn say_and_show(&self, text: &str, phase: &str) {
        say_over_status(text);
        phase.clone_into(&mut self.progress.lock().phase);
    }

    fn client(&self, id: &str) -> Result<Client, String> {
        let layouts: Vec<_> = self.nodes.iter().map(|node| node.layout().clone()).collect();
        let options = ClientOptions {
            client_id: id.to_owned(),
            retry_backoff: RETRY_BACKOFF,
            max_retry_backoff: RETRY_BACKOFF,
            ..ClientOptions::default()
        };
        Client::unconnected(&bootstrap_servers(&layouts), options).map_err(|error| error.to_string())
    }

    fn ids(&self) -> Vec<i32> {
        self.nodes.iter().map(Node::id).collect()
    }

    fn node(&mut self, id: i32) -> Result<&mut Node, String> {
        self.nodes.iter_mut().find(|node| node.id() == id).ok_or_else(|| format!("there is no node {id}"))
    }
}

/// The partitions and the controller if the cluster has settled, otherwise what is missing.
async fn look(clients: &NodeClients, ids: &[i32], partitions: usize) -> Result<SettledCluster, String> {
    let controller = clients.check_ready().await?;
    let mut views = Vec::with_capacity(ids.len());
    for (id, client) in ids.iter().zip(clients.iter()) {
        views.push(view_of(*id, client).await?);
    }
    Ok(SettledCluster { partitions: judge_settled(&views, ids, partitions)?, controller })
}

/// The partitions as one node sees them.
async fn view_of(id: i32, client: &Client) -> Result<Vec<PartitionState>, String> {
    let failed = |error: ClientError| format!("node {id} does not describe the topic: {error}");
    Ok(states_of(&client.describe_topics(Some(&[TOPIC])).await.map_err(failed)?, TOPIC))
}
