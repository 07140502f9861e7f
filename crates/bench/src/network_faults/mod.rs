//! Measures the longest pause of ordinary applications on librdkafka and on the Java clients while a fault lasts.
//!
//! Each measurement gets a new [`Cluster`] and a new [`Workload`]. [`progress`] defines what a pause is.

mod applications;
mod cluster;
mod fault;
mod feeder;
mod progress;
mod workload;

use std::collections::BTreeSet;
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::time::{Duration, UNIX_EPOCH};

use clap::{Args, ValueEnum, value_parser};
use raftsman_testkit::{Need, apache_kafka, target};

use self::applications::{Application, Client, Program};
use self::cluster::Cluster;
use self::fault::Fault;
use self::feeder::Feeder;
use self::workload::Workload;
use crate::meter::monotonic_ms;
use crate::report::{Result, figure};

/// How long the applications work before the fault.
const WARM_UP: Duration = Duration::from_secs(3);

#[derive(Args)]
pub struct Options {
    /// By default all of them
    faults: Vec<Fault>,
    /// By default both
    #[arg(long, value_delimiter = ',')]
    clients: Vec<Client>,
    /// By default all that apply to the fault
    #[arg(long, value_delimiter = ',')]
    applications: Vec<Application>,
    /// The partition counts of the applications' topics; each gets its own cluster
    #[arg(long, value_delimiter = ',', default_value = "1,12", value_parser = value_parser!(i32).range(1..=100))]
    partitions: Vec<i32>,
    /// The environment variable RAFTSMAN_BINARY selects another build of Raftsman
    #[arg(long, value_delimiter = ',', default_value = "raftsman")]
    systems: Vec<System>,
    /// Independent copies of each application, of which the worst is reported
    #[arg(long, default_value_t = 1, value_parser = value_parser!(u32).range(1..=50))]
    copies: u32,
    /// Measure the pauses that begin up to this long after the fault
    #[arg(long, default_value_t = 30, value_parser = value_parser!(u32).range(1..))]
    seconds: u32,
    /// How much longer to wait for those pauses to end
    #[arg(long, default_value_t = 90, value_parser = value_parser!(u64).range(5..))]
    timeout_seconds: u64,
    /// Where to keep the logs of clients and nodes
    #[arg(long, default_value_os_t = target().join("network-faults"))]
    logs: PathBuf,
    /// Make the clients log every request
    #[arg(long)]
    debug_clients: bool,
}

#[derive(Clone, Copy, PartialEq, Eq, ValueEnum)]
enum System {
    Raftsman,
    Kafka,
}

pub fn run(options: &Options) -> Result {
    Need::Root.provide()?;
    let clients = BTreeSet::from_iter(selected(&options.clients));
    let programs = clients.into_iter().map(|client| Program::prepare(client, options.debug_clients));
    let programs = programs.collect::<Result<Vec<_>>>()?;
    let mut failures = 0;
    for fault in selected(&options.faults) {
        for &partitions in &options.partitions {
            for &system in &options.systems {
                let trial = Trial { options, programs: &programs, fault, partitions, system };
                if let Err(error) = trial.run() {
                    println!("  NOT MEASURED: {error}");
                    failures += 1;
                }
            }
        }
    }
    if failures == 0 { Ok(()) } else { Err(format!("{failures} of the measurements failed").into()) }
}

fn selected<T: ValueEnum + Copy>(named: &[T]) -> impl Iterator<Item = T> {
    if named.is_empty() { T::value_variants() } else { named }.iter().copied()
}

/// The name on the command line.
fn name_of(value: impl ValueEnum) -> String {
    value.to_possible_value().expect("no value is hidden").get_name().to_owned()
}

struct Trial<'a> {
    options: &'a Options,
    programs: &'a [Program],
    fault: Fault,
    partitions: i32,
    system: System,
}

