//! Compares what `raftsman health` reports with what happens to applications.
//!
//! A test starts an [`Oracle`], stages a fault, calls [`Oracle::expect`], ends the fault, and calls
//! [`Oracle::expect_recovery`].

use std::thread::sleep;
use std::time::{Duration, Instant};

use raftsman_client::NewTopic;
use raftsman_testkit::{Access, ClusterOptions, ProcessCluster, ProcessNode, WAIT_TIMEOUT, timed_out, wait_until};

use super::applications::{Applications, RunningApplications, TOPIC};
use super::check::Check;
use super::firewall::listener_address;
use crate::links::rig::Side;

/// Once applications have been failing for this long, `health` must fail and name the cause.
pub const DETECTION_LIMIT: Duration = Duration::from_secs(30);
/// The number of consecutive checks that must have the expected result.
const STEADY_CHECKS: usize = 3;
/// How long applications must stand still beside these checks, so that a failover does not count as an outage.
const MIN_OUTAGE: Duration = Duration::from_secs(4);
const CHECK_INTERVAL: Duration = Duration::from_millis(500);
/// The listener that [`Oracle::add_client_listener`] adds.
pub const CLIENTS: &str = "CLIENTS";

const SETTINGS: [(&str, &str); 7] = [
    ("transaction.state.log.num.partitions", "1"),
    ("offsets.topic.num.partitions", "1"),
    ("share.coordinator.state.topic.num.partitions", "1"),
    ("group.initial.rebalance.delay.ms", "0"),
    // The log directories are checked at the same interval.
    ("replica.high.watermark.checkpoint.interval.ms", "500"),
    // With the defaults, a busy machine would add faults of its own.
    ("broker.session.timeout.ms", "4000"),
    ("broker.demotion.threshold.ms", "2000"),
];

/// What a fault means for the applications and for `health`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Effect {
    /// The applications stop, and `health` fails.
    Outage,
    /// The applications continue, but data or other clients are at risk, and `health` fails.
    Risk,
    /// The applications continue, and `health` fails only with `--fail-on-warnings`.
    Warning,
}

pub struct Oracle {
    /// First, so that the applications end before the nodes.
    running: Option<RunningApplications>,
    pub applications: Applications,
    pub cluster: ProcessCluster,
    /// Where `health` connects.
    pub operator: Access,
    /// The replicas of each partition of the applications' topic.
    pub assignments: Vec<Vec<i32>>,
    /// Warnings that the test's cluster has without any fault.
    pub standing_warnings: &'static [&'static str],
}

pub fn options(nodes: usize, settings: &[(&str, &str)]) -> ClusterOptions {
    ClusterOptions::new(nodes, &[&SETTINGS, settings].concat())
}

impl Oracle {
    /// Starts a cluster and the applications.
    pub fn start(options: &ClusterOptions) -> Oracle {
        let mut oracle = Oracle::prepare(options);
        oracle.launch();
        oracle
    }

    /// Configures a cluster in which every broker leads one partition of the topic and follows the others.
    pub fn prepare(options: &ClusterOptions) -> Oracle {
        let cluster = ProcessCluster::prepare(options);
        let brokers = cluster.nodes.len() as i32;
        let replicas = |first| (0..brokers).map(|step| (first + step) % brokers + 1).collect();
        Oracle {
            running: None,
            applications: Applications::new(cluster.bootstrap_servers(), cluster.nodes.len()),
            operator: cluster.access(),
            assignments: (0..brokers).map(replicas).collect(),
            standing_warnings: &[],
            cluster,
        }
    }

    /// Gives the applications their own listener, [`CLIENTS`]. The nodes and the operator keep the other one.
    pub fn add_client_listener(&mut self, protocol: &str) {
        for node in &mut self.cluster.nodes {
            let listeners = node.setting("listeners").expect("a node has listeners");
            node.set("listeners", &format!("{listeners},{CLIENTS}://{}", node.free_address()));
            let protocols = format!("PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,{CLIENTS}:{protocol}");
            node.set("listener.security.protocol.map", &protocols);
        }
        let addresses = self.cluster.nodes.iter().map(|node| listener_address(node, CLIENTS).to_string());
        self.applications.servers = Vec::from_iter(addresses).join(",");
    }

    /// Starts the nodes and the applications, and waits until these work and `health` has no finding.
    pub fn launch(&mut self) {
        self.launch_nodes();
        self.start_applications();
        self.expect_no_findings(1);
    }

