use std::time::{Duration, Instant};

use raftsman_testkit::power::DiskFormat;
use raftsman_testkit::{Found, Load, LoadOptions, LoadReport, Need, WAIT_TIMEOUT, require};
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};

use super::leftovers::Leftovers;
use super::living::{Removal, ShrinkingTopic, TopicReport};
use super::machines::{MachineOptions, Machines};
use super::{survival_probability, trial_count};

/// A new cluster is started after this number of trials.
const TRIALS_PER_CLUSTER: usize = 10;

/// The results of all trials of one test.
#[derive(Default)]
struct Findings {
    trials: usize,
    acked: usize,
    lost: usize,
    trials_with_loss: usize,
    given_up: usize,
    faults: Vec<String>,
    longest_wait: Duration,
    /// Records that compaction removed.
    compacted: usize,
    /// Records that retention removed.
    retained: usize,
    leftovers: Leftovers,
}

#[test]
#[ignore = "long: ten power cuts, and needs root"]
fn one_node_loses_nothing() {
    require(&[Need::Root]);
    trials(MachineOptions::default(), 10, |random| vec![random.random_range(0..3)]).assert_nothing_lost();
}

#[test]
#[ignore = "needs root"]
fn all_nodes_lose_nothing() {
    require(&[Need::Root]);
    cut_all_nodes(DiskFormat::Ext4, 3);
}

#[test]
#[ignore = "long: ten power cuts, and needs root"]
fn all_nodes_lose_nothing_in_many_trials() {
    require(&[Need::Root]);
    cut_all_nodes(DiskFormat::Ext4, 10);
}

#[test]
#[ignore = "long: several power cuts, and needs root"]
fn all_nodes_lose_nothing_while_syncs_overlap() {
    require(&[Need::Root]);
    let mut machines =
        Machines::start(MachineOptions { sync_delay: Some(Duration::from_millis(2)), ..MachineOptions::default() });
    let mut findings = Findings::default();
    for number in 0..trial_count(5) {
        trial(&mut machines, number, &[0, 1, 2], &mut StdRng::seed_from_u64(number as u64), &mut findings);
    }
    assert!(machines.has_overlapping_syncs(), "the trials have not tested what they should");
    findings.assert_nothing_lost();
}

/// The other replicas have the records that the node lost. Its new boot id shows that it may have
/// lost some.
#[test]
#[ignore = "needs root"]
fn one_node_loses_nothing_though_its_acks_were_not_flushed() {
    require(&[Need::Root]);
    trials(without_flushes(), 3, |random| vec![random.random_range(0..3)]).assert_nothing_lost();
}

/// Checks the trials themselves: without flushes, a power cut of all nodes must lose acknowledged
/// records. A single cut may lose none, because a background flush on any node can save them.
#[test]
#[ignore = "needs root"]
fn all_nodes_lose_acks_that_were_not_flushed() {
    require(&[Need::Root]);
    const MAX_TRIALS: usize = 30;
    let mut machines = Machines::start(without_flushes());
    let mut findings = Findings::default();
    while findings.lost == 0 {
        let number = findings.trials;
        assert!(number < MAX_TRIALS, "{number} power cuts lost nothing that was never flushed");
        trial(&mut machines, number, &[0, 1, 2], &mut StdRng::seed_from_u64(number as u64), &mut findings);
    }
}

fn without_flushes() -> MachineOptions {
    MachineOptions { durability: "written", ..MachineOptions::default() }
}

pub fn cut_all_nodes(format: DiskFormat, default_count: usize) {
    let options = MachineOptions { format, ..MachineOptions::default() };
    trials(options, default_count, |_| vec![0, 1, 2]).assert_nothing_lost();
}

/// Runs trials. `choose` returns the nodes whose power is cut.
fn trials(options: MachineOptions, default_count: usize, choose: impl Fn(&mut StdRng) -> Vec<usize>) -> Findings {
    let mut findings = Findings::default();
    let mut machines: Option<Machines> = None;
    let started = Instant::now();
    for number in 0..trial_count(default_count) {
        if number % TRIALS_PER_CLUSTER == 0 {
            // Stop the old cluster first, so that both do not compete for the CPU.
            drop(machines.take());
        }
        let machines = machines.get_or_insert_with(|| Machines::start(options));
        let mut random = StdRng::seed_from_u64(number as u64);
        let nodes = choose(&mut random);
        trial(machines, number, &nodes, &mut random, &mut findings);
    }
    let Findings { trials, acked, lost, trials_with_loss, given_up, longest_wait, .. } = &findings;
    let Findings { compacted, retained, leftovers, .. } = &findings;
    println!(
        "{}: {trials} power cuts in {:.0} s, {acked} acked, {lost} of them lost in {trials_with_loss} trials, {given_up} given up; \
         a partition got no ack for {longest_wait:.1?} at the most; {compacted} compacted away, {retained} past \
         retention; left by the cuts: {leftovers}",
        options.durability,
        started.elapsed().as_secs_f64()
    );
    findings
}

