use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::process::ExitCode;
use std::time::{Duration, Instant};

use raftsman_balancer::{Plan, Reason, hottest, plan};
use raftsman_cli_support::failure::Failure;
use raftsman_cli_support::output::{complain, count, say};
use raftsman_client::{Client, ElectionType, Metadata};
use raftsman_types::{BrokerId, TopicPartition, listed};

use super::BalanceArguments;
use super::drain;
use super::interrupt::{INTERRUPTED, Interrupt};
use super::limits::{self, LOOK_EVERY, Throttles, WAIT_TIMEOUT};
use super::progress::Progress;
use super::survey::ClusterSnapshot;
use super::tables;

/// The maximum number of concurrent reassignments. It is small, so that an interrupted command has little to cancel.
const AT_ONCE: usize = 20;
/// How often the receiving brokers are asked how much of each replica they have copied.
const MEASURE_EVERY: Duration = Duration::from_secs(2);
/// A move is given up if the partition has not reached its target replicas, and the cluster has not listed its
/// reassignment for this long.
const LOST_AFTER: Duration = Duration::from_secs(10);
/// The maximum number of plans. The load changes while replicas move, so the command plans repeatedly. After this many
/// plans, the cluster counts as balanced, and replicas are moved only off the brokers that are being drained.
const PLANS: usize = 3;

/// Moves replicas until the cluster is balanced. Reassignments that are already in progress are tracked too, so this
/// resumes the work of an earlier command.
pub async fn execute(client: &Client, arguments: &BalanceArguments, servers: &str) -> Result<ExitCode, Failure> {
    let mut interrupt = Interrupt::watch()?;
    let mut survey = ClusterSnapshot::take(client, arguments).await?;
    let mut planned = survey.plan();
    tables::show(&survey, &planned);
    drain::cordon(client, &arguments.drain, &planned, servers).await;
    if let left @ 1.. = take_back(client, &survey.obsolete).await? {
        return Err(Failure::Message(format!("{} to a drained broker cannot be cancelled.", count(left, "move"))));
    }
    let (mut plans, mut throttles) = (1, Throttles::open(client, false).await?);
    let has_leftovers = !throttles.is_empty();
    let others = throttles.other_topics(client).await?;
    while !interrupt.is_asked() && (!planned.moves.is_empty() || !survey.moving.is_empty()) {
        say!("");
        let mut run = PlanExecution::new(client, &survey, &planned);
        let ended = match arguments.throttle {
            Some(rate) => run.limit(&mut throttles, rate).await,
            None => Ok(()),
        };
        let ended = match ended {
            Ok(()) => run.carry_out(&mut interrupt).await,
            failed => failed,
        };
        if ended.is_err() || interrupt.is_asked() {
            run.progress.end();
            return run.abandon(ended, &throttles).await;
        }
        if run.moved == 0 && !run.has_dead_target {
            throttles.undo(client).await?;
            return Err(Failure::Message("Nothing could be moved.".to_owned()));
        }
        // Pause, because the broker that is asked next may learn of the last move with a short delay.
        interrupt.pause(LOOK_EVERY).await;
        survey = ClusterSnapshot::take(client, arguments).await?;
        planned = survey.plan();
        plans += 1;
        if plans > PLANS {
            planned.moves.retain(|moved| moved.reason == Reason::Drain);
        }
    }
    throttles.undo(client).await?;
    if interrupt.is_asked() {
        return Ok(ExitCode::from(INTERRUPTED));
    }
    if has_leftovers {
        say!("\nThe throttles of the earlier moves are removed.");
    }
    name_kept_throttles(&others);
    let code = finish(&survey, &planned, arguments, servers);
    drain::warn_of_votes(client, &arguments.drain, servers).await;
    Ok(code)
}

fn name_kept_throttles(topics: &[String]) {
    if !topics.is_empty() {
        say!(
            "\nOther throttles of {} are kept. A further `raftsman balance --cancel` removes them.",
            listed(topics, 5)
        );
    }
}

