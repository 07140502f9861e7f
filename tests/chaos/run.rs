//! Runs one fault under one workload.

use std::path::PathBuf;
use std::time::{Duration, Instant};

use raftsman_testkit::{Access, ProcessCluster, Protection, target, try_wait_until};
use rand::SeedableRng;
use rand::rngs::StdRng;
use tokio::runtime::Runtime;

use crate::chaos::fault::{Fault, LAYOUTS, Layout};
use crate::chaos::health::{HealthWatch, wait_until_findings_clear};
use crate::chaos::nemesis::Nemesis;
use crate::chaos::workload::{TOPIC, Workload, WorkloadResult, catalog, short_timeout};
use crate::health::check::Check;
use crate::health::oracle::DETECTION_LIMIT;

/// A run fails if a client makes no progress for this long after the end of a fault.
const WAIT_TIMEOUT: Duration = Duration::from_secs(60);

/// A fault, a workload, and the seed of all random choices.
#[derive(Debug, Clone, Copy)]
pub struct Run {
    pub fault: Fault,
    pub layout: Layout,
    pub workload: &'static str,
    pub seed: u64,
    /// How often the fault occurs.
    pub strikes: usize,
    /// How the cluster is closed, if it is.
    pub protection: Option<Protection>,
}

/// The result of a run.
#[derive(Debug)]
pub struct ChaosReport {
    pub outcome: WorkloadResult,
    /// The longest wait of any client, for each occurrence of the fault.
    pub waits: Vec<Duration>,
    /// Descriptions of what was done to the cluster.
    pub story: Vec<String>,
}

impl Run {
    /// Executes the run. After a failure, a report and the nodes' output are kept in
    /// `target/chaos`.
    ///
    /// # Errors
    /// A client saw something that it must not see, or made no progress.
    ///
    /// # Panics
    /// The cluster does not start.
    pub fn execute(self) -> Result<ChaosReport, String> {
        let runtime = Runtime::new().map_err(|error| error.to_string())?;
        let mut options = self.fault.cluster(self.layout);
        options.settings.extend(catalog::settings(self.workload));
        if self.fault == Fault::OpenFiles && catalog::has_many_clients(self.workload) {
            // They have one address, and need more connections than its share of so few files.
            options.settings.push(("max.connections.per.ip".to_owned(), "128".to_owned()));
        }
        let mut cluster = ProcessCluster::prepare(&options);
        let clients = self.start(&mut cluster);
        let report = self.execute_on(&mut cluster, &clients, &runtime);
        let failure = match &report {
            Err(error) => Some((error.clone(), String::new())),
            Ok(report) => report.outcome.failure().map(|failure| (failure, report.outcome.evidence.clone())),
        };
        match failure {
            None => report,
            Some((failure, evidence)) => {
                let kept = self.keep(&cluster, &format!("{failure}\n\n{report:#?}\n\n{evidence}"));
                Err(format!("{failure} (kept in {})", kept.display()))
            }
        }
    }

    /// Starts the nodes, and returns how the workload reaches them. It is no super user, so a node
    /// that serves before it has the ACLs fails the run.
    fn start(&self, cluster: &mut ProcessCluster) -> Access {
        let Some(protection) = self.protection else {
            cluster.start_nodes();
            return cluster.access();
        };
        // Releases have no other protection.
        let protection = if self.fault.is_upgrade() { Protection::Plain } else { protection };
        let certificates = cluster.close(protection);
        cluster.start_nodes();
        if protection != Protection::Plain {
            let everything = ["--topic", "*", "--group", "*", "--transactional-id", "*"];
            cluster.allow(Protection::USER, &[&["--operation", "All"], &everything[..]].concat());
        }
        Access { identity: protection.identity(Protection::USER, &certificates), ..cluster.access() }
    }

