//! What a run consists of: its sizes, its kinds of faults and its topics.

mod changelog;
mod fault;
mod lasting;
pub(crate) mod topics;

pub use fault::Fault;
pub use lasting::LastingFault;

use std::fmt;
use std::str::FromStr;
use std::time::Duration;

use raftsman_log::sim::Feature;
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};

/// `broker.session.timeout.ms` of every run.
pub(crate) const SESSION_TIMEOUT: Duration = Duration::from_millis(1000);

/// The parameters that determine a run.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Scenario {
    pub seed: u64,
    pub brokers: i32,
    /// The number of voters.
    pub controllers: i32,
    /// Whether the controllers have machines of their own, on which only the network fails. Otherwise they share those
    /// of the first brokers.
    pub dedicated: bool,
    /// A fault that stays in place while every partition must make progress.
    pub lasting: Option<LastingFault>,
    /// The number of topics that are created at the start.
    pub topics: usize,
    /// The number of partitions of each topic.
    pub partitions: i32,
    pub producers: usize,
    pub consumers: usize,
    /// Consumer groups, each with its own topic.
    pub groups: usize,
    /// The number of members of each group.
    pub members: usize,
    /// Clients with transactional ids.
    pub transactional: usize,
    /// Clients that copy the transactional clients' records. They share one group.
    pub copiers: usize,
    /// Share groups, each with its own topic.
    pub share_groups: usize,
    /// The features that the changelog topic combines: transactions, tombstones, compaction, DeleteRecords and tiering.
    /// Without any, there is no such topic.
    pub changelog: Vec<Feature>,
    /// Whether a broker joins, and brokers are unregistered.
    pub reshapes: bool,
    /// Whether topics come and go and settings change.
    pub administers: bool,
    /// Whether the first topic's compaction is turned off and on, and the topic is deleted and
    /// undeleted. No seed chooses this by itself.
    pub reconfigures: bool,
    /// Whether partitions are moved to other brokers.
    pub moves: bool,
    /// Whether brokers have two log directories and move replicas between them.
    pub directories: bool,
    /// Whether compaction and retention run often, and DeleteRecords is sent.
    pub living: bool,
    /// Whether changing sets of replicas are throttled.
    pub throttles: bool,
    /// Whether the first topic, and those of groups and transactions, are tiered.
    pub tiered: bool,
    /// Whether all topics are backed up to the bucket.
    pub backups: bool,
    /// Whether the bucket is sometimes slow, failing or down.
    pub bucket_fails: bool,
    /// Whether unclean elections are allowed. They may lose acknowledged records, so only the rules
    /// of one leader and of the bucket's objects are checked.
    pub unclean: bool,
    /// Whether the run ends with a controller outage, during which leaders must still accept
    /// records.
    pub outlives_controllers: bool,
    /// Whether each topic draws its durability. Otherwise all topics have `durability=flushed`.
    pub written: bool,
    /// Whether the clients' compacted topics have `cleanup.policy=compact,delete` and `retention.bytes`.
    pub limits_size: bool,
    /// The length of the phase with faults.
    pub stormy: Duration,
    /// The pause between two faults, on average.
    pub fault_interval: Duration,
    pub faults: Vec<Fault>,
    /// How many faults at most.
    pub max_faults: u32,
}

impl Scenario {
    pub fn from_seed(seed: u64) -> Scenario {
        let scenario = match seed % 5 {
            3 => Scenario::basic(seed).with_changelog(),
            4 => Scenario::only_changelog(seed),
            _ => Scenario::basic(seed),
        };
        Scenario {
            limits_size: StdRng::seed_from_u64(seed ^ 0x5eed_0000_0000_000d).random_range(0..3) == 0,
            ..scenario
        }
    }

    /// The seed's own workload and some of its faults. Half of the faults are impairments, and they are far enough apart
    /// for demotions to begin and end.
    pub fn impaired(seed: u64) -> Scenario {
        let plain = Scenario::from_seed(seed);
        let some = |faults: &[Fault]| Vec::from_iter(faults.iter().copied().cycle().skip(seed as usize % 97).take(4));
        let faults = [some(&plain.faults), some(Fault::IMPAIRMENTS)].concat();
        Scenario { stormy: Duration::from_secs(20), fault_interval: Duration::from_secs(2), faults, ..plain }
    }