fn trial(machines: &mut Machines, number: usize, nodes: &[usize], random: &mut StdRng, findings: &mut Findings) {
    let topic = format!("cut-{number}");
    // A few dirty logs are synced one by one, but many by one sync of the whole disk. Test both.
    let partitions = if random.random_bool(0.5) { 3 } else { 12 };
    let tools = machines.cluster.tools();
    tools.create_topic(&topic, partitions as usize, 3);
    let mut options = LoadOptions::new(&topic, partitions);
    options.value_bytes = random.random_range(10..8000);
    let loses_nothing = machines.durability == "flushed" || nodes.len() == 1;
    if !loses_nothing {
        // After a loss the broker rejects the producer's sequence numbers, and the producer retries
        // until its timeout.
        options.max_in_flight = 5;
        options.producer.delivery_timeout = Duration::from_secs(5);
    }
    let load = Load::start(machines.cluster.bootstrap_servers(), options);
    // If acknowledged records may be lost, these topics cannot be checked.
    let removals: &[Removal] = if loses_nothing { &[Removal::Compacted, Removal::Retained] } else { &[] };
    let living: Vec<ShrinkingTopic> =
        removals.iter().map(|removal| ShrinkingTopic::start(machines, number, *removal)).collect();
    living.iter().for_each(|topic| topic.wait_until_records_go(machines, nodes));
    load.wait_for_acks(random.random_range(1..2000), WAIT_TIMEOUT);
    // The cut can interrupt the creation of this topic's replicas.
    let new_topic = loses_nothing.then(|| format!("new-{number}"));
    new_topic.iter().for_each(|name| tools.create_topic(name, 3, 3));
    std::thread::park_timeout(Duration::from_micros(random.random_range(0..30_000)));

    machines.cut(nodes, || loses_nothing && random.random_bool(survival_probability(number)));
    findings.leftovers += machines.power_on(nodes);

    load.wait_for_acks(200, WAIT_TIMEOUT);
    let names: Vec<String> =
        living.iter().map(|topic| topic.name.clone()).chain([topic.clone()]).chain(new_topic).collect();
    names.iter().for_each(|name| tools.wait_until_in_sync(name, 3));
    let bootstrap = machines.cluster.bootstrap_servers();
    let ((report, found), reports) = std::thread::scope(|scope| {
        let bootstrap = &bootstrap;
        let ends: Vec<_> = living.into_iter().map(|topic| scope.spawn(|| topic.finish(bootstrap))).collect();
        (load.stop_and_read(), ends.into_iter().map(|end| end.join().expect("a topic can be read")).collect::<Vec<_>>())
    });
    let faults_before = findings.faults.len();
    findings.add_load(number, nodes, &report, &found);
    findings.add_topics(number, &reports);
    if findings.faults.len() > faults_before {
        machines.keep_evidence(&topic);
    } else if machines.durability == "flushed" {
        machines.assert_no_alarm();
    }
    names.iter().for_each(|name| tools.delete_topic(name));
}

impl Findings {
    fn add_load(&mut self, number: usize, nodes: &[usize], report: &LoadReport, found: &[Found]) {
        let verdict = report.history.judge(found);
        println!(
            "trial {number}: cut of {nodes:?}, {} acked: {verdict}; {} given up",
            report.history.len(),
            report.given_up.len()
        );
        report.given_up.iter().take(3).for_each(|line| println!("  {line}"));
        self.trials += 1;
        self.acked += report.history.len();
        let lost = verdict.lost.len() + verdict.unseen.len();
        self.lost += lost;
        self.trials_with_loss += usize::from(lost > 0);
        self.given_up += report.given_up.len();
        self.longest_wait = self.longest_wait.max(report.longest_wait);
        if !verdict.is_clean() {
            self.faults.push(format!("trial {number}: {verdict}"));
        }
    }

    fn add_topics(&mut self, number: usize, reports: &[TopicReport]) {
        for report in reports {
            println!("trial {number}: {report}");
            self.acked += report.acked;
            self.given_up += report.given_up;
            *(if report.removal == Removal::Compacted { &mut self.compacted } else { &mut self.retained }) +=
                report.gone;
            if report.fault.is_some() {
                self.faults.push(format!("trial {number}: {report}"));
            }
        }
    }

    /// Asserts that nothing was lost, and that some cuts interrupted compaction or retention.
    fn assert_nothing_lost(&self) {
        assert!(self.faults.is_empty(), "{}", self.faults.join(", "));
        assert_eq!(self.given_up, 0, "records were given up");
        assert!(self.compacted > 0, "nothing was compacted");
        assert!(self.retained > 0, "nothing was past retention");
        assert!(self.leftovers != Leftovers::default(), "no cut came while files were swapped or deleted");
    }
}
