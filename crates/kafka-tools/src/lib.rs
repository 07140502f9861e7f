//! Kafka's command-line tools. They are clients, and do not depend on the broker or the controller.
//!
//! Reading order: [`Tool`] (the list), `raftsman_cli_support::kafka` (what the tools share), then one module per tool.
//! A larger tool has `arguments`, `execute` and a file for its output.

pub mod acls;
mod broker_api_versions;
mod client_metrics;
mod configs;
pub mod console_consumer;
pub mod console_producer;
mod console_share_consumer;
mod consumer_groups;
mod delegation_tokens;
mod delete_records;
mod dump_log;
pub mod features;
mod get_offsets;
mod groups;
mod kafka_cluster;
mod leader_election;
mod log_dirs;
mod metadata_quorum;
mod performance;
pub mod reassign_partitions;
mod share_groups;
mod streams_groups;
mod streams_reset;
mod topics;
mod transactions;
mod verifiable;

use std::process::ExitCode;

use raftsman_cli_support::failure::Failure;

// No doc comment: clap would use it as the program's description.
#[derive(Debug, clap::Subcommand)]
pub enum Tool {
    /// Create, list, describe, change and delete topics, as kafka-topics.sh does.
    KafkaTopics(topics::TopicsArguments),
    /// List, describe and delete consumer groups and reset their offsets, as
    /// kafka-consumer-groups.sh does.
    KafkaConsumerGroups(consumer_groups::ConsumerGroupsArguments),
    /// List, describe and delete share groups and reset their offsets, as kafka-share-groups.sh
    /// does.
    KafkaShareGroups(share_groups::ShareGroupsArguments),
    /// List, describe, reset and delete groups of Kafka Streams applications, as kafka-streams-groups.sh does.
    KafkaStreamsGroups(streams_groups::StreamsGroupsArguments),
    /// Show and change settings of topics, brokers and others, as kafka-configs.sh does.
    KafkaConfigs(configs::ConfigsArguments),
    /// Add, remove and list ACLs, as kafka-acls.sh does.
    KafkaAcls(acls::AclsArguments),
    /// Print offsets of partitions, as kafka-get-offsets.sh does.
    KafkaGetOffsets(get_offsets::GetOffsetsArguments),
    /// List groups of all kinds, as kafka-groups.sh does.
    KafkaGroups(groups::GroupsArguments),
    /// Manage client metrics subscriptions, as kafka-client-metrics.sh does.
    KafkaClientMetrics(client_metrics::ClientMetricsArguments),
    /// Create, renew, expire and list delegation tokens, as kafka-delegation-tokens.sh does.
    KafkaDelegationTokens(delegation_tokens::DelegationTokensArguments),
    /// Elect leaders of partitions, as kafka-leader-election.sh does.
    KafkaLeaderElection(leader_election::LeaderElectionArguments),
    /// Show the API versions that brokers support, as kafka-broker-api-versions.sh does.
    KafkaBrokerApiVersions(broker_api_versions::BrokerApiVersionsArguments),
    /// Print a cluster's id and nodes, or unregister a broker, as kafka-cluster.sh does.
    KafkaCluster(kafka_cluster::KafkaClusterArguments),
    /// Describe or change the controller quorum, as kafka-metadata-quorum.sh does.
    KafkaMetadataQuorum(metadata_quorum::MetadataQuorumArguments),
    /// Show and change feature levels, as kafka-features.sh does.
    KafkaFeatures(features::FeaturesArguments),
    /// Show transactions and abort hanging ones, as kafka-transactions.sh does.
    KafkaTransactions(transactions::TransactionsArguments),
    /// Move replicas to other brokers, as kafka-reassign-partitions.sh does.
    KafkaReassignPartitions(reassign_partitions::ReassignPartitionsArguments),
    /// Reset a Kafka Streams application, as kafka-streams-application-reset.sh does.
    KafkaStreamsApplicationReset(streams_reset::StreamsResetArguments),
    /// Delete the oldest records of partitions, as kafka-delete-records.sh does.
    KafkaDeleteRecords(delete_records::DeleteRecordsArguments),
    /// Show which replicas the brokers' log directories hold, as kafka-log-dirs.sh does.
    KafkaLogDirs(log_dirs::LogDirsArguments),
    /// Print log segments and indexes, as kafka-dump-log.sh does.
    #[command(alias = "kafka-dump-log")]
    DumpLog(dump_log::DumpLogArguments),
    /// Send lines from standard input to a topic, as kafka-console-producer.sh does.
    KafkaConsoleProducer(console_producer::ProducerArguments),
    /// Print the records of a topic, as kafka-console-consumer.sh does.
    KafkaConsoleConsumer(console_consumer::ConsumerArguments),
    /// Print records as a member of a share group, as kafka-console-share-consumer.sh does.
    KafkaConsoleShareConsumer(console_share_consumer::ShareConsumerArguments),
    /// Measure producer throughput, as kafka-producer-perf-test.sh does.
    KafkaProducerPerfTest(performance::ProducerPerformanceArguments),
    /// Measure consumer throughput, as kafka-consumer-perf-test.sh does.
    KafkaConsumerPerfTest(performance::ConsumerPerformanceArguments),
    /// Measure end-to-end latency, as kafka-e2e-latency.sh does.
    KafkaE2eLatency(performance::LatencyArguments),
    /// Produce numbered records and print each result, as kafka-verifiable-producer.sh does.
    KafkaVerifiableProducer(verifiable::VerifiableProducerArguments),
    /// Consume in a group and print each event, as kafka-verifiable-consumer.sh does.
    KafkaVerifiableConsumer(verifiable::VerifiableConsumerArguments),
}

