//! `cargo xtask ecosystem`: runs the jobs of `tests/ecosystem` and shows their output.

const JOBS: [&str; 5] = ["streams", "streams-group", "connect", "flink", "spark"];

#[derive(clap::Args)]
#[command(args_override_self = true)]
pub struct Arguments {
    #[arg(value_parser = JOBS, default_values = JOBS)]
    jobs: Vec<String>,
    /// Kill only one node
    #[arg(long)]
    quick: bool,
    /// Run on Apache Kafka instead of Raftsman
    #[arg(long)]
    kafka: bool,
}

/// # Errors
/// An output is not exact, a job failed, or something could not be installed.
pub fn run(Arguments { jobs, quick, kafka }: &Arguments) -> Result<(), String> {
    let variables = [quick.then_some(("RAFTSMAN_ECOSYSTEM_QUICK", "1")), kafka.then_some(("RAFTSMAN_ON_KAFKA", "1"))];
    let tests: Vec<String> = jobs.iter().map(|job| format!("ecosystem::{}", job.replace('-', "_"))).collect();
    crate::test::run_shown(&tests, &Vec::from_iter(variables.into_iter().flatten()))
}