    /// Starts the nodes and creates the topic.
    pub fn launch_nodes(&mut self) {
        self.cluster.start_nodes();
        let topic = NewTopic { name: TOPIC.to_owned(), assignments: self.assignments.clone(), ..NewTopic::default() };
        self.cluster.tools().create(&topic);
    }

    pub fn start_applications(&mut self) {
        self.running = Some(self.applications.start());
    }

    pub fn stop_applications(&mut self) {
        self.running.take().expect("the applications are running").stop();
    }

    pub fn node(&mut self, id: i32) -> &mut ProcessNode {
        self.cluster.node(id)
    }

    /// Shuts a node down in order, applies a change, and starts the node again.
    pub fn restart(&mut self, id: i32, change: impl FnOnce(&mut ProcessNode)) {
        let node = self.node(id);
        assert!(node.stop(WAIT_TIMEOUT).is_some_and(|status| status.success()), "node {id} shuts down");
        change(node);
        node.start();
    }

    pub fn admin(&self) -> Side {
        Side(self.cluster.access())
    }

    /// Runs a `raftsman` command line until it succeeds, because a node may be starting.
    #[track_caller]
    pub fn run(&self, line: &str) {
        wait_until(line, WAIT_TIMEOUT, || {
            let failure = self.admin().try_run(line).err();
            failure.inspect(|error| eprintln!("{error}")).inspect(|_| sleep(CHECK_INTERVAL)).is_none()
        });
    }

    /// Runs `health`, and leaves out the standing warnings.
    pub fn check(&self, flags: &[&str]) -> Check {
        let mut check = Check::run(&self.operator, flags);
        check.findings.retain(|it| it.fails_the_check() || !self.standing_warnings.contains(&it.condition.as_str()));
        check
    }

    /// Waits until `health` steadily names this cause first, and confirms the effect on the applications.
    #[track_caller]
    pub fn expect(&self, effect: Effect, cause: &str) {
        self.expect_with(effect, cause, &[]);
    }

    /// Like [`Oracle::expect`], and these consequences must be among the findings.
    #[track_caller]
    pub fn expect_with(&self, effect: Effect, cause: &str, consequences: &[&str]) {
        self.expect_verdict(effect, cause, |check| judge(check, effect, cause, consequences));
    }

    /// Expects an outage in which `health` cannot connect either, so that its error has to name the cause.
    #[track_caller]
    pub fn expect_error(&self, cause: &str) {
        self.expect_verdict(Effect::Outage, cause, |check| match &check.error {
            Some(error) if error.contains(cause) && !check.passed => Ok(()),
            _ => Err(format!("there is no error with {cause:?}")),
        });
    }

    #[track_caller]
    fn expect_verdict(&self, effect: Effect, cause: &str, judge: impl Fn(&Check) -> Result<(), String>) {
        let staged = Instant::now();
        // Progress from before the fault is at least as old as the fault.
        let failing_since = |now: Instant| now.checked_sub(DETECTION_LIMIT).filter(|since| *since > staged);
        let mut streak = Streak::new(format!("{effect:?} because of {cause}"));
        while !streak.is_complete(STEADY_CHECKS) {
            let started = Instant::now();
            let check = self.check(&[]);
            let mut verdict = judge(&check);
            if let (Err(why), Some(since)) = (&verdict, failing_since(started)) {
                let have_worked = self.applications.have_worked_since(since);
                assert!(have_worked, "applications have been failing for {DETECTION_LIMIT:?}, but {why}: {check}");
            }
            if verdict.is_ok() && effect == Effect::Warning && self.check(&["--fail-on-warnings"]).passed {
                verdict = Err("--fail-on-warnings passes".to_owned());
            }
            let since = streak.add(started, verdict, &check);
            let have_worked = self.applications.have_worked_since(since);
            match effect {
                Effect::Outage if have_worked => streak.reset("the applications still work"),
                Effect::Outage if since.elapsed() < MIN_OUTAGE => streak.extend("the outage is too short"),
                Effect::Risk | Effect::Warning if !have_worked => streak.extend("the applications do not work"),
                _ => {}
            }
        }
    }

    /// Waits until all findings have cleared and the applications work.
    #[track_caller]
    pub fn expect_recovery(self) {
        self.expect_no_findings(STEADY_CHECKS);
    }

    /// Waits for this number of consecutive checks without a finding, while the applications work if they run.
    #[track_caller]
    pub fn expect_no_findings(&self, checks: usize) {
        let flags: &[&str] = if self.standing_warnings.is_empty() { &["--fail-on-warnings"] } else { &[] };
        let mut streak = Streak::new("no findings".to_owned());
        while !streak.is_complete(checks) {
            let started = Instant::now();
            let check = self.check(flags);
            let is_clear = check.passed && check.findings.is_empty();
            let since = streak.add(started, if is_clear { Ok(()) } else { Err("findings remain".into()) }, &check);
            if self.running.is_some() && !self.applications.have_worked_since(since) {
                streak.extend("the applications do not work");
            }
        }
    }
}