/// Prints the resulting state of the cluster, and how to remove the drained brokers from it.
fn finish(survey: &ClusterSnapshot, planned: &Plan, arguments: &BalanceArguments, servers: &str) -> ExitCode {
    if let Some((factor, partitions)) = &survey.below_factor {
        if partitions.is_empty() {
            say!("\nAll selected partitions have at least {}.", count(*factor, "replica"));
            return ExitCode::SUCCESS;
        }
        let named = listed(partitions.iter().map(|at| &survey.partitions[*at]), 10);
        say!("\nFewer than {factor} replicas, for lack of a leader or of an available broker with disk space: {named}");
        return ExitCode::FAILURE;
    }
    let mut code = ExitCode::SUCCESS;
    if plan(&survey.cluster).moves.iter().any(|moved| survey.leaderless.contains(&moved.partition)) {
        say!("\nThe cluster is balanced, except for partitions without a leader.");
        code = ExitCode::FAILURE;
    } else if planned.stuck.is_empty() {
        let exception = match hottest(&survey.cluster, &[]) {
            _ if survey.cluster.has_uncertain_traffic() => ", but its traffic could not be considered",
            Some(_) => ", except for its traffic",
            None => "",
        };
        say!("\nThe cluster is balanced{exception}.");
    }
    for id in &arguments.drain {
        let left = Vec::from_iter(planned.stuck.iter().filter(|stuck| stuck.broker == BrokerId(*id)));
        let holds = |at: &&usize| survey.cluster.partitions[**at].replicas.contains(&BrokerId(*id));
        let mut leaderless = survey.leaderless.iter().filter(holds).map(|at| &survey.partitions[*at]);
        if let Some(first) = leaderless.next() {
            say!(
                "Broker {id} keeps {} without a leader, such as {first}. Start a broker that has the records, \
                 or delete the topics.",
                count(1 + leaderless.count(), "partition")
            );
            code = ExitCode::FAILURE;
        } else if left.iter().any(|stuck| stuck.would_lose_rack) {
            say!(
                "Broker {id} keeps {}, because partitions would span fewer racks. The other brokers of its rack are \
                 down or full: repair them, or add them to --drain.",
                count(left.len(), "replica")
            );
            code = ExitCode::FAILURE;
        } else if !left.is_empty() {
            say!("Broker {id} keeps {}, which no other broker can take.", count(left.len(), "replica"));
            code = ExitCode::FAILURE;
        } else if survey.cluster.partitions.iter().all(|partition| !partition.replicas.contains(&BrokerId(*id))) {
            say!(
                "Broker {id} is empty. Stop it, then unregister it:\n  \
                 raftsman kafka-cluster unregister --bootstrap-server {servers} --id {id}"
            );
        }
    }
    code
}

/// Cancels all reassignments in progress, and removes their throttles.
pub async fn cancel(client: &Client, servers: &str) -> Result<ExitCode, Failure> {
    let moving: BTreeSet<TopicPartition> = client.list_reassignments().await?.into_iter().map(|m| m.at).collect();
    let left = take_back(client, &moving).await?;
    say!("{} cancelled.", count(moving.len() - left, "move"));
    if left > 0 {
        return Err(Failure::Message(format!(
            "{} cannot be cancelled and continue with their throttles.",
            count(left, "move")
        )));
    }
    let throttles = Throttles::open(client, true).await?;
    if !throttles.is_empty() {
        throttles.undo(client).await?;
        say!("The throttles of `raftsman balance` are removed.");
        name_kept_throttles(&throttles.other_topics(client).await?);
    } else if limits::remove_leftovers(client).await? {
        say!("The limits for moving replicas are removed.");
    }
    drain::name_cordoned(client, servers).await;
    Ok(ExitCode::SUCCESS)
}

/// Cancels the reassignments of these partitions. Returns how many of them are still being reassigned.
async fn take_back(client: &Client, partitions: &BTreeSet<TopicPartition>) -> Result<usize, Failure> {
    if partitions.is_empty() {
        return Ok(0);
    }
    let wanted: Vec<(TopicPartition, Option<Vec<i32>>)> = partitions.iter().map(|at| (at.clone(), None)).collect();
    let results = client.alter_reassignments(&wanted).await?;
    let still: BTreeSet<TopicPartition> = client.list_reassignments().await?.into_iter().map(|m| m.at).collect();
    // The broker that lists the reassignments may not know of a cancellation yet.
    let still = Vec::from_iter(still.iter().filter_map(|at| Some((at, results.get(at)?.as_ref().err()?))));
    for (at, error) in &still {
        complain!("{at}: {error}");
    }
    Ok(still.len())
}

