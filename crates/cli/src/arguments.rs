use std::ffi::OsString;

use clap::{Args, Parser, Subcommand};

/// A Kafka cluster and its tools in one program.
#[derive(Debug, Parser)]
#[command(name = "raftsman", version, about, propagate_version = true)]
pub struct Arguments {
    /// What goes to stderr: error, warn, info, debug, or a filter as in RUST_LOG, which this
    /// overrides.
    #[arg(long, global = true, value_name = "LEVEL")]
    pub log_level: Option<String>,
    /// What to do.
    #[command(subcommand)]
    pub command: Command,
}

/// The commands.
#[derive(Debug, Subcommand)]
pub enum Command {
    /// Start one node.
    Server(crate::server::ServerArguments),
    /// Check a node of Apache Kafka before Raftsman takes it over, or give a cluster back to Kafka.
    Takeover(crate::takeover::TakeoverArguments),
    /// Start a cluster of several nodes on this machine.
    Cluster(crate::cluster::Arguments),
    /// Kill nodes of a cluster under load and show that nothing is lost.
    Demo(crate::demo::Arguments),
    /// Make the certificates, an administrator and the settings for a closed cluster.
    Secure(crate::secure::SecureArguments),
    /// Say whether a cluster is well: exit code 0 if it is.
    Health(crate::health::HealthArguments),
    /// Spread replicas evenly over the brokers, or empty a broker that is to leave.
    Balance(crate::balance::BalanceArguments),
    /// List deleted topics, and bring one back.
    Topics(crate::deleted_topics::Arguments),
    /// Bring a cluster or a topic back from the backups in a bucket.
    Restore(crate::restore::RestoreArguments),
    /// Check, compare, register, list and show schemas in Avro, Protobuf or JSON Schema.
    Schemas(crate::schemas::SchemasArguments),
    /// What the pods of the Helm chart run.
    #[command(subcommand, hide = true)]
    Kubernetes(crate::kubernetes::KubernetesCommand),
    /// Create, list, describe, change and delete topics, as kafka-topics.sh does.
    KafkaTopics(crate::topics::TopicsArguments),
    /// List, describe and delete consumer groups and move their offsets, as
    /// kafka-consumer-groups.sh does.
    KafkaConsumerGroups(crate::consumer_groups::ConsumerGroupsArguments),
    /// List, describe and delete share groups and move their offsets, as kafka-share-groups.sh does.
    KafkaShareGroups(crate::share_groups::ShareGroupsArguments),
    /// List, describe, reset and delete groups of Kafka Streams applications, as kafka-streams-groups.sh does.
    KafkaStreamsGroups(crate::streams_groups::StreamsGroupsArguments),
    /// Show and change settings of topics, brokers and others, as kafka-configs.sh does.
    KafkaConfigs(crate::configs::ConfigsArguments),
    /// Add, remove and list ACLs, as kafka-acls.sh does.
    KafkaAcls(crate::acls::AclsArguments),
    /// Print offsets of partitions, as kafka-get-offsets.sh does.
    KafkaGetOffsets(crate::get_offsets::GetOffsetsArguments),
    /// List groups of all kinds, as kafka-groups.sh does.
    KafkaGroups(crate::groups::GroupsArguments),
    /// Choose which of their own metrics clients send, as kafka-client-metrics.sh does.
    KafkaClientMetrics(crate::client_metrics::ClientMetricsArguments),
    /// Create, renew, end and list delegation tokens, as kafka-delegation-tokens.sh does.
    KafkaDelegationTokens(crate::delegation_tokens::DelegationTokensArguments),
    /// Elect leaders of partitions, as kafka-leader-election.sh does.
    KafkaLeaderElection(crate::leader_election::LeaderElectionArguments),
    /// Show which requests the brokers serve, as kafka-broker-api-versions.sh does.
    KafkaBrokerApiVersions(crate::broker_api_versions::BrokerApiVersionsArguments),
    /// Print a cluster's id and nodes, or forget a broker, as kafka-cluster.sh does.
    KafkaCluster(crate::kafka_cluster::KafkaClusterArguments),
    /// Show the state of the controllers, as kafka-metadata-quorum.sh does.
    KafkaMetadataQuorum(crate::metadata_quorum::MetadataQuorumArguments),
    /// Show and change levels of features, as kafka-features.sh does.
    KafkaFeatures(crate::features::FeaturesArguments),
    /// Show transactions and end hanging ones, as kafka-transactions.sh does.
    KafkaTransactions(crate::transactions::TransactionsArguments),
    /// Move replicas to other brokers, as kafka-reassign-partitions.sh does.
    KafkaReassignPartitions(crate::reassign_partitions::ReassignPartitionsArguments),
    /// Let a Kafka Streams application start over, as kafka-streams-application-reset.sh does.
    KafkaStreamsApplicationReset(crate::streams_reset::StreamsResetArguments),
    /// Show a node's directories and draw ids, as kafka-storage.sh does.
    KafkaStorage(crate::storage::StorageArguments),
    /// Start a node, as kafka-server-start.sh does.
    KafkaServerStart(crate::server_process::ServerStartArguments),
    /// Stop the nodes on this machine, as kafka-server-stop.sh does.
    KafkaServerStop(crate::server_process::ServerStopArguments),
    /// Delete the oldest records of partitions, as kafka-delete-records.sh does.
    KafkaDeleteRecords(crate::delete_records::DeleteRecordsArguments),
    /// Show which replicas the brokers' log directories hold, as kafka-log-dirs.sh does.
    KafkaLogDirs(crate::log_dirs::LogDirsArguments),
    /// Show what is in the files of a log, as kafka-dump-log.sh does.
    #[command(alias = "kafka-dump-log")]
    DumpLog(crate::dump_log::DumpLogArguments),
    /// Send lines from standard input to a topic, as kafka-console-producer.sh does.
    KafkaConsoleProducer(crate::console_producer::ProducerArguments),
    /// Print the records of a topic, as kafka-console-consumer.sh does.
    KafkaConsoleConsumer(crate::console_consumer::ConsumerArguments),
    /// Print records as a member of a share group, as kafka-console-share-consumer.sh does.
    KafkaConsoleShareConsumer(crate::console_share_consumer::ShareConsumerArguments),
    /// Measure how fast records are written, as kafka-producer-perf-test.sh does.
    KafkaProducerPerfTest(crate::performance::ProducerPerformanceArguments),
    /// Measure how fast records are read, as kafka-consumer-perf-test.sh does.
    KafkaConsumerPerfTest(crate::performance::ConsumerPerformanceArguments),
    /// Measure how long records take from a producer to a consumer, as kafka-e2e-latency.sh does.
    KafkaE2eLatency(crate::performance::LatencyArguments),
    /// Write counted records and print what becomes of each, as kafka-verifiable-producer.sh does.
    KafkaVerifiableProducer(crate::verifiable::VerifiableProducerArguments),
    /// Read records in a group and print what happens, as kafka-verifiable-consumer.sh does.
    KafkaVerifiableConsumer(crate::verifiable::VerifiableConsumerArguments),
    /// Print the completion of a shell.
    Completion(crate::manual::CompletionArguments),
    /// Print this program's page for `man`.
    #[command(hide = true)]
    Manual,
    /// Run the tool that a class of Kafka belongs to, as kafka-run-class.sh does.
    KafkaRunClass(RunClassArguments),
}

