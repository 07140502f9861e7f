//! `raftsman takeover --check`: reports what a takeover would do to this node. The check only reads and takes no
//! lock, so Kafka may be running.

use std::fmt;
use std::os::unix::fs::MetadataExt;
use std::path::Path;

use raftsman_broker::coordinator::is_readable;
use raftsman_config::{ServerConfig, Warning};
use raftsman_log::dir::{ConversionForecast, SurveyedReplica, is_in_use, visit_records};
use raftsman_log::fs::{FileSystem, RealFs};
use raftsman_metadata::{MetadataImage, features};
use raftsman_settings::node::TAKEOVER_SKIP_UNREADABLE_RECORDS;
use raftsman_takeover::agreement::{Barrier, Decision, Direction, Report};
use raftsman_takeover::kraft::{KafkaMetadata, SegmentEnd, level};
use raftsman_takeover::{Findings, different_defaults};
use raftsman_types::MonotonicTime;
use rustix::fs::{Access, access};

use super::directories::{NodeDirectories, Owner};
use super::{TakeoverError, kafka_log, listeners, node, warnings};
use crate::node_security::NodeSecurity;
use crate::remote::remote_config;

const COORDINATOR_TOPICS: [&str; 3] = ["__consumer_offsets", "__transaction_state", "__share_group_state"];
/// Reads are retried, because a running Kafka appends to its files and deletes old ones.
const READ_ATTEMPTS: usize = 3;

/// The result of the check, which is displayed to the operator.
#[derive(Debug, Default)]
pub struct CheckReport {
    summary: Vec<String>,
    migrated: Vec<String>,
    defaults: Vec<String>,
    trials: Vec<String>,
    warnings: Vec<String>,
    findings: Findings,
}

/// `loaded` is the result of reading the node's settings. Settings that the node would reject are obstacles too.
pub fn check(loaded: Result<(ServerConfig, Vec<Warning>), impl fmt::Display>) -> CheckReport {
    let mut report = CheckReport::default();
    report.warnings = warnings::logged_by(|| {
        let checked = loaded.map_err(TakeoverError::of).and_then(|(config, warnings)| {
            report.findings.losses.extend(warnings.iter().map(Warning::to_string));
            report.check_node(&config)
        });
        report.findings.obstacles.extend(checked.err().map(|error| error.0));
    });
    report
}

/// Checks a node's listeners and records during a real takeover. The barrier checks the rest.
pub(super) fn dry_run(
    config: &ServerConfig,
    security: &NodeSecurity,
    directories: &NodeDirectories,
    image: &MetadataImage,
    replicas: &[SurveyedReplica],
) -> Result<Findings, TakeoverError> {
    let mut report = CheckReport::default();
    report.findings.obstacles = listeners::check(config, security, image)?.obstacles;
    report.check_records(config, directories, image, replicas)?;
    Ok(report.findings)
}

impl CheckReport {
    pub fn has_obstacles(&self) -> bool {
        !self.findings.obstacles.is_empty()
    }

    fn check_node(&mut self, config: &ServerConfig) -> Result<(), TakeoverError> {
        crate::network::raise_open_files();
        crate::network::thread_warning(config).inspect(|warning| tracing::warn!("{warning}"));
        self.findings.obstacles.extend(remote_config(config).err().map(|error| error.to_string()));
        let security = node::security(config).map_err(|error| self.findings.obstacles.push(error.0)).ok();
        let directories = NodeDirectories::read(config);
        let cluster_id = directories.cluster_id(expect_kafka(&directories)?)?;
        let is_running = self.check_access(&directories)?;
        let is_clean = !is_running && directories.was_stopped_cleanly();
        let end = if is_clean { SegmentEnd::Whole } else { SegmentEnd::MayBeTorn };
        // Read the replicas first, because a running Kafka changes them after its metadata.
        let replicas = node::replicas(&directories)?;
        let read = || kafka_log::read(&directories.metadata_directory(), end);
        let kafka = (1..READ_ATTEMPTS).fold(read(), |kafka, _| kafka.or_else(|_| read()))?;
        let state = match (is_running, is_clean) {
            (true, _) => "It is running: stop it on all nodes before you start Raftsman.",
            (_, false) if config.roles.broker => {
                "It was not stopped cleanly, so the start will check its newest records."
            }
            _ => "It is stopped.",
        };
        let release = level::release(kafka.metadata_version());
        self.summary
            .push(format!("Node {} of cluster {cluster_id} is Kafka {release} or later. {state}", config.node_id));
        let report = node::report(config, &cluster_id, Direction::FromKafka)?;
        let (image, findings) = node::import(config, &report, &kafka);
        self.findings.extend(findings);
        self.findings.extend(node::findings(config, &kafka));
        self.findings.obstacles.extend(node::missing_directories(config, &directories, &replicas, &kafka));
        let newer = Report { newer_replicas: node::newer_replicas(&replicas, &kafka), ..report.clone() };
        self.findings.obstacles.extend(newer.replicas_ahead_of(&kafka));
        if let Some(security) = &security {
            security.certificates.warn();
            let checked = listeners::check(config, security, &image)?;
            self.trials = checked.trials;
            self.findings.obstacles.extend(checked.obstacles);
            self.findings.obstacles.extend(listeners::revived_password(config, security, &image));
        }
        self.describe(&image, &kafka, &replicas);
        self.check_records(config, &directories, &image, &replicas)?;
        // `node::findings` has checked the authorizer.
        let report = Report { position: kafka.position, has_authorizer: true, ..report };
        self.check_agreement(config, &image, &kafka, report);
        let defaults = different_defaults(&kafka, &config.settings.given()).into_iter();
        self.defaults
            .extend(defaults.map(|(key, ours, kafkas)| format!("{key} is {ours}; as in Kafka: {key}={kafkas}")));
        Ok(())
    }

