//! `cargo xtask <command>`: commands for the development of this repository. Each is a module.

mod bench;
mod bugs;
mod cargo;
mod chaos;
mod clients;
mod codegen;
mod conformance;
mod dist;
mod ecosystem;
mod lint;
mod proto;
mod root;
mod sim;
mod test;
mod tidy;

use std::process::ExitCode;

type Command = fn(&[String]) -> ExitCode;

/// The name, the description and the function of each command.
const COMMANDS: &[(&str, &str, Command)] = &[
    (
        "codegen",
        "generate the Kafka messages from crates/protocol/schema (--check: only check that they are up to date)",
        |a| report(codegen::run(a)),
    ),
    ("proto", "generate crates/rpc from proto/ (--check: only check that it is up to date)", |a| report(proto::run(a))),
    ("test", "the tests that need only Rust; --rest or --long: the others; [-p CRATE] [part of a name]...", |a| {
        report(test::run(a))
    }),
    ("bench", "benchmarks of a release build: [name]..., or --list", |a| report(bench::run(a))),
    (
        "chaos",
        "clusters of real processes under faults: [--runs N] [--fault F] [--workload W] [--seed S]; --kills N; --timings",
        |a| report(chaos::run(a)),
    ),
    (
        "clients",
        "client libraries' own tests: [--restarts] [kafka-python | aiokafka | librdkafka | kafkajs] [test]...",
        |a| report(clients::run(a)),
    ),
    (
        "conformance",
        "Apache Kafka's own integration tests against our processes: [suite | class | class#method]..., or --quick",
        |a| report(conformance::run(a)),
    ),
    (
        "dist",
        "what people install, in target/dist, each tried: [archive | deb | wheel | image]... [--binary FILE] [--no-trial]",
        |a| report(dist::run(a)),
    ),
    (
        "ecosystem",
        "Streams, Connect, Flink and Spark with exactly-once over killed nodes: [streams | connect | flink | spark]...",
        |a| report(ecosystem::run(a)),
    ),
    ("sim", "the simulator: --seeds N [--from S] [--jobs J], --seed X [--trace], --shrink X", |a| report(sim::run(a))),
    ("bugs", "reintroduce known bugs, one at a time, and check that the tests catch each ([name]..., --list)", |a| {
        report(bugs::run(a))
    }),
    ("lint", "lint Python, JavaScript and shell scripts, and check their types; installs the tools", |_| {
        report(lint::run())
    }),
    (
        "tidy",
        "check crate dependencies, purity, sizes, forbidden code, and that the patches of known bugs apply",
        |_| tidy::run(&root::root()),
    ),
];

fn main() -> ExitCode {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let Some((_, _, command)) = COMMANDS.iter().find(|(name, _, _)| arguments.first().is_some_and(|a| a == name))
    else {
        eprintln!("cargo xtask <command>, where the command is one of:");
        for (name, purpose, _) in COMMANDS {
            eprintln!("  {name:<11} {purpose}");
        }
        return ExitCode::FAILURE;
    };
    command(&arguments[1..])
}

fn report(result: Result<(), String>) -> ExitCode {
    match result {
        Ok(()) => ExitCode::SUCCESS,
        Err(message) => {
            eprintln!("{message}");
            ExitCode::FAILURE
        }
    }
}

#[cfg(test)]
mod tests {
    #[test]
    fn generated_messages_are_up_to_date() {
        crate::codegen::run(&["--check".to_owned()]).unwrap();
    }

    #[test]
    fn generated_grpc_code_is_up_to_date() {
        crate::proto::run(&["--check".to_owned()]).unwrap();
    }
}