/// A partition that is being reassigned.
struct Moving {
    /// The partition's replicas after the reassignment.
    target: Vec<i32>,
    /// The brokers that receive a new replica.
    to: Vec<i32>,
    /// Since when the reassignment has not been listed, although the partition has not reached `target`.
    lost: Option<Instant>,
    /// Since when the partition has had no leader to copy from.
    leaderless: Option<Instant>,
}

/// Carries out one plan.
struct PlanExecution<'a> {
    client: &'a Client,
    survey: &'a ClusterSnapshot,
    waiting: VecDeque<(TopicPartition, Vec<i32>)>,
    under_way: BTreeMap<TopicPartition, Moving>,
    partitions: usize,
    moved: usize,
    moved_bytes: u64,
    /// The bytes that brokers have copied so far for the unfinished moves.
    partial_bytes: u64,
    measured: Instant,
    progress: Progress,
    /// Since when each broker that is to receive a replica has been down.
    down_since: BTreeMap<i32, Instant>,
    /// Whether moves were cancelled because their target is down, so that another plan is needed.
    has_dead_target: bool,
}

impl<'a> PlanExecution<'a> {
    fn new(client: &'a Client, survey: &'a ClusterSnapshot, planned: &Plan) -> PlanExecution<'a> {
        let wanted = survey.reassignment(planned);
        let in_order = planned.moves.iter().map(|moved| {
            let at = &survey.partitions[moved.partition];
            (at.clone(), wanted.get(at).cloned().unwrap_or_default())
        });
        let waiting: VecDeque<(TopicPartition, Vec<i32>)> = in_order.collect();
        let mut run = PlanExecution {
            client,
            survey,
            partitions: waiting.len() + survey.moving.len(),
            under_way: BTreeMap::new(),
            waiting,
            moved: 0,
            moved_bytes: 0,
            partial_bytes: 0,
            measured: Instant::now(),
            progress: Progress::new(0),
            down_since: BTreeMap::new(),
            has_dead_target: false,
        };
        for moved in &survey.moving {
            let moving =
                Moving { target: run.current(&moved.at), to: moved.adding.clone(), lost: None, leaderless: None };
            run.under_way.insert(moved.at.clone(), moving);
        }
        let coming = run.waiting.iter().map(|(at, replicas)| run.bytes(at, &run.new_brokers(at, replicas)));
        let bytes = coming.chain(run.under_way.iter().map(|(at, moving)| run.bytes(at, &moving.to))).sum();
        run.progress = Progress::new(bytes);
        run
    }

    fn current(&self, at: &TopicPartition) -> Vec<i32> {
        let found = self.survey.partitions.binary_search(at);
        found.map_or_else(
            |_| Vec::new(),
            |at| self.survey.cluster.partitions[at].replicas.iter().map(|id| id.0).collect(),
        )
    }

    fn new_brokers(&self, at: &TopicPartition, replicas: &[i32]) -> Vec<i32> {
        let current = self.current(at);
        replicas.iter().copied().filter(|id| !current.contains(id)).collect()
    }

    /// The total number of bytes that the brokers in `to` have to copy for this partition.
    fn bytes(&self, at: &TopicPartition, to: &[i32]) -> u64 {
        self.survey.bytes(at) * to.len() as u64
    }

    /// Sets the replication throttles for all moves of this run.
    async fn limit(&self, throttles: &mut Throttles, rate: i64) -> Result<(), Failure> {
        let mut wanted: BTreeMap<TopicPartition, Vec<i32>> = self.waiting.iter().cloned().collect();
        let mut current: BTreeMap<_, _> = wanted.keys().map(|at| (at.clone(), self.current(at))).collect();
        for moved in &self.survey.moving {
            wanted.insert(moved.at.clone(), self.current(&moved.at));
            let old = moved.replicas.iter().copied().filter(|id| !moved.adding.contains(id)).collect();
            current.insert(moved.at.clone(), old);
        }
        throttles.set(self.client, &wanted, &current, rate).await
    }

    async fn carry_out(&mut self, interrupt: &mut Interrupt) -> Result<(), Failure> {
        let mut responded_at = Instant::now();
        loop {
            match self.step().await {
                Ok(()) => responded_at = Instant::now(),
                // Keep retrying, because failover takes a while when a broker restarts.
                Err(Failure::Client(error)) if error.is_retriable() && responded_at.elapsed() < WAIT_TIMEOUT => {}
                Err(error) => return Err(error),
            }
            if self.under_way.is_empty() && self.waiting.is_empty() {
                return Ok(());
            }
            interrupt.pause(LOOK_EVERY).await;
            if interrupt.is_asked() {
                return Ok(());
            }
        }
    }

    /// Starts as many waiting moves as the concurrency limit allows, and checks which moves have finished.
    async fn step(&mut self) -> Result<(), Failure> {
        let free = AT_ONCE.saturating_sub(self.under_way.len()).min(self.waiting.len());
        if free > 0 {
            let next: Vec<_> = self.waiting.iter().take(free).map(|(at, to)| (at.clone(), Some(to.clone()))).collect();
            let mut results = self.client.alter_reassignments(&next).await?;
            for (at, replicas) in self.waiting.drain(..free).collect::<Vec<_>>() {
                if let Some(Err(error)) = results.remove(&at) {
                    // The topic may have been deleted. The next plan will take that into account.
                    complain!("{at} stays: {error}");
                    self.partitions -= 1;
                    continue;
                }
                let to = self.new_brokers(&at, &replicas);
                self.under_way.insert(at, Moving { target: replicas, to, lost: None, leaderless: None });
            }
        }
        let moving: BTreeSet<TopicPartition> =
            self.client.list_reassignments().await?.into_iter().map(|moved| moved.at).collect();
        let over = self.over(&moving).await?;
        if !over.is_empty() {
            // The cluster would elect the preferred leaders automatically, but only later.
            if let Err(error) = self.client.elect_leaders(ElectionType::Preferred, Some(&over)).await {
                tracing::warn!("preferred leaders are not elected yet: {error}");
            }
        }
        for at in over {
            if let Some(moving) = self.under_way.remove(&at) {
                self.moved += 1;
                self.moved_bytes += self.bytes(&at, &moving.to);
            }
        }
        if self.measured.elapsed() >= MEASURE_EVERY {
            self.check_leaders().await?;
        }
        self.measure().await;
        self.progress.show((self.moved, self.partitions), self.moved_bytes + self.partial_bytes);
        Ok(())
    }

    /// Returns the partitions whose moves have finished. A broker may not know of a reassignment yet, so a move counts
    /// as finished only when the partition has its target replicas. A move that another client has cancelled is given
    /// up after `LOST_AFTER`.
    async fn over(&mut self, moving: &BTreeSet<TopicPartition>) -> Result<Vec<TopicPartition>, Failure> {
        for (_, state) in self.under_way.iter_mut().filter(|(at, _)| moving.contains(*at)) {
            state.lost = None;
        }
        let gone: Vec<TopicPartition> = self.under_way.keys().filter(|at| !moving.contains(*at)).cloned().collect();
        if gone.is_empty() {
            return Ok(gone);
        }
        let mut topics: Vec<&str> = gone.iter().map(|at| &*at.topic).collect();
        topics.dedup();
        let metadata = self.client.describe_topics(Some(&topics)).await?;
        let mut over = Vec::new();
        for at in gone {
            let Some(state) = self.under_way.get_mut(&at) else { continue };
            let now = metadata.partition(&at.topic, at.partition).map(|partition| &partition.replicas);
            if now == Some(&state.target) {
                over.push(at);
            } else if state.lost.get_or_insert_with(Instant::now).elapsed() > LOST_AFTER {
                complain!(
                    "{at} is no longer being reassigned: another client cancelled the move, or the topic was deleted"
                );
                self.partitions -= 1;
                self.under_way.remove(&at);
            }
        }
        Ok(over)
    }

    /// Fails if a moving partition has had no leader for a long time, because its move would never finish.
    async fn check_leaders(&mut self) -> Result<(), Failure> {
        let mut topics: Vec<&str> = self.under_way.keys().map(|at| &*at.topic).collect();
        topics.dedup();
        let metadata = self.client.describe_topics(Some(&topics)).await?;
        for (at, state) in &mut self.under_way {
            let found = metadata.partition(&at.topic, at.partition);
            let is_leaderless = found.is_some_and(|partition| partition.leader.is_none());
            state.leaderless = is_leaderless.then(|| state.leaderless.unwrap_or_else(Instant::now));
            if state.leaderless.is_some_and(|since| since.elapsed() > WAIT_TIMEOUT) {
                return Err(Failure::Message(format!(
                    "{at} has had no leader for {WAIT_TIMEOUT:?}, so it cannot be copied."
                )));
            }
        }
        self.cancel_moves_to_dead_brokers(&metadata).await
    }

    /// Cancels the moves to brokers that have been down for a long time, and drops the rest of the plan.
    async fn cancel_moves_to_dead_brokers(&mut self, metadata: &Metadata) -> Result<(), Failure> {
        let down =
            self.under_way.values().flat_map(|moving| &moving.to).filter(|id| !metadata.brokers.contains_key(id));
        let since = |id: &i32| (*id, self.down_since.get(id).copied().unwrap_or_else(Instant::now));
        self.down_since = down.map(since).collect();
        let Some((id, _)) = self.down_since.iter().find(|(_, since)| since.elapsed() > WAIT_TIMEOUT) else {
            return Ok(());
        };
        let doomed = self.under_way.iter().filter(|(_, moving)| moving.to.contains(id)).map(|(at, _)| at.clone());
        let doomed = BTreeSet::from_iter(doomed);
        if take_back(self.client, &doomed).await? > 0 {
            return Err(Failure::Message(format!("Broker {id} is down, and the moves to it cannot be cancelled.")));
        }
        complain!("Broker {id} has been down for {WAIT_TIMEOUT:?}, so its new replicas are planned again.");
        self.under_way.retain(|at, _| !doomed.contains(at));
        self.partitions -= doomed.len() + self.waiting.drain(..).len();
        self.has_dead_target = true;
        Ok(())
    }

    /// Asks the receiving brokers how many bytes they have copied. The number is only used to display progress, so a
    /// broker that does not respond is skipped.
    async fn measure(&mut self) {
        if self.under_way.is_empty() {
            self.partial_bytes = 0;
        }
        if self.measured.elapsed() < MEASURE_EVERY {
            return;
        }
        let brokers: BTreeSet<i32> = self.under_way.values().flat_map(|moving| &moving.to).copied().collect();
        self.partial_bytes = 0;
        for id in brokers {
            let disks = self.client.disks(id).await.unwrap_or_default();
            for (at, bytes) in disks.iter().flat_map(|disk| &disk.replicas) {
                if self.under_way.get(at).is_some_and(|moving| moving.to.contains(&id)) {
                    self.partial_bytes += (*bytes).min(self.survey.bytes(at));
                }
            }
        }
        self.measured = Instant::now();
    }

    /// Cancels what is under way, after an error or at the user's wish.
    async fn abandon(self, ended: Result<(), Failure>, throttles: &Throttles) -> Result<ExitCode, Failure> {
        let under_way: BTreeSet<TopicPartition> = self.under_way.into_keys().collect();
        let taken_back = async {
            let left = take_back(self.client, &under_way).await?;
            if left == 0 {
                throttles.undo(self.client).await?;
            }
            Ok::<usize, Failure>(left)
        };
        match taken_back.await {
            Ok(0) => say!(
                "{} of {} moved, {} cancelled. Run the same command to resume.",
                self.moved,
                count(self.partitions, "partition"),
                under_way.len()
            ),
            Ok(left) => complain!("{} cannot be cancelled and continue.", count(left, "move")),
            Err(error) => complain!(
                "Ongoing moves continue with their throttles: {error}\n\
                 Run `raftsman balance --cancel` to cancel them, or the same command to resume."
            ),
        }
        ended.map(|()| ExitCode::from(INTERRUPTED))
    }
}