impl Command {
    /// Whether the command starts its own logging, or none.
    pub fn starts_logging(&self) -> bool {
        matches!(
            self,
            Command::Server(_)
                | Command::Takeover(_)
                | Command::KafkaServerStart(_)
                | Command::Kubernetes(crate::kubernetes::KubernetesCommand::Node(_))
                | Command::Cluster(_)
                | Command::Demo(_)
                | Command::KafkaRunClass(_)
        )
    }
}

/// `raftsman kafka-run-class`.
#[derive(Debug, Args)]
pub struct RunClassArguments {
    /// The class, kafka.tools.GetOffsetShell for one, and its arguments.
    #[arg(trailing_var_arg = true, allow_hyphen_values = true, value_name = "CLASS")]
    pub words: Vec<OsString>,
}

#[cfg(test)]
mod tests {
    use std::path::PathBuf;

    use clap::CommandFactory;

    use super::*;

    #[test]
    fn the_grammar_is_sound() {
        Arguments::command().debug_assert();
    }

    fn parse(line: &str) -> Result<Command, String> {
        let words = std::iter::once("raftsman").chain(line.split_whitespace());
        Arguments::try_parse_from(words).map(|arguments| arguments.command).map_err(|error| error.to_string())
    }

    #[test]
    fn commands_with_their_defaults() {
        let Ok(Command::Server(server)) = parse("server a.properties --override a=b --override c=d=e") else {
            panic!()
        };
        assert_eq!(server.properties, Some(PathBuf::from("a.properties")));
        assert_eq!(server.overrides, [("a".to_owned(), "b".to_owned()), ("c".to_owned(), "d=e".to_owned())]);
        assert!(matches!(parse("cluster --nodes 3 --base-port 9092 --dir d"), Ok(Command::Cluster(_))));
        assert!(matches!(parse("demo --kills 9 --partitions 6 --tamper swap"), Ok(Command::Demo(_))));
        let Ok(Command::Health(health)) = parse("health --log-level debug") else { panic!() };
        assert_eq!(health.bootstrap_server, "127.0.0.1:9092");
    }

    #[test]
    fn what_is_wrong_is_refused() {
        for line in
            ["", "nonsense", "server --override x", "server --override =x", "cluster --nodes 0", "demo --tamper x"]
        {
            assert!(parse(line).is_err(), "{line}");
        }
    }
}