/// Whether a check has the expected exit code and findings. Only the cause may have a remedy.
fn judge(check: &Check, effect: Effect, cause: &str, consequences: &[&str]) -> Result<(), String> {
    let Some((first, others)) = check.findings.split_first().filter(|(first, _)| first.condition == cause) else {
        return Err(format!("the first finding is not {cause}"));
    };
    if check.passed != (effect == Effect::Warning) {
        return Err("the exit code is wrong".to_owned());
    }
    if !first.has_remedy {
        return Err("the cause has no remedy".to_owned());
    }
    if let Some(other) = others.iter().find(|other| other.fails_the_check() && other.has_remedy) {
        return Err(format!("{} has a remedy of its own", other.condition));
    }
    match consequences.iter().find(|consequence| !check.conditions().contains(consequence)) {
        Some(missing) => Err(format!("{missing} is not reported")),
        None => Ok(()),
    }
}

/// Counts consecutive checks with the expected result, and prints each change of the findings.
struct Streak {
    goal: String,
    began: Instant,
    /// When the first of the counted checks started.
    since: Instant,
    length: usize,
    /// Why the streak cannot be complete yet.
    obstacle: Option<String>,
    last_check: String,
    last_summary: String,
}

impl Streak {
    fn new(goal: String) -> Streak {
        let (now, text) = (Instant::now(), String::new);
        Streak { goal, began: now, since: now, length: 0, obstacle: None, last_check: text(), last_summary: text() }
    }

    /// Returns when the streak began.
    fn add(&mut self, started: Instant, verdict: Result<(), String>, check: &Check) -> Instant {
        let summary = format!("{} {:?} {verdict:?}", check.passed, check.conditions());
        if summary != self.last_summary {
            println!("{:.1?} into the wait for {}: {verdict:?}, {check}", self.began.elapsed(), self.goal);
        }
        (self.last_summary, self.last_check) = (summary, check.to_string());
        if self.length == 0 {
            self.since = started;
        }
        self.length = if verdict.is_ok() { self.length + 1 } else { 0 };
        self.obstacle = verdict.err();
        self.since
    }

    fn reset(&mut self, why: &str) {
        self.length = 0;
        self.extend(why);
    }

    /// Requires another check.
    fn extend(&mut self, why: &str) {
        self.obstacle.get_or_insert_with(|| why.to_owned());
    }

    /// Pauses before the next check if the streak is incomplete.
    ///
    /// # Panics
    /// The wait has timed out.
    #[track_caller]
    fn is_complete(&self, length: usize) -> bool {
        if self.length >= length && self.obstacle.is_none() {
            println!("{:.1?} until {}", self.began.elapsed(), self.goal);
            return true;
        }
        let (waited, why) = (timed_out(&self.goal, WAIT_TIMEOUT), self.obstacle.as_deref().unwrap_or("it is unsteady"));
        assert!(self.began.elapsed() < WAIT_TIMEOUT, "{waited}: {why}: {}", self.last_check);
        if !self.last_check.is_empty() {
            sleep(CHECK_INTERVAL);
        }
        false
    }
}

#[test]
fn only_the_right_exit_code_cause_and_remedies_are_accepted() {
    use serde_json::json;
    let finding = |condition, remedy| json!({ "condition": condition, "severity": "problem", "remedy": remedy });
    let is_accepted = |ok: bool, findings: &[(&'static str, Option<&'static str>)]| {
        let findings = Vec::from_iter(findings.iter().map(|(condition, remedy)| finding(*condition, *remedy)));
        let check = Check::from_json(&json!({ "ok": ok, "findings": findings }));
        judge(&check, Effect::Outage, "fenced", &["offline"]).is_ok()
    };
    let (cause, consequence) = (("fenced", Some("Start it")), ("offline", None));
    assert!(is_accepted(false, &[cause, consequence]));
    assert!(!is_accepted(true, &[cause, consequence]));
    assert!(!is_accepted(false, &[]));
    assert!(!is_accepted(false, &[cause]));
    assert!(!is_accepted(false, &[consequence, cause]));
    assert!(!is_accepted(false, &[("fenced", None), consequence]));
    assert!(!is_accepted(false, &[cause, ("offline", Some("Elect a leader"))]));
}