    /// A random scenario without the changelog topic and without corruption.
    pub fn basic(seed: u64) -> Scenario {
        let mut rng = StdRng::seed_from_u64(seed ^ 0x5eed_0000_0000_0001);
        let controllers = if rng.random_range(0..6) == 0 { 1 } else { 3 };
        let written = rng.random_range(0..4) == 0;
        // Each run has only some kinds of faults. With all kinds in every run, bugs that need many
        // faults of one kind would rarely show.
        let share = rng.random_range(2..10);
        let mut faults: Vec<Fault> = Fault::ALL.iter().copied().filter(|_| rng.random_range(0..10) < share).collect();
        // Separate generators, so that these choices do not change the other values of a seed.
        let mut later = StdRng::seed_from_u64(seed ^ 0x5eed_0000_0000_0002);
        let mut latest = StdRng::seed_from_u64(seed ^ 0x5eed_0000_0000_0003);
        let mut newest = StdRng::seed_from_u64(seed ^ 0x5eed_0000_0000_0004);
        let mut transactions = StdRng::seed_from_u64(seed ^ 0x5eed_0000_0000_0005);
        let mut shares = StdRng::seed_from_u64(seed ^ 0x5eed_0000_0000_0008);
        let mut bucket = StdRng::seed_from_u64(seed ^ 0x5eed_0000_0000_0009);
        let controller_share = newest.random_range(0..10);
        faults.extend(Fault::CONTROLLER_FAULTS.iter().filter(|_| newest.random_range(0..10) < controller_share));
        let mut old_data = StdRng::seed_from_u64(seed ^ 0x5eed_0000_0000_000a);
        faults.extend(Fault::OLD_DATA.iter().filter(|_| old_data.random_range(0..3) == 0));
        faults.extend(some_impairments(seed));
        let unclean = newest.random_range(0..16) == 0;
        let groups = if later.random_range(0..2) == 0 { later.random_range(1..3) } else { 0 };
        let transactional = if transactions.random_range(0..3) == 0 { transactions.random_range(1..5) } else { 0 };
        let copiers = if transactional > 0 { transactions.random_range(0..3) } else { 0 };
        let is_late = StdRng::seed_from_u64(seed ^ 0x5eed_0000_0000_0020).random_bool(0.5);
        faults.extend((is_late && groups + transactional > 0).then_some(Fault::LateRequests));
        let scenario = Scenario {
            seed,
            groups,
            members: later.random_range(1..4),
            transactional,
            copiers,
            share_groups: if shares.random_range(0..3) == 0 { shares.random_range(1..3) } else { 0 },
            reshapes: later.random_range(0..4) == 0,
            living: later.random_range(0..3) == 0,
            throttles: latest.random_range(0..4) == 0,
            tiered: bucket.random_range(0..4) == 0,
            backups: bucket.random_range(0..8) == 0,
            bucket_fails: bucket.random_range(0..4) > 0,
            unclean,
            outlives_controllers: !unclean && newest.random_range(0..4) == 0,
            brokers: if rng.random_range(0..4) == 0 { 5 } else { 3 },
            controllers,
            dedicated: false,
            lasting: None,
            topics: rng.random_range(1..3),
            partitions: rng.random_range(1..3),
            producers: rng.random_range(1..4),
            consumers: rng.random_range(1..3),
            changelog: Vec::new(),
            moves: false,
            reconfigures: false,
            directories: StdRng::seed_from_u64(seed ^ 0x5eed_0000_0000_0007).random_range(0..3) == 0,
            administers: rng.random_range(0..3) == 0,
            written,
            limits_size: false,
            stormy: Duration::from_millis(rng.random_range(4000..12_000)),
            fault_interval: Duration::from_millis([150, 400, 1000, 2500][rng.random_range(0..4)]),
            faults,
            max_faults: u32::MAX,
        };
        // Where all brokers have all partitions there is little to move.
        let moves = scenario.brokers > 3 && StdRng::seed_from_u64(seed ^ 0x5eed_0000_0000_0006).random_range(0..2) == 0;
        Scenario { moves, ..scenario }
    }
}

/// Half of the seeds have none, so that the other faults stay frequent.
fn some_impairments(seed: u64) -> Vec<Fault> {
    let mut rng = StdRng::seed_from_u64(seed ^ 0x5eed_0000_0000_000c);
    let share = if rng.random_bool(0.5) { 0.4 } else { 0.0 };
    Fault::IMPAIRMENTS.iter().copied().filter(|_| rng.random_bool(share)).collect()
}

impl Scenario {
    /// The node ids of the controllers.
    pub(crate) fn voters(&self) -> Vec<i32> {
        let first = if self.dedicated { 101 } else { 1 };
        (first..first + self.controllers).collect()
    }

    /// Whether slowness is the only reason for a replica to leave an ISR.
    pub(crate) fn is_only_slow(&self) -> bool {
        let changes_replicas = self.reshapes || self.moves || self.outlives_controllers;
        !self.faults.is_empty()
            && self.faults.iter().all(|fault| Fault::SLOW_NODES.contains(fault))
            && !changes_replicas
    }

    /// The lowest `min.insync.replicas` of any topic. With `durability=written` and a value of `n`,
    /// `n - 1` replicas may lose power without a loss; with 1 a single power cut could lose data.
    pub(crate) fn min_insync_least(&self) -> i32 {
        if self.written && self.faults.contains(&Fault::PowerCut) { 2 } else { 1 }
    }
}