impl Tool {
    /// Runs the tool.
    ///
    /// # Errors
    /// The arguments are invalid, or the operation failed.
    pub fn run(&self) -> Result<ExitCode, Failure> {
        match self {
            Tool::KafkaTopics(arguments) => topics::run(arguments),
            Tool::KafkaConsumerGroups(arguments) => consumer_groups::run(arguments),
            Tool::KafkaShareGroups(arguments) => share_groups::run(arguments),
            Tool::KafkaStreamsGroups(arguments) => streams_groups::run(arguments),
            Tool::KafkaConfigs(arguments) => configs::run(arguments),
            Tool::KafkaAcls(arguments) => acls::run(arguments),
            Tool::KafkaGetOffsets(arguments) => get_offsets::run(arguments),
            Tool::KafkaGroups(arguments) => groups::run(arguments),
            Tool::KafkaClientMetrics(arguments) => client_metrics::run(arguments),
            Tool::KafkaDelegationTokens(arguments) => delegation_tokens::run(arguments),
            Tool::KafkaLeaderElection(arguments) => leader_election::run(arguments),
            Tool::KafkaBrokerApiVersions(arguments) => broker_api_versions::run(arguments),
            Tool::KafkaCluster(arguments) => kafka_cluster::run(arguments),
            Tool::KafkaMetadataQuorum(arguments) => metadata_quorum::run(arguments),
            Tool::KafkaFeatures(arguments) => features::run(arguments),
            Tool::KafkaTransactions(arguments) => transactions::run(arguments),
            Tool::KafkaReassignPartitions(arguments) => reassign_partitions::run(arguments),
            Tool::KafkaStreamsApplicationReset(arguments) => streams_reset::run(arguments),
            Tool::KafkaDeleteRecords(arguments) => delete_records::run(arguments),
            Tool::KafkaLogDirs(arguments) => log_dirs::run(arguments),
            Tool::DumpLog(arguments) => dump_log::run(arguments),
            Tool::KafkaConsoleProducer(arguments) => console_producer::run(arguments),
            Tool::KafkaConsoleConsumer(arguments) => console_consumer::run(arguments),
            Tool::KafkaConsoleShareConsumer(arguments) => console_share_consumer::run(arguments),
            Tool::KafkaProducerPerfTest(arguments) => performance::run_producer(arguments),
            Tool::KafkaConsumerPerfTest(arguments) => performance::run_consumer(arguments),
            Tool::KafkaE2eLatency(arguments) => performance::run_latency(arguments),
            Tool::KafkaVerifiableProducer(arguments) => verifiable::run_producer(arguments),
            Tool::KafkaVerifiableConsumer(arguments) => verifiable::run_consumer(arguments),
        }
    }
}