impl Trial<'_> {
    fn run(&self) -> Result {
        let (description, _) = self.fault.description_and_aim();
        println!(
            "\n{}: {description} ({}, partitions: {})",
            name_of(self.fault),
            name_of(self.system),
            self.partitions
        );
        if self.applications().is_empty() {
            println!("  skipped: no selected application applies to this fault");
            return Ok(());
        }
        if self.system == System::Kafka && self.fault.fills_disk() {
            println!("  skipped: the fault relies on a disk reserve, which Kafka does not have");
            return Ok(());
        }
        let label = format!("{}-{}-{}", name_of(self.fault), name_of(self.system), self.partitions);
        let logs = self.options.logs.join(format!("{}-{label}", UNIX_EPOCH.elapsed()?.as_secs()));
        std::fs::create_dir_all(&logs)?;
        println!("  logs: {}", logs.display());
        self.measure(&logs)
    }

    fn measure(&self, logs: &Path) -> Result {
        let kafka = (self.system == System::Kafka).then(apache_kafka).transpose()?;
        let mut cluster = Cluster::start(self.fault, kafka.as_deref(), self.partitions, logs)?;
        let mut workload = self.start_workload(&cluster, logs)?;
        workload.wait_until_working(Duration::ZERO)?;
        // On a small machine, the clients' startup can be enough to move a leadership.
        cluster.wait_for_roles()?;
        workload.wait_until_working(WARM_UP)?;
        cluster.check_roles()?;
        let elections_before = cluster.processes.controller_elections();
        let start_ms = monotonic_ms();
        let roles = format!("victim: {}\nactive controller: {}", cluster.victim(), cluster.active);
        let times = format!("Unix time: {:.3}\nmonotonic ms: {start_ms:.0}", UNIX_EPOCH.elapsed()?.as_secs_f64());
        cluster.inject_fault()?;
        let window_ms = start_ms..monotonic_ms() + f64::from(self.options.seconds) * 1e3;
        std::fs::write(logs.join("fault.txt"), format!("{roles}\n{times}\n"))?;
        workload.observe(window_ms.end, Duration::from_secs(self.options.timeout_seconds))?;
        self.print_outcomes(&workload, &window_ms);
        if self.system == System::Raftsman {
            let elections = cluster.processes.controller_elections() - elections_before;
            let aim = if self.fault == Fault::FlappingStandby { "0" } else { "" };
            figure("controller elections", elections.to_string(), aim);
        }
        Ok(())
    }

    fn applications(&self) -> BTreeSet<Application> {
        selected(&self.options.applications).filter(|application| self.fault.applies_to(*application)).collect()
    }

    fn names_of_copies(&self, client: Client, application: Application) -> Vec<String> {
        (1..=self.options.copies).map(|copy| format!("{}.{}.{copy}", name_of(client), name_of(application))).collect()
    }

    fn start_workload(&self, cluster: &Cluster, logs: &Path) -> Result<Workload> {
        let arguments =
            [cluster.processes.bootstrap_servers(), self.partitions.to_string(), cluster.victim().to_string()];
        let mut processes = Vec::new();
        for program in self.programs {
            let names = self.applications().into_iter().flat_map(|each| self.names_of_copies(program.client, each));
            processes.extend(program.start(&arguments, &Vec::from_iter(names), self.partitions, logs)?);
        }
        Ok(Workload { feeder: Feeder::start(&cluster.processes, self.partitions)?, processes })
    }

    fn print_outcomes(&self, workload: &Workload, window_ms: &Range<f64>) {
        let now_ms = monotonic_ms();
        let (_, aim) = self.fault.description_and_aim();
        for application in self.applications() {
            for program in self.programs {
                let names = self.names_of_copies(program.client, application);
                let copies = workload.progress().filter(|(name, _)| names.iter().any(|each| each == name));
                let outcomes = copies.map(|(name, progress)| (progress.outcome(window_ms, now_ms), name));
                let worst = outcomes.reduce(|worst, next| if next > worst { next } else { worst });
                let (outcome, name) = worst.expect("each application has a copy");
                figure(name, outcome.to_string(), aim);
                if let Some(message) = outcome.message() {
                    println!("      {message}");
                }
            }
        }
        figure("the consumers' input", workload.feeder.progress.outcome(window_ms, now_ms).to_string(), "");
    }
}