impl fmt::Display for Scenario {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let faults: Vec<String> = self.faults.iter().map(Fault::to_string).collect();
        let changelog: Vec<String> = self.changelog.iter().map(|feature| format!("{feature:?}")).collect();
        write!(
            f,
            "seed={} brokers={} controllers={} topics={} partitions={} producers={} consumers={} groups={} members={} transactional={} copiers={} share_groups={} reshapes={} living={} throttles={} unclean={} outlives_controllers={} administers={} moves={} directories={} written={} \
             limits_size={} reconfigures={} tiered={} backups={} bucket_fails={} stormy_ms={} fault_interval_ms={} faults_max={} dedicated={} lasting={} changelog={} faults={}",
            self.seed,
            self.brokers,
            self.controllers,
            self.topics,
            self.partitions,
            self.producers,
            self.consumers,
            self.groups,
            self.members,
            self.transactional,
            self.copiers,
            self.share_groups,
            self.reshapes,
            self.living,
            self.throttles,
            self.unclean,
            self.outlives_controllers,
            self.administers,
            self.moves,
            self.directories,
            self.written,
            self.limits_size,
            self.reconfigures,
            self.tiered,
            self.backups,
            self.bucket_fails,
            self.stormy.as_millis(),
            self.fault_interval.as_millis(),
            self.max_faults,
            self.dedicated,
            self.lasting.map(|fault| fault.to_string()).unwrap_or_default(),
            changelog.join(","),
            faults.join(",")
        )
    }
}

impl FromStr for Scenario {
    type Err = String;

    /// Parses what `Display` writes. A missing key gets the value that the seed gives it.
    fn from_str(text: &str) -> Result<Scenario, String> {
        fn parse<T: FromStr>(key: &str, value: &str) -> Result<T, String> {
            value.parse().map_err(|_| format!("{key}={value} is no value for it"))
        }
        let pairs: Vec<(&str, &str)> = text.split_whitespace().filter_map(|pair| pair.split_once('=')).collect();
        let seed = pairs.iter().find(|(key, _)| *key == "seed").ok_or("there is no seed= in it")?;
        let mut scenario = Scenario::from_seed(parse("seed", seed.1)?);
        for (key, value) in pairs {
            match key {
                "seed" => {}
                "brokers" => scenario.brokers = parse(key, value)?,
                "controllers" => scenario.controllers = parse(key, value)?,
                "dedicated" => scenario.dedicated = parse(key, value)?,
                "lasting" => scenario.lasting = (!value.is_empty()).then(|| value.parse()).transpose()?,
                "topics" => scenario.topics = parse(key, value)?,
                "partitions" => scenario.partitions = parse(key, value)?,
                "producers" => scenario.producers = parse(key, value)?,
                "consumers" => scenario.consumers = parse(key, value)?,
                "groups" => scenario.groups = parse(key, value)?,
                "members" => scenario.members = parse(key, value)?,
                "transactional" => scenario.transactional = parse(key, value)?,
                "copiers" => scenario.copiers = parse(key, value)?,
                "share_groups" => scenario.share_groups = parse(key, value)?,
                "reshapes" => scenario.reshapes = parse(key, value)?,
                "living" => scenario.living = parse(key, value)?,
                "throttles" => scenario.throttles = parse(key, value)?,
                "unclean" => scenario.unclean = parse(key, value)?,
                "outlives_controllers" => scenario.outlives_controllers = parse(key, value)?,
                "administers" => scenario.administers = parse(key, value)?,
                "reconfigures" => scenario.reconfigures = parse(key, value)?,
                "moves" => scenario.moves = parse(key, value)?,
                "directories" => scenario.directories = parse(key, value)?,
                "written" => scenario.written = parse(key, value)?,
                "limits_size" => scenario.limits_size = parse(key, value)?,
                "tiered" => scenario.tiered = parse(key, value)?,
                "backups" => scenario.backups = parse(key, value)?,
                "bucket_fails" => scenario.bucket_fails = parse(key, value)?,
                "stormy_ms" => scenario.stormy = Duration::from_millis(parse(key, value)?),
                "fault_interval_ms" => scenario.fault_interval = Duration::from_millis(parse(key, value)?),
                "faults_max" => scenario.max_faults = parse(key, value)?,
                "changelog" => scenario.changelog = changelog::parse_features(value)?,
                "faults" => {
                    let names = value.split(',').filter(|name| !name.is_empty());
                    scenario.faults = names.map(Fault::from_str).collect::<Result<_, _>>()?;
                }
                other => return Err(format!("{other} is nothing a scenario has")),
            }
        }
        Ok(scenario)
    }
}