    /// Returns whether a process has locked the directories.
    fn check_access(&mut self, directories: &NodeDirectories) -> Result<bool, TakeoverError> {
        let mut is_running = false;
        for path in directories.paths() {
            is_running |= is_in_use(path).map_err(TakeoverError::of)?;
            let (owner, path_text) = (std::fs::metadata(path).map_err(TakeoverError::at(path))?.uid(), path.display());
            if access(path, Access::WRITE_OK).is_err() {
                self.findings
                    .obstacles
                    .push(format!("this user cannot write {path_text}: run Raftsman as user {owner}"));
            } else if owner != rustix::process::geteuid().as_raw() {
                self.summary.push(format!(
                    "{path_text} belongs to user {owner}. Run Raftsman as Kafka's user or as root, so that a \
                     rollback is possible."
                ));
            }
        }
        Ok(is_running)
    }

    fn describe(&mut self, image: &MetadataImage, kafka: &KafkaMetadata, replicas: &[SurveyedReplica]) {
        let partitions: usize = image.topics.values().map(|topic| topic.partitions.len()).sum();
        let features: Vec<String> = kafka.features.iter().map(|(name, level)| format!("{name}={level}")).collect();
        let settings: usize = image.configs.values().map(|settings| settings.len()).sum();
        self.migrated.extend([
            format!(
                "topics: {}, partitions: {partitions}, being reassigned: {}",
                image.topics.len(),
                image.moving.len()
            ),
            format!("dynamic settings: {settings}, quotas: {}", image.quotas.len()),
            format!(
                "SCRAM passwords: {}, ACLs: {}, tokens: {}",
                image.scram_users.len(),
                image.acls.len(),
                image.tokens.len()
            ),
            format!("features: {}", features.join(", ")),
            format!("replicas on this node: {}, with their producers and open transactions", replicas.len()),
        ]);
    }

    fn check_records(
        &mut self,
        config: &ServerConfig,
        directories: &NodeDirectories,
        image: &MetadataImage,
        replicas: &[SurveyedReplica],
    ) -> Result<(), TakeoverError> {
        let (mut records, may_skip) = (0, config.settings.flag(TAKEOVER_SKIP_UNREADABLE_RECORDS));
        for replica in replicas {
            if COORDINATOR_TOPICS.contains(&replica.topic.as_str()) {
                records += self.count_readable(replica, image, may_skip)?;
            }
        }
        self.migrated.push(format!("records of groups, offsets and transactions on this node: {records}"));
        directories.log_dirs().try_for_each(|directory| self.check_old_messages(directory, replicas))
    }