    fn execute_on(
        &self,
        cluster: &mut ProcessCluster,
        clients: &Access,
        runtime: &Runtime,
    ) -> Result<ChaosReport, String> {
        cluster.tools().create_topic(TOPIC, catalog::partitions(self.workload) as usize, 3);
        // Some clients give up if the server that they ask does not know the topic yet.
        for server in clients.servers.split(',') {
            let client = clients.at(server).client(short_timeout()).map_err(|error| error.to_string())?;
            try_wait_until("every node to know the topic", WAIT_TIMEOUT, || {
                runtime.block_on(client.topic(TOPIC)).is_ok()
            })?;
        }
        let workload = catalog::start(self.workload, clients, runtime.handle(), self.seed)?;
        let mut random = StdRng::seed_from_u64(self.seed);
        let mut story = Vec::new();
        let watcher = cluster.access().client(short_timeout()).map_err(|error| error.to_string())?;
        let mut nemesis = Nemesis {
            cluster,
            client: &watcher,
            runtime: runtime.handle(),
            random: &mut random,
            coordinated: workload.coordinated(),
        };
        let waits = match self.strike(&mut nemesis, &*workload, &mut story) {
            Ok(waits) => waits,
            // Clients that make no progress may have ended with an error, which explains it.
            Err(stuck) => {
                let outcome = workload.finish().map_err(|error| format!("{error}; {stuck} after {story:?}"))?;
                let finding = outcome.failure().map_or_else(String::new, |failure| failure + "; ");
                return Err(format!("{finding}{stuck} after {story:?}\n{}", outcome.evidence));
            }
        };
        let outcome = workload.finish().map_err(|error| format!("{error} after {story:?}"))?;
        Ok(ChaosReport { outcome, waits, story })
    }

    /// Causes the fault as often as it occurs, and waits each time until clients and replicas have
    /// recovered.
    fn strike(
        &self,
        nemesis: &mut Nemesis<'_>,
        workload: &dyn Workload,
        story: &mut Vec<String>,
    ) -> Result<Vec<Duration>, String> {
        if !(self.fault.is_upgrade() && workload.needs_transactions()) {
            workload.waits().wait_for_every_lane(WAIT_TIMEOUT)?;
        }
        let operator = nemesis.cluster.access();
        let check = || Check::run(&operator, &[]);
        let watch = HealthWatch { waits: workload.waits(), limit: DETECTION_LIMIT, check: &check };
        let mut waits = Vec::new();
        for _ in 0..self.strikes {
            nemesis.wait_for_full_isr()?;
            let struck = Instant::now();
            let roles = nemesis.roles();
            workload.start_hazards();
            let (what, failed_checks) = match self.fault.is_upgrade() {
                // Clients may wait for a feature of the new release, while the cluster is healthy.
                true => (nemesis.strike(self.fault, workload.waits())?, 0),
                false => watch.during(|| nemesis.strike(self.fault, workload.waits()))?,
            };
            story.push(format!("{what} ({roles})"));
            if self.fault == Fault::LongOutage && failed_checks == 0 {
                return Err("no client was failing for long enough to check `health`".to_owned());
            }
            watch.during(|| workload.waits().wait_for_every_lane(WAIT_TIMEOUT))?;
            waits.push(workload.waits().longest_since(struck));
            story.push(format!("waits by lane {:?}", workload.waits().by_lane_since(struck)));
            nemesis.wait_for_full_isr()?;
        }
        // The nodes may still run an old release, whose upgrade is not finalized.
        if !self.fault.is_upgrade() {
            wait_until_findings_clear(&operator)?;
        }
        Ok(waits)
    }

    /// The command that repeats this run.
    pub fn command(&self) -> String {
        let Run { fault, workload, seed, .. } = self;
        let closed = self.protection.map(|protection| format!(" --closed {}", protection.name())).unwrap_or_default();
        let layout = if self.layout == LAYOUTS[0] { String::new() } else { format!(" --layout {}", self.layout.name) };
        format!("cargo xtask chaos --fault {} --workload {workload} --seed {seed}{closed}{layout}", fault.name())
    }

    fn keep(&self, cluster: &ProcessCluster, text: &str) -> PathBuf {
        let directory = target().join("chaos").join(format!("{}-{}-{}", self.fault.name(), self.workload, self.seed));
        let kept = cluster.keep_logs(&directory).and_then(|()| std::fs::write(directory.join("report.txt"), text));
        if let Err(error) = kept {
            eprintln!("{}: {error}", directory.display());
        }
        directory
    }
}
