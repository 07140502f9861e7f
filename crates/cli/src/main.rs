//! `raftsman`: a Kafka cluster and its tools in one program.
//!
//! Reading order: [`arguments`] (what can be typed), [`invocation`] (the other names it is called
//! by), [`kafka`] (what Kafka's tools share), then one module per command. A larger tool has
//! `arguments`, `execute` and a file for what it prints.

mod acls;
mod arguments;
mod balance;
mod broker_api_versions;
mod client_metrics;
mod cluster;
mod configs;
mod console_consumer;
mod console_producer;
mod console_share_consumer;
mod consumer_groups;
mod delegation_tokens;
mod delete_records;
mod deleted_topics;
mod demo;
mod departure;
mod dump_log;
mod failure;
mod features;
mod get_offsets;
mod groups;
mod health;
mod invocation;
mod kafka;
mod kafka_cluster;
mod kubernetes;
mod leader_election;
mod log_dirs;
mod manual;
mod metadata_quorum;
mod output;
mod performance;
mod reassign_partitions;
mod restore;
mod schema_registry;
mod schemas;
mod secure;
mod server;
mod server_process;
mod share_groups;
mod storage;
mod streams_groups;
mod streams_reset;
mod takeover;
mod topics;
mod transactions;
mod verifiable;

use std::ffi::OsString;
use std::process::ExitCode;

use clap::{CommandFactory, Parser};

use crate::arguments::{Arguments, Command};
use crate::failure::Failure;
use crate::output::complain;

fn main() -> ExitCode {
    raftsman_server::end_process_at_panics();
    start(&invocation::words(std::env::args_os()))
}

fn start(words: &[OsString]) -> ExitCode {
    let arguments = match Arguments::try_parse_from(words) {
        Ok(arguments) => arguments,
        Err(error) => return invocation::refuse(&error, words),
    };
    match run(arguments) {
        Ok(code) => code,
        Err(Failure::OutputClosed) => ExitCode::SUCCESS,
        Err(failure) => {
            complain!("{failure}");
            ExitCode::FAILURE
        }
    }
}

fn run(Arguments { log_level, command }: Arguments) -> Result<ExitCode, Failure> {
    let log_level = log_level.as_deref();
    if !command.starts_logging() {
        raftsman_server::logging::start(log_level, "error");
    }
    match command {
        Command::Server(command) => Ok(server::run(&command, log_level)),
        Command::Cluster(command) => Ok(cluster::run(command)),
        Command::Demo(command) => Ok(demo::run(command)),
        Command::Secure(command) => secure::run(&command),
        Command::Takeover(command) => takeover::run(&command, log_level),
        Command::Health(command) => health::run(&command),
        Command::Balance(command) => balance::run(&command),
        Command::Topics(command) => deleted_topics::run(&command),
        Command::Restore(command) => restore::run(&command),
        Command::Schemas(command) => Ok(schemas::run(&command)),
        Command::Kubernetes(command) => kubernetes::run(&command, log_level),
        Command::KafkaTopics(command) => topics::run(&command),
        Command::KafkaConsumerGroups(command) => consumer_groups::run(&command),
        Command::KafkaShareGroups(command) => share_groups::run(&command),
        Command::KafkaStreamsGroups(command) => streams_groups::run(&command),
        Command::KafkaConfigs(command) => configs::run(&command),
        Command::KafkaAcls(command) => acls::run(&command),
        Command::KafkaGetOffsets(command) => get_offsets::run(&command),
        Command::KafkaGroups(command) => groups::run(&command),
        Command::KafkaClientMetrics(command) => client_metrics::run(&command),
        Command::KafkaDelegationTokens(command) => delegation_tokens::run(&command),
        Command::KafkaLeaderElection(command) => leader_election::run(&command),
        Command::KafkaBrokerApiVersions(command) => broker_api_versions::run(&command),
        Command::KafkaCluster(command) => kafka_cluster::run(&command),
        Command::KafkaMetadataQuorum(command) => metadata_quorum::run(&command),
        Command::KafkaFeatures(command) => features::run(&command),
        Command::KafkaTransactions(command) => transactions::run(&command),
        Command::KafkaReassignPartitions(command) => reassign_partitions::run(&command),
        Command::KafkaStreamsApplicationReset(command) => streams_reset::run(&command),
        Command::KafkaStorage(command) => storage::run(&command),
        Command::KafkaServerStart(command) => server_process::start(command, log_level),
        Command::KafkaServerStop(command) => server_process::stop(&command),
        Command::KafkaDeleteRecords(command) => delete_records::run(&command),
        Command::DumpLog(command) => dump_log::run(&command),
        Command::KafkaLogDirs(command) => log_dirs::run(&command),
        Command::KafkaConsoleProducer(command) => console_producer::run(&command),
        Command::KafkaConsoleConsumer(command) => console_consumer::run(&command),
        Command::KafkaConsoleShareConsumer(command) => console_share_consumer::run(&command),
        Command::KafkaProducerPerfTest(command) => performance::run_producer(&command),
        Command::KafkaConsumerPerfTest(command) => performance::run_consumer(&command),
        Command::KafkaE2eLatency(command) => performance::run_latency(&command),
        Command::KafkaVerifiableProducer(command) => verifiable::run_producer(&command),
        Command::KafkaVerifiableConsumer(command) => verifiable::run_consumer(&command),
        Command::Completion(command) => manual::completion(&command, Arguments::command()),
        Command::Manual => manual::manual(&Arguments::command()),
        Command::KafkaRunClass(command) => {
            Ok(start(&invocation::words(invocation::of_class(&command.words)?.into_iter())))
        }
    }
}