    fn check_old_messages(&mut self, directory: &Path, replicas: &[SurveyedReplica]) -> Result<(), TakeoverError> {
        let mut forecast = ConversionForecast::default();
        for replica in replicas.iter().filter(|replica| replica.path.parent() == Some(directory)) {
            forecast.add(&replica.path).map_err(TakeoverError::of)?;
        }
        let (old, needed, path) = (forecast.bytes, forecast.needed_bytes(), directory.display());
        let old_messages = "messages from before Kafka 0.11";
        if old > 0 {
            self.migrated.push(format!("bytes of {old_messages} in {path}, converted at startup: {old}"));
        }
        let free = RealFs::new().space(directory).map_err(TakeoverError::at(directory))?.free;
        let obstacles = &mut self.findings.obstacles;
        if free < needed {
            obstacles.push(format!(
                "converting the {old_messages} takes {needed} bytes in {path}, and {free} are free: free disk space"
            ));
        }
        obstacles.extend(forecast.problems.iter().map(|problem| {
            format!("{old_messages} cannot be converted ({problem}): remove them with kafka-delete-records under Kafka")
        }));
        Ok(())
    }

    fn count_readable(
        &mut self,
        replica: &SurveyedReplica,
        image: &MetadataImage,
        may_skip: bool,
    ) -> Result<u64, TakeoverError> {
        let lacks_consumer_groups = replica.topic == COORDINATOR_TOPICS[0] && !features::serves_consumer_groups(image);
        let check = |key: &[u8], value: Option<&[u8]>| match key {
            [0, 3..=8, ..] if lacks_consumer_groups && value.is_some() => {
                Err("they are from the preview of consumer groups, which need group.version=1 here".to_owned())
            }
            _ => is_readable(&replica.topic, key, value),
        };
        let (mut readable, mut unreadable, mut first) = (0, 0, None);
        let visited = visit_records(&replica.path, |key, value| match key.map(|key| check(key, value)) {
            Some(Err(why)) => {
                unreadable += 1;
                first.get_or_insert(why);
            }
            _ => readable += 1,
        });
        visited.map_err(TakeoverError::of)?;
        let path = replica.path.display();
        match first.map(|why| format!("{unreadable} records of {path} would be skipped: {why}")) {
            Some(loss) if !may_skip => {
                self.findings
                    .obstacles
                    .push(format!("{loss}; to accept that, set {TAKEOVER_SKIP_UNREADABLE_RECORDS}=true"));
            }
            loss => self.findings.losses.extend(loss),
        }
        Ok(readable)
    }

    /// Evaluates a barrier with only this node's report.
    fn check_agreement(&mut self, config: &ServerConfig, image: &MetadataImage, kafka: &KafkaMetadata, report: Report) {
        let mut barrier = Barrier::new(report.clone(), node::voters(config, kafka), image, Some(kafka.clone()), None);
        let nodes: Vec<String> = barrier.required().map(|id| id.to_string()).collect();
        if nodes.len() > 1 {
            self.summary.push(format!("The takeover waits for nodes {}: check each of them.", nodes.join(", ")));
        }
        if let Decision::Stop(obstacle) = barrier.on_report(MonotonicTime::from_millis(0), report) {
            self.findings.obstacles.push(obstacle);
        }
    }
}

fn expect_kafka(directories: &NodeDirectories) -> Result<Owner, TakeoverError> {
    let directory = directories.metadata_directory();
    Err(TakeoverError(match directories.owner()? {
        Owner::Kafka => return Ok(Owner::Kafka),
        Owner::Raftsman if kafka_log::exists(&directory) || directories.has_raftsman_log() => {
            "this node already belongs to Raftsman".into()
        }
        Owner::Raftsman => {
            format!("{} has no metadata log of Kafka: check log.dirs and metadata.log.dir", directory.display())
        }
        Owner::Arriving => "the takeover has begun: start Raftsman on all nodes".into(),
        Owner::Leaving => "the rollback has begun: finish it with raftsman takeover --back on all nodes".into(),
    }))
}

impl fmt::Display for CheckReport {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.summary.iter().try_for_each(|line| writeln!(f, "{line}"))?;
        let sections = [
            ("Comes along", &self.migrated),
            ("Does not come along, or has no effect", &self.findings.losses),
            ("Defaults that differ", &self.defaults),
            ("Authentication of the node to itself", &self.trials),
            ("Warnings", &self.warnings),
            ("Stands in the way", &self.findings.obstacles),
        ];
        for (title, lines) in sections.into_iter().filter(|(_, lines)| !lines.is_empty()) {
            writeln!(f, "\n{title}:")?;
            lines.iter().try_for_each(|line| writeln!(f, "  - {line}"))?;
        }
        f.write_str(if self.has_obstacles() {
            "\nNot ready for a takeover."
        } else {
            "\nNothing stands in the way on this node."
        })
    }
}
